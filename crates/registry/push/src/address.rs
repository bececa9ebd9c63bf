//! What is known about one UDP address: whether datagrams arrive there, and how many may be sent to it.

use crate::delivery::SnapshotId;
use crate::subscription::SubscriptionId;
use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// After this many unacknowledged datagrams in a row, pushes count as not arriving.
pub(crate) const FAILURES_MAX: u32 = 3;

/// Probes that one poll allows. The second one is for a lost datagram.
const PROBES_PER_POLL: u32 = 2;

/// The shortest time between two probes of an address, however many polls name it.
const PROBE_EVERY: Duration = Duration::from_secs(1);

/// Finished datagrams that are remembered to recognize their late arrival. Each costs 32 bytes.
const FINISHED_MAX: usize = 16;

/// How often the newest list is sent again because one datagram has arrived late. Networks make fewer copies of a
/// datagram. The limit also keeps repeated acks from causing many datagrams.
pub(crate) const REPAIRS_MAX: u8 = 4;

const BACK_OFF_MIN: Duration = Duration::from_secs(1);
const BACK_OFF_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Address {
    pub(crate) subscriptions: BTreeSet<SubscriptionId>,
    /// Where the client has last answered a probe. Lists go only there: a parameter or the source of a hello can name any address, so
    /// anyone could direct large datagrams at a third party.
    route: Option<SocketAddr>,
    pub(crate) probe: Probe,
    /// Datagrams, or probes before the first ack.
    unacked_in_a_row: u32,
    /// Set while pushes do not arrive: no datagram before the instant. The pause doubles with each datagram.
    back_off: Option<(Instant, Duration)>,
    /// Datagrams whose ack is no longer awaited, oldest first; at most [`FINISHED_MAX`].
    finished: VecDeque<FinishedToken>,
}

/// The question whether small datagrams arrive at an address.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Probe {
    pub(crate) to: Option<SocketAddr>,
    /// Issued with the first probe to `to`. Repeated ones have the same.
    pub(crate) token: Option<u64>,
    /// When the next one is due.
    pub(crate) due: Option<Instant>,
    sent: Option<Instant>,
    left: u32,
}

/// A datagram that was acknowledged or replaced by a newer one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FinishedToken {
    pub(crate) token: u64,
    pub(crate) subscription: SubscriptionId,
    /// The list that it carried.
    pub(crate) snapshot_id: SnapshotId,
    /// How often the newest list was sent again because this datagram had arrived late.
    pub(crate) repairs: u8,
}

impl Address {
    /// Allows more probes if the address is not verified. Returns when the next one is due, if none was waiting.
    pub(crate) fn polled(&mut self, named: SocketAddr, now: Instant) -> Option<Instant> {
        if self.is_verified() {
            return None;
        }
        self.probe.to.get_or_insert(named);
        self.probe.left = PROBES_PER_POLL;
        self.next_probe(now)
    }

    /// Allows one probe to `to`. Returns when it is due, if none was waiting. Probes to another address must have ended.
    pub(crate) fn allow_probe(&mut self, to: SocketAddr, now: Instant) -> Option<Instant> {
        self.probe.to = Some(to);
        self.probe.left = self.probe.left.max(1);
        self.next_probe(now)
    }

    /// Records a probe. Returns when the next one is due, if there is one.
    pub(crate) fn probed(&mut self, now: Instant) -> Option<Instant> {
        self.probe.due = None;
        self.probe.sent = Some(now);
        self.probe.left = self.probe.left.saturating_sub(1);
        if !self.is_verified() {
            self.unacked();
        }
        self.next_probe(now)
    }

    fn next_probe(&mut self, now: Instant) -> Option<Instant> {
        if self.probe.due.is_some() || self.probe.left == 0 {
            return None;
        }
        self.probe.due = Some(self.probe.sent.map_or(now, |sent| now.max(sent + PROBE_EVERY)));
        self.probe.due
    }

    pub(crate) fn is_verified(&self) -> bool {
        self.route.is_some()
    }

    pub(crate) fn route(&self) -> Option<SocketAddr> {
        self.route
    }

    /// Records that the probe to `route` was answered. Returns whether lists went to another address until now.
    pub(crate) fn verify(&mut self, route: SocketAddr) -> bool {
        self.route.replace(route).is_some_and(|before| before != route)
    }

    /// Whether a list may be sent now.
    pub(crate) fn may_send(&self, now: Instant) -> bool {
        self.is_verified() && self.back_off.is_none_or(|(until, _)| until <= now)
    }

    pub(crate) fn sent(&mut self, now: Instant) {
        if self.is_failing() {
            let wait = self
                .back_off
                .map_or(BACK_OFF_MIN, |(_, wait)| (wait * 2).min(BACK_OFF_MAX));
            self.back_off = Some((now + wait, wait));
        }
    }

    pub(crate) fn unacked(&mut self) {
        self.unacked_in_a_row = self.unacked_in_a_row.saturating_add(1);
    }

    pub(crate) fn unreachable(&mut self, now: Instant) {
        self.unacked_in_a_row = self.unacked_in_a_row.max(FAILURES_MAX);
        self.sent(now);
    }

    /// Records an ack. Returns whether lists were not sent until now.
    pub(crate) fn acked(&mut self) -> bool {
        let was_silent = self.is_failing();
        self.unacked_in_a_row = 0;
        self.back_off = None;
        was_silent
    }

    pub(crate) fn is_failing(&self) -> bool {
        // A client behind a firewall is told to poll more often at its second poll already.
        let failures_max = if self.is_verified() {
            FAILURES_MAX
        } else {
            PROBES_PER_POLL
        };
        self.unacked_in_a_row >= failures_max
    }

    pub(crate) fn remember_finished(&mut self, token: FinishedToken) {
        if self.finished.len() == FINISHED_MAX {
            self.finished.pop_front();
        }
        self.finished.push_back(token);
    }

    pub(crate) fn finished(&self, token: u64) -> Option<FinishedToken> {
        self.finished.iter().find(|finished| finished.token == token).copied()
    }

    /// Records that the newest list is sent again because the datagram with `token` arrived late.
    pub(crate) fn repaired(&mut self, token: u64) {
        self.finished.retain_mut(|finished| {
            finished.repairs += u8::from(finished.token == token);
            finished.repairs < REPAIRS_MAX
        });
    }

    pub(crate) fn unacked_in_a_row(&self) -> u32 {
        self.unacked_in_a_row
    }
}
