//! Handles requests about the roles of users.

use crate::auth::parameters::{ROLE, ROLE_ASKED, USERNAME, USERNAME_ASKED};
use crate::auth::users::matcher;
use crate::pages::PageRequest;
use crate::state::Call;
use muster_http::accounts::request;
use muster_http::failure::Failure;
use muster_wire::v3::Page;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;

pub(super) async fn add(call: &Call<'_>) -> Result<&'static str, Failure> {
    let (role, user) = (ROLE.value(&call.form)?, USERNAME.value(&call.form)?);
    call.auth.add_role(&request(call).await?, role, user).await?;
    Ok("add role ok!")
}

/// Takes a role from a user, or from all users if none is sent.
pub(super) async fn remove(call: &Call<'_>) -> Result<String, Failure> {
    let (role, user) = (ROLE.value(&call.form)?, USERNAME_ASKED.read(&call.form)?);
    call.auth.remove_role(&request(call).await?, role, user).await?;
    Ok(format!("delete role of user {} ok!", user.unwrap_or("")))
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Role {
    role: String,
    username: String,
}

/// Lists each role of each user as a row.
pub(super) async fn list(call: &Call<'_>) -> Result<Page<Role>, Failure> {
    let form = &call.form;
    let page = PageRequest::read(call)?;
    let wanted_user = matcher(form, USERNAME_ASKED.read(form)?)?;
    let wanted_role = matcher(form, ROLE_ASKED.read(form)?)?;
    let users = call.auth.users(&request(call).await?)?;
    let rows: Vec<_> = users
        .iter()
        .filter(|user| wanted_user(&user.name))
        .flat_map(|user| user.roles.iter().map(move |role| (role, &user.name)))
        .filter(|(role, _)| wanted_role(role))
        .collect();
    crate::pages::check(call, rows.len())?;
    let shown = page.of(rows.iter()).map(|(role, user)| Role {
        role: role.to_string(),
        username: user.to_string(),
    });
    Ok(page.answer(rows.len(), shown.collect()))
}

/// Lists the names that contain a text.
pub(super) async fn search(call: &Call<'_>) -> Result<BTreeSet<String>, Failure> {
    let fragment = ROLE.value(&call.form)?;
    let users = call.auth.users(&request(call).await?)?.into_iter();
    Ok(users
        .flat_map(|user| user.roles)
        .filter(|role| role.contains(fragment))
        .collect())
}
