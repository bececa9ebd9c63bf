//! `/v1/ns/instance`: single instances.

use crate::state::Call;
use hyper::StatusCode;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{
    ClusterName, Instance, InstanceEdit, InstanceKey, MetadataEdit, NamespaceId, ServiceKey, ServiceSnapshot,
    instance_at,
};
use muster_naming::Error;
use muster_wire::{Refusal, grouped_name, parse_cluster, parse_grouped, parse_host, parse_metadata, v1};
use schemars::JsonSchema;
use serde::Serialize;
use std::sync::Arc;

pub(crate) async fn register(call: &Call<'_>) -> Result<Reply, Failure> {
    add(call, v1::instance(&call.form, call.naming.switches().default_ephemeral)).await?;
    Ok(Reply::ok())
}

/// Registers the instance of a request, or notes for operators why it is refused.
pub(crate) async fn add(call: &Call<'_>, form: Result<v1::InstanceForm, Refusal>) -> Result<(), Failure> {
    let (reason, failure) = match form {
        Ok(form) => match call.naming.register(&call.context, &form.service, form.instance).await {
            Ok(_) => return Ok(()),
            Err(error) => (error.lasting_reason(), Failure::from(error)),
        },
        Err(refusal) => (Some(refusal.to_string()), Failure::from(refusal)),
    };
    if let Some(reason) = reason {
        let attempt = v1::attempted_registration(&call.form);
        call.naming.refusals().note(&call.context, attempt, &reason);
    }
    Err(failure)
}

/// Deregisters an instance by address and kind. The cluster does not matter. An unknown instance is no error.
pub(crate) async fn deregister(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = v1::bare_instance(&call.form, call.naming.switches().default_ephemeral)?;
    remove(call, &form).await?;
    Ok(Reply::ok())
}

/// Deregisters an instance. An unknown one is no error.
pub(crate) async fn remove(call: &Call<'_>, form: &v1::InstanceForm) -> Result<(), Error> {
    let (key, kind) = (&form.instance.key, form.instance.kind);
    call.naming
        .deregister_at(&call.context, &form.service, key, kind)
        .await?;
    Ok(())
}

/// Changes the fields of an instance that are sent, and merges metadata over what it has. For the SDK of Java, and that of Node
/// which claims to be it, the instance has to exist. Other clients can also register an instance this way, as in 1.4.
pub(crate) async fn update(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = v1::instance(&call.form, call.naming.switches().default_ephemeral)?;
    let edit = v1::sent_fields(&call.form)?;
    let (context, service) = (&call.context, &form.service);
    if call.library().needs_strict_put {
        let key = &form.instance.key;
        call.naming.update_at(context, service, key, edit).await?;
    } else {
        let edited = call.naming.edit_or_register(context, service, form.instance, edit);
        edited.await?;
    }
    Ok(Reply::ok())
}

/// Changes only the fields that are sent. Nacos 2.4 resets the others.
pub(crate) async fn patch(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let service = v1::service(form, v1::ServiceParam::Required)?;
    let key = InstanceKey::new(parse_host(form.required("ip")?)?, v1::port(form)?);
    v1::cluster(form)?;
    let metadata = form.optional("metadata").map(parse_metadata).transpose()?;
    let edit = InstanceEdit {
        weight: v1::weight(form)?,
        // There is no alias `enable` here.
        enabled: form.flag("enabled"),
        healthy: form.flag("healthy"),
        metadata: metadata.map(MetadataEdit::Replace),
        ..InstanceEdit::default()
    };
    match call.naming.edit_at(&call.context, &service, &key, edit).await {
        Ok(_) => Ok(Reply::ok()),
        Err(Error::InstanceNotFound { .. } | Error::ServiceNotFound(_)) => {
            Err(Failure::text(StatusCode::BAD_REQUEST, "instance not found"))
        }
        Err(error) => Err(error.into()),
    }
}

/// Shows an instance. There is no alias `cluster` here. The request of the Python SDK lacks the group, so it can find
/// nothing.
pub(crate) fn detail(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let service = v1::service(form, v1::ServiceParam::Required)?;
    let key = InstanceKey::new(parse_host(form.required("ip")?)?, v1::port(form)?);
    let cluster = form.optional("clusterName").map(parse_cluster).transpose()?;
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    match find(&snapshot, cluster.as_ref(), &key) {
        Ok(instance) => Ok(Reply::json(&v1::InstanceDetail::new(&service, instance))),
        Err(text) => Err(Failure::text(StatusCode::NOT_FOUND, text)),
    }
}

/// Finds the instance with this address, in the given cluster or in any.
///
/// # Errors
/// Nacos's text for what does not exist.
pub(crate) fn find<'s>(
    snapshot: &'s ServiceSnapshot,
    cluster: Option<&ClusterName>,
    key: &InstanceKey,
) -> Result<&'s Arc<Instance>, String> {
    let service = grouped_name(&snapshot.key);
    if !snapshot.exists {
        return Err(format!("no service {service} found!"));
    }
    let mut of_cluster = snapshot
        .instances
        .iter()
        .filter(|instance| cluster.is_none_or(|cluster| instance.cluster == *cluster))
        .peekable();
    if of_cluster.peek().is_none() {
        let cluster = cluster.map_or("DEFAULT", ClusterName::as_str);
        return Err(format!("no ips found for cluster {cluster} in service {service}"));
    }
    instance_at(of_cluster, key).ok_or_else(|| "no matched ip found!".to_owned())
}

/// Lists the health of a service's instances. `key` is `NAMESPACE##GROUP@@NAME`, or `GROUP@@NAME` in the public namespace.
pub(crate) fn statuses(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = service_of_key(call.form.declared("key")?)?;
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    if !snapshot.exists {
        let service = grouped_name(&service);
        return Err(Failure::text(
            StatusCode::NOT_FOUND,
            format!("service: {service} not found."),
        ));
    }
    Ok(Reply::json(&states(&snapshot)))
}

pub(crate) fn service_of_key(key: &str) -> Result<ServiceKey, Refusal> {
    match key.split_once("##") {
        Some((namespace, name)) => parse_grouped(NamespaceId::parse(namespace)?, name),
        None => parse_grouped(NamespaceId::public(), key),
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct States {
    /// ip:port_healthy
    ips: Vec<String>,
}

pub(crate) fn states(snapshot: &ServiceSnapshot) -> States {
    let ips: Vec<String> = snapshot
        .instances
        .iter()
        .map(|instance| format!("{}_{}", instance.key, instance.healthy))
        .collect();
    States { ips }
}
