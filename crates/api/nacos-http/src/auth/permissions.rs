//! Handles requests about the permissions of roles.

use crate::auth::parameters::{ACTION, RESOURCE, ROLE, ROLE_ASKED};
use crate::auth::users::matcher;
use crate::pages::PageRequest;
use crate::state::Call;
use muster_auth::Grant;
use muster_http::accounts::request;
use muster_http::failure::Failure;
use muster_wire::v3::Page;
use muster_wire::{Form, Refusal};
use schemars::JsonSchema;
use serde::Serialize;

fn grant(form: &Form<'_>) -> Result<Grant, Refusal> {
    Ok(Grant {
        role: ROLE.value(form)?.to_owned(),
        resource: RESOURCE.value(form)?.to_owned(),
        action: ACTION.value(form)?.to_owned(),
    })
}

pub(super) async fn add(call: &Call<'_>) -> Result<&'static str, Failure> {
    let grant = grant(&call.form)?;
    call.auth.add_permission(&request(call).await?, &grant).await?;
    Ok("add permission ok!")
}

pub(super) async fn remove(call: &Call<'_>) -> Result<&'static str, Failure> {
    let grant = grant(&call.form)?;
    call.auth.remove_permission(&request(call).await?, &grant).await?;
    Ok("delete permission ok!")
}

/// Answers whether a role already has a permission.
pub(super) async fn exists(call: &Call<'_>) -> Result<bool, Failure> {
    let grant = grant(&call.form)?;
    Ok(call.auth.grants(&request(call).await?)?.contains(&grant))
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Permission {
    action: String,
    resource: String,
    role: String,
}

pub(super) async fn list(call: &Call<'_>) -> Result<Page<Permission>, Failure> {
    let page = PageRequest::read(call)?;
    let wanted = matcher(&call.form, ROLE_ASKED.read(&call.form)?)?;
    let grants = call.auth.grants(&request(call).await?)?.into_iter();
    let found: Vec<_> = grants.filter(|grant| wanted(&grant.role)).collect();
    crate::pages::check(call, found.len())?;
    let total = found.len();
    let rows = page.of(found.into_iter());
    let rows = rows.map(|Grant { role, resource, action }| Permission { action, resource, role });
    Ok(page.answer(total, rows.collect()))
}
