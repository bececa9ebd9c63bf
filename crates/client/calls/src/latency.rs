//! The response time that the next call to an instance can expect.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

/// Without new answers, an average loses 63 % of its weight in this time. Finagle's value for the same purpose.
const DECAY_MS: f32 = 10_000.0;
/// The same for the first late answers of an instance, which can come from a single pause.
const DECAY_MS_MIN: f32 = 50.0;
/// The part of the average that one more answer leaves.
const KEPT: f32 = 0.9;
/// An answer is late if it takes this many times the usual time, and this much more. An instance that loses calls to others, because it
/// is twice as slow, is well above that.
const LATE_FACTOR: f32 = 1.5;
const LATE_MS: f32 = 2.0;
/// In place of a time: the last answer was not late.
const NEVER: u64 = u64::MAX;

/// A moving average of the response times of all instances of a service. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct AverageLatency(Arc<AtomicU32>);

impl AverageLatency {
    /// 0 if nothing is known.
    fn ms(&self) -> f32 {
        f32::from_bits(self.0.load(Ordering::Relaxed))
    }

    /// Of two answers at the same time, one can get lost. That changes little.
    fn record(&self, took_ms: f32) {
        self.0.store(mix(self.ms(), KEPT, took_ms).to_bits(), Ordering::Relaxed);
    }
}

/// A moving average of the response times of one instance.
///
/// Without new answers it falls to the usual time of the service, so that an instance that was slow gets a call again. It falls the more
/// slowly, the longer all answers have been late. So one pause is forgotten in a moment, and an instance that stays slow gets ever fewer
/// calls.
///
/// It is not the "peak EWMA" of Finagle and tower, which jumps to each late answer and then falls for seconds. On busy machines
/// every instance has late answers, so peaks hide the instance that is always slow.
#[derive(Debug)]
pub(crate) struct Latency {
    /// See [`pack`].
    average: AtomicU64,
    /// When the first one of the latest late answers in a row came, in milliseconds.
    late_since: AtomicU64,
    usual: AverageLatency,
}

impl Latency {
    /// Begins with the usual time. 0 would draw all calls to a new instance, and a long time would keep them away.
    pub(crate) fn new(usual: &AverageLatency, now: Duration) -> Self {
        Self {
            average: AtomicU64::new(pack(usual.ms(), now)),
            late_since: AtomicU64::new(NEVER),
            usual: usual.clone(),
        }
    }

    /// Returns the expected response time in milliseconds. It is never longer than the average.
    pub(crate) fn get(&self, now: Duration) -> f32 {
        let (average, age_ms) = unpack(self.average.load(Ordering::Relaxed), now);
        let above_usual = average - self.usual.ms();
        if above_usual <= 0.0 {
            return average;
        }
        let late_ms = (now.as_millis() as u64).saturating_sub(self.late_since.load(Ordering::Relaxed));
        // Only the time until the last answer is known.
        let decay_ms = (late_ms as f32 - age_ms).clamp(DECAY_MS_MIN, DECAY_MS);
        average - above_usual * (1.0 - (-age_ms / decay_ms).exp())
    }

    /// Returns the average in milliseconds, however old it is.
    pub(crate) fn average(&self) -> f32 {
        average(self.average.load(Ordering::Relaxed))
    }

    pub(crate) fn record(&self, now: Duration, took: Duration) {
        let took_ms = took.as_secs_f32() * 1_000.0;
        let is_late = took_ms > LATE_FACTOR * self.usual.ms() + LATE_MS;
        let change = |old: u64| {
            let (average, age_ms) = unpack(old, now);
            // A late answer confirms the earlier ones. Another one confirms that they are over.
            let before = if is_late { average } else { self.get(now) };
            Some(pack(mix(before, KEPT * (-age_ms / DECAY_MS).exp(), took_ms), now))
        };
        // It fails only if there is no change.
        let _ = self.average.try_update(Ordering::Relaxed, Ordering::Relaxed, change);
        if is_late {
            self.late_since.fetch_min(now.as_millis() as u64, Ordering::Relaxed);
        } else {
            self.late_since.store(NEVER, Ordering::Relaxed);
        }
        self.usual.record(took_ms);
    }
}

/// Adds an answer to an average, of which the part `kept` stays. An average of 0 has had no answer yet.
fn mix(average: f32, kept: f32, took_ms: f32) -> f32 {
    if average > 0.0 {
        average * kept + took_ms * (1.0 - kept)
    } else {
        took_ms
    }
}

/// Puts the average and the time of its last change into one word, so that both change together without a lock.
fn pack(value: f32, now: Duration) -> u64 {
    (u64::from(value.to_bits()) << 32) | u64::from(now.as_millis() as u32)
}

/// Returns the value, and its age in milliseconds.
fn unpack(word: u64, now: Duration) -> (f32, f32) {
    let age_ms = (now.as_millis() as u32).wrapping_sub(word as u32);
    // Another thread may have read a later time.
    let age_ms = if age_ms > u32::MAX / 2 { 0 } else { age_ms };
    (average(word), age_ms as f32)
}

fn average(word: u64) -> f32 {
    f32::from_bits((word >> 32) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn one_late_answer_changes_little_and_many_change_the_average() {
        let latency = Latency::new(&AverageLatency::default(), at(0));
        latency.record(at(0), Duration::from_millis(10));
        assert_eq!(latency.get(at(0)), 10.0);
        latency.record(at(0), Duration::from_millis(110));
        assert!((19.0..21.0).contains(&latency.get(at(0))), "{}", latency.get(at(0)));
        for _ in 0..50 {
            latency.record(at(0), Duration::from_millis(110));
        }
        assert!(latency.get(at(0)) > 109.0, "{}", latency.get(at(0)));
    }

    #[test]
    fn an_average_falls_to_the_usual_time_the_more_slowly_the_longer_the_answers_were_late() {
        for (late_for, is_forgotten) in [(0, true), (10, false)] {
            let usual = AverageLatency::default();
            let [slow, quick] = [(); 2].map(|()| Latency::new(&usual, at(0)));
            for second in 0..=late_for {
                slow.record(at(second), Duration::from_millis(200));
                (0..100).for_each(|_| quick.record(at(second), Duration::from_millis(10)));
            }
            assert_eq!(slow.get(at(late_for + 1)) < 11.0, is_forgotten);
            assert!((9.0..11.0).contains(&slow.get(at(100))), "{}", slow.get(at(100)));
            slow.record(at(100), Duration::from_millis(10));
            assert!(slow.average() < 11.0, "{}", slow.average());
        }
    }
}
