//! What the console knows about instances that were disabled: which subscribers have confirmed it.
//!
//! Only the node that has disabled the instances knows the subscribers from before. On other nodes, and after a restart,
//! instances do not count as safe to stop until subscribers that have left before had time to reconnect.

use muster_admin_model::answers::MemberSubscribers;
use muster_model::{InstanceKey, ServiceKey};
use muster_runtime::Clock;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::time::Instant;

pub use muster_admin_model::Confirmations;

/// The most drains that are remembered. A further one replaces the oldest. The page of that one then shows what another node
/// would show.
const DRAINS_MAX: usize = 64;

/// Disabled instances of a service, each with the time when an operator last changed it. If somebody enables an instance and
/// disables it again, the time differs, and this is a new drain.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DisabledInstances {
    pub service: ServiceKey,
    pub instances: Vec<(InstanceKey, Option<u64>)>,
}

/// What is known about a drain.
pub struct Drain {
    pub progress: Confirmations,
    /// Until this time, in milliseconds since the Unix epoch, subscribers may reconnect that left before this node began to watch
    /// them.
    settled_ms: u64,
}

type Drains = VecDeque<(DisabledInstances, Arc<Mutex<Drain>>)>;

/// The latest drains, the newest one first.
#[derive(Default)]
pub struct LatestDrains(Mutex<Drains>);

impl LatestDrains {
    /// Remembers a drain. `progress` has seen the subscribers before and after the change.
    pub fn begin(&self, disabled: DisabledInstances, progress: Confirmations) {
        self.add(disabled, progress, 0);
    }

    /// Returns what is known about a drain.
    pub fn find(&self, disabled: DisabledInstances) -> Arc<Mutex<Drain>> {
        let known = {
            let drains = self.0.lock();
            let same = drains.iter().find(|(known, _)| *known == disabled);
            same.map(|(_, drain)| drain.clone())
        };
        known.unwrap_or_else(|| {
            let changed_ms = disabled.instances.iter().filter_map(|(_, at_ms)| *at_ms).max();
            let return_ms = Confirmations::RECONNECT.as_millis() as u64;
            let settled_ms = changed_ms.map_or(0, |at_ms| at_ms + return_ms);
            self.add(disabled, Confirmations::default(), settled_ms)
        })
    }

    fn add(&self, disabled: DisabledInstances, progress: Confirmations, settled_ms: u64) -> Arc<Mutex<Drain>> {
        let drain = Arc::new(Mutex::new(Drain { progress, settled_ms }));
        let mut drains = self.0.lock();
        drains.retain(|(known, _)| *known != disabled);
        drains.truncate(DRAINS_MAX - 1);
        drains.push_front((disabled, drain.clone()));
        drain
    }
}

impl Drain {
    /// Notes what the members know about their subscribers. Returns whether the instances can be stopped.
    pub fn look(&mut self, members: &[MemberSubscribers], clock: &Clock) -> bool {
        let missing = self.progress.look(members, Instant::from_std(clock.now()));
        missing.is_empty() && self.progress.unconfirmed_sites().next().is_none() && clock.wall_ms() >= self.settled_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::service;
    use std::time::Duration;

    fn disabled(name: &str, at_ms: Option<u64>) -> DisabledInstances {
        DisabledInstances {
            service: service(name),
            instances: vec![(crate::selection::address("10.0.0.1:80").unwrap(), at_ms)],
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_has_not_seen_the_subscribers_before_waits_for_their_return() {
        let (drains, clock) = (LatestDrains::default(), Clock::manual(1_000_000));
        let is_safe = |at_ms| drains.find(disabled("svc", at_ms)).lock().look(&[], &clock);
        drains.begin(disabled("svc", Some(999_000)), Confirmations::default());
        assert!(is_safe(Some(999_000)));
        assert!(!is_safe(Some(999_500)), "the instance was disabled again");
        assert!(is_safe(Some(990_000)));
        tokio::time::advance(Duration::from_secs(10)).await;
        assert!(is_safe(Some(999_500)));
    }

    #[test]
    fn only_the_latest_drains_are_remembered() {
        let drains = LatestDrains::default();
        for number in 0..=DRAINS_MAX {
            drains.begin(disabled(&format!("svc-{number}"), None), Confirmations::default());
        }
        let known = drains.0.lock();
        assert_eq!(known.len(), DRAINS_MAX);
        assert!(known.iter().all(|(disabled, _)| disabled.service != service("svc-0")));
    }
}
