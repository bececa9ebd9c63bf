//! Lets a load balancer choose another node for a read, while this node may lack the newest data.
//!
//! Nacos's clients 1.x take whatever a read returns. In a partition, the majority would announce a change, and this node would answer the
//! read with an older content. It must not refuse the read, because it may be the last node. So it redirects the client to the same URL,
//! which the balancer may send to another node, and answers if the client keeps coming back.
//!
//! If the other machines are dead, a redirected read can hang in the balancer. So this node first needs a proof that the balancer reaches
//! a node with a majority. It redirects a single read as a probe, and such a node redirects the probe back:
//!
//! ```text
//! this node ──probe──► a node with a majority ──proof──► this node ──onward──► a node with a majority, which answers
//! ```
//!
//! Invariant: no node refuses a read, and no proxy sees a failure. The URL carries the state of a read, as in `redirected=probe-2`.

use crate::reply::Reply;
use hyper::header::{CONNECTION, HeaderValue, LOCATION};
use hyper::{StatusCode, Uri};
use parking_lot::Mutex;
use std::time::{Duration, Instant};

const PARAMETER: &str = "redirected=";

/// Go gives up at the tenth redirect. A random choice among three nodes returns to this one so often once in 6,561 reads.
const HOPS_MAX: u32 = 8;
/// A probe stops looking for this node after so many redirects, so that some are left for its way to the majority.
const PROBE_HOPS_MAX: u32 = 5;
/// After a probe has found no majority, the next ones end after so many redirects, because each can wait for a dead machine.
const DOUBTFUL_HOPS_MAX: u32 = 2;

/// A proof outlasts several probes, because the balancer does not bring each of them back.
const PROOF_LASTS: Duration = Duration::from_secs(10);
const PROBE_EVERY: Duration = Duration::from_secs(1);
/// While probes prove nothing, their interval doubles so many times, to about a minute.
const DOUBLINGS_MAX: u32 = 6;
/// After this time without a probe, the earlier ones belong to another incident.
const PROBES_FORGOTTEN_AFTER: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Purpose {
    Probe,
    /// A probe that has reached a node with a majority.
    Proof,
    Onward,
}

impl Purpose {
    const ALL: [Self; 3] = [Self::Probe, Self::Proof, Self::Onward];

    fn word(self) -> &'static str {
        match self {
            Self::Probe => "probe",
            Self::Proof => "proof",
            Self::Onward => "onward",
        }
    }
}

/// The purpose of the last redirect of a read, and the number of its redirects.
type Trail = (Purpose, u32);

/// Splits a query into the client's own parameters and the trail.
fn split(query: &str) -> (&str, Option<Trail>) {
    let found = query.rsplit_once('&').and_then(|(own, last)| {
        let (word, hops) = last.strip_prefix(PARAMETER)?.split_once('-')?;
        let purpose = Purpose::ALL.into_iter().find(|purpose| purpose.word() == word)?;
        Some((own, Some((purpose, hops.parse().ok()?))))
    });
    found.unwrap_or((query, None))
}

/// What this node knows about the other nodes behind its balancers.
#[derive(Default)]
struct Evidence {
    last_proof: Option<Instant>,
    last_probe: Option<Instant>,
    probes_since_proof: u32,
}

impl Evidence {
    /// Decides for a node that may lack the newest data.
    fn next(&mut self, trail: Option<Trail>, now: Instant) -> Option<Trail> {
        if let Some((Purpose::Proof, _)) = trail {
            (self.last_proof, self.probes_since_proof) = (Some(now), 0);
        }
        let is_proven = self.last_proof.is_some_and(|at| now < at + PROOF_LASTS);
        let has_probed_in_vain = !is_proven && self.probes_since_proof > 1;
        match trail {
            Some((_, hops)) if hops >= HOPS_MAX => None,
            Some((Purpose::Probe, hops)) if has_probed_in_vain && hops >= DOUBTFUL_HOPS_MAX => None,
            Some((Purpose::Probe, hops)) => Some((Purpose::Probe, hops + 1)),
            Some((Purpose::Proof | Purpose::Onward, hops)) => Some((Purpose::Onward, hops + 1)),
            None if self.take_probe(is_proven, now) => Some((Purpose::Probe, 1)),
            None => is_proven.then_some((Purpose::Onward, 1)),
        }
    }

    fn take_probe(&mut self, is_proven: bool, now: Instant) -> bool {
        if self.last_probe.is_some_and(|at| now >= at + PROBES_FORGOTTEN_AFTER) || is_proven {
            self.probes_since_proof = 0;
        }
        let interval = PROBE_EVERY * (1 << self.probes_since_proof.min(DOUBLINGS_MAX));
        let is_due = self.last_probe.is_none_or(|at| now >= at + interval);
        if is_due {
            self.last_probe = Some(now);
            self.probes_since_proof = self.probes_since_proof.saturating_add(1);
        }
        is_due
    }
}

/// Decides for a node with a majority.
fn next_at_majority(trail: Option<Trail>) -> Option<Trail> {
    match trail? {
        (Purpose::Probe | Purpose::Proof, hops) if hops < PROBE_HOPS_MAX => Some((Purpose::Proof, hops + 1)),
        _ => None,
    }
}

/// The redirects of this node.
#[derive(Default)]
pub(crate) struct Redirects(Mutex<Evidence>);

impl Redirects {
    /// Returns the redirect of a read, or `None` if this node answers it. `is_last_resort`: this node may lack the newest data.
    pub(crate) fn of(&self, uri: &Uri, is_last_resort: bool, now: Instant) -> Option<Reply> {
        let location = HeaderValue::from_bytes(self.location(uri, is_last_resort, now)?.as_bytes()).ok()?;
        let reply = Reply::empty(StatusCode::TEMPORARY_REDIRECT).with_header(LOCATION, location);
        // A balancer of TCP connections chooses another node only for a new connection.
        Some(reply.with_header(CONNECTION, HeaderValue::from_static("close")))
    }

    /// The URL is relative, because a proxy can have another host, scheme and path prefix.
    fn location(&self, uri: &Uri, is_last_resort: bool, now: Instant) -> Option<String> {
        let (query, trail) = split(uri.query()?);
        let (purpose, hops) = match is_last_resort {
            true => self.0.lock().next(trail, now),
            false => next_at_majority(trail),
        }?;
        let last_segment = uri.path().rsplit('/').next()?;
        Some(format!("./{last_segment}?{query}&{PARAMETER}{}-{hops}", purpose.word()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;
    use std::iter::repeat;

    /// Follows one read that begins at `node`. The balancer's further choices are `node` itself (false), or a node with a majority.
    /// Returns the number of redirects, and whether the majority has answered.
    fn read(node: &Redirects, choices: impl IntoIterator<Item = bool>, now: Instant) -> (usize, bool) {
        let mut url = "/nacos/v1/cs/configs?dataId=a&group=G".to_owned();
        for (hops, has_majority) in [false].into_iter().chain(choices).enumerate() {
            let Some(location) = node.location(&url.parse().unwrap(), !has_majority, now) else {
                return (hops, has_majority);
            };
            assert!(location.starts_with("./configs?dataId=a&group=G&redirected="));
            url = format!("/nacos/v1/cs/{}", &location[2..]);
        }
        unreachable!("the choices do not end")
    }

    fn round_robin() -> impl Iterator<Item = bool> {
        [true, true, false].into_iter().cycle()
    }

    #[test]
    fn a_read_with_raw_utf8_in_its_query_is_redirected_too() {
        let uri = "/nacos/v1/cs/configs?dataId=Zürich".parse().unwrap();
        assert!(Redirects::default().of(&uri, true, Clock::system().now()).is_some());
    }

    #[test]
    fn in_a_partition_the_majority_answers_every_read() {
        let (node, start) = (Redirects::default(), Clock::system().now());
        for tenth in 0..1_000 {
            let now = start + Duration::from_millis(100 * tenth);
            let expected = if tenth % 10 == 0 { 4 } else { 1 };
            assert_eq!(read(&node, round_robin(), now), (expected, true));
        }
    }

    #[test]
    fn the_last_node_answers_every_read_and_redirects_ever_fewer() {
        let (node, start) = (Redirects::default(), Clock::system().now());
        let is_probe = |second: &u64| read(&node, repeat(false), start + Duration::from_secs(*second)) != (0, false);
        let probes: Vec<_> = (0..200).filter(is_probe).collect();
        assert_eq!(probes, [0, 2, 6, 14, 30, 62, 126, 190]);
        assert_eq!(read(&node, repeat(false), start + Duration::from_secs(254)), (2, false));
    }

    #[test]
    fn no_choices_of_a_balancer_cost_a_read_more_than_eight_redirects() {
        for choices in 0..1_u32 << 10 {
            let choices = (0..).map(|hop| choices >> hop & 1 == 1);
            assert!(read(&Redirects::default(), choices, Clock::system().now()).0 <= 8);
        }
    }
}
