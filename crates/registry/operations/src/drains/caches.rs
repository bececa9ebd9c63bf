//! Decides how long callers can still use an old list from the cache of their load balancer. Pure.
//!
//! A cache is filled from the list of the caller's client, and expires a fixed time later. So it has the drained instances at most
//! until that time after the client has got a list without them. This module finds the latest moment at which that can have happened:
//!
//! | the caller | has the new list |
//! | --- | --- |
//! | subscribes on a connection | when it has confirmed |
//! | has subscribed during the drain, and may have lost another connection before | when it has confirmed on the new connection |
//! | has subscribed during the drain for the first time | has never had the old list |
//! | has no connection, or its member has too many clients to record it | one round of polls after the change |
//!
//! All times are milliseconds before now, so the smaller one is the later one.

use super::clients::{self, POLL_MS, Times};
use crate::drain_times::RECONNECT;
use crate::proto::{CachingCaller, DrainClient, DrainClientKind as ClientKind, DrainFacts};
use muster_admin_model::drains::{Blocker, Kind, Reason};
use muster_model::MemberId;
use muster_wire::Library;
use std::collections::BTreeMap;

/// Returns a blocker for each cache that has not expired. `cache_ms` is the time for which a cache is used.
pub(super) fn blockers(members: &[(MemberId, &DrainFacts)], times: Times, cache_ms: u64) -> Vec<Blocker> {
    if cache_ms == 0 {
        return Vec::new();
    }
    // A member whose records are lost may have answered with the old list until then.
    let last_old_list_ago = times.changed_ago.min(times.lost_ago.unwrap_or(u64::MAX));
    let after_round = |lag_ms: u64| (POLL_MS + lag_ms + cache_ms).saturating_sub(last_old_list_ago);
    let departures = Departures::of(members, times, cache_ms);

    let mut found = Vec::new();
    for &(id, facts) in members {
        if facts.has_unknown {
            let text = format!("member {id} cannot tell which of its clients cache the list");
            found.push((
                Blocker::new(Kind::Member, Reason::ClientsUnknown, id, text),
                after_round(0),
            ));
        }
        if let Some(lag_ms) = facts.eureka_lag_ms.filter(|_| !facts.is_eureka_uncached) {
            let text = "the load balancers of Eureka clients may have cached the old list".to_owned();
            found.push((
                Blocker::new(Kind::Poller, Reason::Cached, "Eureka", text),
                after_round(lag_ms),
            ));
        }
        for caller in facts.caches.iter().flat_map(|caches| &caches.callers) {
            let Some(client) = &caller.client else { continue };
            if caller.is_new && !departures.may_have_returned(caller, client) {
                continue;
            }
            let ends_in = match caller.confirmed_ms_ago {
                Some(confirmed_ago) => cache_ms.saturating_sub(confirmed_ago),
                None => after_round(0),
            };
            found.push((cached_at(Kind::Subscriber, client), ends_in));
        }
    }
    let pollers = clients::pollers(members, times);
    for poller in pollers.into_iter().filter(|it| Library::of(&it.agent).may_cache_lists) {
        found.push((cached_at(Kind::Poller, poller), after_round(0)));
    }

    found.retain(|(_, ends_in)| *ends_in > 0);
    let with_end = |(mut blocker, ends_in): (Blocker, u64)| {
        blocker.ends_in_ms = Some(ends_in);
        blocker
    };
    found.into_iter().map(with_end).collect()
}

fn cached_at(kind: Kind, client: &DrainClient) -> Blocker {
    let text = format!("the load balancer of {} may have cached the old list", client.address);
    let mut blocker = Blocker::new(kind, Reason::Cached, &client.address, text);
    blocker.detail = clients::detail(client);
    blocker
}

/// Who has lost a connection while it had the old list.
///
/// A new subscriber counts only if it can be one of those, and has come back while the drain waited for it. Otherwise callers that start
/// all the time would never let a drain end.
struct Departures<'a> {
    /// For each program, when the wait for its return has begun.
    awaited_since: BTreeMap<(&'a str, &'a str, &'a str), u64>,
    /// How long that wait lasts.
    wait_ms: u64,
    /// When a member has last lost its records, and with them the names of its subscribers.
    lost_ago: Option<u64>,
}

impl<'a> Departures<'a> {
    fn of(members: &[(MemberId, &'a DrainFacts)], times: Times, cache_ms: u64) -> Self {
        let mut awaited_since = BTreeMap::new();
        let clients = members.iter().flat_map(|(_, facts)| &facts.clients);
        for left in clients.filter(|client| client.kind() == ClientKind::Left) {
            let since_ago = awaited_since.entry(clients::program(left)).or_insert(times.changed_ago);
            *since_ago = left.seen_ms_ago.min(*since_ago);
        }
        Self {
            awaited_since,
            wait_ms: RECONNECT.as_millis() as u64 + cache_ms,
            lost_ago: times.lost_ago,
        }
    }

    fn may_have_returned(&self, caller: &CachingCaller, client: &'a DrainClient) -> bool {
        // This also holds for a subscription before that moment: clients can be back before the members notice that they have left.
        let has_come_within = |ms: u64, since_ago: u64| since_ago <= caller.subscribed_ms_ago.saturating_add(ms);
        let awaited_since = self.awaited_since.get(&clients::program(client));
        let is_awaited = awaited_since.is_some_and(|since_ago| has_come_within(self.wait_ms, *since_ago));
        // The clients of a lost member are back after one round.
        let may_be_lost_client = self.lost_ago.is_some_and(|lost_ago| has_come_within(POLL_MS, lost_ago));
        is_awaited || may_be_lost_client
    }
}
