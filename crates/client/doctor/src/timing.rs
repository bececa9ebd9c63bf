//! Shares the 10 s of an examination among its steps.

use crate::facts::Survey;
use futures_util::future::select_ok;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Leaves some of the 10 s for starting the program and for printing.
const TOTAL: Duration = Duration::from_millis(8_800);
/// The longest time for the report of a node, which tries its write for 1.5 s.
const REPORT_WAIT: Duration = Duration::from_secs(2);
/// The longest time for one round of questions, in which a member can be asked in two ways.
pub(crate) const LOOK_WAIT: Duration = Duration::from_secs(3);
const PAUSE_BETWEEN_LOOKS: Duration = Duration::from_millis(700);
/// A proxy passes some requests to a node that hangs. Among three nodes, it chooses the same one so often once in 243 calls.
const ATTEMPTS: u32 = 5;
const ATTEMPT_EVERY: Duration = Duration::from_millis(500);

/// The time that an examination has left.
#[derive(Clone, Copy)]
pub struct Time {
    pub(crate) end: Instant,
}

impl Time {
    pub fn begin() -> Self {
        Self {
            end: Instant::now() + TOTAL,
        }
    }

    /// A slow login must not make running nodes look silent.
    pub(crate) fn with_room_for_two_looks(self) -> Self {
        Self {
            end: self.end.max(Instant::now() + 2 * LOOK_WAIT),
        }
    }

    /// Waits for the next round of questions. Returns `false` at once if there is no time for one.
    pub async fn next_look(self) -> bool {
        let has_time = Instant::now() + PAUSE_BETWEEN_LOOKS + LOOK_WAIT <= self.end;
        if has_time {
            sleep(PAUSE_BETWEEN_LOOKS).await;
        }
        has_time
    }

    /// Returns the end of a round of questions that begins now. After a round with a slow member, the next one gets all the time.
    pub fn end_of_look(self, last: &Survey) -> Instant {
        match last.has_slow_member() {
            true => self.end,
            false => self.end.min(Instant::now() + LOOK_WAIT),
        }
    }

    /// Returns how long to wait for reports before the first round of questions, which must have time for its own.
    pub(crate) fn end_of_early_reports(self) -> Instant {
        (self.end - REPORT_WAIT).min(Instant::now() + REPORT_WAIT)
    }

    pub(crate) fn has_a_second_left(self) -> bool {
        Instant::now() + Duration::from_secs(1) <= self.end
    }

    /// Returns `None` if the time ends before `work` does.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> Option<T> {
        tokio::time::timeout_at(self.end, work).await.ok()
    }
}

/// Repeats a request that changes nothing until it succeeds, without waiting for the earlier attempts.
pub(crate) async fn hedged<T, E>(request: impl AsyncFn() -> Result<T, E>) -> Result<T, E> {
    let attempt = async |number| {
        sleep(ATTEMPT_EVERY * number).await;
        request().await
    };
    let attempts = (0..ATTEMPTS).map(|number| Box::pin(attempt(number)));
    select_ok(attempts).await.map(|(answer, _)| answer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[tokio::test(start_paused = true)]
    async fn no_round_of_questions_ends_after_ten_seconds() {
        for look in [Duration::ZERO, LOOK_WAIT / 2, LOOK_WAIT] {
            let (begun, time) = (Instant::now(), Time::begin());
            let mut looks = 0;
            while time.next_look().await {
                assert!(begun.elapsed() + LOOK_WAIT < Duration::from_secs(10));
                sleep(look).await;
                looks += 1;
            }
            assert!(looks >= 2);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_round_has_time_for_a_report_and_ends_in_time_also_after_a_slow_lookup() {
        for lookup in [Duration::ZERO, TOTAL - LOOK_WAIT] {
            let time = Time::begin();
            sleep(lookup).await;
            tokio::time::sleep_until(time.end_of_early_reports()).await;
            let end = time.end_of_look(&Survey::default());
            assert!(Instant::now() + REPORT_WAIT <= end && end <= time.end);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_is_repeated_only_while_it_has_no_answer() {
        for hanging in [0, 3] {
            let sent = Cell::new(0);
            let request = async || {
                if sent.replace(sent.get() + 1) < hanging {
                    std::future::pending::<()>().await;
                }
                Ok::<_, ()>(())
            };
            hedged(request).await.unwrap();
            assert_eq!(sent.get(), hanging + 1);
        }
    }
}
