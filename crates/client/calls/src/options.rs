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

    /// Marks the request as idempotent, so that it may be retried. Without this option, only the methods that HTTP defines as idempotent
    /// are retried after the request has been sent.
    pub const fn idempotent(mut self) -> Self {
        self.idempotent = true;
        self
    }

    /// Shares one response between equal requests of the same `RequestScope`. This applies only to GET and HEAD requests without a body.
    /// Inside a scope, a response of more than 1 MiB fails with `CallError::BodyTooLarge`.
    pub const fn cached(mut self) -> Self {
        self.cached = true;
        self
    }

    /// Adds these options to `request`.
    pub fn apply<B>(self, request: &mut http::Request<B>) {
        request.extensions_mut().insert(self);
    }
}
