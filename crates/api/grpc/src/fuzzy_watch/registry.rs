//! The fuzzy watches of all connections.

use super::Source;
use super::session::{Command, Session, Watch};
use crate::connection::Connection;
use muster_model::{Caller, ConfigKey, ConnectionId, ServiceKey};
use muster_naming::Context;
use muster_runtime::{Quota, SourceShare, TaskKind, Tasks};
use muster_wire::grpc::{FuzzyKey, FuzzyPattern};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use tokio::sync::mpsc;

/// Limit on the patterns of one connection. In Nacos it is the limit of a whole server.
const PATTERNS_MAX: usize = 20;
/// Limit on the patterns of all connections. With 500 services each they need 40 MiB.
const NODE_PATTERNS_MAX: usize = 1_000;
/// Limit on commands that wait for a session. Clients renew all their patterns at once.
const COMMANDS_MAX: usize = 2 * PATTERNS_MAX;
/// Limit on the memory for the services that clients say they know, until the difference is sent. A thousand patterns with 500
/// services each need half of it.
const RECEIVED_BYTES_MAX: usize = 128 << 20;
/// The memory for a name beside its text.
const NAME_BYTES: usize = 64;
const MODULES: [&str; 2] = [ServiceKey::MODULE, ConfigKey::MODULE];

/// The fuzzy watches of this node.
pub(crate) struct FuzzyWatches {
    tasks: Tasks,
    received_bytes: Arc<Quota>,
    /// By connection and [`FuzzyKey::MODULE`].
    watchers: Mutex<HashMap<(ConnectionId, &'static str), Watcher>>,
}

struct Watcher {
    commands: mpsc::Sender<Command>,
    patterns: HashSet<Box<str>>,
}

/// Why a watch cannot begin.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum WatchError {
    #[error("too many patterns: at most {PATTERNS_MAX} per connection and {NODE_PATTERNS_MAX} per node")]
    TooManyPatterns,
    #[error("earlier requests are still being processed")]
    Busy,
}

impl FuzzyWatches {
    pub(crate) fn new(tasks: Tasks, share: &SourceShare) -> Self {
        Self {
            tasks,
            received_bytes: Quota::new(RECEIVED_BYTES_MAX, share),
            watchers: Mutex::default(),
        }
    }

    /// Begins or renews a watch. `received` are the keys that the client already knows.
    ///
    /// # Errors
    /// [`WatchError`] if a limit is reached.
    pub(crate) fn watch<S: Source>(
        &self,
        source: &S,
        context: &Context,
        connection: &Arc<Connection>,
        pattern: FuzzyPattern,
        received: HashSet<String>,
        initializing: bool,
    ) -> Result<(), WatchError> {
        let bytes = received.iter().map(|name| name.len() + NAME_BYTES).sum();
        let permit = self.received_bytes.take(context.source, bytes);
        let permit = permit.map_err(|_| WatchError::Busy)?;
        let id = (connection.id, S::Key::MODULE);
        let mut watchers = self.watchers.lock();
        if watchers.get(&id).is_some_and(|watcher| watcher.commands.is_closed()) {
            // The session ended with an earlier stream of the connection.
            watchers.remove(&id);
        }
        let total: usize = watchers.values().map(|watcher| watcher.patterns.len()).sum();
        let watcher = watchers.get(&id);
        let is_known = watcher.is_some_and(|watcher| watcher.patterns.contains(pattern.as_str()));
        let of_connection = watcher.map_or(0, |watcher| watcher.patterns.len());
        if !is_known && (of_connection >= PATTERNS_MAX || total >= NODE_PATTERNS_MAX) {
            return Err(WatchError::TooManyPatterns);
        }
        let watcher = watchers.entry(id).or_insert_with(|| {
            let (commands, receiver) = mpsc::channel(COMMANDS_MAX);
            let session = Session::new(source, connection, context, receiver);
            self.tasks.spawn("fuzzy watch", TaskKind::Contained, session.run());
            Watcher {
                commands,
                patterns: HashSet::new(),
            }
        });
        let name = pattern.as_str().into();
        let watch = Watch {
            pattern,
            received,
            initializing,
            _permit: permit,
        };
        let command = Command::Watch(Box::new(context.clone()), watch);
        watcher.commands.try_send(command).map_err(|_| WatchError::Busy)?;
        watcher.patterns.insert(name);
        Ok(())
    }

    /// Ends a watch, if there is one.
    pub(crate) fn cancel(&self, connection: ConnectionId, module: &'static str, pattern: FuzzyPattern) {
        let id = (connection, module);
        let mut watchers = self.watchers.lock();
        let Some(watcher) = watchers.get_mut(&id) else {
            return;
        };
        if !watcher.patterns.remove(pattern.as_str()) {
            return;
        }
        if watcher.patterns.is_empty() || watcher.commands.try_send(Command::Cancel(pattern)).is_err() {
            // It was the last pattern; or the client sends requests without acknowledging anything, and can begin again.
            watchers.remove(&id);
        }
    }

    /// Lets the watches of a connection have the rights of a newer login of the same user.
    pub(crate) fn renew_login(&self, connection: ConnectionId, caller: &Arc<Caller>) {
        let watchers = self.watchers.lock();
        for watcher in MODULES.iter().filter_map(|module| watchers.get(&(connection, *module))) {
            // There is no room if the client acknowledges nothing. Then its next request to watch brings the login.
            let _ = watcher.commands.try_send(Command::Login(Arc::clone(caller)));
        }
    }

    /// Removes all watches of a connection that has ended.
    pub(crate) fn ended(&self, connection: ConnectionId) {
        let mut watchers = self.watchers.lock();
        for module in MODULES {
            watchers.remove(&(connection, module));
        }
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.watchers.lock().len()
    }
}
