//! Handles requests about OAuth2 clients.

use super::parameters::{
    AUDIENCE, CLIENT_ID, ENDS_OTHERS, GRANT_TYPE_LIST, KEYS, OPAQUE, PUBLIC_CLIENT, REDIRECT_URIS, REFRESH_SECONDS,
    ROLES, ROTATES_REFRESH, SCOPE, TOKEN_SECONDS,
};
use muster_auth::{OAuthClient, OAuthClientEdit};
use muster_http::accounts::request;
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_wire::{Form, Parameter, Refusal};
use serde_json::{Value, json};

pub(super) async fn list(call: &Call<'_>) -> Result<Value, Failure> {
    let clients = call.auth()?.clients(&request(call).await?)?;
    Ok(json!({ "clients": clients.iter().map(row).collect::<Vec<_>>() }))
}

fn row(client: &OAuthClient) -> Value {
    json!({
        "client_id": client.id,
        "roles": client.roles,
        "scope": client.scopes.join(" "),
        "audience": client.audiences.join(" "),
        "token_seconds": client.token_ttl.as_secs(),
        "grant_types": client.grant_types,
        "redirect_uris": client.redirect_uris,
        "public": client.is_public,
        "opaque": client.is_opaque,
        "refresh_seconds": client.refresh_ttl.as_secs(),
        "rotates_refresh": client.rotates_refresh,
        "jwks": client.keys,
    })
}

fn edit(form: &Form<'_>) -> Result<OAuthClientEdit, Refusal> {
    let split = |text: &str, by: char| -> Vec<String> {
        let parts = text.split(by).map(str::trim).filter(|part| !part.is_empty());
        parts.map(str::to_owned).collect()
    };
    let words = |parameter: &Parameter| parameter.read(form).map(|text| text.map(|text| split(text, ' ')));
    // A negative number is refused, as 0 is.
    let seconds = |parameter: &Parameter| {
        let given = parameter.int(form)?;
        Ok::<_, Refusal>(given.map(|seconds| u64::try_from(seconds).unwrap_or(0)))
    };
    Ok(OAuthClientEdit {
        // An empty value takes all roles away.
        roles: form.verbatim(ROLES.name).map(|roles| split(roles, ',')),
        scopes: words(&SCOPE)?,
        audiences: words(&AUDIENCE)?,
        token_seconds: seconds(&TOKEN_SECONDS)?,
        grant_types: words(&GRANT_TYPE_LIST)?,
        redirect_uris: words(&REDIRECT_URIS)?,
        is_opaque: OPAQUE.truth(form)?,
        refresh_seconds: seconds(&REFRESH_SECONDS)?,
        rotates_refresh: ROTATES_REFRESH.truth(form)?,
        // As with the roles.
        keys: form.verbatim(KEYS.name).map(|keys| keys.trim().to_owned()),
    })
}

pub(super) async fn create(call: &Call<'_>) -> Result<Value, Failure> {
    let (id, edit) = (CLIENT_ID.value(&call.form)?, edit(&call.form)?);
    let is_public = PUBLIC_CLIENT.truth(&call.form)?.unwrap_or(false);
    let sender = request(call).await?;
    let secret = call.auth()?.create_client(&sender, id, is_public, &edit).await?;
    Ok(json!({ "client_id": id, "client_secret": secret }))
}

pub(super) async fn change(call: &Call<'_>) -> Result<Value, Failure> {
    let (id, edit) = (CLIENT_ID.value(&call.form)?, edit(&call.form)?);
    call.auth()?.edit_client(&request(call).await?, id, &edit).await?;
    Ok(json!({ "ok": true }))
}

pub(super) async fn create_secret(call: &Call<'_>) -> Result<Value, Failure> {
    let id = CLIENT_ID.value(&call.form)?;
    let ends_others = ENDS_OTHERS.truth(&call.form)?.unwrap_or(false);
    let sender = request(call).await?;
    let created = call.auth()?.create_client_secret(&sender, id, ends_others).await;
    Ok(json!({ "client_id": id, "client_secret": created? }))
}

pub(super) async fn delete(call: &Call<'_>) -> Result<Value, Failure> {
    let id = CLIENT_ID.value(&call.form)?;
    call.auth()?.delete_client(&request(call).await?, id).await?;
    Ok(json!({ "ok": true }))
}
