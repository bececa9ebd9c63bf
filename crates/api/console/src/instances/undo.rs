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
use muster_operations::ask_members::{Absence, Answers, absences};
use muster_operations::latest_edits::{LatestEdit, newest};
use muster_operations::selection::{parse_address, select};
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
struct UndoForm {
    /// The time of the edit that the page has shown. Pages before 0.7.0 do not send it.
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

/// Returns the edit that the visitor means. `at` is its time, if the form has named one.
fn edit_to_undo(answers: Answers<Option<LatestEdit>>, at: Option<u64>) -> Result<LatestEdit, ErrorMessage> {
    let mut absent = absences(&answers).into_iter();
    let Some(at_ms) = at else {
        // A member of an older version has probably served the form, for an edit of its own. The newest known edit is then another one.
        return match absent.find(|(_, absence)| *absence == Absence::OlderVersion) {
            Some(older) => Err(why_not(Some(older))),
            None => newest(answers).ok_or_else(|| why_not(None)),
        };
    };
    // If a page has shown an edit that no answer names, an absent member may have it.
    let known_ms = answers.values().flatten().flatten().map(|edit| edit.at_ms).max();
    let holder = absent.next().filter(|_| at > known_ms);
    let shown = newest(answers).filter(|edit| edit.at_ms == at_ms);
    shown.ok_or_else(|| why_not(holder))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_without_a_time_takes_nothing_back_while_a_member_runs_an_older_version() {
        let known = r#"{"at_ms":5,"reversals":[{"address":"10.0.0.1:80","is_ephemeral":true,"weight":1.0}]}"#;
        let edit: LatestEdit = serde_json::from_str(known).unwrap();
        let undone = |other, at| {
            let answers = Answers::from([(MemberId(1), Ok(Some(edit.clone()))), (MemberId(2), other)]);
            edit_to_undo(answers, at).map(|edit| edit.at_ms).map_err(|it| it.text)
        };
        let reason = undone(Err(Absence::OlderVersion), None).unwrap_err();
        assert!(
            reason.contains("node 2") && reason.contains("older version"),
            "{reason}"
        );
        assert_eq!(undone(Err(Absence::OlderVersion), Some(5)), Ok(5));
        assert_eq!(undone(Ok(None), None), Ok(5));
    }
}
