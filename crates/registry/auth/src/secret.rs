//! A key for tokens that an operator sets, so that Nacos servers and muster accept each other's tokens.

use base64::Engine;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use std::fmt;

/// Nacos accepts keys with and without padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The shortest key of HMAC-SHA-256 (RFC 7518, 3.2).
const BYTES_MIN: usize = 32;

/// How the keys start that Nacos has shipped or has shown in its documentation. Whoever knows them can sign tokens.
const PUBLISHED: [&str; 2] = ["SecretKey0123", "ThisIsMyCustomSecretKey"];

/// A key for tokens. Its text never appears in logs.
#[derive(Clone, PartialEq, Eq)]
pub struct TokenSecret(Vec<u8>);

/// Why a text cannot be used as a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TokenSecretError {
    #[error("must be base64")]
    NotBase64,
    #[error("must have at least {BYTES_MIN} bytes before base64")]
    TooShort,
    #[error("is published in the documentation of Nacos, so everybody could sign tokens")]
    Published,
}

impl TokenSecret {
    /// Parses the value of `nacos.core.auth.plugin.nacos.token.secret.key`.
    ///
    /// # Errors
    /// [`TokenSecretError`].
    pub fn parse(text: &str) -> Result<Self, TokenSecretError> {
        let is_published = |text: &[u8]| PUBLISHED.iter().any(|start| text.starts_with(start.as_bytes()));
        if is_published(text.as_bytes()) {
            return Err(TokenSecretError::Published);
        }
        let secret = BASE64.decode(text).map_err(|_| TokenSecretError::NotBase64)?;
        if is_published(&secret) {
            return Err(TokenSecretError::Published);
        }
        if secret.len() < BYTES_MIN {
            return Err(TokenSecretError::TooShort);
        }
        Ok(Self(secret))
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

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for TokenSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenSecret(…)")
    }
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
            (
                "not base64 at all, but long enough for a key",
                TokenSecretError::NotBase64,
            ),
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
    fn a_key_is_not_printed() {
        let secret = TokenSecret::parse(&BASE64.encode([b'k'; 32])).unwrap();
        assert_eq!(format!("{secret:?}"), "TokenSecret(…)");
    }
}
