//! `/v3/admin/muster/migration`: the link with Nacos.

use hyper::StatusCode;
use muster_admin_model::envelopes::{DONE, Done};
use muster_admin_model::migration::{MigrationPlan, MigrationStatus, MovedClients, NacosSource, Side};
use muster_auth::{Mode, Request};
use muster_http::accounts::request;
use muster_http::code::Code;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint, handler};
use muster_http::extract::{Authorized, Json, Params, State};
use muster_http::failure::Failure;
use muster_link::{Error, Link};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// These requests wait for Nacos, or for clients.
const WAIT: Duration = Duration::from_secs(120);

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/v3/admin/muster/migration", ADMIN_READ, handler!(status))
        .named("admin_migration", "Shows how far the migration from Nacos or Eureka is")
        .fails_with(&[409])
        .within(WAIT),
    Endpoint::post("/v3/admin/muster/migration", ADMIN_WRITE, handler!(start))
        .named(
            "admin_migration_start",
            "Links the cluster with Nacos, and copies its accounts",
        )
        .fails_with(&[409])
        .within(WAIT),
    Endpoint::post("/v3/admin/muster/migration/plan", ADMIN_WRITE, handler!(plan))
        .named("admin_migration_plan", "Reads Nacos, and shows what a link would do")
        .fails_with(&[409])
        .within(WAIT),
    Endpoint::post("/v3/admin/muster/migration/move", ADMIN_WRITE, handler!(move_clients))
        .named(
            "admin_migration_move",
            "Makes gRPC clients connect again, and keeps their instances listed",
        )
        .fails_with(&[409])
        .within(WAIT),
    Endpoint::post("/v3/admin/muster/migration/finish", ADMIN_WRITE, handler!(finish))
        .named("admin_migration_finish", "Removes the link with Nacos, and the copies")
        .fails_with(&[409])
        .within(WAIT),
];

fn failure(error: Error) -> Failure {
    match error {
        Error::Invalid(text) => Refusal::Text(text).into(),
        error => Failure::detailed(StatusCode::CONFLICT, Code::Server, error.to_string()),
    }
}

/// Identifies who names a Nacos. The link sends it all configurations, so with access control that needs an administrator.
async fn linking(call: &Authorized, action: &str) -> Result<Request, Failure> {
    let (request, auth) = (request(call).await?, call.auth()?);
    if auth.mode() == Mode::Enforced {
        auth.check_admin(&request, action)?;
    }
    Ok(request)
}

async fn status(State(link): State<Arc<Link>>) -> Result<Json<MigrationStatus>, Failure> {
    link.status().await.map(Json).map_err(failure)
}

async fn plan(
    call: Authorized,
    State(link): State<Arc<Link>>,
    Params(source): Params<NacosSource>,
) -> Result<Json<MigrationPlan>, Failure> {
    let request = linking(&call, "plan migration").await?;
    link.plan(source, &request).await.map(Json).map_err(failure)
}

async fn start(
    call: Authorized,
    State(link): State<Arc<Link>>,
    Params(source): Params<NacosSource>,
) -> Result<Json<MigrationPlan>, Failure> {
    let request = linking(&call, "start migration").await?;
    let mut change = call.naming.audit(&call.context, "start migration", "");
    let plan = link.start(source, &request).await.map_err(failure)?;
    change.done();
    Ok(Json(plan))
}

#[derive(Deserialize, JsonSchema)]
struct Move {
    /// the side to which the address of the clients leads now
    to: Side,
    /// the ids of at most 50 clients of the other side, separated by commas
    clients: String,
}

async fn move_clients(
    call: Authorized,
    State(link): State<Arc<Link>>,
    Params(Move { to, clients }): Params<Move>,
) -> Result<Json<MovedClients>, Failure> {
    let ids: Vec<_> = clients.split(',').map(str::to_owned).collect();
    let mut change = call.naming.audit(
        &call.context,
        "move clients",
        format!("{} to {}", ids.len(), to.as_str()),
    );
    let moved = link.move_clients(to, ids).await.map_err(failure)?;
    change.done();
    Ok(Json(moved))
}

#[derive(Deserialize, JsonSchema)]
struct Finish {
    /// whether to remove the link although clients still use Nacos
    #[serde(default)]
    force: bool,
}

async fn finish(
    call: Authorized,
    State(link): State<Arc<Link>>,
    Params(Finish { force }): Params<Finish>,
) -> Result<Json<Done>, Failure> {
    let mut change = call.naming.audit(&call.context, "finish migration", "");
    link.finish(force).await.map_err(failure)?;
    change.done();
    Ok(Json(DONE))
}
