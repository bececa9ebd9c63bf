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

#[derive(Clone)]
struct Question {
    drain: Drain,
    asked: Instant,
    progress: Confirmations,
    state: SiteDrain,
}

/// The drains that the home has asked about last, by their ids.
#[derive(Default)]
pub(crate) struct Questions(watch::Sender<BTreeMap<u64, Question>>);

impl Questions {
    pub(super) fn replace(&self, drains: Vec<(u64, Drain)>, asked: Instant) {
        self.0.send_modify(|all| {
            let mut known = std::mem::take(all);
            for (id, drain) in drains.into_iter().take(DRAINS_MAX) {
                let new = Question {
                    drain,
                    asked,
                    progress: Confirmations::default(),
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
        });
    }

    pub(super) fn results(&self) -> Vec<(u64, SiteDrain)> {
        let all = self.0.borrow();
        all.iter()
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
                open.retain(|id, _| all.contains_key(id));
                all.extend(open);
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
            addresses.retain(|it| *it != address);
        }
        let is_unused = parts.now() >= opened + KNOWS_AFTER && parts.naming.site_use(&service, &site.name).is_none();
        if !is_unused {
            let members = by_member(operations, &parts.naming, &Query::exactly(&service, addresses), None)
                .await
                .ok()?;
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
