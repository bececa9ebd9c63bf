//! Signs and verifies the access tokens of OAuth2: JSON Web Tokens with an ECDSA signature, in the form of RFC 9068.
//!
//! The first part of a token is a fixed text for each key and [`JwtType`]. A token cannot choose how it is verified.

use crate::clients::TOKEN_SECONDS;
use crate::jwt;
use crate::records::{OAUTH_KEYS, SigningKeyRecord};
use crate::signing_keys::SigningKeys;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use muster_persistent::Persistent;
use ring::digest;
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair, UnparsedPublicKey,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long a new key is published before it signs. Other servers read the keys again after five minutes: Spring Security's
/// default, and the `max-age` of the response with the keys.
const PUBLISHED_BEFORE_USE: Duration = Duration::from_secs(600);

/// Tokens with a shorter life, in seconds, are valid until the end of the second in which they expire. Times are whole seconds, so
/// they could otherwise expire before the client has them.
const SHORT_LIFE: u64 = 10;

/// The type that the header of a token names. Servers that check tokens accept only one of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum JwtType {
    /// `at+jwt`, which RFC 9068 demands.
    #[default]
    AccessToken,
    /// `JWT`, which Spring Security demands by default.
    Plain,
}

/// The claims of an access token.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AccessClaims {
    /// The URL of the cluster that issued it.
    pub iss: String,
    /// Who it was issued for.
    pub sub: String,
    pub client_id: String,
    /// The servers that accept it.
    pub aud: Vec<String>,
    /// Scopes, separated by spaces.
    pub scope: String,
    /// When it was issued, in seconds since the epoch.
    pub iat: u64,
    /// When it expires, in seconds since the epoch.
    pub exp: u64,
    /// Its id.
    pub jti: String,
    /// The epoch of the client when it was issued.
    pub(crate) epoch: u64,
    /// When the password that the user logged in with was set. Absent if the token was issued for the client itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) password_set_ms: Option<u64>,
    /// The name of the authorization that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) authorization: Option<String>,
}

impl AccessClaims {
    /// Until when this cluster accepts it, in seconds since the epoch.
    pub(crate) fn ends(&self) -> u64 {
        self.exp + u64::from(self.exp < self.iat + SHORT_LIFE)
    }

    /// The user who has logged in. `None` if the token was issued for the client itself.
    pub fn user(&self) -> Option<&str> {
        self.password_set_ms.map(|_| self.sub.as_str())
    }
}

pub(crate) fn keys(persistent: Persistent) -> SigningKeys {
    SigningKeys {
        persistent,
        prefix: OAUTH_KEYS,
        published_before_use: PUBLISHED_BEFORE_USE,
        token_ttl: Duration::from_secs(*TOKEN_SECONDS.end()),
        max: 10,
        create: new_key,
    }
}

fn new_key(created_ms: u64) -> SigningKeyRecord {
    let secret = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &SystemRandom::new())
        .expect("the system has a source of random numbers");
    let pair = key_pair(secret.as_ref()).expect("a new key can be read");
    SigningKeyRecord {
        secret: secret.as_ref().to_vec(),
        created_ms,
        public_key: pair.public_key().as_ref().to_vec(),
    }
}

fn key_pair(secret: &[u8]) -> Option<EcdsaKeyPair> {
    EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, secret, &SystemRandom::new()).ok()
}

/// Returns a token. `None` if the key cannot be read.
pub(crate) fn sign(key: &SigningKeyRecord, kind: JwtType, claims: &AccessClaims) -> Option<String> {
    let pair = key_pair(&key.secret)?;
    let header = PublicKey::of(key)?.header(kind);
    Some(jwt::encode(&header, claims, |signed| {
        pair.sign(&SystemRandom::new(), signed)
            .expect("the system has a source of random numbers")
    }))
}

/// Returns the claims of a token that one of the keys has signed. The token can have expired.
pub(crate) fn verify(keys: &SigningKeys, token: &str, now_ms: u64) -> Option<AccessClaims> {
    let token = jwt::Parts::split(token)?;
    let key = keys.all(now_ms).find(|key| {
        let kinds = [JwtType::AccessToken, JwtType::Plain];
        PublicKey::of(key).is_some_and(|public| kinds.iter().any(|kind| public.header(*kind) == token.header))
    })?;
    let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, key.public_key);
    let verified = key.verify(token.signed.as_bytes(), &token.signature);
    verified.ok().and_then(|()| token.claims())
}

/// Returns the keys with which other servers verify tokens.
pub(crate) fn public_keys(keys: &SigningKeys, now_ms: u64) -> Vec<PublicKey> {
    keys.all(now_ms).filter_map(|key| PublicKey::of(&key)).collect()
}

/// A point on the curve P-256, in base64.
pub struct PublicKey {
    pub x: String,
    pub y: String,
}

impl PublicKey {
    fn of(key: &SigningKeyRecord) -> Option<Self> {
        // The first byte says that both coordinates follow.
        let coordinates = key.public_key.strip_prefix(&[4])?;
        let (x, y) = coordinates.split_at_checked(32)?;
        Some(Self {
            x: URL_SAFE_NO_PAD.encode(x),
            y: URL_SAFE_NO_PAD.encode(y),
        })
    }

    /// The thumbprint of RFC 7638. It differs from the ids of keys that another cluster had at the same address.
    pub fn id(&self) -> String {
        let members = format!(r#"{{"crv":"P-256","kty":"EC","x":"{}","y":"{}"}}"#, self.x, self.y);
        URL_SAFE_NO_PAD.encode(digest::digest(&digest::SHA256, members.as_bytes()))
    }

    fn header(&self, kind: JwtType) -> String {
        let kind = match kind {
            JwtType::AccessToken => "at+jwt",
            JwtType::Plain => "JWT",
        };
        let header = format!(r#"{{"typ":"{kind}","alg":"ES256","kid":"{}"}}"#, self.id());
        URL_SAFE_NO_PAD.encode(header)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_a_key_is_its_thumbprint() {
        // Computed with Python's hashlib, for the key of RFC 7517, A.1.
        let key = PublicKey {
            x: "MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4".to_owned(),
            y: "4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM".to_owned(),
        };
        assert_eq!(key.id(), "cn-I_WNMClehiVp51i_0VpOENW1upEerA8sEam5hn-s");
    }
}
