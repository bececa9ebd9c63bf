//! What this node knows about the users of some instances. It keeps these records all the time, also while nobody drains.

use crate::cache_facts::CacheFacts;
use crate::caching_callers::Audience;
use crate::drain_times::{OUTAGE, POLL, RECONNECT};
use crate::operations::Operations;
use crate::proto::{DrainCaches, DrainClient, DrainClientKind as Kind, DrainFacts};
use crate::withdrawn_list::{WithdrawnList, ms_between};
use muster_model::{AddressSet, InstanceKey, ServiceKey};
use muster_naming::{Context, Error};
use prost::Message;
use std::time::{Duration, Instant};

/// About 30,000 clients. It must fit into a response about subscribers.
const CLIENTS_BYTES_MAX: usize = 3 << 20;

pub(crate) struct Observation {
    pub(crate) facts: DrainFacts,
    pub(crate) list: WithdrawnList,
    audience: Audience,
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
        let drained = AddressSet::from_iter(addresses);
        let facts = DrainFacts {
            is_listed: list.offered().any(|it| drained.contains(&it.key)),
            withdrawn_ms_ago: withdrawal.map(|it| ms_between(it.at, now)),
            lost_ms_ago: operations.lost_clients.look(naming, now).map(|at| ms_between(at, now)),
            cached_for_ms: cached_until.map_or(0, |until| ms_between(now, until)),
            eureka_lag_ms: parts.polling.lag_of(service, now).map(|lag| lag.as_millis() as u64),
            is_eureka_uncached: !parts.polling.may_cache(now),
            is_moving: !addresses.is_empty() && balancer.is_some_and(|it| it.hold_for_drain(service)),
            poll_every_ms: switches.push_cache_ms.max(switches.default_cache_ms),
            caches: Some(DrainCaches::default()),
            ..DrainFacts::default()
        };
        Ok(Self {
            facts,
            list: WithdrawnList {
                withdrawal,
                newest_ms: list.stamp_ms,
                now,
            },
            audience: Audience::of(&list),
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
        let caches = CacheFacts {
            operations,
            service,
            addresses,
            list: &self.list,
            audience: self.audience,
        };
        self.facts.caches = Some(caches.gather(&subscribers, &departures.subscribers));

        let withdrawn = self.list.withdrawal.map(|it| it.at);
        let is_recent = |time: Instant, margin| withdrawn.is_some_and(|at| time + margin >= at);
        // Only a caller with a cache matters if it has left before the withdrawal.
        let departures_matter_for = match self.audience {
            Audience::Anybody => OUTAGE,
            Audience::DubboInterface | Audience::DubboApplication => Duration::ZERO,
        };
        let lacks_departures = departures
            .forgotten_until
            .is_some_and(|at| is_recent(at, departures_matter_for));
        let lacks_pollers = pollers.missed_at.is_some_and(|at| is_recent(at, POLL));
        self.facts.has_unknown = lacks_departures || lacks_pollers;

        let (mut clients, mut newcomers) = (Vec::new(), Vec::new());
        for subscriber in &subscribers {
            let client = self.list.client(subscriber);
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
            .filter(|it| is_recent(it.last_seen, OUTAGE));
        let left = left.map(|it| self.list.client(it)).filter(|it| !it.has_acked);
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
            asked_ms_ago: vec![self.list.ms_ago(poller.last)],
            since_ms_ago: self.list.ms_ago(poller.since),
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
}
