//! Why clients use an instance or not, and what runs at an address.

use crate::extract::{Freshness, Service};
use crate::services::instance_row;
use hyper::StatusCode;
use muster_admin_model::answers::{Explanation, FailedCheck, Found, FoundInstance, Lease};
use muster_http::code::Code;
use muster_http::extract::{Authorized, Json, Params};
use muster_http::failure::Failure;
use muster_operations::ask_members::{answering, asked};
use muster_operations::failed_checks;
use muster_operations::selection::{FOUND_MAX, at_host, parse_address};
use muster_operations::why::why;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Address {
    /// host:port of the instance
    address: String,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Host {
    /// host or host:port
    host: String,
}

pub(crate) async fn explain(
    call: Authorized,
    Service(service): Service,
    Params(Address { address }): Params<Address>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Explanation>, Failure> {
    let key = parse_address(&address)?;
    freshness.catch_up(&call).await?;
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    let Some(instance) = snapshot.instances.iter().find(|instance| instance.key == key) else {
        let text = format!("service {service} has no instance {key}");
        return Err(Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text));
    };
    let lease = call.naming.lease(&call.context, &service, &key)?;
    let checks = failed_checks::of_instance(&call.operations, &call.naming, &snapshot, instance).await?;
    let why = why(&snapshot, instance, lease.as_ref(), &checks);
    let check = failed_checks::newest(&checks);
    Ok(Json(Explanation {
        instance: instance_row(instance),
        used: why.is_used(),
        reason: why.as_str().to_owned(),
        explanation: why.to_string(),
        lease: lease.map(|lease| Lease {
            idle_ms: lease.idle_ms,
            timeout_ms: lease.timeout_ms,
            delete_ms: lease.delete_ms,
            connected_to: lease.connected_to.map(|member| member.0),
            held_ms: lease.held_ms,
        }),
        failed_check: check.map(|(member, check)| FailedCheck {
            error: check.error.clone(),
            member: member.0,
            ago_ms: check.ago_ms,
        }),
        members: asked(&checks),
    }))
}

/// Lists the instances at a host, in all namespaces.
pub(crate) async fn find(call: Authorized, Params(Host { host }): Params<Host>) -> Result<Json<Found>, Failure> {
    let found = at_host(&call.naming, &call.context, host.trim())?;
    let rows = found.iter().map(|(service, instance)| FoundInstance {
        namespace: service.namespace().to_string(),
        group: service.group().to_string(),
        name: service.name().to_string(),
        instance: instance_row(instance),
    });
    Ok(Json(Found {
        instances: rows.collect(),
        cut: found.len() == FOUND_MAX,
        // Every member knows all instances, except those that a member without a connection to it has got since.
        members: asked(&answering(&call.naming)),
    }))
}
