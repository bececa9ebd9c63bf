//! Asks HTTP clients to try another node while this one is cut off. [`muster_net::cut_off`] has the rounds.
//!
//! The only way to ask is the status 503. Not every library repeats a refused request at the same node, and the other nodes may be down.
//! So the node refuses **only requests that no application waits for**, and that the library sends again by itself. A refused renewal
//! has renewed its lease.

use crate::call::CheckedRequest;
use crate::code::Code;
use crate::failure::Failure;
use hyper::StatusCode;
use muster_net::cut_off::{Cost, Rhythm, Rounds, Turn};
use muster_net::readiness::CachedReadiness;
use muster_runtime::{Clock, SourceShare};
use std::time::{Duration, Instant};

/// The parameters that tell the requests of several clients at one address apart.
const SUBJECT: [&str; 8] = [
    "namespaceId",
    "serviceName",
    "clusters",
    "ip",
    "port",
    "udpPort",
    "beat",
    "Listening-Configs",
];

/// Beats come every 5 s, and the polls of a subscriber every 10 s. After these times, one has gone to another node.
const BEAT_SKIPPED: Duration = Duration::from_secs(8);
const POLL_SKIPPED: Duration = Duration::from_secs(15);

/// Longer than the interval that users give their clients. A client with a longer one would be new, and refused, each time.
const SLOWEST_INTERVAL: Duration = Duration::from_secs(180);

/// Nearly the interval of Eureka's clients. Java's client tries the node that has refused it once more before it takes the next one.
/// And the clients at one address cannot be told apart when they fetch changes, so a round must reach each of them.
const EUREKA_ROUND: Duration = Duration::from_secs(25);

/// A request that a client library sends again and again by itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Periodic {
    /// Nacos's beat.
    Beat,
    /// Nacos's list of instances, if it renews a subscription.
    Subscription,
    /// Nacos's long poll for configurations.
    LongPoll,
    EurekaRenewal,
    /// Eureka's list of changes.
    EurekaDelta,
}

impl Periodic {
    /// Whether the request is carried out before it is refused, for a client that reaches no other node.
    pub(crate) fn renews_lease(self) -> bool {
        matches!(self, Periodic::Beat | Periodic::EurekaRenewal)
    }

    /// Returns how the library with this `User-Agent` is asked, or `None` if it is not known to try another node.
    fn rhythm(self, agent: &str) -> Option<Rhythm> {
        let at_random = |away_after| Rhythm {
            away_after,
            ..Rhythm::of(Cost::Low)
        };
        let reluctant = Rhythm {
            away_after: SLOWEST_INTERVAL,
            ..Rhythm::of(Cost::High)
        };
        let library = agent.split(':').next().unwrap_or_default();
        match (self, library) {
            // They choose a node for each request, so they have to be asked whenever they turn up. Node's library has Java's name.
            (Periodic::Beat, "Nacos-Java-Client" | "Nacos-Go-Client") => Some(at_random(BEAT_SKIPPED)),
            (Periodic::Subscription, "Nacos-Java-Client" | "Nacos-Go-Client") => Some(at_random(POLL_SKIPPED)),
            // They stay at the node that has answered last. With a single address, Python and the SDK up to 0.4.0 report the refusal.
            (_, "Nacos-Python-Client" | "muster-sdk") => Some(reluctant),
            (Periodic::Beat | Periodic::Subscription, _) => None,
            // Most libraries do not name themselves in a long poll. All of them poll again after a failure.
            (Periodic::LongPoll, _) => Some(Rhythm::of(Cost::Low)),
            (Periodic::EurekaRenewal | Periodic::EurekaDelta, _) => Some(Rhythm {
                round: EUREKA_ROUND,
                ..reluctant
            }),
        }
    }

    fn is_refused(self, turn: Turn, rhythm: Rhythm, now: Instant) -> bool {
        match turn {
            // An application waits for the first list of a subscription.
            Turn::First => self != Periodic::Subscription,
            Turn::Next => true,
            Turn::Since(began) => now < began + rhythm.round,
            Turn::Never => false,
        }
    }
}

/// The HTTP clients of a node that may be cut off.
pub(crate) struct CutOff {
    has_majority: CachedReadiness,
    rounds: Rounds,
}

impl CutOff {
    pub(crate) fn new(share: &SourceShare, clock: &Clock) -> Self {
        Self {
            has_majority: CachedReadiness::new(clock),
            rounds: Rounds::new(share),
        }
    }

    /// Whether to answer this request with [`refusal`].
    pub(crate) fn refuses(&self, periodic: Periodic, request: &CheckedRequest<'_>) -> bool {
        let clock = &request.server.clock;
        let has_majority = self.has_majority.check(clock, || {
            if request.naming.is_cut_off() {
                return Err(());
            }
            self.rounds.clear();
            Ok(())
        });
        if has_majority.is_ok() {
            return false;
        }
        let is_subscribed = request.form.int_or_zero("udpPort").is_some_and(|port| port > 0);
        if periodic == Periodic::Subscription && !is_subscribed {
            // An application has asked for this list.
            return false;
        }
        let Some(rhythm) = periodic.rhythm(request.header("User-Agent").unwrap_or_default()) else {
            return false;
        };
        let description = (request.uri.path(), SUBJECT.map(|name| request.form.verbatim(name)));
        let now = clock.now();
        let turn = self.rounds.turn(request.peer.ip(), description, rhythm, now);
        periodic.is_refused(turn, rhythm, now)
    }
}

/// `Retry-After: 0` tells muster's SDK that it may come back at once.
pub(crate) fn refusal() -> Failure {
    Failure::Detailed {
        status: StatusCode::SERVICE_UNAVAILABLE,
        code: Code::Server,
        text: "this node reaches no majority of its cluster: try another node, and come back if none answers"
            .to_owned(),
        retry_after: Some(Duration::ZERO),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const JAVA: &str = "Nacos-Java-Client:v1.4.6";

    /// Returns those of `seconds` at which the requests of one client are refused.
    fn refused(periodic: Periodic, agent: &str, seconds: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let (rounds, start) = (Rounds::new(&SourceShare::default()), Clock::system().now());
        let rhythm = periodic.rhythm(agent).unwrap();
        let is_refused = |second: &u64| {
            let now = start + Duration::from_secs(*second);
            periodic.is_refused(rounds.turn([127, 0, 0, 1].into(), (), rhythm, now), rhythm, now)
        };
        seconds.into_iter().filter(is_refused).collect()
    }

    #[test]
    fn a_client_that_chooses_nodes_at_random_is_sent_on_whenever_it_turns_up() {
        let beats = [0, 15, 20, 30, 90];
        assert_eq!(refused(Periodic::Beat, JAVA, beats), beats);
        let polls = refused(Periodic::Subscription, JAVA, [0, 10, 40, 50]);
        assert_eq!(polls, [10, 40, 50], "an application waits for the first list");
    }

    #[test]
    fn a_client_that_has_no_other_node_is_refused_less_and_less() {
        let python = refused(Periodic::Beat, "Nacos-Python-Client:v1.0.0", (0..240).step_by(5));
        assert_eq!(python, [0, 15, 45, 105, 225]);
        let eureka = refused(Periodic::EurekaDelta, "", (0..600).step_by(30));
        assert_eq!(eureka, [0, 60, 120, 210, 360]);
    }
}
