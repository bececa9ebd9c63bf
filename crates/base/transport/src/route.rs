//! The routes that members serve, and the connection that each one uses.

/// What a call asks for. The number is sent on the wire, so never reuse one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[repr(u32)]
pub enum Route {
    RaftAppend = 1,
    RaftVote = 2,
    RaftPreVote = 3,
    RaftSnapshot = 4,
    RaftTransferLeader = 5,
    /// A proposal, read index or membership change that is forwarded to the leader.
    RaftForward = 6,
    /// Tries what a write needs, with a message of several packets.
    RaftProbe = 7,
    /// The same in one packet, while those probes fail.
    RaftSmallProbe = 8,
    MembershipPing = 20,
    /// Ephemeral instances that were changed or removed.
    EphemeralDelta = 30,
    /// Instances that have sent a beat recently.
    EphemeralSeen = 31,
    EphemeralDigest = 32,
    EphemeralFetch = 33,
    /// The whole ephemeral store in chunks, for a node that starts.
    EphemeralSnapshot = 34,
    /// Digests of the instances whose connections to the caller are open.
    EphemeralRenew = 35,
    /// The subscribers of a service on the called node.
    Subscribers = 40,
    /// The number of subscribers of each service on the called node.
    SubscriberCounts = 41,
    /// The latest changes of instances that the called node remembers.
    RecentChanges = 42,
    /// How many subscribers of the called node have learned of certain changes.
    ChangeProgress = 43,
    /// Why the last health check of an instance has failed on the called node.
    FailedCheck = 44,
    /// The clients of the called node that listen to configurations.
    ConfigListeners = 45,
    /// Tells the called node to move the connections that it has above the mean.
    Balance = 46,
    /// Changes of instances that the called node posts to the webhook, because the caller does not reach its server.
    Webhook = 50,
    /// What the called node has of the traces that services have sent.
    Traces = 70,
    /// The state, the metrics or the audit of the called node, for an operator who has reached another node.
    Relay = 49,
    /// The copies, the state and the clients of the link with Nacos.
    Link = 60,
    /// The copies of other sites on the called node, and what it knows of the sites that read it.
    Sites = 61,
}

/// A group of routes that share one connection. Separate lanes keep a heartbeat from waiting behind a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, PartialOrd, Ord)]
pub enum Lane {
    /// Small, urgent calls: votes and pings.
    Control,
    /// Entries of the Raft log. Raft's heartbeats use the same message.
    Log,
    /// Forwarded writes, and copies of ephemeral instances.
    Data,
    /// Snapshots and traces.
    Bulk,
    /// Probes of several packets. They must neither wait for other calls, nor block them on a link that loses large packets.
    Probe,
    /// Reports of beats. Instances would be removed if these waited behind a large message that does not arrive.
    Beats,
}

impl Route {
    pub const ALL: [Route; 27] = [
        Route::RaftAppend,
        Route::RaftVote,
        Route::RaftPreVote,
        Route::RaftSnapshot,
        Route::RaftTransferLeader,
        Route::RaftForward,
        Route::RaftProbe,
        Route::RaftSmallProbe,
        Route::MembershipPing,
        Route::EphemeralDelta,
        Route::EphemeralSeen,
        Route::EphemeralDigest,
        Route::EphemeralFetch,
        Route::EphemeralSnapshot,
        Route::EphemeralRenew,
        Route::Subscribers,
        Route::SubscriberCounts,
        Route::RecentChanges,
        Route::ChangeProgress,
        Route::FailedCheck,
        Route::ConfigListeners,
        Route::Balance,
        Route::Webhook,
        Route::Traces,
        Route::Relay,
        Route::Link,
        Route::Sites,
    ];

    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|route| *route as u32 == number)
    }

    pub fn lane(self) -> Lane {
        match self {
            Route::RaftVote
            | Route::RaftPreVote
            | Route::RaftTransferLeader
            | Route::RaftSmallProbe
            | Route::MembershipPing => Lane::Control,
            Route::RaftProbe => Lane::Probe,
            Route::EphemeralSeen | Route::EphemeralRenew => Lane::Beats,
            Route::RaftAppend => Lane::Log,
            Route::RaftForward
            | Route::EphemeralDelta
            | Route::EphemeralDigest
            | Route::EphemeralFetch
            | Route::Subscribers
            | Route::SubscriberCounts
            | Route::RecentChanges
            | Route::ChangeProgress
            | Route::FailedCheck
            | Route::ConfigListeners
            | Route::Balance
            | Route::Webhook => Lane::Data,
            Route::RaftSnapshot
            | Route::EphemeralSnapshot
            | Route::Link
            | Route::Sites
            | Route::Traces
            | Route::Relay => Lane::Bulk,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_has_a_number_of_its_own() {
        for route in Route::ALL {
            assert_eq!(Route::from_number(route as u32), Some(route));
        }
        assert_eq!(Route::from_number(0), None);
    }
}
