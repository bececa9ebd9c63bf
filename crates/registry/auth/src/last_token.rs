//! Remembers the last token of a connection, so that it is not hashed and looked up for each request.

use crate::auth::Auth;
use crate::token_cache::VerifiedToken;
use crate::{Credentials, Mode};
use muster_model::Caller;
use parking_lot::Mutex;
use std::sync::Arc;

/// The last token that a connection sent, with its sender.
///
/// A client sends the same token with each request. Comparing it with the last one takes a tenth of the time of hashing it.
#[derive(Default)]
pub struct LastToken(Mutex<Option<(Box<str>, Arc<VerifiedToken>)>>);

impl Auth {
    /// Returns the sender of a request, if that is known without waiting. Otherwise [`Auth::caller`] has to find out.
    pub fn known_caller(&self, last: &LastToken, credentials: Credentials<'_>) -> Option<Arc<Caller>> {
        match credentials {
            _ if self.mode() == Mode::Open => Some(self.unrestricted()),
            Credentials::None => Some(self.anonymous()),
            Credentials::Token(token) => self.sender_of(last, token),
            Credentials::Password { .. } => None,
        }
    }

    fn sender_of(&self, last: &LastToken, token: &str) -> Option<Arc<Caller>> {
        let mut last = last.0.lock();
        if let Some((text, verified)) = &*last
            && **text == *token
            && let Some(caller) = self.still_valid(verified)
        {
            return Some(caller);
        }
        let verified = self.verified(token).ok()?;
        let caller = self.unless_expired(&verified).ok()?;
        *last = Some((token.into(), verified));
        Some(caller)
    }
}
