//! Changing several instances at once: the question with its consequence, and the answer.

use super::chosen::{self, Chosen};
use super::drain;
use super::failure::why_refused;
use super::instance::weight;
use super::service::metadata;
use super::undo;
use super::visit::{frame, page, see_other};
use crate::{Effect, ManyAct, ManyQuestion, Refused, Section, Serving};
use futures_util::future::join_all;
use hyper::StatusCode;
use muster_http::call::Call;
use muster_http::code::Code;
use muster_http::extract::Authorized;
use muster_http::failure::Failure;
use muster_http::nacos_error::sentence;
use muster_http::reply::Reply;
use muster_model::{InstanceEdit, MetadataEdit, Resource};
use muster_operations::selection::{preview, select, serving};
use muster_wire::Refusal;
use std::collections::BTreeMap;

pub(super) async fn ask(call: Authorized) -> Result<Reply, Failure> {
    let (question, _) = read(&call).await?;
    Ok(show(&call, &question))
}

fn show(call: &Call<'_>, question: &ManyQuestion) -> Reply {
    page(question.render(&frame(call, Some(Section::Services))))
}

async fn read(call: &Call<'_>) -> Result<(ManyQuestion, Vec<Chosen>), Failure> {
    let (target, chosen) = chosen::read(call).await?;
    // All of them first, so that nothing is changed if one is refused.
    for Chosen { service, .. } in &chosen {
        call.naming.check_write(&call.context, Resource::Service(service))?;
    }
    let text = call.form.required("act")?;
    let act = ManyAct::parse(text).ok_or_else(|| Refusal::Text(format!("act cannot be {text:?}")))?;
    let question = ManyQuestion {
        act,
        target,
        effects: chosen
            .iter()
            .map(|chosen| effect(call, act, chosen))
            .collect::<Result<_, Failure>>()?,
        weight: call.form.optional("weight").unwrap_or("1").to_owned(),
        metadata: call.form.verbatim("metadata").unwrap_or_default().to_owned(),
        refused: None,
    };
    Ok((question, chosen))
}

fn set_enabled(enabled: bool) -> InstanceEdit {
    InstanceEdit {
        enabled: Some(enabled),
        ..InstanceEdit::default()
    }
}

fn effect(call: &Call<'_>, act: ManyAct, chosen: &Chosen) -> Result<Effect, Failure> {
    let before = call.naming.snapshot(&call.context, &chosen.service)?;
    let selection = select(&before, Some(chosen.addresses.clone()))?;
    let edit = match act {
        // Deregistering leaves as many serving instances as disabling does.
        ManyAct::Disable | ManyAct::Enable | ManyAct::Deregister => set_enabled(act == ManyAct::Enable),
        // The visitor has not entered the new value yet.
        ManyAct::Weight | ManyAct::Metadata => InstanceEdit::default(),
    };
    Ok(Effect {
        serving: Serving {
            service: chosen.service.clone(),
            now: serving(&before.instances),
            total: before.instances.len(),
        },
        after: serving(&preview(&call.naming, &before, &selection, &edit)?),
        changed: chosen.addresses.len(),
    })
}

/// Does what the form says. If more is at stake now than the visitor has confirmed, the question comes again.
pub(super) async fn act(call: Authorized) -> Result<Reply, Failure> {
    let (mut question, chosen) = read(&call).await?;
    let form = &call.form;
    let (status, refused) = if form.optional("basis").is_some_and(|basis| question.is_outdated(basis)) {
        (StatusCode::CONFLICT, Refused::Outdated)
    } else if question.needs_name() && form.optional("confirm") != Some(question.target.name()) {
        (StatusCode::CONFLICT, Refused::Unconfirmed)
    } else {
        let _turn = match question.act {
            ManyAct::Disable => chosen::turn(&call, &question.target).await?,
            _ => None,
        };
        match change(&call, question.act, &chosen).await {
            Ok(()) if question.act == ManyAct::Disable => return Ok(see_other(&question.target.link("drain"))),
            Ok(()) => return Ok(see_other(&question.target.page())),
            Err(failure) => why_refused(failure)?,
        }
    };
    question.refused = Some(refused);
    Ok(show(&call, &question).with_status(status))
}

/// Changes the instances of each service, also if others fail.
async fn change(call: &Call<'_>, act: ManyAct, chosen: &[Chosen]) -> Result<(), Failure> {
    let edit = match act {
        ManyAct::Enable => set_enabled(true),
        ManyAct::Disable | ManyAct::Deregister => InstanceEdit::default(),
        ManyAct::Weight => InstanceEdit {
            weight: Some(weight(&call.form)?),
            ..InstanceEdit::default()
        },
        ManyAct::Metadata => {
            call.form.required("metadata")?;
            InstanceEdit {
                metadata: metadata(&call.form)?.map(MetadataEdit::Merge),
                ..InstanceEdit::default()
            }
        }
    };
    let all: Vec<_> = chosen.iter().map(|one| change_one(call, act, &edit, one)).collect();
    let results = chosen.iter().zip(join_all(all).await);
    let failed = results.filter_map(|(one, result)| Some((one, result.err()?)));
    joined(failed.collect(), chosen.len()).map_or(Ok(()), Err)
}

async fn change_one(call: &Call<'_>, act: ManyAct, edit: &InstanceEdit, chosen: &Chosen) -> Result<(), Failure> {
    match act {
        ManyAct::Disable => drain::disable(call, chosen).await,
        ManyAct::Deregister => deregister(call, chosen).await,
        ManyAct::Enable | ManyAct::Weight | ManyAct::Metadata => undo::edit(call, chosen, edit).await,
    }
}

async fn deregister(call: &Call<'_>, Chosen { service, addresses }: &Chosen) -> Result<(), Failure> {
    let present = call.naming.snapshot(&call.context, service)?;
    let leaving = present
        .instances
        .iter()
        .filter(|instance| addresses.contains(&instance.key));
    for instance in leaving {
        let left = call
            .naming
            .deregister_by_operator(&call.context, service, &instance.key, instance.kind);
        left.await?;
    }
    Ok(())
}

/// Makes one failure of those of several services, which names them. `total` is the number of all services.
fn joined(mut failed: Vec<(&Chosen, Failure)>, total: usize) -> Option<Failure> {
    if total == 1 {
        return failed.pop().map(|(_, failure)| failure);
    }
    let (status, _) = sentence(&failed.first()?.1);
    let mut reasons: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (chosen, failure) in &failed {
        let services = reasons.entry(sentence(failure).1).or_default();
        services.push(chosen.service.name().as_str());
    }
    let reasons = reasons
        .into_iter()
        .map(|(reason, services)| format!("{}: {reason}", services.join(", ")));
    let text = format!(
        "{} of {total} services were not changed: {}",
        failed.len(),
        reasons.collect::<Vec<_>>().join("; ")
    );
    Some(Failure::detailed(status, Code::Server, text))
}
