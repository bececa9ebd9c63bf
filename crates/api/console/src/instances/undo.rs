//! Edits instances, and takes back the latest edit of a visitor.

use super::selection::Selection;
use crate::request::key::{key, service_link};
use crate::request::visit::{Visit, see_other};
use crate::service::target::Target;
use hyper::StatusCode;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ErrorKind, ErrorMessage, InstanceEdit, MemberId, Resource};
use muster_operations::ask_members::{Absence, absences};
use muster_operations::latest_edits::newest;
use muster_operations::selection::{parse_address, select};
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
struct UndoForm {
    /// The time of the edit that the page has shown.
    at: Option<u64>,
}

/// Edits instances of a service, and remembers how they were.
pub(super) async fn edit(call: &Visit, chosen: &Selection, edit: &InstanceEdit) -> Result<(), Failure> {
    let (naming, service) = (&call.naming, &chosen.service);
    let present = naming.snapshot(&call.context, service)?;
    let selection = select(&present, Some(chosen.addresses.clone()))?;
    let before = naming.edit_selected(&call.context, service, &selection, edit).await?;
    let by = naming.editor(&call.context).name;
    call.operations.edits.add(by, &call.server.clock, service, before, edit);
    Ok(())
}

/// Takes back the visitor's latest edit of a service, at whichever member it was made.
pub(super) async fn undo(call: Visit) -> Result<Reply, Failure> {
    let (naming, service) = (&call.naming, key(&call.form)?);
    naming.check_write(&call.context, Resource::Service(&service))?;
    let UndoForm { at } = call.form.parse()?;
    let by = naming.editor(&call.context).name;
    let answers = call.members.latest_edit(&by, &service).await;
    // If a page has shown an edit that no answer names, an absent member may have it.
    let known_ms = answers.values().flatten().flatten().map(|edit| edit.at_ms).max();
    let holder = absences(&answers).into_iter().next().filter(|_| at > known_ms);
    let Some(latest) = newest(answers).filter(|edit| at.is_none_or(|at_ms| at_ms == edit.at_ms)) else {
        let reason = why_not(holder);
        return Err(Failure::of_kind(StatusCode::CONFLICT, Code::ResourceConflict, reason));
    };
    if latest.reversals.iter().any(|it| it.enabled == Some(false)) {
        // Without these instances, the service may have none that serves clients. So the usual question comes first.
        let question = Target::of_edit(&service, &latest).link("instances");
        return Ok(see_other(&format!("{question}&act=disable")));
    }
    for reversal in latest.reversals {
        let (instance, kind) = (parse_address(&reversal.address)?, Some(reversal.kind()));
        naming
            .edit(&call.context, &service, &instance, kind, reversal.into_edit())
            .await?;
    }
    Ok(see_other(&service_link(&service)))
}

fn why_not(absent_holder: Option<(MemberId, Absence)>) -> ErrorMessage {
    let outdated = "the instances have changed since then, or your change is too old";
    match absent_holder {
        Some((member, absence)) => ErrorKind::NoAnswer.with(format!(
            "no node that answers can take your change back, and node {member} may be the one that remembers it: {absence}"
        )),
        None => ErrorKind::UndoOutdated.with(outdated),
    }
}
