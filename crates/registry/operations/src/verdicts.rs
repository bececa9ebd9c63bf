//! The verdict of the latest examination of the cluster, whichever member has made it.
//!
//! The console shows it. Members hand it on and keep the one with the newest facts, so a page does not go back to an older verdict when
//! another node serves it. Ages travel instead of times, because clocks can differ.

use muster_consensus::Status;
use muster_membership::View;
use muster_naming::Naming;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The leader, and which members answer and are ready. What was found out about one outline of the cluster may be false of another.
#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub struct Outline {
    leader: Option<u64>,
    members: Vec<(u64, bool, bool)>,
}

impl Outline {
    pub fn of(status: &Status, view: &View) -> Self {
        let members = view
            .members
            .iter()
            .map(|seen| (seen.member.id.0, seen.alive, seen.ready));
        Self {
            leader: status.leader.map(|id| id.0),
            members: members.collect(),
        }
    }

    pub fn current(naming: &Naming) -> Self {
        Self::of(&naming.raft_status(), &naming.membership().view())
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub struct Verdict {
    /// The cluster that was examined.
    pub outline: Outline,
    pub problems: Vec<String>,
    /// For those who may not see the names of services, configurations and users.
    pub problems_without_names: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct DatedVerdict {
    pub verdict: Verdict,
    /// When the examination began its last look at the members.
    pub looked: Instant,
    pub ended: Instant,
}

/// A [`DatedVerdict`] on its way to another member.
#[derive(Debug, Deserialize, Serialize)]
pub struct SentVerdict {
    verdict: Verdict,
    since_look: Duration,
    since_end: Duration,
}

impl SentVerdict {
    /// `asked` is when this node sent its question. So a verdict cannot get younger by going back and forth.
    pub fn received(self, asked: Instant) -> Option<DatedVerdict> {
        Some(DatedVerdict {
            verdict: self.verdict,
            looked: asked.checked_sub(self.since_look)?,
            ended: asked.checked_sub(self.since_end)?,
        })
    }
}

#[derive(Default)]
pub struct LatestVerdict(watch::Sender<Option<DatedVerdict>>);

impl LatestVerdict {
    /// Keeps `offered` unless the present verdict rests on a later look.
    pub fn offer(&self, offered: DatedVerdict) {
        self.0.send_if_modified(|latest| {
            let is_newer = latest.as_ref().is_none_or(|latest| latest.looked < offered.looked);
            if is_newer {
                *latest = Some(offered);
            }
            is_newer
        });
    }

    pub fn subscribe(&self) -> watch::Receiver<Option<DatedVerdict>> {
        self.0.subscribe()
    }

    pub fn to_send(&self, now: Instant) -> Option<SentVerdict> {
        self.0.borrow().as_ref().map(|latest| SentVerdict {
            verdict: latest.verdict.clone(),
            since_look: now.saturating_duration_since(latest.looked),
            since_end: now.saturating_duration_since(latest.ended),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    #[test]
    fn the_verdict_with_the_latest_look_stays_also_if_an_older_one_ends_later_or_comes_back() {
        let start = Clock::system().now();
        let at = |second| start + Duration::from_secs(second);
        let dated = |problem: &str, looked, ended| DatedVerdict {
            verdict: Verdict {
                problems: vec![problem.to_owned()],
                ..Verdict::default()
            },
            looked: at(looked),
            ended: at(ended),
        };
        let (slow, quick) = (LatestVerdict::default(), LatestVerdict::default());
        slow.offer(dated("before the repair", 1, 5));
        quick.offer(dated("after the repair", 3, 4));
        for (from, to) in [(&slow, &quick), (&quick, &slow), (&slow, &quick)] {
            to.offer(from.to_send(at(7)).unwrap().received(at(6)).unwrap());
        }
        for member in [&slow, &quick] {
            let kept = member.subscribe().borrow().clone().unwrap();
            assert_eq!(kept.verdict.problems, ["after the repair"]);
            assert!(kept.looked <= at(3));
        }
    }
}
