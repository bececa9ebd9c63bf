//! `/v3/admin/muster/cluster`: the members, as Raft and the failure detector see them.

use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::answers::{ClusterStatus, Fault, FeatureLevel};
use muster_admin_model::envelopes::{DONE, Done, NewLeader, NewLevel};
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint};
use muster_http::extract::{Caller, RawParams};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_operations::member_status::{of_cluster, role_name};
use muster_operations::members::{self, MEMBER_CHANGE_WAIT};
use muster_operations::moves;
use muster_wire::Parameter;
use std::sync::Arc;

const MEMBER_ID: Parameter = Parameter::integer("id", "id of the member").required();
const CLIENT_ADDRESS: Parameter = Parameter::text("client_address", "host:port for clients").required();
const PEER_ADDRESS: Parameter = Parameter::text("peer_address", "host:port for other members").required();
const TO: Parameter = Parameter::integer("to", "id of the new leader; the most up-to-date other voter if absent");

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/cluster", ADMIN_READ, status)
                .named("admin_cluster", "Shows the state of the cluster")
                .while_behind(),
        )
        .route(
            Endpoint::post("/v3/admin/muster/cluster/members", ADMIN_WRITE, add_member)
                .named("admin_member_add", "Adds a voter to the cluster")
                .takes(&[&[MEMBER_ID, CLIENT_ADDRESS, PEER_ADDRESS]])
                .fails_with(&[409, 504])
                .within(MEMBER_CHANGE_WAIT),
        )
        .route(
            Endpoint::delete("/v3/admin/muster/cluster/members", ADMIN_WRITE, remove_member)
                .named("admin_member_remove", "Removes a member of the cluster")
                .takes(&[&[MEMBER_ID]])
                .fails_with(&[409, 504])
                .within(MEMBER_CHANGE_WAIT),
        )
        .route(
            Endpoint::post("/v3/admin/muster/cluster/transfer-leader", ADMIN_WRITE, transfer_leader)
                .named("admin_transfer_leader", "Transfers the leadership to another member")
                .takes(&[&[TO]])
                .fails_with(&[409, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/cluster/give-up-writes", ADMIN_WRITE, give_up_writes)
                .named(
                    "admin_give_up_writes",
                    "Gives up missing writes, so that the running members can elect a leader",
                )
                .fails_with(&[409]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/cluster/finish-upgrade", ADMIN_WRITE, finish_upgrade)
                .named(
                    "admin_finish_upgrade",
                    "Raises the feature level, after which no member can go back",
                )
                .fails_with(&[409, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/cluster/balance", ADMIN_WRITE, balance)
                .named("admin_balance", "Begins to spread the gRPC connections evenly")
                .fails_with(&[409]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/cluster/try-write", ADMIN_READ, try_write)
                .named("admin_try_write", "Tries a persistent write that changes nothing")
                .while_behind()
                .fails_with(&[504]),
        )
}

async fn status(State(admin): State<Arc<Admin>>) -> Json<ClusterStatus> {
    Json(status_of(&admin))
}

pub(crate) fn status_of(admin: &Admin) -> ClusterStatus {
    let (naming, config) = (&admin.naming, &admin.server.config);
    let (readiness, counts, status) = (naming.readiness(), naming.counts(), naming.raft_status());
    let view = naming.membership().view();
    let fault = |fault: &muster_consensus::Fault| Fault {
        cause: fault.cause().to_owned(),
        peer: fault.peer().map(|id| id.0),
        text: fault.to_string(),
    };
    let members = of_cluster(&admin.operations, naming, readiness.reasons.clone(), &status, &view);
    ClusterStatus {
        members: members.into_iter().map(Into::into).collect(),
        local: view.local.0,
        version: config.version.to_string(),
        standalone: config.standalone,
        ready: readiness.ready,
        reasons: readiness.reasons,
        role: role_name(status.role).to_owned(),
        term: status.term,
        leader: status.leader.map(|id| id.0),
        initialized: status.initialized,
        last_log_index: status.last_log_index,
        committed_index: status.committed_index,
        applied_index: status.applied_index,
        snapshot_index: status.snapshot_index,
        quorum_silent_ms: status.quorum_silent.map(|silent| silent.as_millis() as u64),
        fatal: status.fatal.clone(),
        feature_level: Some(FeatureLevel {
            cluster: status.levels.cluster.0,
            known: status.levels.known.0,
            outdated_members: status.levels.outdated.iter().map(|id| id.0).collect(),
        }),
        faults: status.health.faults.iter().map(fault).collect(),
        quorum: view.quorum,
        epoch: view.epoch,
        digest: format!("{:016x}", naming.ephemeral().digest()),
        services: counts.services as u64,
        ephemeral_instances: counts.ephemeral_instances as u64,
        persistent_instances: counts.persistent_instances as u64,
        responsible_instances: counts.responsible_instances as u64,
        held_instances: counts.held_instances as u64,
        subscriptions: counts.subscriptions as u64,
    }
}

async fn balance(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<Done>, Failure> {
    moves::even_out(&admin.operations, &caller).await?;
    Ok(Json(DONE))
}

async fn try_write(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<Done>, Failure> {
    admin.naming.try_write(&caller).await?;
    Ok(Json(DONE))
}

async fn add_member(State(admin): State<Arc<Admin>>, caller: Caller, form: RawParams) -> Result<Json<Done>, Failure> {
    members::add(&admin.naming, &caller, &form).await?;
    Ok(Json(DONE))
}

async fn remove_member(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
) -> Result<Json<Done>, Failure> {
    members::remove(&admin.naming, &caller, &form).await?;
    Ok(Json(DONE))
}

async fn transfer_leader(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
) -> Result<Json<NewLeader>, Failure> {
    let leader = members::transfer_leader(&admin.naming, &caller, &form).await?;
    Ok(Json(NewLeader { leader: leader.0 }))
}

async fn give_up_writes(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<Done>, Failure> {
    members::give_up_writes(&admin.naming, &caller).await?;
    Ok(Json(DONE))
}

async fn finish_upgrade(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<NewLevel>, Failure> {
    let level = admin.naming.finish_upgrade(&caller).await?;
    Ok(Json(NewLevel { level: level.0 }))
}
