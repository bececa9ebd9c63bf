//! [`Listener`] tells one client when its configurations change.

use crate::listeners::{Listening, Mailbox};
use crate::store::resource;
use crate::{Client, Error, Store};
use muster_model::ConfigKey;
use muster_naming::Context;
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

/// Most configurations of one listener, as in Nacos.
const PER_LISTENER_MAX: usize = 10_000;

/// Tells one client which of its configurations have changed. When it is dropped, the client no longer listens.
pub struct Listener {
    id: u64,
    store: Store,
    mailbox: Arc<Mailbox>,
    keys: Mutex<HashSet<ConfigKey>>,
}

impl Store {
    /// Creates a listener that listens to nothing yet.
    pub fn listener(&self) -> Listener {
        Listener {
            id: self.listeners().next_id(),
            store: self.clone(),
            mailbox: Arc::default(),
            keys: Mutex::default(),
        }
    }

    /// Returns the clients of this node that listen to `key`, or to any configuration, and that have `address`, or any. It checks no
    /// permission, because other members ask for it.
    pub fn listening(&self, key: Option<&ConfigKey>, address: Option<&str>) -> Vec<Listening> {
        let wanted = |client: &Client| address.is_none_or(|address| client.address == address);
        self.listeners().list(key, wanted, self.clock().now())
    }
}

impl Listener {
    /// Listens to configurations, which need not exist. With each comes the MD5 of the client's copy, or an empty text if it has
    /// none. Returns those whose version for `client` differs from the copy already.
    ///
    /// Configurations that the caller may not read are left out, so that one of them does not keep a client from all others.
    ///
    /// # Errors
    /// [`Error::Full`], and [`Error::Denied`] if the caller may read none of them.
    pub fn listen_to<'c, C>(
        &self,
        context: &Context,
        client: &Arc<Client>,
        configs: &'c [C],
        parts: impl Fn(&C) -> (&ConfigKey, &str),
    ) -> Result<Vec<&'c C>, Error> {
        let (mut differing, mut denied, mut listens) = (Vec::new(), None, false);
        for config in configs {
            let (key, md5) = parts(config);
            if let Err(error) = self.store.check_read(context, resource(key)) {
                denied = Some(error);
                continue;
            }
            listens = true;
            if self.listen(key, client, md5)? {
                differing.push(config);
            }
        }
        match denied {
            Some(denied) if !listens => Err(denied),
            _ => Ok(differing),
        }
    }

    fn listen(&self, key: &ConfigKey, client: &Arc<Client>, md5: &str) -> Result<bool, Error> {
        self.add(key, client, md5)?;
        // Read after the listener was added, so that no change is missed.
        let differs = self.store.read_current(key).md5_of(client) != md5;
        if differs {
            self.store.listeners().told(key, self.id);
        }
        Ok(differs)
    }

    fn add(&self, key: &ConfigKey, client: &Arc<Client>, md5: &str) -> Result<(), Error> {
        let mut keys = self.keys.lock();
        if keys.len() >= PER_LISTENER_MAX && !keys.contains(key) {
            let text = format!("a client can listen to {PER_LISTENER_MAX} configurations");
            return Err(Error::Full(text));
        }
        let listened_max = self.store.limits().listened_max;
        let listeners = self.store.listeners();
        keys.insert(listeners.add(self.id, key, client, md5, &self.mailbox, listened_max)?);
        Ok(())
    }

    /// Notes that the client has read the content with this MD5. After a change, Python's client does not name its new copy for minutes.
    pub fn served(&self, key: &ConfigKey, md5: &str) {
        self.store.listeners().served(key, self.id, md5);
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
        self.mailbox.take().await
    }

    /// Number of configurations that it listens to.
    pub fn len(&self) -> usize {
        self.keys.lock().len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        for key in self.keys.get_mut().drain() {
            self.store.listeners().remove(&key, self.id);
        }
    }
}
