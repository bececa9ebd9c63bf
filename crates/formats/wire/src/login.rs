//! The token that a client gets for a login, and when the client logs in again.

use serde::Deserialize;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The part of its lifetime after which a token is replaced.
const RENEWED_AFTER: f64 = 0.8;
/// A token that is refused although it is younger than this is not replaced: a permission is missing, not a login.
const RENEWED_MIN: Duration = Duration::from_secs(10);
/// The lifetime of a token if the server does not tell it.
const DEFAULT_SECONDS: u64 = 300;

#[derive(Deserialize)]
struct Answer {
    #[serde(alias = "accessToken")]
    access_token: String,
    #[serde(alias = "tokenTtl")]
    expires_in: Option<u64>,
}

/// An access token that a client holds.
pub struct AccessToken {
    text: Arc<str>,
    issued: Instant,
    life: Duration,
}

impl AccessToken {
    /// Reads the answer to a login at Nacos, or that of an OAuth2 server. `None` if it contains no token.
    pub fn parse(answer: &[u8], now: Instant) -> Option<Self> {
        let answer: Answer = serde_json::from_slice(answer).ok()?;
        Some(Self {
            text: answer.access_token.into(),
            issued: now,
            life: Duration::from_secs(answer.expires_in.unwrap_or(DEFAULT_SECONDS)),
        })
    }

    pub fn text(&self) -> Arc<str> {
        self.text.clone()
    }

    /// Whether to use the token, and not to log in again. `refused` is a token that a server has just refused.
    pub fn is_fresh(&self, now: Instant, refused: Option<&str>) -> bool {
        let age = now - self.issued;
        let is_refused = refused == Some(&*self.text) && age >= RENEWED_MIN;
        age < self.life.mul_f64(RENEWED_AFTER) && !is_refused
    }

    /// Whether the token is still of use if a new login has failed.
    pub fn is_valid(&self, now: Instant, refused: Option<&str>) -> bool {
        now - self.issued < self.life && refused != Some(&*self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(clippy::disallowed_methods, reason = "any instant does as the start")]
    fn a_token_is_replaced_before_it_expires_and_after_a_refusal_unless_it_is_new() {
        let now = Instant::now();
        let token = AccessToken::parse(br#"{"accessToken":"a","tokenTtl":100}"#, now).unwrap();
        let is_fresh = |seconds, refused| token.is_fresh(now + Duration::from_secs(seconds), refused);
        assert!(is_fresh(79, None) && !is_fresh(81, None));
        assert!(is_fresh(9, Some("a")) && !is_fresh(11, Some("a")));
        assert!(is_fresh(11, Some("b")), "another request has replaced it");
        let is_valid = |seconds, refused| token.is_valid(now + Duration::from_secs(seconds), refused);
        assert!(is_valid(99, None) && !is_valid(100, None) && !is_valid(1, Some("a")));
    }
}
