//! What a member holds and does, and how it sees the others. The console collects this from all members.

use crate::last_hour::Minute;
use crate::operations::Operations;
use crate::subscribers::whole_ms;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Members send it to each other, so a new field needs a default.
#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub struct Activity {
    /// The word of its standing.
    pub standing: String,
    /// The last entry of the Raft log that it has applied.
    pub applied_index: u64,
    /// Whether it hears a leader, so that it takes persistent writes.
    pub has_leader: bool,
    pub services: usize,
    pub ephemeral_instances: usize,
    pub persistent_instances: usize,
    /// Those of the clients that use this member.
    pub subscriptions: usize,
    /// The open gRPC connections of its clients.
    pub connections: Option<u64>,
    /// Equal on all members that have the same ephemeral instances.
    pub digest: u64,
    /// The newest one is the last.
    pub minutes: Vec<Minute>,
    /// The other members that answer it, by their ids.
    pub peers: BTreeMap<u64, Peer>,
    /// The time since the living members have last changed.
    pub epoch_ms: u64,
}

/// How a member sees another one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize, Serialize)]
pub struct Peer {
    /// How far the clock of the other member is ahead.
    pub skew_ms: i64,
    /// The time since their ephemeral instances were last found equal.
    pub divergence_ms: Option<u64>,
}

impl Activity {
    pub fn of_this_node(operations: &Operations) -> Self {
        let naming = &operations.parts.naming;
        let (view, counts) = (naming.membership().view(), naming.counts());
        let raft = naming.raft_status();
        let connections = naming.membership().own_report().and_then(|report| report.connections);
        let mut peers = BTreeMap::new();
        for seen in view.members.iter().filter(|seen| view.is_living_peer(seen.member.id)) {
            let peer = Peer {
                skew_ms: seen.skew_ms,
                divergence_ms: naming.ephemeral().divergence(seen.member.id).map(whole_ms),
            };
            peers.insert(seen.member.id.0, peer);
        }
        Self {
            standing: naming.standing().current().word().to_owned(),
            applied_index: raft.applied_index,
            has_leader: raft.leader.is_some(),
            services: counts.services,
            ephemeral_instances: counts.ephemeral_instances,
            persistent_instances: counts.persistent_instances,
            subscriptions: counts.subscriptions,
            connections: connections.map(|it| it.open.into()),
            digest: naming.ephemeral().digest(),
            minutes: operations.last_hour.minutes(),
            peers,
            epoch_ms: whole_ms(operations.parts.clock.now().saturating_duration_since(view.since)),
        }
    }
}
