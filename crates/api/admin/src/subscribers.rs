//! The subscribers of a service on all members, and which list each of them has.

use crate::drains::only_writes;
use crate::extract::Service;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::answers::{LastPush, MemberSubscribers, Subscriber};
use muster_admin_model::pushes::{Oversize, Oversized, SubscriberStates};
use muster_http::endpoint::{Endpoint, READ};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::MemberId;
use muster_operations::ask_members::Answers;
use muster_operations::selection::parse_addresses;
use muster_operations::subscribers::{MemberSubscriptions, Query, SubscriberInfo, by_member, whole_ms};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new().route(Endpoint::get("/v3/admin/muster/subscribers", READ, list).named(
        "admin_subscribers",
        "Lists the subscribers of a service on all members, and what they have received",
    ))
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Filter {
    /// host:port of instances, separated by commas: whether members still show one of them to clients
    addresses: Option<String>,
    /// refused: a drain says who still waits
    waiting_since: Option<String>,
}

async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Service(service): Service,
    Params(filter): Params<Filter>,
) -> Result<Json<SubscriberStates>, Failure> {
    // An answer without the count would read as "nobody waits".
    if filter.waiting_since.is_some() {
        return Err(Refusal::Text("waitingSince is not supported: ask /v3/admin/muster/drain".to_owned()).into());
    }
    let addresses = filter.addresses.as_deref().map(parse_addresses).transpose()?;
    let only_writes = only_writes(&admin, &caller, &service)?;
    let addresses: Vec<_> = addresses.into_iter().flatten().collect();
    let query = Query::exactly(&service, addresses.iter().map(ToString::to_string).collect());
    let mut told = by_member(&admin.operations, &admin.naming, &query).await?;
    if only_writes {
        let of_members = told.values_mut().flatten();
        of_members.for_each(|told| told.subscribers.values_mut().for_each(leave_out_details));
    }
    let members = told.iter().map(|(id, told)| of_member(*id, told)).collect();
    Ok(Json(SubscriberStates::new(members, oversized(&told))))
}

fn of_member(id: MemberId, told: &Result<MemberSubscriptions, String>) -> MemberSubscribers {
    let silent = MemberSubscriptions::default();
    let MemberSubscriptions { subscribers, head } = told.as_ref().unwrap_or(&silent);
    let subscribers = subscribers.iter().map(|(key, info)| Subscriber {
        address: info.shown.to_string(),
        app: info.app.to_string(),
        agent: info.agent.to_string(),
        clusters: key.clusters.to_string(),
        connected: info.connected,
        acked_ms: info.acked_ms,
        failures: info.failures,
        last_push: info.last_push.map(|push| LastPush {
            list_ms: push.list_ms,
            attempts: push.attempts,
            sent_after_ms: push.sent_after.map(whole_ms),
            acked_after_ms: push.acked_after.map(whole_ms),
        }),
    });
    MemberSubscribers {
        id: id.0,
        error: told.as_ref().err().cloned(),
        newest_ms: head.newest_ms,
        shows: head.shows,
        cut: head.cut,
        subscribers: subscribers.collect(),
    }
}

fn oversized(members: &Answers<MemberSubscriptions>) -> Vec<Oversized> {
    let mut found = Vec::new();
    for (member, told) in members {
        for (key, info) in told.iter().flat_map(|told| &told.subscribers) {
            let reason = match (info.loses_fragments, info.is_too_large && !info.connected) {
                (true, _) => Oversize::Fragments,
                (false, true) => Oversize::TooLarge,
                (false, false) => continue,
            };
            found.push(Oversized::new(
                member.0,
                info.shown.to_string(),
                key.clusters.to_string(),
                reason,
            ));
        }
    }
    found
}

/// Removes everything except who has confirmed which list.
fn leave_out_details(info: &mut SubscriberInfo) {
    info.app = "".into();
    info.agent = "".into();
    info.last_push = None;
}
