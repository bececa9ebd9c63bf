//! Configurations: what the command line needs beyond Nacos's routes.

mod extract;
mod options;
mod plans;
mod proposals;
mod protections;
mod reads;
mod writes;

use crate::state::Admin;
use muster_http::budget::Work;
use muster_http::endpoint::{AUTHENTICATED, BodyKind, Endpoint, READ, Verb, WRITE};
use muster_http::routes::Routes;
use std::time::Duration;

/// The largest content fits, also if JSON needs six bytes for each of its bytes.
const BODY_BYTES: usize = 16 << 20;
const IMPORT_WAIT: Duration = Duration::from_secs(60);

/// Tells whether its caller needs a proposal.
const VERDICT: &str = "/v3/admin/muster/config/verdict";

pub(crate) fn routes() -> Routes<Admin> {
    direct_routes()
        .merge(proposing_routes())
        .merge(plan_routes())
        .merge(proposals::routes())
        .merge(protections::routes())
        .meet_protections(|it| it.verb != Verb::Get || it.path == VERDICT)
}

fn direct_routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/configs", READ, reads::list)
                .named("admin_configs", "Lists configurations, also with their contents")
                .budgeted(Work::Inspection),
        )
        .route(
            Endpoint::get("/v3/admin/muster/configs/namespaces", READ, reads::counts)
                .named("admin_config_counts", "Counts the configurations of each namespace")
                .expensive(),
        )
        .route(
            Endpoint::get("/v3/admin/muster/configs/limits", AUTHENTICATED, reads::limits).named(
                "admin_config_limits",
                "Returns the largest size of a content and of the history",
            ),
        )
        .route(
            Endpoint::post("/v3/admin/muster/configs/import", WRITE, writes::import::<false>)
                .named(
                    "admin_configs_import",
                    "Checks the configurations in the body, and then writes all or none",
                )
                .reads(BodyKind::Bytes)
                .body_up_to(BODY_BYTES)
                .fails_with(&[409, 504])
                .budgeted(Work::Transfer)
                .within(IMPORT_WAIT),
        )
        .route(
            Endpoint::get("/v3/admin/muster/config", READ, reads::served)
                .named(
                    "admin_config",
                    "Shows the main content and the gray versions of a configuration",
                )
                .fails_with(&[504]),
        )
        .route(
            Endpoint::put("/v3/admin/muster/config", WRITE, writes::publish::<false>)
                .named(
                    "admin_config_publish",
                    "Publishes the body as the main content or as a gray version",
                )
                .reads(BodyKind::Bytes)
                .body_up_to(BODY_BYTES)
                .budgeted(Work::Edit)
                .fails_with(&[409, 504]),
        )
        .route(
            Endpoint::delete("/v3/admin/muster/config", WRITE, writes::remove::<false>)
                .named("admin_config_remove", "Deletes a configuration with its gray versions")
                .fails_with(&[504]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/config/history", READ, reads::history)
                .named("admin_config_history", "Lists the writes of a configuration"),
        )
        .route(
            Endpoint::get("/v3/admin/muster/config/version", READ, reads::version)
                .named("admin_config_version", "Shows one version of a configuration")
                .fails_with(&[404]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/config/rollback", WRITE, writes::rollback::<false>)
                .named(
                    "admin_config_rollback",
                    "Publishes an earlier version again, for the clients that had it",
                )
                .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/config/undo", WRITE, writes::undo::<false>)
                .named(
                    "admin_config_undo",
                    "Undoes the last change, for the clients that got it",
                )
                .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::get(VERDICT, READ, writes::verdict)
                .named(
                    "admin_config_verdict",
                    "Says whether an undo or a promotion needs a proposal",
                )
                .budgeted(Work::Edit)
                .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/config/clients", READ, reads::clients)
                .named(
                    "admin_config_clients",
                    "Says which clients on all members have their version of a configuration",
                )
                .fails_with(&[504]),
        )
        .route(
            Endpoint::put("/v3/admin/muster/config/rollout", WRITE, writes::set_share::<false>)
                .named(
                    "admin_config_rollout",
                    "Changes the share of the clients that get a rollout",
                )
                .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/config/gray/promotion", READ, writes::promotion)
                .named(
                    "admin_config_promotion",
                    "Shows what promoting a gray version would publish",
                )
                .budgeted(Work::Edit)
                .fails_with(&[404]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/config/gray/promote", WRITE, writes::promote::<false>)
                .named(
                    "admin_config_promote",
                    "Merges a gray version into the main content, and ends it",
                )
                .budgeted(Work::Edit)
                .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::delete("/v3/admin/muster/config/gray", WRITE, writes::end_gray::<false>)
                .named("admin_config_gray_end", "Ends a gray version")
                .fails_with(&[409, 504]),
        )
}

fn plan_routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::post("/v3/admin/muster/configs/plan", WRITE, plans::change::<false, false>)
                .named(
                    "admin_configs_plan",
                    "Says what the change in the body would do, and what speaks against it",
                )
                .reads(BodyKind::Bytes)
                .body_up_to(BODY_BYTES)
                .within(IMPORT_WAIT)
                .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/configs/apply", WRITE, plans::change::<false, true>)
                .named(
                    "admin_configs_apply",
                    "Makes the change in the body, if it is still as planned",
                )
                .reads(BodyKind::Bytes)
                .body_up_to(BODY_BYTES)
                .within(IMPORT_WAIT)
                .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::post(
                "/v3/admin/muster/proposed/configs/plan",
                READ,
                plans::change::<true, false>,
            )
            .named(
                "admin_propose_plan",
                "Says what a proposal of the change in the body would contain",
            )
            .reads(BodyKind::Bytes)
            .body_up_to(BODY_BYTES)
            .within(IMPORT_WAIT)
            .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::post(
                "/v3/admin/muster/proposed/configs/apply",
                READ,
                plans::change::<true, true>,
            )
            .named(
                "admin_propose_apply",
                "Proposes the change in the body, if it is still as planned",
            )
            .reads(BodyKind::Bytes)
            .body_up_to(BODY_BYTES)
            .within(IMPORT_WAIT)
            .fails_with(&[404, 409, 504]),
        )
}

/// These are routes of their own, because a proposal needs only the permission to read.
fn proposing_routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::put("/v3/admin/muster/proposed/config", READ, writes::publish::<true>)
                .named(
                    "admin_propose_publish",
                    "Proposes the body as the main content or as a gray version",
                )
                .reads(BodyKind::Bytes)
                .body_up_to(BODY_BYTES)
                .budgeted(Work::Edit)
                .fails_with(&[409, 504]),
        )
        .route(
            Endpoint::delete("/v3/admin/muster/proposed/config", READ, writes::remove::<true>)
                .named("admin_propose_remove", "Proposes to delete a configuration")
                .fails_with(&[409, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/proposed/configs/import", READ, writes::import::<true>)
                .named("admin_propose_import", "Proposes the configurations in the body")
                .reads(BodyKind::Bytes)
                .body_up_to(BODY_BYTES)
                .budgeted(Work::Transfer)
                .within(IMPORT_WAIT)
                .fails_with(&[409, 504]),
        )
        .route(
            Endpoint::post(
                "/v3/admin/muster/proposed/config/rollback",
                READ,
                writes::rollback::<true>,
            )
            .named("admin_propose_rollback", "Proposes to publish an earlier version again")
            .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/proposed/config/undo", READ, writes::undo::<true>)
                .named("admin_propose_undo", "Proposes to undo the last change")
                .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::put(
                "/v3/admin/muster/proposed/config/rollout",
                READ,
                writes::set_share::<true>,
            )
            .named("admin_propose_set_share", "Proposes another share for a rollout")
            .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::post(
                "/v3/admin/muster/proposed/config/gray/promote",
                READ,
                writes::promote::<true>,
            )
            .named(
                "admin_propose_promote",
                "Proposes to merge a gray version into the main content",
            )
            .budgeted(Work::Edit)
            .fails_with(&[404, 409, 504]),
        )
        .route(
            Endpoint::delete("/v3/admin/muster/proposed/config/gray", READ, writes::end_gray::<true>)
                .named("admin_propose_end_gray", "Proposes to end a gray version")
                .fails_with(&[409, 504]),
        )
}
