//! OAuth2 clients: services and applications that get tokens with an id and a secret.

use crate::AccountError;
use crate::accounts::{Accounts, ROLES_PER_USER_MAX, check_name, check_room, full};
use crate::assertion::is_key_set;
use crate::expiring::ExpiringTable;
use crate::grant_types::{AUTHORIZATION_CODE, CLIENT_CREDENTIALS, GRANT_TYPES, REFRESH_TOKEN};
use crate::records::{CLIENTS, ClientRecord, REVOKED_TOKENS, RevokedTokenRecord, client_key};
use crate::redirects;
use crate::table::{self, Draft};
use std::fmt;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

const CLIENTS_MAX: usize = 10_000;
const ID_BYTES_MAX: usize = 200;
/// Maximum size of the scopes of a client in its tokens, in bytes. Its audiences have the same limit.
pub(crate) const WORDS_BYTES_MAX: usize = 1_000;
/// The bytes that a word takes in a JSON list besides its text: two quotes and a comma.
const WORD_BYTES_MORE: usize = 3;
/// A new secret is valid together with the one before, so that a service can change over without a pause.
const SECRETS_MAX: usize = 2;
/// How long the tokens of a client can be valid, in seconds.
pub(crate) const TOKEN_SECONDS: RangeInclusive<u64> = 1..=86_400;
/// How long a refresh token of a client can be valid, in seconds.
const REFRESH_SECONDS: RangeInclusive<u64> = 1..=31_536_000;
const REDIRECT_URIS_MAX: usize = 10;
const REVOKED_PER_CLIENT_MAX: usize = 1_000;
/// Revoked tokens are kept until they would have expired.
const REVOKED: ExpiringTable<RevokedTokenRecord> = ExpiringTable {
    prefix: REVOKED_TOKENS,
    max: 100_000,
    what: "revoked tokens",
    expires: RevokedTokenRecord::needed_until,
};

/// The audience of the tokens that this cluster accepts.
pub(crate) const AUDIENCE: &str = "muster";
/// The scopes of new clients.
const SCOPES: [&str; 2] = ["read", "write"];
/// How long the tokens of new clients are valid, in seconds.
const TOKEN_SECONDS_DEFAULT: u64 = 3_600;
/// 30 days, Spring's default.
const REFRESH_SECONDS_DEFAULT: u64 = 2_592_000;

/// An OAuth2 client, as administrators see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OAuthClient {
    pub id: String,
    pub roles: Vec<String>,
    /// What its tokens can be limited to.
    pub scopes: Vec<String>,
    /// The servers that its tokens are for. This cluster is called `muster`.
    pub audiences: Vec<String>,
    /// How long its access tokens are valid.
    pub token_ttl: Duration,
    /// How it may get tokens: some of [`GRANT_TYPES`].
    pub grant_types: Vec<String>,
    /// Where users go after they have logged in.
    pub redirect_uris: Vec<String>,
    /// It has no secret, because it runs where others could read it.
    pub is_public: bool,
    /// Its access tokens are stored, and not JSON Web Tokens.
    pub is_opaque: bool,
    pub refresh_ttl: Duration,
    /// Each refresh token can be used once.
    pub rotates_refresh: bool,
    /// Its public keys, as a JSON Web Key Set. Empty: it has none.
    pub keys: String,
    /// Names that other servers are told beside its roles. They allow nothing here.
    pub authorities: Vec<String>,
    /// It may ask for any scope that means nothing to this cluster.
    pub any_scope: bool,
}

/// A secret that an OAuth2 client has already. It never appears in logs.
#[derive(Clone, PartialEq, Eq)]
pub enum ChosenSecret {
    Plain(String),
    /// A hash that another server has stored: bcrypt or argon2id.
    Hash(String),
}

impl fmt::Debug for ChosenSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ChosenSecret(…)")
    }
}

/// Changes of an OAuth2 client. What is `None` stays as it is; a new client gets the defaults.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OAuthClientEdit {
    pub roles: Option<Vec<String>>,
    pub scopes: Option<Vec<String>>,
    pub audiences: Option<Vec<String>>,
    /// In seconds.
    pub token_seconds: Option<u64>,
    /// A new client has [`AUTHORIZATION_CODE`] and [`REFRESH_TOKEN`] if it has an address for users, else [`CLIENT_CREDENTIALS`].
    pub grant_types: Option<Vec<String>>,
    pub redirect_uris: Option<Vec<String>>,
    pub is_opaque: Option<bool>,
    /// In seconds.
    pub refresh_seconds: Option<u64>,
    pub rotates_refresh: Option<bool>,
    /// A new client with keys has no secret.
    pub keys: Option<String>,
    pub authorities: Option<Vec<String>>,
    pub any_scope: Option<bool>,
    /// Replaces all secrets. The tokens of the client stay valid.
    pub secret: Option<ChosenSecret>,
}

impl OAuthClientEdit {
    pub(crate) fn has_keys(&self) -> bool {
        self.keys.as_ref().is_some_and(|keys| !keys.is_empty())
    }

    pub(crate) fn check(&self) -> Result<(), AccountError> {
        check_names(self.roles.as_deref(), "role", "roles of a client")?;
        check_names(
            self.authorities.as_deref(),
            "role or authority",
            "authorities of a client",
        )?;
        check_words(self.scopes.as_deref())?;
        check_words(self.audiences.as_deref())?;
        check_lifetime(self.token_seconds, TOKEN_SECONDS)?;
        check_lifetime(self.refresh_seconds, REFRESH_SECONDS)?;

        let keys = self.keys.as_deref().unwrap_or_default();
        if !keys.is_empty() && !is_key_set(keys) {
            return Err(AccountError::BadKeys);
        }
        let grant_types = self.grant_types.as_deref().unwrap_or_default();
        if let Some(unknown) = grant_types.iter().find(|name| !GRANT_TYPES.contains(&name.as_str())) {
            return Err(AccountError::BadGrantType(unknown.clone()));
        }
        let redirect_uris = self.redirect_uris.as_deref().unwrap_or_default();
        if redirect_uris.len() > REDIRECT_URIS_MAX {
            return Err(full("addresses of a client", REDIRECT_URIS_MAX));
        }
        match redirect_uris.iter().find(|uri| !redirects::is_safe(uri)) {
            Some(uri) => Err(AccountError::BadRedirectUri(uri.clone())),
            None => Ok(()),
        }
    }

    fn apply(&self, secret_hash: Option<&str>, client: &mut ClientRecord) {
        if let Some(hash) = secret_hash {
            client.secrets = vec![hash.to_owned()];
        }
        let parts = [
            (&self.roles, &mut client.roles),
            (&self.authorities, &mut client.authorities),
            (&self.scopes, &mut client.scopes),
            (&self.audiences, &mut client.audiences),
            (&self.grant_types, &mut client.grant_types),
            (&self.redirect_uris, &mut client.redirect_uris),
        ];
        for (new, held) in parts {
            if let Some(new) = new {
                held.clone_from(new);
            }
        }
        client.token_seconds = self.token_seconds.unwrap_or(client.token_seconds);
        client.refresh_seconds = self.refresh_seconds.unwrap_or(client.refresh_seconds);
        client.any_scope = self.any_scope.unwrap_or(client.any_scope);
        client.is_opaque = self.is_opaque.unwrap_or(client.is_opaque);
        client.rotates_refresh = self.rotates_refresh.unwrap_or(client.rotates_refresh);
        if let Some(keys) = &self.keys {
            client.keys.clone_from(keys);
        }
    }
}

/// Checks roles or authorities. Errors call one of them `one`, and the list `all`.
fn check_names(names: Option<&[String]>, one: &'static str, all: &'static str) -> Result<(), AccountError> {
    let names = names.unwrap_or_default();
    names.iter().try_for_each(|name| check_name(one, name))?;
    if names.len() > ROLES_PER_USER_MAX {
        return Err(full(all, ROLES_PER_USER_MAX));
    }
    Ok(())
}

/// Checks scopes or audiences, which must fit into a token.
fn check_words(words: Option<&[String]>) -> Result<(), AccountError> {
    let Some(words) = words else {
        return Ok(());
    };
    if words.is_empty() || !words.iter().all(|word| is_word(word)) {
        return Err(AccountError::BadScope);
    }
    let bytes_in_token: usize = words.iter().map(|word| word.len() + WORD_BYTES_MORE).sum();
    if bytes_in_token > WORDS_BYTES_MAX {
        return Err(full("bytes of scopes or audiences", WORDS_BYTES_MAX));
    }
    Ok(())
}

fn check_lifetime(seconds: Option<u64>, allowed: RangeInclusive<u64>) -> Result<(), AccountError> {
    match seconds {
        Some(seconds) if !allowed.contains(&seconds) => Err(AccountError::BadTokenSeconds {
            min: *allowed.start(),
            max: *allowed.end(),
        }),
        _ => Ok(()),
    }
}

impl ClientRecord {
    pub(crate) fn allows(&self, grant_type: &str) -> bool {
        self.grant_types.iter().any(|held| held == grant_type)
    }

    /// Whether each of its refresh tokens can be used once.
    pub(crate) fn rotates(&self) -> bool {
        self.rotates_refresh || self.is_public
    }

    /// Fails if the settings do not fit together.
    fn check(&self) -> Result<(), AccountError> {
        let needs_proof = !self.keys.is_empty() || !self.secrets.is_empty() || self.allows(CLIENT_CREDENTIALS);
        if self.is_public && needs_proof {
            return Err(AccountError::PublicClient);
        }
        if self.allows(AUTHORIZATION_CODE) && self.redirect_uris.is_empty() {
            return Err(AccountError::NoRedirectUri);
        }
        Ok(())
    }
}

/// Whether the text can be a scope (RFC 6749, 3.3).
pub(crate) fn is_word(text: &str) -> bool {
    !text.is_empty()
        && text
            .bytes()
            .all(|byte| byte.is_ascii_graphic() && !b"\"\\".contains(&byte))
}

/// An id contains only characters that need no encoding in URLs, forms and headers.
pub(crate) fn check_id(id: &str) -> Result<(), AccountError> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._~-".contains(&byte);
    let fits = (1..=ID_BYTES_MAX).contains(&id.len()) && id.bytes().all(is_plain);
    if fits { Ok(()) } else { Err(AccountError::BadClientId) }
}

fn read_client(draft: &mut Draft<'_>, id: &str) -> Result<ClientRecord, AccountError> {
    draft
        .read(&client_key(id))
        .ok_or_else(|| AccountError::ClientNotFound(id.to_owned()))
}

/// Start of the keys of the revoked tokens of a client.
fn revoked_prefix(client: &str) -> String {
    format!("{REVOKED_TOKENS}{client}/")
}

pub(crate) fn revoked_key(client: &str, token_id: &str) -> String {
    format!("{}{token_id}", revoked_prefix(client))
}

impl Accounts {
    pub(crate) fn client(&self, id: &str) -> Option<ClientRecord> {
        table::read(&self.persistent, &client_key(id))
    }

    /// Returns all OAuth2 clients, sorted by id.
    pub(crate) fn clients(&self) -> Vec<OAuthClient> {
        let records = table::list::<ClientRecord>(&self.persistent, CLIENTS).into_iter();
        let clients = records.map(|(id, record)| OAuthClient {
            id,
            roles: record.roles,
            scopes: record.scopes,
            audiences: record.audiences,
            token_ttl: Duration::from_secs(record.token_seconds),
            grant_types: record.grant_types,
            redirect_uris: record.redirect_uris,
            is_public: record.is_public,
            is_opaque: record.is_opaque,
            refresh_ttl: Duration::from_secs(record.refresh_seconds),
            rotates_refresh: record.rotates_refresh,
            keys: record.keys,
            authorities: record.authorities,
            any_scope: record.any_scope,
        });
        clients.collect()
    }

    /// Registers a client whose id and settings are checked.
    pub(crate) async fn create_client(
        &self,
        id: &str,
        is_public: bool,
        edit: &OAuthClientEdit,
        secret_hash: Option<&str>,
        now_ms: u64,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            if draft.read::<ClientRecord>(&client_key(id)).is_some() {
                return Err(AccountError::ClientExists(id.to_owned()));
            }
            check_room(draft.persistent, CLIENTS, 1, "OAuth2 clients", CLIENTS_MAX)?;
            let has_users = edit.redirect_uris.as_ref().is_some_and(|uris| !uris.is_empty());
            let grant_types = match has_users {
                true => &[AUTHORIZATION_CODE, REFRESH_TOKEN][..],
                false => &[CLIENT_CREDENTIALS],
            };
            let mut client = ClientRecord {
                is_public,
                grant_types: grant_types.iter().map(|name| (*name).to_owned()).collect(),
                refresh_seconds: REFRESH_SECONDS_DEFAULT,
                roles: Vec::new(),
                scopes: SCOPES.map(str::to_owned).to_vec(),
                audiences: vec![AUDIENCE.to_owned()],
                token_seconds: TOKEN_SECONDS_DEFAULT,
                epoch: now_ms,
                ..ClientRecord::default()
            };
            edit.apply(secret_hash, &mut client);
            client.check()?;
            draft.put(client_key(id), &client);
            Ok(())
        })
        .await
    }

    pub(crate) async fn edit_client(
        &self,
        id: &str,
        edit: &OAuthClientEdit,
        secret_hash: Option<&str>,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            let mut client = read_client(draft, id)?;
            edit.apply(secret_hash, &mut client);
            client.check()?;
            draft.put(client_key(id), &client);
            Ok(())
        })
        .await
    }

    /// Adds a secret. With `ends_others`, all other secrets and all tokens of the client end.
    pub(crate) async fn add_client_secret(
        &self,
        id: &str,
        secret_hash: &str,
        ends_others: bool,
        now_ms: u64,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            let mut client = read_client(draft, id)?;
            if client.is_public {
                return Err(AccountError::PublicClient);
            }
            if ends_others {
                client.secrets.clear();
                client.epoch = now_ms.max(client.epoch + 1);
            }
            client.secrets.push(secret_hash.to_owned());
            let ended = client.secrets.len().saturating_sub(SECRETS_MAX);
            client.secrets.drain(..ended);
            draft.put(client_key(id), &client);
            Ok(())
        })
        .await
    }

    /// Deletes a client, which ends its tokens. Does nothing if it does not exist.
    pub(crate) async fn delete_client(&self, id: &str, deadline: Instant) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            if draft.read::<ClientRecord>(&client_key(id)).is_some() {
                draft.delete(client_key(id));
                let revoked = draft.persistent.values(&revoked_prefix(id));
                revoked.into_iter().for_each(|(key, _)| draft.delete(key.to_string()));
            }
            Ok(())
        })
        .await
    }

    pub(crate) fn is_revoked(&self, client: &str, token_id: &str) -> bool {
        self.persistent.value(&revoked_key(client, token_id)).is_some()
    }

    /// Revokes a token. `now` and `expires`, the time when the token expires, are in seconds since the epoch.
    pub(crate) async fn revoke_token(
        &self,
        client: &str,
        token_id: &str,
        expires: u64,
        now: u64,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            add_revoked(draft, client, token_id, "", expires, now)
        })
        .await
    }
}

/// Revokes a token until it expires. `now` and `expires` are in seconds since the epoch. `token_id` starts with `holder`. Each
/// holder has a limit of its own, so that one user of a client cannot use up that of the others.
pub(crate) fn add_revoked(
    draft: &mut Draft<'_>,
    client: &str,
    token_id: &str,
    holder: &str,
    expires: u64,
    now: u64,
) -> Result<(), AccountError> {
    let share = REVOKED.make_room(draft, &revoked_key(client, holder), now)?;
    if share.len() >= REVOKED_PER_CLIENT_MAX {
        return Err(full("revoked tokens of a client", REVOKED_PER_CLIENT_MAX));
    }
    draft.put(revoked_key(client, token_id), &RevokedTokenRecord { expires });
    Ok(())
}
