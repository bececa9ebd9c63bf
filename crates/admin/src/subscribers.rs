//! The subscribers of a service on all members, and which list each of them has.

use muster_http::call::Call;
use muster_http::endpoint::{READ, WRITE};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{MemberId, Resource};
use muster_operations::selection::parse_addresses;
use muster_operations::subscribers::{OfMember, Query, SubscriberInfo, SubscriberKey, by_member, whole_ms};
use muster_wire::{Parameter, Refusal, v1};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(crate) const ADDRESSES: Parameter = Parameter::text(
    "addresses",
    "host:port of instances, separated by commas: whether members still show one of them to clients",
);

pub(crate) const SINCE: Parameter = Parameter::text(
    "waitingSince",
    "member:milliseconds, separated by commas: only count the subscribers that wait for a list from this time on",
);

pub(crate) async fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Required)?;
    let addresses = ADDRESSES.read(&call.form)?.map(parse_addresses).transpose()?;
    let since_ms = SINCE.read(&call.form)?.map(parse_since).transpose()?;
    let is_allowed = |access| call.context.caller.allows(access, Resource::Service(&service));
    // Whoever registers instances must learn when it may stop them.
    let only_writes = is_allowed(WRITE) && !is_allowed(READ);
    if !only_writes {
        call.naming.check_read(&call.context, Resource::Service(&service))?;
    }
    let addresses = addresses.into_iter().flatten().map(|address| address.to_string());
    let query = Query::exactly(&service, addresses.collect());
    let mut told = by_member(call.operations, call.naming, &query, since_ms.as_ref()).await?;
    if only_writes {
        let of_members = told.values_mut().flatten();
        of_members.for_each(|told| told.subscribers.values_mut().for_each(leave_out_details));
    }
    let members: Vec<Value> = told.iter().map(|(id, told)| row(*id, told)).collect();
    Ok(Reply::json(&json!({ "members": members })))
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

fn row(id: MemberId, told: &Result<OfMember, String>) -> Value {
    let silent = OfMember::default();
    let (told, error) = match told {
        Ok(told) => (told, None),
        Err(error) => (&silent, Some(error)),
    };
    json!({
        "id": id.0,
        "error": error,
        "newest_ms": told.head.newest_ms,
        "shows": told.head.shows,
        "cut": told.head.cut,
        "waiting": told.head.waiting,
        "polled": told.head.polled,
        "subscribers": told.subscribers.iter().map(subscriber).collect::<Vec<Value>>(),
    })
}

fn subscriber((key, info): (&SubscriberKey, &SubscriberInfo)) -> Value {
    json!({
        "address": key.target.to_string(),
        "app": info.app,
        "agent": info.agent,
        "clusters": key.clusters,
        "connected": info.connected,
        "acked_ms": info.acked_ms,
        "failures": info.failures,
        "last_push": info.last_push.map(|push| json!({
            "list_ms": push.list_ms,
            "attempts": push.attempts,
            "sent_after_ms": push.sent_after.map(whole_ms),
            "acked_after_ms": push.acked_after.map(whole_ms),
        })),
    })
}
