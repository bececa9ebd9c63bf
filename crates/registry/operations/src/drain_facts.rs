//! What this node knows about the users of some instances. It keeps these records all the time, also while nobody drains.

use crate::caching_callers::{Audience, is_spring_cloud};
use crate::drain_times::{ANSWER, POLL, RECONNECT};
use crate::operations::Operations;
use crate::proto::{CachingCaller, DrainCaches, DrainClient, DrainClientKind as Kind, DrainFacts};
use muster_model::{ConnectionId, InstanceKey, ServiceKey};
use muster_naming::{Context, Error, Naming, Withdrawal};
use muster_push::{SubscriptionStatus, Target};
use prost::Message;
use std::time::{Duration, Instant};

/// About 30,000 clients. It must fit into a response about subscribers.
const CLIENTS_BYTES_MAX: usize = 3 << 20;
/// About 4,000 callers. Together with the clients, it must fit into the same response.
const NEW_CALLERS_BYTES_MAX: usize = 512 << 10;

pub(crate) struct Observation {
    pub(crate) facts: DrainFacts,
    pub(crate) newest_ms: u64,
    audience: Audience,
    withdrawal: Option<Withdrawal>,
    now: Instant,
}

fn ms_between(earlier: Instant, later: Instant) -> u64 {
    later.saturating_duration_since(earlier).as_millis() as u64
}

fn connection_of(status: &SubscriptionStatus) -> Option<ConnectionId> {
    match status.key.target {
        Target::Connection { id, .. } => Some(id),
        Target::Udp(_) => None,
    }
}

impl Observation {
    /// Returns all facts except those about single clients. It also keeps the subscribers of the service from being moved.
    pub(crate) fn of_list(
        operations: &Operations,
        service: &ServiceKey,
        addresses: &[InstanceKey],
    ) -> Result<Self, Error> {
        let (parts, naming) = (&operations.parts, &operations.parts.naming);
        let begun = parts.clock.now();
        let list = naming.snapshot(&Context::unrestricted(begun, begun), service)?;
        let (withdrawal, now) = (naming.withdrawal(service, addresses), parts.clock.now());
        parts.polling.show_changes_of(service);
        let (dns, balancer) = (parts.dns.as_ref(), parts.balancer.as_ref());
        let cached_until = dns
            .filter(|_| !addresses.is_empty())
            .and_then(|dns| dns.cached_until(service, addresses));
        let switches = naming.switches();
        let facts = DrainFacts {
            is_listed: list.offered().any(|it| addresses.contains(&it.key)),
            withdrawn_ms_ago: withdrawal.map(|it| ms_between(it.at, now)),
            lost_ms_ago: operations.lost_clients.look(naming, now).map(|at| ms_between(at, now)),
            cached_for_ms: cached_until.map_or(0, |until| ms_between(now, until)),
            eureka_lag_ms: parts.polling.lag_of(service, now).map(|lag| lag.as_millis() as u64),
            is_moving: !addresses.is_empty() && balancer.is_some_and(|it| it.hold_for_drain(service)),
            poll_every_ms: switches.push_cache_ms.max(switches.default_cache_ms),
            caches: Some(DrainCaches::default()),
            ..DrainFacts::default()
        };
        Ok(Self {
            facts,
            newest_ms: list.stamp_ms,
            audience: Audience::of(&list),
            withdrawal,
            now,
        })
    }

    pub(crate) fn add_clients(&mut self, operations: &Operations, service: &ServiceKey, addresses: &[InstanceKey]) {
        if self.facts.is_listed {
            return;
        }
        let naming = &operations.parts.naming;
        // In this order, a subscriber that leaves in between is seen twice, and not never.
        let subscribers = naming.push().subscriptions_to(service);
        let (departures, pollers) = (naming.push().departures(service), naming.pollers(service));
        let all_confirmed_at = self.all_confirmed_at(operations, service, addresses, &subscribers);
        let callers = self.caching_callers(naming, &subscribers, &departures.subscribers, all_confirmed_at);
        self.facts.caches = Some(DrainCaches {
            callers,
            dubbo_delay_ms: self.dubbo_delay_ms(&subscribers),
        });

        let withdrawn = self.withdrawal.map(|it| it.at);
        let is_recent = |time: Instant, margin| withdrawn.is_some_and(|at| time + margin >= at);
        self.facts.has_unknown = departures
            .forgotten_until
            .is_some_and(|at| is_recent(at, Duration::ZERO))
            || pollers.missed_at.is_some_and(|at| is_recent(at, POLL));

        let (mut clients, mut newcomers) = (Vec::new(), Vec::new());
        for subscriber in &subscribers {
            let client = self.subscriber(subscriber);
            if client.kind() != Kind::Connected || !client.has_acked {
                clients.push(client);
                continue;
            }
            self.facts.confirmed += 1;
            newcomers.extend(is_recent(subscriber.asked, RECONNECT).then_some(client));
        }
        let left = departures
            .subscribers
            .iter()
            .filter(|it| is_recent(it.last_seen, RECONNECT));
        let left = left.map(|it| self.subscriber(it)).filter(|it| !it.has_acked);
        clients.extend(left.map(|client| DrainClient {
            kind: Kind::Left.into(),
            ..client
        }));
        let needed = clients.len();
        clients.extend(pollers.known.iter().map(|poller| DrainClient {
            kind: Kind::Polls.into(),
            address: poller.source.to_string(),
            clusters: poller.clusters.to_string(),
            agent: poller.agent.to_string(),
            asked_ms_ago: vec![ms_between(poller.last, self.now)],
            since_ms_ago: ms_between(poller.since, self.now),
            ..DrainClient::default()
        }));

        // Without a newcomer, the drain only waits longer.
        let (with_pollers, mut bytes) = (clients.len(), 0);
        let fitting = clients.into_iter().chain(newcomers).take_while(|client| {
            bytes += client.encoded_len();
            bytes <= CLIENTS_BYTES_MAX
        });
        self.facts.clients = fitting.collect();
        self.facts.is_cut = self.facts.clients.len() < needed;
        // Whoever may read the service can make up pollers, so too many of them only cost the time in which all have asked again.
        self.facts.has_unknown |= self.facts.clients.len() < with_pollers;
    }

    /// Since when each connected subscriber that has had the instances from this node is known to have a list without them.
    fn all_confirmed_at(
        &self,
        operations: &Operations,
        service: &ServiceKey,
        addresses: &[InstanceKey],
        subscribers: &[SubscriptionStatus],
    ) -> Option<Instant> {
        let withdrawn = self.withdrawal?.at;
        let is_awaited =
            |it: &SubscriptionStatus| connection_of(it).is_some() && !self.is_new(it) && !self.has_acked(it);
        if subscribers.iter().any(is_awaited) {
            return None;
        }
        // The subscribers were read after `self.now`, so an ack can be later than that.
        let (times, now) = (&operations.confirmation_times, operations.parts.clock.now());
        Some(times.note(service, addresses, withdrawn, now))
    }

    /// Returns the subscribers whose caches decide when the drain ends. Those that have not confirmed are blockers anyway.
    fn caching_callers(
        &self,
        naming: &Naming,
        subscribers: &[SubscriptionStatus],
        departed: &[SubscriptionStatus],
        all_confirmed_at: Option<Instant>,
    ) -> Vec<CachingCaller> {
        // A subscriber that has confirmed and then lost its connection still has its cache.
        let departed = departed.iter().filter(|_| self.withdrawal.is_some());
        let (mut without_connection, mut known, mut new) = (None, Vec::new(), Vec::new());
        for status in subscribers.iter().chain(departed) {
            if !self.may_cache(naming, status) {
                continue;
            }
            if connection_of(status).is_none() {
                let had_stopped = self.withdrawal.is_some_and(|it| status.last_seen + POLL < it.at);
                if !had_stopped {
                    without_connection = Some(status);
                }
                continue;
            }
            if self.has_acked(status) {
                let callers = if self.is_new(status) { &mut new } else { &mut known };
                callers.push((self.confirmed_at(status, all_confirmed_at), status));
            }
        }

        let mut callers: Vec<_> = new.iter().map(|(at, it)| self.caller(it, Some(*at), true)).collect();
        if callers.iter().map(Message::encoded_len).sum::<usize>() > NEW_CALLERS_BYTES_MAX {
            // Too many to name. Waiting for all of them is the safe side.
            callers.clear();
            known.append(&mut new);
        }
        let last_to_confirm = known.into_iter().max_by_key(|(at, it)| (*at, it.shown_address()));
        callers.extend(last_to_confirm.map(|(at, it)| self.caller(it, Some(at), false)));
        callers.extend(without_connection.map(|it| self.caller(it, None, false)));
        callers
    }

    /// When a connected subscriber has confirmed a list without the instances, at the latest.
    fn confirmed_at(&self, status: &SubscriptionStatus, all_confirmed_at: Option<Instant>) -> Instant {
        let latest = match all_confirmed_at {
            Some(at) if status.asked < at && !self.is_new(status) => at,
            None if !self.is_new(status) => status.last_seen,
            // Its first push was such a list. A client that acknowledges nothing for a whole round loses its connection.
            _ => status.asked + POLL,
        };
        latest.min(status.last_seen)
    }

    fn dubbo_delay_ms(&self, subscribers: &[SubscriptionStatus]) -> u64 {
        let Some(withdrawal) = self.withdrawal.filter(|_| !subscribers.is_empty()) else {
            return 0;
        };
        let quiet = Duration::from_millis(withdrawal.quiet_ms.into());
        ms_between(self.now, withdrawal.at + self.audience.dubbo_delay(quiet))
    }

    fn may_cache(&self, naming: &Naming, status: &SubscriptionStatus) -> bool {
        let registers_as_spring = || {
            let Some(connection) = connection_of(status) else {
                return false;
            };
            let published = naming.published_by(&Context::unrestricted(self.now, self.now), connection);
            let mut instances = published.iter().flat_map(|(_, instances)| instances);
            instances.any(|it| is_spring_cloud(it))
        };
        self.audience.may_cache(&status.info.agent, registers_as_spring)
    }

    fn caller(&self, status: &SubscriptionStatus, confirmed_at: Option<Instant>, is_new: bool) -> CachingCaller {
        CachingCaller {
            client: Some(self.subscriber(status)),
            confirmed_ms_ago: confirmed_at.map(|at| ms_between(at, self.now)),
            is_new,
            subscribed_ms_ago: ms_between(status.asked, self.now),
        }
    }

    /// Whether a connected subscriber has come when this node did not offer the instances.
    fn is_new(&self, status: &SubscriptionStatus) -> bool {
        // The answer to a subscription is read a moment before the subscription is recorded.
        self.withdrawal.is_none_or(|it| status.asked > it.at + ANSWER)
    }

    /// The stamp of the first list without the instances.
    fn first_ms(&self) -> u64 {
        self.withdrawal.map_or(0, |it| it.stamp_ms.min(self.newest_ms))
    }

    fn has_acked(&self, status: &SubscriptionStatus) -> bool {
        status.acked_ms >= Some(self.first_ms())
    }

    pub(crate) fn has_pollers(&self) -> bool {
        self.facts.clients.iter().any(|it| it.kind() == Kind::Polls)
    }

    fn subscriber(&self, status: &SubscriptionStatus) -> DrainClient {
        let kind = match status.key.target {
            Target::Connection { .. } => Kind::Connected,
            Target::Udp(_) => Kind::Datagrams,
        };
        DrainClient {
            kind: kind.into(),
            address: status.shown_address().to_string(),
            clusters: status.key.clusters.to_string(),
            agent: status.info.agent.to_string(),
            app: status.info.app.to_string(),
            has_acked: self.has_acked(status),
            was_answered: status.answered_ms >= Some(self.first_ms()),
            seen_ms_ago: ms_between(status.last_seen, self.now),
            asked_ms_ago: vec![ms_between(status.asked, self.now)],
            ..DrainClient::default()
        }
    }
}
