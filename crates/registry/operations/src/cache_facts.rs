//! Tells since when the caching subscribers of this node have had a list without the drained instances. `drains/caches.rs` judges that.

use crate::caching_callers::{Audience, is_spring_cloud};
use crate::drain_times::{ANSWER, OUTAGE, POLL, RECONNECT};
use crate::operations::Operations;
use crate::proto::{CachingCaller, DrainCaches};
use crate::withdrawn_list::{WithdrawnList, ms_between};
use muster_model::{InstanceKey, ServiceKey};
use muster_naming::Context;
use muster_push::{SubscriptionStatus, Target};
use muster_wire::Library;
use prost::Message;
use std::time::{Duration, Instant};

/// About 4,000 callers. Together with the clients, it must fit into a response about subscribers.
const NEW_CALLERS_BYTES_MAX: usize = 512 << 10;

pub(crate) struct CacheFacts<'a> {
    pub(crate) operations: &'a Operations,
    pub(crate) service: &'a ServiceKey,
    pub(crate) addresses: &'a [InstanceKey],
    pub(crate) list: &'a WithdrawnList,
    pub(crate) audience: Audience,
}

/// What the cache of a subscriber means for the drain.
enum Cache {
    /// The subscriber blocks the drain anyway, or had stopped before it.
    Irrelevant,
    /// The subscriber has no connection, so the drain waits a fixed time.
    WithoutConnection,
    /// The subscriber has got the instances from this node, and has a list without them by this time.
    Old(Instant),
    /// The subscriber has come after the withdrawal, and has confirmed its first list by this time.
    New(Instant),
}

fn is_connected(status: &SubscriptionStatus) -> bool {
    matches!(status.key.target, Target::Connection { .. })
}

impl CacheFacts<'_> {
    pub(crate) fn gather(&self, subscribers: &[SubscriptionStatus], departed: &[SubscriptionStatus]) -> DrainCaches {
        let all_confirmed_at = self.all_confirmed_at(subscribers);
        let present = subscribers.iter().filter(|it| self.may_cache(it));
        let present = present.map(|it| (self.cache_of(it, all_confirmed_at), it));
        // Their registrations are gone. Taking them for Spring would slow Dubbo's drains whenever one of its callers restarts.
        let departed = departed
            .iter()
            .filter(|it| self.audience.may_cache(Library::of(&it.info.agent), || false));
        let departed = departed.map(|it| (self.cache_of_departed(it, all_confirmed_at), it));
        let caches = present.chain(departed);
        DrainCaches {
            callers: self.deciding_callers(caches),
            dubbo_delay_ms: self.dubbo_delay_ms(subscribers),
        }
    }

    fn may_cache(&self, status: &SubscriptionStatus) -> bool {
        let may_register_as_spring = || {
            // Nothing ties the registrations of a client without a connection to its subscriptions.
            let Target::Connection { id, .. } = status.key.target else {
                return true;
            };
            let context = Context::unrestricted(self.list.now, self.list.now);
            let published = self.operations.parts.naming.published_by(&context, id);
            let mut instances = published.iter().flat_map(|(_, instances)| instances);
            instances.any(|it| is_spring_cloud(it))
        };
        self.audience
            .may_cache(Library::of(&status.info.agent), may_register_as_spring)
    }

    /// Whether a connected subscriber has come when this node did not offer the instances.
    fn is_new(&self, status: &SubscriptionStatus) -> bool {
        // The answer to a subscription is read a moment before the subscription is recorded.
        self.list.withdrawal.is_none_or(|it| status.asked > it.at + ANSWER)
    }

    /// Since when each connected subscriber that is not new is known to have confirmed. `None` while one has not.
    fn all_confirmed_at(&self, subscribers: &[SubscriptionStatus]) -> Option<Instant> {
        let withdrawn = self.list.withdrawal?.at;
        let mut old = subscribers.iter().filter(|it| is_connected(it) && !self.is_new(it));
        if !old.all(|it| self.list.is_acked_by(it)) {
            return None;
        }
        // The subscribers were read after the list, so an ack can be later than the list's `now`.
        let now = self.operations.parts.clock.now();
        let times = &self.operations.confirmation_times;
        Some(times.note(self.service, self.addresses, withdrawn, now))
    }

    /// Each time in the result is the latest one at which the subscriber can have confirmed. None is after its last ack.
    fn cache_of(&self, status: &SubscriptionStatus, all_confirmed_at: Option<Instant>) -> Cache {
        if !is_connected(status) {
            let had_stopped = self.list.withdrawal.is_some_and(|it| status.last_seen + POLL < it.at);
            return if had_stopped {
                Cache::Irrelevant
            } else {
                Cache::WithoutConnection
            };
        }
        if !self.list.is_acked_by(status) {
            return Cache::Irrelevant;
        }
        // As for a client that polls, G13 assumes that a client has its list one round after it has asked.
        let first_list_at = status.last_seen.min(status.asked + POLL);
        if self.is_new(status) {
            return Cache::New(first_list_at);
        }
        match all_confirmed_at {
            None => Cache::Old(status.last_seen),
            Some(at) if status.asked < at => Cache::Old(status.last_seen.min(at)),
            // It has subscribed just after the withdrawal, so it was not among those that had all confirmed.
            Some(_) => Cache::Old(first_list_at),
        }
    }

    fn cache_of_departed(&self, status: &SubscriptionStatus, all_confirmed_at: Option<Instant>) -> Cache {
        let (Some(withdrawal), left_at) = (self.list.withdrawal, status.last_seen) else {
            return Cache::Irrelevant;
        };
        if self.list.is_acked_by(status) {
            return self.cache_of(status, all_confirmed_at);
        }
        if left_at + OUTAGE < withdrawal.at {
            return Cache::Irrelevant;
        }
        // It may be about to come back with the old list. If it takes longer, the drain still waits, and then sees its return.
        Cache::Old(left_at.max(withdrawal.at) + RECONNECT)
    }

    /// Returns the callers whose caches can expire last. Only the judge knows which new callers count, so it gets all of those.
    fn deciding_callers<'s>(
        &self,
        caches: impl Iterator<Item = (Cache, &'s SubscriptionStatus)>,
    ) -> Vec<CachingCaller> {
        let (mut without_connection, mut old, mut new) = (None, Vec::new(), Vec::new());
        for (cache, status) in caches {
            match cache {
                Cache::Irrelevant => {}
                // The fixed time is the same for all of them.
                Cache::WithoutConnection => without_connection = Some(status),
                Cache::Old(at) => old.push((at, status)),
                Cache::New(at) => new.push((at, status)),
            }
        }
        let mut callers: Vec<_> = new.iter().map(|(at, it)| self.caller(it, Some(*at), true)).collect();
        if callers.iter().map(Message::encoded_len).sum::<usize>() > NEW_CALLERS_BYTES_MAX {
            // Too many to name. Waiting for all of them is the safe side.
            callers.clear();
            old.append(&mut new);
        }
        let last_to_confirm = old.into_iter().max_by_key(|(at, it)| (*at, it.shown_address()));
        callers.extend(last_to_confirm.map(|(at, it)| self.caller(it, Some(at), false)));
        callers.extend(without_connection.map(|it| self.caller(it, None, false)));
        callers
    }

    fn caller(&self, status: &SubscriptionStatus, confirmed_at: Option<Instant>, is_new: bool) -> CachingCaller {
        CachingCaller {
            client: Some(self.list.client(status)),
            confirmed_ms_ago: confirmed_at.map(|at| self.list.ms_ago(at)),
            is_new,
            subscribed_ms_ago: self.list.ms_ago(status.asked),
        }
    }

    fn dubbo_delay_ms(&self, subscribers: &[SubscriptionStatus]) -> u64 {
        let Some(withdrawal) = self.list.withdrawal.filter(|_| !subscribers.is_empty()) else {
            return 0;
        };
        let quiet = Duration::from_millis(withdrawal.quiet_ms.into());
        ms_between(self.list.now, withdrawal.at + self.audience.dubbo_delay(quiet))
    }
}
