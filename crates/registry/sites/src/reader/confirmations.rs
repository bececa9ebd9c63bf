//! Tells the home whether the clients of this site still use the instances that it drains.

use super::site::Site;
use crate::Parts;
use crate::protocol::{DRAINS_MAX, Drain};
use futures_util::future::join_all;
use muster_admin_model::drains::{Kind, Overrides, Verdict};
use muster_admin_model::sites::SiteDrain;
use muster_model::AddressSet;
use muster_operations::drain_times::CALLER_CACHE_MAX;
use muster_operations::selection::address;
use muster_operations::{Operations, drains};
use std::time::Duration;

/// The results and the notes for the next request, by the ids of the drains. A drain that still waits has no result.
#[derive(Default)]
pub(super) struct Answers {
    pub(super) results: Vec<(u64, SiteDrain)>,
    pub(super) notes: Vec<(u64, String)>,
}

#[derive(Debug, PartialEq)]
enum Progress {
    Waiting,
    Confirmed,
    PollersLeft,
    OthersLeft,
}

pub(super) async fn answer(parts: &Parts, site: &Site, operations: &Operations, asked: &[(u64, Drain)]) -> Answers {
    let looks = asked
        .iter()
        .take(DRAINS_MAX)
        .map(|(_, drain)| verdict(parts, site, operations, drain));
    let (verdicts, mut answers) = (join_all(looks.collect::<Vec<_>>()).await, Answers::default());
    for ((id, _), verdict) in asked.iter().zip(verdicts) {
        let Some(verdict) = verdict else { continue };
        match progress_of(&verdict) {
            Progress::Waiting => {}
            // The note names the pollers.
            Progress::Confirmed | Progress::PollersLeft => answers.results.push((*id, SiteDrain::Confirmed)),
            Progress::OthersLeft => answers.results.push((*id, SiteDrain::Unconfirmed)),
        }
        let rows = if verdict.safe_to_stop {
            verdict.unconfirmed
        } else {
            verdict.blockers
        };
        answers.notes.extend(rows.first().map(|first| match rows.len() - 1 {
            0 => (*id, first.message.clone()),
            more => (*id, format!("{}, and {more} more", first.message)),
        }));
    }
    answers
}

fn progress_of(verdict: &Verdict) -> Progress {
    if !verdict.safe_to_stop {
        return Progress::Waiting;
    }
    // The rows are sorted by kind before they are cut, and pollers are the last kind that a reader has.
    match verdict.unconfirmed.first().map(|it| it.kind) {
        None => Progress::Confirmed,
        Some(Kind::Poller) => Progress::PollersLeft,
        Some(_) => Progress::OthersLeft,
    }
}

/// `None` while this node has copies of the instances.
async fn verdict(parts: &Parts, site: &Site, operations: &Operations, drain: &Drain) -> Option<Verdict> {
    let service = drain.service.parse();
    let service = service.filter(|service| !drain.is_about(&site.journal.list(service)))?;
    // Another instance at the same address stays listed.
    let listed = parts.naming.snapshot(&parts.context(), &service).ok()?;
    let mut addresses: Vec<_> = drain.addresses.iter().filter_map(|it| address(it)).collect();
    let listed: AddressSet = listed.instances.iter().map(|it| &it.key).collect();
    addresses.retain(|address| !listed.contains(address));
    let caller_cache = drain
        .caller_cache_ms
        .map(|ms| Duration::from_millis(ms).min(CALLER_CACHE_MAX));
    let drain = drains::Drain {
        service,
        addresses,
        caller_cache,
    };
    drain.verdict(operations, None, Overrides::default()).await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_admin_model::drains::{Blocker, Reason};

    #[test]
    fn any_number_of_scripts_is_told_from_a_subscriber_that_has_left() {
        let script = |number: u32| Blocker::new(Kind::Poller, Reason::NotAsked, "a", number.to_string());
        let scripts = || Vec::from_iter((0..2_000).map(script));
        let subscriber = Blocker::new(Kind::Subscriber, Reason::Left, "b", "b".to_owned());
        assert!(Verdict::new(0, vec![], scripts()).omitted > 0);
        for (blockers, unconfirmed, expected) in [
            (vec![], vec![], Progress::Confirmed),
            (scripts(), vec![], Progress::Waiting),
            (vec![], scripts(), Progress::PollersLeft),
            (vec![], [scripts(), vec![subscriber]].concat(), Progress::OthersLeft),
        ] {
            assert_eq!(progress_of(&Verdict::new(0, blockers, unconfirmed)), expected);
        }
    }
}
