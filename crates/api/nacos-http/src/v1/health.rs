//! `/v1/ns/health` and `/v1/ns/cluster`: health checks, and health that is set by hand.

use crate::state::Call;
use hyper::StatusCode;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ClusterSettings, HealthChecker, InstanceKey, Metadata};
use muster_naming::Error;
use muster_wire::{Checker, Refusal, grouped_name, parse_checker, parse_host, parse_metadata, v1};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

pub(crate) fn server(call: &Call<'_>) -> Result<Reply, Failure> {
    let services = call.naming.counts().services;
    let port = call.server.config.listen.port();
    Ok(Reply::json(&json!({
        "msg": format!("Hello! I am Nacos-Naming and healthy! total services: {services}, local port:{port}")
    })))
}

/// Sets the health of a persistent instance in a cluster without health checks.
pub(crate) async fn update(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let service = v1::service(form, v1::ServiceParam::Required)?;
    let key = InstanceKey::new(parse_host(form.required("ip")?)?, v1::port(form)?);
    v1::cluster(form)?;
    let healthy = form
        .flag("healthy")
        .or_else(|| form.flag("valid"))
        .ok_or(Refusal::Required("healthy"))?;
    call.naming.set_health(&call.context, &service, &key, healthy).await?;
    Ok(Reply::ok())
}

pub(crate) fn checkers(_: &Call<'_>) -> Result<Reply, Failure> {
    Ok(Reply::json(&known_checkers()))
}

/// The types of health checks. Nacos also lists `MYSQL`, which muster does not support.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) struct Checkers {
    http: Checker,
    none: Checker,
    tcp: Checker,
}

pub(crate) fn known_checkers() -> Value {
    json!(Checkers {
        http: Checker(HealthChecker::Http {
            path: String::new(),
            headers: String::new(),
            expected_code: 200,
        }),
        none: Checker(HealthChecker::None),
        tcp: Checker(HealthChecker::Tcp),
    })
}

/// Sets how the persistent instances of a cluster are checked.
pub(crate) async fn update_cluster(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let service = v1::service(form, v1::ServiceParam::Required)?;
    form.required("clusterName")?;
    let cluster = v1::cluster(form)?;
    form.required("checkPort")?;
    form.required("useInstancePort4Check")?;
    let use_instance_port = form.flag("useInstancePort4Check").unwrap_or(true);
    let sent_port = form
        .int("checkPort")
        .and_then(|port| u16::try_from(port.unwrap_or(0)).map_err(|_| Refusal::Port));
    let check_port = match sent_port {
        // The port is required but not used, so scripts send -1 or null.
        Err(_) if use_instance_port => 0,
        sent => sent?,
    };
    let settings = ClusterSettings {
        checker: parse_checker(form.required("healthChecker")?)?,
        check_port,
        use_instance_port,
        metadata: form
            .optional("metadata")
            .map_or(Ok(Metadata::default()), parse_metadata)?,
    };
    match call
        .naming
        .set_cluster(&call.context, &service, &cluster, settings)
        .await
    {
        Ok(()) => Ok(Reply::ok()),
        Err(Error::ServiceNotFound(service)) => Err(Failure::text(
            StatusCode::BAD_REQUEST,
            format!("service not found:{}", grouped_name(&service)),
        )),
        Err(error) => Err(error.into()),
    }
}
