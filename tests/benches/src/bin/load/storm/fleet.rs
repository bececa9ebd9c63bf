//! Which client uses what, and what all of them have seen.

use muster_benches::peers::Running;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64};

pub(super) const USERS: usize = 200;
/// Services do not grow with the fleet, so ten times the clients are ten times the work.
pub(super) const INSTANCES_PER_SERVICE: usize = 10;
pub(super) const SUBSCRIPTIONS: usize = 20;
pub(super) const LISTENED_CONFIGS: usize = 5;
pub(super) const CONFIGS: usize = 200;
pub(super) const GROUP: &str = "storm";
/// The last digit of a port is the number of the instance in its service.
const FIRST_PORT: u16 = 8_000;

/// Some instances of one service, with a bit for each.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Instances(u16);

impl Instances {
    pub(super) const ALL: Self = Self((1 << INSTANCES_PER_SERVICE) - 1);

    /// Returns the healthy instances of a list. All three servers write the port of an instance before its health.
    pub(super) fn healthy_in(list: &[u8]) -> Self {
        let after =
            |name: &'static [u8]| memchr::memmem::find_iter(list, name).filter_map(|at| list.get(at + name.len()));
        let instances = after(br#""port":800"#).zip(after(br#""healthy":"#));
        let healthy = instances.filter(|(_, health)| **health == b't');
        Self(healthy.fold(0, |bits, (digit, _)| bits | (1 << (digit - b'0'))))
    }
}

pub(super) struct Fleet {
    pub(super) http: Vec<SocketAddr>,
    pub(super) grpc: Vec<SocketAddr>,
    pub(super) has_logins: bool,
    /// For each client: it is connected, has nothing to repeat, and has the right lists.
    pub(super) served: Vec<AtomicBool>,
    /// For each service, the instances that a subscriber has had and lost. No instance ever stops.
    unlisted: Vec<AtomicU16>,
    pub(super) failed_logins: AtomicU64,
    pub(super) failed_calls: AtomicU64,
    pub(super) connections: AtomicU64,
    pub(super) pushes: AtomicU64,
}

impl Fleet {
    pub(super) fn new(running: &Running, clients: usize, has_logins: bool) -> Self {
        Self {
            http: running.http.clone(),
            grpc: running.grpc.clone(),
            has_logins,
            served: (0..clients).map(|_| AtomicBool::new(false)).collect(),
            unlisted: (0..clients / INSTANCES_PER_SERVICE)
                .map(|_| AtomicU16::new(0))
                .collect(),
            failed_logins: AtomicU64::new(0),
            failed_calls: AtomicU64::new(0),
            connections: AtomicU64::new(0),
            pushes: AtomicU64::new(0),
        }
    }

    /// Returns the service and the port of a client. The instances of a service start at equal intervals, so that each one is a push.
    pub(super) fn instance_of(&self, client: usize) -> (usize, u16) {
        let services = self.unlisted.len();
        (client % services, FIRST_PORT + (client / services) as u16)
    }

    pub(super) fn subscriptions_of(&self, client: usize) -> impl Iterator<Item = usize> {
        (0..SUBSCRIPTIONS).map(move |k| (client * SUBSCRIPTIONS + k) % self.unlisted.len())
    }

    pub(super) fn note_list(&self, service: usize, before: Instances, now: Instances) {
        self.unlisted[service].fetch_or(before.0 & !now.0, Relaxed);
    }

    /// Returns the number of instances that were unlisted since the last call.
    pub(super) fn take_unlisted(&self) -> u32 {
        self.unlisted
            .iter()
            .map(|bits| bits.swap(0, Relaxed).count_ones())
            .sum()
    }

    pub(super) fn unserved(&self) -> usize {
        self.served.iter().filter(|served| !served.load(Relaxed)).count()
    }
}

/// The name of a service, a configuration or a user.
pub(super) fn name(number: usize) -> String {
    format!("storm-{number}")
}

pub(super) fn number_of(name: &str) -> Option<usize> {
    name.rsplit_once("storm-")?.1.parse().ok()
}

pub(super) fn password(user: usize) -> String {
    format!("chosen-by-{user}")
}
