//! One attempt, from the moment it starts until its answer is read.

use crate::balancer::Balancer;
use crate::clock::Clock;
use crate::error::CallError;
use crate::instance::{CHECK_EVERY, Instance};
use crate::statistics::Event;
use crate::verdict::{FAIR_TIME, Verdict};
use http::Response;
use http::uri::Authority;
use std::slice;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// After this time without an answer, the client checks whether the instance can still be reached.
const CHECK_AFTER: Duration = Duration::from_millis(250);
/// For slow instances, it is this many times their usual response time.
const CHECK_AFTER_FACTOR: f32 = 2.0;

/// Counts an attempt as in flight until it is dropped.
#[derive(Debug)]
pub(crate) struct Flight {
    balancer: Arc<Balancer>,
    instance: Arc<Instance>,
    clock: Clock,
    begun: Duration,
    /// The answers of the instance before this attempt.
    answers_before: u32,
    is_answered: bool,
}

impl Flight {
    pub(crate) fn start(balancer: Arc<Balancer>, instance: Arc<Instance>, clock: Clock) -> Self {
        let begun = clock.now();
        balancer.in_flight.fetch_add(1, Ordering::Relaxed);
        instance.in_flight.fetch_add(1, Ordering::Relaxed);
        instance.begin(begun);
        Self {
            balancer,
            answers_before: instance.answers.load(Ordering::Relaxed),
            instance,
            clock,
            begun,
            is_answered: false,
        }
    }

    /// Says whether the instance has not answered any call since this attempt began, although it had time for that.
    pub(crate) fn is_silent(&self) -> bool {
        let had_time = self.clock.now().saturating_sub(self.begun) >= FAIR_TIME;
        had_time && self.instance.answers.load(Ordering::Relaxed) == self.answers_before
    }

    /// Returns how long to wait for an answer before [`Flight::check`].
    pub(crate) fn check_after(&self) -> Duration {
        let slow_ms = CHECK_AFTER_FACTOR * self.instance.latency.average();
        CHECK_AFTER.max(Duration::from_millis(slow_ms as u64))
    }

    /// Returns the address of the instance, if the caller should find out whether it can still be reached.
    pub(crate) fn check(&self) -> Option<&Authority> {
        let is_due = self.is_silent() && self.instance.begin_check(self.clock.now());
        is_due.then_some(&self.instance.address)
    }

    /// Learns that the instance cannot be reached.
    pub(crate) fn lost(&self) {
        // It may have answered meanwhile.
        if self.is_silent() {
            self.balancer.lost(&self.instance);
        }
    }

    /// Waits until a check, of this or another attempt, finds that the instance cannot be reached. A check shortly before this attempt
    /// counts, too, because there may be no further one for a while.
    pub(crate) async fn until_lost(&self) {
        let mut lost_at = self.instance.lost_at.subscribe();
        let lost = lost_at.wait_for(|at| at.is_some_and(|at| at + CHECK_EVERY >= self.begun));
        // It fails only without the sender, which is a part of the instance.
        let _ = lost.await;
    }

    /// Returns the error with which this attempt ends because the instance is lost. `None` if there is no other instance.
    pub(crate) fn give_up(&self) -> Option<CallError> {
        let has_other = self.balancer.has_other(slice::from_ref(&self.instance));
        has_other.then(|| CallError::Connection {
            instance: self.instance.address.to_string(),
            reason: "the host cannot be reached any more".to_owned(),
        })
    }

    /// Learns from the head of the answer.
    pub(crate) fn answered<B>(&mut self, answer: &Result<Response<B>, CallError>) {
        self.is_answered = true;
        self.instance.unanswered.fetch_sub(1, Ordering::Relaxed);
        if answer.is_ok() {
            self.instance.answers.fetch_add(1, Ordering::Relaxed);
        }
        let now = self.clock.now();
        let took = now.saturating_sub(self.begun);
        let verdict = Verdict::of(answer, took);
        self.instance.counters.count(verdict.into());
        if let Some(failed) = verdict.failed() {
            self.instance.counters.took(took);
            self.balancer.learn(&self.instance, failed);
            // An error often comes more quickly than an answer. It must not make the instance look quick.
            if verdict != Verdict::Failure {
                self.instance.latency.record(now, took);
            }
        }
    }

    /// Learns that the rest of the answer did not come.
    pub(crate) fn broke(&self) {
        self.instance.counters.count(Event::Failure);
        self.balancer.learn(&self.instance, true);
    }
}

impl Drop for Flight {
    fn drop(&mut self) {
        if !self.is_answered {
            self.instance.unanswered.fetch_sub(1, Ordering::Relaxed);
            self.instance.counters.count(Event::Cancelled);
        }
        self.instance.in_flight.fetch_sub(1, Ordering::Relaxed);
        self.balancer.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}
