//! Asks for confirmation before something is changed. The script shows the question in a dialog; without it, each question is a
//! page.

use crate::bars::short_id;
use crate::notice::Refused;
use crate::page::Frame;
use crate::service::{InstanceRow, instance_fields, key_fields};
use crate::services::{ServiceRow, service_link};
use crate::{Texts, metadata};
use maud::{Markup, html};
use muster_model::Kind;

/// What can be done to an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Act {
    Enable,
    Disable,
    Edit,
    Deregister,
}

impl Act {
    const ALL: [Act; 4] = [Act::Enable, Act::Disable, Act::Edit, Act::Deregister];

    pub fn as_str(self) -> &'static str {
        match self {
            Act::Enable => "enable",
            Act::Disable => "disable",
            Act::Edit => "edit",
            Act::Deregister => "deregister",
        }
    }

    /// Parses what [`Act::as_str`] returns.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|act| act.as_str() == text)
    }
}

/// A question about an instance, with what would follow.
#[derive(Clone, Debug)]
pub struct InstanceQuestion {
    pub act: Act,
    /// The service as it is now.
    pub service: ServiceRow,
    pub instance: InstanceRow,
    /// The weight and the metadata that the visitor has typed, if that was refused.
    pub typed: Option<(String, String)>,
    pub refused: Option<Refused>,
}

impl InstanceQuestion {
    /// How many instances serve after the act.
    fn serving_after(&self) -> usize {
        let serves = self.instance.healthy && self.instance.enabled;
        self.service.instances.serving - usize::from(serves)
    }

    /// Whether the name of the service must be typed: after the act nobody serves, or nothing registers the instance again.
    pub fn needs_name(&self) -> bool {
        let serves = self.instance.healthy && self.instance.enabled;
        let is_last = serves && self.serving_after() == 0;
        match self.act {
            Act::Enable | Act::Edit => false,
            Act::Disable => is_last,
            Act::Deregister => is_last || self.instance.kind == Kind::Persistent,
        }
    }

    /// What the answer of the visitor depends on. The form carries it.
    fn basis(&self) -> String {
        match self.act {
            Act::Edit => {
                let instance = &self.instance;
                short_id('b', &(instance.weight.to_bits(), &instance.metadata))
            }
            Act::Enable | Act::Disable | Act::Deregister => self.serving_after().to_string(),
        }
    }

    /// Whether the visitor has seen something else when it answered: fewer instances remain, or somebody else has edited the instance.
    pub fn is_outdated(&self, basis: &str) -> bool {
        match self.act {
            Act::Edit => self.basis() != basis,
            Act::Enable | Act::Disable | Act::Deregister => {
                basis.parse().is_ok_and(|remained| self.serving_after() < remained)
            }
        }
    }

    pub fn render(&self, frame: &Frame) -> Markup {
        let texts = frame.texts();
        let address = &self.instance.address;
        let title = match self.act {
            Act::Enable | Act::Disable => texts.disable_title(address),
            Act::Edit => texts.edit_title(address),
            Act::Deregister => texts.deregister_title(address),
        };
        let content = match self.act {
            Act::Edit => self.edit(texts),
            _ => self.consequence(texts),
        };
        let back = service_link(&self.service.namespace, &self.service.group, &self.service.name);
        let fields = html! {
            (instance_fields(&self.service, address, self.instance.kind))
            input type="hidden" name="basis" value=(self.basis());
            (content)
        };
        let (word, is_bad) = match self.act {
            Act::Enable | Act::Disable => (texts.disable(), self.needs_name()),
            Act::Edit => (texts.save(), false),
            Act::Deregister => (texts.deregister(), true),
        };
        let confirm = html! {
            button.main .bad[is_bad] name="act" value=(self.act.as_str()) autofocus[!self.needs_name()] { (word) }
        };
        question(
            frame,
            "instance",
            &title,
            self.refused.as_ref(),
            &fields,
            &back,
            &confirm,
        )
    }

    fn consequence(&self, texts: Texts) -> Markup {
        let (service, after) = (&self.service, self.serving_after());
        html! {
            @if self.act == Act::Deregister {
                p { (texts.deregister_is()) }
            } @else {
                p { (texts.disable_is()) " " span.dim { (texts.disable_lasts()) } }
            }
            ul.facts {
                li {
                    b.long { (service.name) }
                    span.ill[after == 0] { @if after == 0 { (texts.last_one()) } @else { (texts.stay_serving(after, service.instances.total)) } }
                }
                li {
                    span { (texts.subscribers_told()) }
                    span { (service.subscribers) }
                }
            }
            @if self.needs_name() { (typed_name(texts, &service.name, true)) }
        }
    }

    fn edit(&self, texts: Texts) -> Markup {
        let instance = &self.instance;
        let held = || (instance.weight.to_string(), metadata::as_text(&instance.metadata));
        let (weight, typed) = self.typed.clone().unwrap_or_else(held);
        let [namespace, group, name] = crate::service::key_parameters(&self.service);
        let kind = instance.kind.to_string();
        let parameters = [
            namespace,
            group,
            name,
            ("address", &instance.address),
            ("kind", &kind),
            ("act", "deregister"),
        ];
        html! {
            label { b { (texts.weight()) }
                input type="number" name="weight" min="0" max="10000" step="any" required value=(weight) autofocus;
                small { (texts.weight_is()) }
            }
            (metadata::field(texts, &typed))
            p { a.ill href=(crate::format::link("instance", &parameters)) data-dialog { (texts.deregister_ask()) } }
        }
    }
}

/// Asks whether to delete a service.
pub fn delete_service(frame: &Frame, service: &ServiceRow, refused: Option<&Refused>) -> Markup {
    let texts = frame.texts();
    let fields = html! {
        (key_fields(service))
        p { (texts.delete_service_is()) }
        (typed_name(texts, &service.name, true))
    };
    let confirm = html! { button.main.bad { (texts.delete_service()) } };
    let back = service_link(&service.namespace, &service.group, &service.name);
    question(
        frame,
        "delete-service",
        &texts.delete_title(&service.name),
        refused,
        &fields,
        &back,
        &confirm,
    )
}

/// Asks to type a name. `is_first` says that the visitor begins there.
pub(crate) fn typed_name(texts: Texts, name: &str, is_first: bool) -> Markup {
    html! {
        label { b.long { (texts.type_name(name)) }
            input name="confirm" autocomplete="off" spellcheck="false" required autofocus[is_first];
        }
    }
}

/// A form with a title, the reason of a refusal, fields, and two buttons.
pub(crate) fn question(
    frame: &Frame,
    action: &str,
    title: &str,
    refused: Option<&Refused>,
    fields: &Markup,
    back: &str,
    confirm: &Markup,
) -> Markup {
    let texts = frame.texts();
    frame.around(
        title,
        &html! {
            form #ask .ask method="post" action=(action) {
                h2 #ask-title .long { (title) }
                @if let Some(refused) = refused { (refused.note(texts)) }
                (fields)
                div.acts { a.btn href=(back) data-close { (texts.cancel()) } (confirm) }
            }
        },
    )
}
