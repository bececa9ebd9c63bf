//! The keys that sign and verify the tokens of logins.

use crate::AccountError;
use crate::key_readings::Reading;
use crate::records::SIGNING_KEYS;
use crate::secret::TokenSecret;
use crate::signing_keys::SigningKeys;
use crate::token::{Claims, TokenKey};
use muster_persistent::Persistent;
use std::time::{Duration, Instant};

pub(crate) struct Keyring {
    pub(crate) replicated: SigningKeys,
    /// The first one signs instead of the replicated keys. All verify.
    shared: Vec<TokenSecret>,
}

impl Keyring {
    pub(crate) fn new(persistent: Persistent, shared: Vec<TokenSecret>, token_ttl: Duration) -> Self {
        Self {
            replicated: SigningKeys::of_members(persistent, SIGNING_KEYS, token_ttl, 10),
            shared,
        }
    }

    /// Returns the key for new tokens. `None` if there is no key yet. `reading` is that of the linked Nacos.
    pub(crate) fn signer(&self, now_ms: u64, reading: Option<Reading>) -> Option<TokenKey> {
        match self.shared.first() {
            Some(shared) => Some(shared.signer(reading)),
            None => self.replicated.signer(now_ms).map(|key| TokenKey::new(&key.secret)),
        }
    }

    /// Returns the claims of a token that one of the keys has signed. The token can have expired.
    pub(crate) fn verify(&self, token: &str, now_ms: u64) -> Option<Claims> {
        let mut replicated = self.replicated.all(now_ms).map(|key| TokenKey::new(&key.secret));
        let of_shared = self.shared.iter().find_map(|secret| Some(secret.verify(token)?.1));
        of_shared.or_else(|| replicated.find_map(|key| key.verify(token)))
    }

    /// Creates a key if there is none.
    pub(crate) async fn ensure(&self, now_ms: u64, deadline: Instant) -> Result<(), AccountError> {
        match self.shared.first() {
            Some(_) => Ok(()),
            None => self.replicated.ensure(now_ms, deadline).await,
        }
    }
}
