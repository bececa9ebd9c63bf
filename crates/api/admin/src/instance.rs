//! Why clients use an instance or not, and what runs at an address.
//!
//! To add an endpoint, write a handler as usual in axum, and give it a route with its permission. Its types and their comments become its
//! operation in the OpenAPI document. Pass `&caller` to the domain, which checks that permission for each
//! service. Answers that the commands read belong in `muster_admin_model`. A new file also needs a line in
//! `lib.rs` and in `endpoints.rs`. Then:
//!
//! 1. Add a test to `tests/interfaces/api/src/admin.rs`. With `let rig = Rig::open().await`, `rig.register("svc", "10.0.0.1:80", Kind::Ephemeral)`
//!    and `rig.bed` prepare instances, and `rig.call("GET", "/v3/admin/muster/…").await.json()` is the answer.
//! 2. Run `RECORD=1 cargo test -p muster-api-tests`. It adds to `recorded.txt` what callers with and without permissions get.
//! 3. Run `cargo xtask docs`, which writes the references.

use crate::extract::{Freshness, Service};
use crate::services::instance_row;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use hyper::StatusCode;
use muster_admin_model::answers::{Explanation, FailedCheck, Found, FoundInstance, Lease};
use muster_http::code::Code;
use muster_http::endpoint::{Endpoint, READ};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::instance_at;
use muster_operations::ask_members::{answering, asked};
use muster_operations::failed_checks;
use muster_operations::selection::{FOUND_MAX, at_host, parse_address};
use muster_operations::why::why;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/instance", READ, explain)
                .named("admin_instance", "Says whether clients use an instance, and why")
                // Besides the statuses of all endpoints: no such instance, and no time left to catch up.
                .fails_with(&[404, 504]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/address", READ, find)
                .named("admin_address", "Lists the instances at an address, in all namespaces")
                // It reads all services, so it waits for a turn.
                .expensive(),
        )
}

/// Parameters of the query or the form. They can also be numbers, `bool` or `Option`, with serde's attributes.
#[derive(Deserialize, JsonSchema)]
struct Address {
    /// host:port of the instance
    address: String,
}

#[derive(Deserialize, JsonSchema)]
struct Host {
    /// host or host:port
    host: String,
}

/// [`Service`] reads `serviceName`, `groupName` and `namespaceId`.
async fn explain(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Service(service): Service,
    Params(Address { address }): Params<Address>,
    _: Params<Freshness>,
) -> Result<Json<Explanation>, Failure> {
    let key = parse_address(&address)?;
    // Fails without the permission. An unknown service has an empty list of `muster_model::Instance`.
    let snapshot = admin.naming.snapshot(&caller, &service)?;
    let Some(instance) = instance_at(snapshot.instances.iter(), &key) else {
        let text = format!("service {service} has no instance {key}");
        return Err(Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text));
    };
    let lease = admin.naming.lease(&caller, &service, &instance.key)?;
    let checks = failed_checks::last_of_instance(&admin.operations, &admin.naming, &snapshot, instance).await?;
    let why = why(&admin.naming, &snapshot, instance, lease.as_ref(), &checks);
    let mut check = failed_checks::newest(&checks);
    let mut explanation = why.to_string();
    // Scripts take `failed_check` for a present fault. A past one explains why the health has changed back and forth.
    if let Some((member, past)) = check.take_if(|_| instance.healthy) {
        let (seconds, error) = (past.ago_ms / 1_000, &past.error);
        explanation += &format!("; the last failed check was {seconds} s ago, by member {member}: {error}");
    }
    Ok(Json(Explanation {
        instance: instance_row(snapshot.entry(instance)),
        used: why.is_used(),
        reason: why.as_str().to_owned(),
        explanation,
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
async fn find(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Host { host }): Params<Host>,
) -> Result<Json<Found>, Failure> {
    let found = at_host(&admin.naming, &caller, host.trim())?;
    let mut rows = Vec::new();
    for (service, instance) in &found {
        let list = admin.naming.snapshot(&caller, service)?;
        rows.push(FoundInstance {
            namespace: service.namespace().to_string(),
            group: service.group().to_string(),
            name: service.name().to_string(),
            instance: instance_row(list.entry(instance)),
        });
    }
    Ok(Json(Found {
        instances: rows,
        cut: found.len() == FOUND_MAX,
        // Every member knows all instances, except those that a member without a connection to it has got since.
        members: asked(&answering(&admin.naming)),
    }))
}
