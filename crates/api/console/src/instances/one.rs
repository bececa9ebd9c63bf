//! The forms that enable, disable, edit or deregister one instance.

use super::selection::Selection;
use super::{drain, undo};
use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::frame::{Frame, Section};
use crate::html::notice::FormError;
use crate::html::question::{question, typed_name};
use crate::request::failure::form_error;
use crate::request::forms::Confirmation;
use crate::request::frame::frame;
use crate::request::key::{key, service_link};
use crate::request::service_list::ServiceRow;
use crate::request::visit::{Visit, page, see_other};
use crate::service::handlers::{instance_row, metadata, pairs, read};
use crate::service::instance_row::{InstanceRow, instance_fields, instance_link};
use crate::service::metadata;
use hyper::StatusCode;
use maud::{Html, html};
use muster_http::extract::RawParams;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{InstanceEdit, InstanceKey, Kind, MetadataEdit, ServiceKey, Weight};
use muster_naming::Error;
use muster_operations::selection;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;

#[derive(Deserialize, JsonSchema)]
struct InstanceForm {
    address: String,
    kind: String,
    act: InstanceAction,
}

#[derive(Deserialize, JsonSchema)]
struct WeightForm {
    weight: f64,
}

/// What a form wants to do to which instance.
struct InstanceRequest {
    service: ServiceKey,
    key: InstanceKey,
    kind: Kind,
    act: InstanceAction,
}

impl InstanceRequest {
    fn read(form: &RawParams) -> Result<Self, Refusal> {
        let unknown = |name, text: &str| Refusal::Text(format!("{name} cannot be {text:?}"));
        let InstanceForm { address, kind, act } = form.parse()?;
        Ok(Self {
            service: key(form)?,
            key: selection::address(&address).ok_or_else(|| unknown("address", &address))?,
            kind: match &*kind {
                "ephemeral" => Kind::Ephemeral,
                "persistent" => Kind::Persistent,
                other => return Err(unknown("kind", other)),
            },
            act,
        })
    }

    fn chosen(&self) -> Selection {
        Selection {
            service: self.service.clone(),
            addresses: BTreeSet::from([self.key.clone()]),
        }
    }
}

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let question = read_question(&call, &InstanceRequest::read(&call.form)?).await?;
    Ok(show(&call, &question))
}

fn show(call: &Visit, question: &InstanceQuestion) -> Reply {
    page(question.render(&frame(call, Some(Section::Services))))
}

async fn read_question(call: &Visit, request: &InstanceRequest) -> Result<InstanceQuestion, Failure> {
    let shown = read(call, &request.service).await?;
    let mut instances = shown.overview.snapshot.instances.iter();
    let found = instances.find(|instance| instance.key == request.key && instance.kind == request.kind);
    let instance = found.ok_or_else(|| Error::InstanceNotFound {
        service: request.service.clone(),
        key: request.key.clone(),
    })?;
    let entry = shown.overview.snapshot.entry(instance);
    let own = call.naming.serving(std::iter::once(entry));
    Ok(InstanceQuestion {
        act: request.act,
        serves: own > 0,
        serving_after: call
            .naming
            .serving(shown.overview.snapshot.entries())
            .saturating_sub(own),
        service: shown.row,
        instance: instance_row(entry),
        typed: None,
        refused: None,
    })
}

/// Applies the form. Shows it again if the instance has changed, or if fewer instances would remain than the visitor has confirmed.
pub(super) async fn act(call: Visit) -> Result<Reply, Failure> {
    let request = InstanceRequest::read(&call.form)?;
    let mut question = read_question(&call, &request).await?;
    let Confirmation { basis, confirm } = call.form.parse()?;
    let (status, refused) = if basis.is_some_and(|basis| question.is_outdated(&basis)) {
        (StatusCode::CONFLICT, outdated(&question))
    } else if question.needs_name() && confirm != request.service.name().as_str() {
        (StatusCode::CONFLICT, FormError::Unconfirmed)
    } else {
        match change(&call, &request, &question.instance).await {
            Ok(()) if request.act == InstanceAction::Disable => {
                return Ok(see_other(&request.chosen().target().link("drain")));
            }
            Ok(()) => return Ok(see_other(&service_link(&request.service))),
            Err(failure) if request.act == InstanceAction::Enable => return Err(failure),
            Err(failure) => form_error(failure)?,
        }
    };
    let typed = |name| call.form.verbatim(name).map(str::to_owned);
    question.typed = typed("weight").zip(typed("metadata"));
    question.refused = Some(refused);
    Ok(show(&call, &question).with_status(status))
}

fn outdated(question: &InstanceQuestion) -> FormError {
    let now = &question.instance;
    match question.act {
        InstanceAction::Edit => FormError::Conflict(vec![
            (Texts::weight, now.weight.to_string()),
            (Texts::metadata, metadata::as_text(&now.metadata)),
        ]),
        InstanceAction::Enable | InstanceAction::Disable | InstanceAction::Deregister => FormError::Outdated,
    }
}

async fn change(call: &Visit, request: &InstanceRequest, shown: &InstanceRow) -> Result<(), Failure> {
    let InstanceRequest { service, key, kind, .. } = request;
    let edit = match request.act {
        InstanceAction::Deregister => {
            let left = call.naming.deregister_by_operator(&call.context, service, key, *kind);
            left.await?;
            return Ok(());
        }
        InstanceAction::Disable => return drain::disable(call, &request.chosen()).await,
        InstanceAction::Enable => InstanceEdit {
            enabled: Some(true),
            ..InstanceEdit::default()
        },
        // An edit outlives what the client registers again, so it contains only what the visitor has changed.
        InstanceAction::Edit => InstanceEdit {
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
    undo::edit(call, &request.chosen(), &edit).await
}

pub(super) fn weight(form: &RawParams) -> Result<Weight, Refusal> {
    Weight::new(form.parse::<WeightForm>()?.weight).map_err(|error| Refusal::Text(error.to_string()))
}

/// What can be done to an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum InstanceAction {
    Enable,
    Disable,
    Edit,
    Deregister,
}

impl InstanceAction {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            InstanceAction::Enable => "enable",
            InstanceAction::Disable => "disable",
            InstanceAction::Edit => "edit",
            InstanceAction::Deregister => "deregister",
        }
    }
}

/// A question about an instance, with what would follow.
#[derive(Clone, Debug)]
pub(crate) struct InstanceQuestion {
    pub act: InstanceAction,
    /// The service as it is now.
    pub service: ServiceRow,
    pub instance: InstanceRow,
    /// Whether it gets requests, and how many others do.
    serves: bool,
    serving_after: usize,
    /// The weight and the metadata that the visitor has typed, if that was refused.
    pub typed: Option<(String, String)>,
    pub refused: Option<FormError>,
}

impl InstanceQuestion {
    /// Whether the name of the service must be typed: after the act nobody serves, or nothing registers the instance again.
    pub(crate) fn needs_name(&self) -> bool {
        let is_last = self.serves && self.serving_after == 0;
        match self.act {
            InstanceAction::Enable | InstanceAction::Edit => false,
            InstanceAction::Disable => is_last,
            InstanceAction::Deregister => is_last || self.instance.kind == Kind::Persistent,
        }
    }

    /// The state that the visitor confirms. The form sends it back, so that a concurrent change is noticed.
    fn basis(&self) -> String {
        match self.act {
            InstanceAction::Edit => {
                let instance = &self.instance;
                short_id('b', &(instance.weight.to_bits(), &instance.metadata))
            }
            InstanceAction::Enable | InstanceAction::Disable | InstanceAction::Deregister => {
                self.serving_after.to_string()
            }
        }
    }

    /// Whether the visitor has seen something else when it answered: fewer instances remain, or somebody else has edited the instance.
    pub(crate) fn is_outdated(&self, basis: &str) -> bool {
        match self.act {
            InstanceAction::Edit => self.basis() != basis,
            InstanceAction::Enable | InstanceAction::Disable | InstanceAction::Deregister => {
                basis.parse().is_ok_and(|remained| self.serving_after < remained)
            }
        }
    }

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        let address = &self.instance.address;
        let title = match self.act {
            InstanceAction::Enable | InstanceAction::Disable => texts.disable_title(address),
            InstanceAction::Edit => texts.edit_title(address),
            InstanceAction::Deregister => texts.deregister_title(address),
        };
        let content = match self.act {
            InstanceAction::Edit => self.edit(texts),
            _ => self.consequence(texts),
        };
        let back = service_link(&self.service.key);
        let fields = html! {
            (instance_fields(&self.service.key, address, self.instance.kind))
            input type="hidden" name="basis" value=(self.basis());
            (content)
        };
        let (word, is_bad) = match self.act {
            InstanceAction::Enable | InstanceAction::Disable => (texts.disable(), self.needs_name()),
            InstanceAction::Edit => (texts.save(), false),
            InstanceAction::Deregister => (texts.deregister(), true),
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

    fn consequence(&self, texts: Texts) -> Html {
        let (service, after) = (&self.service, self.serving_after);
        html! {
            @if self.act == InstanceAction::Deregister {
                p { (texts.deregister_is()) }
            } @else {
                p { (texts.disable_is()) " " span.dim { (texts.disable_lasts()) } }
            }
            ul.facts {
                li {
                    b.long { (service.key.name()) }
                    span.ill[after == 0] { @if after == 0 { (texts.last_one()) } @else { (texts.stay_serving(after, service.instances.total)) } }
                }
                li {
                    span { (texts.subscribers_to_notify()) }
                    span { (service.subscribers) }
                }
            }
            @if self.needs_name() { (typed_name(texts, service.key.name().as_str(), true)) }
        }
    }

    fn edit(&self, texts: Texts) -> Html {
        let instance = &self.instance;
        let held = || (instance.weight.to_string(), metadata::as_text(&instance.metadata));
        let (weight, typed) = self.typed.clone().unwrap_or_else(held);
        html! {
            label { b { (texts.weight()) }
                input type="number" name="weight" min="0" max=(Weight::MAX) step="any" required value=(weight) autofocus;
                small { (texts.weight_is()) }
            }
            (metadata::field(texts, &typed))
            p { a.ill href=(instance_link(&self.service.key, instance, "deregister")) data-dialog { (texts.deregister_ask()) } }
        }
    }
}
