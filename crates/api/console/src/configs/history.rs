//! The versions of a configuration.

use super::parts::{audience, author, key_fields, link_to, nothing};
use crate::html::Texts;
use crate::html::format::{age, or_dash};
use maud::{Markup, html};
use muster_config::{Cause, Operation, Version};
use muster_model::ConfigKey;

/// The table of all versions, in which two can be chosen for a comparison.
pub(super) fn table(texts: Texts, key: &ConfigKey, versions: &[Version], may_write: bool, now_ms: u64) -> Markup {
    if versions.is_empty() {
        return nothing(texts.none_yet());
    }
    let row = |place: usize, version: &Version| {
        let (entry, number) = (&version.entry, version.entry.version.to_string());
        let name = texts.version_number(entry.version);
        let (operation, act) = match version.operation {
            Operation::Created => (texts.created(), texts.roll_back()),
            Operation::Updated => (texts.updated(), texts.roll_back()),
            Operation::Removed if entry.gray.is_some() => (texts.end_gray(), texts.roll_back()),
            Operation::Removed => (texts.removed(), texts.restore()),
        };
        let operation = match entry.cause {
            Cause::Published => operation.to_owned(),
            Cause::Promoted(_) => texts.promoted().to_owned(),
            Cause::RolledBack(number) => texts.rolled_back_to(number),
        };
        let is_main = version.is_current && entry.gray.is_none() && version.operation != Operation::Removed;
        let has_content = version.operation != Operation::Removed || (entry.gray.is_none() && version.before.is_some());
        html! {
            tr id={ "v" (number) } {
                @for (field, label, chosen) in [("from", texts.older(), 1), ("to", texts.newer(), 0)] {
                    td.tick { input.pick type="radio" name=(field) value=(number) checked[place == chosen] aria-label={ (label) " " (name) }; }
                }
                th scope="row" {
                    a.name href=(link_to("config-diff", key, &[("to", &number)])) { (name) }
                    @if is_main { " " small.well { (texts.is_current()) } }
                    @if !entry.note.is_empty() { div.long.dim { (entry.note) } }
                }
                td.mid { (operation) @if let Some(gray) = &entry.gray { " " small { (texts.gray()) " · " (audience(texts, &gray.rule)) } } }
                td.wide { (or_dash(texts, author(entry))) }
                td.mid.term { (age(texts, entry.modified_ms, now_ms)) }
                td.acts-column { @if may_write && has_content && !is_main { div.acts {
                    a.btn.small href=(link_to("config-act", key, &[("act", "rollback"), ("version", &number)])) data-dialog { (act) "…" }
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
            @if versions.len() > 1 { div.foot { button.small { (texts.compare_verb()) } } }
        }
    }
}
