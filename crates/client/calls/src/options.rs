//! Options of a single call, such as its timeout.

use std::time::Duration;

/// Options of one call. They are an extension of the request:
///
/// ```
/// # use muster_calls::{Body, CallOptions};
/// # use std::time::Duration;
/// let mut request = http::Request::post("/orders").body(Body::from("{}")).unwrap();
/// CallOptions::new().timeout(Duration::from_millis(300)).idempotent().apply(&mut request);
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CallOptions {
    pub(crate) timeout: Option<Duration>,
    pub(crate) idempotent: bool,
    pub(crate) cached: bool,
}

impl CallOptions {
    /// Returns options that change nothing.
    pub const fn new() -> Self {
        Self {
            timeout: None,
            idempotent: false,
            cached: false,
        }
    }

    /// Replaces the timeout of the service for this call.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Says that the service can get the request twice without harm. Without it, only the methods that HTTP defines as
    /// idempotent are sent again.
    pub const fn idempotent(mut self) -> Self {
        self.idempotent = true;
        self
    }

    /// Shares the answer between equal requests of one `RequestScope`. Only for GET and HEAD without a body, and for answers of
    /// at most 1 MiB: in a scope, a longer one is the error `CallError::BodyTooLarge`.
    pub const fn cached(mut self) -> Self {
        self.cached = true;
        self
    }

    /// Adds these options to `request`.
    pub fn apply<B>(self, request: &mut http::Request<B>) {
        request.extensions_mut().insert(self);
    }
}
