//! Changing an instance: the question with its consequence, and the answer.

use super::chosen::Chosen;
use super::drain;
use super::failure::why_refused;
use super::service::{instance_row, is_confirmed, key, metadata, pairs, read};
use super::undo;
use super::visit::{frame, page, see_other};
use crate::{Act, InstanceQuestion, InstanceRow, Refused, Section, Texts, page_of};
use hyper::StatusCode;
use muster_http::call::Call;
use muster_http::extract::Authorized;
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

pub(super) async fn ask(call: Authorized) -> Result<Reply, Failure> {
    let question = question(&call, &Wanted::read(&call.form)?).await?;
    Ok(show(&call, &question))
}

fn show(call: &Call<'_>, question: &InstanceQuestion) -> Reply {
    page(question.render(&frame(call, Some(Section::Services))))
}

async fn question(call: &Call<'_>, wanted: &Wanted) -> Result<InstanceQuestion, Failure> {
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
pub(super) async fn act(call: Authorized) -> Result<Reply, Failure> {
    let wanted = Wanted::read(&call.form)?;
    let mut question = question(&call, &wanted).await?;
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
            (Texts::metadata, crate::metadata::as_text(&now.metadata)),
        ]),
        Act::Enable | Act::Disable | Act::Deregister => Refused::Outdated,
    }
}

async fn change(call: &Call<'_>, wanted: &Wanted, shown: &InstanceRow) -> Result<(), Failure> {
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
