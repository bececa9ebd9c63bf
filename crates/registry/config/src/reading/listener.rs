//! [`Listener`] tells one client when its configurations change.
//!
//! A client that comes from another node can have a newer copy than this node. So a copy that differs is not reported at once, unless
//! this node has seen the client with it before the change. The listener is *held* until a read barrier succeeds. The history
//! cannot replace the barrier: a content that this node knows as old may be the newest again, after a rollback. For the same
//! reason, a copy that equals the node's content needs a barrier before its first change is reported.

use crate::state::listeners::{ClientCopy, ListenerInfo, Mailbox, State};
use crate::store::resource;
use crate::{Barrier, Client, Error, Store};
use muster_access::Context;
use muster_model::{ConfigKey, is_same_host};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// Most configurations of one listener, as in Nacos.
const PER_LISTENER_MAX: usize = 10_000;
/// How long a request waits for a read barrier. Clients give a request 3 s.
const BARRIER_WAIT: Duration = Duration::from_secs(1);

/// Tells one client which of its configurations have changed. When it is dropped, the client no longer listens.
pub struct Listener {
    id: u64,
    store: Store,
    mailbox: Arc<Mailbox>,
    keys: Mutex<HashSet<ConfigKey>>,
    /// The newest barrier that held configurations wait for, after their requests were answered.
    awaited: Mutex<Option<Barrier>>,
}

impl Store {
    /// Creates a listener that listens to nothing yet.
    pub fn listener(&self) -> Listener {
        Listener {
            id: self.listeners().next_id(),
            store: self.clone(),
            mailbox: Arc::default(),
            keys: Mutex::default(),
            awaited: Mutex::default(),
        }
    }

    /// Returns the clients of this node that listen to `key`, or to any configuration, and that have `address`, or any. It checks no
    /// permission, because other members ask for it.
    pub fn listening(&self, key: Option<&ConfigKey>, address: Option<&str>) -> Vec<ListenerInfo> {
        let wanted = |client: &Client| address.is_none_or(|address| is_same_host(&client.address, address));
        self.listeners().list(key, wanted, self.clock().now())
    }
}

impl Listener {
    /// Listens to configurations, which need not exist. With each comes the MD5 of the client's copy, or an empty text if it has
    /// none. Returns those whose version for `client` differs from the copy already, and is not older. It waits up to a second
    /// to find that out. What it finds out later comes from [`Listener::changed`].
    ///
    /// Configurations that the caller may not read are left out, so that one of them does not keep a client from all others.
    ///
    /// # Errors
    /// [`Error::Full`], and [`Error::Denied`] if the caller may read none of them.
    pub async fn listen_to<'c, C>(
        &self,
        context: &Context,
        client: &Arc<Client>,
        configs: &'c [C],
        parts: impl Fn(&C) -> (&ConfigKey, &str),
    ) -> Result<Vec<&'c C>, Error> {
        let (mut differing, mut denied, mut listens) = (Vec::new(), None, false);
        let mut doubts = PendingBarrier {
            listener: self,
            barrier: None,
        };
        let next_barrier = self.store.barriers().next_number();
        for config in configs {
            let (key, md5) = parts(config);
            if let Err(error) = self.store.check_read(context, resource(key)) {
                denied = Some(error);
                continue;
            }
            listens = true;
            let named = ClientCopy {
                key,
                client,
                md5,
                next_barrier,
                arrived: context.received,
            };
            match self.add(named, &mut doubts.barrier)? {
                State::Equal | State::Unconfirmed(_) => {}
                state => differing.push((config, state)),
            }
        }
        if let Some(barrier) = &mut doubts.barrier {
            // Boxed, because it is rare.
            let passed = Box::pin(self.wait_for(barrier)).await;
            differing.retain(|(config, state)| {
                let (key, _) = parts(config);
                *state == State::Told || self.release(key, passed)
            });
            doubts.barrier.take_if(|barrier| barrier.number <= passed);
        }
        match denied {
            Some(denied) if !listens => Err(denied),
            _ => Ok(differing.into_iter().map(|(config, _)| config).collect()),
        }
    }

    /// Requests `barrier` if the copy is the first one of its request that is in doubt.
    fn add(&self, named: ClientCopy<'_>, barrier: &mut Option<Barrier>) -> Result<State, Error> {
        let (store, key) = (&self.store, named.key);
        let mut keys = self.keys.lock();
        if keys.len() >= PER_LISTENER_MAX && !keys.contains(key) {
            let text = format!("a client can listen to {PER_LISTENER_MAX} configurations");
            return Err(Error::Full(text));
        }
        let (key, state) = store.listeners().add(
            self.id,
            named,
            &self.mailbox,
            store.limits().listened_max,
            || store.reference(key, store.read_current(key)),
            || barrier.get_or_insert_with(|| store.barrier()).number,
        )?;
        keys.insert(key);
        Ok(state)
    }

    /// Returns the result of [`Barrier::passed`], or 0 if it does not come in time.
    async fn wait_for(&self, barrier: &mut Barrier) -> u64 {
        if !self.store.persistent().has_leader() {
            return 0;
        }
        tokio::time::timeout(BARRIER_WAIT, barrier.passed()).await.unwrap_or(0)
    }

    fn release(&self, key: &ConfigKey, passed: u64) -> bool {
        let current = || self.store.reference(key, self.store.read_current(key));
        self.store.listeners().release(key, self.id, passed, current)
    }

    /// Lets [`Listener::changed`] wait for `barrier`. A newer barrier stands for all older ones.
    fn await_barrier(&self, barrier: Barrier) {
        let mut awaited = self.awaited.lock();
        if awaited.as_ref().is_none_or(|awaited| awaited.number < barrier.number) {
            *awaited = Some(barrier);
        }
    }

    /// Waits for `barrier`, and reports the held configurations that differ then.
    async fn release_after(&self, mut barrier: Barrier) {
        let passed = tokio::select! {
            biased;
            passed = barrier.passed() => passed,
            () = self.mailbox.woken() => return,
        };
        self.awaited.lock().take_if(|awaited| awaited.number <= passed);
        for key in self.keys.lock().iter() {
            if self.release(key, passed) {
                self.mailbox.put(key);
            }
        }
    }

    /// Notes that the client has read the content with this MD5. After a change, Python's client does not name its new copy for minutes.
    pub fn served(&self, key: &ConfigKey, md5: &str) {
        self.store.listeners().served(key, self.id, md5);
    }

    /// Whether the client listens to a configuration that has changed, and has neither read nor named the new content.
    pub fn is_behind(&self, key: &ConfigKey) -> bool {
        let current = || self.store.reference(key, self.store.read_current(key));
        self.store.listeners().is_behind(key, self.id, current)
    }

    /// Ends listening to a configuration.
    pub fn forget(&self, key: &ConfigKey) {
        if self.keys.lock().remove(key) {
            self.store.listeners().remove(key, self.id);
        }
    }

    /// Ends a long poll that has told its client of a change. The client counts as a listener until it polls again, or some seconds.
    pub fn leave(mut self) {
        let (now, listened_max) = (self.store.clock().now(), self.store.limits().listened_max);
        for key in self.keys.get_mut().drain() {
            self.store.listeners().leave(key, self.id, now, listened_max);
        }
    }

    /// Waits for a change. Returns each configuration that has changed since the last call once.
    pub async fn changed(&self) -> BTreeSet<ConfigKey> {
        loop {
            let changed = self.mailbox.take();
            if !changed.is_empty() {
                return changed;
            }
            if let Some(number) = self.mailbox.take_needed_barrier() {
                self.await_barrier(self.store.barriers().request_number(number));
            }
            let awaited = self.awaited.lock().clone();
            match awaited {
                Some(barrier) => Box::pin(self.release_after(barrier)).await,
                None => self.mailbox.woken().await,
            }
        }
    }

    /// Number of configurations that it listens to.
    pub fn len(&self) -> usize {
        self.keys.lock().len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The barrier that a request needs. If the request ends before it has succeeded, in any way, the listener goes on waiting for it.
struct PendingBarrier<'a> {
    listener: &'a Listener,
    barrier: Option<Barrier>,
}

impl Drop for PendingBarrier<'_> {
    fn drop(&mut self) {
        if let Some(barrier) = self.barrier.take() {
            self.listener.await_barrier(barrier);
            self.listener.mailbox.wake();
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        for key in self.keys.get_mut().drain() {
            self.store.listeners().remove(&key, self.id);
        }
    }
}
