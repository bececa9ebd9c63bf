//! Watches whether the cluster is calm, and asks the clients of this node to move.

use super::rules::{Counts, Order, Rules};
use crate::metrics::MOVES_ASKED;
use muster_admin_model::Confirmations;
use muster_model::{ConnectionId, MemberId};
use muster_naming::Naming;
use muster_net::connections::{ASK_AGAIN_AFTER, ConnectionList, resolve};
use muster_runtime::Clock;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

const SECOND: Duration = Duration::from_secs(1);
/// A drain has ended if nobody has asked about it for this time.
const DRAIN_ASKED_WITHIN: Duration = Duration::from_secs(5);

/// Moves the clients of one node.
pub struct Balancer {
    naming: Naming,
    connections: Arc<dyn ConnectionList>,
    clock: Clock,
    state: Mutex<State>,
}

struct State {
    rules: Rules,
    /// The connections to ask, the next one last, and when one was last taken. Those that open later are not added, because they can
    /// belong to clients that were asked and have come back.
    queue: Option<(Vec<ConnectionId>, Instant)>,
    asked: Option<Instant>,
    drain_seen: Option<Instant>,
}

impl Balancer {
    pub fn new(naming: Naming, connections: Arc<dyn ConnectionList>, clock: Clock) -> Arc<Self> {
        let rules = Rules::new(naming.membership().view().local);
        let state = Mutex::new(State {
            rules,
            queue: None,
            asked: None,
            drain_seen: None,
        });
        Arc::new(Self {
            naming,
            connections,
            clock,
            state,
        })
    }

    /// Never ends.
    pub async fn run(self: Arc<Self>) {
        let mut views = self.naming.membership().watch();
        loop {
            tokio::select! {
                biased;
                Ok(()) = views.changed() => self.state.lock().disturb(),
                () = self.clock.tick(SECOND) => self.move_some().await,
            }
        }
    }

    async fn move_some(&self) {
        let targets = self.targets();
        if targets.is_empty() {
            return;
        }
        let addresses = self.addresses().await;
        let (mut state, now) = (self.state.lock(), self.clock.now());
        if self.is_recent(state.drain_seen, DRAIN_ASKED_WITHIN) {
            return;
        }
        let current = state.queue.take().filter(|(_, used)| now < *used + ASK_AGAIN_AFTER);
        let (mut queue, mut used) = current.unwrap_or_else(|| (self.candidates(), now));
        for to in targets {
            while let Some(id) = queue.pop() {
                used = now;
                if self.ask(&mut state, id, addresses.get(&to).copied()) {
                    break;
                }
            }
        }
        state.queue = Some((queue, used));
    }

    fn targets(&self) -> Vec<MemberId> {
        let mut state = self.state.lock();
        let may_act = state.rules.has_order() || self.naming.switches().balance_connections && self.is_calm();
        match may_act.then(|| self.counts()) {
            Some(Ok(_)) if self.is_recent(state.drain_seen, DRAIN_ASKED_WITHIN) => {}
            Some(Ok(counts)) => return state.rules.second(&counts),
            _ => state.disturb(),
        }
        Vec::new()
    }

    /// Whether there are other members, and all are ready and report no fault.
    fn is_calm(&self) -> bool {
        let (membership, view) = (self.naming.membership(), self.naming.membership().view());
        let mut reports = membership.known().into_values().filter_map(|known| known.report);
        view.members.len() > 1
            && view.members.iter().all(|seen| seen.alive && seen.ready)
            && reports.all(|report| report.reasons.is_empty())
            && self.naming.readiness().reasons.is_empty()
    }

    /// Returns the connections of the ready members, or why no client may move.
    fn counts(&self) -> Result<Counts, String> {
        let (membership, view) = (self.naming.membership(), self.naming.membership().view());
        let mut known = membership.known();
        known.entry(view.local).or_default().report = membership.own_report();
        let mut reports = BTreeMap::new();
        for id in view
            .members
            .iter()
            .filter(|seen| seen.alive && seen.ready)
            .map(|seen| seen.member.id)
        {
            let report = known.get(&id).and_then(|known| known.report.as_ref()?.connections);
            reports.insert(
                id,
                report.ok_or_else(|| format!("member {id} does not count its connections: upgrade it"))?,
            );
        }
        if !view.quorum || !reports.contains_key(&view.local) {
            return Err("this node is not ready, or reaches no majority".to_owned());
        }
        if self.naming.ephemeral().counts().held > 0 {
            return Err("many instances are silent, and their removal is held".to_owned());
        }
        if self.naming.is_linked() {
            return Err("a client that moves during a migration can end up at Nacos".to_owned());
        }
        let mean = reports.values().map(|it| u64::from(it.open)).sum::<u64>() / reports.len() as u64;
        if let Some((id, _)) = reports.iter().find(|(_, it)| u64::from(it.max) * 9 < mean * 10) {
            return Err(format!(
                "member {id} has too little room for {mean} connections: raise its grpc.connections_max"
            ));
        }
        Ok(reports.into_iter().map(|(id, it)| (id, it.open.into())).collect())
    }

    /// Connections without instances are asked first, and among equals the oldest.
    fn candidates(&self) -> Vec<ConnectionId> {
        let listed = muster_runtime::long_work(|| self.connections.list());
        let mut ids: Vec<_> = listed.iter().rev().map(|connection| connection.id).collect();
        ids.sort_by_cached_key(|id| self.naming.ephemeral().published_by(*id).is_empty());
        tracing::info!(
            connections = ids.len(),
            "asking some gRPC clients to move to other members"
        );
        ids
    }

    /// Returns the addresses of the members that clients can tell apart: Java and Go compare only the host.
    async fn addresses(&self) -> BTreeMap<MemberId, SocketAddr> {
        let view = self.naming.membership().view();
        let resolving = view.members.iter().map(|seen| resolve(&seen.member.client_address));
        let all = futures_util::future::join_all(resolving).await;
        let is_alone = |one: &SocketAddr| all.iter().flatten().filter(|other| other.ip() == one.ip()).count() == 1;
        let members = view.members.iter().zip(&all);
        members
            .filter_map(|(seen, address)| Some((seen.member.id, address.filter(is_alone)?)))
            .collect()
    }

    fn ask(&self, state: &mut State, id: ConnectionId, to: Option<SocketAddr>) -> bool {
        let is_asked = self.connections.ask_to_move(id, to);
        if is_asked {
            MOVES_ASKED.inc();
            state.asked = Some(self.clock.now());
        }
        is_asked
    }

    fn is_recent(&self, then: Option<Instant>, within: Duration) -> bool {
        then.is_some_and(|then| self.clock.now() < then + within)
    }

    /// Holds all moves, because somebody drains instances. Returns whether clients may be on their way: no member knows their
    /// subscriptions then, although they use old lists (G13).
    pub(crate) fn hold_for_drain(&self) -> bool {
        let mut state = self.state.lock();
        state.drain_seen = Some(self.clock.now());
        self.is_recent(state.asked, Confirmations::RECONNECT)
    }

    /// As [`Balancer::counts`], for an operator who has named the member `to`.
    fn counts_for_order(&self, state: &State, to: Option<MemberId>) -> Result<Counts, String> {
        let counts = self.counts()?;
        if self.is_recent(state.drain_seen, DRAIN_ASKED_WITHIN) {
            return Err("instances are being drained: try again after that".to_owned());
        }
        match to.filter(|to| !counts.contains_key(to)) {
            Some(to) => Err(format!("member {to} is not ready")),
            None => Ok(counts),
        }
    }

    pub(crate) fn order(&self, order: Order) -> Result<(), String> {
        let mut state = self.state.lock();
        let counts = match order {
            Order::Even => self.counts_for_order(&state, None)?,
            Order::Keep { to, .. } => Some(self.counts_for_order(&state, to)?)
                .filter(|all| all.len() > 1)
                .ok_or(NO_OTHER)?,
        };
        state.disturb();
        state.rules.order(order, &counts);
        Ok(())
    }

    pub(crate) fn find(&self, name: &str) -> Option<ConnectionId> {
        Some(self.connections.find(name)?.id)
    }

    /// Asks one client to move to `to`, or to the emptiest member.
    pub(crate) async fn move_one(&self, id: ConnectionId, to: Option<MemberId>) -> Result<(), String> {
        let (addresses, local) = (self.addresses().await, self.naming.membership().view().local);
        let mut state = self.state.lock();
        let others = self
            .counts_for_order(&state, to)?
            .into_iter()
            .filter(|(id, _)| *id != local);
        let (emptiest, _) = others.min_by_key(|(_, count)| *count).ok_or(NO_OTHER)?;
        match self.ask(&mut state, id, addresses.get(&to.unwrap_or(emptiest)).copied()) {
            true => Ok(()),
            false => Err("this client does not follow such a request, or was asked in the last ten minutes".to_owned()),
        }
    }
}

const NO_OTHER: &str = "no other member is ready";

impl State {
    fn disturb(&mut self) {
        self.rules.disturb();
        self.queue = None;
    }
}
