//! The handle to the push service. It passes each call to the shard of the subscriber.

use crate::delivery::SnapshotId;
use crate::shard::{Shard, Shared};
use crate::target::{AddressKey, Recipient};
use crate::token::{SHARDS, SecretTokens, TokenIssuer, Topics};
use crate::{
    Config, Counts, Departures, Obstacle, Reach, Right, Sink, Snapshots, SubscribeOutcome, SubscriberId,
    SubscriptionInfo, SubscriptionKey, SubscriptionStatus, Target, metrics,
};
use muster_model::{ConnectionId, Principal, ServiceKey, ServiceSnapshot};
use muster_runtime::{Clock, Full, Quota, TaskKind, Tasks, long_work};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::collections::hash_map::DefaultHasher;
use std::hash::{BuildHasher, Hash, Hasher, RandomState};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// To encode and compress a list of this many instances takes too long for a thread that other requests wait for.
const LONG_LIST_INSTANCES: usize = 100;

/// Handle to the push service. Cheap to clone.
#[derive(Clone)]
pub struct Push(Arc<Inner>);

struct Inner {
    shared: Shared,
    shards: Vec<Shard>,
    /// Limits the subscriptions on connections in all shards.
    on_connections: Arc<Quota>,
    /// Limits the subscriptions of addresses in all shards.
    of_addresses: Arc<Quota>,
    gate: Mutex<Gate>,
    /// The secret key of the SipHash that makes the ids of subscribers.
    id_key: RandomState,
    /// Only the first ack from another address is logged; the others are only counted.
    other_address_logged: AtomicBool,
}

/// Conditions for pushing.
#[derive(Clone, Copy)]
struct Gate {
    open: bool,
    enabled: bool,
    is_behind: bool,
}

impl Push {
    /// Starts the workers. Nothing is pushed before [`Push::open`].
    pub fn start(
        config: Config,
        snapshots: Arc<dyn Snapshots>,
        sink: Arc<dyn Sink>,
        clock: Clock,
        tasks: &Tasks,
    ) -> Self {
        metrics::register();
        let config = config.bounded();
        let node_budget = Arc::default();
        let push = Self(Arc::new(Inner {
            shards: (0..SHARDS)
                .map(|index| Shard::new(index, config.clone(), Arc::clone(&node_budget)))
                .collect(),
            on_connections: Quota::new(config.subscriptions_max, &config.source_share)
                .watched_as("push.subscriptions_max"),
            of_addresses: Quota::new(config.address_subscriptions_max, &config.source_share)
                .watched_as("push.udp_subscriptions_max"),
            shared: Shared {
                snapshots,
                sink,
                clock,
                issuer: TokenIssuer::default(),
                topics: Topics::default(),
            },
            gate: Mutex::new(Gate {
                open: false,
                enabled: true,
                is_behind: false,
            }),
            id_key: RandomState::new(),
            other_address_logged: AtomicBool::new(false),
        }));
        for index in 0..SHARDS {
            let inner = push.0.clone();
            let shutdown = tasks.shutdown().clone();
            tasks.spawn("push", TaskKind::Critical, async move {
                inner.shards[index].run(&inner.shared, shutdown).await;
            });
        }
        push
    }

    /// Allows pushing. Call it when the node has loaded its state, so that no incomplete list is sent.
    pub fn open(&self) {
        self.0.set_gate(|gate| gate.open = true);
    }

    /// Switches pushing on or off (`pushEnabled`). Subscriptions are kept while it is off.
    pub fn set_enabled(&self, enabled: bool) {
        self.0.set_gate(|gate| gate.enabled = enabled);
    }

    /// Holds all pushes while this node is behind. A client that has moved to another node would take an old list for a newer one.
    pub fn set_behind(&self, is_behind: bool) {
        self.0.set_gate(|gate| gate.is_behind = is_behind);
    }

    /// Tries the pushes again that were held because they [might mislead](crate::Snapshots::may_mislead).
    pub fn resume(&self) {
        // An open gate queues each subscription that waits for a list.
        self.0.set_gate(|_| {});
    }

    /// Adds or renews a subscription. `seen` is the snapshot that the caller answers with.
    ///
    /// A subscriber with an address is not pushed that list again, unless a datagram was sent since its last poll: Java
    /// clients ignore the answer then. On a connection a new subscription, or one with other clusters than before, is pushed
    /// once soon afterwards, because listeners of the Rust SDK see only pushes. A renewal pushes nothing.
    pub fn subscribe(&self, key: SubscriptionKey, info: SubscriptionInfo, seen: &ServiceSnapshot) -> SubscribeOutcome {
        let inner = &*self.0;
        let key = SubscriptionKey {
            target: key.target.canonical(),
            ..key
        };
        let index = shard_of(key.target.recipient());
        let shard = &inner.shards[index];
        let list = seen;
        let info = SubscriptionInfo {
            // An answer with instances replaces the client's own list.
            keeps_own_list: info.keeps_own_list && list.instances.is_empty(),
            ..info
        };
        let (seen, now) = (SnapshotId::of(list), inner.shared.clock.now());
        let (quota, via) = match key.target {
            Target::Udp(_) | Target::UdpById { .. } => (&inner.of_addresses, metrics::UDP),
            Target::Connection { .. } => (&inner.on_connections, metrics::STREAM),
        };
        let is_forbidden = match key.target {
            Target::Udp(address) => !inner.shared.sink.allows(address),
            // Its hello can come from an address that is allowed.
            Target::UdpById { named, .. } => !inner.shared.sink.allows(named) && !self.has_answered(key.target),
            Target::Connection { .. } => false,
        };
        let mut new_by_udp = None;
        let answer = shard.with_engine(|engine| {
            if let Some(answer) = engine.renew(&key, &info, seen, now) {
                return Ok(answer);
            }
            new_by_udp = (via == metrics::UDP).then(|| (key.clone(), info.clone()));
            let permit = quota.take(info.source, 1).map_err(Full::label)?;
            let service = key.service.clone();
            let added = engine.add(key, info, permit, seen, now).ok_or("subscriber")?;
            inner.shared.topics.join(&service, index);
            Ok(added)
        });
        match answer {
            Ok(answer) => {
                shard.wake();
                // The subscription stays, so that listings and drains know the client.
                if is_forbidden {
                    return SubscribeOutcome::PollOnly(Obstacle::NotAllowed);
                }
                // A new subscriber must not wait for a change to learn that its list is too large.
                match new_by_udp.filter(|(key, info)| !inner.fits(key, info, list)) {
                    Some((key, _)) => shard.with_engine(|engine| engine.starts_too_large(&key, list.instances.len())),
                    None => answer,
                }
            }
            Err(limit) => {
                metrics::REFUSED.with_label_values(&[via, limit]).inc();
                SubscribeOutcome::Refused
            }
        }
    }

    /// Returns the id of the subscriber that calls itself `name` and names the address `named`.
    ///
    /// Whoever has the id can have the subscriber's pushes sent to himself. So nobody can compute it, and another caller gets another
    /// id for the same name.
    pub fn subscriber_id(&self, caller: &Principal, name: &str, named: SocketAddr) -> SubscriberId {
        SubscriberId(self.0.id_key.hash_one((caller.clone().with_any_token(), name, named)))
    }

    /// Handles the datagram with which a subscriber opens its NAT, or keeps it open.
    pub fn hello(&self, id: SubscriberId, from: SocketAddr) {
        let from = SocketAddr::new(from.ip().to_canonical(), from.port());
        // Its probe could not be sent, and would replace the probe of the address that the subscriber has named.
        if !self.0.shared.sink.allows(from) {
            return;
        }
        let now = self.0.shared.clock.now();
        let shard = &self.0.shards[shard_of(Recipient::Address(AddressKey::Id(id)))];
        if shard.with_engine(|engine| engine.hello(id, from, now)) {
            shard.wake();
        }
    }

    /// The port that receives hellos. `None` if this node sends no datagrams.
    pub fn udp_port(&self) -> Option<u16> {
        self.0.shared.sink.udp_port()
    }

    /// Whether a UDP subscriber has ever acknowledged a datagram.
    pub fn has_answered(&self, target: Target) -> bool {
        let recipient = target.canonical().recipient();
        self.0.shards[shard_of(recipient)].with_engine(|engine| engine.has_answered(recipient))
    }

    /// Tells the subscribers' shards that a service has a newer snapshot. Cheap, as it is called for every change.
    pub fn changed(&self, service: &ServiceKey) {
        let mut shards = self.0.shared.topics.shards_of(service);
        while shards != 0 {
            self.0.shards[shards.trailing_zeros() as usize].changed(service);
            shards &= shards - 1;
        }
    }

    /// Handles an ack by datagram. `from` is its source address, which NAT may have changed.
    pub fn acked(&self, token: u64, from: SocketAddr) {
        let from = SocketAddr::new(from.ip().to_canonical(), from.port());
        let now = self.0.shared.clock.now();
        let shard = &self.0.shards[SecretTokens::shard_of(token)];
        let (sent_to, ready) = shard.with_engine(|engine| (engine.acked(token, from, now), engine.has_ready()));
        if ready {
            shard.wake();
        }
        if let Some(address) = sent_to {
            log_ack(Recipient::Address(AddressKey::Named(address)), token);
        }
        let outcome = match sent_to {
            Some(address) if address == from => return metrics::BY_UDP.matched.inc(),
            Some(address) => {
                if !self.0.other_address_logged.swap(true, Ordering::Relaxed) {
                    tracing::info!(%from, %address, "push acknowledged from another address (NAT); further ones are only counted");
                }
                "other_address"
            }
            None => "unmatched",
        };
        metrics::ACKS.with_label_values(&[metrics::UDP, outcome]).inc();
    }

    /// Handles an ack from a connection.
    pub fn acked_by(&self, token: u64, connection: ConnectionId) {
        let now = self.0.shared.clock.now();
        let shard = self.0.shard_of(connection);
        let (matched, ready) =
            shard.with_engine(|engine| (engine.acked_by(token, connection, now), engine.has_ready()));
        if ready {
            shard.wake();
        }
        if matched {
            log_ack(Recipient::Connection(connection), token);
            metrics::BY_STREAM.matched.inc();
        } else {
            metrics::ACKS.with_label_values(&[metrics::STREAM, "unmatched"]).inc();
        }
    }

    /// Handles a connection's answer that it has not applied a push. If that was a delta, the whole list follows.
    pub fn refused_by(&self, token: u64, connection: ConnectionId) {
        let shard = self.0.shard_of(connection);
        shard.with_engine(|engine| engine.refused_by(token, connection));
        shard.wake();
    }

    /// Notes that a subscriber's query is answered with `seen`. A push that may overtake the answer is repeated.
    pub fn queried(&self, service: &ServiceKey, connection: ConnectionId, seen: &ServiceSnapshot) {
        let (shard, now) = (self.0.shard_of(connection), self.0.shared.clock.now());
        shard.with_engine(|engine| engine.note_query(service, connection, SnapshotId::of(seen), now));
        shard.wake();
    }

    /// Removes a connection's subscription to a service, whatever its clusters. Returns whether there was one.
    pub fn unsubscribe(&self, service: &ServiceKey, connection: ConnectionId) -> bool {
        let inner = &*self.0;
        inner
            .shard_of(connection)
            .with_engine_removing(&inner.shared, |engine| engine.unsubscribe(service, connection))
    }

    /// Checks again which subscribers have the right to their service. Call it when rights have changed.
    ///
    /// The others keep their subscriptions, but are sent nothing. When they get the right back, they are sent the newest list,
    /// because clients on a connection subscribe only once. If their right has [ended](Right::Ended), they must subscribe or log
    /// in again.
    pub fn restrict(&self, right: &dyn Fn(&SubscriptionKey, &SubscriptionInfo) -> Right) {
        for shard in &self.0.shards {
            shard.check_rights(|engine| engine.right_checks(), right);
        }
    }

    /// Transfers the subscriptions that earlier logins of the same subscriber have made on a connection to this login. Subscriptions
    /// that had lost their right and get it back are sent the newest list.
    pub fn renew_login(
        &self,
        connection: ConnectionId,
        login: &Principal,
        right: &dyn Fn(&SubscriptionKey, &SubscriptionInfo) -> Right,
    ) {
        let shard = self.0.shard_of(connection);
        shard.check_rights(|engine| engine.renew_login(connection, login), right);
    }

    /// Removes all subscriptions of a connection. Call it when the connection has ended and none of its requests is still
    /// being handled. A subscription that is added later is removed when its first push fails.
    pub fn end(&self, connection: ConnectionId) {
        let inner = &*self.0;
        inner
            .shard_of(connection)
            .with_engine_removing(&inner.shared, |engine| {
                engine.note_end(connection, inner.shared.clock.now());
                engine.end(connection);
            });
    }

    /// Returns the last subscribers of a service whose connections have ended.
    pub fn departures(&self, service: &ServiceKey) -> Departures {
        let mut all = Departures::default();
        for shard in &self.0.shards {
            shard.with_engine(|engine| engine.departures_into(service, &mut all));
        }
        all
    }

    /// Returns the subscriptions of a connection.
    pub fn subscriptions_of(&self, connection: ConnectionId) -> Vec<SubscriptionStatus> {
        let shard = self.0.shard_of(connection);
        shard.with_engine(|engine| engine.listed_of(connection))
    }

    /// Returns the subscriptions to one service. Unlike [`Push::subscriptions`], it does not look at the other services.
    pub fn subscriptions_to(&self, service: &ServiceKey) -> Vec<SubscriptionStatus> {
        let shards = self.0.shards.iter();
        shards
            .flat_map(|shard| shard.with_engine(|engine| engine.listed_to(service)))
            .collect()
    }

    /// Returns the subscriptions to all services that `of` selects.
    pub fn subscriptions(&self, of: &dyn Fn(&ServiceKey) -> bool) -> Vec<SubscriptionStatus> {
        let shards = self.0.shards.iter();
        shards
            .flat_map(|shard| shard.with_engine(|engine| engine.listed(of)))
            .collect()
    }

    /// Adds how many subscriptions each service has that `of` selects. Services without one are left out.
    pub fn count_subscriptions(&self, of: &dyn Fn(&ServiceKey) -> bool, counts: &mut HashMap<ServiceKey, usize>) {
        for shard in &self.0.shards {
            shard.with_engine(|engine| engine.count_into(of, counts));
        }
    }

    /// Returns how many subscribers of a service have the list with this [`stamp_ms`](ServiceSnapshot::stamp_ms), or a newer one.
    pub fn reach(&self, service: &ServiceKey, list_ms: u64) -> Reach {
        let mut reach = Reach::default();
        for shard in &self.0.shards {
            shard.with_engine(|engine| engine.reach_into(service, list_ms, &mut reach));
        }
        reach
    }

    /// Returns the number of subscriptions. Unlike [`Push::counts`], it does not wait for the shards. So it can also be used in
    /// answers to other members, which clients must not delay.
    pub fn subscriptions_count(&self) -> usize {
        self.0.on_connections.used() + self.0.of_addresses.used()
    }

    pub fn has_subscribers(&self, service: &ServiceKey) -> bool {
        self.0.shared.topics.shards_of(service) != 0
    }

    pub fn counts(&self) -> Counts {
        let mut counts = Counts::default();
        for shard in &self.0.shards {
            let (kept, tally) = shard.with_engine(|engine| (engine.len(), engine.tally()));
            counts.subscriptions += kept;
            counts.deliveries += tally.deliveries;
            counts.acked += tally.acked;
            counts.failed += tally.failed;
        }
        counts
    }

    /// Returns how many lists were pushed because of a change since the start of the process, and the sum of their delays.
    pub fn delays(&self) -> (u64, Duration) {
        let all = [metrics::UDP, metrics::STREAM].map(|via| metrics::DELAY.with_label_values(&[via]));
        let seconds: f64 = all.iter().map(|delay| delay.get_sample_sum()).sum();
        let pushed = all.iter().map(|delay| delay.get_sample_count()).sum();
        (pushed, Duration::from_secs_f64(seconds))
    }

    /// Sends everything that is due or waits to be merged, within `deadline`. Also works after shutdown has begun.
    pub async fn drain(&self, deadline: Duration) {
        let inner = &*self.0;
        let ends = inner.shared.clock.now() + deadline;
        for shard in &inner.shards {
            // The first round passes the collected changes to the engine; `flush` makes them due.
            shard.round(&inner.shared);
            shard.with_engine(|engine| engine.flush(inner.shared.clock.now()));
            while shard.round(&inner.shared).more {
                if inner.shared.clock.now() >= ends {
                    return;
                }
                tokio::task::yield_now().await;
            }
        }
    }
}

impl Inner {
    fn fits(&self, key: &SubscriptionKey, info: &SubscriptionInfo, list: &ServiceSnapshot) -> bool {
        let fits = || self.shared.sink.fits(key, info, list);
        match list.instances.len() >= LONG_LIST_INSTANCES {
            true => long_work(fits),
            false => fits(),
        }
    }

    fn set_gate(&self, set: impl FnOnce(&mut Gate)) {
        let mut gate = self.gate.lock();
        set(&mut gate);
        let allowed = gate.open && gate.enabled && !gate.is_behind;
        for shard in &self.shards {
            shard.with_engine(|engine| engine.set_allowed(allowed));
            shard.wake();
        }
    }

    fn shard_of(&self, connection: ConnectionId) -> &Shard {
        &self.shards[shard_of(Recipient::Connection(connection))]
    }
}

fn log_ack(recipient: Recipient, token: u64) {
    tracing::debug!(stage = "acknowledged", ?recipient, token, "the subscriber has the list");
}

/// All ports of a host belong to one shard, so that a slow or hostile host affects no other shard. Connections have
/// consecutive numbers, so they are spread evenly.
fn shard_of(recipient: Recipient) -> usize {
    match recipient {
        Recipient::Address(AddressKey::Id(SubscriberId(random))) => (random % SHARDS as u64) as usize,
        Recipient::Address(AddressKey::Named(address)) => {
            let mut hasher = DefaultHasher::new();
            address.ip().hash(&mut hasher);
            hasher.finish() as usize % SHARDS
        }
        Recipient::Connection(ConnectionId(number)) => (number % SHARDS as u64) as usize,
    }
}

#[cfg(test)]
mod tests;
