//! The keys in which a configuration differs between two namespaces. The ticked rows give a new content, which `transfer` previews and
//! writes.

use super::options::WriteParams;
use super::parts::{frame, link_in, link_to, nothing, page, path};
use super::proposing::may_change;
use super::selection::{selected_keys, selector};
use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::{action_on, hidden_fields, wrappable};
use crate::html::number::grouped;
use crate::request::key::namespace;
use crate::request::visit::Visit;
use maud::{Markup, html};
use muster_config::Entry;
use muster_config_files::{FileComparison, KeyAction, KeyComparison, KeyRow, KeyState, Secrets, Side};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use muster_runtime::{Clock, long_work};
use muster_wire::Refusal;
use std::collections::HashSet;

/// Each row has two fields, and a form has at most 1,000.
const ROWS_MAX: usize = 400;
/// The comparison of two namespaces counts keys for this long. Further rows only say that their contents differ.
const COUNTING_MS_MAX: u64 = 2_000;
const FIELD_LINES_MAX: usize = 8;

pub(super) struct KeyPage {
    source: ConfigKey,
    pub(super) target: ConfigKey,
    /// 0 if the target does not exist.
    pub(super) target_revision: u64,
    /// The details for the write. A new configuration gets those of the source, and an existing one keeps its own.
    details: ConfigDraft,
    /// Or why there is none, in the visitor's language.
    comparison: Result<Box<KeyComparison>, String>,
    /// The gray versions of both sides, each with its namespace.
    grays: Vec<(NamespaceId, String)>,
}

pub(super) fn link_to_keys(key: &ConfigKey, from: &NamespaceId, into: &NamespaceId) -> String {
    link_in("config-keys", from, &[("key", &selector(key)), ("into", into.as_str())])
}

impl KeyPage {
    pub(super) fn read(call: &Visit, into: NamespaceId) -> Result<Self, Failure> {
        let texts = frame(call).texts();
        let source = selected_keys(call, &namespace(&call.form)?)?
            .pop()
            .ok_or(Refusal::Required("key"))?;
        let target = ConfigKey {
            namespace: into,
            ..source.clone()
        };
        let original = call.configs.query(&call.context, &source)?.map(|entry| entry.draft());
        let present = call.configs.query(&call.context, &target)?;
        let mut grays = Vec::new();
        for key in [&source, &target] {
            let running = call.configs.grays(&call.context, key)?.into_iter();
            grays.extend(running.filter_map(|entry| Some((key.namespace.clone(), entry.gray?.name))));
        }
        let compare = |original| {
            long_work(|| FileComparison::new(&source, original, present.as_ref().map(Entry::draft).as_ref()))
        };
        let comparison = match original.as_ref().map(compare) {
            None => Err(texts.config_is_gone().to_owned()),
            Some(FileComparison::ByKey(comparison)) => Ok(comparison),
            Some(FileComparison::Whole { .. }) => Err(texts.has_no_keys().to_owned()),
            Some(FileComparison::Exempt(exemption)) => Err(texts.exemption(exemption).to_owned()),
            Some(FileComparison::Unreadable(error)) => Err(texts.key_error(&error, &source, &target)),
        };
        let (target_revision, details) = match present {
            Some(entry) => (entry.revision, ConfigDraft::default()),
            None => (0, original.unwrap_or_default()),
        };
        Ok(Self {
            source,
            target,
            target_revision,
            details,
            comparison,
            grays,
        })
    }

    /// Returns the target with the ticked rows, or the reason why it cannot have them.
    pub(super) fn chosen_content(&self, call: &Visit) -> Result<ConfigDraft, String> {
        let texts = frame(call).texts();
        let comparison = self.comparison.as_ref().map_err(String::clone)?;
        let ticked: HashSet<_> = call.form.all("tick").collect();
        let choose = |row: &KeyRow| {
            let field = field_of(row);
            match ticked.contains(&*field) {
                true => action_of(row, call.form.verbatim(&field)),
                false => KeyAction::Keep,
            }
        };
        match long_work(|| comparison.apply(choose)) {
            Ok(Some(content)) => Ok(ConfigDraft {
                content,
                ..self.details.clone()
            }),
            Ok(None) => Err(texts.tick_a_key().to_owned()),
            Err(error) => Err(texts.key_error(&error, &self.source, &self.target)),
        }
    }

    pub(super) fn render(&self, call: &Visit, options: &WriteParams, review: &Markup) -> Reply {
        let frame = frame(call);
        let texts = frame.texts();
        let (from, into) = (&self.source.namespace, &self.target.namespace);
        let title = texts.keys_title(from.as_str(), into.as_str());
        let content = html! {
            (path(texts, from, Some(&self.source)))
            div.head {
                h1.long.grows { (title) }
                div.acts {
                    a.btn href=(link_to("config-diff", &self.source, &[("with", into.as_str())])) { (texts.compare_texts()) }
                    @if self.target_revision > 0 { a.btn href=(link_to_keys(&self.source, into, from)) { (texts.swap_sides()) } }
                }
            }
            @for (namespace, name) in &self.grays { p.note.long { (texts.gray_is_ignored(namespace.as_str(), name)) } }
            @match &self.comparison {
                Ok(comparison) => (self.form(call, texts, comparison.rows(), options, review)),
                Err(reason) => p.note.warn.long role="alert" { (reason) },
            }
        };
        page(frame.around(&title, &content))
    }

    fn form(&self, call: &Visit, texts: Texts, all: &[KeyRow], options: &WriteParams, review: &Markup) -> Markup {
        let mut rows: Vec<_> = all.iter().filter(|row| row.state != KeyState::Equal).collect();
        if rows.is_empty() {
            return html! { section.first { (nothing(texts.same_keys())) } };
        }
        rows.sort_by_key(|row| row.state);
        let (from, into) = (&self.source.namespace, &self.target.namespace);
        let is_writer = may_change(call, &self.target);
        html! {
            form #keys .card.form.whole method="post" action="config-keys#review" data-stay {
                (hidden_fields(&[("ns", from.as_str()), ("key", &selector(&self.source)), ("into", into.as_str())]))
                @if is_writer { p.dim { (texts.keys_are(into.as_str())) } }
                table {
                    thead { tr {
                        th scope="col" { (texts.config_key()) }
                        th scope="col" { (texts.value_from(from.as_str())) }
                        th.mid scope="col" { (texts.value_in(into.as_str())) }
                    } }
                    tbody { @for row in rows.iter().take(ROWS_MAX) { (render_row(call, texts, row, is_writer)) } }
                }
                @if rows.len() > ROWS_MAX { p.note.warn { (texts.more_keys(&grouped(rows.len() - ROWS_MAX))) } }
                p.dim { (texts.equal_keys(all.len() - rows.len())) }
                @if is_writer { div.fields {
                    (options.note_field(texts))
                    div.acts.grows {
                        a.btn href=(link_in("compare-configs", from, &[("with", into.as_str())])) { (texts.cancel()) }
                        button #check .main[review.0.is_empty()] { (texts.preview()) }
                    }
                } }
                div #review tabindex="-1" { (review) }
            }
        }
    }
}

/// Names the fields of a row. The state is a part of it, so that a tick for adding a key never replaces one that has appeared since.
fn field_of(row: &KeyRow) -> String {
    short_id('k', &(&row.name, row.state))
}

/// The text with which a field starts. A secret is never sent to the browser.
fn offered(row: &KeyRow) -> &str {
    match row.is_secret {
        true => "",
        false => row.value(Side::Source, Secrets::Masked).unwrap_or_default(),
    }
}

fn action_of(row: &KeyRow, typed: Option<&str>) -> KeyAction {
    if row.state == KeyState::Extra {
        return KeyAction::Remove;
    }
    // Browsers send each line break as CRLF.
    match typed.map(|text| text.replace("\r\n", "\n")) {
        Some(value) if value != offered(row) => KeyAction::Set(value),
        _ => KeyAction::Copy,
    }
}

fn render_row(call: &Visit, texts: Texts, row: &KeyRow, is_writer: bool) -> Markup {
    let field = field_of(row);
    let is_ticked = call.form.all("tick").any(|it| it == field);
    let (tone, verb) = match row.state {
        KeyState::Missing if row.overrides => ("warn", texts.replace_key()),
        KeyState::Missing => ("well", texts.add_key()),
        KeyState::Differs | KeyState::Equal => ("warn", texts.replace_key()),
        KeyState::Extra => ("ill", texts.remove_key()),
    };
    let shown = |side| match row.value(side, Secrets::Masked) {
        None => html! { span.dim { (texts.key_is_absent()) } },
        Some(value) if value.contains('\n') => html! { pre { (value) } },
        Some(value) => html! { code { (value) } },
    };
    let typed = call.form.verbatim(&field).unwrap_or(offered(row));
    html! { tr id=(field) {
        th scope="row" {
            @if is_writer {
                input.pick type="checkbox" name="tick" value=(field) checked[is_ticked] aria-label=(action_on(verb, &row.name));
                small.(tone) { (verb) } " "
            }
            span.name { (wrappable(&row.name)) }
        }
        td { @if is_writer && row.is_editable { (value_field(texts, row, &field, typed)) } @else { (shown(Side::Source)) } }
        td.mid { (shown(Side::Target)) }
    } }
}

fn value_field(texts: Texts, row: &KeyRow, name: &str, typed: &str) -> Markup {
    let label = texts.value_of_key(&row.name);
    let hint = row.is_secret.then(|| texts.secret_value_is());
    let lines = row
        .value(Side::Source, Secrets::Shown)
        .unwrap_or_default()
        .lines()
        .count();
    html! { div.fields {
        @if lines > 1 {
            // HTML drops the first line break.
            textarea name=(name) rows=(lines.min(FIELD_LINES_MAX)) aria-label=(label) placeholder=[hint] spellcheck="false" { "\n" (typed) }
        } @else {
            input name=(name) value=(typed) aria-label=(label) placeholder=[hint] autocomplete="off" spellcheck="false";
        }
    } }
}

/// Sums up the differences of configurations in a list, within [`COUNTING_MS_MAX`]. Sizes would be no bound, because aliases expand.
pub(super) struct KeyCounter {
    clock: Clock,
    ends_ms: u64,
}

impl KeyCounter {
    pub(super) fn new(clock: Clock) -> Self {
        Self {
            ends_ms: clock.wall_ms() + COUNTING_MS_MAX,
            clock,
        }
    }

    pub(super) fn summary(
        &self,
        texts: Texts,
        key: &ConfigKey,
        [source, target]: [&Entry; 2],
        into: &NamespaceId,
    ) -> Markup {
        let differs = html! { span.warn { (texts.differs()) } };
        if self.clock.wall_ms() > self.ends_ms {
            return differs;
        }
        let compared = long_work(|| FileComparison::new(key, &source.draft(), Some(&target.draft())));
        let FileComparison::ByKey(comparison) = compared else {
            return differs;
        };
        let count = |state| comparison.rows().iter().filter(|row| row.state == state).count();
        match (
            count(KeyState::Missing),
            count(KeyState::Differs) + count(KeyState::Extra),
        ) {
            (0, 0) => html! { span.dim { (texts.same_keys()) } },
            (0, others) => html! { (texts.keys_differ(others)) },
            (missing, _) => html! { span.warn { (texts.keys_lack(into.as_str(), missing)) } },
        }
    }
}
