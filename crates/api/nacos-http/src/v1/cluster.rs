//! `/v1/core/cluster`: the members of the cluster.

use crate::state::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_membership::MemberView;
use serde::Serialize;
use serde_json::{Value, json};

/// `{"code":200,"message":null,"data":…}`.
pub(crate) fn rest_result(data: impl Serialize) -> Reply {
    Reply::json(&json!({ "code": 200, "message": null, "data": data }))
}

pub(crate) fn state(seen: &MemberView) -> &'static str {
    match (seen.alive, seen.ready) {
        (false, _) => "DOWN",
        (true, false) => "STARTING",
        (true, true) => "UP",
    }
}

/// A member in Nacos's form.
fn member(call: &Call<'_>, seen: &MemberView) -> Value {
    let address = &seen.member.client_address;
    let (ip, port) = address.rsplit_once(':').unwrap_or((address, "0"));
    json!({
        "ip": ip,
        "port": port.parse::<u16>().unwrap_or(0),
        "state": state(seen),
        "extendInfo": {"version": call.server.config.version, "id": seen.member.id.0},
        "address": address,
        "failAccessCnt": 0,
    })
}

/// This node. `None` until the group has accepted it as a member.
pub(crate) fn this_node(call: &Call<'_>) -> Option<Value> {
    let view = call.naming.membership().view();
    let local = view.members.iter().find(|seen| seen.member.id == view.local);
    local.map(|seen| member(call, seen))
}

/// The members for which `wanted` is true, sorted by address.
pub(crate) fn members(call: &Call<'_>, wanted: impl Fn(&MemberView) -> bool) -> Vec<Value> {
    let view = call.naming.membership().view();
    let mut found: Vec<&MemberView> = view.members.iter().filter(|seen| wanted(seen)).collect();
    found.sort_by(|a, b| a.member.client_address.cmp(&b.member.client_address));
    found.into_iter().map(|seen| member(call, seen)).collect()
}

pub(crate) fn local(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(rest_result(this_node(call)))
}

pub(crate) fn nodes(call: &Call<'_>) -> Result<Reply, Failure> {
    let keyword = call.form.optional("keyword").unwrap_or("");
    Ok(rest_result(members(call, |seen| {
        seen.member.client_address.starts_with(keyword)
    })))
}

pub(crate) fn simple_nodes(call: &Call<'_>) -> Result<Reply, Failure> {
    let view = call.naming.membership().view();
    let mut addresses: Vec<&str> = view
        .members
        .iter()
        .map(|seen| seen.member.client_address.as_str())
        .collect();
    addresses.sort_unstable();
    Ok(rest_result(addresses))
}

/// The state of this node: `UP` or `STARTING`.
pub(crate) fn own_state(call: &Call<'_>) -> &'static str {
    if call.server.readiness().ready {
        "UP"
    } else {
        "STARTING"
    }
}

pub(crate) fn health(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(rest_result(own_state(call)))
}
