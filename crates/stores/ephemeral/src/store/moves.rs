//! Instances whose client has just moved to this node, and may move again at once.
//!
//! Nacos's clients queue their reasons to change the server. If the old connection breaks while the new one is being opened, they
//! change twice. They close the connection in between, usually after they have registered over it. So its end is not taken for a
//! departure before the client had the time to register elsewhere.

use super::delayed_releases::{DelayedRelease, Departure};
use super::record::{InstanceState, Record, Release};
use super::{Applied, Store};
use crate::time::MonotonicMs;

impl Store {
    /// Whether the lease of an instance is a connection to another member, or one that has ended. A client that registers it has moved.
    pub(super) fn is_left_behind(&self, record: &Record, state: &InstanceState) -> bool {
        state.held_by.is_some() && (state.held_by != self.here() || record.lease.connection().is_none())
    }

    /// Removes the instances that nobody has registered again in time. One that was edited meanwhile stays until its lease ends.
    pub(crate) fn release_delayed(&self, now: MonotonicMs) -> Vec<Applied> {
        let due = self.delayed_releases.take_due(now).into_iter();
        due.filter_map(|(hash, delayed)| self.release_late(hash, &delayed, now))
            .collect()
    }

    fn release_late(&self, hash: u64, delayed: &DelayedRelease, now: MonotonicMs) -> Option<Applied> {
        let mut leaf = self.leaf(hash);
        let record = self.record(hash)?;
        let state = record.state();
        if state.version != delayed.registration {
            return None;
        }
        let release = match delayed.departure {
            Departure::ConnectionEnded => Release::of(&state),
            Departure::Deregistered => Release {
                registration: state.version,
                edited: None,
            },
        };
        Some(self.release(&mut leaf, record, release, now))
    }
}
