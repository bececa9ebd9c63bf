//! The tokens that clients bring along from a linked Nacos (docs/adr/038-published-token-key.md).
//!
//! Anybody can sign a token with an unsafe key. So such a key is not in the keyring, and only [`Auth::client_caller`] knows it.

use crate::key_readings::Reading;
use crate::token::Claims;
use crate::{Auth, Credentials, LoginError, Mode, UnsafeTokenSecret, jwt, logouts, metrics};
use muster_model::{Caller, TokenScope};
use muster_persistent::Write;
use muster_runtime::{TaskKind, Tasks};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The replicated key that exists as long as the link with Nacos does.
pub const LINK_KEY: &str = "link/nacos";
/// The key of the [`Record`]. Nodes before version 0.5.0 replicate it, and do not read it.
const RECORD_KEY: &str = "link/tokens";
const FORMAT: u32 = 1;
const REPORT_EVERY: Duration = Duration::from_secs(1);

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
        if let Credentials::Token(token) = credentials
            && let Some(caller) = self.sender_of_unsafe(token)
        {
            return Ok(Arc::new(caller));
        }
        self.caller(credentials, source, deadline).await
    }

    fn sender_of_unsafe(&self, token: &str) -> Option<Caller> {
        let claims = self.accepted_unsafe_key()?.verify(token)?;
        if claims.exp < self.inner.clock.trusted_ms() / 1_000 {
            return None;
        }
        let user = self.user_of(&claims).ok()?;
        let caller = self.caller_of(&claims.sub, &user, &logouts::token_id(&claims.sub, token));
        // Many applications log in as an administrator.
        let scope = TokenScope {
            cluster: false,
            ..TokenScope::ALL
        };
        Some(Caller {
            principal: caller.principal.clone(),
            permissions: Arc::new(caller.permissions.within(scope)),
        })
    }

    /// Returns the unsafe key while clients can have tokens of a linked Nacos. A forged token names any end, so its end proves nothing.
    fn accepted_unsafe_key(&self) -> Option<&UnsafeTokenSecret> {
        let key = self.inner.config.unsafe_token_secret.as_ref()?;
        if self.mode() == Mode::Open {
            return None;
        }
        if self.inner.accounts.persistent.value(LINK_KEY).is_some() {
            return Some(key);
        }
        let expired_ms = self.nacos_record()?.expired_ms?;
        (self.inner.clock.trusted_ms() <= expired_ms).then_some(key)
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

    /// Returns a write for the transaction that stores the link. Nacos has just issued `token`.
    pub fn write_for_link(&self, token: &str) -> Write {
        let signing = self.inner.config.token_secrets.first();
        let claims: Option<Claims> = jwt::Parts::split(token).and_then(|parts| parts.claims());
        let now_ms = self.inner.clock.trusted_ms();
        let record = Record {
            reading: signing.and_then(|key| key.verify(token)).map(|(reading, _)| reading),
            lifetime_ms: claims.map(|claims| claims.exp.saturating_mul(1_000).saturating_sub(now_ms)),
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

    /// Keeps the metric up to date that `doctor` and the alert read.
    pub(crate) fn report_unsafe_key(&self, tasks: &Tasks) {
        if self.inner.config.unsafe_token_secret.is_none() {
            return;
        }
        let auth = self.clone();
        tasks.spawn_until_shutdown("unsafe token key", TaskKind::Contained, async move {
            loop {
                metrics::UNSAFE_KEY.set(auth.accepted_unsafe_key().is_some().into());
                tokio::time::sleep(REPORT_EVERY).await;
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
