//! `/v3/admin/muster/cluster`: the members, as Raft and the failure detector see them.

use muster_admin_model::answers::{ClusterStatus, Fault, FeatureLevel};
use muster_admin_model::envelopes::{DONE, Done, NewLeader, NewLevel};
use muster_http::extract::{Authorized, Json};
use muster_http::failure::Failure;
use muster_operations::member_status::role_name;
use muster_operations::members;

pub(crate) async fn status(call: Authorized) -> Json<ClusterStatus> {
    let (naming, config) = (&call.naming, &call.state.config);
    let (readiness, counts, status) = (call.state.readiness(), naming.counts(), naming.raft_status());
    let view = naming.membership().view();
    let fault = |fault: &muster_consensus::Fault| Fault {
        cause: fault.cause().to_owned(),
        peer: fault.peer().map(|id| id.0),
        text: fault.to_string(),
    };
    Json(ClusterStatus {
        members: call.members(&status, &view).into_iter().map(Into::into).collect(),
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
    })
}

pub(crate) async fn try_write(call: Authorized) -> Result<Json<Done>, Failure> {
    call.naming.try_write(&call.context).await?;
    Ok(Json(DONE))
}

pub(crate) async fn add_member(call: Authorized) -> Result<Json<Done>, Failure> {
    members::add(&call.naming, &call.context, &call.form).await?;
    Ok(Json(DONE))
}

pub(crate) async fn remove_member(call: Authorized) -> Result<Json<Done>, Failure> {
    members::remove(&call.naming, &call.context, &call.form).await?;
    Ok(Json(DONE))
}

pub(crate) async fn transfer_leader(call: Authorized) -> Result<Json<NewLeader>, Failure> {
    let leader = members::transfer_leader(&call.naming, &call.context, &call.form).await?;
    Ok(Json(NewLeader { leader: leader.0 }))
}

pub(crate) async fn finish_upgrade(call: Authorized) -> Result<Json<NewLevel>, Failure> {
    let level = call.naming.finish_upgrade(&call.context).await?;
    Ok(Json(NewLevel { level: level.0 }))
}
