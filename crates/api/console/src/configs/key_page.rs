//! The page of keys: the source, the rows in their groups, and the preview.

use super::key_rows::Row;
use super::keys::{KeyPage, Origin};
use super::options::WriteParams;
use super::pairs::{moved, profile_fields};
use super::parts::{frame, link_to, nothing, page, path};
use super::selection::selector;
use crate::html::format::{action_on, hidden_fields};
use crate::html::number::grouped;
use crate::html::{Texts, bytes_in};
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_config_files::Dialect;
use muster_http::reply::Reply;
use muster_model::ConfigKey;

const NOTES_MAX: usize = 50;

impl KeyPage {
    pub(super) fn render(&self, call: &Visit, options: &WriteParams, review: &Html) -> Reply {
        let frame = frame(call);
        let texts = frame.texts();
        let Self { pairing, found, .. } = self;
        let [from, into] = pairing.labels(texts);
        let title = texts.keys_title(&from, &into);
        let (file, name, value) = match &self.origin {
            Origin::File(key) => (Some(key), "key", selector(key)),
            Origin::Namespace => (None, "source", "namespace".to_owned()),
            Origin::Export => (None, "source", "export".to_owned()),
        };
        let selection = (name, &*value);
        let encoding = self.is_upload().then_some("multipart/form-data");
        let content = html! {
            (path(texts, pairing.home(), file))
            form #keys method="post" action="config-keys#review" enctype=[encoding] data-stay {
                div.head { h1.long { (title) } @if let Some(key) = file { (self.file_links(texts, key)) } }
                div #source {
                    (hidden_fields(&[("ns", pairing.home().as_str()), selection, ("into", pairing.into.as_str())]))
                    @if self.is_upload() { (self.upload_fields(call, texts)) } @else { (hidden_fields(&pairing.profile_parameters())) }
                }
                (self.notes(texts, selection))
                section #groups .first {
                    @for rows in found.rows.chunk_by(|one, other| one.group == other.group) { (self.group(texts, rows)) }
                    @if found.rows.is_empty() && found.compared_files > 0 { (nothing(texts.same_keys())) }
                    @if found.further_rows > 0 { p.note.warn { (texts.more_keys(&grouped(found.further_rows))) } }
                    @if found.equal_keys > 0 { p.dim.add { (texts.equal_keys(found.equal_keys)) } }
                    @if found.rows.iter().any(|row| row.has_box) { div #key-bar .card.key-bar.fields {
                        (options.note_field(texts))
                        div.acts.grows {
                            a.btn href=(pairing.link_to_comparison()) { (texts.cancel()) }
                            button #check .main[bytes_in(review) == 0] { (texts.preview()) }
                        }
                    } }
                }
                div #review .first tabindex="-1" {
                    @if self.has_lost_ticks(call) { p.note.warn role="alert" { (texts.ticks_are_lost()) } }
                    @if bytes_in(review) > 0 { (self.slips(texts)) (review) }
                }
            }
        };
        page(frame.around(&title, &content))
    }

    fn is_upload(&self) -> bool {
        matches!(self.origin, Origin::Export)
    }

    fn file_links(&self, texts: Texts, source: &ConfigKey) -> Html {
        let pairing = &self.pairing;
        let renamed = pairing.profiles.as_ref().and_then(|it| it.renamed(source));
        let target = moved(renamed.as_ref().unwrap_or(source), &pairing.into);
        html! { div.acts {
            a.btn href=(link_to("config-diff", source, &[("with", pairing.into.as_str()), ("with_id", target.id.as_str())])) { (texts.compare_texts()) }
            @if !self.found.new_files.contains(&target) {
                a.btn href=(pairing.reversed().link_to_keys(("key", &selector(&target)))) { (texts.swap_sides()) }
            }
        } }
    }

    fn upload_fields(&self, call: &Visit, texts: Texts) -> Html {
        let option =
            |field: &str, value: &str| html! { option selected[call.form.optional(field) == Some(value)] { (value) } };
        let is_dump = call.form.optional("file").is_some_and(|name| name.contains(".sql"));
        html! { div.card.form.whole {
            p.dim { (texts.export_is()) " " span.no-script { (texts.file_again()) } }
            div.fields {
                label { b { (texts.file()) } input type="file" name="file" required; }
                (profile_fields(call, texts))
                label { b { (texts.only_files()) } input name="only" value=[call.form.optional("only")] autocomplete="off" spellcheck="false"; }
                @if is_dump { label #dialect { b { (texts.dialect()) } select name="dialect" {
                    option value="" { (texts.dialect_of_file()) }
                    @for name in Dialect::NAMES { (option("dialect", name)) }
                } } }
                (super::upload::encoding_field(texts, call.form.optional("encoding").unwrap_or_default()))
                @if !self.found.namespaces.is_empty() { label #dumped { b { (texts.dumped_namespace()) } select name="dumped" {
                    @for id in &self.found.namespaces { (option("dumped", id.as_str())) }
                } } }
                div.acts { button .main[self.found.rows.is_empty()] name="compare" value="true" { (texts.compare_verb()) } }
            }
        } }
    }

    fn notes(&self, texts: Texts, selection: (&str, &str)) -> Html {
        let found = &self.found;
        html! { div #notes {
            @for suggestion in &found.suggestions { div.note.warn.head {
                span.grows { (suggestion.sentence) }
                @if let Some(profiles) = &suggestion.profiles {
                    @let label = texts.pair_profiles(&profiles.from, &profiles.to);
                    // A link would lose the chosen file.
                    @if self.is_upload() { button.main name="pair" value={ (profiles.from) ":" (profiles.to) } { (label) } }
                    @else { a.btn.main href=(self.pairing.with(Some(profiles)).link_to_keys(selection)) { (label) } }
                }
            } }
            @if !found.notes.is_empty() { div.note.warn role="alert" {
                @for note in found.notes.iter().take(NOTES_MAX) { p { (note) } }
                @if found.notes.len() > NOTES_MAX { p { (texts.left_out(&grouped(found.notes.len() - NOTES_MAX))) } }
            } }
            @if found.further_files > 0 { p.note.warn { (texts.more_files(&grouped(found.further_files))) } }
        } }
    }

    fn group(&self, texts: Texts, rows: &[Row]) -> Html {
        let group = rows[0].group;
        let [tone, title, explanation] = group.look(texts);
        let [from, into] = self.pairing.labels(texts);
        let (all, has_boxes) = (format!("all-{group:?}"), rows.iter().any(|row| row.joins_all));
        let is_in_use = rows.iter().any(|row| row.choice.is_ticked || row.is_refused);
        let is_open = group.needs_action() || group == self.found.rows[0].group || is_in_use;
        html! { details.card.key-group id=(format!("{group:?}")) open[is_open] {
            summary { b.(tone) { (title) " · " (grouped(rows.len())) } " " small { (explanation) } }
            table {
                thead { tr {
                    th.tick scope="col" { @if has_boxes {
                        input.pick type="checkbox" data-all id=(all) aria-label=(action_on(texts.tick_all_keys(), title));
                    } }
                    th scope="col" { @if has_boxes { label for=(all) data-all { (texts.tick_all_keys()) " · " } } (texts.config_key()) }
                    th.mid scope="col" { (texts.value_in(&into)) }
                    th scope="col" { (texts.value_from(&from)) }
                } }
                @for of_file in rows.chunk_by(|one, other| one.target == other.target) { tbody {
                    @let target = &of_file[0].target;
                    tr {
                        th scope="rowgroup" colspan="3" {
                            b.name { (target.id) }
                            small { (target.group) @if self.found.new_files.contains(target) { " · " (texts.is_new_file()) } }
                        }
                        td.mid {}
                    }
                    @for row in of_file { (row.markup) }
                } }
            }
        } }
    }

    /// Whether the form has ticked rows that the page no longer has. Typing ticks a row, so this also finds typed values.
    fn has_lost_ticks(&self, call: &Visit) -> bool {
        let shown = self.found.rows.iter().filter(|row| row.choice.is_ticked);
        call.form.all("tick").count() > shown.count()
    }

    /// Names what the visitor has entered in vain, and the doubtful values that go over as they are.
    fn slips(&self, texts: Texts) -> Html {
        let rows = &self.found.rows;
        let names =
            |is_meant: fn(&&Row) -> bool| Vec::from_iter(rows.iter().filter(is_meant).map(|row| &*row.name)).join(", ");
        let unticked = names(|row| !row.choice.is_ticked && row.choice.typed.is_some());
        let copied = names(|row| row.copies_risky_value);
        html! {
            @if !unticked.is_empty() { p.note.warn role="alert" { (texts.typed_but_unticked(&unticked)) } }
            @if !copied.is_empty() { p.note.warn { (texts.copied_as_they_are(&copied)) } }
        }
    }
}
