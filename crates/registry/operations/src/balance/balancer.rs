//! Watches whether the cluster is calm, and asks the clients of this node to move.

use super::drain_guard::DrainGuard;
use super::rules::{Counts, Order, Rules};
use crate::metrics::MOVES_ASKED;
use muster_membership::ConnectionsReport;
use muster_model::{ConnectionId, MemberId, ServiceKey};
use muster_naming::Naming;
use muster_net::connections::{ASK_AGAIN_AFTER, ConnectionList, is_unambiguous, resolve};
use muster_runtime::Clock;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

const SECOND: Duration = Duration::from_secs(1);

/// Moves the clients of one node.
pub struct Balancer {
    naming: Naming,
    connections: Arc<dyn ConnectionList>,
    clock: Clock,
    state: Mutex<State>,
}

struct State {
    rules: Rules,
    /// The connections to ask, the next one last, and when one was last asked. Those that open later are not added, because they can
    /// belong to clients that were asked and have come back.
    queue: Option<(Vec<ConnectionId>, Instant)>,
    guard: DrainGuard,
}

impl Balancer {
    pub fn new(naming: Naming, connections: Arc<dyn ConnectionList>, clock: Clock) -> Arc<Self> {
        let rules = Rules::new(naming.membership().view().local);
        let state = Mutex::new(State {
            rules,
            queue: None,
            guard: DrainGuard::default(),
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
                Ok(()) = views.changed() => self.state.lock().interrupt("the members have changed"),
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
        let (queue, now) = (self.state.lock().queue.take(), self.clock.now());
        let current = queue.filter(|(_, used)| now < *used + ASK_AGAIN_AFTER);
        // Without the lock, because it reads all connections, and requests of other members need the lock.
        let (mut queue, mut used) = current.unwrap_or_else(|| (self.candidates(), now));
        let mut state = self.state.lock();
        let (mut later, mut targets) = (Vec::new(), &targets[..]);
        while let [to, rest @ ..] = targets
            && let Some(id) = queue.pop()
        {
            let services = self.subscribed(id);
            if state.guard.is_drained(&services) {
                later.push(id);
            } else if self.ask(&mut state, id, services, addresses.get(to).copied()) {
                (used, targets) = (now, rest);
            }
        }
        if !targets.is_empty() && !later.is_empty() {
            state.rules.postpone(targets);
        }
        queue.splice(..0, later);
        state.queue = Some((queue, used));
    }

    fn targets(&self) -> Vec<MemberId> {
        let mut state = self.state.lock();
        state.guard.sweep(|id| self.is_here(id), self.clock.now());
        let may_act = state.rules.has_order() || self.naming.switches().balance_connections && self.is_calm();
        match may_act.then(|| self.counts()) {
            Some(Ok(counts)) if !state.rules.is_settled(&counts) => return state.rules.second(&counts),
            Some(Err(reason)) => state.interrupt(&reason),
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
    fn reports(&self) -> Result<BTreeMap<MemberId, ConnectionsReport>, String> {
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
        if !self.naming.conduct().is_ready() || !view.quorum || !reports.contains_key(&view.local) {
            return Err("this node is not ready, or reaches no majority".to_owned());
        }
        if self.naming.ephemeral().counts().held > 0 {
            return Err("many instances are silent, and their removal is held".to_owned());
        }
        if self.naming.is_linked() {
            return Err("a client that moves during a migration can end up at Nacos".to_owned());
        }
        Ok(reports)
    }

    /// As [`Balancer::reports`], if each member has room for the mean.
    fn counts(&self) -> Result<Counts, String> {
        let reports = self.reports()?;
        let mean = reports.values().map(|it| u64::from(it.open)).sum::<u64>() / reports.len() as u64;
        check_room(&reports, mean)?;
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

    /// Returns the addresses of the members that clients can tell apart.
    async fn addresses(&self) -> BTreeMap<MemberId, SocketAddr> {
        let view = self.naming.membership().view();
        let resolving = view.members.iter().map(|seen| resolve(&seen.member.client_address));
        let all = futures_util::future::join_all(resolving).await;
        let is_alone = |one: &SocketAddr| is_unambiguous(one, all.iter().flatten());
        let members = view.members.iter().zip(&all);
        members
            .filter_map(|(seen, address)| Some((seen.member.id, address.filter(is_alone)?)))
            .collect()
    }

    fn ask(&self, state: &mut State, id: ConnectionId, services: Vec<ServiceKey>, to: Option<SocketAddr>) -> bool {
        let is_asked = self.connections.ask_to_move(id, to);
        if is_asked {
            MOVES_ASKED.inc();
            state.guard.asked(id, services, self.clock.now());
        }
        is_asked
    }

    fn subscribed(&self, id: ConnectionId) -> Vec<ServiceKey> {
        self.naming
            .push()
            .subscriptions_of(id)
            .iter()
            .map(|it| it.key.service.clone())
            .collect()
    }

    fn is_here(&self, id: ConnectionId) -> bool {
        !self.subscribed(id).is_empty()
    }

    /// Keeps the subscribers of a service here, because somebody drains its instances. Returns whether some may be on their way.
    pub(crate) fn hold_for_drain(&self, service: &ServiceKey) -> bool {
        self.state
            .lock()
            .guard
            .drain(service, |id| self.is_here(id), self.clock.now())
    }

    /// Returns the emptiest other member, or `to`. Fails unless they have room for `moving` connections.
    fn target(&self, to: Option<MemberId>, moving: u64) -> Result<MemberId, String> {
        let (mut targets, local) = (self.reports()?, self.naming.membership().view().local);
        targets.retain(|id, _| *id != local && to.is_none_or(|to| to == *id));
        let (emptiest, _) = targets
            .iter()
            .min_by_key(|(_, it)| it.open)
            .ok_or("no member that could take the clients is ready")?;
        let level = (targets.values().map(|it| u64::from(it.open)).sum::<u64>() + moving) / targets.len() as u64;
        check_room(&targets, level).map(|()| *emptiest)
    }

    pub(crate) fn order(&self, order: Order) -> Result<(), String> {
        if let Order::Keep { count, to } = order {
            self.target(to, (self.connections.count() as u64).saturating_sub(count))?;
        }
        let (counts, mut state) = (self.counts()?, self.state.lock());
        state.disturb();
        state.rules.order(order, &counts);
        Ok(())
    }

    pub(crate) fn find(&self, name: &str) -> Option<ConnectionId> {
        Some(self.connections.find(name)?.id)
    }

    /// Asks one client to move to `to`, or to the emptiest member.
    pub(crate) async fn move_one(&self, id: ConnectionId, to: Option<MemberId>) -> Result<(), String> {
        let (to, services) = (self.target(to, 1)?, self.subscribed(id));
        let address = self.addresses().await.remove(&to);
        let mut state = self.state.lock();
        if state.guard.is_drained(&services) {
            return Err("this client subscribes to a service that is being drained".to_owned());
        }
        match self.ask(&mut state, id, services, address) {
            true => Ok(()),
            false => Err("this client does not follow such a request, or was asked in the last ten minutes".to_owned()),
        }
    }
}

fn check_room(members: &BTreeMap<MemberId, ConnectionsReport>, each: u64) -> Result<(), String> {
    match members.iter().find(|(_, it)| u64::from(it.max) * 9 < each * 10) {
        Some((id, _)) => Err(format!(
            "member {id} has too little room for {each} connections: raise its grpc.connections_max"
        )),
        None => Ok(()),
    }
}

impl State {
    fn interrupt(&mut self, reason: &str) {
        if self.rules.has_order() {
            tracing::warn!(reason, "an order to move gRPC clients has ended early");
        }
        self.disturb();
    }

    fn disturb(&mut self) {
        self.rules.disturb();
        self.queue = None;
    }
}
