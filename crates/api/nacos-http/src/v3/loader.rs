//! `/v3/admin/core/loader`: the gRPC connections of this node.

use crate::result;
use crate::state::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_net::connections::ConnectionInfo;
use serde_json::{Map, Value, json};

fn connection(info: &ConnectionInfo) -> Value {
    json!({
        "traced": false,
        "abilityTable": {},
        "metaInfo": {
            "connectType": "GRPC",
            "connectionId": info.name,
            "clientIp": info.client_ip,
            "remoteIp": info.peer.ip().to_string(),
            "remotePort": info.peer.port(),
            "version": info.version,
            "appName": info.app,
            "labels": info.labels,
            "createTime": info.since_ms,
            "lastActiveTime": info.last_active_ms,
        },
    })
}

/// Shows the registered connections by their ids.
pub(crate) fn current(call: &Call<'_>) -> Result<Reply, Failure> {
    let all = call.api.connections().map(|all| all.list()).unwrap_or_default();
    let by_id: Map<String, Value> = all.iter().map(|info| (info.name.clone(), connection(info))).collect();
    Ok(result::success(&by_id))
}

/// Counts the connections. A node knows only its own, so `completed` is false in a cluster of several members.
pub(crate) fn counts(call: &Call<'_>) -> Result<Reply, Failure> {
    let own = call.api.connections().map_or(0, |all| all.count());
    let view = call.naming.membership().view();
    let local = view.members.iter().find(|seen| seen.member.id == view.local);
    Ok(result::success(&json!({
        "detail": [{
            "address": local.map(|seen| &seen.member.client_address),
            "sdkConCount": own,
            "conCount": own,
        }],
        "memberCount": view.members.len(),
        "metricsCount": 1,
        "completed": view.members.len() <= 1,
        "max": own,
        "min": own,
        "avg": own,
        "threshold": (own as f64 * 1.1).to_string(),
        "total": own,
    })))
}
