//! This node's list of a service during a drain, and what a subscriber has of it.

use crate::proto::{DrainClient, DrainClientKind as Kind};
use muster_naming::Withdrawal;
use muster_push::{SubscriptionStatus, Target};
use std::time::Instant;

pub(crate) struct WithdrawnList {
    /// `None` if this node has never offered the instances.
    pub(crate) withdrawal: Option<Withdrawal>,
    pub(crate) newest_ms: u64,
    pub(crate) now: Instant,
}

pub(crate) fn ms_between(earlier: Instant, later: Instant) -> u64 {
    later.saturating_duration_since(earlier).as_millis() as u64
}

impl WithdrawnList {
    pub(crate) fn ms_ago(&self, time: Instant) -> u64 {
        ms_between(time, self.now)
    }

    /// The stamp of the first list without the instances.
    fn first_ms(&self) -> u64 {
        self.withdrawal.map_or(0, |it| it.stamp_ms.min(self.newest_ms))
    }

    pub(crate) fn is_acked_by(&self, status: &SubscriptionStatus) -> bool {
        status.acked_ms >= Some(self.first_ms())
    }

    /// Describes a subscriber for the member that judges the drain.
    pub(crate) fn client(&self, status: &SubscriptionStatus) -> DrainClient {
        let kind = match status.key.target {
            Target::Connection { .. } => Kind::Connected,
            Target::Udp(_) | Target::UdpById { .. } => Kind::Datagrams,
        };
        DrainClient {
            kind: kind.into(),
            address: status.shown_address().to_string(),
            clusters: status.key.clusters.to_string(),
            agent: status.info.agent.to_string(),
            app: status.info.app.to_string(),
            has_acked: self.is_acked_by(status),
            was_answered: status.answered_ms >= Some(self.first_ms()),
            seen_ms_ago: self.ms_ago(status.last_seen),
            asked_ms_ago: vec![self.ms_ago(status.asked)],
            ..DrainClient::default()
        }
    }
}
