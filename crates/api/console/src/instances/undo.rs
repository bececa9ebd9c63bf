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
use muster_operations::ask_members::{Answers, absences};
use muster_operations::latest_edits::{LatestEdit, newest};
use muster_operations::selection::{parse_address, select};
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
struct UndoForm {
    /// The time of the edit that the page has shown.
    at: u64,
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
    let latest = edit_to_undo(answers, at)
        .map_err(|reason| Failure::of_kind(StatusCode::CONFLICT, Code::ResourceConflict, reason))?;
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

/// Returns the edit that the visitor has seen, which was made at `at_ms`.
fn edit_to_undo(answers: Answers<Option<LatestEdit>>, at_ms: u64) -> Result<LatestEdit, ErrorMessage> {
    // If a page has shown an edit that no answer names, an absent member may have it.
    let known_ms = answers.values().flatten().flatten().map(|edit| edit.at_ms).max();
    let holder = absences(&answers).into_iter().next().filter(|_| Some(at_ms) > known_ms);
    let shown = newest(answers).filter(|edit| edit.at_ms == at_ms);
    shown.ok_or_else(|| why_not(holder))
}

fn why_not(absent_holder: Option<(MemberId, String)>) -> ErrorMessage {
    let outdated = "the instances have changed since then, or your change is too old";
    match absent_holder {
        Some((member, absence)) => ErrorKind::NoAnswer.with(format!(
            "no node that answers can take your change back, and node {member} may be the one that remembers it: {absence}"
        )),
        None => ErrorKind::UndoOutdated.with(outdated),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_edit_that_the_page_has_shown_is_taken_back() {
        let known = r#"{"at_ms":5,"reversals":[{"address":"10.0.0.1:80","is_ephemeral":true,"weight":1.0}]}"#;
        let edit: LatestEdit = serde_json::from_str(known).unwrap();
        let undone = |other, at| {
            let answers = Answers::from([(MemberId(1), Ok(Some(edit.clone()))), (MemberId(2), other)]);
            edit_to_undo(answers, at).map(|edit| edit.at_ms).map_err(|it| it.text)
        };
        assert_eq!(undone(Err("it is down".to_owned()), 5), Ok(5));
        let reason = undone(Err("it is down".to_owned()), 6).unwrap_err();
        assert!(reason.contains("node 2") && reason.contains("it is down"), "{reason}");
        assert!(undone(Ok(None), 4).unwrap_err().contains("have changed"));
    }
}
