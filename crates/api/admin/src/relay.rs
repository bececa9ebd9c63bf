//! `/v3/admin/muster/member`: what only one member knows, for operators who reach the cluster through a proxy.
//!
//! The node that gets the request checks the permission, and asks the member over the connection between members. The caller names an
//! id and no address, so only members are reached, and its token stays on this node.

use crate::access::own_events;
use crate::cluster::status_of;
use crate::details::{has_first_password, own_details};
use crate::node::metrics_text;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use bytes::Bytes;
use futures_util::future::join_all;
use hyper::StatusCode;
use muster_admin_model::answers::{LdapServer, LdapServers, MemberReport};
use muster_admin_model::audit::Filter;
use muster_admin_model::details::SecretComparison;
use muster_admin_model::envelopes::AccessEvents;
use muster_admin_model::pods::PodsStatus;
use muster_admin_model::refusals::RefusedRegistration;
use muster_auth::LdapCheck;
use muster_http::accounts::HASHING;
use muster_http::code::Code;
use muster_http::endpoint::{ADMIN_READ, Endpoint};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::{AuditAction, ErrorKind, MemberId, ServiceKey};
use muster_naming::{Context, json_rpc};
use muster_operations::activity::Activity;
use muster_operations::ask_members::{Answers, answering};
use muster_operations::latest_edits::LatestEdit;
use muster_transport::grpc::BODY_BYTES_MAX;
use muster_transport::{Error, HandlerError, Route, RpcError};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The most time for the write of a quick report. `muster doctor` waits 3 s for the report.
const QUICK_WRITE_WAIT: Duration = Duration::from_millis(1_500);
/// The most time for the write of any other report.
const WRITE_WAIT: Duration = Duration::from_secs(5);
/// Longer than that, and shorter than the 8 s that the command line waits.
const MEMBER_WAIT: Duration = Duration::from_secs(7);
/// For a query that all members get and answer from memory. A person waits for it.
const QUICK_WAIT: Duration = Duration::from_secs(2);
/// Leaves the time to say that the member has not answered.
const WITHIN: Duration = Duration::from_millis(7_500);

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::post("/v3/admin/muster/member/report", ADMIN_READ, report)
                .named(
                    "admin_member_report",
                    "Lets any member try a write that changes nothing, and returns its state and its metrics",
                )
                .while_behind()
                .fails_with(&[409])
                .within(WITHIN),
        )
        .route(
            Endpoint::get("/v3/admin/muster/member/events", ADMIN_READ, events)
                .named(
                    "admin_member_events",
                    "Lists changes of accounts and refused requests on any member",
                )
                .fails_with(&[403, 409])
                .within(WITHIN),
        )
        .route(
            Endpoint::get("/v3/admin/muster/member/ldap", ADMIN_READ, ldap)
                .named(
                    "admin_member_ldap",
                    "Lets any member try each server of its LDAP directory",
                )
                .fails_with(&[409])
                .within(HASHING),
        )
        .route(
            Endpoint::get("/v3/admin/muster/member/pods", ADMIN_READ, pods)
                .named(
                    "admin_member_pods",
                    "Lists the instances whose pods take no calls, as any member sees them",
                )
                .fails_with(&[409])
                .within(WITHIN),
        )
}

/// What one member asks another. Both directions are JSON, and the answers are those of the admin API.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Query {
    Report,
    QuickReport,
    Events(Filter),
    /// Changes in the audit of the asking member. Taking them twice does no harm.
    AuditCopies(muster_auth::AuditBatch),
    Ldap,
    /// Without the servers that have lately refused the password.
    LdapNotPaused,
    Pods,
    Refusals,
    /// The digests of the secrets. They never leave the members.
    Secrets,
    /// With the name of a user.
    Logins(Option<String>),
    Activity,
    Verdict,
    /// The latest edit of a service that this person has made in the console.
    LatestEdit {
        by: String,
        namespace: String,
        group: String,
        name: String,
    },
}

#[derive(Deserialize, JsonSchema)]
struct MemberParams {
    /// id of the member; the node that gets the request if absent
    member: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
struct ReportParams {
    /// try the write for 1.5 s instead of 5 s
    #[serde(default)]
    quick: bool,
}

async fn report(
    State(admin): State<Arc<Admin>>,
    Params(target): Params<MemberParams>,
    Params(params): Params<ReportParams>,
) -> Result<Json<MemberReport>, Failure> {
    let query = if params.quick {
        Query::QuickReport
    } else {
        Query::Report
    };
    ask(&admin, target, query).await
}

async fn events(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(target): Params<MemberParams>,
    Params(filter): Params<Filter>,
) -> Result<Json<AccessEvents>, Failure> {
    caller.admin_only(&admin.auth, AuditAction::ListEvents).await?;
    ask(&admin, target, Query::Events(filter)).await
}

async fn ldap(
    State(admin): State<Arc<Admin>>,
    Params(target): Params<MemberParams>,
) -> Result<Json<LdapServers>, Failure> {
    ask(&admin, target, Query::Ldap).await
}

async fn pods(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(target): Params<MemberParams>,
) -> Result<Json<PodsStatus>, Failure> {
    let mut status: Json<PodsStatus> = ask(&admin, target, Query::Pods).await?;
    let visible = admin.naming.visible(&caller);
    status
        .instances
        .retain(|it| ServiceKey::parse(&it.namespace, &it.group, &it.name).is_ok_and(|key| visible.contains(&key)));
    Ok(status)
}

async fn ask<T: DeserializeOwned>(admin: &Admin, target: MemberParams, query: Query) -> Result<Json<T>, Failure> {
    let local = admin.naming.membership().view().local;
    let id = target.member.map_or(local, MemberId);
    if id != local && !answering(&admin.naming).contains_key(&id) {
        return Err(Refusal::Text(format!("the cluster has no member {id}")).into());
    }
    // A node that is behind may have old permissions, so it answers only about itself.
    let answer = match id == local || admin.naming.conduct().authorizes {
        true => answer_of(admin, id, query).await,
        false => Err(format!("node {local} is behind, and asks no other member")),
    };
    // No status from 500 on: a proxy would take that for a fault of this node.
    answer.map(Json).map_err(|reason| {
        let text = format!("node {local} gets no answer from member {id}: {reason}");
        Failure::of_kind(
            StatusCode::CONFLICT,
            Code::ResourceConflict,
            ErrorKind::NoAnswer.with(text),
        )
    })
}

async fn answer_of<T: DeserializeOwned>(admin: &Admin, id: MemberId, query: Query) -> Result<T, String> {
    let body = match answering(&admin.naming).remove(&id) {
        _ if id == admin.naming.membership().view().local => respond(admin, query).await?,
        Some(Err(reason)) => return Err(reason),
        _ => call(admin, id, &query).await?,
    };
    serde_json::from_slice(&body).map_err(|error| error.to_string())
}

/// Asks all other members at the same time.
pub(crate) async fn ask_others<T: DeserializeOwned>(admin: &Admin, query: &Query) -> Answers<T> {
    let ask = |(id, answers): (MemberId, Result<(), String>)| async move {
        let answer = match answers {
            Ok(()) => ask_member(admin, id, query).await,
            Err(reason) => Err(reason),
        };
        (id, answer)
    };
    join_all(answering(&admin.naming).into_iter().map(ask))
        .await
        .into_iter()
        .collect()
}

pub(crate) async fn ask_member<T: DeserializeOwned>(admin: &Admin, id: MemberId, query: &Query) -> Result<T, String> {
    let (transport, rpc) = (&*admin.operations.parts.transport, json_rpc(Route::Relay));
    let answer = rpc.call(transport, id, query, QUICK_WAIT).await;
    let body = answer.map_err(|error| error.to_string())?;
    serde_json::from_slice(&body).map_err(|error| error.to_string())
}

async fn call(admin: &Admin, id: MemberId, query: &Query) -> Result<Bytes, String> {
    let transport = &*admin.operations.parts.transport;
    let rpc = json_rpc(Route::Relay);
    let answer = repeated_if_broken(|within| rpc.call(transport, id, query, within)).await;
    answer.map_err(|error| error.to_string())
}

/// Calls once more if the connection breaks, within the same time. Members close a connection whose ping is late, so a busy member, about
/// which operators ask most, loses calls that it would answer. No query changes anything.
async fn repeated_if_broken<F: Future<Output = Result<Bytes, RpcError>>>(
    call: impl Fn(Duration) -> F,
) -> Result<Bytes, RpcError> {
    let start = Instant::now();
    let first = call(MEMBER_WAIT).await;
    let left = MEMBER_WAIT.saturating_sub(start.elapsed());
    if left.is_zero() || !matches!(first, Err(RpcError::Transport(Error::NoAnswer { .. }))) {
        return first;
    }
    call(left).await
}

/// The permission has been checked, by this node or by the member that asks.
async fn respond(admin: &Admin, query: Query) -> Result<Bytes, String> {
    match query {
        Query::Activity => to_json(&Activity::of_this_node(&admin.operations)),
        Query::AuditCopies(batch) => {
            let local = admin.naming.membership().view().local;
            to_json(&admin.auth.audit_replica().take(local.0, batch))
        }
        Query::Events(filter) => to_json(&own_events(admin, &filter)),
        Query::LatestEdit {
            by,
            namespace,
            group,
            name,
        } => {
            let service = ServiceKey::parse(&namespace, &group, &name).map_err(|error| error.to_string())?;
            to_json(&own_edit(admin, &by, &service))
        }
        Query::Ldap => to_json(&own_ldap(admin, LdapCheck::All).await),
        Query::LdapNotPaused => to_json(&own_ldap(admin, LdapCheck::NotPaused).await),
        Query::Logins(user) => to_json(&crate::running_clients::KnownClients::of_this_member(
            admin,
            user.as_deref(),
        )),
        Query::Pods => to_json(&crate::pods::own_status(admin, |_| true)),
        Query::Refusals => to_json(&own_refusals(admin)),
        Query::Report => to_json(&own_report(admin, WRITE_WAIT).await?),
        Query::QuickReport => to_json(&own_report(admin, quick_write_wait(admin)).await?),
        Query::Secrets => to_json(&admin.settings.digests),
        Query::Verdict => {
            // A node that is behind has examined old data.
            let verdict = admin.operations.verdict.to_send(admin.server.clock.now());
            to_json(&verdict.filter(|_| admin.naming.conduct().authorizes))
        }
    }
}

pub(crate) fn own_edit(admin: &Admin, by: &str, service: &ServiceKey) -> Option<LatestEdit> {
    let now = admin.server.clock.now();
    let snapshot = admin.naming.snapshot(&Context::unrestricted(now, now), service).ok()?;
    admin.operations.edits.find(by, now, &snapshot)
}

async fn own_ldap(admin: &Admin, servers: LdapCheck) -> LdapServers {
    let checked = admin.auth.check_directory(servers).await.into_iter();
    let servers = checked.map(|(url, problem)| LdapServer::new(url, problem)).collect();
    LdapServers::new(servers, admin.auth.unknown_group_roles())
}

fn quick_write_wait(admin: &Admin) -> Duration {
    match admin.naming.raft_status().leader {
        Some(_) => QUICK_WRITE_WAIT,
        // Only the check of the disk can succeed.
        None => QUICK_WRITE_WAIT / 2,
    }
}

async fn own_report(admin: &Admin, write_wait: Duration) -> Result<MemberReport, String> {
    // First, because the node also finds out whether its disk is slow.
    let (write_error, secrets, has_first_password) = tokio::join!(
        try_write(admin, write_wait),
        compare_secrets(admin),
        has_first_password(admin)
    );
    let metrics = metrics_text().map_err(|error| error.to_string())?;
    let mut report = MemberReport::new(status_of(admin), metrics, write_error);
    let mut details = own_details(admin);
    details.secrets = secrets;
    details.has_first_password = has_first_password;
    report.details = Some(details);
    Ok(report)
}

/// Returns why the write has failed.
async fn try_write(admin: &Admin, wait: Duration) -> Option<String> {
    let now = admin.server.clock.now();
    let context = Context::unrestricted(now, now + admin.server.config.write_timeout.min(wait));
    let written = admin.naming.try_write(&context).await;
    written.err().map(|error| error.to_string())
}

/// The digests of a member's secrets, by their settings.
type Digests = BTreeMap<String, Vec<u8>>;

/// Leaves out the members that do not answer, or do not tell.
async fn compare_secrets(admin: &Admin) -> Vec<SecretComparison> {
    let Some(own) = admin.settings.digests.as_ref().filter(|own| !own.is_empty()) else {
        return Vec::new();
    };
    let compare = |(id, theirs): (MemberId, Result<Option<Digests>, String>)| {
        let theirs = theirs.ok()??;
        let differs = |key: &&String| theirs.get(*key).is_some_and(|digest| *digest != own[*key]);
        Some(SecretComparison::new(
            id.0,
            own.keys().filter(differs).cloned().collect(),
        ))
    };
    let answers = ask_others(admin, &Query::Secrets).await;
    answers.into_iter().filter_map(compare).collect()
}

/// For the console's examination of the cluster. The caller has checked the permission.
impl Admin {
    /// Returns the status and the metrics of this node, without trying a write.
    pub fn glance(&self) -> MemberReport {
        MemberReport::new(status_of(self), metrics_text().unwrap_or_default(), None)
    }

    /// Returns the report of any member.
    ///
    /// # Errors
    /// The member does not answer.
    pub async fn report_of(&self, id: MemberId) -> Result<MemberReport, String> {
        answer_of(self, id, Query::QuickReport).await
    }

    /// Returns what any member sees of Kubernetes and of its LDAP directory.
    ///
    /// # Errors
    /// The member does not answer.
    pub async fn surroundings_of(&self, id: MemberId) -> Result<(PodsStatus, LdapServers), String> {
        tokio::try_join!(
            answer_of(self, id, Query::Pods),
            answer_of(self, id, Query::LdapNotPaused)
        )
    }
}

/// Returns the registrations that this node has refused lately.
pub(crate) fn own_refusals(admin: &Admin) -> Vec<RefusedRegistration> {
    let now = admin.server.clock.now();
    let mut rows = Vec::new();
    for refused in admin.naming.refusals().recent(now) {
        let mut row = RefusedRegistration::default();
        row.namespace = refused.attempt.namespace;
        row.group = refused.attempt.group;
        row.name = refused.attempt.name;
        row.address = refused.attempt.address;
        row.source = refused.source.to_string();
        row.reason = refused.reason;
        row.ago_ms = now.saturating_duration_since(refused.at).as_millis() as u64;
        rows.push(row);
    }
    rows
}

fn to_json(message: &impl Serialize) -> Result<Bytes, String> {
    Ok(serde_json::to_vec(message).map_err(|error| error.to_string())?.into())
}

/// Answers the other members from now on.
pub fn serve_members(admin: &Arc<Admin>) {
    // Weak, because `admin` owns the transport, which owns the handler.
    let weak = Arc::downgrade(admin);
    let handler = move |_: MemberId, query: Query| {
        let admin = weak.upgrade();
        async move {
            let admin = admin.ok_or(HandlerError::NotReady)?;
            let answer = respond(&admin, query).await.map_err(HandlerError::Failed)?;
            match answer.len() < BODY_BYTES_MAX {
                true => Ok(answer),
                false => Err(HandlerError::Failed(
                    "the answer is too long: ask for fewer events".to_owned(),
                )),
            }
        }
    };
    json_rpc(Route::Relay).serve(&*admin.operations.parts.transport, handler);
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[tokio::test]
    async fn only_a_call_whose_connection_breaks_is_repeated_and_only_once() {
        let broken = Error::NoAnswer {
            member: MemberId(2),
            reason: "Unavailable: http2 error".to_owned(),
        };
        for (error, failures, expected) in [
            (broken.clone(), 1, (true, 2)),
            (broken, 2, (false, 2)),
            (Error::NotReady(MemberId(2)), 1, (false, 1)),
        ] {
            let calls = Cell::new(0);
            let call = |_: Duration| {
                calls.set(calls.get() + 1);
                std::future::ready(if calls.get() > failures {
                    Ok(Bytes::new())
                } else {
                    Err(error.clone().into())
                })
            };
            let answer = repeated_if_broken(call).await;
            assert_eq!((answer.is_ok(), calls.get()), expected, "{error}");
        }
    }
}
