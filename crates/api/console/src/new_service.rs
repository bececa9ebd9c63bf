//! The form for a new service.

use crate::ask::question;
use crate::format::{hidden_fields, link};
use crate::notice::Refused;
use crate::page::Frame;
use crate::services::parameters_of;
use maud::{Markup, html};

/// A service that the visitor wants to create.
#[derive(Clone, Debug)]
pub struct NewService {
    pub namespace: String,
    /// If empty, the usual one.
    pub group: String,
    pub name: String,
    /// Why it was not created.
    pub refused: Option<Refused>,
}

impl NewService {
    pub fn render(&self, frame: &Frame) -> Markup {
        let texts = frame.texts();
        let namespace = parameters_of([&self.namespace, "", ""]);
        let fields = html! {
            (hidden_fields(&namespace))
            p { (texts.new_service_is()) }
            label { b { (texts.service()) }
                input name="name" value=(self.name) autocomplete="off" spellcheck="false" required autofocus;
            }
            label { b { (texts.group()) }
                input name="group" value=(self.group) placeholder="DEFAULT_GROUP" autocomplete="off" spellcheck="false";
            }
        };
        question(
            frame,
            "new-service",
            texts.new_service(),
            self.refused.as_ref(),
            &fields,
            &link("services", &namespace),
            &html! { button.main { (texts.save()) } },
        )
    }
}
