//! `/v3/admin/core/loader`: the gRPC connections of this node.

use crate::result;
use crate::state::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_net::connections::ConnectionInfo;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Connection<'a> {
    ability_table: BTreeMap<String, bool>,
    meta_info: MetaInfo<'a>,
    traced: bool,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
struct MetaInfo<'a> {
    app_name: &'a str,
    client_ip: &'a str,
    #[schemars(extend("const" = "GRPC"))]
    connect_type: &'static str,
    connection_id: &'a str,
    create_time: u64,
    labels: &'a BTreeMap<String, String>,
    last_active_time: u64,
    remote_ip: String,
    remote_port: u16,
    version: &'a str,
}

fn connection(info: &ConnectionInfo) -> Connection<'_> {
    Connection {
        ability_table: BTreeMap::new(),
        meta_info: MetaInfo {
            app_name: &info.app,
            client_ip: &info.client_ip,
            connect_type: "GRPC",
            connection_id: &info.name,
            create_time: info.since_ms,
            labels: &info.labels,
            last_active_time: info.last_active_ms,
            remote_ip: info.peer.ip().to_string(),
            remote_port: info.peer.port(),
            version: &info.version,
        },
        traced: false,
    }
}

/// Shows the registered connections by their ids.
pub(crate) fn current(call: &Call<'_>) -> Result<Reply, Failure> {
    let all = call.api.connections().map(|all| all.list()).unwrap_or_default();
    let by_id: BTreeMap<_, _> = all.iter().map(|info| (&info.name, connection(info))).collect();
    Ok(result::success(&by_id))
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ConnectionCounts<'a> {
    avg: usize,
    completed: bool,
    detail: Vec<MemberCounts<'a>>,
    max: usize,
    member_count: usize,
    metrics_count: usize,
    min: usize,
    threshold: String,
    total: usize,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
struct MemberCounts<'a> {
    address: Option<&'a str>,
    con_count: usize,
    sdk_con_count: usize,
}

/// Counts the connections. A node knows only its own, so `completed` is false in a cluster of several members.
pub(crate) fn counts(call: &Call<'_>) -> Result<Reply, Failure> {
    let own = call.api.connections().map_or(0, |all| all.count());
    let view = call.naming.membership().view();
    let local = view.members.iter().find(|seen| seen.member.id == view.local);
    Ok(result::success(&ConnectionCounts {
        avg: own,
        completed: view.members.len() <= 1,
        detail: vec![MemberCounts {
            address: local.map(|seen| seen.member.client_address.as_str()),
            con_count: own,
            sdk_con_count: own,
        }],
        max: own,
        member_count: view.members.len(),
        metrics_count: 1,
        min: own,
        threshold: (own as f64 * 1.1).to_string(),
        total: own,
    }))
}
