//! The page that shows how to connect an application to this cluster.

use super::examples::{Connection, Library};
use crate::html::format::link;
use crate::html::frame::Frame;
use crate::request::key::parameters_of;
use maud::{Html, html};
use muster_model::{GroupName, NamespaceId};

/// An example for one library.
#[derive(Clone, Debug)]
pub(crate) struct ConnectPage {
    pub connection: Connection,
    pub library: Library,
}

impl ConnectPage {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (texts, connection) = (frame.texts(), &self.connection);
        let [namespace, group, name] = parameters_of([
            connection.namespace.as_str(),
            connection.group.as_str(),
            &connection.name,
        ]);
        let (needs, is_program) = (
            self.library.needs(),
            !matches!(self.library, Library::Spring | Library::Eureka),
        );
        // Eureka clients see only these services.
        let is_usual = connection.namespace == NamespaceId::public() && connection.group == GroupName::default_group();
        let shown = |library: &Library| is_usual || *library != Library::Eureka;
        let preparation = connection.preparation(self.library);
        let content = html! {
            p.path {
                a href=(frame.link("services")) { (texts.services()) }
                @if !connection.name.is_empty() {
                    " / " a href=(link("service", &[namespace, group, name])) { (connection.name) }
                }
            }
            div.head { h1 { (texts.connect()) } }
            nav.tabs aria-label=(texts.connect()) {
                @for library in Library::ALL.into_iter().filter(shown) {
                    a href=(link("connect", &[namespace, group, name, ("with", library.as_str())]))
                        aria-current=[(library == self.library).then_some("page")] { (library.label()) }
                }
            }
            section #list {
                @if !needs.is_empty() { p.add { (texts.needs()) " " code.long { (needs) } } }
                @if connection.has_tls { p.dim { (texts.tls_needs_ca()) } }
                @if !preparation.is_empty() { pre #preparation { (preparation) } }
                pre #example { (connection.example(self.library)) }
                p.add { button.small type="button" data-copy="example" { (texts.copy()) } }
                @if is_program { p.dim { (texts.address_is_example()) } }
                @if connection.needs_login { p.dim { (texts.login_is_example()) } }
            }
        };
        frame.around(texts.connect(), &content)
    }
}
