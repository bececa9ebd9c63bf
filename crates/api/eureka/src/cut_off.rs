//! Which of Eureka's clients a node that is cut off [sends on](muster_http::cut_off). Scripts may not try again, so they get their answers.

use hyper::StatusCode;
use muster_http::call::CheckedRequest;
use muster_http::cut_off::{Dispensable, EUREKA_INTERVAL};
use muster_http::reply::Reply;
use muster_wire::Library;
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// Longer than a drain that was under way when a delta was refused.
const REFUSAL_MATTERS: Duration = Duration::from_secs(300);

/// Returns `answer`, or the reply that sends the client on.
pub(crate) fn after_renewal(request: &CheckedRequest<'_>, answer: Reply) -> Reply {
    // The status 404 must arrive, because it makes the client register again.
    if answer.status != StatusCode::OK || !request.is_cut_off() {
        return answer;
    }
    let library = Library::of_eureka_renewal(
        request.form.verbatim("lastDirtyTimestamp").is_some(),
        request.header("user-agent"),
        request.header("accept-encoding"),
    );
    if !library.retries_renewals {
        return answer;
    }
    request
        .send_on(Dispensable::EurekaRenewal, library, request.uri.path())
        .unwrap_or(answer)
}

/// When this node has last refused a delta.
#[derive(Default)]
pub(crate) struct RefusedDeltas(Mutex<Option<Instant>>);

impl RefusedDeltas {
    /// Returns `answer`, or the reply that sends the client on. Only Java needs that: the other libraries fetch where they renew.
    pub(crate) fn after_delta(&self, request: &CheckedRequest<'_>, answer: Reply) -> Reply {
        if answer.status != StatusCode::OK || !request.is_cut_off() {
            return answer;
        }
        let agent = request.agent_text();
        let Some(library) = Library::of_eureka_delta(agent) else {
            return answer;
        };
        let Some(refusal) = request.send_on(Dispensable::EurekaDelta, library, agent) else {
            return answer;
        };
        self.note(request.context.received);
        refusal
    }

    pub(crate) fn note(&self, refused: Instant) {
        *self.0.lock() = Some(refused);
    }

    /// How much later than usual a client may learn of a change. A drain waits that much longer (G13).
    pub(crate) fn lag(&self, now: Instant) -> Duration {
        match *self.0.lock() {
            Some(refused) if now < refused + REFUSAL_MATTERS => EUREKA_INTERVAL,
            _ => Duration::ZERO,
        }
    }
}
