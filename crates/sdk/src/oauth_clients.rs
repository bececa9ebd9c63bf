//! Requests that manage OAuth2 clients.

use crate::answers::{OAuthClient, OAuthSecret};
use crate::client::Client;
use crate::error::Error;
use crate::servers::Repeat;
use hyper::Method;
use muster_admin_model::envelopes::OAuthClients;

const CLIENTS: &str = "/v3/admin/muster/access/clients";
const SECRET: &str = "/v3/admin/muster/access/client-secret";

/// The settings of an OAuth2 client. What is `None` stays as it is; a new client gets the defaults of the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OAuthClientSettings {
    /// The names of its roles.
    pub roles: Option<Vec<String>>,
    /// What its tokens can be limited to: `read`, `write`, `admin`, `trust`, or words of other servers.
    pub scopes: Option<Vec<String>>,
    /// The servers that its tokens are for. The cluster itself is `muster`.
    pub audiences: Option<Vec<String>>,
    /// How long its tokens are valid, in seconds.
    pub token_seconds: Option<u32>,
    /// How it may get tokens: `client_credentials`, `authorization_code`, `refresh_token`.
    pub grant_types: Option<Vec<String>>,
    /// Where users go after they have logged in.
    pub redirect_uris: Option<Vec<String>>,
    /// Whether its access tokens are stored, and not JSON Web Tokens.
    pub opaque: Option<bool>,
    /// How long its refresh tokens are valid, in seconds.
    pub refresh_seconds: Option<u32>,
    /// Whether each refresh token can be used once.
    pub rotates_refresh: Option<bool>,
    /// Its public keys, as a JSON Web Key Set. A new client with keys has no secret. An empty text removes the keys.
    pub keys: Option<String>,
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
        ];
        let settings = settings.into_iter().filter_map(|(name, value)| Some((name, value?)));
        [("client_id", id.to_owned())].into_iter().chain(settings).collect()
    }
}

impl Client {
    /// Returns all OAuth2 clients.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn oauth_clients(&self) -> Result<Vec<OAuthClient>, Error> {
        Ok(self.get(CLIENTS, &[]).await?.json::<OAuthClients>()?.clients)
    }

    /// Registers an OAuth2 client. Returns its secret, which the server does not tell again. A `public` client and one with keys have none.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn create_oauth_client(
        &self,
        id: &str,
        public: bool,
        settings: &OAuthClientSettings,
    ) -> Result<OAuthSecret, Error> {
        let parameters = [settings.parameters(id), vec![("public", public.to_string())]].concat();
        let created = self.call(Method::POST, CLIENTS, &parameters, Repeat::IfNotDone);
        created.await?.json()
    }

    /// Changes the settings of an OAuth2 client.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn update_oauth_client(&self, id: &str, settings: &OAuthClientSettings) -> Result<(), Error> {
        let parameters = settings.parameters(id);
        let updated = self.call(Method::PUT, CLIENTS, &parameters, Repeat::Harmless);
        updated.await.map(drop)
    }

    /// Creates a new secret for an OAuth2 client. The one before stays valid, unless the new one `ends_others`: then all tokens of the
    /// client end, too.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn create_oauth_secret(&self, id: &str, ends_others: bool) -> Result<OAuthSecret, Error> {
        let parameters = [("client_id", id.to_owned()), ("ends_others", ends_others.to_string())];
        let created = self.call(Method::POST, SECRET, &parameters, Repeat::IfNotDone);
        created.await?.json()
    }

    /// Deletes an OAuth2 client. All its tokens end. Does nothing if it does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn delete_oauth_client(&self, id: &str) -> Result<(), Error> {
        let parameters = [("client_id", id.to_owned())];
        let deleted = self.call(Method::DELETE, CLIENTS, &parameters, Repeat::Harmless);
        deleted.await.map(drop)
    }
}
