//! Gives the fuzz targets a member without tasks. It handles messages and snapshot files like a real one.

use crate::config::Config;
use crate::replication::node::{Node, Stage};
use crate::replication::{anti_entropy, beats, initial_sync, messages, renewals, sender, snapshot_file};
use crate::store::digest::LEAVES;
use crate::store::merge::Incoming;
use crate::store::record::{Body, Holder, InstanceState, Release, Removal, Version};
use crate::time::MonotonicMs;
use bytes::Bytes;
use muster_membership::{MemberView, Membership, View};
use muster_model::{
    ChangeSink, Host, Instance, InstanceKey, Kind, Member as MemberAddress, MemberId, ServiceKey, Stamp, Trace, Weight,
};
use muster_runtime::{Clock, HybridClock, Shutdown, Tasks};
use muster_transport::memory::{MemoryTransport, Network};
use muster_transport::{Route, Transport as _};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The calls between members, in the order of their numbers.
pub const ROUTES: [Route; 6] = [
    Route::EphemeralDelta,
    Route::EphemeralSeen,
    Route::EphemeralDigest,
    Route::EphemeralFetch,
    Route::EphemeralSnapshot,
    Route::EphemeralRenew,
];

const LOCAL: MemberId = MemberId(1);
const PEER: MemberId = MemberId(2);
/// When a [`Write`] is merged.
const NOW: MonotonicMs = MonotonicMs(1 << 40);
/// When the client of every [`Write`] was last seen. It is so long ago that no lease holds and nothing is refuted: the
/// targets test the order of writes.
const SEEN: MonotonicMs = MonotonicMs((1 << 40) - 100_000);

struct IgnoreChanges;

impl ChangeSink for IgnoreChanges {
    fn changed(&self, _service: &ServiceKey, _trace: Trace) {}
}

/// A ready member of a cluster of two.
pub struct Member {
    node: Arc<Node>,
    peer: Arc<MemoryTransport>,
}

/// The content of a store, for comparisons.
#[derive(Clone, PartialEq, Debug)]
pub struct Reading {
    /// Digest of the listed instances.
    pub digest: u64,
    /// Digest of each leaf, as members compare it.
    pub compared: Vec<u64>,
    pub listed: Vec<(ServiceKey, Arc<Instance>)>,
}

/// A write. No two writes to the same port may have the same time and origin.
#[derive(Clone, Debug)]
pub struct Write {
    pub port: u16,
    /// Milliseconds after the start of the run.
    pub at_ms: u64,
    pub origin: u64,
    pub what: What,
}

#[derive(Clone, Debug)]
pub enum What {
    Listed {
        weight: u8,
        healthy: bool,
        held_by: u64,
        timed_out: bool,
    },
    Deregistered,
    Expired,
    /// The connection that made the registration of this time and origin has ended.
    Released {
        registered_at_ms: u64,
        registered_by: u64,
    },
}

impl Write {
    fn incoming(&self, start_ms: u64) -> Incoming {
        let version = |at_ms, origin| Version {
            stamp: Stamp::from_millis(start_ms + at_ms),
            origin: MemberId(origin),
        };
        let key = InstanceKey::new(Host::parse("10.1.0.1").expect("an address"), self.port);
        let (body, held_by, timed_out) = match &self.what {
            What::Listed {
                weight,
                healthy,
                held_by,
                timed_out,
            } => {
                let mut instance = Instance::new(key.clone(), Kind::Ephemeral);
                instance.weight = Weight::new(f64::from(*weight)).expect("within bounds");
                instance.healthy = *healthy;
                (Body::Listed(Arc::new(instance)), *held_by, *timed_out)
            }
            What::Deregistered => (Body::Tombstone(Removal::Deregistered), 0, false),
            What::Expired => (Body::Tombstone(Removal::Expired), 0, false),
            What::Released {
                registered_at_ms,
                registered_by,
            } => {
                let registration = version(*registered_at_ms, *registered_by).min(version(self.at_ms, self.origin));
                let release = Release {
                    registration,
                    edited: None,
                };
                (Body::Tombstone(Removal::Released(Box::new(release))), 0, false)
            }
        };
        Incoming {
            service: ServiceKey::parse("public", "DEFAULT_GROUP", "s").expect("a name"),
            key,
            state: InstanceState {
                timed_out,
                ..InstanceState::new(version(self.at_ms, self.origin), body, Holder::new(MemberId(held_by)))
            },
            seen: SEEN,
            interval_ms: None,
        }
    }
}

impl Member {
    /// Creates a member whose wall clock shows `wall_ms`. Must be called within a tokio runtime.
    pub fn new(wall_ms: u64) -> Self {
        let clock = Clock::manual(wall_ms);
        let network = Network::new();
        let view = |id: MemberId| MemberView {
            member: MemberAddress {
                id,
                client_address: String::new(),
                peer_address: String::new(),
            },
            alive: true,
            ready: true,
            is_behind: false,
            last_seen: None,
            skew_ms: 0,
        };
        let membership = Membership::fixed(View {
            local: LOCAL,
            members: vec![view(LOCAL), view(PEER)],
            belongs: true,
            quorum: true,
            epoch: 1,
            since: clock.now(),
        });
        let node = Arc::new(Node::new(
            Arc::new(muster_storage::RealDisk),
            Config {
                instances_max: 10_000,
                ..Config::default()
            },
            membership,
            network.join(LOCAL),
            HybridClock::new(clock),
            Arc::new(IgnoreChanges),
            Tasks::new(Shutdown::new()),
        ));
        node.set_stage(Stage::Ready);
        for serve in [
            sender::serve,
            beats::serve,
            renewals::serve,
            anti_entropy::serve,
            initial_sync::serve,
        ] {
            serve(&node);
        }
        Self {
            node,
            peer: network.join(PEER),
        }
    }

    /// Sends a message from the other member.
    ///
    /// # Errors
    /// The error that the other member gets.
    pub async fn call(&self, route: Route, body: Bytes) -> Result<Bytes, muster_transport::Error> {
        self.peer.call(LOCAL, route, body, Duration::from_secs(60)).await
    }

    /// Returns all records in batches, as a starting member gets them.
    pub fn batches(&self) -> Vec<Bytes> {
        let (mut batches, mut after) = (Vec::new(), None);
        loop {
            let (builder, last) = self.node.batch_after(after);
            batches.push(messages::encode(&builder.batch()));
            match last {
                Some(last) => after = Some(last),
                None => return batches,
            }
        }
    }

    /// Merges a write.
    pub fn merge(&self, write: &Write) {
        let start_ms = self.node.store.hybrid.clock().wall_ms();
        self.node.store.merge(write.incoming(start_ms), NOW);
    }

    /// Merges all records of another member.
    pub fn merge_all_of(&self, other: &Member) {
        for leaf in 0..LEAVES {
            for record in other.node.store.records_of_leaf(leaf) {
                let incoming = Incoming {
                    service: record.service.clone(),
                    key: record.key.clone(),
                    state: record.state(),
                    seen: SEEN,
                    interval_ms: None,
                };
                self.node.store.merge(incoming, NOW);
            }
        }
    }

    pub fn reading(&self) -> Reading {
        let store = &self.node.store;
        let mut services = store.services();
        services.sort();
        let of = |service: &ServiceKey| {
            let service = service.clone();
            let listed = store.instances(&service);
            listed.into_iter().map(move |instance| (service.clone(), instance))
        };
        Reading {
            digest: store.digest(),
            compared: store.leaf_digests(store.first_compared_minute(), true),
            listed: services.iter().flat_map(of).collect(),
        }
    }

    /// Returns whether the hybrid clock still advances.
    pub fn clock_goes_on(&self) -> bool {
        let hybrid = &self.node.store.hybrid;
        hybrid.tick() < hybrid.tick()
    }

    /// # Errors
    /// The reason why the file is ignored.
    pub fn read_snapshot_file(&self, path: &Path) -> Result<(), String> {
        snapshot_file::read_file(&self.node, path, snapshot_file::RestoreScope::Everything)
            .map_err(|error| error.to_string())
    }

    /// Writes the snapshot file and returns its path.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn write_snapshot_file(&self, folder: &Path) -> Result<std::path::PathBuf, String> {
        snapshot_file::write_file(&self.node, folder).map_err(|error| error.to_string())?;
        Ok(folder.join(snapshot_file::FILE))
    }
}
