//! The subscribers of a service on all members, and which list each of them has.

use crate::drains::only_writes;
use crate::extract::Service;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::drains::Overrides;
use muster_admin_model::pushes::{Oversize, Oversized, SubscriberStates};
use muster_http::endpoint::{Endpoint, READ};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::MemberId;
use muster_operations::drains::{Drain, Readers, released};
use muster_operations::selection::parse_addresses;
use muster_operations::subscribers::{Query, SubscriberInfo, by_member};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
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
    /// member:milliseconds, separated by commas: only count the subscribers that wait for a list from this time on
    waiting_since: Option<String>,
}

async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Service(service): Service,
    Params(filter): Params<Filter>,
) -> Result<Json<SubscriberStates>, Failure> {
    let addresses = filter.addresses.as_deref().map(parse_addresses).transpose()?;
    let since_ms = filter.waiting_since.as_deref().map(parse_since).transpose()?;
    let only_writes = only_writes(&admin, &caller, &service)?;
    let addresses: Vec<_> = addresses.into_iter().flatten().collect();
    let query = Query::exactly(&service, addresses.iter().map(ToString::to_string).collect());
    let mut told = by_member(&admin.operations, &admin.naming, &query, since_ms.as_ref()).await?;
    if only_writes {
        let of_members = told.values_mut().flatten();
        of_members.for_each(|told| told.subscribers.values_mut().for_each(leave_out_details));
    }
    let mut members = released::told(&told);
    let drain = Drain {
        service,
        addresses,
        caller_cache: None,
    };
    if !drain.addresses.is_empty() {
        released::add_blockers(
            &mut members,
            &drain.verdict(&admin.operations, None, Overrides::default()).await?,
        );
    }
    released::add_sites(&mut members, &admin.sites.facts(&drain).await);
    Ok(Json(SubscriberStates::new(members, oversized(&told))))
}

fn oversized(members: &released::Members) -> Vec<Oversized> {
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

fn parse_since(text: &str) -> Result<BTreeMap<MemberId, u64>, Refusal> {
    let time = |text: &str| {
        let (member, ms) = text.split_once(':')?;
        Some((MemberId(member.parse().ok()?), ms.parse().ok()?))
    };
    let times: Option<_> = text.split(',').map(time).collect();
    times.ok_or_else(|| Refusal::Text(format!("waitingSince is a list of member:milliseconds, not {text:?}")))
}
