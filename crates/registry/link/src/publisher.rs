//! Registers copies of muster's instances at Nacos, over gRPC. They leave with their connection, so two nodes register the same ones.
//! Nacos lists equal instances once.

use crate::nacos::instances::{NacosInstance, is_oversized};
use crate::nacos::{Caller, Session, Source};
use crate::node::{Node, exported};
use crate::queue::Queue;
use crate::{Error, blank};
use futures_util::future::join_all;
use muster_model::{Instance, ServiceKey};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// After each change, a Nacos server sends everything that a connection has registered to the other servers.
const CONNECTIONS: usize = 16;
pub(crate) const CHANGES_EVERY: Duration = Duration::from_millis(50);
const RECONNECT_EVERY: Duration = Duration::from_millis(500);
const RETRY_EVERY: Duration = Duration::from_secs(5);

/// The services of one connection.
#[derive(Default)]
struct Shard {
    wanted: Mutex<HashMap<ServiceKey, Vec<Arc<Instance>>>>,
    changed: Queue<ServiceKey>,
    failed: Mutex<HashSet<ServiceKey>>,
}

/// Publishes until it is dropped. `first` is the number of the first server to try.
pub(crate) async fn run(node: &Node, source: &Arc<Source>, first: usize) {
    // One connection finds out whether Nacos is there, so a wrong password is not tried by all.
    let mut nth = first;
    loop {
        match source.connect(nth).await {
            Ok(nacos) if nacos.has_batches() => break,
            // The reader registers the copies over HTTP.
            Ok(_) | Err(Error::Denied(_)) => sleep(RETRY_EVERY).await,
            Err(_) => sleep(RECONNECT_EVERY).await,
        }
        nth += 1;
    }
    let shards: Vec<Shard> = (0..CONNECTIONS).map(|_| Shard::default()).collect();
    let publishing: Vec<_> = shards.iter().map(|shard| shard.run(node, source, nth)).collect();
    tokio::join!(follow(node, &shards), follow_blank(node, &shards), join_all(publishing));
}

async fn follow(node: &Node, shards: &[Shard]) {
    let (changes, hasher) = (node.parts.naming.changed_services(), RandomState::new());
    let known = || shards.iter().flat_map(Shard::services).collect();
    loop {
        for snapshot in changes.take(known) {
            let (service, instances) = (&snapshot.key, exported(&snapshot));
            let shard = &shards[hasher.hash_one(service) as usize % shards.len()];
            let mut wanted = shard.wanted.lock();
            if wanted.get(service).map_or(&[][..], Vec::as_slice) != instances {
                match instances.is_empty() {
                    true => wanted.remove(service),
                    false => wanted.insert(service.clone(), instances),
                };
                shard.changed.add(service.clone(), node.now());
            }
        }
        sleep(CHANGES_EVERY).await;
    }
}

/// Publishes all services again when the first client without a namespace appears.
async fn follow_blank(node: &Node, shards: &[Shard]) {
    while !blank::has_clients(node) {
        sleep(RECONNECT_EVERY).await;
    }
    for shard in shards {
        shard
            .services()
            .into_iter()
            .for_each(|service| shard.changed.add(service, node.now()));
    }
}

impl Shard {
    fn services(&self) -> Vec<ServiceKey> {
        self.wanted.lock().keys().cloned().collect()
    }

    async fn run(&self, node: &Node, source: &Arc<Source>, mut nth: usize) {
        loop {
            let error = self.connected(node, source, nth).await;
            // The reader reports what is missing at Nacos.
            tracing::debug!(%error, "a connection that publishes copies has ended");
            sleep(if matches!(error, Error::Denied(_)) {
                RETRY_EVERY * 6
            } else {
                RECONNECT_EVERY
            })
            .await;
            nth += 1;
        }
    }

    async fn connected(&self, node: &Node, source: &Arc<Source>, nth: usize) -> Error {
        let opening = async { Session::open(&source.connect(nth).await?).await };
        let session = match opening.await {
            Ok(session) => session,
            Err(error) => return error,
        };
        let (caller, link) = (session.caller.clone(), source.record().id);
        for service in self.services() {
            self.changed.add(service, node.now());
        }
        let retrying = async {
            loop {
                sleep(RETRY_EVERY).await;
                let failed = std::mem::take(&mut *self.failed.lock());
                failed
                    .into_iter()
                    .for_each(|service| self.changed.add(service, node.now()));
            }
        };
        tokio::select! {
            error = session.listen(|_| {}) => error,
            error = self.changed.work(|service| self.publish(node, &caller, &link, service)) => error,
            error = retrying => error,
        }
    }

    async fn publish(&self, node: &Node, caller: &Caller, link: &str, service: ServiceKey) {
        let mut instances = self.wanted.lock().get(&service).cloned().unwrap_or_default();
        let batch = |instances: &[Arc<Instance>]| -> Vec<_> {
            instances.iter().map(|it| NacosInstance::copy(it, link)).collect()
        };
        let is_blank = blank::is_used(node, &service);
        let mut outcome = caller.publish(&service, &batch(&instances), is_blank).await;
        let mut refusal = outcome.clone().err();
        // One such instance fails its whole batch.
        if matches!(outcome, Err(Error::Refused { .. })) && instances.iter().any(|it| is_oversized(it)) {
            instances.retain(|it| !is_oversized(it));
            outcome = caller.publish(&service, &batch(&instances), is_blank).await;
        }
        if matches!(outcome, Err(Error::Refused { status: 400, .. })) && instances.is_empty() {
            (outcome, refusal) = (Ok(()), None);
        }
        if outcome.is_err() {
            self.failed.lock().insert(service.clone());
        }
        match refusal {
            Some(error) => node.refusals.lock().insert(service, error.to_string()),
            None => node.refusals.lock().remove(&service),
        };
    }
}
