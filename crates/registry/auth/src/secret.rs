//! A key for tokens that an operator sets, so that Nacos servers and muster accept each other's tokens.

use crate::key_readings::{BASE64, Reading};
use crate::token::{Claims, TokenKey};
use base64::Engine;
use std::fmt;

/// The shortest key of HMAC-SHA-256 (RFC 7518, 3.2).
const BYTES_MIN: usize = 32;

/// How the keys start that Nacos has shipped or has shown in its documentation. Whoever knows them can sign tokens.
const PUBLISHED: [&str; 2] = ["SecretKey0123", "ThisIsMyCustomSecretKey"];
/// Parts of the lines around the key in Nacos's settings. Those lines are public, too.
const OF_SETTINGS: [&str; 5] = ["${", "secret.key", "nacos.core.", "nacos.plugin.", "NACOS_AUTH_"];

/// A key for tokens, in each way in which a version of Nacos reads it. Its text never appears in logs.
#[derive(Clone, PartialEq, Eq)]
pub struct TokenSecret(Vec<(Reading, Vec<u8>)>);

/// A key of Nacos that others may know. It only verifies the tokens of clients during a migration, and cannot sign.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnsafeTokenSecret(TokenSecret);

/// Why a text cannot be used as a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TokenSecretError {
    #[error("must have at least {BYTES_MIN} bytes, or 43 characters if it is base64")]
    TooShort,
    #[error(
        "is published in the documentation of Nacos, so everybody could sign tokens; to migrate from a Nacos with this key, name the \
         file in access.unsafe_token_secret_file instead"
    )]
    Published,
    #[error("must be only the value of the key, without a comment, the name of a setting or a placeholder")]
    NotAValue,
}

/// Refuses what an operator has copied along with a key. Nacos takes any text as a key, so its form proves nothing.
fn check_free_text(text: &str) -> Result<(), TokenSecretError> {
    if text.starts_with('#') || OF_SETTINGS.iter().any(|part| text.contains(part)) {
        return Err(TokenSecretError::NotAValue);
    }
    for start in PUBLISHED {
        // The base64 of an incomplete group of three bytes depends on what follows.
        let encoded = BASE64.encode(&start[..start.len() / 3 * 3]);
        if text.contains(start) || text.contains(&encoded) {
            return Err(TokenSecretError::Published);
        }
    }
    Ok(())
}

impl UnsafeTokenSecret {
    /// As [`TokenSecret::parse`], but also for a published key.
    ///
    /// # Errors
    /// [`TokenSecretError::TooShort`].
    pub fn parse(text: &str) -> Result<Self, TokenSecretError> {
        TokenSecret::read(text.trim()).map(Self)
    }

    /// The default key of Nacos, and the examples of its documentation.
    pub(crate) fn published() -> impl Iterator<Item = Self> {
        let default = format!("SecretKey{}", "0123456789".repeat(6));
        let texts = [
            BASE64.encode(&default),
            BASE64.encode("ThisIsMyCustomSecretKey012345678"),
            default,
        ];
        texts.into_iter().filter_map(|text| Self::parse(&text).ok())
    }

    pub(crate) fn verify(&self, token: &str) -> Option<Claims> {
        self.0.verify(token).map(|(_, claims)| claims)
    }
}

impl TokenSecret {
    /// Parses the value of Nacos's setting `token.secret.key`.
    pub fn parse(text: &str) -> Result<Self, TokenSecretError> {
        let is_published = |text: &[u8]| PUBLISHED.iter().any(|start| text.starts_with(start.as_bytes()));
        if Reading::Base64.of(text).is_none() {
            check_free_text(text)?;
        }
        let secret = Self::read(text)?;
        for (_, bytes) in &secret.0 {
            // The published text can be the key itself, or its base64.
            if is_published(bytes) || is_published(BASE64.encode(bytes).as_bytes()) {
                return Err(TokenSecretError::Published);
            }
        }
        Ok(secret)
    }

    fn read(text: &str) -> Result<Self, TokenSecretError> {
        let mut readings: Vec<_> = Reading::ALL
            .into_iter()
            .filter_map(|it| Some((it, it.of(text)?)))
            .collect();
        readings.retain(|(_, bytes)| bytes.len() >= BYTES_MIN);
        readings.dedup_by(|one, other| one.1 == other.1);
        if readings.is_empty() {
            return Err(TokenSecretError::TooShort);
        }
        Ok(Self(readings))
    }

    /// Returns the claims of a token that any version of Nacos has signed with this key, and how that version reads the key.
    pub(crate) fn verify(&self, token: &str) -> Option<(Reading, Claims)> {
        self.0.iter().find_map(|(reading, bytes)| {
            let claims = TokenKey::new(bytes).verify(token);
            Some((*reading, claims.or_else(|| TokenKey::sha_256(bytes).verify(token))?))
        })
    }

    /// Returns the key for tokens that a Nacos with this reading accepts.
    pub(crate) fn signer(&self, reading: Option<Reading>) -> TokenKey {
        let read = self.0.iter().find(|(known, _)| Some(*known) == reading);
        TokenKey::new(read.map_or(self.bytes(), |(_, bytes)| bytes))
    }

    /// Parses the keys in a file, one on each line. Empty lines do not count.
    ///
    /// # Errors
    /// [`TokenSecretError`], also if there is no key.
    pub fn parse_lines(text: &str) -> Result<Vec<Self>, TokenSecretError> {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let secrets: Vec<_> = lines.map(Self::parse).collect::<Result<_, _>>()?;
        if secrets.is_empty() {
            Err(TokenSecretError::TooShort)
        } else {
            Ok(secrets)
        }
    }

    /// The first reading. Stored secrets are encrypted with it, so it must not depend on the version of Nacos.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0[0].1
    }
}

impl fmt::Debug for TokenSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenSecret(…)")
    }
}

/// The token id of each login by the unsafe key. Other ids are hashes. To revoke one such token is useless, because anybody can sign more.
pub(crate) const UNSAFE_TOKEN_ID: &str = "unsafe";

pub(crate) fn is_by_unsafe_key(login: &muster_model::Login) -> bool {
    &*login.token_id == UNSAFE_TOKEN_ID
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_needs_32_bytes_that_nobody_else_knows() {
        let published = format!("SecretKey{}", "0123456789".repeat(6));
        let encoded = BASE64.encode(&published);
        for (text, expected) in [
            ("", TokenSecretError::TooShort),
            ("c2hvcnQ=", TokenSecretError::TooShort),
            (&format!("'{published}'"), TokenSecretError::Published),
            (&published, TokenSecretError::Published),
            (&encoded, TokenSecretError::Published),
            (
                "VGhpc0lzTXlDdXN0b21TZWNyZXRLZXkwMTIzNDU2Nzg=",
                TokenSecretError::Published,
            ),
        ] {
            assert_eq!(TokenSecret::parse(text), Err(expected), "{text}");
        }
        let own = BASE64.encode([7; 32]);
        assert_eq!(TokenSecret::parse(&own).unwrap().bytes(), [7; 32]);
        assert_eq!(TokenSecret::parse(own.trim_end_matches('=')).unwrap().bytes(), [7; 32]);
    }

    #[test]
    fn a_file_has_at_least_one_key_and_only_good_ones() {
        let line = |byte| BASE64.encode([byte; 32]);
        let read = TokenSecret::parse_lines(&format!("\n{}\n{}\n", line(1), line(2))).unwrap();
        assert_eq!(read.iter().map(|secret| secret.bytes()[0]).collect::<Vec<_>>(), [1, 2]);
        for bad in ["", "\n \n", "c2hvcnQ=", &format!("{}\nc2hvcnQ=", line(1))] {
            assert_eq!(TokenSecret::parse_lines(bad), Err(TokenSecretError::TooShort), "{bad}");
        }
    }

    #[test]
    fn a_public_text_from_the_settings_of_nacos_is_no_key() {
        use TokenSecretError::{NotAValue, Published};
        let default = format!("SecretKey{}", "0123456789".repeat(6));
        for (text, expected) in [
            (format!("${{NACOS_AUTH_TOKEN:{default}}}"), NotAValue),
            (format!("nacos.core.auth.default.token.secret.key={default}"), NotAValue),
            (
                "nacos.core.auth.plugin.nacos.token.expire.seconds=18000".to_owned(),
                NotAValue,
            ),
            (
                format!("### The key that signs all our tokens:\n{}", BASE64.encode([7; 32])),
                NotAValue,
            ),
            (format!("token: {default}"), Published),
            (format!("token: {}", BASE64.encode(&default)), Published),
            (
                "token: VGhpc0lzTXlDdXN0b21TZWNyZXRLZXkwMTIzNDU2Nzg=".to_owned(),
                Published,
            ),
        ] {
            assert_eq!(TokenSecret::parse_lines(&text), Err(expected), "{text}");
        }
    }

    #[test]
    fn a_key_is_not_printed() {
        let secret = TokenSecret::parse(&BASE64.encode([b'k'; 32])).unwrap();
        assert_eq!(format!("{secret:?}"), "TokenSecret(…)");
    }
}
