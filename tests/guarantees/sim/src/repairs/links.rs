//! Which messages arrive.

use crate::hosts::{Call, Host, member};
use muster_transport::Route;
use std::collections::BTreeMap;

/// A heartbeat is smaller, and an append with entries is larger.
const HEARTBEAT_BYTES_MAX: usize = 64;

/// Hosts reach each other if they are in the same zone. A host without an entry is in zone 0.
pub(super) type Zones = BTreeMap<Host, u64>;

/// A partition that begins while a host catches up. Chance alone would hardly ever hit these milliseconds.
pub(super) struct Trap {
    pub(super) host: Host,
    /// The number of messages with entries or a snapshot that still arrive. With `None`, not even a heartbeat arrives, and the
    /// partition begins as soon as the host is admitted.
    pub(super) after: Option<u64>,
    pub(super) zones: Zones,
}

#[derive(Default)]
pub(super) struct Links {
    pub(super) zones: Zones,
    pub(super) trap: Option<Trap>,
    /// This host gets heartbeats, but no entries. So it knows of commits that its log lacks.
    pub(super) lagging: Option<Host>,
}

fn is_from_leader(call: &Call<'_>, host: Host) -> bool {
    matches!(call.route, Route::RaftAppend | Route::RaftSnapshot) && call.to == member(0, host).peer_address
}

fn has_entries_for(call: &Call<'_>, host: Host) -> bool {
    is_from_leader(call, host) && call.bytes > HEARTBEAT_BYTES_MAX
}

impl Links {
    pub(super) fn passes(&mut self, call: &Call<'_>) -> bool {
        if !self.connects(call) || self.lagging.is_some_and(|host| has_entries_for(call, host)) {
            return false;
        }
        let Some(trap) = &mut self.trap else { return true };
        match &mut trap.after {
            // A heartbeat would tell the host what is committed.
            None => !is_from_leader(call, trap.host),
            Some(_) if !has_entries_for(call, trap.host) => true,
            Some(0) => {
                self.spring_trap();
                self.connects(call)
            }
            Some(left) => {
                *left -= 1;
                true
            }
        }
    }

    pub(super) fn spring_trap(&mut self) {
        if let Some(trap) = self.trap.take() {
            tracing::info!(zones = ?trap.zones, "the partition begins");
            self.zones = trap.zones;
        }
    }

    fn connects(&self, call: &Call<'_>) -> bool {
        self.zone_at(call.from) == self.zone_at(call.to)
    }

    fn zone_at(&self, address: &str) -> u64 {
        let host = address.rsplit(['.', ':']).nth(1).and_then(|host| host.parse().ok());
        self.zone(host.expect("an address of `member`"))
    }

    pub(super) fn zone(&self, host: Host) -> u64 {
        self.zones.get(&host).copied().unwrap_or(0)
    }
}
