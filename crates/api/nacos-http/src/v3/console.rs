//! The calls of Nacos 3's console that differ from those of its admin API.

use crate::result;
use crate::state::Call;
use crate::v1::cluster::members;
use crate::v1::namespaces::find;
use crate::v2::namespaces::create_with;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Kind;
use muster_wire::{Parameter, Refusal, v2};

pub(super) const CUSTOM_ID: Parameter = Parameter::text("customNamespaceId", "id of the namespace");
pub(super) const KEYWORD: Parameter = Parameter::text("keyword", "start of the address");

pub(super) async fn create_namespace(call: &Call<'_>) -> Result<Reply, Failure> {
    create_with(call, CUSTOM_ID.read(&call.form)?).await
}

pub(super) fn has_namespace(call: &Call<'_>) -> Result<Reply, Failure> {
    call.form
        .verbatim(CUSTOM_ID.name)
        .ok_or(Refusal::Missing(CUSTOM_ID.name))?;
    let id = CUSTOM_ID.read(&call.form)?;
    let found = find(call, id.unwrap_or("public"))?;
    Ok(result::success(&(id.is_some() && found.is_some())))
}

pub(super) fn nodes(call: &Call<'_>) -> Result<Reply, Failure> {
    let start = KEYWORD.read(&call.form)?.unwrap_or("");
    Ok(result::success(&members(call, |seen| {
        seen.member.client_address.starts_with(start)
    })))
}

/// Deregisters a persistent instance. The client of an ephemeral one would register it again.
pub(super) async fn deregister(call: &Call<'_>) -> Result<Reply, Failure> {
    let (service, key) = (v2::service(&call.form)?, v2::instance_key(&call.form)?);
    if v2::EPHEMERAL.truth(&call.form)? == Some(true) {
        return Err(Refusal::Text("the console API deregisters only persistent instances".to_owned()).into());
    }
    call.naming
        .deregister_by_operator(&call.context, &service, &key, Kind::Persistent)
        .await?;
    Ok(result::ok())
}
