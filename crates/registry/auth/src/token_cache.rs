//! The tokens that this member has verified, so that a request costs no check of a signature.

use muster_model::Caller;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Beyond this many tokens, all are forgotten and verified again.
const TOKENS_MAX: usize = 100_000;
const MINUTE_MS: u64 = 60_000;

/// A verified token.
pub(crate) struct VerifiedToken {
    pub(crate) caller: Arc<Caller>,
    pub(crate) expires_ms: u64,
    /// The value of `changes` when it was verified. It is verified again after each change.
    pub(crate) at: u64,
}

impl VerifiedToken {
    /// `expires` is in seconds since the epoch.
    pub(crate) fn new(caller: Arc<Caller>, expires: u64, at: u64) -> Arc<Self> {
        Arc::new(Self {
            caller,
            expires_ms: expires.saturating_mul(1_000),
            at,
        })
    }
}

#[derive(Default)]
pub(crate) struct TokenCache {
    /// By the SHA-256 of the token.
    tokens: papaya::HashMap<[u8; 32], Arc<VerifiedToken>>,
    swept_in_minute: AtomicU64,
}

impl TokenCache {
    /// Returns a token if no account has changed since it was verified. It may have expired.
    pub(crate) fn get(&self, hash: &[u8; 32], changes: u64) -> Option<Arc<VerifiedToken>> {
        self.tokens.pin().get(hash).filter(|kept| kept.at == changes).cloned()
    }

    /// Adds a token. The first call in each minute drops those that have expired or must be verified again. Each login has a token of
    /// its own, so they would otherwise pile up for weeks.
    pub(crate) fn insert(&self, hash: [u8; 32], verified: Arc<VerifiedToken>, now_ms: u64) {
        let tokens = self.tokens.pin();
        let minute = now_ms / MINUTE_MS;
        if self.swept_in_minute.swap(minute, Ordering::Relaxed) != minute {
            tokens.retain(|_, kept| kept.expires_ms >= now_ms && kept.at >= verified.at);
        }
        if tokens.len() >= TOKENS_MAX {
            tokens.clear();
        }
        tokens.insert(hash, verified);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tokens_that_are_still_of_use_stay_in_memory() {
        let cache = TokenCache::default();
        let insert = |name, expires, changes, now_ms| {
            let verified = VerifiedToken::new(Arc::new(Caller::anonymous()), expires, changes);
            cache.insert([name; 32], verified, now_ms);
        };
        let (outdated, expired, valid, new) = (1, 2, 3, 4);
        insert(outdated, 900, 0, 0);
        insert(expired, 30, 1, 0);
        insert(valid, 900, 1, 0);
        assert!(cache.get(&[outdated; 32], 1).is_none());
        insert(new, 900, 1, MINUTE_MS);
        let is_kept = |name| cache.tokens.pin().contains_key(&[name; 32]);
        assert_eq!([outdated, expired, valid, new].map(is_kept), [false, false, true, true]);
    }
}
