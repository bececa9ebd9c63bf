//! The form for the health check of a cluster.

use crate::ask::question;
use crate::bars::short_id;
use crate::format::hidden_fields;
use crate::notice::Refused;
use crate::page::Frame;
use crate::services::{link_about, parameters_of};
use crate::target::names;
use maud::{Markup, html};
use muster_model::ServiceKey;

/// The types of health checks, as in Nacos's API.
const KINDS: [&str; 3] = ["TCP", "HTTP", "NONE"];

/// How the persistent instances of a cluster are checked.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct CheckView {
    pub cluster: String,
    /// `TCP`, `HTTP` or `NONE`.
    pub kind: String,
    /// These are only for HTTP.
    pub path: String,
    pub status: String,
    pub headers: String,
    /// Empty for the port of each instance.
    pub port: String,
}

impl CheckView {
    /// What a change depends on. The form carries it, so that nobody overwrites what they have not seen.
    pub fn basis(&self) -> String {
        short_id('b', self)
    }
}

#[derive(Clone, Debug)]
pub struct CheckQuestion {
    pub service: ServiceKey,
    pub check: CheckView,
    /// [`CheckView::basis`] of the check as it is.
    pub basis: String,
    pub refused: Option<Refused>,
}

impl CheckQuestion {
    pub fn render(&self, frame: &Frame) -> Markup {
        let (texts, check) = (frame.texts(), &self.check);
        let service = names(&self.service);
        let line = |name: &str, label: &str, value: &str| {
            html! { label { b { (label) } input name=(name) value=(value) autocomplete="off" spellcheck="false"; } }
        };
        let fields = html! {
            (hidden_fields(&parameters_of(service)))
            input type="hidden" name="cluster" value=(check.cluster);
            input type="hidden" name="basis" value=(self.basis);
            p { (texts.check_is()) }
            label { b { (texts.kind()) } select name="type" autofocus {
                @for kind in KINDS { option value=(kind) selected[kind == check.kind] { (kind) } }
            } }
            (line("port", texts.check_port(), &check.port))
            (line("path", texts.check_path(), &check.path))
            (line("status", texts.check_status(), &check.status))
            (line("headers", texts.check_headers(), &check.headers))
        };
        question(
            frame,
            "check",
            &texts.check_title(&check.cluster),
            self.refused.as_ref(),
            &fields,
            &link_about("service", service, &[("tab", "settings")]),
            &html! { button.main { (texts.save()) } },
        )
    }
}
