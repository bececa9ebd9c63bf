//! Partial faults: a node or a link still works, but slowly, in one direction, or only for some messages.
//!
//! One fault runs at a time, and a calm follows it. So the invariants know the cause of what they see.

use crate::network::Defect;
use crate::random::Random;
use muster_model::MemberId;

/// The time before the first fault, in which the clients start.
const FIRST_AFTER_MS: u64 = 4_000;
const LASTS_MS: (u64, u64) = (20_000, 40_000);
/// After the longer two, already the first write must succeed.
const IDLE_MS: [u64; 4] = [3_000, 4_000, 10_000, 12_000];
/// A starved process runs for this part of the time.
const STARVED_SHARE: u64 = 20;
/// Longer than a node may need to be ready again.
pub const CALM_MS: u64 = 21_000;

/// The worlds and their purposes. Each has one kind of [`Fault`].
pub const WORLDS: [(&str, &str); 7] = [
    ("far", "round trips of up to 300 ms"),
    ("lossy", "20 % of the packets are lost"),
    ("closed", "a port drops or refuses the calls of members"),
    ("mtu", "links pass only small packets"),
    ("slow-disk", "a sync takes 2 s"),
    ("full-disk", "another program fills the disk"),
    ("starved", "a process gets 5 % of a core"),
];

/// The worlds in which all nodes are equally slow, and the leader stands still once.
pub const SLOW_WORLDS: [(&str, &str); 3] = [
    ("all-slow-disks", "each sync takes between 0.1 and 2 s"),
    (
        "all-starved",
        "each process gets 5 % of a core, in periods of up to 0.8 s",
    ),
    ("all-far", "each round trip takes between 0.1 and 0.8 s"),
];
/// In these worlds: how long the fault lasts, and when the leader stops.
const SLOW_LASTS_MS: u64 = 70_000;
const LEADER_PAUSES_AFTER_MS: u64 = 15_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    Network(Defect, Direction),
    SlowDisk {
        sync_ms: u64,
    },
    FullDisk {
        free_bytes: u64,
    },
    /// The process runs for a twentieth of each period, and stands still for the rest.
    Starved {
        period_ms: u64,
    },
}

/// The direction of a defect, as the victim sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Direction {
    In,
    Out,
    Both,
}

/// Where a fault strikes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Site {
    Leader,
    Follower,
    /// The link between the leader and one follower. The leader counts as the victim.
    Link,
    Everywhere,
}

impl Site {
    pub fn parse(name: &str) -> Option<Self> {
        match name {
            "leader" => Some(Site::Leader),
            "follower" => Some(Site::Follower),
            "link" => Some(Site::Link),
            "everywhere" => Some(Site::Everywhere),
            _ => None,
        }
    }
}

/// A fault that is planned.
#[derive(Clone, Copy, Debug)]
pub struct Episode {
    pub fault: Fault,
    pub site: Site,
    /// The calm before it.
    pub after_ms: u64,
    pub lasts_ms: u64,
    /// How long nobody writes after it has begun. Unless this is 0, the writes also pause later.
    pub idle_ms: u64,
    /// How long the leader also stands still. Only the [`SLOW_WORLDS`] have this.
    pub leader_pause_ms: Option<u64>,
}

impl Episode {
    /// Draws the faults of a seed in one of the [`WORLDS`]. With an odd seed, the writes have pauses.
    pub fn draw(seed: u64, world: &str) -> Vec<Self> {
        let mut random = Random::new(seed, "episodes");
        let episode = |after_ms| {
            let fault = draw_fault(world, &mut random);
            let sites: &[Site] = match fault {
                Fault::Network(..) => &[Site::Leader, Site::Follower, Site::Link],
                _ => &[Site::Leader, Site::Follower],
            };
            Self {
                fault,
                site: match random.one_in(6) {
                    true => Site::Everywhere,
                    false => *random.pick(sites),
                },
                after_ms: after_ms + random.below(1_000),
                lasts_ms: random.between(LASTS_MS.0, LASTS_MS.1),
                idle_ms: *random.pick(&IDLE_MS) * (seed % 2),
                leader_pause_ms: None,
            }
        };
        [FIRST_AFTER_MS, CALM_MS].map(episode).into()
    }

    /// Draws the fault of a seed in one of the [`SLOW_WORLDS`].
    pub fn draw_slow(seed: u64, world: &str) -> Self {
        let mut random = Random::new(seed, "slow episode");
        let fault = match world {
            "all-slow-disks" => Fault::SlowDisk {
                sync_ms: *random.pick(&[100, 250, 380, 500, 600, 900, 1_400, 2_000]),
            },
            "all-starved" => Fault::Starved {
                period_ms: *random.pick(&[120, 200, 400, 600, 800]),
            },
            _ => Fault::Network(
                Defect::Far {
                    one_way_ms: random.between(50, 400),
                },
                Direction::Both,
            ),
        };
        Self {
            fault,
            site: Site::Everywhere,
            after_ms: FIRST_AFTER_MS + random.below(1_000),
            lasts_ms: SLOW_LASTS_MS,
            idle_ms: 0,
            leader_pause_ms: Some(*random.pick(&[2_500, 2_500, 6_000, SLOW_LASTS_MS])),
        }
    }

    pub fn shorten(&mut self) {
        self.lasts_ms = LASTS_MS.0 + self.leader_pause_ms.map_or(0, |_| LEADER_PAUSES_AFTER_MS);
    }

    /// Whether a healthy majority can talk. Members that are only far from each other are healthy.
    pub fn spares_a_majority(&self) -> bool {
        self.site != Site::Everywhere || matches!(self.fault, Fault::Network(Defect::Far { .. }, _))
    }
}

fn draw_fault(world: &str, random: &mut Random) -> Fault {
    match world {
        "far" => {
            let one_way_ms = *random.pick(&[60, 100, 150, 150]);
            Fault::Network(Defect::Far { one_way_ms }, Direction::Both)
        }
        "lossy" => Fault::Network(Defect::Lossy, Direction::Both),
        "closed" => {
            let directions = [
                Direction::In,
                Direction::In,
                Direction::Out,
                Direction::Out,
                Direction::Both,
            ];
            Fault::Network(
                *random.pick(&[Defect::Drops, Defect::Refuses]),
                *random.pick(&directions),
            )
        }
        "mtu" => {
            let directions = [Direction::In, Direction::Out, Direction::Both, Direction::Both];
            Fault::Network(Defect::SmallPackets, *random.pick(&directions))
        }
        "slow-disk" => Fault::SlowDisk { sync_ms: 2_000 },
        "full-disk" => Fault::FullDisk {
            free_bytes: *random.pick(&[0, 1 << 20, 1 << 20, 1 << 20]),
        },
        // The first is about the period of a limit in Linux. The others are like a machine that swaps.
        _ => Fault::Starved {
            period_ms: *random.pick(&[120, 400, 1_000]),
        },
    }
}

/// A fault that has begun.
#[derive(Clone, Debug)]
pub struct Strike {
    pub episode: Episode,
    /// The node of the fault, both ends of its link with the leader first, or all nodes.
    pub victims: Vec<MemberId>,
    pub begun_ms: u64,
    /// The leader at that time.
    pub leader: MemberId,
}

impl Strike {
    pub fn ends_ms(&self) -> u64 {
        self.begun_ms + self.episode.lasts_ms
    }

    /// Whether the process of `member` gets no CPU time now.
    pub fn stops(&self, member: MemberId, now_ms: u64) -> bool {
        let is_starved = match self.episode.fault {
            // Each machine has its own rhythm.
            Fault::Starved { period_ms } => (now_ms + member.0 * 234) % period_ms >= period_ms / STARVED_SHARE,
            _ => false,
        };
        let is_paused = member == self.leader && self.pauses_leader(now_ms);
        now_ms < self.ends_ms() && (is_starved || is_paused)
    }

    pub fn pauses_leader(&self, now_ms: u64) -> bool {
        let from_ms = self.begun_ms + LEADER_PAUSES_AFTER_MS;
        (from_ms..from_ms + self.episode.leader_pause_ms.unwrap_or(0)).contains(&now_ms)
    }

    /// Whether `member` exchanges no message with any other member.
    pub fn isolates(&self, member: MemberId) -> bool {
        let Fault::Network(Defect::Drops | Defect::Refuses, direction) = self.episode.fault else {
            return false;
        };
        match self.episode.site {
            Site::Everywhere => true,
            Site::Link => false,
            Site::Leader | Site::Follower => direction == Direction::Both && self.victims == [member],
        }
    }

    /// Whether nobody writes now. Later pauses take 4 s of every 9 s, which is longer than the lease of a leader.
    pub fn is_idle(&self, now_ms: u64) -> bool {
        let idle_ms = self.episode.idle_ms;
        let since_ms = now_ms.checked_sub(self.begun_ms + idle_ms);
        idle_ms > 0 && since_ms.is_none_or(|since_ms| since_ms % 9_000 >= 5_000)
    }
}

impl std::fmt::Display for Strike {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Episode {
            fault, site, idle_ms, ..
        } = self.episode;
        let victims: Vec<u64> = self.victims.iter().map(|id| id.0).collect();
        let (from_ms, to_ms) = (self.begun_ms, self.ends_ms());
        write!(
            f,
            "{fault:?} at {site:?} {victims:?} from {from_ms} to {to_ms}, idle for {idle_ms}"
        )
    }
}
