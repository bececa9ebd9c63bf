//! Encrypts a secret that the cluster must read again, such as the password for another system.
//!
//! The key is derived from the first of [`Config::token_secrets`](crate::Config::token_secrets), which is not in the data folder. Without
//! one it is derived from a replicated key, so whoever has the whole folder can still decrypt the secret.
//!
//! Invariant: no replicated key ends while a stored secret needs it. Time ends a key only for tokens, and it decrypts as long as it is
//! stored. Whatever takes a key away encrypts the secrets again:
//!
//! | a key is | by | the secrets get the new key |
//! | --- | --- | --- |
//! | deleted | [`Auth::rotate_key`] | in the same write |
//! | overwritten | the restore of a backup of another cluster | after it. [`Auth::keeping_secrets`] stores a copy of the old keys until then |
//! | removed from the file | the operator | before that, by [`Auth::renew_secrets`] |
//!
//! A backup has no stored secrets, so it needs no key.

use crate::password::random;
use crate::table::{self, Draft};
use crate::{AccountError, Auth, LINK_KEY};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use std::time::{Duration, Instant};

/// The key of the record with the sites that this cluster reads.
pub const SITES_KEY: &str = "site/sources";
/// How often the owner of a record calls [`Auth::renew_secrets`].
pub const SECRETS_RENEWED_EVERY: Duration = Duration::from_secs(60);
/// The record with the replicated keys from before a restore, one after the other. Backups leave out all that begins with `site/`.
const KEPT_KEYS: &str = "site/kept-keys";
const KEY_BYTES: usize = 32;
/// The records with secrets. Each is JSON, and its key is the purpose for which its secrets are encrypted.
const RECORDS: [&str; 2] = [LINK_KEY, SITES_KEY];

fn key(secret: &[u8], purpose: &str) -> LessSafeKey {
    let (extracted, info) = (Salt::new(HKDF_SHA256, b"muster").extract(secret), [purpose.as_bytes()]);
    let key = extracted.expand(&info, &CHACHA20_POLY1305);
    LessSafeKey::new(key.expect("one key is not too long").into())
}

/// Returns a random nonce, the cipher text and the tag, in base64.
fn encrypt(secret: &[u8], purpose: &str, text: &str) -> String {
    let (nonce, mut bytes) = (random::<NONCE_LEN>(), text.as_bytes().to_vec());
    let key = key(secret, purpose);
    let sealed = key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes);
    sealed.expect("it is shorter than 256 GiB");
    STANDARD_NO_PAD.encode([&nonce[..], &bytes].concat())
}

fn decrypt(secret: &[u8], purpose: &str, encrypted: &str) -> Option<String> {
    let mut bytes = STANDARD_NO_PAD.decode(encrypted).ok()?;
    let (nonce, sealed) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
    let opened = key(secret, purpose).open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed);
    String::from_utf8(opened.ok()?.to_vec()).ok()
}

/// Returns the JSON of a record, in which `new` has encrypted all that one of `old` had. `None` if there is no such secret.
///
/// Base64 needs no escapes, so a secret is all that stands between two quotes. No other text passes the check of the tag.
fn reencrypted(record: &str, json: &[u8], old: &[Vec<u8>], new: &[u8]) -> Option<String> {
    let json = str::from_utf8(json).ok()?;
    let renewed = |text: &str| {
        let mut replaced = old.iter().filter(|secret| *secret != new);
        let plain = replaced.find_map(|secret| decrypt(secret, record, text));
        plain.map_or_else(|| text.to_owned(), |plain| encrypt(new, record, &plain))
    };
    let texts: Vec<_> = json.split('"').map(renewed).collect();
    Some(texts.join("\"")).filter(|changed| changed != json)
}

fn reencrypt(draft: &mut Draft<'_>, record: &str, old: &[Vec<u8>], new: &[u8]) {
    let json = draft.read_bytes(record);
    if let Some(changed) = json.and_then(|json| reencrypted(record, &json, old, new)) {
        draft.put_bytes(record.to_owned(), changed.into_bytes());
    }
}

impl Auth {
    /// The secrets of all replicated keys, also of those that verify no token any more. The newest is first: every member has it before
    /// it has a text that was encrypted with it.
    fn replicated_secrets(&self) -> Vec<Vec<u8>> {
        let mut secrets: Vec<_> = self.inner.seal_keys.stored().map(|key| key.secret).collect();
        let kept = self.inner.accounts.persistent.value(KEPT_KEYS);
        for secret in kept.iter().flat_map(|kept| kept.value.chunks(KEY_BYTES)) {
            if !secrets.iter().any(|known| known == secret) {
                secrets.push(secret.to_vec());
            }
        }
        secrets
    }

    /// The secrets from which keys are derived. The first one is for new texts.
    fn key_secrets(&self) -> impl Iterator<Item = Vec<u8>> {
        let configured = self.inner.config.token_secrets.iter();
        configured
            .map(|secret| secret.bytes().to_vec())
            .chain(self.replicated_secrets())
    }

    /// Adds to a write that the key `new` encrypts what the other replicated keys have encrypted.
    pub(crate) fn hand_secrets_over(&self, draft: &mut Draft<'_>, new: &[u8]) {
        let old = self.replicated_secrets();
        for record in RECORDS {
            reencrypt(draft, record, &old, new);
        }
        draft.delete(KEPT_KEYS.to_owned());
    }

    /// Encrypts `text`. `purpose` is the key of the record that stores it: [`LINK_KEY`] or [`SITES_KEY`].
    ///
    /// # Errors
    /// There is no key yet, and none can be stored.
    pub async fn encrypt(&self, purpose: &str, text: &str, deadline: Instant) -> Result<String, AccountError> {
        loop {
            if let Some(secret) = self.key_secrets().next() {
                return Ok(encrypt(&secret, purpose, text));
            }
            let inner = &self.inner;
            inner.seal_keys.ensure(inner.clock.trusted_ms(), deadline).await?;
            inner.accounts.persistent.request_barrier(deadline).await?;
        }
    }

    /// Returns the text, or `None` if this node does not have the key any more.
    pub fn decrypt(&self, purpose: &str, encrypted: &str) -> Option<String> {
        self.key_secrets()
            .find_map(|secret| decrypt(&secret, purpose, encrypted))
    }

    /// Encrypts the secrets of a record again, unless they have the key for new texts. Call it on one member only: while the members
    /// have different files of secrets, they would undo each other's writes.
    ///
    /// # Errors
    /// The write has failed.
    pub async fn renew_secrets(&self, record: &str, deadline: Instant) -> Result<(), AccountError> {
        let (persistent, old) = (&self.inner.accounts.persistent, Vec::from_iter(self.key_secrets()));
        let stored = persistent.value(record).zip(old.first());
        // Usually nothing is to do, and then no leader is needed.
        if stored.is_none_or(|(stored, new)| reencrypted(record, &stored.value, &old, new).is_none()) {
            return Ok(());
        }
        table::change(persistent, deadline, |draft| {
            if let Some(new) = self.key_secrets().next() {
                reencrypt(draft, record, &old, &new);
            }
            Ok(())
        })
        .await
    }

    /// Runs a restore, which can overwrite the replicated keys with those of another cluster. The secrets stay readable, also if the
    /// restore is interrupted.
    ///
    /// # Errors
    /// The old keys cannot be kept. The restore has not begun then.
    pub async fn keeping_secrets<T>(
        &self,
        restore: impl Future<Output = T>,
        deadline: Instant,
    ) -> Result<T, AccountError> {
        let persistent = &self.inner.accounts.persistent;
        if RECORDS.iter().all(|record| persistent.value(record).is_none()) {
            return Ok(restore.await);
        }
        table::change(persistent, deadline, |draft| {
            draft.put_bytes(KEPT_KEYS.to_owned(), self.replicated_secrets().concat());
            Ok(())
        })
        .await?;
        let restored = restore.await;
        let released = table::change(persistent, deadline, |draft| {
            if let Some(new) = self.key_secrets().next() {
                self.hand_secrets_over(draft, &new);
            }
            Ok(())
        });
        if let Err(error) = released.await {
            tracing::debug!(%error, "the keys from before the restore stay until the next rotation");
        }
        Ok(restored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_read_only_with_its_secret_and_its_purpose_and_unchanged() {
        let encrypted = encrypt(&[7; 32], "link", "password");
        assert_ne!(encrypted, encrypt(&[7; 32], "link", "password"));
        assert_eq!(decrypt(&[7; 32], "link", &encrypted).unwrap(), "password");
        assert_eq!(decrypt(&[8; 32], "link", &encrypted), None);
        assert_eq!(decrypt(&[7; 32], "other", &encrypted), None);
        for end in 0..encrypted.len() {
            assert_eq!(decrypt(&[7; 32], "link", &encrypted[..end]), None);
        }
    }

    #[test]
    fn the_first_format_stays_readable() {
        let encrypted = "AAECAwQFBgcICQoL8JQ+wj9cDt7gjhIh0q0lxbM7MTsrbw1m";
        assert_eq!(decrypt(&[7; 32], "link", encrypted).unwrap(), "password");
    }
}
