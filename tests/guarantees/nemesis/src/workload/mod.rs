//! What the clients do.

mod ephemeral;
mod persistent;
mod set;
mod watch;

use crate::client::{Client, Place, Places};
use crate::recorder::Recorder;
use clap::ValueEnum;
use muster_testkit::Random;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub(crate) enum Workload {
    /// Clients at all nodes register, deregister and edit a few instances, and read with and without strong consistency.
    Persistent,
    /// Clients register instances that nobody removes.
    Set,
    /// Publishers send beats, move to other nodes, die and deregister.
    Ephemeral,
    /// Subscribers by UDP and gRPC, while writers change the lists.
    Watch,
    /// All of these.
    Mixed,
}

impl Workload {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Workload::Persistent => "persistent",
            Workload::Set => "set",
            Workload::Ephemeral => "ephemeral",
            Workload::Watch => "watch",
            Workload::Mixed => "mixed",
        }
    }
}

/// The phases of a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Phase {
    /// Clients write, and faults are injected.
    Active,
    /// No more writes and faults. Living instances still send beats, and subscribers still listen.
    Quiet,
    /// All clients stop.
    Over,
}

/// Shared state of all clients of a run.
#[derive(Clone)]
pub(crate) struct Stage {
    pub(crate) recorder: Recorder,
    pub(crate) places: Places,
    pub(crate) phase: Receiver<Phase>,
    pub(crate) seed: u64,
    /// The address at which the nodes reach this process.
    pub(crate) here: IpAddr,
    services: Arc<Mutex<BTreeSet<String>>>,
    clients: Arc<AtomicU32>,
    tags: Arc<AtomicU64>,
}

impl Stage {
    pub(crate) fn new(recorder: &Recorder, places: &Places, phase: Receiver<Phase>, seed: u64, here: IpAddr) -> Self {
        Self {
            recorder: recorder.clone(),
            places: places.clone(),
            phase,
            seed,
            here,
            services: Arc::default(),
            clients: Arc::default(),
            tags: Arc::default(),
        }
    }

    pub(crate) fn start(&self, workload: Workload) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        let is = |one| workload == one || workload == Workload::Mixed;
        if is(Workload::Persistent) {
            persistent::start(self, &mut tasks);
        }
        if is(Workload::Set) {
            set::start(self, &mut tasks);
        }
        if is(Workload::Ephemeral) {
            ephemeral::start(self, &mut tasks);
        }
        if is(Workload::Watch) {
            watch::start(self, &mut tasks);
        }
        tasks
    }

    /// Creates a client with its own number and random sequence.
    fn client(&self) -> (Client, Random) {
        let number = self.clients.fetch_add(1, Ordering::Relaxed) + 1;
        (
            Client::new(number, &self.recorder),
            Random::for_lane(self.seed, u64::from(number)),
        )
    }

    /// Returns a number that no other write uses.
    fn tag(&self) -> u64 {
        self.tags.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Picks a random node.
    fn place(&self, random: &mut Random) -> Place {
        self.places.nth(random.index(1 << 16))
    }

    /// Adds a service to those that are read at the end.
    fn uses(&self, service: &str) {
        let mut services = self.services.lock().unwrap_or_else(PoisonError::into_inner);
        services.insert(service.to_owned());
    }

    pub(crate) fn services(&self) -> BTreeSet<String> {
        self.services.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn is_active(&self) -> bool {
        *self.phase.borrow() == Phase::Active
    }

    fn is_over(&self) -> bool {
        *self.phase.borrow() == Phase::Over
    }

    /// Waits for `pause`, or until the run is over.
    async fn pause(&self, pause: Duration) {
        let mut phase = self.phase.clone();
        let over = phase.wait_for(|phase| *phase == Phase::Over);
        // an error means that the sender is gone, so the run is over too
        let _ = tokio::time::timeout(pause, over).await;
    }
}

/// Weights are as unique as tags, as long as an instance has fewer than 9,999 writes between two reads.
fn weight_of(tag: u64) -> u32 {
    (tag % 9_999) as u32 + 1
}
