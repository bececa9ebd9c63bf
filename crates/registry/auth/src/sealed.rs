//! Signed tokens that only this cluster reads: authorization codes, refresh tokens, and access tokens that are not JSON Web
//! Tokens.
//!
//! A token contains its claims and a signature. So nothing is stored that could be used as a token, and the same token can be
//! created again.

use crate::clients::TOKEN_SECONDS;
use crate::jwt;
use crate::records::{SEAL_KEYS, SigningKeyRecord};
use crate::signing_keys::SigningKeys;
use muster_persistent::Persistent;
use ring::hmac;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// A code goes through the browser and is exchanged at once.
pub(crate) const CODE_SECONDS: u64 = 60;
/// A week. Refresh tokens can be valid for a year, but clients that are in use get one with the newest key at each refresh.
const REPLACED_KEY_SECONDS: u64 = 7 * 86_400;

/// A kind of token. A token of one kind is never accepted as one of another kind.
pub(crate) struct Kind {
    /// How the tokens start.
    pub(crate) start: &'static str,
    /// How long a replaced key still verifies them. Somebody who has copied it, for example from an old backup, can create tokens
    /// for this time.
    key_kept: Duration,
}

pub(crate) const CODE: Kind = Kind {
    start: "muster_code",
    key_kept: Duration::from_secs(CODE_SECONDS),
};
pub(crate) const ACCESS: Kind = Kind {
    start: "muster_access",
    key_kept: Duration::from_secs(*TOKEN_SECONDS.end()),
};
/// The login of a person to the console at an external issuer.
pub(crate) const SESSION: Kind = Kind {
    start: "muster_session",
    key_kept: ACCESS.key_kept,
};
pub(crate) const REFRESH: Kind = Kind {
    start: "muster_refresh",
    key_kept: Duration::from_secs(REPLACED_KEY_SECONDS),
};

pub(crate) fn keys(persistent: Persistent) -> SigningKeys {
    // 100 keys are more than a week can have: the keys of access tokens can be replaced ten times a day.
    SigningKeys::of_members(persistent, SEAL_KEYS, REFRESH.key_kept, 100)
}

fn hmac_key(key: &SigningKeyRecord) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &key.secret)
}

pub(crate) fn seal(key: &SigningKeyRecord, kind: &Kind, content: &impl Serialize) -> String {
    jwt::encode(kind.start, content, |signed| hmac::sign(&hmac_key(key), signed))
}

/// Returns the content of a token of this kind, if one of the keys has signed it.
pub(crate) fn open<C: DeserializeOwned>(keys: &SigningKeys, kind: &Kind, text: &str, now_ms: u64) -> Option<C> {
    let mut keys = keys.all_within(kind.key_kept, now_ms);
    keys.find_map(|key| jwt::verify_hmac(&hmac_key(&key), kind.start, text))
}
