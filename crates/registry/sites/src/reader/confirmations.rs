//! Tells the home whether the clients of this site still use the instances that it drains.

use super::site::Site;
use crate::Parts;
use crate::protocol::{DRAINS_MAX, Drain};
use futures_util::future::join_all;
use muster_admin_model::drains::{Kind, Overrides, Verdict};
use muster_admin_model::sites::SiteDrain;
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

pub(super) async fn answer(parts: &Parts, site: &Site, operations: &Operations, asked: &[(u64, Drain)]) -> Answers {
    let looks = asked
        .iter()
        .take(DRAINS_MAX)
        .map(|(_, drain)| verdict(parts, site, operations, drain));
    let (verdicts, mut answers) = (join_all(looks.collect::<Vec<_>>()).await, Answers::default());
    for ((id, _), verdict) in asked.iter().zip(verdicts) {
        let Some(verdict) = verdict else { continue };
        let result = result_of(&verdict);
        let rows = if verdict.safe_to_stop {
            verdict.unconfirmed
        } else {
            verdict.blockers
        };
        answers.results.extend(result.map(|result| (*id, result)));
        answers.notes.extend(rows.first().map(|first| match rows.len() - 1 {
            0 => (*id, first.message.clone()),
            more => (*id, format!("{}, and {more} more", first.message)),
        }));
    }
    answers
}

/// `None` while the drain waits.
///
/// A home with version 0.3.0 fails a drain for `Unconfirmed`. So that result keeps the meaning that it had there: a subscriber has left.
/// Clients that have stopped polling are only named in the note.
fn result_of(verdict: &Verdict) -> Option<SiteDrain> {
    if !verdict.safe_to_stop {
        return None;
    }
    let has_only_pollers = verdict.omitted == 0 && verdict.unconfirmed.iter().all(|it| it.kind == Kind::Poller);
    Some(if has_only_pollers {
        SiteDrain::Confirmed
    } else {
        SiteDrain::Unconfirmed
    })
}

/// `None` while this node has copies of the instances.
async fn verdict(parts: &Parts, site: &Site, operations: &Operations, drain: &Drain) -> Option<Verdict> {
    let service = drain.service.parse();
    let service = service.filter(|service| !drain.is_about(&site.journal.list(service)))?;
    // Another instance at the same address stays listed.
    let listed = parts.naming.snapshot(&parts.context(), &service).ok()?;
    let mut addresses: Vec<_> = drain.addresses.iter().filter_map(|it| address(it)).collect();
    addresses.retain(|address| listed.instances.binary_search_by(|it| it.key.cmp(address)).is_err());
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
    fn a_script_that_has_stopped_listing_does_not_fail_the_drain_of_an_older_home() {
        let script = || Blocker::new(Kind::Poller, Reason::NotAsked, "a", "a".to_owned());
        let subscriber = Blocker::new(Kind::Subscriber, Reason::Left, "b", "b".to_owned());
        for (blockers, unconfirmed, expected) in [
            (vec![], vec![], Some(SiteDrain::Confirmed)),
            (vec![script()], vec![], None),
            (vec![], vec![script()], Some(SiteDrain::Confirmed)),
            (vec![], vec![script(), subscriber], Some(SiteDrain::Unconfirmed)),
        ] {
            assert_eq!(result_of(&Verdict::new(0, blockers, unconfirmed)), expected);
        }
    }
}
