//! `/v3/admin/ns/client`: as in v2, with other names of fields.

use crate::clients;
use crate::result;
use crate::state::Call;
use crate::v2::clients::{described, filter, kind, requested};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Instance, ServiceKey};
use muster_push::SubscriptionStatus;
use muster_wire::v2;
use serde_json::{Value, json};

fn publisher(id: &str, instance: &Instance) -> Value {
    json!({
        "clientId": id,
        "ip": instance.key.host.as_str(),
        "port": instance.key.port,
        "clusterName": instance.cluster.as_str(),
    })
}

fn subscriber(id: &str, listed: &SubscriptionStatus) -> Value {
    json!({
        "clientId": id,
        "appName": listed.info.app,
        "agent": listed.info.agent,
        "address": listed.key.target.to_string(),
    })
}

/// A service that a client publishes or subscribes to. One of the two infos is null.
fn service_row(service: &ServiceKey, publisher: Option<Value>, subscriber: Option<Value>) -> Value {
    json!({
        "namespaceId": service.namespace().as_str(),
        "groupName": service.group().as_str(),
        "serviceName": service.name().as_str(),
        "publisherInfo": publisher,
        "subscriberInfo": subscriber,
    })
}

pub(crate) fn detail(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(result::success(&described(&requested(call)?, |port| json!(port))))
}

/// The client id in the request.
fn id<'c>(call: &'c Call<'_>) -> &'c str {
    call.form.verbatim("clientId").unwrap_or("")
}

pub(crate) fn published(call: &Call<'_>) -> Result<Reply, Failure> {
    let rows: Vec<Value> = clients::published(call, &requested(call)?)?
        .iter()
        .map(|(service, instance)| service_row(service, Some(publisher(id(call), instance)), None))
        .collect();
    Ok(result::success(&rows))
}

pub(crate) fn subscribed(call: &Call<'_>) -> Result<Reply, Failure> {
    let rows: Vec<Value> = clients::subscribed(call, &requested(call)?)
        .iter()
        .map(|listed| service_row(&listed.key.service, None, Some(subscriber(id(call), listed))))
        .collect();
    Ok(result::success(&rows))
}

pub(crate) fn publishers(call: &Call<'_>) -> Result<Reply, Failure> {
    let (service, kind, filter) = (v2::service(&call.form)?, kind(&call.form)?, filter(&call.form)?);
    let rows: Vec<Value> = clients::publishers(call, &service, kind, &filter)?
        .iter()
        .map(|(id, instance)| publisher(id, instance))
        .collect();
    Ok(result::success(&rows))
}

pub(crate) fn subscribers(call: &Call<'_>) -> Result<Reply, Failure> {
    let (service, filter) = (v2::service(&call.form)?, filter(&call.form)?);
    let rows: Vec<Value> = clients::subscribers(call, &service, &filter)?
        .iter()
        .map(|(id, listed)| subscriber(id, listed))
        .collect();
    Ok(result::success(&rows))
}
