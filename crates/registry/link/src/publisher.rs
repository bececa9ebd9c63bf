//! Registers copies of muster's instances at Nacos, over gRPC. They leave with their connection, so two nodes register the same ones.
//! Nacos lists equal instances once. For the same reason, a connection is closed only after its successor has registered them.

use crate::nacos::instances::{NacosInstance, is_oversized};
use crate::nacos::members::ROLL_CALL_EVERY;
use crate::nacos::{Caller, Nacos, Session, Source};
use crate::node::{Node, exported};
use crate::queue::Queue;
use crate::stranded::REJOINS_WITHIN;
use crate::{Error, blank};
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use muster_model::{Instance, ServiceKey};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// After each change, a Nacos server sends everything that a connection has registered to the other servers.
const CONNECTIONS: usize = 16;
pub(crate) const CHANGES_EVERY: Duration = Duration::from_millis(50);
const RECONNECT_EVERY: Duration = Duration::from_millis(500);
const RETRY_EVERY: Duration = Duration::from_secs(5);
/// The time in which the other servers of Nacos learn what a new connection has registered. They tell each other after a second.
const SPREAD: Duration = Duration::from_secs(3);
/// How long a connection stays for a successor whose registrations fail. Nothing updates its copies meanwhile.
const HANDOVER_WITHIN: Duration = Duration::from_secs(60);

/// Where copies are registered.
#[derive(Clone, Copy)]
enum Target<'a> {
    /// At any of the main servers, beginning with the one that has this number.
    Main(usize),
    /// At the server with this URL, which gets nothing from the main ones.
    CutOff(&'a str),
}

impl Target<'_> {
    async fn connect(self, source: &Arc<Source>, attempt: usize) -> Result<Nacos, Error> {
        match self {
            Target::Main(first) => source.connect(first + attempt).await,
            Target::CutOff(url) => source.connect_to(url).await,
        }
    }
}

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
    tokio::join!(publish_at(node, source, Target::Main(nth)), serve_cut_off(node, source));
}

async fn publish_at(node: &Node, source: &Arc<Source>, target: Target<'_>) {
    let shards: Vec<Shard> = (0..CONNECTIONS).map(|_| Shard::default()).collect();
    let publishing: Vec<_> = shards.iter().map(|shard| shard.run(node, source, target)).collect();
    tokio::join!(follow(node, &shards), follow_blank(node, &shards), join_all(publishing));
}

/// Publishes at each server that is cut off. Its clients still call the instances of muster.
async fn serve_cut_off(node: &Node, source: &Arc<Source>) {
    let mut served = HashSet::new();
    let mut publishing = FuturesUnordered::new();
    loop {
        for url in source.topology().cut_off {
            if served.insert(url.clone()) {
                publishing.push(publish_until_rejoined(node, source, url));
            }
        }
        tokio::select! {
            Some(url) = publishing.next() => { served.remove(&url); }
            () = sleep(RECONNECT_EVERY) => {}
        }
    }
}

async fn publish_until_rejoined(node: &Node, source: &Arc<Source>, url: String) -> String {
    let rejoined = async {
        let mut cut_off_at = node.now();
        while node.now() < cut_off_at + REJOINS_WITHIN {
            sleep(ROLL_CALL_EVERY).await;
            if source.topology().cut_off.contains(&url) {
                cut_off_at = node.now();
            }
        }
    };
    tokio::select! {
        () = rejoined => {}
        () = publish_at(node, source, Target::CutOff(&url)) => {}
    }
    url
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

    async fn run(&self, node: &Node, source: &Arc<Source>, target: Target<'_>) {
        let mut predecessor = None;
        for attempt in 0.. {
            let publishing = async {
                let nacos = target.connect(source, attempt).await?;
                let mut session = Session::open(&nacos).await?;
                tokio::select! {
                    error = self.connected(node, source, &mut session, &mut predecessor) => Err(error),
                    () = source.until_unfit(&nacos.url), if matches!(target, Target::Main(_)) => Ok(session),
                }
            };
            match publishing.await {
                Ok(session) => predecessor = Some(session),
                Err(error) => {
                    // The reader reports what is missing at Nacos.
                    tracing::debug!(%error, "a connection that publishes copies has ended");
                    let is_denied = matches!(error, Error::Denied(_));
                    sleep(if is_denied { RETRY_EVERY * 6 } else { RECONNECT_EVERY }).await;
                }
            }
        }
    }

    /// Publishes until the connection ends. Closes its `predecessor` when Nacos does not need that any more.
    async fn connected(
        &self,
        node: &Node,
        source: &Source,
        session: &mut Session,
        predecessor: &mut Option<Session>,
    ) -> Error {
        let (caller, link) = (session.caller.clone(), source.record().id);
        for service in self.services() {
            self.changed.add(service, node.now());
        }
        let retrying = async {
            if predecessor.is_some() {
                if timeout(HANDOVER_WITHIN, self.until_registered(node)).await.is_err() {
                    tracing::warn!("closing the old connection to Nacos, although the new one lacks some copies");
                }
                sleep(SPREAD).await;
                *predecessor = None;
            }
            loop {
                sleep(RETRY_EVERY).await;
                self.retry_failed(node);
            }
        };
        tokio::select! {
            error = session.listen(|_| {}) => error,
            error = self.changed.work(|service| self.publish(node, &caller, &link, service)) => error,
            error = retrying => error,
        }
    }

    /// Returns when Nacos has accepted all that is queued now.
    async fn until_registered(&self, node: &Node) {
        loop {
            let queued = node.now();
            while !self.changed.is_done(queued) {
                sleep(CHANGES_EVERY).await;
            }
            if self.failed.lock().is_empty() {
                return;
            }
            sleep(RECONNECT_EVERY).await;
            self.retry_failed(node);
        }
    }

    fn retry_failed(&self, node: &Node) {
        let failed = std::mem::take(&mut *self.failed.lock());
        for service in failed {
            self.changed.add(service, node.now());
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
