//! Authorizations: what a user allows a client, or a client has for itself, with its refresh token and its stored access token.
//!
//! The rules are those of `DefaultTokenServices` in Spring Security OAuth. One transaction checks and changes an authorization, so two
//! members that are asked at the same time give the same answer.

use crate::accounts::{Accounts, full};
use crate::clients::{TOKEN_SECONDS, add_revoked, revoked_key};
use crate::expiring::ExpiringTable;
use crate::password::{random, sha256};
use crate::records::{
    AUTHORIZATIONS, AuthorizationRecord, ClientRecord, RevokedTokenRecord, StoredTokenRecord, USED_CODES,
    UsedCodeRecord,
};
use crate::table::{self, Draft};
use crate::{AccountError, OAuthError};
use ring::digest;
use std::cmp::Reverse;
use std::time::Instant;

/// The most authorizations of one user for one client. Beyond that, the one that would expire first ends.
const PER_HOLDER_MAX: usize = 100;
/// The length of the prefix that the ids of all authorizations of one user and client share. The ids of all codes of a user share one of
/// the same length.
const HOLDER_DIGITS: usize = 32;
/// The most codes of one user in a minute, so that there is room for those of others.
pub(crate) const CODES_PER_USER_MAX: usize = 500;
/// A stored access token is returned again while at least a tenth of its lifetime is left, as Nacos does with its own tokens.
const REUSED_PART: u64 = 10;
/// More tokens than an authorization can get in a millisecond.
const TOKENS_PER_MS: u64 = 1_000;

const HELD: ExpiringTable<AuthorizationRecord> = ExpiringTable {
    prefix: AUTHORIZATIONS,
    max: 100_000,
    what: "authorizations",
    expires: AuthorizationRecord::expires,
};
const CODES: ExpiringTable<UsedCodeRecord> = ExpiringTable {
    prefix: USED_CODES,
    max: 10_000,
    what: "used codes",
    expires: |code| code.expires,
};

/// What a user allows an OAuth2 client, or a client has for itself, as administrators see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Authorization {
    pub id: String,
    pub client: String,
    /// Empty: the client itself.
    pub user: String,
    /// Scopes, separated by spaces.
    pub scope: String,
    /// In milliseconds since the epoch.
    pub began_ms: u64,
    /// When its last token expires, in milliseconds since the epoch.
    pub expires_ms: u64,
}

/// The lifetimes of new tokens, in seconds. `None`: there is no such token, or it is not stored.
#[derive(Clone, Copy)]
pub(crate) struct Lifetimes {
    pub(crate) access: Option<u64>,
    pub(crate) refresh: Option<u64>,
}

/// A code that a client exchanges for tokens.
#[derive(Clone, Copy)]
pub(crate) struct UsedCode<'a> {
    pub(crate) id: &'a str,
    /// In seconds since the epoch.
    pub(crate) expires: u64,
}

/// The refresh token that a client has sent.
#[derive(Clone, Copy)]
pub(crate) struct SentRefresh<'a> {
    pub(crate) authorization: &'a str,
    pub(crate) number: u64,
    pub(crate) family: u64,
}

/// What a refresh token is worth.
enum RefreshToken {
    Valid,
    /// It does not work now, and the authorization stays.
    Refused,
    /// It will never work again.
    Ended,
    /// A rotation has replaced it, so two parties have it. Nobody knows which is the thief, so the authorization ends for both.
    Replayed,
}

/// Which requests of one client and user get the same tokens.
#[derive(Clone, Copy)]
pub(crate) enum Sharing {
    Never,
    ByScope,
    /// While an old password is kept. Tokens end with their password, so a login with one would replace the tokens of the other.
    ByScopeAndPassword,
}

impl AuthorizationRecord {
    fn expires(&self) -> u64 {
        let tokens = [&self.access, &self.refresh].into_iter().flatten();
        // An authorization without stored tokens is kept so that its access tokens can be revoked together, until the last one
        // has expired.
        let ends = tokens.map(|token| token.expires).max();
        ends.unwrap_or(self.began_ms / 1_000 + TOKEN_SECONDS.end())
    }

    /// The name under which its tokens are revoked.
    pub(crate) fn name(&self, id: &str) -> String {
        format!("{id}.{}", self.began_ms)
    }

    /// Returns a new id. If the tokens are shared, requests for the same scope and audiences get the same id.
    pub(crate) fn new_id(&self, sharing: Sharing) -> String {
        let hash = |parts: &[&str]| {
            let mut context = digest::Context::new(&digest::SHA256);
            for part in parts {
                context.update(&part.len().to_le_bytes());
                context.update(part.as_bytes());
            }
            hex::encode(&context.finish().as_ref()[..16])
        };
        let holder = hash(&[&self.client, &self.user]);
        let own = match sharing {
            Sharing::ByScope => hash(&[&self.scope, &self.audiences.join(" ")]),
            Sharing::ByScopeAndPassword => hash(&[
                &self.scope,
                &self.audiences.join(" "),
                &self.password_set_ms.to_string(),
            ]),
            Sharing::Never => hex::encode(random::<16>()),
        };
        format!("{holder}{own}")
    }

    fn new_token(&mut self, life: u64, now: u64) -> StoredTokenRecord {
        self.tokens += 1;
        StoredTokenRecord {
            number: self.tokens,
            family: self.tokens,
            issued: now,
            expires: now + life,
            scope: self.scope.clone(),
        }
    }

    /// Replaces the access token, and the refresh token if the client rotates them.
    fn renew(&mut self, client: &ClientRecord, scope: &str, now: u64) {
        self.replaced = None;
        // `None` also if the client has changed from stored tokens to JSON Web Tokens.
        self.access = client.is_opaque.then(|| StoredTokenRecord {
            scope: scope.to_owned(),
            ..self.new_token(client.token_seconds, now)
        });
        if client.rotates()
            && let Some(used) = self.refresh.take()
        {
            // The family stays, so that a replay of the used token is recognized.
            self.refresh = Some(StoredTokenRecord {
                family: used.family,
                ..self.new_token(client.refresh_seconds, now)
            });
        }
    }

    /// Replaces the tokens that have expired. The others stay.
    fn complete(&mut self, lives: Lifetimes, now: u64) {
        let is_reused = |token: &StoredTokenRecord| {
            let (left, life) = (token.expires.saturating_sub(now), token.expires - token.issued);
            token.scope == self.scope && left > 0 && left * REUSED_PART >= life
        };
        if !self.access.as_ref().is_some_and(is_reused) {
            // Other instances of the client still use the old one, and were told that it is valid until it expires.
            self.replaced = self.access.take().filter(|token| token.expires >= now);
            self.access = lives.access.map(|life| self.new_token(life, now));
        }
        if self.refresh.as_ref().is_none_or(|token| token.expires <= now) {
            self.refresh = lives.refresh.map(|life| self.new_token(life, now));
        }
    }
}

fn key(id: &str) -> String {
    format!("{AUTHORIZATIONS}{id}")
}

/// Returns the id of a new code for a user.
pub(crate) fn new_code_id(user: &str) -> String {
    format!("{}{}", &sha256(user)[..HOLDER_DIGITS], hex::encode(random::<16>()))
}

/// Returns a new authorization. If one with this id has ended in the same millisecond, its name is revoked, so the new one gets a later
/// time.
fn begin(draft: &mut Draft<'_>, id: &str, wanted: &AuthorizationRecord) -> AuthorizationRecord {
    let mut begun = wanted.clone();
    while draft
        .read::<RevokedTokenRecord>(&revoked_key(&begun.client, &begun.name(id)))
        .is_some()
    {
        begun.began_ms += 1;
    }
    // Numbers of an earlier authorization with this id are smaller. Otherwise, its tokens would be valid again.
    begun.tokens = begun.began_ms * TOKENS_PER_MS;
    begun
}

/// Ends an authorization with all its tokens.
fn end(draft: &mut Draft<'_>, id: &str, now: u64) -> Result<(), AccountError> {
    let Some(held) = draft.read::<AuthorizationRecord>(&key(id)) else {
        return Ok(());
    };
    draft.delete(key(id));
    let (name, expires) = (held.name(id), now + TOKEN_SECONDS.end());
    add_revoked(draft, &held.client, &name, &name[..HOLDER_DIGITS], expires, now)
}

impl Accounts {
    /// Whether the password still logs in with which the user has given this authorization. That of a client for itself has none.
    fn has_valid_password(&self, record: &AuthorizationRecord) -> bool {
        match self.user(&record.user) {
            Some(user) => self.accepts(&user, record.password_set_ms),
            None => record.password_set_ms == 0,
        }
    }

    pub(crate) fn authorization(&self, id: &str) -> Option<AuthorizationRecord> {
        table::read(&self.persistent, &key(id))
    }

    /// Returns the wanted authorizations with valid tokens, the newest first, `limit` at most. `now` is in seconds since the epoch.
    pub(crate) fn authorizations(
        &self,
        now: u64,
        limit: usize,
        is_wanted: impl Fn(&Authorization) -> bool,
    ) -> Vec<Authorization> {
        let mut held = table::list::<AuthorizationRecord>(&self.persistent, AUTHORIZATIONS);
        held.sort_by_key(|(_, record)| Reverse(record.began_ms));
        // Tokens of an older password or secret have ended.
        let is_valid = |record: &AuthorizationRecord| {
            let client = self.client(&record.client);
            record.expires() > now
                && self.has_valid_password(record)
                && client.is_some_and(|client| client.epoch == record.epoch)
        };
        let wanted = held.into_iter().filter_map(|(id, record)| {
            let shown = Authorization {
                id,
                client: record.client.clone(),
                user: record.user.clone(),
                scope: record.scope.clone(),
                began_ms: record.began_ms,
                expires_ms: record.expires() * 1_000,
            };
            (is_wanted(&shown) && is_valid(&record)).then_some(shown)
        });
        wanted.take(limit).collect()
    }

    /// Returns the authorization `id` with valid tokens: those that it has, or new ones. `None` if the code was used before; what came
    /// from it then ends.
    pub(crate) async fn authorize(
        &self,
        id: &str,
        wanted: &AuthorizationRecord,
        lives: Lifetimes,
        code: Option<UsedCode<'_>>,
        deadline: Instant,
    ) -> Result<Option<AuthorizationRecord>, AccountError> {
        let now = wanted.began_ms / 1_000;
        table::change(&self.persistent, deadline, |draft| {
            if let Some(code) = code {
                let used = format!("{USED_CODES}{}", code.id);
                if let Some(before) = draft.read::<UsedCodeRecord>(&used) {
                    end(draft, &before.authorization, now)?;
                    return Ok(None);
                }
                let of_user = format!("{USED_CODES}{}", &code.id[..HOLDER_DIGITS]);
                if CODES.make_room(draft, &of_user, now)?.len() >= CODES_PER_USER_MAX {
                    return Err(full("used codes of a user", CODES_PER_USER_MAX));
                }
                let (authorization, expires) = (id.to_owned(), code.expires);
                draft.put(used, &UsedCodeRecord { authorization, expires });
            }
            let held = draft.read::<AuthorizationRecord>(&key(id));
            if held.is_none() {
                make_room(draft, id, now)?;
            }
            // Tokens of an older password or secret have ended.
            let is_valid = |held: &AuthorizationRecord| {
                (held.epoch, held.password_set_ms) == (wanted.epoch, wanted.password_set_ms)
            };
            let valid = held.clone().filter(is_valid);
            let mut record = valid.unwrap_or_else(|| begin(draft, id, wanted));
            record.complete(lives, now);
            if held.as_ref() != Some(&record) {
                draft.put(key(id), &record);
            }
            Ok(Some(record))
        })
        .await
    }

    /// Uses a refresh token. The access token that was stored before ends. Returns the authorization, and the scope of
    /// the new access token. `None` instead of the scope if the refresh token is a copy; the authorization has ended then.
    pub(crate) async fn refresh(
        &self,
        sent: SentRefresh<'_>,
        client: (&str, &ClientRecord),
        scope: Option<&str>,
        now: u64,
        deadline: Instant,
    ) -> Result<(AuthorizationRecord, Option<String>), OAuthError> {
        let id = sent.authorization;
        let (client_id, client) = client;
        let refreshed = table::change(&self.persistent, deadline, |draft| {
            let Some(mut record) = draft.read::<AuthorizationRecord>(&key(id)) else {
                return Ok(Err(OAuthError::InvalidGrant));
            };
            match self.judge_refresh(sent, &record, (client_id, client), now) {
                RefreshToken::Valid => {}
                RefreshToken::Refused => return Ok(Err(OAuthError::InvalidGrant)),
                RefreshToken::Ended => {
                    end(draft, id, now)?;
                    return Ok(Err(OAuthError::InvalidGrant));
                }
                RefreshToken::Replayed => {
                    end(draft, id, now)?;
                    return Ok(Ok((record, None)));
                }
            }
            // The client's own scopes may have shrunk since the user has agreed.
            let narrowed = scope.unwrap_or(&record.scope).to_owned();
            if !has_all(&record.scope, &narrowed) || !client.has_scope(&narrowed) {
                return Ok(Err(OAuthError::InvalidScope));
            }
            record.renew(client, &narrowed, now);
            draft.put(key(id), &record);
            Ok(Ok((record, Some(narrowed))))
        });
        refreshed.await?
    }

    fn judge_refresh(
        &self,
        sent: SentRefresh<'_>,
        record: &AuthorizationRecord,
        (client_id, client): (&str, &ClientRecord),
        now: u64,
    ) -> RefreshToken {
        // First, so that no client can end the authorization of another one.
        if record.client != client_id {
            return RefreshToken::Refused;
        }
        let Some(held) = &record.refresh else {
            return RefreshToken::Refused;
        };
        if sent.family == held.family && sent.number < held.number {
            return RefreshToken::Replayed;
        }
        if sent.number != held.number {
            return RefreshToken::Refused;
        }

        let have_credentials_changed = record.epoch != client.epoch || !self.has_valid_password(record);
        if held.expires <= now || have_credentials_changed {
            return RefreshToken::Ended;
        }
        let is_suspended = !record.user.is_empty() && self.active_user(&record.user).is_none();
        if is_suspended {
            // The token stays: the user may get a role again, or the directory may answer again.
            return RefreshToken::Refused;
        }
        RefreshToken::Valid
    }

    /// Ends an authorization with all its tokens. Does nothing if there is none.
    pub(crate) async fn end_authorization(&self, id: &str, now: u64, deadline: Instant) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| end(draft, id, now)).await
    }
}

/// Whether each word of `asked` is in `held`.
fn has_all(held: &str, asked: &str) -> bool {
    asked.split(' ').all(|word| held.split(' ').any(|held| held == word))
}

/// Makes room for a new authorization. The oldest one of the same user and client has to go if there are many.
fn make_room(draft: &mut Draft<'_>, id: &str, now: u64) -> Result<(), AccountError> {
    let of_holder = &key(id)[..AUTHORIZATIONS.len() + HOLDER_DIGITS];
    let mut held = HELD.make_room(draft, of_holder, now)?;
    held.sort_unstable();
    let too_many = (held.len() + 1).saturating_sub(PER_HOLDER_MAX);
    held.drain(..too_many).for_each(|(_, key)| draft.delete(key));
    Ok(())
}
