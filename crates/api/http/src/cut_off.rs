//! Asks HTTP clients to try another node while this one is cut off. [`muster_net::cut_off`] has the rounds.
//!
//! The only way to ask is to withhold an answer. The other nodes may be down, or unknown to the client, so three invariants hold:
//!
//! 1. **No application waits for the answer.** A library sends the request in the background, and sends it again by itself.
//! 2. **A client that stays loses nothing.** The node has carried out the request, and the answer has no news for the client. The
//!    exception is Eureka's delta, whose news are also in the next delta.
//! 3. **No proxy takes it for a failure of the node.** A proxy would stop using the node, which may be the last one.
//!
//! Handlers know when these hold, and then call [`send_on`](crate::call::CheckedRequest::send_on).

use crate::proxied::RefusedRequest;
use crate::reply::Reply;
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

/// Between two attempts of one call, a proxy can wait for the machines of all other nodes, several times.
const ATTEMPTS_APART_MAX: Duration = Duration::from_secs(12);

/// The time in which a client of Eureka makes all attempts of a call. It tries the same node again before it takes the next one.
const EUREKA_CALL: Duration = Duration::from_secs(5);

/// The default interval of Eureka's clients.
pub const EUREKA_INTERVAL: Duration = Duration::from_secs(30);

/// An answer that a client library can do without.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dispensable {
    /// Nacos's beat has renewed a lease.
    Beat,
    /// A long poll has found no changed configuration.
    LongPoll,
    /// Eureka's heartbeat has renewed a lease.
    EurekaRenewal,
    EurekaDelta,
}

impl Dispensable {
    /// In the order of the declaration.
    const ALL: [Self; 4] = [Self::Beat, Self::LongPoll, Self::EurekaRenewal, Self::EurekaDelta];

    /// How often a round begins, and which requests of a round get no answer.
    fn rule(self) -> (Pace, Withheld) {
        let pauses = |pause_first, pause_max| Pace {
            pause_first,
            short_pauses: 1,
            pause_max,
            // Longer than every pause, and shorter than the 10 minutes after which Eureka's client can choose this node again.
            forgotten_after: Duration::from_secs(300),
        };
        // Nacos's libraries choose a node at random for each beat. So each call is a round, with its repetitions.
        let each_call = pauses(NACOS_CALL, NACOS_CALL);
        match self {
            Self::Beat => (each_call, Withheld::FirstAttempts),
            // Java reports the server as DOWN if all attempts of a poll are refused, however slow they are. So no poll may meet two
            // rounds, not even if another client at its address has begun the first one.
            Self::LongPoll => (
                Pace {
                    pause_first: NACOS_CALL + ATTEMPTS_APART_MAX,
                    ..Pace::QUICK
                },
                Withheld::FirstAttempts,
            ),
            // Three heartbeats in a row are refused before the pause exceeds the interval. The majority keeps the lease that long.
            Self::EurekaRenewal => (
                pauses(2 * EUREKA_CALL, 8 * EUREKA_INTERVAL),
                Withheld::AllFor(EUREKA_CALL),
            ),
            // The clients at one address send equal requests, so a round must last until each of them has fetched once.
            Self::EurekaDelta => (
                Pace {
                    // A client that fetches rarely must not be in its first round each time.
                    forgotten_after: Duration::from_secs(3_600),
                    ..pauses(EUREKA_INTERVAL, 4 * EUREKA_INTERVAL)
                },
                Withheld::EveryOtherRound(EUREKA_INTERVAL),
            ),
        }
    }
}

/// What the client gets in place of a [`Dispensable`] answer. `None` if that would break the third invariant.
pub(crate) fn substitute(request: RefusedRequest) -> Option<Reply> {
    let text = "this node reaches no majority of its cluster: try another node, and come back if none answers";
    let reply = Reply::text(request.status(), text).retry_after(Duration::ZERO);
    // A balancer of TCP connections chooses another node only for a new connection.
    let reply = reply.with_header(CONNECTION, HeaderValue::from_static("close"));
    request.is_harmless().then_some(reply)
}

/// The requests of a round that get no answer.
#[derive(Clone, Copy)]
enum Withheld {
    /// Unless an attempt comes late: then a proxy has waited for dead machines, and the client has little time left for its call.
    FirstAttempts,
    /// All within this time from the beginning of the round.
    AllFor(Duration),
    /// As `AllFor`, but only in every other round. So a client with this interval or a longer one never misses two answers in a row.
    EveryOtherRound(Duration),
}

impl Withheld {
    fn includes(self, round: Round, now: Instant) -> bool {
        match self {
            Self::FirstAttempts => round.visits <= REFUSED_ATTEMPTS && now < round.began + NACOS_CALL,
            Self::AllFor(time) => now < round.began + time,
            Self::EveryOtherRound(time) => round.number % 2 == 1 && now < round.began + time,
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

    /// Notes the visit of a client. Returns whether it is sent on instead of getting its answer.
    pub fn withholds(&self, answer: Dispensable, source: IpAddr, description: impl Hash, now: Instant) -> bool {
        let (_, withheld) = answer.rule();
        let round = self.rounds[answer as usize].visit(source, description, now);
        round.is_some_and(|round| withheld.includes(round, now))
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
            node.withholds(answer, [127, 0, 0, 1].into(), (), now)
        };
        seconds.into_iter().filter(is_withheld).collect()
    }

    #[test]
    fn a_client_that_chooses_nodes_at_random_is_sent_on_whenever_it_turns_up() {
        let beats = [0, 5, 10, 15, 30, 90];
        assert_eq!(withheld(Dispensable::Beat, beats), beats);
    }

    #[test]
    fn the_second_attempt_of_a_long_poll_is_answered_if_a_proxy_waits_for_dead_machines_in_between() {
        assert_eq!(withheld(Dispensable::LongPoll, [0, 5, 10, 17, 22, 27]), [0, 17]);
        assert_eq!(withheld(Dispensable::LongPoll, [0, 30, 60]), [0, 30, 60]);
    }

    #[test]
    fn the_third_attempt_at_a_single_address_is_answered() {
        assert_eq!(withheld(Dispensable::Beat, [0, 1, 2, 7, 8, 9]), [0, 1, 7, 8]);
        assert_eq!(withheld(Dispensable::LongPoll, [0, 1, 2, 30, 31, 32]), [0, 1, 30, 31]);
    }

    #[test]
    fn no_long_poll_is_refused_in_two_rounds_however_the_clients_at_its_address_take_turns() {
        // Each bit says whether some client is seen in that second.
        for pattern in 0..1_u32 << 12 {
            let seconds = (0..60).filter(|second| pattern >> (second % 12) & 1 == 1);
            let refused = withheld(Dispensable::LongPoll, seconds);
            let is_in_one_call = |three: &[u64]| three[2] - three[0] <= ATTEMPTS_APART_MAX.as_secs();
            let is_slow_call =
                |two: &[u64]| (NACOS_CALL.as_secs()..=ATTEMPTS_APART_MAX.as_secs()).contains(&(two[1] - two[0]));
            assert!(!refused.windows(3).any(is_in_one_call), "{refused:?}");
            assert!(!refused.windows(2).any(is_slow_call), "{refused:?}");
        }
    }

    #[test]
    fn a_client_of_eureka_never_misses_two_deltas_in_a_row() {
        for interval in [30, 45, 60, 120, 300, 600] {
            let refused = withheld(Dispensable::EurekaDelta, (0..100).map(|nth| nth * interval));
            assert!(refused.len() > 1, "{interval}");
            assert!(
                refused.windows(2).all(|pair| pair[1] - pair[0] > interval),
                "{interval}"
            );
        }
    }

    #[test]
    fn every_attempt_of_a_call_of_eureka_is_refused() {
        for answer in [Dispensable::EurekaRenewal, Dispensable::EurekaDelta] {
            assert_eq!(withheld(answer, 0..4), [0, 1, 2, 3], "{answer:?}");
        }
    }

    #[test]
    fn a_client_of_eureka_that_stays_is_asked_less_and_less() {
        let calls = || (0..700).step_by(30);
        assert_eq!(
            withheld(Dispensable::EurekaRenewal, calls()),
            [0, 30, 60, 120, 210, 390, 630]
        );
        assert_eq!(withheld(Dispensable::EurekaDelta, calls()), [0, 90, 330, 570]);
    }
}
