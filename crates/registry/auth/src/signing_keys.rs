//! Replicated keys that sign tokens.
//!
//! Each member verifies the tokens of all others. A new key signs only after everybody who verifies tokens has it.

use crate::AccountError;
use crate::password::random;
use crate::records::SigningKeyRecord;
use crate::table::{self, Draft};
use muster_persistent::Persistent;
use std::time::{Duration, Instant};

/// The keys for one kind of tokens.
pub(crate) struct SigningKeys {
    pub(crate) persistent: Persistent,
    /// Start of the names of their records. A number follows.
    pub(crate) prefix: &'static str,
    /// How long a new key only verifies tokens, before it signs them.
    pub(crate) published_before_use: Duration,
    /// How long a token is valid at most, or how long a replaced key counts if that is shorter.
    pub(crate) token_ttl: Duration,
    /// The most keys whose tokens can still be valid. Each one makes it slower to refuse a forged token.
    pub(crate) max: usize,
    /// Creates a key with this time of creation.
    pub(crate) create: fn(u64) -> SigningKeyRecord,
}

/// Creates a key for HMACs, which has no public part.
fn new_hmac_key(created_ms: u64) -> SigningKeyRecord {
    SigningKeyRecord {
        secret: random::<32>().to_vec(),
        created_ms,
        public_key: Vec::new(),
    }
}

impl SigningKeys {
    /// Returns keys for HMACs, with which only members verify tokens.
    pub(crate) fn of_members(persistent: Persistent, prefix: &'static str, token_ttl: Duration, max: usize) -> Self {
        Self {
            persistent,
            prefix,
            // The members have a new key after some milliseconds.
            published_before_use: Duration::from_secs(10),
            token_ttl,
            max,
            create: new_hmac_key,
        }
    }

    /// Returns the keys with the number in their names, oldest first.
    fn numbered(&self) -> Vec<(u64, SigningKeyRecord)> {
        let records = table::list::<SigningKeyRecord>(&self.persistent, self.prefix).into_iter();
        let mut keys: Vec<_> = records
            .filter_map(|(number, key)| Some((number.parse().ok()?, key)))
            .collect();
        keys.sort_by_key(|(number, _)| *number);
        keys
    }

    /// Returns all keys, newest first. No token may be verified with them: see [`Self::all`].
    pub(crate) fn stored(&self) -> impl Iterator<Item = SigningKeyRecord> {
        self.numbered().into_iter().rev().map(|(_, key)| key)
    }

    /// Returns the numbers of the keys whose last token has expired, if tokens are valid for `token_ttl` at most.
    fn ended(&self, keys: &[(u64, SigningKeyRecord)], token_ttl: Duration, now_ms: u64) -> Vec<u64> {
        let last_token_ms = self.published_before_use.saturating_add(token_ttl).as_millis() as u64;
        let successors = keys.iter().skip(1).map(|(_, successor)| successor);
        let pairs = keys.iter().zip(successors);
        let ended = pairs.filter(|(_, next)| next.created_ms.saturating_add(last_token_ms) < now_ms);
        ended.map(|((number, _), _)| *number).collect()
    }

    /// Returns the keys whose tokens can still be valid, newest first. Older keys are ignored even if they still exist. Otherwise
    /// somebody who has copied one could sign tokens forever.
    pub(crate) fn all(&self, now_ms: u64) -> impl Iterator<Item = SigningKeyRecord> {
        self.all_within(self.token_ttl, now_ms)
    }

    /// Returns the same for tokens of a kind that is valid for `token_ttl` at most.
    pub(crate) fn all_within(&self, token_ttl: Duration, now_ms: u64) -> impl Iterator<Item = SigningKeyRecord> {
        let keys = self.numbered();
        let ended = self.ended(&keys, token_ttl, now_ms);
        let left = keys
            .into_iter()
            .rev()
            .filter(move |(number, _)| !ended.contains(number));
        left.map(|(_, key)| key)
    }

    /// Returns the key for new tokens. `None` if there is no key yet.
    pub(crate) fn signer(&self, now_ms: u64) -> Option<SigningKeyRecord> {
        let published_ms = self.published_before_use.as_millis() as u64;
        let mut keys = self.numbered();
        let newest = keys
            .iter()
            .rposition(|(_, key)| key.created_ms + published_ms <= now_ms);
        (!keys.is_empty()).then(|| keys.swap_remove(newest.unwrap_or(0)).1)
    }

    /// Creates a key if there is none.
    pub(crate) async fn ensure(&self, now_ms: u64, deadline: Instant) -> Result<(), AccountError> {
        if self.persistent.count(self.prefix) > 0 {
            return Ok(());
        }
        table::change(&self.persistent, deadline, |draft| {
            let key = format!("{}1", self.prefix);
            if draft.read::<SigningKeyRecord>(&key).is_none() && self.numbered().is_empty() {
                draft.put(key, &(self.create)(now_ms));
            }
            Ok(())
        })
        .await
    }

    /// Creates a key, which signs all tokens after `published_before_use`. Deletes keys whose last token has expired. If it
    /// `ends_others`, it deletes all other keys and signs at once. Returns the new key.
    pub(crate) fn rotate(
        &self,
        draft: &mut Draft<'_>,
        ends_others: bool,
        now_ms: u64,
    ) -> Result<SigningKeyRecord, AccountError> {
        let keys = self.numbered();
        let ended: Vec<_> = match ends_others {
            true => keys.iter().map(|(number, _)| *number).collect(),
            false => self.ended(&keys, self.token_ttl, now_ms),
        };
        if keys.len() - ended.len() >= self.max {
            return Err(AccountError::Full {
                what: "keys whose tokens are still valid",
                max: self.max,
            });
        }
        let number = keys.last().map_or(1, |(number, _)| number + 1);
        let key = format!("{}{number}", self.prefix);
        // Makes the write fail if another member creates the same key now.
        draft.read::<SigningKeyRecord>(&key);
        let new = (self.create)(now_ms);
        draft.put(key, &new);
        for number in ended {
            draft.delete(format!("{}{number}", self.prefix));
        }
        Ok(new)
    }
}
