//! Starts the tasks that keep the table current.

use crate::api::ApiServer;
use crate::contact::Contact;
use crate::known::{Config, Known};
use crate::metrics;
use crate::reflector::Reflector;
use crate::table::Table;
use muster_naming::{Naming, PodEffect};
use muster_runtime::{Clock, TaskKind, Tasks};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a node that starts waits for a server that has not answered yet, or whose requests fail.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The longest wait for the first lists. It is enough for 150,000 pods at 400 ms a page.
const FIRST_LISTS_WITHIN: Duration = Duration::from_secs(120);
const TICK: Duration = Duration::from_secs(1);

/// Lets the lists of a node follow the pods. Cheap to clone.
#[derive(Clone)]
pub struct Follower {
    known: Arc<Known>,
    naming: Naming,
}

impl Follower {
    pub fn start(server: impl ApiServer, config: Config, naming: Naming, clock: Clock, tasks: &Tasks) -> Self {
        let known = Arc::new(Known::new(config, server.url().to_owned(), clock));
        naming.follow_pods(known.clone());
        let server = Arc::new(server);
        for watch in 0..known.watches() {
            let reflector = Reflector {
                server: server.clone(),
                known: known.clone(),
                naming: naming.clone(),
                watch,
            };
            tasks.spawn_until_shutdown("pods watch", TaskKind::Contained, reflector.run());
        }
        let follower = Self { known, naming };
        tasks.spawn_until_shutdown("pods", TaskKind::Contained, follower.clone().tick());
        follower
    }

    /// Waits for the first lists as long as their pages come. Without them, a node would list instances that the others withhold.
    /// But it must also become ready without Kubernetes.
    pub async fn first_lists(&self) {
        let mut contacts = self.known.contacts.subscribe();
        loop {
            let Some(deadline) = self.deadline(&contacts.borrow_and_update()) else {
                break;
            };
            if deadline <= self.known.clock.now() {
                break;
            }
            let _ = tokio::time::timeout_at(deadline.into(), contacts.changed()).await;
        }
        // The table learns of a contact a moment after this task.
        self.update_trust();
    }

    /// Returns when the wait ends unless a contact changes. `None` if all first lists are complete.
    fn deadline(&self, contacts: &[Contact]) -> Option<Instant> {
        let started = self.known.started;
        let latest = started + FIRST_LISTS_WITHIN;
        let of_watch = |contact: &Contact| match (contact.confirmed(), contact.error()) {
            (None, _) => started + ANSWER_WITHIN,
            (Some(last_page), Some(_)) => latest.min(last_page + ANSWER_WITHIN),
            // A slow page is no failure. If the server hangs, the request times out.
            (Some(_), None) => latest,
        };
        contacts
            .iter()
            .filter(|contact| contact.awaits_first_list())
            .map(of_watch)
            .max()
    }

    fn update_trust(&self) {
        (0..self.known.watches()).for_each(|watch| self.known.update_trust(&self.naming, watch));
    }

    async fn tick(self) {
        let mut ticks = self.known.clock.ticks(TICK);
        loop {
            ticks.tick().await;
            self.known.change(&self.naming, Table::expire);
            self.update_trust();
            self.update_gauges();
        }
    }

    fn update_gauges(&self) {
        let age = self.known.contacts.borrow().iter().map(|it| self.known.age(it)).max();
        metrics::AGE.set(age.unwrap_or_default().as_secs() as i64);
        metrics::WATCHED.set(self.known.table.read().pods() as i64);
        let mut counts = [0; PodEffect::ALL.len()];
        self.naming
            .visit_pod_verdicts(|_, _, verdict| counts[verdict.effect as usize] += 1);
        for (effect, count) in PodEffect::ALL.into_iter().zip(counts) {
            metrics::INSTANCES.with_label_values(&[effect.as_str()]).set(count);
        }
    }
}
