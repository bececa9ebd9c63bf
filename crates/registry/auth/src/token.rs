//! Signs and verifies login tokens: JSON Web Tokens with an HMAC, in exactly the form that Nacos writes and reads.
//!
//! The first part of a token is one fixed text for each algorithm, and a key belongs to one algorithm. A token cannot choose how it
//! is verified.

use crate::jwt;
use ring::hmac;
use serde::{Deserialize, Serialize};

const HS256: &str = "eyJhbGciOiJIUzI1NiJ9";

/// What a token says.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Claims {
    /// The name of the user.
    pub(crate) sub: String,
    /// When it expires, in seconds since the epoch.
    pub(crate) exp: u64,
    /// When the password that it was issued for was set, in milliseconds since the epoch. `None` in tokens of Nacos.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) password_set_ms: Option<u64>,
    /// Random, so that two logins in the same second can be ended separately. Empty in tokens of Nacos.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) jti: String,
    /// The password has come without TLS, although the node offers it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) plain: bool,
}

/// A key with its algorithm.
pub(crate) struct TokenKey {
    key: hmac::Key,
    /// `{"alg":"HS256"}` in base64, or the same with 384 or 512.
    header: &'static str,
}

impl TokenKey {
    /// The length of the secret determines the algorithm, as in Nacos.
    pub(crate) fn new(secret: &[u8]) -> Self {
        let (algorithm, header) = match secret.len() {
            ..48 => (hmac::HMAC_SHA256, HS256),
            48..64 => (hmac::HMAC_SHA384, "eyJhbGciOiJIUzM4NCJ9"),
            64.. => (hmac::HMAC_SHA512, "eyJhbGciOiJIUzUxMiJ9"),
        };
        Self {
            key: hmac::Key::new(algorithm, secret),
            header,
        }
    }

    /// Up to 2.2.0, Nacos signs with SHA-256 whatever the length of the secret is.
    pub(crate) fn sha_256(secret: &[u8]) -> Self {
        Self {
            key: hmac::Key::new(hmac::HMAC_SHA256, secret),
            header: HS256,
        }
    }

    pub(crate) fn sign(&self, claims: &Claims) -> String {
        jwt::encode(self.header, claims, |signed| hmac::sign(&self.key, signed))
    }

    /// Returns the claims if this key has signed them. The token can have expired.
    pub(crate) fn verify(&self, token: &str) -> Option<Claims> {
        jwt::verify_hmac(&self.key, self.header, token)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jwt::TOKEN_BYTES_MAX;
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;

    const SECRET: &[u8] = b"0123456789abcdef0123456789abcdef";

    fn claims() -> Claims {
        Claims {
            sub: "ann".to_owned(),
            exp: 1_700_000_000,
            password_set_ms: Some(7),
            jti: "1f".to_owned(),
            plain: false,
        }
    }

    /// A token with any header, signed with SHA-256.
    fn forge(header: &str, claims: &str, secret: &[u8]) -> String {
        let signed = format!("{}.{}", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims));
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    #[test]
    fn a_token_is_read_with_its_own_key_only() {
        for length in [32, 48, 64] {
            let key = TokenKey::new(&vec![7; length]);
            let token = key.sign(&claims());
            assert_eq!(key.verify(&token), Some(claims()), "{length}");
            assert_eq!(TokenKey::new(&vec![8; length]).verify(&token), None);
            assert_eq!(TokenKey::new(&vec![7; length + 16]).verify(&token), None);
        }
    }

    #[test]
    fn a_token_of_nacos_is_read() {
        let token = forge(r#"{"alg":"HS256"}"#, r#"{"sub":"nacos","exp":1700000000}"#, SECRET);
        let found = TokenKey::new(SECRET).verify(&token).unwrap();
        assert_eq!((found.sub.as_str(), found.password_set_ms), ("nacos", None));
    }

    #[test]
    fn a_token_cannot_choose_how_it_is_verified() {
        let body = r#"{"sub":"nacos","exp":99999999999}"#;
        let key = TokenKey::new(SECRET);
        assert!(key.verify(&forge(r#"{"alg":"HS256"}"#, body, SECRET)).is_some());
        for algorithm in ["none", "None", "nOnE", "", "RS256", "ES256", "HS384", "HS512", "hs256"] {
            let header = format!(r#"{{"alg":"{algorithm}"}}"#);
            let token = forge(&header, body, SECRET);
            assert_eq!(key.verify(&token), None, "{algorithm}");
            let unsigned = &token[..=token.rfind('.').unwrap()];
            assert_eq!(key.verify(unsigned), None, "{algorithm} without a signature");
        }
    }

    #[test]
    fn changed_and_cut_tokens_are_refused() {
        let key = TokenKey::new(SECRET);
        let token = key.sign(&claims());
        for end in 0..token.len() {
            assert_eq!(key.verify(&token[..end]), None, "{end}");
        }
        let other = key.sign(&Claims {
            sub: "ben".to_owned(),
            ..claims()
        });
        let parts: Vec<_> = token.split('.').collect();
        let others: Vec<_> = other.split('.').collect();
        for mixed in [
            format!("{}.{}.{}", parts[0], others[1], parts[2]),
            format!("{token}."),
            format!("{token}="),
            format!("{token}.{}", parts[2]),
            format!(" {token}"),
            "AUTH_DISABLED".to_owned(),
            ".".repeat(10),
            "a".repeat(TOKEN_BYTES_MAX + 1),
        ] {
            assert_eq!(key.verify(&mixed), None, "{mixed}");
        }
    }

    #[test]
    fn a_token_without_an_end_is_refused() {
        let key = TokenKey::new(SECRET);
        for body in [
            r#"{"sub":"nacos"}"#,
            r#"{"sub":"nacos","exp":null}"#,
            r#"{"exp":99999999999}"#,
            "[]",
            "x",
        ] {
            assert_eq!(key.verify(&forge(r#"{"alg":"HS256"}"#, body, SECRET)), None, "{body}");
        }
    }
}
