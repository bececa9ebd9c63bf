//! Shows how two versions of a configuration differ.

use crate::html::Texts;
use crate::html::number::grouped;
use maud::{Html, html};
use muster_config::Entry;
use muster_config_files::{Change, Line, Secrets, diff};
use muster_model::ConfigDraft;
use muster_runtime::long_work;

/// Returns the content and the details of a version. They are empty if there is none.
pub(super) fn draft_of(entry: Option<&Entry>) -> ConfigDraft {
    entry.map(Entry::draft).unwrap_or_default()
}

/// The changed details and lines. Secrets are masked if there is a link or a button to `reveal` them.
pub(super) fn difference(texts: Texts, old: &ConfigDraft, new: &ConfigDraft, reveal: Option<&Html>) -> Html {
    let secrets = if reveal.is_some() {
        Secrets::Masked
    } else {
        Secrets::Shown
    };
    let found = long_work(|| diff(&old.content, &new.content, secrets));
    let details = [
        (texts.format(), &old.format, &new.format),
        (texts.description(), &old.description, &new.description),
        (texts.application(), &old.app, &new.app),
        (texts.tags(), &old.tags, &new.tags),
    ];
    // A draft without a value keeps the stored one.
    let details = details
        .into_iter()
        .filter_map(|(label, old, new)| Some((label, old.as_deref().unwrap_or_default(), new.as_deref()?)));
    let details: Vec<_> = details.filter(|(_, old, new)| old != new).collect();
    // Side by side, the removed and the added lines of one block share rows.
    let is_same = |line: &Line| line.change == Change::Same;
    let blocks = found.hunks.iter();
    let blocks = blocks.flat_map(|hunk| hunk.chunk_by(|a, b| is_same(a) == is_same(b)).enumerate());
    html! {
        div.card.diff {
            @for (label, old, new) in &details {
                p { span.dim { (label) } " " @if !old.is_empty() { del { (old) } " " } @if !new.is_empty() { ins { (new) } } }
            }
            @if let Some(name) = found.new_line_break { p.dim { (texts.line_breaks_become(name)) } }
            @if old.content == new.content {
                p.dim { @if details.is_empty() { (texts.no_difference()) } @else { (texts.same_content()) } }
            } @else if !found.hunks.is_empty() {
                label.layout { input.split type="checkbox"; (texts.side_by_side()) }
                table { @for (place, block) in blocks { tbody .hunk[place == 0] { @for line in block { (rows(line)) } } } }
            }
            @if found.left_out > 0 { p.warn { (texts.left_out(&grouped(found.left_out))) } }
            @if let Some(reveal) = reveal.filter(|_| found.has_masks) { p { span.dim { (texts.are_masked()) } " " (reveal) } }
        }
    }
}

/// An unchanged line has a twin for the right side, which the style sheet shows only side by side.
fn rows(line: &Line) -> Html {
    let (classes, sign): (&[&str], _) = match line.change {
        Change::Same => (&["same", "twin"], ""),
        Change::Removed => (&["minus"], "−"),
        Change::Added => (&["plus"], "+"),
    };
    html! { @for class in classes {
        tr.(class) {
            @for number in [line.old, line.new] { td { @if let Some(number) = number { (number) } } }
            td { (sign) }
            td { (line.text) }
        }
    } }
}

/// The link to the same page with its secrets. `None` if it shows them.
pub(super) fn reveal_link(texts: Texts, here: &str, is_shown: bool) -> Option<Html> {
    (!is_shown).then(|| html! { a href={ (here) "&secrets=true" } { (texts.show_secrets()) } })
}

/// The same for a form that is sent again.
pub(super) fn reveal_button(texts: Texts, is_shown: bool) -> Option<Html> {
    (!is_shown).then(|| {
        html! {
            // The Enter key in a field presses the first button of its form. It must not reveal the secrets.
            button hidden disabled {}
            button.small name="secrets" value="true" { (texts.show_secrets()) }
        }
    })
}
