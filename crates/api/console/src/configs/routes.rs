//! The routes of the pages in this folder, with their permissions. A form that only proposes needs no permission to write.

use super::{
    acts, compare, decisions, deletion, editor, environments, export, list, listening, one, proposal, proposals,
    propose_again, protect, transfer, undo_proposal,
};
use crate::request::state::Console;
use muster_http::budget::Work::{Edit, Inspection};
use muster_http::endpoint::{ADMIN_WRITE, BodyKind, Endpoint, READ, WRITE};
use muster_http::routes::Routes;
use std::time::Duration;

/// A content of 2 MiB with each byte percent-encoded, and the other fields.
const EDITOR_BYTES_MAX: usize = 7 << 20;
const UPLOAD_BYTES_MAX: usize = 16 << 20;
const IMPORT_WAIT: Duration = Duration::from_secs(60);

pub(crate) fn routes() -> Routes<Console> {
    let all = config_routes().merge(proposal_routes()).merge(protection_routes());
    // The pages offer what their visitor may do.
    all.meet_protections(|_| true)
}

fn config_routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/configs", READ, list::show)
                .named("ui_configs", "Shows the configurations of a namespace")
                .budgeted(Inspection),
        )
        .route(Endpoint::get("/ui/config", READ, one::show).named("ui_config", "Shows a configuration"))
        .route(
            Endpoint::get("/ui/listening", READ, listening::show)
                .named("ui_listening", "Shows what the clients at an address listen to")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::get("/ui/edit-config", WRITE, editor::show)
                .named("ui_config_edit", "Shows the editor for a configuration"),
        )
        .route(
            Endpoint::post("/ui/edit-config", WRITE, editor::send)
                .named("ui_config_publish", "Reviews or publishes a configuration")
                .body_up_to(EDITOR_BYTES_MAX)
                .budgeted(Edit),
        )
        .route(
            Endpoint::post("/ui/check-config", WRITE, editor::check)
                .named("ui_config_check", "Checks the syntax of a text in the editor")
                .body_up_to(EDITOR_BYTES_MAX)
                .budgeted(Inspection),
        )
        .route(
            Endpoint::get("/ui/config-diff", READ, compare::versions)
                .named("ui_config_diff", "Compares two versions of a configuration")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::get("/ui/compare-configs", READ, environments::compare)
                .named("ui_configs_compare", "Compares the configurations of two namespaces")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::get("/ui/config-keys", READ, transfer::ask_keys)
                .named(
                    "ui_config_keys",
                    "Compares the keys of a configuration in two namespaces",
                )
                .budgeted(Inspection),
        )
        .route(
            Endpoint::post("/ui/config-keys", WRITE, transfer::bring_keys)
                .named(
                    "ui_config_keys_bring",
                    "Previews or publishes chosen keys in another namespace",
                )
                .reads(BodyKind::FormOrFile)
                .body_up_to(UPLOAD_BYTES_MAX)
                .within(IMPORT_WAIT)
                .budgeted(Edit),
        )
        .route(
            Endpoint::get("/ui/config-act", WRITE, acts::ask)
                .named(
                    "ui_config_act_ask",
                    "Asks whether to roll back, or to change a gray release",
                )
                .budgeted(Inspection),
        )
        .route(
            Endpoint::post("/ui/config-act", WRITE, acts::answer)
                .named("ui_config_act", "Rolls back, or changes a gray release")
                .budgeted(Edit),
        )
        .route(
            Endpoint::get("/ui/delete-configs", WRITE, deletion::ask)
                .named("ui_configs_delete_ask", "Asks whether to delete configurations"),
        )
        .route(
            Endpoint::post("/ui/delete-configs", WRITE, deletion::answer)
                .named("ui_configs_delete", "Deletes configurations"),
        )
        .route(
            Endpoint::get("/ui/export-configs", READ, export::zip)
                .named("ui_configs_export", "Returns configurations as a zip file")
                .within(IMPORT_WAIT),
        )
        .route(
            Endpoint::get("/ui/import-configs", WRITE, transfer::ask_import)
                .named("ui_configs_import_ask", "Shows the form for an import"),
        )
        .route(
            Endpoint::post("/ui/import-configs", WRITE, transfer::import)
                .named("ui_configs_import", "Previews or imports a file with configurations")
                .reads(BodyKind::FormOrFile)
                .body_up_to(UPLOAD_BYTES_MAX)
                .within(IMPORT_WAIT),
        )
        .route(
            Endpoint::get("/ui/clone-configs", WRITE, transfer::ask_clone)
                .named("ui_configs_clone_ask", "Shows the form for a clone"),
        )
        .route(
            Endpoint::post("/ui/clone-configs", WRITE, transfer::clone)
                .named("ui_configs_clone", "Previews or clones configurations")
                .within(IMPORT_WAIT),
        )
}

fn proposal_routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/proposals", READ, proposals::show)
                .named("ui_proposals", "Shows the proposals and the protections")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::get("/ui/proposal", READ, proposal::show)
                .named("ui_proposal", "Shows a proposal")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::get("/ui/approve-proposal", READ, decisions::ask_approve)
                .named("ui_proposal_approve_ask", "Asks whether to approve a proposal")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::post("/ui/approve-proposal", WRITE, decisions::approve)
                .named("ui_proposal_approve", "Approves a proposal")
                .budgeted(Edit),
        )
        .route(
            Endpoint::get("/ui/reject-proposal", READ, decisions::ask_reject)
                .named("ui_proposal_reject_ask", "Asks whether to reject a proposal")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::post("/ui/reject-proposal", WRITE, decisions::reject)
                .named("ui_proposal_reject", "Rejects a proposal")
                .budgeted(Edit),
        )
        .route(
            Endpoint::get("/ui/withdraw-proposal", READ, decisions::ask_withdraw)
                .named("ui_proposal_withdraw_ask", "Asks whether to withdraw a proposal")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::post("/ui/withdraw-proposal", READ, decisions::withdraw)
                .named("ui_proposal_withdraw", "Withdraws a proposal")
                .budgeted(Edit),
        )
        .route(
            Endpoint::get("/ui/propose-again", READ, propose_again::ask)
                .named("ui_proposal_again_ask", "Merges a proposal with later changes")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::post("/ui/propose-again", WRITE, propose_again::answer)
                .named("ui_proposal_again", "Proposes the changes of a proposal again")
                .budgeted(Edit),
        )
        .route(
            Endpoint::get("/ui/undo-proposal", READ, undo_proposal::ask)
                .named("ui_proposal_undo_ask", "Asks whether to undo an approved proposal")
                .budgeted(Inspection),
        )
        .route(
            Endpoint::post("/ui/undo-proposal", WRITE, undo_proposal::answer)
                .named("ui_proposal_undo", "Undoes an approved proposal")
                .budgeted(Edit),
        )
}

fn protection_routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/protect-configs", ADMIN_WRITE, protect::ask)
                .named("ui_protect_ask", "Shows the form for a protection"),
        )
        .route(
            Endpoint::post("/ui/protect-configs", ADMIN_WRITE, protect::answer)
                .named("ui_protect", "Previews or sets a protection"),
        )
        .route(
            Endpoint::get("/ui/unprotect-configs", ADMIN_WRITE, protect::ask_remove)
                .named("ui_unprotect_ask", "Asks whether to remove a protection"),
        )
        .route(
            Endpoint::post("/ui/unprotect-configs", ADMIN_WRITE, protect::remove)
                .named("ui_unprotect", "Removes a protection"),
        )
}
