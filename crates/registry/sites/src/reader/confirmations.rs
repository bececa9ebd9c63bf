//! Finds out for the home whether the clients of this site still use the instances that it drains.

use super::site::Site;
use crate::Parts;
use crate::protocol::{DRAINS_MAX, Drain, SILENT_AFTER};
use futures_util::future::join_all;
use muster_admin_model::Confirmations;
use muster_admin_model::sites::SiteDrain;
use muster_operations::subscribers::{Query, by_member};
use muster_operations::{Operations, drain_reports};
use std::collections::BTreeMap;
use std::sync::{OnceLock, Weak};
use std::time::{Duration, Instant};
use tokio::sync::watch;

const LOOK_EVERY: Duration = Duration::from_millis(200);
/// A node that has run for less does not know which copies the clients have got before.
const KNOWS_AFTER: Duration = Duration::from_secs(40);
/// How long a drain is remembered that the home does not ask about. After a pause of a minute, an operator begins a new one.
const KEPT: Duration = Duration::from_secs(50);

#[derive(Clone)]
struct Question {
    drain: Drain,
    asked: Instant,
    progress: Confirmations,
    state: SiteDrain,
}

/// The drains that the home has asked about lately, by their ids.
#[derive(Default)]
pub(crate) struct Questions(watch::Sender<BTreeMap<u64, Question>>);

impl Questions {
    pub(super) fn replace(&self, drains: Vec<(u64, Drain)>, asked: Instant) {
        self.0.send_modify(|all| {
            let mut known = std::mem::take(all);
            known.retain(|id, it| asked < it.asked + KEPT || drains.iter().any(|(again, _)| again == id));
            for (id, drain) in drains.into_iter().take(DRAINS_MAX) {
                // Each node of the home has its own id for a drain.
                let earlier = known.values().filter(|it| it.drain == drain).max_by_key(|it| it.asked);
                let new = Question {
                    drain,
                    asked,
                    progress: earlier.map(|it| it.progress.restarted()).unwrap_or_default(),
                    state: SiteDrain::Waiting,
                };
                all.insert(
                    id,
                    Question {
                        asked,
                        ..known.remove(&id).unwrap_or(new)
                    },
                );
            }
            // Only the last page of an answer has the drains.
            let omitted = known.into_iter().filter(|(_, it)| it.state != SiteDrain::Confirmed);
            all.extend(omitted.take(DRAINS_MAX));
        });
    }

    pub(super) fn results(&self) -> Vec<(u64, SiteDrain)> {
        let all = self.0.borrow();
        let last = all.values().map(|it| it.asked).max();
        all.iter()
            .filter(|(_, it)| Some(it.asked) == last)
            .map(|(id, it)| (*id, it.state))
            .filter(|(_, state)| *state != SiteDrain::Waiting)
            .collect()
    }

    /// Never returns. `opened` is when the node has started.
    pub(crate) async fn run(
        &self,
        parts: &Parts,
        site: &Site,
        operations: &OnceLock<Weak<Operations>>,
        opened: Instant,
    ) {
        let is_open = |it: &Question| it.state == SiteDrain::Waiting && parts.now() < it.asked + SILENT_AFTER;
        let mut changes = self.0.subscribe();
        while let Ok(mut open) = changes
            .wait_for(|all| all.values().any(is_open))
            .await
            .map(|all| all.clone())
        {
            open.retain(|_, it| is_open(it));
            if let Some(operations) = operations.get().and_then(Weak::upgrade)
                && parts.has_quorum()
            {
                let looks: Vec<_> = open
                    .values_mut()
                    .map(|it| it.look(parts, site, &operations, opened))
                    .collect();
                join_all(looks).await;
            }
            self.0.send_modify(|all| {
                for (id, looked) in open {
                    all.entry(id)
                        .and_modify(|it| (it.progress, it.state) = (looked.progress, looked.state));
                }
            });
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

impl Question {
    async fn look(&mut self, parts: &Parts, site: &Site, operations: &Operations, opened: Instant) -> Option<()> {
        let service = self
            .drain
            .service
            .parse()
            .filter(|service| !self.drain.is_about(&site.journal.list(service)))?;
        // Another instance at the same address stays listed.
        let listed = parts.naming.snapshot(&parts.context(), &service).ok()?;
        let mut addresses = self.drain.addresses.clone();
        for address in listed.instances.iter().map(|it| it.key.to_string()) {
            addresses.remove(&address);
        }
        let is_unused = parts.now() >= opened + KNOWS_AFTER && parts.naming.site_use(&service, &site.name).is_none();
        if !is_unused {
            let query = Query::exactly(&service, addresses.into_iter().collect());
            let members = by_member(operations, &parts.naming, &query, None).await.ok()?;
            if !self
                .progress
                .look(&drain_reports::told(&members), parts.now().into())
                .is_empty()
            {
                return None;
            }
        }
        self.state = if self.progress.left.is_empty() {
            SiteDrain::Confirmed
        } else {
            SiteDrain::Unconfirmed
        };
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::Name;

    #[test]
    fn a_subscriber_that_has_left_stays_known_when_another_node_of_the_home_asks() {
        let (questions, now) = (Questions::default(), muster_runtime::Clock::system().now());
        let drain = Drain {
            service: Name::of(&muster_naming::testing::service("a")),
            addresses: ["h:1".to_owned()].into(),
        };
        let ask = |id, time| {
            questions.replace(vec![(id, drain.clone())], time);
            let progress = questions.0.borrow()[&id].progress.clone();
            (progress.left.len(), progress.gone_ms.len())
        };
        ask(1, now);
        questions.0.send_modify(|all| {
            let progress = &mut all.get_mut(&1).unwrap().progress;
            progress.left.insert("client:1".to_owned());
            progress.gone_ms.insert(1, 5);
        });
        questions.replace(Vec::new(), now);
        assert_eq!(
            [
                ask(1, now + KEPT),
                ask(2, now + KEPT + SILENT_AFTER),
                ask(3, now + KEPT * 3)
            ],
            [(1, 1), (1, 0), (0, 0)]
        );
    }
}
