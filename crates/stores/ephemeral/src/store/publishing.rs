//! Publishes and unpublishes the instances of client connections.

use super::capacity::{Reservation, bulk, bulk_of_all, room_for};
use super::delayed_releases::{DelayedRelease, Departure};
use super::record::{Body, InstanceState, Release, Removal, key_hash};
use super::succession::published_over;
use super::{Applied, Store};
use crate::error::Error;
use crate::time::{MonotonicMs, ms};
use muster_model::{ConnectionId, Instance, InstanceKey, ServiceKey};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What happens to an instance when its connection no longer publishes it.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Unpublish {
    /// The client deregistered it. As `Release`, but the edits of operators do not pass to a later registration, and another
    /// connection keeps it listed only if its client [answers](super::replicas).
    Deregister,
    /// The connection has ended. The instance is removed unless somebody else publishes it or sends beats for it.
    Release,
    /// As `Release`, but at this time, and only if its client has not registered it again. See [`moves`](super::moves).
    ReleaseAt(MonotonicMs),
    /// It stays listed until its lease ends, because its client is probably connecting to another node.
    LetExpire,
    /// As `LetExpire`, but its client does not answer, so it is marked unhealthy.
    Suspect,
    /// The connection took it over with a list that was then refused. It gets its previous state back.
    Restore(InstanceState),
}

impl Unpublish {
    /// `None` if the instance stays listed.
    fn departure(&self) -> Option<Departure> {
        match self {
            Self::Deregister => Some(Departure::Deregistered),
            Self::Release | Self::ReleaseAt(_) => Some(Departure::ConnectionEnded),
            Self::LetExpire | Self::Suspect | Self::Restore(_) => None,
        }
    }
}

/// The instances of an ended connection that are still to be unpublished.
pub(crate) struct Remaining {
    connection: ConnectionId,
    lists: Vec<(ServiceKey, Vec<Arc<Instance>>)>,
    /// The client had come from another connection.
    pub(crate) has_moved: bool,
}

impl Remaining {
    pub(crate) fn is_empty(&self) -> bool {
        self.lists.is_empty()
    }

    pub(crate) fn services(&self) -> impl Iterator<Item = &ServiceKey> {
        self.lists.iter().map(|(service, _)| service)
    }
}

impl Store {
    /// Replaces everything that the connection publishes under the service. If an address occurs twice, the last one is
    /// used. On an error, the connection publishes what it published before.
    pub(crate) fn publish(
        &self,
        connection: ConnectionId,
        service: &ServiceKey,
        instances: Vec<Instance>,
        now: MonotonicMs,
    ) -> (Vec<Applied>, Result<(), Error>) {
        let Some(publisher) = self.publications.publisher_lock(connection) else {
            return (Vec::new(), Err(Error::ConnectionEnded { connection }));
        };
        let _publisher = publisher.lock();
        if self.publications.has_ended(connection) {
            return (Vec::new(), Err(Error::ConnectionEnded { connection }));
        }
        let wanted: BTreeMap<InstanceKey, Instance> = instances
            .into_iter()
            .map(|instance| (instance.key.clone(), instance))
            .collect();
        let service = &self.listings.shared_key(service);
        let published = self.publications.published(connection, service);
        let is_first_list = published.is_none();
        let before: BTreeSet<InstanceKey> = published
            .iter()
            .flatten()
            .map(|instance| instance.key.clone())
            .collect();
        let more_bulk =
            (wanted.values().map(bulk).sum::<usize>()).saturating_sub(bulk_of_all(published.iter().flatten()));
        let more = wanted.keys().filter(|key| !before.contains(*key)).count() + more_bulk;
        let Some(reserved) = self.reserve(connection, service, wanted.values()) else {
            return (Vec::new(), Err(self.full()));
        };
        if !self.publications.open_list(connection, service, more) {
            return (Vec::new(), Err(self.full()));
        }
        let (mut applied, mut kept, mut previous) = (Vec::new(), BTreeSet::new(), BTreeMap::new());
        let mut result = Ok(());
        for (key, instance) in wanted {
            if !before.contains(&key) {
                previous.insert(key.clone(), self.listed_state(service, &key));
            }
            kept.insert(key);
            match self.write(service, instance, Some(connection), Some(&reserved), now) {
                Ok(change) => applied.extend(change),
                Err(error) => {
                    result = Err(error);
                    break;
                }
            }
        }
        if result.is_ok() {
            let left_out: BTreeSet<InstanceKey> = before.difference(&kept).cloned().collect();
            applied.extend(self.unpublish_all(connection, service, &left_out, |_| Unpublish::Deregister, now));
        } else {
            let added = previous.keys().cloned().collect();
            let undo = |key: &InstanceKey| match previous.get(key) {
                Some(Some(state)) => Unpublish::Restore(state.clone()),
                _ => Unpublish::Release,
            };
            applied.extend(self.unpublish_all(connection, service, &added, undo, now));
            if is_first_list {
                self.publications.take_list(connection, service);
            }
        }
        (applied, result)
    }

    /// Deregisters everything that the connection publishes under the service.
    ///
    /// If it publishes nothing there, removes the instance `named`, provided that its lease is a connection, but not
    /// one to this node. It is usually the client's own instance, published over an earlier connection to another node.
    pub(crate) fn withdraw(
        &self,
        connection: ConnectionId,
        service: &ServiceKey,
        named: &InstanceKey,
        now: MonotonicMs,
    ) -> Vec<Applied> {
        if let Some(publisher) = self.publications.existing_publisher_lock(connection) {
            let _publisher = publisher.lock();
            if let Some(instances) = self.publications.take_list(connection, service) {
                let withdrawn = instances.iter().rev();
                return withdrawn
                    .filter_map(|instance| {
                        self.unpublish(connection, service, &instance.key, &Unpublish::Deregister, now)
                    })
                    .collect();
            }
        }
        self.release_orphan(service, named, now).into_iter().collect()
    }

    /// Ends the publishing of a connection that has ended. The caller passes the result to [`Store::unpublish_some`].
    pub(crate) fn end(&self, connection: ConnectionId) -> Remaining {
        let publisher = self.publications.mark_ended(connection);
        self.take_all(connection, publisher)
    }

    /// As [`Store::end`], for a connection that stays open and may publish again.
    pub(crate) fn leave(&self, connection: ConnectionId) -> Remaining {
        let publisher = self.publications.existing_publisher_lock(connection);
        self.take_all(connection, publisher)
    }

    fn take_all(&self, connection: ConnectionId, publisher: Option<Arc<Mutex<()>>>) -> Remaining {
        // Without a publisher there was nothing to take. An open connection may be publishing its first list now.
        let (has_moved, lists) = publisher.map_or_else(Default::default, |publisher| {
            let _publisher = publisher.lock();
            let has_moved = self.publications.has_moved(connection);
            (has_moved, self.publications.take_all(connection))
        });
        Remaining {
            connection,
            lists,
            has_moved,
        }
    }

    /// Unpublishes up to `count` of the remaining instances.
    pub(crate) fn unpublish_some(
        &self,
        remaining: &mut Remaining,
        how: &Unpublish,
        count: usize,
        now: MonotonicMs,
    ) -> Vec<Applied> {
        let mut applied = Vec::new();
        for _ in 0..count {
            let Some((service, instances)) = remaining.lists.last_mut() else {
                break;
            };
            // From the end: this moves no other instance in the sorted lists.
            match instances.pop() {
                Some(instance) => {
                    applied.extend(self.unpublish(remaining.connection, service, &instance.key, how, now));
                }
                None => drop(remaining.lists.pop()),
            }
        }
        applied
    }

    /// Reserves capacity for the instances that a list adds, and for metadata that becomes longer.
    fn reserve<'a>(
        &self,
        connection: ConnectionId,
        service: &ServiceKey,
        list: impl Iterator<Item = &'a Instance>,
    ) -> Option<Reservation<'_>> {
        let needed = |instance: &Instance| {
            let Some(record) = self.record(key_hash(service, &instance.key)) else {
                return room_for(None, instance);
            };
            let state = record.state();
            let kept = self.with_kept_edits(instance, Some(connection), &record, &state);
            room_for(state.listed(), kept.as_ref().unwrap_or(instance))
        };
        self.capacity.reserve(list.map(needed).sum())
    }

    fn listed_state(&self, service: &ServiceKey, key: &InstanceKey) -> Option<InstanceState> {
        let record = self.record(key_hash(service, key));
        let state = record.filter(|record| record.is(service, key))?.state();
        (!state.is_tombstone()).then_some(state)
    }

    fn unpublish_all(
        &self,
        connection: ConnectionId,
        service: &ServiceKey,
        keys: &BTreeSet<InstanceKey>,
        how: impl Fn(&InstanceKey) -> Unpublish,
        now: MonotonicMs,
    ) -> Vec<Applied> {
        self.publications.remove(connection, service, keys);
        let unpublished = keys.iter().rev();
        unpublished
            .filter_map(|key| self.unpublish(connection, service, key, &how(key), now))
            .collect()
    }

    /// Applies the rules of [`connection_leases`](super::connection_leases) to an instance that the connection no
    /// longer publishes.
    fn unpublish(
        &self,
        connection: ConnectionId,
        service: &ServiceKey,
        key: &InstanceKey,
        how: &Unpublish,
        now: MonotonicMs,
    ) -> Option<Applied> {
        let hash = key_hash(service, key);
        let mut leaf = self.leaf(hash);
        let record = self.record(hash).filter(|record| record.is(service, key))?;
        // The connection has left and published the instance again in the meantime.
        if self.publications.instance(connection, service, key).is_some() {
            return None;
        }
        if record.lease.connection() != Some(connection) {
            self.publications.remove_earlier(hash, connection);
            return None;
        }
        let state = record.state();
        let listed = state.listed().filter(|_| state.held_by == self.here());
        leaf.watch(&record);
        record.lease.set_connection(self.publications.pop_earlier(hash));
        if listed.is_some() && *how == Unpublish::Deregister {
            self.park_in_doubted(&record);
        }
        if let Some(successor) = record.lease.connection() {
            let listed = listed?;
            record.lease.beat(now);
            let published = self.publications.instance(successor, service, key)?;
            let next = published_over(published, &state);
            let differs = next != *listed;
            return differs.then(|| {
                let state = self.continued(&state, Body::Listed(next), self.here());
                self.replace(&mut leaf, &record, state)
            });
        }
        let client_beat = self.publications.take_client_beat(hash);
        let listed = listed?;
        if let Some(departure) = how.departure()
            && !sends_beats(client_beat, listed, now)
            && let Some(handed_over) = self.hand_over(&mut leaf, &record, departure, now)
        {
            return Some(handed_over);
        }
        let next = match how {
            Unpublish::Restore(previous) => self.continued(&state, previous.body.clone(), previous.held_by),
            Unpublish::Suspect if listed.healthy && !sends_beats(client_beat, listed, now) => {
                record.lease.beat(now);
                let mut instance = (**listed).clone();
                instance.healthy = false;
                InstanceState {
                    timed_out: true,
                    ..self.continued(&state, Body::Listed(Arc::new(instance)), self.here())
                }
            }
            Unpublish::LetExpire | Unpublish::Suspect => {
                record.lease.beat(now);
                return None;
            }
            // From now on the client's beats renew the lease.
            Unpublish::Deregister | Unpublish::Release | Unpublish::ReleaseAt(_)
                if sends_beats(client_beat, listed, now) =>
            {
                self.continued(&state, Body::Listed(listed.clone()), None)
            }
            Unpublish::ReleaseAt(due) => {
                record.lease.beat(now);
                let release = DelayedRelease {
                    registration: state.version,
                    due: *due,
                    departure: Departure::ConnectionEnded,
                };
                self.delayed_releases.add(hash, release);
                return None;
            }
            Unpublish::Release => return Some(self.release(&mut leaf, record, Release::of(&state), now)),
            Unpublish::Deregister => {
                record.lease.reset_to(now);
                let (registration, edited) = (self.next_version(), state.edited().cloned());
                let withdrawal = Removal::Released(Box::new(Release { registration, edited }));
                InstanceState::new(registration, Body::Tombstone(withdrawal), None)
            }
        };
        Some(self.replace(&mut leaf, &record, next))
    }

    fn release_orphan(&self, service: &ServiceKey, key: &InstanceKey, now: MonotonicMs) -> Option<Applied> {
        let hash = key_hash(service, key);
        let mut leaf = self.leaf(hash);
        let record = self.record(hash).filter(|record| record.is(service, key))?;
        let is_orphan = record.is_listed() && record.held_by().is_some() && record.lease.connection().is_none();
        // The client asks for it, so nothing of the registration stays.
        let release = Release {
            registration: record.version(),
            edited: None,
        };
        is_orphan.then(|| self.release(&mut leaf, record.clone(), release, now))
    }
}

/// Whether a client sends beats for an instance that a connection publishes. `last` is the time of the last one.
pub(super) fn sends_beats(last: Option<MonotonicMs>, listed: &Instance, now: MonotonicMs) -> bool {
    last.is_some_and(|at| now.since_ms(at) <= ms(listed.timings().timeout))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::cluster::{instance, key, service};
    use muster_model::MemberId;
    use muster_runtime::{Clock, HybridClock};
    use std::time::Duration;

    const NOW: MonotonicMs = MonotonicMs(1 << 40);

    fn end(store: &Store, connection: ConnectionId) {
        let mut remaining = store.end(connection);
        while !remaining.is_empty() {
            store.unpublish_some(&mut remaining, &Unpublish::Release, 2, NOW);
        }
    }

    /// All threads take the locks in the same order, so this ends. The publications stay consistent with the records.
    #[test]
    fn threads_that_publish_withdraw_and_end_the_same_keys_leave_nothing_behind() {
        let hybrid = HybridClock::new(Clock::system());
        let store = Store::new(MemberId(1), hybrid, 1_000, Duration::from_secs(600));
        let s = service("a");
        std::thread::scope(|threads| {
            for nth in 0..4u64 {
                let (store, s) = (&store, &s);
                threads.spawn(move || {
                    for round in 0..500u64 {
                        // Two threads share each connection's number.
                        let connection = ConnectionId(round * 2 + nth % 2);
                        let port = (round % 3) as u16;
                        let list = vec![instance(port), instance(port + 1)];
                        let _ = store.publish(connection, s, list, NOW);
                        let _ = store.publish(connection, s, vec![instance(port + 1)], NOW);
                        match nth {
                            0 => drop(store.withdraw(connection, s, &key(port), NOW)),
                            1 => drop(store.deregister(s, &key(port), NOW)),
                            _ => end(store, connection),
                        }
                    }
                });
            }
        });
        for number in 0..1_000 {
            end(&store, ConnectionId(number));
        }
        assert!(store.publications.is_empty());
        assert!(store.instances(&s).is_empty());
    }

    #[test]
    fn an_instance_that_a_refused_list_took_over_gets_its_previous_state_back() {
        let hybrid = HybridClock::new(Clock::system());
        let store = Store::new(MemberId(1), hybrid, 1_000, Duration::from_secs(600));
        let (s, mine) = (service("a"), ConnectionId(1));
        let mut heavy = instance(1);
        heavy.weight = muster_model::Weight::new(9.0).unwrap();
        store.register(&s, heavy.clone(), NOW).unwrap();
        let previous = store.listed_state(&s, &key(1)).unwrap();
        store.publish(mine, &s, vec![instance(1)], NOW).1.unwrap();
        let undo = |_: &InstanceKey| Unpublish::Restore(previous.clone());
        assert_eq!(store.unpublish_all(mine, &s, &[key(1)].into(), undo, NOW).len(), 1);
        let now = store.listed_state(&s, &key(1)).unwrap();
        assert_eq!((now.listed(), now.held_by), (Some(&Arc::new(heavy)), None));
        end(&store, mine);
        assert_eq!(store.instances(&s).len(), 1);
    }

    /// Otherwise the rest of that list would stay listed for ever, because no connection would end it.
    #[test]
    fn a_connection_that_leaves_takes_nothing_of_a_first_list_that_began_meanwhile() {
        let hybrid = HybridClock::new(Clock::system());
        let store = Store::new(MemberId(1), hybrid, 1_000, Duration::from_secs(600));
        let (s, mine) = (service("a"), ConnectionId(1));
        let publisher = store.publications.existing_publisher_lock(mine);
        store.publish(mine, &s, vec![instance(1)], NOW).1.unwrap();
        assert!(store.take_all(mine, publisher).is_empty());
        end(&store, mine);
        assert!(store.instances(&s).is_empty());
    }

    /// The lists that a connection takes with it are processed in slices, and it may publish in between.
    #[test]
    fn an_instance_that_is_published_again_while_its_connection_leaves_outlives_a_newer_connection() {
        let hybrid = HybridClock::new(Clock::system());
        let store = Store::new(MemberId(1), hybrid, 1_000, Duration::from_secs(600));
        let (s, mine, newer) = (service("a"), ConnectionId(1), ConnectionId(2));
        store.publish(mine, &s, vec![instance(1)], NOW).1.unwrap();
        let mut left = store.leave(mine);
        for connection in [mine, newer] {
            store.publish(connection, &s, vec![instance(1)], NOW).1.unwrap();
        }
        store.unpublish_some(&mut left, &Unpublish::Release, 2, NOW);
        end(&store, newer);
        assert_eq!(store.instances(&s).len(), 1);
    }

    /// One thread publishes the first list of a connection, another thread ends the connection.
    #[test]
    fn a_first_list_that_races_with_the_end_of_its_connection_leaves_nothing_behind() {
        let hybrid = HybridClock::new(Clock::system());
        let store = Store::new(MemberId(1), hybrid, 1_000, Duration::from_secs(600));
        let s = service("a");
        let gate = std::sync::Barrier::new(2);
        let rounds = 20_000u64;
        std::thread::scope(|threads| {
            threads.spawn(|| {
                for round in 0..rounds {
                    gate.wait();
                    let _ = store.publish(
                        ConnectionId(round),
                        &s,
                        vec![instance(1), instance(2), instance(3)],
                        NOW,
                    );
                    gate.wait();
                }
            });
            for round in 0..rounds {
                gate.wait();
                for _ in 0..round % 300 {
                    std::hint::spin_loop();
                }
                end(&store, ConnectionId(round));
                gate.wait();
            }
        });
        assert!(store.instances(&s).is_empty(), "left: {:?}", store.instances(&s).len());
        assert!(store.publications.is_empty());
    }
}
