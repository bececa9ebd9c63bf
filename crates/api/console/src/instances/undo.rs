//! Edits instances, and takes back the latest edit of a visitor.

use super::selection::Selection;
use crate::request::key::{key, service_link};
use crate::request::visit::{Visit, see_other};
use crate::service::target::Target;
use hyper::StatusCode;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ErrorKind, InstanceEdit};
use muster_operations::latest_edits::Edit;
use muster_operations::selection::select;

/// Edits instances of a service, and remembers how they were.
pub(super) async fn edit(call: &Visit, chosen: &Selection, edit: &InstanceEdit) -> Result<(), Failure> {
    let (naming, service) = (&call.naming, &chosen.service);
    let present = naming.snapshot(&call.context, service)?;
    let selection = select(&present, Some(chosen.addresses.clone()))?;
    let before = naming.edit_selected(&call.context, service, &selection, edit).await?;
    let after = naming.snapshot(&call.context, service)?;
    let (by, now) = (naming.editor(&call.context).name, call.server.clock.now());
    call.operations.edits.add(Edit::new(by, now, before, &after));
    Ok(())
}

/// Takes back the visitor's latest edit of a service.
pub(super) async fn undo(call: Visit) -> Result<Reply, Failure> {
    let (naming, service) = (&call.naming, key(&call.form)?);
    let (by, now) = (naming.editor(&call.context).name, call.server.clock.now());
    let snapshot = naming.snapshot(&call.context, &service)?;
    let Some(latest) = call.operations.edits.find(&by, now, &snapshot) else {
        let text = "the instances have changed since then, or your change is too old";
        return Err(Failure::of_kind(
            StatusCode::CONFLICT,
            Code::ResourceConflict,
            ErrorKind::UndoOutdated.with(text),
        ));
    };
    let reversed = latest.reversed();
    if reversed.iter().any(|(_, edit)| edit.enabled == Some(false)) {
        // Without these instances, the service may have none that serves clients. So the usual question comes first.
        return Ok(see_other(&format!(
            "{}&act=disable",
            Target::of_edit(&latest).link("instances")
        )));
    }
    for (before, edit) in reversed {
        naming
            .edit(&call.context, &service, &before.key, Some(before.kind), edit)
            .await?;
    }
    Ok(see_other(&service_link(&service)))
}
