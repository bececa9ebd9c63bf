//! Why clients use an instance or not, and what runs at an address.

use crate::services::{catch_up, instance_row};
use hyper::StatusCode;
use muster_http::call::Call;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_operations::ask_members::{answering, asked};
use muster_operations::failed_checks;
use muster_operations::selection::{FOUND_MAX, at_host, parse_address};
use muster_operations::why::why;
use muster_wire::{Parameter, v1};
use serde_json::{Value, json};

pub(crate) const ADDRESS: Parameter = Parameter::text("address", "host:port of the instance").required();
pub(crate) const HOST: Parameter = Parameter::text("host", "host or host:port").required();

pub(crate) async fn explain(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Required)?;
    let key = parse_address(ADDRESS.value(&call.form)?)?;
    catch_up(call).await?;
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    let Some(instance) = snapshot.instances.iter().find(|instance| instance.key == key) else {
        let text = format!("service {service} has no instance {key}");
        return Err(Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text));
    };
    let lease = call.naming.lease(&call.context, &service, &key)?;
    let checks = failed_checks::of_instance(call.operations, call.naming, &snapshot, instance).await?;
    let why = why(&snapshot, instance, lease.as_ref(), &checks);
    let check = failed_checks::newest(&checks);
    Ok(Reply::json(&json!({
        "instance": instance_row(instance),
        "used": why.is_used(),
        "reason": why.as_str(),
        "explanation": why.to_string(),
        "lease": lease.map(|lease| json!({
            "idle_ms": lease.idle_ms,
            "timeout_ms": lease.timeout_ms,
            "delete_ms": lease.delete_ms,
            "connected_to": lease.connected_to.map(|member| member.0),
            "held_ms": lease.held_ms,
        })),
        "failed_check": check.map(|(member, check)| json!({
            "error": check.error,
            "member": member.0,
            "ago_ms": check.ago_ms,
        })),
        "members": asked(&checks),
    })))
}

/// Lists the instances at a host, in all namespaces.
pub(crate) fn find(call: &Call<'_>) -> Result<Reply, Failure> {
    let host = HOST.value(&call.form)?.trim();
    let found = at_host(call.naming, &call.context, host)?;
    let rows: Vec<Value> = found
        .iter()
        .map(|(service, instance)| {
            json!({
                "namespace": service.namespace().as_str(),
                "group": service.group().as_str(),
                "name": service.name().as_str(),
                "instance": instance_row(instance),
            })
        })
        .collect();
    Ok(Reply::json(&json!({
        "instances": rows,
        "cut": found.len() == FOUND_MAX,
        // Every member knows all instances, except those that a member without a connection to it has got since.
        "members": asked(&answering(call.naming)),
    })))
}
