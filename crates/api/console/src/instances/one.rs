//! Changing an instance: the question with its consequence, and the answer.

use super::selection::Chosen;
use super::target::page_of;
use super::{drain, undo};
use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::link;
use crate::html::frame::{Frame, Section};
use crate::html::notice::Refused;
use crate::html::question::{question, typed_name};
use crate::request::failure::why_refused;
use crate::request::visit::{Visit, frame, page, see_other};
use crate::service::handlers::{instance_row, is_confirmed, key, metadata, pairs, read};
use crate::service::metadata;
use crate::service::view::{InstanceRow, instance_fields, key_parameters};
use crate::services::view::{ServiceRow, service_link};
use hyper::StatusCode;
use maud::{Markup, html};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{InstanceEdit, InstanceKey, Kind, MetadataEdit, ServiceKey, Weight};
use muster_naming::Error;
use muster_operations::selection;
use muster_wire::{Form, Refusal};
use std::collections::BTreeSet;

/// What a form wants to do to which instance.
struct Wanted {
    service: ServiceKey,
    key: InstanceKey,
    kind: Kind,
    act: Act,
}

impl Wanted {
    fn read(form: &Form<'_>) -> Result<Self, Refusal> {
        let unknown = |name, text: &str| Refusal::Text(format!("{name} cannot be {text:?}"));
        let (address, act) = (form.required("address")?, form.required("act")?);
        Ok(Self {
            service: key(form)?,
            key: selection::address(address).ok_or_else(|| unknown("address", address))?,
            kind: match form.required("kind")? {
                "ephemeral" => Kind::Ephemeral,
                "persistent" => Kind::Persistent,
                other => return Err(unknown("kind", other)),
            },
            act: Act::parse(act).ok_or_else(|| unknown("act", act))?,
        })
    }

    fn chosen(&self) -> Chosen {
        Chosen {
            service: self.service.clone(),
            addresses: BTreeSet::from([self.key.clone()]),
        }
    }
}

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let question = read_question(&call, &Wanted::read(&call.form)?).await?;
    Ok(show(&call, &question))
}

fn show(call: &Visit, question: &InstanceQuestion) -> Reply {
    page(question.render(&frame(call, Some(Section::Services))))
}

async fn read_question(call: &Visit, wanted: &Wanted) -> Result<InstanceQuestion, Failure> {
    let shown = read(call, &wanted.service).await?;
    let mut instances = shown.overview.snapshot.instances.iter();
    let found = instances.find(|instance| instance.key == wanted.key && instance.kind == wanted.kind);
    let instance = found.ok_or_else(|| Error::InstanceNotFound {
        service: wanted.service.clone(),
        key: wanted.key.clone(),
    })?;
    Ok(InstanceQuestion {
        act: wanted.act,
        service: shown.row,
        instance: instance_row(instance),
        typed: None,
        refused: None,
    })
}

/// Does what the form says. If more is at stake now than the visitor has confirmed, the question comes again.
pub(super) async fn act(call: Visit) -> Result<Reply, Failure> {
    let wanted = Wanted::read(&call.form)?;
    let mut question = read_question(&call, &wanted).await?;
    let basis = call.form.optional("basis");
    let (status, refused) = if basis.is_some_and(|basis| question.is_outdated(basis)) {
        (StatusCode::CONFLICT, outdated(&question))
    } else if question.needs_name() && !is_confirmed(&call.form, &wanted.service) {
        (StatusCode::CONFLICT, Refused::Unconfirmed)
    } else {
        match change(&call, &wanted, &question.instance).await {
            Ok(()) if wanted.act == Act::Disable => return Ok(see_other(&wanted.chosen().target().link("drain"))),
            Ok(()) => return Ok(see_other(&page_of(&wanted.service))),
            Err(failure) if wanted.act == Act::Enable => return Err(failure),
            Err(failure) => why_refused(failure)?,
        }
    };
    let typed = |name| call.form.verbatim(name).map(str::to_owned);
    question.typed = typed("weight").zip(typed("metadata"));
    question.refused = Some(refused);
    Ok(show(&call, &question).with_status(status))
}

fn outdated(question: &InstanceQuestion) -> Refused {
    let now = &question.instance;
    match question.act {
        Act::Edit => Refused::Overtaken(vec![
            (Texts::weight, now.weight.to_string()),
            (Texts::metadata, metadata::as_text(&now.metadata)),
        ]),
        Act::Enable | Act::Disable | Act::Deregister => Refused::Outdated,
    }
}

async fn change(call: &Visit, wanted: &Wanted, shown: &InstanceRow) -> Result<(), Failure> {
    let Wanted { service, key, kind, .. } = wanted;
    let edit = match wanted.act {
        Act::Deregister => {
            let left = call.naming.deregister_by_operator(&call.context, service, key, *kind);
            left.await?;
            return Ok(());
        }
        Act::Disable => return drain::disable(call, &wanted.chosen()).await,
        Act::Enable => InstanceEdit {
            enabled: Some(true),
            ..InstanceEdit::default()
        },
        // An edit outlives what the client registers again, so it contains only what the visitor has changed.
        Act::Edit => InstanceEdit {
            weight: Some(weight(&call.form)?).filter(|typed| typed.get() != shown.weight),
            metadata: metadata(&call.form)?
                .filter(|typed| pairs(typed) != shown.metadata)
                .map(MetadataEdit::Replace),
            ..InstanceEdit::default()
        },
    };
    if edit == InstanceEdit::default() {
        return Ok(());
    }
    undo::edit(call, &wanted.chosen(), &edit).await
}

pub(super) fn weight(form: &Form<'_>) -> Result<Weight, Refusal> {
    let text = form.required("weight")?;
    let number = text.parse().map_err(|_| Refusal::NotANumber(text.to_owned()))?;
    Weight::new(number).map_err(|error| Refusal::Text(error.to_string()))
}

/// What can be done to an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Act {
    Enable,
    Disable,
    Edit,
    Deregister,
}

impl Act {
    const ALL: [Act; 4] = [Act::Enable, Act::Disable, Act::Edit, Act::Deregister];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Act::Enable => "enable",
            Act::Disable => "disable",
            Act::Edit => "edit",
            Act::Deregister => "deregister",
        }
    }

    /// Parses what [`Act::as_str`] returns.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|act| act.as_str() == text)
    }
}

/// A question about an instance, with what would follow.
#[derive(Clone, Debug)]
pub(crate) struct InstanceQuestion {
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
    pub(crate) fn needs_name(&self) -> bool {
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
    pub(crate) fn is_outdated(&self, basis: &str) -> bool {
        match self.act {
            Act::Edit => self.basis() != basis,
            Act::Enable | Act::Disable | Act::Deregister => {
                basis.parse().is_ok_and(|remained| self.serving_after() < remained)
            }
        }
    }

    pub(crate) fn render(&self, frame: &Frame) -> Markup {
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
        let [namespace, group, name] = key_parameters(&self.service);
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
            p { a.ill href=(link("instance", &parameters)) data-dialog { (texts.deregister_ask()) } }
        }
    }
}
