//! Requests that manage OAuth2 clients.

use crate::answers::{OAuthClient, OAuthSecret};
use crate::client::Client;
use crate::error::Error;
use crate::servers::{Answer, Repeat};
use hyper::Method;
use muster_admin_model::envelopes::OAuthClients;
use std::fmt;

const CLIENTS: &str = "/v3/admin/muster/access/clients";
const SECRET: &str = "/v3/admin/muster/access/client-secret";

/// The settings of an OAuth2 client. A field that is `None` keeps its value, or gets the server's default in a new client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OAuthClientSettings {
    /// The names of its roles.
    pub roles: Option<Vec<String>>,
    /// The scopes that the client may request: `read`, `write`, `admin`, `trust`, or scopes that other servers define.
    pub scopes: Option<Vec<String>>,
    /// The servers that its tokens are for. The cluster itself is `muster`.
    pub audiences: Option<Vec<String>>,
    /// How long its tokens are valid, in seconds.
    pub token_seconds: Option<u32>,
    /// How it may get tokens: `client_credentials`, `authorization_code`, `refresh_token`.
    pub grant_types: Option<Vec<String>>,
    /// The URIs to which users may be redirected after they have logged in.
    pub redirect_uris: Option<Vec<String>>,
    /// Whether its access tokens are opaque tokens that the server stores, instead of JSON Web Tokens.
    pub opaque: Option<bool>,
    /// How long its refresh tokens are valid, in seconds.
    pub refresh_seconds: Option<u32>,
    /// Whether refresh tokens are rotated, so that each can be used only once.
    pub rotates_refresh: Option<bool>,
    /// Its public keys, as a JSON Web Key Set. A new client with keys has no secret. An empty text removes the keys.
    pub keys: Option<String>,
    /// Its only secret, in place of one that the server creates. It replaces all other secrets, and the client's tokens stay valid.
    pub secret: Option<ChosenSecret>,
    /// Authorities that are reported to other servers in addition to the client's roles. They grant no permission in the cluster.
    pub authorities: Option<Vec<String>>,
    /// Whether it may ask for any scope of other servers.
    pub any_scope: Option<bool>,
}

impl OAuthClientSettings {
    fn parameters(&self, id: &str) -> Vec<(&'static str, String)> {
        let joined = |words: &Option<Vec<String>>, by: &str| words.as_ref().map(|words| words.join(by));
        let settings = [
            ("roles", joined(&self.roles, ",")),
            ("scope", joined(&self.scopes, " ")),
            ("audience", joined(&self.audiences, " ")),
            ("token_seconds", self.token_seconds.map(|seconds| seconds.to_string())),
            ("grant_types", joined(&self.grant_types, " ")),
            ("redirect_uris", joined(&self.redirect_uris, " ")),
            ("opaque", self.opaque.map(|flag| flag.to_string())),
            (
                "refresh_seconds",
                self.refresh_seconds.map(|seconds| seconds.to_string()),
            ),
            ("rotates_refresh", self.rotates_refresh.map(|flag| flag.to_string())),
            ("jwks", self.keys.clone()),
            ("authorities", joined(&self.authorities, ",")),
            ("any_scope", self.any_scope.map(|flag| flag.to_string())),
        ];
        let settings = settings.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let secret = self.secret.as_ref().map(ChosenSecret::parameter);
        [("client_id", id.to_owned())]
            .into_iter()
            .chain(settings)
            .chain(secret)
            .collect()
    }
}

/// A secret that an OAuth2 client has already. The server stores a slow hash of it. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChosenSecret {
    /// The secret itself.
    Plain(String),
    /// A hash that another server has stored: bcrypt or argon2id.
    Hash(String),
}

impl ChosenSecret {
    fn parameter(&self) -> (&'static str, String) {
        match self {
            Self::Plain(secret) => ("client_secret", secret.clone()),
            Self::Hash(hash) => ("client_secret_hash", hash.clone()),
        }
    }
}

impl fmt::Debug for ChosenSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ChosenSecret(…)")
    }
}

impl Client {
    /// Returns all OAuth2 clients with all their settings.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn oauth_clients(&self) -> Result<Vec<OAuthClient>, Error> {
        Ok(self.get(CLIENTS, &[]).await?.json::<OAuthClients>()?.clients)
    }

    /// Registers an OAuth2 client, and returns its secret. The secret cannot be read again later. Returns no secret for a `public` client, and if
    /// the settings have keys or a chosen secret.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn create_oauth_client(
        &self,
        id: &str,
        public: bool,
        settings: &OAuthClientSettings,
    ) -> Result<OAuthSecret, Error> {
        let mut parameters = settings.parameters(id);
        parameters.push(("public", public.to_string()));
        self.send_form(Method::POST, CLIENTS, &parameters).await?.json()
    }

    /// Changes the settings of an OAuth2 client.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn update_oauth_client(&self, id: &str, settings: &OAuthClientSettings) -> Result<(), Error> {
        let parameters = settings.parameters(id);
        self.send_form(Method::PUT, CLIENTS, &parameters).await.map(drop)
    }

    /// Creates a new secret for an OAuth2 client. The previous secret stays valid. If `ends_others` is true, the previous secret and all
    /// tokens of the client are revoked instead.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn create_oauth_secret(&self, id: &str, ends_others: bool) -> Result<OAuthSecret, Error> {
        let parameters = [("client_id", id.to_owned()), ("ends_others", ends_others.to_string())];
        let created = self.call(Method::POST, SECRET, &parameters, Repeat::IfNotDone);
        created.await?.json()
    }

    /// As [`Client::create_oauth_secret`], with a secret that the caller has chosen.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn add_oauth_secret(&self, id: &str, secret: &ChosenSecret, ends_others: bool) -> Result<(), Error> {
        let parameters = [
            ("client_id", id.to_owned()),
            ("ends_others", ends_others.to_string()),
            secret.parameter(),
        ];
        self.send_form(Method::POST, SECRET, &parameters).await.map(drop)
    }

    /// Sends all parameters in the body, because proxies log the query.
    async fn send_form(&self, method: Method, path: &str, parameters: &[(&str, String)]) -> Result<Answer, Error> {
        let form: Vec<_> = parameters.iter().map(|(name, value)| (*name, value.as_str())).collect();
        self.send_secrets(method, path, &form).await
    }

    /// Deletes an OAuth2 client, and revokes all its tokens. Does nothing if the client does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn delete_oauth_client(&self, id: &str) -> Result<(), Error> {
        let parameters = [("client_id", id.to_owned())];
        let deleted = self.call(Method::DELETE, CLIENTS, &parameters, Repeat::Harmless);
        deleted.await.map(drop)
    }
}
