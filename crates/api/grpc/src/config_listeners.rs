//! Tells clients which of the configurations that they listen to have changed.
//!
//! Each listening connection has a task, which sends [`Notifications`]. They tell only that a configuration has changed. So changes are
//! merged while the queue of the stream is full, and nothing grows if a client is slow.

use crate::connection::Connection;
use crate::notifications::Notifications;
use crate::requests::ConnectionClosed;
use bytes::Bytes;
use muster_config::{Client, Error, Listener, Store};
use muster_model::{Caller, ConfigKey, ConnectionId, NamespaceId};
use muster_naming::{Context, Naming};
use muster_runtime::{TaskKind, Tasks};
use muster_wire::ListenedConfig;
use muster_wire::grpc::{CONFIG_CHANGE_NOTIFY_REQUEST, config_change_members};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::{Arc, Weak};
use tokio::sync::oneshot;

/// The listening connections of this node.
pub(crate) struct ConfigListeners {
    tasks: Tasks,
    sessions: Mutex<HashMap<ConnectionId, Running>>,
}

struct Running {
    session: Arc<Session>,
    /// Dropping it ends the task.
    task: oneshot::Sender<()>,
}

struct Session {
    listener: Listener,
    store: Store,
    naming: Naming,
    /// The context of the last request to listen. It tells whether the caller may still read what has changed.
    context: Mutex<Context>,
    /// How the client writes the default namespace: as `public` or as an empty text. It knows its configurations by that.
    public: Mutex<Box<str>>,
}

impl ConfigListeners {
    pub(crate) fn new(tasks: Tasks) -> Self {
        Self {
            tasks,
            sessions: Mutex::default(),
        }
    }

    /// Listens to configurations. Returns those that differ from the client's copies already.
    ///
    /// # Errors
    /// [`Error::Full`]. Then some of them may be listened to. [`Error::Denied`].
    pub(crate) async fn listen<'c>(
        &self,
        store: &Store,
        naming: &Naming,
        connection: &Arc<Connection>,
        context: &Context,
        client: Client,
        configs: &'c [ListenedConfig],
    ) -> Result<Vec<&'c ListenedConfig>, Error> {
        let session = self.session(store, naming, connection, context);
        if let Some(config) = configs
            .iter()
            .find(|config| config.key.namespace == NamespaceId::public())
        {
            *session.public.lock() = config.tenant.as_str().into();
        }
        session
            .listener
            .listen_to(context, &Arc::new(client), configs, |config| (&config.key, &config.md5))
            .await
    }

    /// Notes what a connection has read. `md5` is empty if there is no such configuration.
    pub(crate) fn served(&self, connection: ConnectionId, key: &ConfigKey, md5: &str) {
        if let Some(running) = self.sessions.lock().get(&connection) {
            running.session.listener.served(key, md5);
        }
    }

    /// Ends listening to configurations.
    pub(crate) fn forget(&self, connection: ConnectionId, configs: &[ListenedConfig]) {
        let mut sessions = self.sessions.lock();
        let Some(Running { session, .. }) = sessions.get(&connection) else {
            return;
        };
        configs.iter().for_each(|config| session.listener.forget(&config.key));
        if session.listener.is_empty() {
            sessions.remove(&connection);
        }
    }

    /// Lets the listener of a connection have the rights of a newer login of the same user. Clients compare all their configurations
    /// every few minutes, and so learn what has changed since the end of the earlier login.
    pub(crate) fn renew_login(&self, connection: ConnectionId, caller: &Arc<Caller>) {
        let sessions = self.sessions.lock();
        let Some(running) = sessions.get(&connection) else {
            return;
        };
        let mut context = running.session.context.lock();
        let listener = context.caller.principal.clone().with_any_token();
        if caller.principal.clone().with_any_token() == listener {
            context.caller = Arc::clone(caller);
        }
    }

    /// Ends all listening of a connection that has ended.
    pub(crate) fn ended(&self, connection: ConnectionId) {
        self.sessions.lock().remove(&connection);
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.sessions.lock().len()
    }

    /// Returns the session of a connection. Starts one if there is none, or if it ended with an earlier stream.
    fn session(&self, store: &Store, naming: &Naming, connection: &Arc<Connection>, context: &Context) -> Arc<Session> {
        let mut sessions = self.sessions.lock();
        if let Some(running) = sessions.get(&connection.id)
            && !running.task.is_closed()
        {
            *running.session.context.lock() = context.clone();
            return Arc::clone(&running.session);
        }
        let session = Arc::new(Session {
            listener: store.listener(),
            store: store.clone(),
            naming: naming.clone(),
            context: Mutex::new(context.clone()),
            public: Mutex::default(),
        });
        let (task, ended) = oneshot::channel();
        let (running, connection_of_task) = (Arc::clone(&session), Arc::downgrade(connection));
        self.tasks.spawn("config listener", TaskKind::Contained, async move {
            tokio::select! {
                _ = ended => {}
                Err(ConnectionClosed) = running.run(connection_of_task) => {}
            }
        });
        let running = Running {
            session: Arc::clone(&session),
            task,
        };
        sessions.insert(connection.id, running);
        session
    }
}

impl Session {
    async fn run(&self, connection: Weak<Connection>) -> Result<Infallible, ConnectionClosed> {
        let mut notifications = Notifications::new(connection, "config", CONFIG_CHANGE_NOTIFY_REQUEST);
        loop {
            tokio::select! {
                biased;
                () = notifications.due() => {
                    // An ack is not enough: Go's client loses the notifications that arrive while it compares another copy.
                    let again = |key: &ConfigKey, _is_acked| self.listener.is_behind(key).then(|| self.members(key))?;
                    notifications.repeat(again).await?;
                }
                changed = self.listener.changed() => {
                    self.naming.standing().until_pushing().await;
                    for key in changed {
                        if let Some(members) = self.members(&key) {
                            notifications.send(key, members).await?;
                        }
                    }
                }
            }
        }
    }

    /// Returns the notification of a change, unless the caller may not read the configuration any more.
    fn members(&self, key: &ConfigKey) -> Option<Bytes> {
        let context = self.context.lock().clone();
        let may_read = self.store.may_still_read(&context, key);
        may_read.then(|| config_change_members(key, &self.tenant(key)))
    }

    fn tenant(&self, key: &ConfigKey) -> Box<str> {
        if key.namespace == NamespaceId::public() {
            self.public.lock().clone()
        } else {
            key.namespace.as_str().into()
        }
    }
}
