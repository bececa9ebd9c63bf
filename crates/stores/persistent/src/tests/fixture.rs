//! Shared parts of the tests: stores without a disk, and a sink that records changes.

use crate::command::{Action, Command, RequestId};
use crate::outcome::Response;
use crate::state::ReplicatedState;
use crate::store::Store;
pub(super) use crate::testing::at;
use crate::{Config, Persistent};
use bytes::Bytes;
use muster_consensus::{Entry, StateMachine};
use muster_model::{ChangeSink, Host, Instance, InstanceKey, Kind, ServiceKey, Stamp, Trace};
use muster_runtime::{Clock, HybridClock};
use muster_storage::{SledTables, Tables};
use parking_lot::Mutex;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub(super) fn service(name: &str) -> ServiceKey {
    ServiceKey::parse("public", "DEFAULT_GROUP", name).unwrap()
}

pub(super) fn key(port: u16) -> InstanceKey {
    InstanceKey::new(Host::parse("10.0.0.1").unwrap(), port)
}

pub(super) fn instance(port: u16) -> Instance {
    Instance::new(key(port), Kind::Persistent)
}

pub(super) fn command(sequence: u64, action: Action) -> Command {
    Command {
        id: RequestId { origin: 1, sequence },
        stamp: Stamp::from_millis(1_000 + sequence),
        trace: None,
        action,
    }
}

#[derive(Default)]
pub(super) struct Heard(Mutex<Vec<(ServiceKey, Trace)>>);

impl ChangeSink for Heard {
    fn changed(&self, service: &ServiceKey, trace: Trace) {
        self.0.lock().push((service.clone(), trace));
    }
}

impl Heard {
    pub(super) fn take(&self) -> Vec<(ServiceKey, Trace)> {
        std::mem::take(&mut self.0.lock())
    }
}

pub(super) fn hybrid() -> HybridClock {
    HybridClock::new(Clock::system())
}

pub(super) fn store() -> (Store, Arc<Heard>) {
    let heard = Arc::new(Heard::default());
    (
        Store::new(ReplicatedState::default(), None, hybrid(), heard.clone()),
        heard,
    )
}

/// Applies the actions as one batch that ends at index `first + actions - 1`.
pub(super) fn apply(store: &Store, first: u64, actions: &[Action]) -> Vec<Response> {
    let commands: Vec<_> = (first..)
        .zip(actions)
        .map(|(index, action)| command(index, action.clone()))
        .collect();
    apply_commands(store, first, commands.iter().map(Command::encode).collect())
}

pub(super) fn apply_commands(store: &Store, first: u64, commands: Vec<Bytes>) -> Vec<Response> {
    let last = first + commands.len() as u64 - 1;
    let entries = (first..)
        .zip(commands)
        .map(|(index, command)| Entry { index, command })
        .collect();
    let responses = store.apply(entries, at(last)).unwrap();
    responses
        .iter()
        .map(|response| Response::decode(response).unwrap())
        .collect()
}

pub(super) fn frozen(store: &Store) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.freeze().write_to(&mut bytes).unwrap();
    bytes
}

pub(super) fn open(dir: &Path) -> (Persistent, Arc<Store>) {
    open_on(Arc::new(SledTables), dir).unwrap()
}

pub(super) fn open_on(tables: Arc<dyn Tables>, dir: &Path) -> std::io::Result<(Persistent, Arc<Store>)> {
    let config = Config {
        data_dir: dir.to_owned(),
        checkpoint_every: Duration::from_secs(1),
        sled_cache_bytes: 8 * 1024 * 1024,
    };
    Persistent::open_store(tables, &config, hybrid(), Arc::new(Heard::default()))
}
