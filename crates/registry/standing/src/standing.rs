//! The standings of a node, how one follows from the facts, and what the node does in each.
//!
//! Two invariants shape the table (G16):
//!
//! 1. **A node that knows that its data is old gives none of it to clients.** A majority exists, so they have a better node.
//! 2. **A node that only lacks a majority goes on serving.** It may be the last one that runs.

use crate::facts::{Defect, Facts, Progress};
use muster_membership::Contact;
use std::time::Duration;

/// The state of a node, as far as clients, load balancers and operators are concerned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// The node loads its data.
    Starting,
    /// The node reaches a majority, and has all its writes.
    Serving,
    /// The node has just lost its majority, or no leader has confirmed lately that it has all writes.
    Unconfirmed,
    /// The node has reached no majority for about 10 s.
    CutOff,
    /// As `CutOff`, after a planned restart. The node is not ready, because a rolling restart would stop the next member.
    Rejoining,
    /// A majority has gone on without the node, so its persistent data and its permissions can be old.
    Behind,
    /// The node knows of a majority that it cannot reach, as over a link that works in one direction.
    BehindAndCutOff,
    /// The node has a [`Defect`], such as a wrong clock. Operators can still use the admin API and the console.
    Unfit,
    UnfitAndBehind,
    /// The cluster is empty, because it stands in for a lost one. Clients are told nothing, so they keep what they have.
    AwaitingRestore,
    /// The node shuts down. It answers, because some clients do not know that yet.
    Leaving,
}

impl Standing {
    /// In the order of the declaration.
    pub const ALL: [Self; 11] = [
        Self::Starting,
        Self::Serving,
        Self::Unconfirmed,
        Self::CutOff,
        Self::Rejoining,
        Self::Behind,
        Self::BehindAndCutOff,
        Self::Unfit,
        Self::UnfitAndBehind,
        Self::AwaitingRestore,
        Self::Leaving,
    ];

    /// The first line that fits decides. The standings that refuse requests come first, so that a shutdown opens nothing.
    pub fn of(facts: &Facts) -> Self {
        let is_unfit = !facts.defects.is_empty();
        // A removed node gets no more writes, so it cannot know who is still a user. An operator can force it to trust the users
        // of its time, to save its data.
        let is_removed = facts.defects.contains(&Defect::Removed) && !facts.is_forced_open;
        let is_behind = is_removed || matches!(facts.progress, Progress::Behind | Progress::Returning);
        match facts.contact {
            _ if !facts.has_started => Self::Starting,
            _ if (is_unfit || facts.awaits_restore) && is_behind => Self::UnfitAndBehind,
            _ if facts.awaits_restore => Self::AwaitingRestore,
            _ if is_unfit => Self::Unfit,
            Contact::CutOff if is_behind => Self::BehindAndCutOff,
            _ if is_behind => Self::Behind,
            _ if facts.is_stopping => Self::Leaving,
            _ if facts.awaits_majority => Self::Rejoining,
            Contact::CutOff => Self::CutOff,
            Contact::Lost => Self::Unconfirmed,
            // After a partition, the members answer before the missed writes arrive.
            _ if facts.progress == Progress::OutOfStep => Self::Unconfirmed,
            Contact::Fresh | Contact::Fading => Self::Serving,
        }
    }

    /// The table of what a node does. [`Conduct`] explains the columns.
    #[rustfmt::skip]
    #[inline]
    pub const fn conduct(self) -> Conduct {
        use Clients::{Drained, Evicted, Invited, Kept, SentAway};
        use Probes::{Live, Preferred, Ready};
        use Requests::{All, Beats, Recovery, Refused};

        let                          (probes,    requests, authorizes, pushes, grpc_clients, invites_http_clients) = match self {
            Self::Starting        => (Live,      Refused,  false,      false,  Kept,         false),
            Self::Serving         => (Preferred, All,      true,       true,   Kept,         false),
            Self::Unconfirmed     => (Ready,     All,      true,       true,   Kept,         false),
            Self::CutOff          => (Ready,     All,      true,       true,   Invited,      true),
            Self::Rejoining       => (Live,      All,      true,       true,   Invited,      true),
            Self::Behind          => (Live,      Beats,    false,      false,  SentAway,     false),
            Self::BehindAndCutOff => (Live,      Beats,    false,      false,  SentAway,     true),
            Self::Unfit           => (Live,      Refused,  true,       true,   Evicted,      true),
            Self::UnfitAndBehind  => (Live,      Refused,  false,      false,  Evicted,      true),
            Self::AwaitingRestore => (Live,      Recovery, false,      false,  Evicted,      false),
            Self::Leaving         => (Live,      All,      true,       true,   Drained,      false),
        };
        Conduct { probes, requests, authorizes, pushes, grpc_clients, invites_http_clients }
    }

    /// What the log says when the node enters this standing.
    pub const fn sentence(self) -> &'static str {
        match self {
            Self::Starting => "this node loads its data",
            Self::Serving => "this node serves clients",
            Self::Unconfirmed => "this node serves clients, but cannot tell whether it has the newest writes",
            Self::CutOff | Self::Rejoining => {
                "this node serves clients without a majority, and asks them to try other nodes"
            }
            Self::Behind | Self::BehindAndCutOff => {
                "this node lacks writes of the cluster, and sends its clients to other nodes"
            }
            Self::Unfit | Self::UnfitAndBehind => "this node refuses clients; /health/ready says why",
            Self::AwaitingRestore => "this node refuses clients until its cluster is restored",
            Self::Leaving => "this node shuts down, and sends its clients to other nodes",
        }
    }

    /// The word in the log, the metrics and the console. A combined standing has the word of its graver part.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Serving => "serving",
            Self::Unconfirmed => "unconfirmed",
            Self::CutOff => "cut_off",
            Self::Rejoining => "rejoining",
            Self::Behind | Self::BehindAndCutOff => "behind",
            Self::Unfit | Self::UnfitAndBehind => "unfit",
            Self::AwaitingRestore => "awaiting_restore",
            Self::Leaving => "leaving",
        }
    }
}

/// What a node does in one standing.
///
/// Whether silent clients lose their instances is not a column, because the ephemeral store works without Raft: see its `judges_silence`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Conduct {
    pub probes: Probes,
    pub requests: Requests,
    /// Whether the node trusts its users and permissions. If not, it also refuses operators and other sites, except for logins and
    /// questions about the node itself.
    pub authorizes: bool,
    /// Whether subscribers and gRPC listeners are told of changes. If not, their pushes wait.
    pub pushes: bool,
    /// A shutdown drains the clients in every standing.
    pub grpc_clients: Clients,
    /// Whether the node withholds the answers that HTTP clients can do without, so that they try another node. A long poll that is
    /// already waiting ends only when the majority is lost too.
    pub invites_http_clients: bool,
}

impl Conduct {
    /// Whether probes of readiness pass.
    pub fn is_ready(self) -> bool {
        self.probes != Probes::Live
    }

    /// Whether the node answers all reads and writes.
    pub fn serves(self) -> bool {
        self.requests == Requests::All
    }

    /// Whether the node serves although another node may have newer data. It then redirects reads through their load balancer.
    pub fn serves_as_last_resort(self) -> bool {
        self.serves() && self.probes != Probes::Preferred && !self.is_leaving()
    }

    /// Whether the node asks clients to repeat their beats at another node. That begins as soon as the majority is lost: a node counts as
    /// cut off only after 10 s, and the beat after that could be too late for a lease of 15 s.
    pub fn sends_beats_on(self, has_majority: bool) -> bool {
        self.invites_http_clients || !has_majority
    }

    /// Whether the cluster is empty, because it stands in for a lost one.
    pub fn awaits_restore(self) -> bool {
        self.requests == Requests::Recovery
    }

    /// Whether the node shuts down, and still answers.
    pub fn is_leaving(self) -> bool {
        self.grpc_clients == Clients::Drained
    }
}

/// The probes that pass. Each variant includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Probes {
    /// `/health/live`.
    Live,
    /// `/health/ready`, and the paths that Nacos and Spring have for it.
    Ready,
    /// `/health/majority`. It fails before clients are invited to move, so that a load balancer does not send them back.
    Preferred,
}

/// The reads and writes of applications that the node answers. A refusal makes a client try another node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Requests {
    /// A persistent write or a strong read still fails if Raft finds no majority for it.
    All,
    /// Only beats of known instances, which keep them listed at all members.
    Beats,
    /// Beats, and the calls that restore the cluster. Listeners for configurations wait, and hear of no change.
    Recovery,
    Refused,
}

/// What becomes of the clients that have a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Clients {
    Kept,
    /// Clients are asked now and then to try another node, and are served if they come back.
    Invited,
    /// Clients are asked to move. Those that cannot stay connected, because their connections keep their instances listed.
    SentAway,
    /// Clients are asked to move, and then disconnected.
    Evicted,
    /// The shutdown moves the clients to the ready members, a few at a time.
    Drained,
}

impl Clients {
    /// Clients that [must move](Self::must_move) are kept for this time, because a short fault costs them less than a move.
    pub const GRACE: Duration = Duration::from_secs(3);

    /// Whether a fault of the node makes its clients move.
    pub fn must_move(self) -> bool {
        matches!(self, Self::SentAway | Self::Evicted)
    }
}

#[cfg(test)]
mod tests;
