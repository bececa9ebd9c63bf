//! Encrypts a secret that the cluster must read again, such as the password for another system.
//!
//! The key is derived from the first of [`Config::token_secrets`](crate::Config::token_secrets), which is not in the data folder. Without
//! one it is derived from a replicated key, so whoever has the whole folder can still decrypt the secret.

use crate::password::random;
use crate::{AccountError, Auth};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use std::time::Instant;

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

impl Auth {
    /// The secrets from which keys are derived. The first one is for new texts.
    fn key_secrets(&self) -> impl Iterator<Item = Vec<u8>> {
        let inner = &self.inner;
        let configured = inner.config.token_secrets.iter().map(|secret| secret.bytes().to_vec());
        let now_ms = inner.clock.trusted_ms();
        let replicated = inner
            .seal_keys
            .signer(now_ms)
            .into_iter()
            .chain(inner.seal_keys.all(now_ms));
        configured.chain(replicated.map(|key| key.secret))
    }

    /// Encrypts `text`. Each `purpose` has its own key.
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

    /// Returns the text if its key has been replaced. Encrypt it again, before that key ends.
    pub fn decrypt_if_outdated(&self, purpose: &str, encrypted: &str) -> Option<String> {
        let is_current = decrypt(&self.key_secrets().next()?, purpose, encrypted).is_some();
        self.decrypt(purpose, encrypted).filter(|_| !is_current)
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
