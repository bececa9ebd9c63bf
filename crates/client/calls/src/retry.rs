//! Decides whether a request is sent again.

use crate::clock::doubled;
use crate::error::CallError;
use crate::settings::Retry;
use crate::window::{Tally, Window};
use http::header::RETRY_AFTER;
use http::{Response, StatusCode};
use std::time::Duration;

/// The time over which calls and retries are compared.
const BUDGET_WINDOW: Duration = Duration::from_secs(10);

/// Limits the retries to a share of the calls.
#[derive(Debug)]
pub(crate) struct Budget {
    rules: Retry,
    /// Retries count as failed calls.
    window: Window,
}

impl Budget {
    pub(crate) fn new(rules: Retry) -> Self {
        Self {
            rules,
            window: Window::of_time(BUDGET_WINDOW),
        }
    }

    pub(crate) fn count_call(&mut self, now: Duration) {
        self.window.add(now, Tally::of_call(false, false));
    }

    /// Says whether there is a retry left.
    pub(crate) fn is_left(&mut self, now: Duration) -> bool {
        let total = self.window.total(now);
        let reserve = f64::from(self.rules.budget_per_second) * BUDGET_WINDOW.as_secs_f64();
        let allowed = f64::from(total.calls) * self.rules.budget + reserve;
        f64::from(total.failed) < allowed
    }

    /// Takes one retry. Returns `false` if there is none left.
    pub(crate) fn take(&mut self, now: Duration) -> bool {
        let is_left = self.is_left(now);
        if is_left {
            let retry = Tally {
                failed: 1,
                ..Tally::default()
            };
            self.window.add(now, retry);
        }
        is_left
    }
}

/// Says whether another attempt can help and does no harm.
pub(crate) fn is_useful<B>(answer: &Result<Response<B>, CallError>, idempotent: bool) -> bool {
    match answer {
        // Nothing was sent.
        Err(CallError::Connect { .. }) => true,
        Err(CallError::Connection { .. } | CallError::Timeout { .. }) => idempotent,
        Ok(response) => {
            let status = response.status();
            let busy = [
                StatusCode::BAD_GATEWAY,
                StatusCode::SERVICE_UNAVAILABLE,
                StatusCode::GATEWAY_TIMEOUT,
            ];
            // 14 is gRPC's UNAVAILABLE.
            let unavailable = response.headers().get("grpc-status").is_some_and(|code| code == "14");
            idempotent && (busy.contains(&status) || unavailable)
        }
        Err(_) => false,
    }
}

/// Returns how long to wait before the attempt after `attempt`. `random` is between 0 and 1 ("full jitter").
pub(crate) fn pause(rules: &Retry, attempt: u32, random: f64) -> Duration {
    doubled(rules.pause, attempt.saturating_sub(1), rules.pause_max).mul_f64(random)
}

/// Returns how long the instance that gave `answer` wants to be left alone.
///
/// A date instead of a number of seconds counts as a time without end: the clocks of both sides can differ.
pub(crate) fn retry_after<B>(answer: &Result<Response<B>, CallError>) -> Duration {
    let Some(value) = answer
        .as_ref()
        .ok()
        .and_then(|response| response.headers().get(RETRY_AFTER))
    else {
        return Duration::ZERO;
    };
    let seconds = value.to_str().ok().and_then(|text| text.trim().parse().ok());
    seconds.map_or(Duration::MAX, Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(code: u16) -> Result<Response<()>, CallError> {
        Ok(Response::builder().status(code).body(()).unwrap())
    }

    #[test]
    fn retries_are_limited_to_a_share_of_the_calls_and_a_reserve() {
        let mut budget = Budget::new(Retry::default());
        for _ in 0..1_000 {
            budget.count_call(Duration::ZERO);
        }
        let retries = (0..1_000).filter(|_| budget.take(Duration::ZERO)).count();
        // 20 % of 1,000, and 10 for each of 10 s.
        assert_eq!(retries, 300);
        // After the window, only the reserve is left.
        let later = Duration::from_secs(20);
        assert_eq!((0..1_000).filter(|_| budget.take(later)).count(), 100);
    }

    #[test]
    fn a_request_that_may_have_been_processed_is_repeated_only_if_it_is_idempotent() {
        let refused = CallError::Connect {
            instance: "a:1".to_owned(),
            reason: "refused".to_owned(),
        };
        let lost = CallError::Connection {
            instance: "a:1".to_owned(),
            reason: "reset".to_owned(),
        };
        assert!(is_useful::<()>(&Err(refused), false));
        for answer in [Err(lost), status(502), status(503), status(504)] {
            assert!(is_useful(&answer, true), "{answer:?}");
            assert!(!is_useful(&answer, false), "{answer:?}");
        }
        for code in [200, 404, 429, 500] {
            assert!(!is_useful(&status(code), true), "{code}");
        }
    }

    #[test]
    fn pauses_double_up_to_a_limit_and_are_random() {
        let rules = Retry::default();
        let ms = |attempt, random| pause(&rules, attempt, random).as_millis();
        assert_eq!([ms(1, 1.0), ms(2, 1.0), ms(3, 1.0), ms(30, 1.0)], [25, 50, 100, 1_000]);
        assert_eq!([ms(3, 0.5), ms(3, 0.0)], [50, 0]);
    }

    #[test]
    fn an_instance_can_request_a_pause_before_the_next_retry() {
        let asked = |value: &str| {
            let response = Response::builder().header(RETRY_AFTER, value).body(()).unwrap();
            retry_after(&Ok(response))
        };
        assert_eq!(asked("7"), Duration::from_secs(7));
        assert_eq!(asked("Wed, 21 Oct 2026 07:28:00 GMT"), Duration::MAX);
        assert_eq!(retry_after(&status(503)), Duration::ZERO);
    }
}
