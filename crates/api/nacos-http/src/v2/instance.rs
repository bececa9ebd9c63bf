//! `/v2/ns/instance`: single instances, and the list of a service.

use crate::parameters::{
    CLUSTER_ASKED, ENABLED_SENT, HEALTHY_ONLY, METADATA_SENT, PATCH_CLUSTER, PUSH_IP, PUSH_PORT, STATUS_KEY,
    WEIGHT_SENT,
};
use crate::result;
use crate::state::Call;
use crate::v1::list::{self, ListQuery};
use crate::v1::{beat as beats, instance};
use hyper::StatusCode;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::nacos_error;
use muster_http::reply::Reply;
use muster_model::{ClusterName, Instance, InstanceEdit, InstanceKey, Metadata, MetadataEdit, ServiceKey};
use muster_naming::Error;
use muster_wire::{Form, ProtectionRule, Refusal, check_cluster_filter, parse_cluster, v1, v2};
use std::sync::Arc;

pub(crate) async fn register(call: &Call<'_>) -> Result<Reply, Failure> {
    instance::add(call, call.instance_form()).await?;
    Ok(result::ok())
}

/// Deregisters an instance by address and kind. The cluster does not matter, and an unknown instance is no error.
pub(crate) async fn deregister(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = v2::bare_instance(&call.form, call.naming.switches().default_ephemeral)?;
    instance::remove(call, &form).await?;
    Ok(result::ok())
}

/// Reads the fields of an instance that a request sends. `metadata` says what to do with sent metadata.
pub(crate) fn sent_fields(form: &Form<'_>, metadata: fn(Metadata) -> MetadataEdit) -> Result<InstanceEdit, Refusal> {
    Ok(InstanceEdit {
        weight: v2::weight(&WEIGHT_SENT, form)?,
        enabled: ENABLED_SENT.truth(form)?,
        healthy: None,
        metadata: v2::metadata(&METADATA_SENT, form)?.map(metadata),
        ..InstanceEdit::default()
    })
}

/// Changes the fields of an instance that are sent, and merges metadata over what it has. The instance can be of either kind, as
/// in 2.4.
pub(crate) async fn update(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let (service, key) = (v2::service(form)?, v2::instance_key(form)?);
    v2::cluster(form)?;
    let edit = sent_fields(form, MetadataEdit::Merge)?;
    match call.naming.update_at(&call.context, &service, &key, edit).await {
        Ok(_) => Ok(result::ok()),
        // The code is that of an instance error also if the service does not exist.
        Err(error @ (Error::ServiceNotFound(_) | Error::InstanceNotFound { .. })) => {
            let (status, _, text) = nacos_error::describe(&error);
            Err(Failure::detailed(status, Code::Instance, text))
        }
        Err(error) => Err(error.into()),
    }
}

/// Changes an instance. Every field is required, and the answer is that of v1.
pub(crate) async fn patch(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let service = v2::grouped_service(form)?;
    let key = v2::instance_key(form)?;
    ClusterName::parse(PATCH_CLUSTER.value(form)?).map_err(Refusal::from)?;
    // As in Nacos, the metadata must be sent, but an empty text keeps the stored pairs.
    let metadata = match form.verbatim(METADATA_SENT.name) {
        Some(_) => METADATA_SENT,
        None => METADATA_SENT.required(),
    };
    let edit = InstanceEdit {
        weight: v2::weight(&WEIGHT_SENT.required(), form)?,
        enabled: ENABLED_SENT.required().truth(form)?,
        healthy: None,
        metadata: v2::metadata(&metadata, form)?.map(MetadataEdit::Replace),
        ..InstanceEdit::default()
    };
    apply(call, &service, &key, edit).await?;
    Ok(Reply::ok())
}

/// Changes an instance. An unknown one is answered 404.
pub(crate) async fn apply(
    call: &Call<'_>,
    service: &ServiceKey,
    key: &InstanceKey,
    edit: InstanceEdit,
) -> Result<(), Failure> {
    match call.naming.edit_at(&call.context, service, key, edit).await {
        Ok(_) => Ok(()),
        Err(Error::InstanceNotFound { .. } | Error::ServiceNotFound(_)) => Err(Failure::detailed(
            StatusCode::NOT_FOUND,
            Code::ResourceNotFound,
            "no matched ip found!",
        )),
        Err(error) => Err(error.into()),
    }
}

/// The instance that a request names, if it exists, and its service.
pub(crate) fn existing(call: &Call<'_>) -> Result<(ServiceKey, Arc<Instance>), Failure> {
    let (service, key) = (v2::service(&call.form)?, v2::instance_key(&call.form)?);
    let cluster = CLUSTER_ASKED.read(&call.form)?.map(parse_cluster).transpose()?;
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    match instance::find(&snapshot, cluster.as_ref(), &key) {
        Ok(found) => Ok((service, found.clone())),
        Err(text) => Err(Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text)),
    }
}

pub(crate) fn detail(call: &Call<'_>) -> Result<Reply, Failure> {
    let (service, found) = existing(call)?;
    Ok(result::success(&v2::InstanceDetail::new(&service, &found)))
}

/// Lists the instances of a service. If the client listens for pushes on a port, it is also subscribed.
pub(crate) fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let service = v2::service(form)?;
    let clusters = v2::CLUSTERS.read(form)?.unwrap_or("");
    check_cluster_filter(clusters)?;
    let query = ListQuery {
        service,
        clusters,
        healthy_only: HEALTHY_ONLY.truth(form)?.unwrap_or(false),
        bare_names: false,
        rule: ProtectionRule::Nacos2,
        push_ip: PUSH_IP.read(form)?,
        push_port: list::push_port(PUSH_PORT.int(form)?)?,
        opt_in: None,
    };
    Ok(result::success_rendered(&list::answer(call, query)?))
}

/// Renews the lease of an instance. The answer is that of v1, and the service name has to contain the group.
pub(crate) fn beat(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v2::grouped_service(&call.form)?;
    beats::renew(call, v1::beat_of(service, &call.form)?)
}

/// Lists the health of a service's instances, as in v1. An unknown service has none.
pub(crate) fn statuses(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = instance::service_of_key(STATUS_KEY.value(&call.form)?)?;
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    Ok(Reply::json(&instance::states(&snapshot)))
}
