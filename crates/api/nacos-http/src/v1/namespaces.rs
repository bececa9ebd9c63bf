//! `/v1/console/namespaces`. A namespace exists if it was created or has services. `public` always exists.

use crate::state::Call;
use crate::v1::cluster::rest_result;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{NamespaceId, NamespaceInfo, RefusedName};
use muster_naming::{Error, Namespace};
use muster_operations::namespaces::new_id;
use muster_wire::{Refusal, v1};
use schemars::JsonSchema;
use serde::Serialize;

const PUBLIC: &str = "public";

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Namespace")]
pub(crate) struct NamespaceRow {
    config_count: usize,
    namespace: String,
    namespace_desc: Option<String>,
    namespace_show_name: String,
    quota: u32,
    service_count: usize,
    #[schemars(extend("enum" = [0, 2]))]
    r#type: u8,
}

/// A namespace in Nacos's form. `public_id` is the id of `public`: empty in 1.4 and 2.x, `public` in 3.x.
fn row(id: &str, namespace: &Namespace, configs: Option<&usize>, public_id: &str) -> NamespaceRow {
    let is_public = id == PUBLIC;
    let info = namespace.info.as_ref();
    NamespaceRow {
        config_count: configs.copied().unwrap_or(0),
        namespace: if is_public { public_id } else { id }.to_owned(),
        namespace_desc: info.map(|info| info.description.clone()),
        namespace_show_name: info.map_or(id, |info| &info.name).to_owned(),
        quota: 200,
        service_count: namespace.services,
        r#type: if is_public { 0 } else { 2 },
    }
}

pub(crate) fn one_row(call: &Call<'_>, id: &NamespaceId, namespace: &Namespace, public_id: &str) -> NamespaceRow {
    let configs = call.api.configs.namespaces(&call.context);
    row(id.as_str(), namespace, configs.get(id), public_id)
}

/// All namespaces in which the caller may read something, `public` first.
pub(crate) fn rows(call: &Call<'_>, public_id: &str) -> Result<Vec<NamespaceRow>, Error> {
    let mut all: Vec<_> = call.naming.list_namespaces(&call.context)?.into_iter().collect();
    all.sort_by_key(|(id, _)| id.as_str() != PUBLIC);
    let configs = call.api.configs.namespaces(&call.context);
    let rows = all
        .iter()
        .map(|(id, namespace)| row(id.as_str(), namespace, configs.get(id), public_id));
    Ok(rows.collect())
}

/// The namespace with this id, if it exists for the caller.
pub(crate) fn find(call: &Call<'_>, id: &str) -> Result<Option<Namespace>, Error> {
    let mut all = call.naming.list_namespaces(&call.context)?;
    Ok(NamespaceId::parse(id).ok().and_then(|id| all.remove(&id)))
}

pub(crate) fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    if call.form.is_true("checkNamespaceIdExist") {
        let asked = call.form.optional("customNamespaceId").unwrap_or(PUBLIC);
        return Ok(Reply::json(&find(call, asked)?.is_some()));
    }
    if call.form.optional("show") == Some("all") {
        let id = v1::namespace(&call.form)?;
        let namespace = find(call, id.as_str())?.unwrap_or_default();
        return Ok(Reply::json(&one_row(call, &id, &namespace, "")));
    }
    Ok(rest_result(rows(call, "")?))
}

/// Answers `true`, or `false` if the id or the name is not allowed, as in Nacos.
fn answer(done: Result<(), Error>) -> Result<Reply, Failure> {
    match done {
        Ok(()) => Ok(Reply::json(&true)),
        Err(Error::NamespaceExists(_) | Error::NamespaceNotFound(_) | Error::BadNamespace(_)) => {
            Ok(Reply::json(&false))
        }
        Err(error) => Err(error.into()),
    }
}

fn info(call: &Call<'_>, name: &'static str) -> Result<NamespaceInfo, Refusal> {
    Ok(NamespaceInfo {
        name: call.form.required(name)?.to_owned(),
        description: call.form.optional("namespaceDesc").unwrap_or("").to_owned(),
    })
}

pub(crate) async fn create(call: &Call<'_>) -> Result<Reply, Failure> {
    let info = info(call, "namespaceName")?;
    let Ok(id) = new_id(call.form.optional("customNamespaceId")) else {
        return Ok(Reply::json(&false));
    };
    match call.naming.create_namespace(&call.context, &id, info).await {
        Err(Error::Name(_)) => Ok(Reply::json(&false).with_warning(RefusedName::REMEDY)),
        created => answer(created),
    }
}

pub(crate) async fn update(call: &Call<'_>) -> Result<Reply, Failure> {
    let (id, info) = (call.form.required("namespace")?, info(call, "namespaceShowName")?);
    let id = NamespaceId::parse(id).map_err(Refusal::from)?;
    answer(call.naming.update_namespace(&call.context, &id, info).await)
}

pub(crate) async fn delete(call: &Call<'_>) -> Result<Reply, Failure> {
    let id = NamespaceId::parse(call.form.required("namespaceId")?).map_err(Refusal::from)?;
    answer(call.naming.delete_namespace(&call.context, &id).await)
}
