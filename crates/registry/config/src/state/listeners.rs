//! Remembers which clients of this node listen to which configurations.

use crate::content::current::Current;
use crate::metrics::CONFIG_LISTENED;
use crate::{Client, Error};
use muster_model::ConfigKey;
use parking_lot::Mutex;
use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// How long a client counts as a listener after its long poll has told it of a change. It reads the content and polls again.
const RETURNS_WITHIN: Duration = Duration::from_secs(5);

/// A client that listens to a configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListenerInfo {
    pub key: ConfigKey,
    pub client: Arc<Client>,
    /// MD5 of its copy, as it has last named or read it. Empty if it has none.
    pub md5: String,
    /// The time since its request to listen.
    pub age: Duration,
    /// The time since its long poll has ended, if it is between two polls.
    pub away_for: Option<Duration>,
}

/// All listeners of this node.
#[derive(Default)]
pub(crate) struct Listeners(Mutex<Registry>);

#[derive(Default)]
struct Registry {
    by_key: HashMap<ConfigKey, HashMap<u64, Subscription>>,
    /// Number of pairs of a listener and a configuration.
    listened: usize,
    last_id: u64,
    /// Clients between two long polls, with the MD5s of their copies. Without them, a change would seem to have reached all clients at
    /// the moment when it has reached none.
    away: HashMap<(ConfigKey, Arc<Client>), Copies>,
    /// The entries that were added to `away` since `swept`.
    left: usize,
    swept: Option<Instant>,
}

/// The MD5s of the copies that equal clients have, each with the time until which its client is expected back, and the start of its poll.
type Copies = Vec<(Box<str>, Instant, Instant)>;

/// A configuration that one listener listens to.
struct Subscription {
    client: Arc<Client>,
    /// MD5 of the client's copy, empty if it has none.
    md5: Box<str>,
    state: State,
    mailbox: Arc<Mailbox>,
    since: Instant,
}

/// What this node knows about the copy of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// It is the content that this node has.
    Equal,
    /// It equals the content of this node, but may come from a later rollback to that content. The first change holds the listener until
    /// the read barrier with this number has succeeded. So a long poll without a change costs no barrier.
    Unconfirmed(u64),
    /// The client was told of a change since it has last named its copy. It may have any copy that this node has served.
    Told,
    /// It may be newer. The client is told nothing until the read barrier with this number has succeeded.
    Held(u64),
}

/// What this node can say about a copy without a read barrier.
enum Verdict {
    Current,
    LooksCurrent,
    Outdated,
    InDoubt,
}

/// Judges the copy with this MD5. `before` is its state if the listener has named the same copy before, and `is_equal` says whether it is
/// the content that this node has.
///
/// Only a barrier ends a hold. A node that catches up can pass through a content that equals the copy, and then through one that was
/// rolled back.
fn judge(before: Option<State>, md5: &str, is_equal: bool) -> Verdict {
    match (before, is_equal) {
        (Some(State::Held(_)), _) => Verdict::InDoubt,
        (Some(State::Equal | State::Told), true) => Verdict::Current,
        // This node has had the copy, or has found it older.
        (Some(State::Equal | State::Told), false) => Verdict::Outdated,
        // The copy may be that of a rollback which this node has missed.
        (None | Some(State::Unconfirmed(_)), true) => Verdict::LooksCurrent,
        // An application that starts needs a content, also from a node without a leader.
        (None, false) if md5.is_empty() => Verdict::Outdated,
        (None | Some(State::Unconfirmed(_)), false) => Verdict::InDoubt,
    }
}

/// The copy that a client names in a request.
pub(crate) struct ClientCopy<'a> {
    pub(crate) key: &'a ConfigKey,
    pub(crate) client: &'a Arc<Client>,
    pub(crate) md5: &'a str,
    /// The number of the first read barrier that begins after the request has arrived.
    pub(crate) next_barrier: u64,
    pub(crate) arrived: Instant,
}

/// What a listener has not been told yet.
#[derive(Default)]
pub(crate) struct Mailbox {
    changed: Mutex<BTreeSet<ConfigKey>>,
    /// The number of the newest read barrier that a change has made necessary, until the listener requests it.
    needed_barrier: Mutex<Option<u64>>,
    filled: Notify,
}

impl Mailbox {
    pub(crate) fn put(&self, key: &ConfigKey) {
        self.changed.lock().insert(key.clone());
        self.wake();
    }

    pub(crate) fn take(&self) -> BTreeSet<ConfigKey> {
        std::mem::take(&mut *self.changed.lock())
    }

    fn need_barrier(&self, number: u64) {
        let mut needed = self.needed_barrier.lock();
        *needed = (*needed).max(Some(number));
        self.wake();
    }

    pub(crate) fn take_needed_barrier(&self) -> Option<u64> {
        self.needed_barrier.lock().take()
    }

    pub(crate) fn wake(&self) {
        self.filled.notify_one();
    }

    pub(crate) async fn woken(&self) {
        self.filled.notified().await;
    }
}

/// What listeners compare their copies with.
pub(crate) enum Reference {
    Versions(Current),
    /// The cluster has never had the configuration, so it announces no deletion. The cluster may have lost its data, and the clients
    /// would erase the last copies.
    Unknown,
}

impl Reference {
    /// Whether a client may keep its copy.
    fn accepts(&self, client: &Client, md5: &str) -> bool {
        match self {
            Self::Versions(current) => current.md5_of(client) == md5,
            Self::Unknown => true,
        }
    }
}

impl Subscription {
    fn has(&self, current: &Reference) -> bool {
        current.accepts(&self.client, &self.md5)
    }

    /// Tells the listener of a change, unless the client has this content already, or may have a newer one.
    fn compare(&mut self, key: &ConfigKey, current: &Reference) {
        match self.state {
            // Also if the content equals the copy: the copy may be from a later rollback to this content.
            State::Held(_) => {}
            State::Equal | State::Unconfirmed(_) if self.has(current) => {}
            State::Unconfirmed(barrier) => {
                self.state = State::Held(barrier);
                self.mailbox.need_barrier(barrier);
            }
            State::Equal | State::Told => {
                self.state = State::Told;
                self.mailbox.put(key);
            }
        }
    }
}

impl Listeners {
    /// Returns an id for a new listener.
    pub(crate) fn next_id(&self) -> u64 {
        let mut registry = self.0.lock();
        registry.last_id += 1;
        registry.last_id
    }

    /// Adds a configuration to a listener, or replaces its MD5. At most `listened_max` are accepted from all listeners. Returns
    /// the key, whose text all listeners share, and the state of the copy.
    ///
    /// `current` is called under the lock, so that no change is missed. `barrier` is called if the copy may be newer than that.
    pub(crate) fn add(
        &self,
        id: u64,
        named: ClientCopy<'_>,
        mailbox: &Arc<Mailbox>,
        listened_max: usize,
        current: impl FnOnce() -> Reference,
        barrier: impl FnOnce() -> u64,
    ) -> Result<(ConfigKey, State), Error> {
        let ClientCopy {
            key,
            client,
            md5,
            next_barrier,
            arrived,
        } = named;
        let mut registry = self.0.lock();
        let is_full = registry.listened >= listened_max;
        let key = registry.by_key.get_key_value(key).map_or(key, |(held, _)| held).clone();
        let before = registry.get_mut(&key, id);
        let is_new = before.is_none();
        let of_same_copy = before.filter(|before| *before.md5 == *md5).map(|before| before.state);
        if is_new {
            if is_full {
                return Err(Error::Full(format!(
                    "this node has reached its limit of {listened_max} configurations that clients listen to"
                )));
            }
            registry.returned(&key, client);
            registry.listened += 1;
            CONFIG_LISTENED.set(registry.listened as i64);
        }
        let is_equal = current().accepts(client, md5);
        let state = match judge(of_same_copy, md5, is_equal) {
            Verdict::Current => State::Equal,
            Verdict::LooksCurrent => State::Unconfirmed(next_barrier),
            Verdict::Outdated => State::Told,
            Verdict::InDoubt => State::Held(barrier()),
        };
        let listened = Subscription {
            client: Arc::clone(client),
            md5: md5.into(),
            state,
            mailbox: Arc::clone(mailbox),
            since: arrived,
        };
        registry.by_key.entry(key.clone()).or_default().insert(id, listened);
        Ok((key, state))
    }

    pub(crate) fn remove(&self, key: &ConfigKey, id: u64) {
        self.0.lock().remove(key, id);
    }

    /// Ends the hold of a listener if its barrier is not later than the one that has `passed`. Returns whether the caller must
    /// tell the client of a change.
    pub(crate) fn release(&self, key: &ConfigKey, id: u64, passed: u64, current: impl FnOnce() -> Reference) -> bool {
        if let Some(listened) = self.0.lock().get_mut(key, id)
            && let State::Held(barrier) | State::Unconfirmed(barrier) = listened.state
            && barrier <= passed
        {
            let differs = !listened.has(&current());
            listened.state = if differs { State::Told } else { State::Equal };
            return differs;
        }
        false
    }

    pub(crate) fn is_behind(&self, key: &ConfigKey, id: u64, current: impl FnOnce() -> Reference) -> bool {
        let mut registry = self.0.lock();
        let listened = registry.get_mut(key, id);
        listened.is_some_and(|listened| listened.state == State::Told && !listened.has(&current()))
    }

    /// Notes the copy that a client has read, if it was told of a change.
    pub(crate) fn served(&self, key: &ConfigKey, id: u64, md5: &str) {
        if let Some(listened) = self.0.lock().get_mut(key, id)
            && listened.state == State::Told
        {
            listened.md5 = md5.into();
        }
    }

    /// Removes a configuration from a listener whose client will listen to it again in a moment.
    pub(crate) fn leave(&self, key: ConfigKey, id: u64, now: Instant, listened_max: usize) {
        let mut registry = self.0.lock();
        if registry.swept.is_none_or(|swept| swept + RETURNS_WITHIN <= now) {
            registry.away.retain(|_, copies| {
                copies.retain(|(_, until, _)| *until > now);
                !copies.is_empty()
            });
            (registry.swept, registry.left) = (Some(now), 0);
        }
        if let Some(Subscription { client, md5, since, .. }) = registry.remove(&key, id)
            && registry.left < listened_max
        {
            registry.left += 1;
            let copies = registry.away.entry((key, client)).or_default();
            copies.push((md5, now + RETURNS_WITHIN, since));
        }
    }

    /// Tells the listeners of `key` who get another content now. `current` is called only if there are listeners.
    pub(crate) fn changed(&self, key: &ConfigKey, current: impl FnOnce() -> Reference) {
        if let Some(listened) = self.0.lock().by_key.get_mut(key) {
            let current = current();
            listened
                .values_mut()
                .for_each(|listened| listened.compare(key, &current));
        }
    }

    /// Returns the configurations that have listeners.
    pub(crate) fn keys(&self) -> Vec<ConfigKey> {
        self.0.lock().by_key.keys().cloned().collect()
    }

    /// Returns the listeners of `key`, or of all configurations, whose clients are `wanted`.
    pub(crate) fn list(
        &self,
        key: Option<&ConfigKey>,
        wanted: impl Fn(&Client) -> bool,
        now: Instant,
    ) -> Vec<ListenerInfo> {
        let registry = self.0.lock();
        let of_keys: Vec<_> = match key {
            Some(key) => registry.by_key.get_key_value(key).into_iter().collect(),
            None => registry.by_key.iter().collect(),
        };
        let present = of_keys.into_iter().flat_map(|(key, listened)| {
            listened
                .values()
                .map(move |one| (key, &one.client, &one.md5, one.since, None))
        });
        let away = registry
            .away
            .iter()
            .filter(|((held, _), _)| key.is_none_or(|key| key == held));
        let away = away.flat_map(|((key, client), copies)| {
            let expected = copies.iter().filter(move |(_, until, _)| *until > now);
            expected.map(move |(md5, until, since)| {
                (
                    key,
                    client,
                    md5,
                    *since,
                    Some(RETURNS_WITHIN.saturating_sub(*until - now)),
                )
            })
        });
        let found = present.chain(away).filter(|(_, client, ..)| wanted(client));
        let listening = found.map(|(key, client, md5, since, away_for)| ListenerInfo {
            age: now.saturating_duration_since(since),
            away_for,
            key: key.clone(),
            client: Arc::clone(client),
            md5: md5.to_string(),
        });
        listening.collect()
    }
}

impl Registry {
    fn get_mut(&mut self, key: &ConfigKey, id: u64) -> Option<&mut Subscription> {
        self.by_key.get_mut(key)?.get_mut(&id)
    }

    fn remove(&mut self, key: &ConfigKey, id: u64) -> Option<Subscription> {
        let Entry::Occupied(mut of_key) = self.by_key.entry(key.clone()) else {
            return None;
        };
        let listened = of_key.get_mut().remove(&id)?;
        if of_key.get().is_empty() {
            of_key.remove();
        }
        self.listened -= 1;
        CONFIG_LISTENED.set(self.listened as i64);
        Some(listened)
    }

    /// Forgets that a client was between two long polls.
    fn returned(&mut self, key: &ConfigKey, client: &Arc<Client>) {
        if !self.away.is_empty()
            && let Entry::Occupied(mut copies) = self.away.entry((key.clone(), Arc::clone(client)))
        {
            copies.get_mut().pop();
            if copies.get().is_empty() {
                copies.remove();
            }
        }
    }
}
