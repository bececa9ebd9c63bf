//! Handles requests about users.

use crate::auth::parameters::{
    BOOTSTRAP_TOKEN, END_LOGINS, FIRST_PASSWORD, NAME_FRAGMENT, NEW_PASSWORD, OLD_PASSWORD, PASSWORD, SEARCH, USERNAME,
    USERNAME_ASKED,
};
use crate::pages::PageRequest;
use crate::state::Call;
use muster_auth::{Credentials, FIRST_ADMIN, OldLogins, Request};
use muster_http::accounts::request;
use muster_http::failure::Failure;
use muster_model::Caller;
use muster_wire::Form;
use muster_wire::v3::Page;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;

pub(super) async fn create(call: &Call<'_>) -> Result<&'static str, Failure> {
    let (name, password) = (USERNAME.value(&call.form)?, PASSWORD.value(&call.form)?);
    call.auth.create_user(&request(call).await?, name, password).await?;
    Ok("create user ok!")
}

pub(super) async fn set_password(call: &Call<'_>) -> Result<&'static str, Failure> {
    let (name, password) = (USERNAME.value(&call.form)?, NEW_PASSWORD.value(&call.form)?);
    let old_logins = match END_LOGINS.truth(&call.form)? {
        Some(true) => OldLogins::End,
        Some(false) | None => OldLogins::EndIfChanged,
    };
    call.auth
        .change_password(&request(call).await?, name, password, old_logins)
        .await?;
    Ok("update user ok!")
}

/// Changes the password of the sender, which also sends the old one.
pub(super) async fn change_own_password(call: &Call<'_>) -> Result<&'static str, Failure> {
    let (old, new) = (OLD_PASSWORD.value(&call.form)?, NEW_PASSWORD.value(&call.form)?);
    let sender = request(call).await?;
    let user = sender.caller.principal.user().unwrap_or_default();
    let old = Credentials::Password { user, password: old };
    let with_password = Request {
        caller: call.auth.identify(old, sender.source, sender.deadline).await?,
        ..sender.clone()
    };
    call.auth
        .change_password(&with_password, user, new, OldLogins::EndIfChanged)
        .await?;
    Ok("update password ok!")
}

pub(super) async fn delete(call: &Call<'_>) -> Result<&'static str, Failure> {
    let name = USERNAME.value(&call.form)?;
    call.auth.delete_user(&request(call).await?, name).await?;
    Ok("delete user ok!")
}

pub(super) async fn create_first_admin(call: &Call<'_>) -> Result<Value, Failure> {
    let password = FIRST_PASSWORD.read(&call.form)?;
    let token = BOOTSTRAP_TOKEN.read(&call.form)?;
    // A client may still send a token that no longer counts.
    let sender = Request {
        caller: Arc::new(Caller::anonymous()),
        source: call.peer.ip(),
        deadline: call.context.deadline,
    };
    let created = call.auth.create_first_admin(&sender, password, token);
    Ok(json!({ "username": FIRST_ADMIN, "password": created.await? }))
}

#[derive(Serialize, JsonSchema)]
pub(super) struct User {
    /// Only for a person of the LDAP directory: the further roles from groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    ldap_roles: Option<Vec<String>>,
    /// Always empty.
    password: &'static str,
    roles: Vec<String>,
    username: String,
}

/// Lists users. Unlike Nacos's, the rows have no password hashes.
pub(super) async fn list(call: &Call<'_>) -> Result<Page<User>, Failure> {
    let page = PageRequest::read(call)?;
    let wanted = matcher(&call.form, USERNAME_ASKED.read(&call.form)?)?;
    let users = call.auth.users(&request(call).await?)?.into_iter();
    let found: Vec<_> = users.filter(|user| wanted(&user.name)).collect();
    let total = found.len();
    crate::pages::check(call, total)?;
    let rows = page.of(found.into_iter());
    let rows = rows.map(|user| User {
        ldap_roles: user.ldap_roles,
        password: "",
        roles: user.roles,
        username: user.name,
    });
    Ok(page.answer(total, rows.collect()))
}

/// Lists the names that contain a text.
pub(super) async fn search(call: &Call<'_>) -> Result<Vec<String>, Failure> {
    let fragment = NAME_FRAGMENT.value(&call.form)?;
    let users = call.auth.users(&request(call).await?)?.into_iter();
    Ok(users
        .map(|user| user.name)
        .filter(|name| name.contains(fragment))
        .collect())
}

/// Returns what a name must be: equal to `asked`, or with `search=blur` contain its parts between stars. Nothing asked fits all names.
pub(super) fn matcher(form: &Form<'_>, asked: Option<&str>) -> Result<impl Fn(&str) -> bool, Failure> {
    let is_fuzzy = SEARCH.value(form)?.eq_ignore_ascii_case("blur");
    let asked = asked.unwrap_or("").to_owned();
    Ok(move |name: &str| {
        if asked.is_empty() {
            return true;
        }
        if !is_fuzzy {
            return name == asked;
        }
        let mut rest = name;
        asked.split('*').all(|part| match rest.split_once(part) {
            Some((_, behind)) => {
                rest = behind;
                true
            }
            None => false,
        })
    })
}
