//! The versions of a configuration.

use super::parts::{audience, author, key_fields, link_to, nothing, operation_of, review_mark};
use crate::html::Texts;
use crate::html::format::{action_on, age, or_dash};
use maud::{Html, html};
use muster_config::{Operation, Store, Version};
use muster_model::ConfigKey;

/// The table of all versions, in which two can be chosen for a comparison.
pub(super) fn table(texts: Texts, key: &ConfigKey, versions: &[Version], may_change: bool, now_ms: u64) -> Html {
    if versions.is_empty() {
        return nothing(texts.none_yet());
    }
    // The comparison that shows the last change. A new gray version is compared with the main content.
    let main_before = versions.iter().skip(1).map(|it| &it.entry).find(|it| it.gray.is_none());
    let older = versions[0]
        .before
        .as_ref()
        .or(main_before)
        .or(versions.get(1).map(|it| &it.entry));
    let compared = [older.map(|it| it.version), Some(versions[0].entry.version)];
    let row = |place: usize, version: &Version| {
        let (entry, number) = (&version.entry, version.entry.version.to_string());
        let name = texts.version_number(entry.version);
        let act = match version.operation {
            Operation::Created | Operation::Updated => texts.roll_back(),
            Operation::Removed => texts.restore(),
        };
        let has_content = version.operation != Operation::Removed || version.before.is_some();
        let action = match place {
            0 if versions.len() > 1 || entry.gray.is_some() => {
                Some((link_to("config-act", key, &[("act", "undo")]), texts.undo()))
            }
            _ if has_content && !version.is_current => Some((
                link_to("config-act", key, &[("act", "rollback"), ("version", &number)]),
                act,
            )),
            _ => None,
        };
        html! {
            tr id={ "v" (number) } {
                @for (field, label, chosen) in [("from", texts.older(), compared[0]), ("to", texts.newer(), compared[1])] {
                    td.tick { input.pick type="radio" name=(field) value=(number) checked[chosen == Some(entry.version)] aria-label={ (label) " " (name) }; }
                }
                th scope="row" {
                    a.name href=(link_to("config-diff", key, &[("to", &number)])) { (name) }
                    @if version.is_current { " " small.well { (texts.is_current()) } }
                    @if entry.gray.is_some() { small.narrow { (texts.gray()) } }
                    @if !entry.note.is_empty() { div.long.dim { (entry.note) } }
                    @if entry.review.is_some() { div.folded { (author(entry)) (review_mark(texts, entry)) } }
                }
                td.mid { (operation_of(texts, version)) @if let Some(gray) = &entry.gray { " " small { (texts.gray()) " · " (audience(texts, &gray.rule)) } } }
                td.wide { (or_dash(texts, author(entry))) (review_mark(texts, entry)) }
                td.mid.term { (age(texts, entry.modified_ms, now_ms)) }
                td.acts-column { @if let Some((link, word)) = action.filter(|_| may_change) { div.acts {
                    a.btn.small href=(link) data-dialog
                        aria-label=(action_on(word, &name)) { (word) "…" }
                } } }
            }
        }
    };
    html! {
        form.card action="config-diff" data-reload {
            (key_fields(key))
            table.fit {
                thead { tr {
                    th.tick scope="col" { (texts.older()) }
                    th.tick scope="col" { (texts.newer()) }
                    th scope="col" { (texts.version()) }
                    th.mid scope="col" { (texts.change()) }
                    th.wide scope="col" { (texts.who()) }
                    th.mid scope="col" { (texts.time()) }
                    th.acts-column scope="col" { span.hidden { (texts.actions()) } }
                } }
                tbody #rows { @for (place, version) in versions.iter().enumerate() { (row(place, version)) } }
            }
            @if Store::has_dropped_versions(versions) { p.centre.dim { (texts.versions_dropped()) } }
            @if versions.len() > 1 { div.foot { button.small { (texts.compare_verb()) } } }
        }
    }
}
