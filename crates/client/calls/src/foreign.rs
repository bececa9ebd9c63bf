//! Lets another HTTP library make a call. This crate chooses the instance, and learns from the result.

use crate::error::CallError;
use crate::flight::Flight;
use http::uri::Authority;
use http::{Response, StatusCode};
use tracing::Span;

/// A call that another HTTP library makes. [`ServiceClient::begin`](crate::ServiceClient::begin) chooses its instance.
///
/// If it is dropped without a result, it counts as cancelled.
#[derive(Debug)]
pub struct ForeignCall {
    address: Authority,
    flight: Flight,
    span: Span,
}

impl ForeignCall {
    pub(crate) fn new(address: Authority, flight: Flight, span: Span) -> Self {
        Self { address, flight, span }
    }

    /// Returns the address of the instance.
    pub fn address(&self) -> &Authority {
        &self.address
    }

    /// Reports the result of the call: the status of the response, or the error if there was no response.
    pub fn end(mut self, answer: Result<StatusCode, CallError>) {
        let answer = answer.map(|status| {
            let mut response = Response::new(());
            *response.status_mut() = status;
            response
        });
        self.flight.answered(&answer);
        crate::trace::ended(&self.span, &answer);
    }
}
