//! `/v2/ns/client`: clients with what they publish and subscribe to.

use crate::clients::{self, Address, AddressFilter, Client};
use crate::result;
use crate::state::Call;
use crate::v2::parameters::{CLIENT_ID, CLIENT_IP, CLIENT_PORT, PUBLISHER_EPHEMERAL};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Kind;
use muster_wire::{Form, Refusal, v2};
use serde_json::{Value, json};

/// The client that a request names.
pub(crate) fn requested(call: &Call<'_>) -> Result<Client, Failure> {
    clients::find(call, CLIENT_ID.value(&call.form)?)
}

/// The kind of instances whose publishers are requested.
pub(crate) fn kind(form: &Form<'_>) -> Result<Kind, Refusal> {
    Ok(match PUBLISHER_EPHEMERAL.truth(form)?.unwrap_or(true) {
        true => Kind::Ephemeral,
        false => Kind::Persistent,
    })
}

/// The requested address. Without one, all clients match, unlike in 2.4.
pub(crate) fn filter<'f>(form: &'f Form<'_>) -> Result<AddressFilter<'f>, Refusal> {
    Ok(AddressFilter {
        ip: CLIENT_IP.read(form)?,
        port: CLIENT_PORT.int(form)?,
    })
}

pub(crate) fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(result::success(&clients::ids(call)?))
}

/// A client as v2 and v3 show it. The port is a string in v2 and a number in v3.
pub(crate) fn described(client: &Client, port: impl Fn(u16) -> Value) -> Value {
    match client {
        Client::Connection(connection) => json!({
            "clientId": connection.name,
            "ephemeral": true,
            "lastUpdatedTime": connection.last_active_ms,
            "clientType": "connection",
            "connectType": "GRPC",
            "appName": connection.app,
            "version": connection.version,
            "clientIp": connection.client_ip,
            "clientPort": port(connection.peer.port()),
        }),
        Client::Address { address, changed_ms } => json!({
            "clientId": Address::id(&address.key, address.kind),
            "ephemeral": address.kind == Kind::Ephemeral,
            "lastUpdatedTime": changed_ms,
            "clientType": "ipPort",
            "clientIp": address.key.host.as_str(),
            "clientPort": port(address.key.port),
        }),
    }
}

pub(crate) fn detail(call: &Call<'_>) -> Result<Reply, Failure> {
    let described = described(&requested(call)?, |port| json!(port.to_string()));
    Ok(result::success(&described))
}

pub(crate) fn published(call: &Call<'_>) -> Result<Reply, Failure> {
    let rows: Vec<Value> = clients::published(call, &requested(call)?)?
        .iter()
        .map(|(service, instance)| {
            json!({
                "namespace": service.namespace().as_str(),
                "group": service.group().as_str(),
                "serviceName": service.name().as_str(),
                "registeredInstance": {
                    "ip": instance.key.host.as_str(),
                    "port": instance.key.port,
                    "cluster": instance.cluster.as_str(),
                },
            })
        })
        .collect();
    Ok(result::success(&rows))
}

pub(crate) fn subscribed(call: &Call<'_>) -> Result<Reply, Failure> {
    let rows: Vec<Value> = clients::subscribed(call, &requested(call)?)
        .iter()
        .map(|listed| {
            let service = &listed.key.service;
            json!({
                "namespace": service.namespace().as_str(),
                "group": service.group().as_str(),
                "serviceName": service.name().as_str(),
                "subscriberInfo": {
                    "app": listed.info.app,
                    "agent": listed.info.agent,
                    "addr": listed.key.target.to_string(),
                },
            })
        })
        .collect();
    Ok(result::success(&rows))
}

pub(crate) fn publishers(call: &Call<'_>) -> Result<Reply, Failure> {
    let (service, kind, filter) = (v2::service(&call.form)?, kind(&call.form)?, filter(&call.form)?);
    let rows: Vec<Value> = clients::publishers(call, &service, kind, &filter)?
        .iter()
        .map(|(id, one)| json!({ "clientId": id, "ip": one.key.host.as_str(), "port": one.key.port }))
        .collect();
    Ok(result::success(&rows))
}

pub(crate) fn subscribers(call: &Call<'_>) -> Result<Reply, Failure> {
    let (service, filter) = (v2::service(&call.form)?, filter(&call.form)?);
    let rows: Vec<Value> = clients::subscribers(call, &service, &filter)?
        .iter()
        .map(|(id, listed)| {
            let at = listed.key.target.address();
            json!({ "clientId": id, "ip": at.ip().to_string(), "port": at.port() })
        })
        .collect();
    Ok(result::success(&rows))
}
