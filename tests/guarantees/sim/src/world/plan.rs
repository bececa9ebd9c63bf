//! The kinds of worlds: how many nodes and clients they have, and which faults.

use super::timing::Timing;
use crate::names::Service;
use crate::partial::{self, Episode};
use crate::random::Random;
use muster_model::ServiceKey;

/// The relative frequency of each fault. 0 means never.
#[derive(Clone, Copy, Debug, Default)]
pub struct Weights {
    pub kill_one: u64,
    pub power_off_one: u64,
    pub power_off_leader: u64,
    pub power_off_majority: u64,
    pub power_off_all: u64,
    pub pause: u64,
    pub isolate: u64,
    pub cut_one_way: u64,
    pub split: u64,
    pub slow: u64,
    pub flaky: u64,
    pub cut_clients: u64,
    /// A node loses its links to all members and all clients.
    pub unplug: u64,
    pub clock: u64,
    pub members: u64,
    pub disk: u64,
    pub damage_log: u64,
    pub revert_disk: u64,
    pub forget_entries: u64,
    pub change_version: u64,
    pub finish_upgrade: u64,
}

/// A world with the values that the seed has chosen.
#[derive(Clone, Debug)]
pub struct Plan {
    pub world: &'static str,
    pub timing: Timing,
    pub members: u64,
    /// Nodes that do not belong to the group in the beginning.
    pub spares: u64,
    pub faults: Weights,
    /// The partial faults, in order. A world that has some has no other faults.
    pub episodes: Vec<Episode>,
    /// The longest pause between two faults.
    pub pause_ms_max: u64,
    /// The longest time of a fault.
    pub lasts_ms_max: u64,
    pub faults_ms: u64,
    pub calm_ms: u64,
    pub datagrams_lost_per_mille: u64,
    pub skew_ms_max: u64,
    pub ephemeral_services: usize,
    pub persistent_services: usize,
    pub beaters: usize,
    pub connected: usize,
    /// Further connected clients that publish the address of the first one, and come and go.
    pub replicas: usize,
    pub subscribers: usize,
    pub writers: usize,
    /// Clients that listen to a configuration. If there are any, a writer at each node publishes versions of it.
    pub config_listeners: usize,
}

/// As the name of a world: the seed chooses one of [`partial::WORLDS`].
pub const PARTIAL: &str = "partial";
/// The same for [`partial::SLOW_WORLDS`].
pub const SLOW: &str = "slow";

/// The worlds that a seed draws from, and their purposes.
const WORLDS: [(&str, &str); 11] = [
    ("calm", "no faults: clients come, go and move"),
    ("crash", "kills and losses of power: one, the leader, a majority, all"),
    (
        "cuts",
        "isolations, one-way cuts, splits, slow and flaky links, clients cut off",
    ),
    ("pauses", "nodes that stand still, clocks that are wrong and jump"),
    ("members", "members added, removed and replaced, beside crashes"),
    ("disk", "full disks and failing syncs, beside losses of power"),
    ("loss", "one node and what hangs on it goes, then a long quiet"),
    (
        "damage",
        "the end of a log is cut off or damaged while another member is behind",
    ),
    ("diverge", "disks go back in time, and members forget entries"),
    ("versions", "members are upgraded and go back, beside crashes and cuts"),
    ("storm", "everything at once"),
];

/// Odd seeds have three members, and even ones fifteen.
const BALANCE: (&str, &str) = ("balance", "all connections begin at one member, beside rare crashes");

const REPLICAS: (&str, &str) = (
    "replicas",
    "several connections publish one address, beside crashes and cuts",
);

/// Odd seeds have three members, and even ones five.
const MINORITY: (&str, &str) = (
    "minority",
    "long partitions between members, while clients reach all of them",
);

const UNPLUGGED: (&str, &str) = ("unplugged", "a node runs on without its network");

/// Odd seeds have longer times, and even ones shorter times.
const TIMINGS: (&str, &str) = (
    "timings",
    "other values of the timing settings, beside crashes, cuts and pauses",
);

/// Returns all worlds and their purposes.
pub fn worlds() -> impl Iterator<Item = (&'static str, &'static str)> {
    WORLDS
        .into_iter()
        .chain([BALANCE, REPLICAS, MINORITY, UNPLUGGED, TIMINGS])
        .chain(partial::WORLDS)
        .chain(partial::SLOW_WORLDS)
}

impl Plan {
    /// Returns the plan of `seed` in `world`. Without a name, the seed chooses the world.
    pub fn new(seed: u64, world: Option<&str>) -> Option<Self> {
        let mut random = Random::new(seed, "plan");
        let drawn = WORLDS[random.below(WORLDS.len() as u64) as usize].0;
        let name = match world {
            Some(PARTIAL) => partial::WORLDS[(seed % partial::WORLDS.len() as u64) as usize].0,
            Some(SLOW) => partial::SLOW_WORLDS[(seed % partial::SLOW_WORLDS.len() as u64) as usize].0,
            _ => world.unwrap_or(drawn),
        };
        let (name, _) = worlds().find(|(known, _)| *known == name)?;
        let mut plan = Self {
            world: name,
            timing: Timing::Default,
            members: if random.chance(300) { 5 } else { 3 },
            spares: 0,
            faults: Weights::default(),
            episodes: Vec::new(),
            pause_ms_max: 9_000,
            lasts_ms_max: 20_000,
            faults_ms: 80_000,
            calm_ms: 52_000,
            datagrams_lost_per_mille: *random.pick(&[0, 0, 100, 300]),
            skew_ms_max: *random.pick(&[0, 200, 5_000]),
            ephemeral_services: 2,
            persistent_services: 2,
            beaters: 6,
            connected: 4,
            replicas: 0,
            subscribers: 4,
            writers: 5,
            config_listeners: 0,
        };
        if plan.is_slow() || partial::WORLDS.iter().any(|(known, _)| *known == name) {
            (plan.ephemeral_services, plan.persistent_services) = (1, 1);
            (plan.beaters, plan.connected, plan.subscribers, plan.writers) = (3, 3, 1, 1);
            plan.config_listeners = 3;
            plan.set_episodes(match plan.is_slow() {
                true => vec![Episode::draw_slow(seed, name)],
                false => Episode::draw(seed, name),
            });
            return Some(plan);
        }
        let crashes = Weights {
            kill_one: 3,
            power_off_one: 3,
            power_off_leader: 3,
            power_off_majority: 2,
            power_off_all: 2,
            ..Weights::default()
        };
        let cuts = Weights {
            isolate: 3,
            cut_one_way: 3,
            split: 3,
            slow: 1,
            flaky: 2,
            cut_clients: 2,
            ..Weights::default()
        };
        plan.faults = match name {
            "calm" => {
                plan.faults_ms = 40_000;
                Weights::default()
            }
            "balance" => {
                plan.members = if seed % 2 == 1 { 3 } else { 15 };
                (plan.beaters, plan.connected, plan.subscribers, plan.writers) =
                    (1, 24 + 2 * plan.members as usize, 1, 1);
                (plan.pause_ms_max, plan.faults_ms, plan.calm_ms) = (120_000, 80_000, 110_000);
                Weights {
                    kill_one: 1,
                    power_off_leader: 1,
                    ..Weights::default()
                }
            }
            "replicas" => {
                (plan.beaters, plan.replicas, plan.writers, plan.pause_ms_max) = (1, 3, 1, 30_000);
                Weights { kill_one: 2, ..cuts }
            }
            "minority" => {
                plan.members = if seed % 2 == 1 { 3 } else { 5 };
                (plan.beaters, plan.connected, plan.subscribers, plan.writers) = (8, 8, 1, 1);
                (plan.pause_ms_max, plan.lasts_ms_max) = (120_000, 120_000);
                Weights {
                    split: 1,
                    ..Weights::default()
                }
            }
            "unplugged" => {
                (plan.beaters, plan.connected, plan.subscribers, plan.writers) = (1, 6, 1, 1);
                (plan.pause_ms_max, plan.lasts_ms_max, plan.faults_ms) = (20_000, 30_000, 40_000);
                Weights {
                    unplug: 1,
                    ..Weights::default()
                }
            }
            "timings" => {
                plan.timing = if seed % 2 == 1 { Timing::Patient } else { Timing::Quick };
                (plan.pause_ms_max, plan.lasts_ms_max, plan.faults_ms) = (25_000, 40_000, 110_000);
                Weights {
                    kill_one: 2,
                    power_off_leader: 2,
                    power_off_all: 1,
                    pause: 2,
                    ..cuts
                }
            }
            "crash" => crashes,
            "cuts" => cuts,
            "pauses" => {
                plan.skew_ms_max = 5_000;
                Weights {
                    pause: 4,
                    clock: 3,
                    kill_one: 1,
                    ..Weights::default()
                }
            }
            "members" => {
                plan.spares = 2;
                Weights {
                    members: 5,
                    power_off_one: 2,
                    power_off_leader: 1,
                    ..Weights::default()
                }
            }
            "disk" => Weights {
                disk: 4,
                power_off_one: 2,
                power_off_all: 1,
                ..Weights::default()
            },
            "damage" => {
                plan.members = 3;
                Weights {
                    damage_log: 1,
                    ..Weights::default()
                }
            }
            "diverge" => {
                plan.members = 3;
                Weights {
                    revert_disk: 1,
                    forget_entries: 1,
                    ..Weights::default()
                }
            }
            "versions" => {
                (plan.pause_ms_max, plan.lasts_ms_max) = (4_000, 4_000);
                Weights {
                    change_version: 8,
                    finish_upgrade: 6,
                    power_off_leader: 1,
                    isolate: 1,
                    ..Weights::default()
                }
            }
            "loss" => {
                plan.pause_ms_max = 70_000;
                plan.lasts_ms_max = 60_000;
                plan.faults_ms = 110_000;
                Weights {
                    power_off_one: 2,
                    kill_one: 1,
                    isolate: 1,
                    pause: 1,
                    ..Weights::default()
                }
            }
            _ => {
                plan.spares = 1;
                plan.pause_ms_max = 5_000;
                Weights {
                    pause: 3,
                    clock: 2,
                    members: 1,
                    disk: 1,
                    isolate: 3,
                    cut_one_way: 3,
                    split: 3,
                    slow: 1,
                    flaky: 2,
                    cut_clients: 2,
                    ..crashes
                }
            }
        };
        Some(plan)
    }

    fn set_episodes(&mut self, episodes: Vec<Episode>) {
        self.faults_ms = episodes.iter().map(|it| it.after_ms + it.lasts_ms).sum();
        self.calm_ms = partial::CALM_MS;
        self.episodes = episodes;
    }

    pub fn is_uneven(&self) -> bool {
        self.world == BALANCE.0
    }

    pub fn has_long_partitions(&self) -> bool {
        self.world == MINORITY.0
    }

    pub fn is_slow(&self) -> bool {
        partial::SLOW_WORLDS.iter().any(|(name, _)| *name == self.world)
    }

    pub fn is_partial(&self) -> bool {
        !self.episodes.is_empty()
    }

    /// Whether the faults make states differ.
    pub fn diverges(&self) -> bool {
        self.faults.revert_disk + self.faults.forget_entries > 0
    }

    /// Uses half of the clients and a third of the time. Of the partial faults, only the first remains.
    pub fn shorten(&mut self) {
        self.members = 3;
        if self.is_uneven() {
            (self.faults, self.faults_ms, self.calm_ms) = (Weights::default(), 10_000, 80_000);
            return;
        }
        if let Some(mut first) = self.episodes.first().copied() {
            first.shorten();
            return self.set_episodes(vec![first]);
        }
        self.faults_ms = 20_000;
        self.calm_ms = 26_000;
        self.pause_ms_max = 4_000;
        self.lasts_ms_max = 8_000;
        (self.beaters, self.connected, self.subscribers, self.writers) = (3, 2, 2, 3);
    }

    pub fn services(&self) -> impl Iterator<Item = Service> {
        let ephemeral = (0..self.ephemeral_services as u16).map(Service::Ephemeral);
        ephemeral.chain((0..self.persistent_services as u16).map(Service::Persistent))
    }

    /// Returns which of the simulated services has this key.
    pub fn service_of(&self, key: &ServiceKey) -> Option<Service> {
        let (kind, number) = key.name().as_str().split_at_checked(1)?;
        let number = number.parse().ok()?;
        match kind {
            "e" => Some(Service::Ephemeral(number)),
            "p" => Some(Service::Persistent(number)),
            _ => None,
        }
    }
}
