//! The page with the names and descriptions of namespaces, and its forms.

use crate::html::bars::short_id;
use crate::html::format::{action_on, link};
use crate::html::frame::Frame;
use crate::html::notice::FormError;
use crate::html::number::grouped;
use crate::html::question::question;
use maud::{Html, html};
use muster_config::Page;
use muster_model::NamespaceId;

/// A namespace, and what an operator says about it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct NamespaceView {
    pub id: String,
    /// Empty if nobody has created it. It can be used nevertheless.
    pub name: String,
    pub description: String,
    pub services: usize,
    pub configs: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct NamespacesPage {
    pub rows: Vec<NamespaceView>,
    /// Whether the visitor may change them.
    pub may_write: bool,
}

impl NamespacesPage {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        let content = html! {
            p.path { a href="services" { (texts.services()) } }
            div.head {
                h1 { (texts.namespaces()) }
                @if self.may_write { a.btn.main href="namespace" data-dialog { (texts.new_namespace()) "…" } }
            }
            div.card.first { table.fit {
                thead { tr {
                    th scope="col" { (texts.namespace()) }
                    th.mid scope="col" { (texts.id()) }
                    th.wide scope="col" { (texts.description()) }
                    th.num scope="col" { (texts.services()) }
                    th.num.mid scope="col" { (texts.configs()) }
                    @if self.may_write { th.acts-column scope="col" { span.hidden { (texts.actions()) } } }
                } }
                tbody #rows { @for row in &self.rows { (self.row(frame, row)) } }
            } }
        };
        frame.live(texts.namespaces(), &content)
    }

    fn row(&self, frame: &Frame, row: &NamespaceView) -> Html {
        let texts = frame.texts();
        let is_public = row.id == NamespaceId::public().as_str();
        html! {
            tr id=(short_id('n', &row.id)) {
                th.long scope="row" {
                    a.name href=(link("services", &[("ns", if is_public { "" } else { &row.id })])) {
                        (if row.name.is_empty() { &row.id } else { &row.name })
                    }
                }
                td.mid { code { (row.id) } }
                td.wide { (row.description) }
                td.num { (grouped(row.services)) }
                td.num.mid { a href=(link("configs", &[("ns", &row.id)])) { (grouped(row.configs)) } }
                @if self.may_write { td.acts-column { div.acts {
                    @if !is_public { a.btn.small href=(link("namespace", &[("id", &row.id)])) data-dialog
                        aria-label=(action_on(texts.edit_ask(), &row.id)) { (texts.edit_ask()) } }
                } } }
            }
        }
    }
}

/// The form for name and description of a namespace.
#[derive(Clone, Debug)]
pub(crate) struct NamespaceQuestion {
    pub namespace: NamespaceView,
    pub is_new: bool,
    pub refused: Option<FormError>,
}

impl NamespaceQuestion {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (
            texts,
            NamespaceView {
                id, name, description, ..
            },
        ) = (frame.texts(), &self.namespace);
        let title = if self.is_new {
            texts.new_namespace().to_owned()
        } else {
            texts.edit_title(id)
        };
        let fields = html! {
            label { b { (texts.name()) } input name="name" value=(name) autocomplete="off" required autofocus data-names[self.is_new]; }
            @if self.is_new {
                input type="hidden" name="new" value="true";
                label { b { (texts.id()) }
                    input name="id" value=(id) autocomplete="off" autocapitalize="none" spellcheck="false";
                    small { (texts.namespace_id_is()) }
                }
            } @else { input type="hidden" name="id" value=(id); }
            label { b { (texts.description()) } input name="description" value=(description) autocomplete="off"; }
            @if !self.is_new && !name.is_empty() {
                p { a.ill href=(link("delete-namespace", &[("id", id)])) data-dialog { (texts.delete()) "…" } }
            }
        };
        question(
            frame,
            "namespace",
            &title,
            self.refused.as_ref(),
            &fields,
            "namespaces",
            &html! { button.main { (texts.save()) } },
        )
    }
}

/// Asks whether to delete name and description of a namespace. `configs` has its first configurations.
pub(crate) fn delete_namespace(frame: &Frame, id: &str, configs: &Page, refused: Option<&FormError>) -> Html {
    let texts = frame.texts();
    let fields = html! {
        input type="hidden" name="id" value=(id);
        p { (texts.delete_namespace_is()) }
        @if configs.total > 0 {
            p { a href=(link("configs", &[("ns", id)])) { (texts.configs_stay(configs.total)) } }
            ul.facts { @for (key, _) in &configs.entries { li { b.long { (key.id) } span.long.dim { (key.group) } } } }
            @if configs.total > configs.entries.len() { p.dim { (texts.left_out(&grouped(configs.total - configs.entries.len()))) } }
        }
    };
    question(
        frame,
        "delete-namespace",
        &texts.delete_title(id),
        refused,
        &fields,
        "namespaces",
        &html! { button.main.bad autofocus { (texts.delete()) } },
    )
}
