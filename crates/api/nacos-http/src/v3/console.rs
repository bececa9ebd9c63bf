//! The calls of Nacos 3's console that differ from those of its admin API.

use crate::result;
use crate::state::Call;
use crate::v1::cluster::members;
use crate::v1::namespaces::find;
use crate::v2::namespaces::create_with;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_wire::Parameter;

pub(super) const CUSTOM_ID: Parameter = Parameter::text("customNamespaceId", "id of the namespace");
pub(super) const KEYWORD: Parameter = Parameter::text("keyword", "start of the address");

pub(super) async fn create_namespace(call: &Call<'_>) -> Result<Reply, Failure> {
    create_with(call, CUSTOM_ID.read(&call.form)?).await
}

pub(super) fn has_namespace(call: &Call<'_>) -> Result<Reply, Failure> {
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
