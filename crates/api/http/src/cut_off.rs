//! Asks HTTP clients to try another node while this one is cut off. [`muster_net::cut_off`] has the rounds.
//!
//! The only way to ask is to withhold an answer. The other nodes may be down, or unknown to the client, so two invariants hold:
//!
//! 1. **No application waits for the answer.** A library sends the request in the background, and sends it again by itself.
//! 2. **A client that stays loses nothing.** The node has carried out the request, and the answer has no news for the client. The
//!    exception is Eureka's delta, whose news are also in the next delta.
//!
//! Handlers know when these hold, and then call [`send_on`](crate::call::CheckedRequest::send_on).

use crate::reply::Reply;
use hyper::StatusCode;
use hyper::header::{CONNECTION, HeaderValue};
use muster_net::cut_off::{Pace, Round, Rounds};
use muster_runtime::SourceShare;
use muster_standing::Conduct;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Nacos's libraries for Java and Go try a single address three times, and the third attempt must succeed. Behind a Service of
/// Kubernetes, each attempt is a chance to reach another node.
const REFUSED_ATTEMPTS: u32 = 2;

/// The time in which a client of Nacos makes all attempts of a call. It is shorter than the intervals of beats and polls.
const NACOS_CALL: Duration = Duration::from_secs(3);

/// A subscriber gets an unchanged list again in one of so many rounds, because the pushes and the first answer may all be lost.
const LIST_IS_REPEATED_EVERY: u32 = 8;

/// The time in which a client of Eureka makes all attempts of a call. It tries the same node again before it takes the next one.
const EUREKA_CALL: Duration = Duration::from_secs(5);

/// The default interval of Eureka's clients.
pub const EUREKA_INTERVAL: Duration = Duration::from_secs(30);

/// An answer that a client library can do without.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dispensable {
    /// Nacos's beat has renewed a lease.
    Beat,
    /// A subscriber's list. The description of the client must include the list's timestamp, so that each new list has a first round.
    SubscribedList,
    /// A long poll has found no changed configuration.
    LongPoll,
    /// Eureka's heartbeat has renewed a lease.
    EurekaRenewal,
    EurekaDelta,
}

impl Dispensable {
    /// In the order of the declaration.
    const ALL: [Self; 5] = [
        Self::Beat,
        Self::SubscribedList,
        Self::LongPoll,
        Self::EurekaRenewal,
        Self::EurekaDelta,
    ];

    /// How often a round begins, and which requests of a round get no answer.
    fn rule(self) -> (Pace, Withheld) {
        let pauses = |pause_first, pause_max| Pace {
            pause_first,
            short_pauses: 1,
            pause_max,
            // Longer than every pause, and shorter than the 10 minutes after which Eureka's client can choose this node again.
            forgotten_after: Duration::from_secs(300),
        };
        // Nacos's libraries choose a node at random for each beat and list. So each call is a round, with its repetitions.
        let each_call = pauses(NACOS_CALL, NACOS_CALL);
        match self {
            Self::Beat => (each_call, Withheld::FirstAttempts),
            Self::SubscribedList => (each_call, Withheld::Repeats),
            Self::LongPoll => (Pace::QUICK, Withheld::FirstAttempts),
            // Three heartbeats in a row are refused before the pause exceeds the interval. The majority keeps the lease that long.
            Self::EurekaRenewal => (
                pauses(2 * EUREKA_CALL, 8 * EUREKA_INTERVAL),
                Withheld::AllFor(EUREKA_CALL),
            ),
            // The clients at one address send equal requests, so a round must last until each of them has fetched once.
            Self::EurekaDelta => (
                pauses(2 * EUREKA_INTERVAL, 8 * EUREKA_INTERVAL),
                Withheld::AllFor(EUREKA_INTERVAL),
            ),
        }
    }

    /// What the client gets in place of the answer.
    pub fn substitute(self) -> Reply {
        let reply = match self {
            // Java and Node keep their list, which may be the majority's, and Go tries another node. After an error, Java would poll so
            // rarely that its subscription ends.
            Self::SubscribedList => Reply::empty(StatusCode::NOT_MODIFIED),
            Self::Beat | Self::LongPoll | Self::EurekaRenewal | Self::EurekaDelta => {
                let text =
                    "this node reaches no majority of its cluster: try another node, and come back if none answers";
                Reply::text(StatusCode::SERVICE_UNAVAILABLE, text).retry_after(Duration::ZERO)
            }
        };
        // A balancer of TCP connections chooses another node only for a new connection.
        reply.with_header(CONNECTION, HeaderValue::from_static("close"))
    }
}

/// The requests of a round that get no answer.
#[derive(Clone, Copy)]
enum Withheld {
    FirstAttempts,
    /// All within this time from the beginning of the round.
    AllFor(Duration),
    /// Those whose answer the client has got in an earlier round.
    Repeats,
}

impl Withheld {
    fn includes(self, round: Round, now: Instant) -> bool {
        match self {
            Self::FirstAttempts => round.visits <= REFUSED_ATTEMPTS,
            Self::AllFor(time) => now < round.began + time,
            Self::Repeats => {
                let is_list_due = round.number % LIST_IS_REPEATED_EVERY == 1;
                // Go asks again at once if it has no other node.
                let insists = round.visits > 1;
                !is_list_due && !insists
            }
        }
    }
}

/// The HTTP clients of a node that may be cut off.
pub struct CutOff {
    was_inviting: AtomicBool,
    /// For each of [`Dispensable::ALL`].
    rounds: [Rounds; Dispensable::ALL.len()],
}

impl CutOff {
    pub fn new(share: &SourceShare) -> Self {
        Self {
            was_inviting: AtomicBool::new(false),
            rounds: Dispensable::ALL.map(|answer| Rounds::new(answer.rule().0, share)),
        }
    }

    /// Returns whether clients are invited to move. When that begins or ends, all rounds are forgotten.
    pub(crate) fn follow(&self, conduct: Conduct) -> bool {
        let invites = conduct.invites_http_clients;
        // Every beat comes here, so the usual case only reads.
        if self.was_inviting.load(Ordering::Relaxed) != invites {
            self.was_inviting.store(invites, Ordering::Relaxed);
            self.rounds.iter().for_each(Rounds::clear);
        }
        invites
    }

    /// Notes the visit of a client. Returns the reply that sends it on, or `None` if it gets its answer.
    pub fn ask(&self, answer: Dispensable, source: IpAddr, description: impl Hash, now: Instant) -> Option<Reply> {
        let round = self.rounds[answer as usize].visit(source, description, now)?;
        let (_, withheld) = answer.rule();
        withheld.includes(round, now).then(|| answer.substitute())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    /// Returns those of `seconds` at which one client does not get its answer.
    fn withheld(answer: Dispensable, seconds: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let clock = Clock::system();
        let (node, start) = (CutOff::new(&SourceShare::default()), clock.now());
        let is_withheld = |second: &u64| {
            let now = start + Duration::from_secs(*second);
            node.ask(answer, [127, 0, 0, 1].into(), (), now).is_some()
        };
        seconds.into_iter().filter(is_withheld).collect()
    }

    #[test]
    fn a_client_that_chooses_nodes_at_random_is_sent_on_whenever_it_turns_up() {
        let beats = [0, 5, 10, 15, 30, 90];
        assert_eq!(withheld(Dispensable::Beat, beats), beats);
    }

    #[test]
    fn the_third_attempt_at_a_single_address_is_answered() {
        for answer in [Dispensable::Beat, Dispensable::LongPoll] {
            assert_eq!(withheld(answer, [0, 1, 2, 7, 8, 9]), [0, 1, 7, 8], "{answer:?}");
        }
    }

    #[test]
    fn a_subscriber_gets_a_list_once_and_again_if_it_insists() {
        assert_eq!(withheld(Dispensable::SubscribedList, [0, 10, 12, 40]), [10, 40]);
    }

    #[test]
    fn a_subscriber_that_has_lost_its_list_gets_it_again() {
        let polls = (0..100).step_by(10);
        assert_eq!(
            withheld(Dispensable::SubscribedList, polls),
            [10, 20, 30, 40, 50, 60, 70, 90]
        );
    }

    #[test]
    fn every_attempt_of_a_call_of_eureka_is_refused() {
        for answer in [Dispensable::EurekaRenewal, Dispensable::EurekaDelta] {
            assert_eq!(withheld(answer, 0..4), [0, 1, 2, 3], "{answer:?}");
        }
    }

    #[test]
    fn a_client_of_eureka_that_stays_is_asked_less_and_less_and_never_misses_two_deltas_in_a_row() {
        let calls = || (0..700).step_by(30);
        assert_eq!(
            withheld(Dispensable::EurekaRenewal, calls()),
            [0, 30, 60, 120, 210, 390, 630]
        );
        assert_eq!(withheld(Dispensable::EurekaDelta, calls()), [0, 60, 180, 420, 660]);
    }
}
