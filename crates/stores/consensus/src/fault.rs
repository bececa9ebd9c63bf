//! The partial failures that a member can name.

use muster_model::{Member, MemberId};
use std::fmt;

/// What this member knows about its partial failures.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Health {
    /// Whether a majority has gone on without this member for 5 s, or it has a [`Fault::SecondCluster`] or a
    /// [`Fault::Duplicate`]. Then it must not serve.
    pub is_behind: bool,
    /// Whether it is behind only because it has caught up too short a time ago.
    pub is_returning: bool,
    /// Whether it has not confirmed in the last seconds that it has all committed writes, as just after a partition.
    pub is_out_of_step: bool,
    pub faults: Vec<Fault>,
}

/// A fault of this member or of one of its links. Its text says what to check.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    DiskFull,
    SlowDisk,
    /// The process gets too little CPU time.
    Starved,
    /// This member has founded a group of its own, and `member` calls it as a member of another one.
    SecondCluster {
        member: MemberId,
    },
    /// This member is a cluster of one, although its settings name these other founders.
    ClusterOfOne {
        others: Vec<Member>,
    },
    /// Another process answers as this member at `address`.
    Duplicate {
        address: String,
    },
    /// Some minutes ago, this member has refused a second process with the id of `member`, which ran at `address`.
    RefusedDuplicate {
        member: MemberId,
        address: String,
        /// Where the member itself runs. A copy with the same settings tells the same address.
        original: String,
    },
    /// Calls to `member` fail for a reason that is known, and is no fault of the network.
    Refused {
        member: MemberId,
        address: String,
        reason: String,
    },
    /// A majority runs, but elects no leader, because none of its members has some acknowledged writes. The `absent` members may have them.
    MissingWrites {
        absent: Vec<MemberId>,
        /// This member still gets its data. So it takes no command, and the others may not know its folder.
        is_loading: bool,
    },
    /// Other members have elected a leader that lacks acknowledged writes. Member `writer` has had them.
    LostWrites {
        writer: MemberId,
    },
    Link {
        member: MemberId,
        /// The address that does not work: that of `member`, or that of this member for [`LinkFault::NoCalls`].
        address: String,
        fault: LinkFault,
    },
}

/// What is wrong between this member and another one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkFault {
    /// The calls of this member fail.
    NoAnswer,
    /// The other member answers, but its own calls do not arrive.
    NoCalls,
    SmallPacketsOnly,
    /// Some calls take much longer than others, as they do when TCP repeats lost packets.
    Lossy,
    /// All calls take long. The time is rounded to 10 ms.
    Far {
        round_trip_ms: u64,
    },
}

impl Fault {
    /// Returns the name of the cause in metrics and in the admin API.
    pub fn cause(&self) -> &'static str {
        match self {
            Fault::DiskFull => "disk_full",
            Fault::SlowDisk => "slow_disk",
            Fault::Starved => "cpu_starved",
            Fault::SecondCluster { .. } => "second_cluster",
            Fault::ClusterOfOne { .. } => "cluster_of_one",
            Fault::Duplicate { .. } => "duplicate",
            Fault::RefusedDuplicate { .. } => "refused_duplicate",
            Fault::Refused { .. } => "refused",
            Fault::MissingWrites { .. } => "missing_writes",
            Fault::LostWrites { .. } => "lost_writes",
            Fault::Link { fault, .. } => match fault {
                LinkFault::NoAnswer => "no_answer",
                LinkFault::NoCalls => "no_calls",
                LinkFault::SmallPacketsOnly => "small_packets_only",
                LinkFault::Lossy => "packet_loss",
                LinkFault::Far { .. } => "long_round_trip",
            },
        }
    }

    /// Returns the member at the other end, if this is the fault of a link.
    pub fn peer(&self) -> Option<MemberId> {
        match self {
            Fault::Link { member, .. } | Fault::Refused { member, .. } => Some(*member),
            _ => None,
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (member, address, fault) = match self {
            Fault::DiskFull => return f.write_str("the disk is almost full: free some space"),
            Fault::SlowDisk => {
                return f.write_str("the disk needs more than 400 ms for a sync, which slows writes and elections: check its other users, and the limits of a cloud disk");
            }
            Fault::Starved => {
                return f
                    .write_str("the process gets too little CPU time: check its limit and the load of its machine");
            }
            Fault::SecondCluster { member } => {
                return write!(
                    f,
                    "this node has started a cluster of its own, but member {member} of another cluster calls it as a member. If this node \
                     is meant to be alone, leave it running, and correct the address in the other cluster. If it is meant to be a member \
                     there, start it with that member's data folder and the setting members. Only if that folder is lost, start it with a \
                     new, empty folder, and keep the present one"
                );
            }
            Fault::ClusterOfOne { others } => {
                let add = |it: &Member| format!("`muster cluster add {}@{}`", it.id, it.client_address);
                return write!(
                    f,
                    "this node is the only member of its cluster, although the setting members names others: its data folder was used \
                     without them, and only an empty folder founds a cluster. Start the other nodes, and run {} at this node, which keeps \
                     its data. If this node is meant to be alone, remove them from the setting",
                    others.iter().map(add).collect::<Vec<_>>().join(" and ")
                );
            }
            Fault::Duplicate { address } => {
                return write!(
                    f,
                    "a member with the id of this node already runs at {address}, so this node takes part in no cluster: leave that member \
                     running. Check the settings id, members and data_dir of this node, and keep its data folder"
                );
            }
            Fault::RefusedDuplicate {
                member,
                address,
                original,
            } => {
                let place = if address == original {
                    "with the same address"
                } else {
                    &format!("at {address}")
                };
                return write!(
                    f,
                    "in the last ten minutes, a second node with the id of member {member} has started {place}, and was refused: \
                     check its settings id, members and data_dir. Leave the member at {original} running"
                );
            }
            Fault::Refused {
                member,
                address,
                reason,
            } => {
                return write!(f, "this node cannot use member {member} at {address}: {reason}");
            }
            Fault::MissingWrites { absent, is_loading } => return write_missing(f, absent, *is_loading),
            Fault::LostWrites { writer } => {
                return write!(
                    f,
                    "the cluster has lost acknowledged writes, probably because disks have gone back to old copies. Member {writer} has had \
                     these writes: if its data folder is intact, start it, and it saves them in raft/diverged. A restart of this node ends \
                     this report"
                );
            }
            Fault::Link { member, address, fault } => (member, address, fault),
        };
        match fault {
            LinkFault::NoAnswer => write!(
                f,
                "calls to member {member} at {address} fail: `muster doctor` says why"
            ),
            LinkFault::NoCalls => write!(
                f,
                "calls from member {member} do not arrive at {address}: check that no firewall blocks this port, and that \
                 the setting members has the right address of this node"
            ),
            LinkFault::SmallPacketsOnly => write!(
                f,
                "only small packets pass the link to member {member} at {address}: check the MTU of the network"
            ),
            LinkFault::Lossy => write!(
                f,
                "many calls to member {member} at {address} are late: check the network for packet loss"
            ),
            LinkFault::Far { round_trip_ms } => write!(
                f,
                "a round trip to member {member} at {address} takes {round_trip_ms} ms: check the network; the default \
                 settings work up to 300 ms"
            ),
        }
    }
}

fn write_missing(f: &mut fmt::Formatter<'_>, absent: &[MemberId], is_loading: bool) -> fmt::Result {
    f.write_str("there is no leader, because no member that runs has the last acknowledged writes. ")?;
    let names: Vec<_> = absent.iter().map(|id| format!("member {id}")).collect();
    match &names[..] {
        [] => f.write_str(
            "Check data_dir and the mounts of all nodes: some of them run on old copies of their data folders. Only if no newer folder exists",
        )?,
        names => write!(
            f,
            "They may be at {}: start that node with its data folder, or repair the connection to it. Only if its data is gone for good, no other node has a leader, and retired machines are off",
            names.join(" or ")
        )?,
    }
    f.write_str(match is_loading {
        true => ", see \"Acknowledged writes are missing\" in the runbook",
        false => ", give the writes up with `muster cluster give-up-writes`",
    })
}
