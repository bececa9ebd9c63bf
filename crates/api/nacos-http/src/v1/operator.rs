//! `/v1/ns/operator`: status, switches and push statistics.

use crate::state::Call;
use crate::v1::cluster::members;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::unsupported::Unsupported;
use muster_naming::Switches;
use muster_operations::switches::switch_object;
use serde_json::json;

/// Shows the status of the node, which clients read through `getServerStatus`. As in 1.4, the counters are left out only with
/// `onlyStatus=true`, because dashboards read them.
pub(crate) fn metrics(call: &Call<'_>) -> Result<Reply, Failure> {
    let switches = call.naming.switches();
    let status = status(&switches);
    if call.form.is_true("onlyStatus") {
        return Ok(Reply::json(&json!({ "status": status })));
    }
    let (counts, connections) = (call.naming.counts(), connections(call));
    Ok(Reply::json(&json!({
        "status": status,
        "serviceCount": counts.services,
        "instanceCount": counts.instances,
        "subscribeCount": counts.subscriptions,
        // Every member serves all services.
        "responsibleServiceCount": counts.services,
        "responsibleInstanceCount": counts.responsible_instances,
        "clientCount": connections + counts.ephemeral_instances + counts.persistent_instances,
        "responsibleClientCount": connections + counts.responsible_instances,
        "ephemeralIpPortClientCount": counts.ephemeral_instances,
        "persistentIpPortClientCount": counts.persistent_instances,
        "connectionBasedClientCount": connections,
        "raftNotifyTaskCount": 0,
    })))
}

/// The status of the node. An operator can override it.
pub(crate) fn status(switches: &Switches) -> &str {
    switches.server_status.as_deref().unwrap_or("UP")
}

/// The number of open gRPC connections.
pub(crate) fn connections(call: &Call<'_>) -> usize {
    call.api.connections().map_or(0, |all| all.count())
}

pub(crate) fn switches(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(Reply::json(&switch_object(&call.naming.switches())))
}

/// Sets a switch on every node. The answer has a `Warning` header if the switch has no effect.
pub(crate) async fn set_switch(call: &Call<'_>, entry: &str, value: &str, ok: Reply) -> Result<Reply, Failure> {
    call.naming.set_switch(&call.context, entry, value).await?;
    Ok(match Switches::has_effect(entry) {
        true => ok,
        false => ok.with_warning("the switch is kept and shown, but has no effect"),
    })
}

/// Switches belong to the cluster, not to a node.
pub(crate) const LOCAL_SWITCH: &[Unsupported] = &[Unsupported::flag(
    "debug",
    "debug=true, a switch of this node alone, is not supported",
)];

pub(crate) async fn update_switch(call: &Call<'_>) -> Result<Reply, Failure> {
    let entry = call.form.declared("entry")?;
    let value = call.form.declared("value")?;
    call.form.strict_flag("debug")?;
    set_switch(call, entry, value, Reply::ok()).await
}

/// Sets a log level of this node.
pub(crate) fn set_log_level(call: &Call<'_>, ok: Reply) -> Result<Reply, Failure> {
    let (name, level) = (call.form.declared("logName")?, call.form.declared("logLevel")?);
    let named = format!("{name} to {level}");
    let mut change = call.naming.audit(&call.context, "set log level", named);
    (call.server.config.set_log_level)(name, level).map_err(muster_wire::Refusal::Text)?;
    change.done();
    Ok(ok)
}

pub(crate) fn servers(call: &Call<'_>) -> Result<Reply, Failure> {
    let only_healthy = call.form.strict_flag("healthy")?.unwrap_or(false);
    let servers = members(call, |seen| seen.alive || !only_healthy);
    Ok(Reply::json(&json!({ "servers": servers })))
}

/// Others may read the same counters.
pub(crate) const PUSH_RESET: &[Unsupported] = &[Unsupported::flag("reset", "reset=true is not supported")];

/// Counts the pushes of this node since its start.
pub(crate) fn push_state(call: &Call<'_>) -> Result<Reply, Failure> {
    call.form.strict_flag("detail")?;
    call.form.strict_flag("reset")?;
    let counts = call.naming.push().counts();
    let total = counts.acked + counts.failed;
    let ratio = if total == 0 {
        0.0
    } else {
        counts.acked as f64 / total as f64
    };
    Ok(Reply::json(
        &json!({ "succeed": counts.acked, "total": total, "ratio": ratio, "reset": false }),
    ))
}
