//! `/v1/core/cluster`: the members of the cluster.

use crate::state::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_membership::MemberView;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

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

/// A member of the cluster.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Member {
    address: String,
    extend_info: MemberInfo,
    fail_access_cnt: u32,
    ip: String,
    port: u16,
    #[schemars(extend("enum" = ["STARTING", "UP", "DOWN"]))]
    state: &'static str,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct MemberInfo {
    id: u64,
    version: String,
}

fn member(call: &Call<'_>, seen: &MemberView) -> Member {
    let address = &seen.member.client_address;
    let (ip, port) = address.rsplit_once(':').unwrap_or((address, "0"));
    Member {
        address: address.clone(),
        extend_info: MemberInfo {
            id: seen.member.id.0,
            version: call.server.config.version.clone(),
        },
        fail_access_cnt: 0,
        ip: ip.to_owned(),
        port: port.parse().unwrap_or(0),
        state: state(seen),
    }
}

/// This node. `None` until the group has accepted it as a member.
pub(crate) fn this_node(call: &Call<'_>) -> Option<Member> {
    let view = call.naming.membership().view();
    let local = view.members.iter().find(|seen| seen.member.id == view.local);
    local.map(|seen| member(call, seen))
}

/// The members for which `wanted` is true, sorted by address.
pub(crate) fn members(call: &Call<'_>, wanted: impl Fn(&MemberView) -> bool) -> Vec<Member> {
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
