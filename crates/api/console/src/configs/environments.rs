//! Lists the files in which two namespaces differ, or two profiles.

use super::keys::link_to_export_keys;
use super::pairs::{Pairing, listed, moved, profile_fields};
use super::parts::{frame, link_in, link_to, namespaces, nothing, page, path};
use super::selection::selector;
use crate::html::Texts;
use crate::html::format::{action_on, hidden_fields};
use crate::html::number::grouped;
use crate::html::switcher::{NamespaceRow, options};
use crate::request::key::namespace;
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_config::Entry;
use muster_config_files::{FileComparison, KeyFormat, KeyRow, KeyState, Purpose, Remark, likely_partners};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, NamespaceId};
use muster_runtime::long_work;
use muster_wire::Refusal;
use std::collections::{BTreeMap, BTreeSet};

const ROWS_MAX: usize = 500;
/// Keys are counted for this long. Further rows only say that their contents differ. Sizes would be no bound, because aliases expand.
const COUNTING_MS_MAX: u64 = 2_000;

/// A name on one side, and what is stored under it.
struct File<'a> {
    key: ConfigKey,
    entry: Option<&'a Entry>,
}

/// The most urgent first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    LacksKeys(usize),
    LongerLists(usize),
    Missing,
    Unreadable(NamespaceId),
    Differs,
    KeysDiffer(usize),
    Extra,
    SameKeys,
}

pub(crate) async fn compare(call: Visit) -> Result<Reply, Failure> {
    let (own, frame) = (namespace(&call.form)?, frame(&call));
    let (texts, all) = (frame.texts(), namespaces(&call, &own)?);
    let other = match call.form.verbatim("with") {
        Some(named) => named,
        None => usual_target(&call, &own, &all)?,
    };
    let other = NamespaceId::parse(other).map_err(Refusal::from)?;
    let (sources, targets) = (listed(&call, &own, &other)?, listed(&call, &other, &other)?);
    let names = sources.keys().cloned().collect();
    let mut pairing = Pairing {
        from: Some(own.clone()),
        into: other,
        profiles: None,
    };
    let pairs = pairing.pair(&call, &names);
    let present = targets.keys().cloned().collect();
    let suggestions = pairs
        .iter()
        .flat_map(|pairs| pairing.suggestions(texts, pairs, &present));
    let suggestions: Vec<_> = suggestions.collect();
    let list = match pairs {
        Err(error) => html! { p.note.ill role="alert" { (texts.profile_error(&error)) } },
        Ok(_) if pairing.is_void() => nothing(texts.choose_other_side()),
        Ok(pairs) => long_work(|| table(&call, texts, &pairing, files(&pairing, pairs, &sources, &targets))),
    };
    let content = html! {
        (path(texts, &own, None))
        div.head {
            h1.long { (texts.compare_verb()) " " (own) }
            a.btn href=(link_to_export_keys(&own)) { (texts.keys_from_export()) "…" }
        }
        form #sides .card.form.whole action="compare-configs" {
            (hidden_fields(&[("ns", own.as_str())]))
            div.fields {
                label { b { (texts.target_namespace()) } select name="with" { (options(&all, pairing.into.as_str())) } }
                (profile_fields(&call, texts))
                div.acts { button { (texts.compare_verb()) } }
            }
        }
        @for suggestion in &suggestions { div.note.warn.head {
            span.grows { (suggestion.sentence) }
            @if let Some(profiles) = &suggestion.profiles {
                a.btn.main href=(pairing.with(Some(profiles)).link_to_comparison()) { (texts.pair_profiles(&profiles.from, &profiles.to)) }
            }
        } }
        section #list .first { (list) }
    };
    Ok(page(frame.around(texts.compare_namespaces(), &content)))
}

/// A namespace that has files in two profiles is compared with itself, and any other with the first one that has files.
fn usual_target<'a>(call: &Visit, own: &'a NamespaceId, all: &'a [NamespaceRow]) -> Result<&'a str, Failure> {
    let names = listed(call, own, own)?.into_keys().collect();
    let has_two_profiles = !likely_partners(&names, &names, None, true).is_empty();
    let other = all.iter().find(|row| row.id != own.as_str() && row.count != Some(0));
    Ok(other.filter(|_| !has_two_profiles).map_or(own.as_str(), |row| &row.id))
}

/// Returns the source and the target of each pair, and of each file that only the target has.
fn files<'a>(
    pairing: &Pairing,
    pairs: BTreeMap<ConfigKey, ConfigKey>,
    sources: &'a BTreeMap<ConfigKey, Entry>,
    targets: &'a BTreeMap<ConfigKey, Entry>,
) -> Vec<[File<'a>; 2]> {
    let names = sources.keys().cloned().collect();
    let paired: BTreeSet<_> = pairs.values().cloned().collect();
    let backwards = pairing.reversed().profiles;
    let extra = targets
        .keys()
        .filter(|key| !paired.contains(key) && pairing.is_extra(key, &names));
    let extra = extra.map(|key| {
        let partner = backwards.as_ref().and_then(|it| it.renamed(key));
        (partner.unwrap_or_else(|| key.clone()), key.clone())
    });
    let both = |(source, target): (ConfigKey, ConfigKey)| {
        [
            File {
                entry: sources.get(&source),
                key: moved(&source, pairing.home()),
            },
            File {
                entry: targets.get(&target),
                key: target,
            },
        ]
    };
    pairs.into_iter().chain(extra).map(both).collect()
}

fn table(call: &Visit, texts: Texts, pairing: &Pairing, files: Vec<[File<'_>; 2]>) -> Html {
    let total = files.len();
    let ends_ms = call.server.clock.wall_ms() + COUNTING_MS_MAX;
    let mut rows: Vec<_> = files
        .into_iter()
        .filter_map(|pair| Some((finding(call, pairing, &pair, ends_ms)?, pair)))
        .collect();
    rows.sort_by(|(one, _), (other, _)| one.cmp(other));
    html! {
        div.head.add {
            span.dim.grows { (texts.are_equal(total - rows.len())) }
            a.btn href=(pairing.reversed().link_to_comparison()) { (texts.swap_sides()) }
            @if !rows.is_empty() { a.btn.main href=(pairing.link_to_keys(("source", "namespace"))) { (texts.keys_of_all_files()) "…" } }
        }
        @if rows.is_empty() { (nothing(texts.no_difference())) }
        @else { div.card { table.fit {
            thead { tr {
                th scope="col" { (texts.data_id()) }
                th scope="col" { (texts.difference()) }
                th.acts-column scope="col" { span.hidden { (texts.actions()) } }
            } }
            tbody { @for (finding, pair) in rows.iter().take(ROWS_MAX) { (row(texts, pairing, finding, pair)) } }
        } } }
        @if rows.len() > ROWS_MAX { p.centre.dim { (texts.left_out(&grouped(rows.len() - ROWS_MAX))) } }
    }
}

/// Returns `None` for equal files.
fn finding(call: &Visit, pairing: &Pairing, [source, target]: &[File<'_>; 2], ends_ms: u64) -> Option<Finding> {
    // A search leaves out what the visitor may not read, which must not count as absent.
    let unless_hidden = |absent: &File<'_>, finding| match call.configs.query(&call.context, &absent.key) {
        Ok(_) => finding,
        Err(_) => Finding::Unreadable(absent.key.namespace.clone()),
    };
    let (here, there) = match (source.entry, target.entry) {
        (_, None) => return Some(unless_hidden(target, Finding::Missing)),
        (None, _) => return Some(unless_hidden(source, Finding::Extra)),
        (Some(here), Some(there)) => (here, there),
    };
    let profiles = pairing.profiles.as_ref();
    let is_identical = here.md5 == there.md5 && here.format == there.format;
    // A pairing renames the document of the source's profile, so that equal texts can have different keys.
    let can_be_renamed =
        source.key.id != target.key.id && profiles.is_some_and(|it| here.content.as_str().contains(&it.from));
    if is_identical && !can_be_renamed {
        return None;
    }
    if call.server.clock.wall_ms() > ends_ms {
        return Some(Finding::Differs);
    }
    let (here, there) = (here.draft(), there.draft());
    let comparison = FileComparison::meant_for(Purpose::Keys, &target.key, &here, Some(&there), profiles);
    finding_of(comparison, is_identical)
}

fn finding_of(comparison: FileComparison, is_identical: bool) -> Option<Finding> {
    match comparison {
        FileComparison::ByKey(comparison) => match finding_in(comparison.rows()) {
            Finding::SameKeys if is_identical => None,
            finding => Some(finding),
        },
        _ if is_identical => None,
        _ => Some(Finding::Differs),
    }
}

fn finding_in(rows: &[KeyRow]) -> Finding {
    let missing = rows.iter().filter(|row| row.state == KeyState::Missing).count();
    let remarks = rows.iter().flat_map(|row| &row.remarks);
    let longer = remarks.filter(|it| matches!(it, Remark::LongerList { .. })).count();
    match rows.iter().filter(|row| row.state != KeyState::Equal).count() {
        0 => Finding::SameKeys,
        _ if missing > 0 => Finding::LacksKeys(missing),
        _ if longer > 0 => Finding::LongerLists(longer),
        unequal => Finding::KeysDiffer(unequal),
    }
}

fn row(texts: Texts, pairing: &Pairing, finding: &Finding, [source, target]: &[File<'_>; 2]) -> Html {
    let [from, into] = pairing.labels(texts);
    let (tone, state) = match finding {
        Finding::LacksKeys(count) => ("warn", texts.keys_lack(&into, *count)),
        Finding::LongerLists(count) => ("warn", texts.lists_are_longer(&from, *count)),
        Finding::Missing => ("warn", texts.only_in(&from)),
        Finding::Unreadable(namespace) => ("warn", texts.unreadable_in(namespace.as_str())),
        Finding::Differs => ("warn", texts.differs().to_owned()),
        Finding::KeysDiffer(count) => ("dim", texts.keys_differ(*count)),
        Finding::Extra => ("dim", texts.only_in(&into)),
        Finding::SameKeys => ("dim", texts.same_keys().to_owned()),
    };
    let name = html! { (source.key.id) @if source.key.id != target.key.id { " → " (target.key.id) } };
    let other = [("with", pairing.into.as_str()), ("with_id", target.key.id.as_str())];
    html! { tr {
        th scope="row" {
            @match finding {
                Finding::Unreadable(_) => { span.name { (name) } }
                Finding::Extra => { a.name href=(link_to("config", &target.key, &[])) { (target.key.id) } }
                _ => { a.name href=(link_to("config-diff", &source.key, &other)) { (name) } }
            }
            " " small { (source.key.group) }
        }
        td.(tone) { (state) }
        td.acts-column {
            @if !matches!(finding, Finding::Unreadable(_) | Finding::Extra) { (actions(texts, pairing, source, target)) }
        }
    } }
}

fn actions(texts: Texts, pairing: &Pairing, source: &File<'_>, target: &File<'_>) -> Html {
    let key = &source.key;
    let declared = target.entry.into_iter().chain(source.entry).map(|it| &*it.format);
    let has_keys = KeyFormat::of(key, declared.clone()).is_some() || KeyFormat::is_undeclared(key, declared);
    let (pairing, new_id) = match key.id == target.key.id {
        true => (pairing.with(None), ""),
        false => (pairing.clone(), target.key.id.as_str()),
    };
    let selection = ("key", &*selector(key));
    html! { div.acts {
        @if has_keys { a.btn.small href=(pairing.link_to_keys(selection)) aria-label=(action_on(texts.config_keys(), key)) { (texts.config_keys()) "…" } }
        a.btn.small.mid href=(link_in("clone-configs", &key.namespace, &[selection, ("into", pairing.into.as_str()), ("id", new_id)]))
            aria-label=(action_on(texts.clone_verb(), key)) { (texts.clone_verb()) "…" }
    } }
}
