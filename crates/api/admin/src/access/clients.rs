//! Handles requests about OAuth2 clients.

use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::answers::{self, OAuthSecret};
use muster_admin_model::envelopes::{DONE, Done, OAuthClients};
use muster_auth::{ChosenSecret, OAuthClient, OAuthClientEdit};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_wire::{Form, Refusal};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
pub(super) struct Id {
    /// id of the OAuth2 client: letters, digits and . _ ~ -
    client_id: String,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Settings {
    /// names of roles, separated by commas
    roles: Option<String>,
    /// what its tokens can be limited to, separated by spaces: read, write, admin, trust, and words of other servers
    scope: Option<String>,
    /// the servers that its tokens are for, separated by spaces; muster is this cluster
    audience: Option<String>,
    /// how long its tokens are valid
    token_seconds: Option<i32>,
    /// how it may get tokens, separated by spaces: client_credentials, authorization_code, refresh_token
    grant_types: Option<String>,
    /// the addresses that users go back to after they have logged in, separated by spaces
    redirect_uris: Option<String>,
    /// whether its access tokens are stored, and not JSON Web Tokens
    opaque: Option<bool>,
    /// how long its refresh tokens are valid
    refresh_seconds: Option<i32>,
    /// whether each refresh token can be used once, as those of public clients
    rotates_refresh: Option<bool>,
    /// its public keys, as a JSON Web Key Set; a new client with keys has no secret
    #[schemars(extend("contentMediaType" = "application/json"))]
    jwks: Option<String>,
    /// names that other servers are told beside its roles, separated by commas; they allow nothing here
    authorities: Option<String>,
    /// whether it may ask for any scope of other servers
    any_scope: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Secret {
    /// a secret that the client has already; send it in the form
    client_secret: Option<String>,
    /// in place of it, its hash from another server: bcrypt or argon2id
    client_secret_hash: Option<String>,
}

impl Secret {
    fn chosen(self, form: &Form<'_>) -> Result<Option<ChosenSecret>, Refusal> {
        let is_sent = |name| form.verbatim(name).is_some();
        match (self.client_secret, self.client_secret_hash) {
            (Some(secret), None) => Ok(Some(ChosenSecret::Plain(secret))),
            (None, Some(hash)) => Ok(Some(ChosenSecret::Hash(hash))),
            // A blank one is a mistake, such as a variable that is not set.
            (None, None) if !is_sent("client_secret") && !is_sent("client_secret_hash") => Ok(None),
            _ => Err(Refusal::Text(
                "send either client_secret or client_secret_hash, and not blank".to_owned(),
            )),
        }
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct NewClient {
    /// whether it has no secret, because others could read it
    #[serde(default)]
    public: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct NewSecret {
    /// whether all other secrets and all tokens of the client end
    #[serde(default)]
    ends_others: bool,
}

pub(super) async fn list(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<OAuthClients>, Failure> {
    let clients = admin.auth.clients(&caller.account_request(&admin.auth).await?)?;
    let clients = clients.into_iter().map(row).collect();
    Ok(Json(OAuthClients { clients }))
}

fn row(client: OAuthClient) -> answers::OAuthClient {
    answers::OAuthClient {
        client_id: client.id,
        roles: client.roles,
        scope: client.scopes.join(" "),
        audience: client.audiences.join(" "),
        token_seconds: client.token_ttl.as_secs(),
        grant_types: client.grant_types,
        redirect_uris: client.redirect_uris,
        public: client.is_public,
        opaque: client.is_opaque,
        refresh_seconds: client.refresh_ttl.as_secs(),
        rotates_refresh: client.rotates_refresh,
        jwks: client.keys,
        authorities: client.authorities,
        any_scope: client.any_scope,
    }
}

fn edit(settings: Settings, secret: Option<ChosenSecret>, form: &Form<'_>) -> OAuthClientEdit {
    let split = |text: &str, by: char| -> Vec<String> {
        let parts = text.split(by).map(str::trim).filter(|part| !part.is_empty());
        parts.map(str::to_owned).collect()
    };
    let words = |text: Option<String>| text.map(|text| split(&text, ' '));
    // A negative number is refused, as 0 is.
    let seconds = |given: Option<i32>| given.map(|seconds| u64::try_from(seconds).unwrap_or(0));
    // An empty value takes all roles, authorities or keys away.
    let or_empty = |text: Option<String>, name| text.or_else(|| form.verbatim(name).map(|_| String::new()));
    OAuthClientEdit {
        roles: or_empty(settings.roles, "roles").map(|roles| split(&roles, ',')),
        scopes: words(settings.scope),
        audiences: words(settings.audience),
        token_seconds: seconds(settings.token_seconds),
        grant_types: words(settings.grant_types),
        redirect_uris: words(settings.redirect_uris),
        is_opaque: settings.opaque,
        refresh_seconds: seconds(settings.refresh_seconds),
        rotates_refresh: settings.rotates_refresh,
        keys: or_empty(settings.jwks, "jwks").map(|keys| keys.trim().to_owned()),
        authorities: or_empty(settings.authorities, "authorities").map(|names| split(&names, ',')),
        any_scope: settings.any_scope,
        secret,
    }
}

pub(super) async fn create(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    Params(Id { client_id }): Params<Id>,
    Params(settings): Params<Settings>,
    Params(secret): Params<Secret>,
    Params(new): Params<NewClient>,
) -> Result<Json<OAuthSecret>, Failure> {
    let (sender, edit) = (
        caller.account_request(&admin.auth).await?,
        edit(settings, secret.chosen(&form)?, &form),
    );
    let client_secret = admin.auth.create_client(&sender, &client_id, new.public, &edit).await?;
    Ok(Json(OAuthSecret {
        client_id,
        client_secret,
    }))
}

pub(super) async fn change(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    Params(Id { client_id }): Params<Id>,
    Params(settings): Params<Settings>,
    Params(secret): Params<Secret>,
) -> Result<Json<Done>, Failure> {
    let (sender, edit) = (
        caller.account_request(&admin.auth).await?,
        edit(settings, secret.chosen(&form)?, &form),
    );
    admin.auth.edit_client(&sender, &client_id, &edit).await?;
    Ok(Json(DONE))
}

pub(super) async fn create_secret(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    Params(Id { client_id }): Params<Id>,
    Params(secret): Params<Secret>,
    Params(new): Params<NewSecret>,
) -> Result<Json<OAuthSecret>, Failure> {
    let (auth, sender) = (&admin.auth, caller.account_request(&admin.auth).await?);
    let client_secret = match secret.chosen(&form)? {
        Some(chosen) => {
            auth.add_client_secret(&sender, &client_id, &chosen, new.ends_others)
                .await?;
            None
        }
        None => Some(auth.create_client_secret(&sender, &client_id, new.ends_others).await?),
    };
    Ok(Json(OAuthSecret {
        client_id,
        client_secret,
    }))
}

pub(super) async fn delete(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Id { client_id }): Params<Id>,
) -> Result<Json<Done>, Failure> {
    admin
        .auth
        .delete_client(&caller.account_request(&admin.auth).await?, &client_id)
        .await?;
    Ok(Json(DONE))
}
