//! The tokens that clients bring along from a linked Nacos (docs/adr/038-published-token-key.md).
//!
//! Anybody can sign a token with an unsafe key. So such a key is not in the keyring, and only [`Auth::client_caller`] knows it.

use crate::key_readings::Reading;
use crate::secret::{UNSAFE_TOKEN_ID, is_by_unsafe_key};
use crate::token::Claims;
use crate::{Auth, Credentials, LoginError, Mode, UnsafeTokenSecret, jwt, metrics};
use muster_model::{Caller, Login, Permissions, Principal, TokenScope};
use muster_persistent::Write;
use muster_runtime::{TaskKind, Tasks};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The replicated key that exists as long as the link with Nacos does.
pub const LINK_KEY: &str = "link/nacos";
/// The key of the [`Record`].
const RECORD_KEY: &str = "link/tokens";
const FORMAT: u32 = 1;
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// What the key of a Nacos is for this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NacosKey {
    /// Each side accepts the tokens of the other one.
    Shared,
    /// It is the unsafe key of this node. Nacos refuses the tokens of muster.
    Unsafe,
    /// Nacos has published it, and this node refuses it.
    Published,
    Unknown,
}

/// What the cluster has learned from a token of Nacos.
#[derive(Default, Deserialize, Serialize)]
struct Record {
    format: u32,
    reading: Option<Reading>,
    lifetime_ms: Option<u64>,
    /// After the end of the link: when the last token of Nacos expires.
    expired_ms: Option<u64>,
}

impl Record {
    fn write(self) -> Write {
        let json = serde_json::to_vec(&Self { format: FORMAT, ..self }).expect("it has only numbers and names");
        Write {
            key: RECORD_KEY.to_owned(),
            value: Some(json.into()),
        }
    }
}

impl Auth {
    /// As [`Auth::caller`], for the requests that Nacos's client libraries send. It also accepts tokens with the unsafe key.
    ///
    /// # Errors
    /// Those of [`Auth::caller`].
    pub async fn client_caller(
        &self,
        credentials: Credentials<'_>,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<Arc<Caller>, LoginError> {
        if let Credentials::Token(token) = credentials {
            if let Some(caller) = self.sender_of_unsafe(token) {
                return Ok(Arc::new(caller));
            }
            // The setting was forgotten on this node, or removed too early. `doctor` says so.
            if self.expects_tokens_of_nacos() && self.key_of_nacos(token) == NacosKey::Published {
                metrics::UNSAFE_KEY_MISSED.set((self.inner.clock.trusted_ms() / 1_000) as i64);
            }
        }
        self.caller(credentials, source, deadline).await
    }

    fn sender_of_unsafe(&self, token: &str) -> Option<Caller> {
        let claims = self.accepted_unsafe_key()?.verify(token)?;
        if claims.exp < self.inner.clock.trusted_ms() / 1_000 {
            return None;
        }
        let user = self.user_of(&claims).ok()?;
        let login = Login {
            user: claims.sub.as_str().into(),
            password_set_ms: user.password_set_ms,
            token_id: UNSAFE_TOKEN_ID.into(),
            is_plain: false,
        };
        Some(Caller {
            permissions: self.permissions_by_unsafe_key(&login)?,
            principal: Principal::Login(Arc::new(login)),
        })
    }

    /// Decides for requests and for open subscriptions alike, so that nothing outlives the key.
    pub(crate) fn permissions_by_unsafe_key(&self, login: &Login) -> Option<Arc<Permissions>> {
        self.accepted_unsafe_key()?;
        let user = self.inner.accounts.active_user(&login.user)?;
        if !self.inner.accounts.accepts(&user, login.password_set_ms) {
            return None;
        }
        // Many applications log in as an administrator.
        let scope = TokenScope {
            cluster: false,
            ..TokenScope::ALL
        };
        Some(Arc::new(self.permissions_of(&user.roles).within(scope)))
    }

    /// Whether this is a login that gets no more pushes because the time of the unsafe key is over.
    pub fn has_outlived_unsafe_key(&self, principal: &Principal) -> bool {
        let is_unsafe = matches!(principal, Principal::Login(login) if is_by_unsafe_key(login));
        is_unsafe && self.mode() == Mode::Enforced && self.accepted_unsafe_key().is_none()
    }

    /// Returns the unsafe key while clients can have tokens of a linked Nacos. A forged token names any end, so its end proves nothing.
    fn accepted_unsafe_key(&self) -> Option<&UnsafeTokenSecret> {
        let key = self.inner.config.unsafe_token_secret.as_ref()?;
        self.expects_tokens_of_nacos().then_some(key)
    }

    fn expects_tokens_of_nacos(&self) -> bool {
        if self.mode() == Mode::Open {
            return false;
        }
        let is_linked = self.inner.accounts.persistent.value(LINK_KEY).is_some();
        is_linked
            || self
                .end_of_tokens_ms()
                .is_some_and(|end_ms| self.inner.clock.trusted_ms() <= end_ms)
    }

    fn end_of_tokens_ms(&self) -> Option<u64> {
        self.nacos_record()?.expired_ms
    }

    fn nacos_record(&self) -> Option<Record> {
        let stored = self.inner.accounts.persistent.value(RECORD_KEY)?;
        let record: Record = serde_json::from_slice(&stored.value).ok()?;
        (record.format == FORMAT).then_some(record)
    }

    pub(crate) fn reading_of_nacos(&self) -> Option<Reading> {
        self.nacos_record()?.reading
    }

    /// Tells with which key Nacos has signed a token.
    pub fn key_of_nacos(&self, token: &str) -> NacosKey {
        let inner = &self.inner;
        let has_signed = |key: &UnsafeTokenSecret| key.verify(token).is_some();
        if inner.keyring.verify(token, inner.clock.trusted_ms()).is_some() {
            NacosKey::Shared
        } else if inner.config.unsafe_token_secret.as_ref().is_some_and(has_signed) {
            NacosKey::Unsafe
        } else if UnsafeTokenSecret::published().any(|key| has_signed(&key)) {
            NacosKey::Published
        } else {
            NacosKey::Unknown
        }
    }

    /// Returns how long a token lasts that Nacos has just issued. The unsafe key counts for that time after the end of the link.
    pub fn lifetime_ms_of(&self, token: &str) -> Option<u64> {
        let claims: Claims = jwt::Parts::split(token)?.claims()?;
        Some(
            claims
                .exp
                .saturating_mul(1_000)
                .saturating_sub(self.inner.clock.trusted_ms()),
        )
    }

    /// Returns a write for the transaction that stores the link. Nacos has just issued `token`.
    pub fn write_for_link(&self, token: &str) -> Write {
        let signing = self.inner.config.token_secrets.first();
        let record = Record {
            reading: signing.and_then(|key| key.verify(token)).map(|(reading, _)| reading),
            lifetime_ms: self.lifetime_ms_of(token),
            ..Record::default()
        };
        record.write()
    }

    /// Returns a write for the transaction that removes the link.
    pub fn write_for_end_of_link(&self) -> Write {
        let mut record = self.nacos_record().unwrap_or_default();
        // A link that an earlier release has started has no record.
        let lifetime_ms = record
            .lifetime_ms
            .unwrap_or(self.inner.config.token_ttl.as_millis() as u64);
        record.expired_ms = Some(self.inner.clock.trusted_ms().saturating_add(lifetime_ms));
        record.write()
    }

    /// Has all subscriptions checked when the key ends, and keeps the metric up to date that `doctor` and the alert read.
    pub(crate) fn follow_unsafe_key(&self, tasks: &Tasks) {
        if self.inner.config.unsafe_token_secret.is_none() {
            return;
        }
        let auth = self.clone();
        tasks.spawn_until_shutdown("unsafe token key", TaskKind::Contained, async move {
            // A request can use the key before the first look.
            let mut was_accepted = true;
            loop {
                let is_accepted = auth.accepted_unsafe_key().is_some();
                if was_accepted && !is_accepted {
                    auth.inner.changes.send_modify(|count| *count += 1);
                }
                was_accepted = is_accepted;
                metrics::UNSAFE_KEY.set(is_accepted.into());
                metrics::UNSAFE_KEY_END.set((auth.end_of_tokens_ms().unwrap_or(0) / 1_000) as i64);
                tokio::time::sleep(LOOK_EVERY).await;
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_format_stays_readable() {
        let first = r#"{"format":1,"reading":"Ascii","lifetime_ms":5,"expired_ms":7}"#;
        let record: Record = serde_json::from_str(first).unwrap();
        assert_eq!(&record.write().value.unwrap()[..], first.as_bytes());
    }
}
