//! The registrations that this node has refused lately. Some clients report no error, so operators need another way to learn of them.

use muster_access::Context;
use muster_model::RegistrationAttempt;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// A client may try only once, when its program starts.
const KEPT_FOR: Duration = Duration::from_secs(3_600);
const REFUSALS_MAX: usize = 100;
/// So that one host cannot displace all others.
const PER_SOURCE_MAX: usize = 20;
/// One more than any name has, so that a name that is cut is not that of a service.
const TEXT_CHARS_MAX: usize = 513;

/// The last refusal of one registration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RefusedAttempt {
    pub attempt: RegistrationAttempt,
    pub source: IpAddr,
    pub reason: String,
    pub at: Instant,
}

/// The newest refusals. When it is full, the oldest one is dropped.
#[derive(Default)]
pub struct Refusals(Mutex<VecDeque<RefusedAttempt>>);

/// Cuts the text of a client, and keeps it from controlling a terminal.
fn printable(text: &str) -> String {
    let shown = |c: char| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c };
    text.chars().take(TEXT_CHARS_MAX).map(shown).collect()
}

impl Refusals {
    pub fn note(&self, context: &Context, attempt: RegistrationAttempt, reason: &str) {
        let new = RefusedAttempt {
            attempt: RegistrationAttempt {
                namespace: printable(&attempt.namespace),
                group: printable(&attempt.group),
                name: printable(&attempt.name),
                address: printable(&attempt.address),
            },
            source: context.source.to_canonical(),
            reason: printable(reason),
            at: context.received,
        };
        let mut all = self.0.lock();
        all.retain(|old| old.source != new.source || old.attempt != new.attempt);
        let mut of_source = all.iter().enumerate().filter(|(_, old)| old.source == new.source);
        if let Some((oldest, _)) = of_source.nth(PER_SOURCE_MAX - 1) {
            all.remove(oldest);
        }
        all.push_front(new);
        all.truncate(REFUSALS_MAX);
    }

    /// Returns the refusals of the last hour, the newest first. Checks no permission.
    pub fn recent(&self, now: Instant) -> Vec<RefusedAttempt> {
        let all = self.0.lock();
        all.iter().filter(|it| now < it.at + KEPT_FOR).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    #[test]
    fn refusals_are_bounded_in_number_length_and_time_and_one_host_displaces_no_other() {
        let (refusals, now) = (Refusals::default(), Clock::system().now());
        let note = |host: u8, name: &str| {
            let context = Context {
                source: [127, 0, 0, host].into(),
                ..Context::unrestricted(now, now)
            };
            let [namespace, group, name, address] = ["n", "g", name, "a:1"].map(str::to_owned);
            refusals.note(
                &context,
                RegistrationAttempt {
                    namespace,
                    group,
                    name,
                    address,
                },
                &"\n".repeat(9_999),
            );
        };
        note(1, "repeated");
        note(1, "repeated");
        (0..500).for_each(|number| note(2, &number.to_string()));
        let recent = refusals.recent(now);
        assert_eq!(recent.len(), PER_SOURCE_MAX + 1);
        assert_eq!(recent[0].attempt.name, "499");
        assert_eq!(recent[0].reason, "\u{fffd}".repeat(TEXT_CHARS_MAX));
        (0..=255).for_each(|host| note(host, "s"));
        assert_eq!(refusals.recent(now).len(), REFUSALS_MAX);
        assert_eq!(refusals.recent(now + KEPT_FOR), []);
    }
}
