//! The task of a connection with fuzzy watches. It tells the client which matching keys appear and disappear.

use super::Source;
use super::state::{Sync, WatchState};
use crate::connection::Connection;
use crate::notifications::Notifications;
use crate::requests::{ConnectionClosed, request};
use muster_config::Barrier;
use muster_model::{Caller, Principal};
use muster_naming::{Context, RightsChanges};
use muster_runtime::Permit;
use muster_wire::grpc::{FuzzyKey, FuzzyPattern, fuzzy_sync_members};
use std::collections::{HashSet, VecDeque};
use std::sync::{Arc, Weak};
use tokio::sync::mpsc;

/// A request to begin or renew a watch.
pub(super) struct Watch {
    pub(super) pattern: FuzzyPattern,
    /// Keys that the client already knows.
    pub(super) received: HashSet<String>,
    pub(super) initializing: bool,
    /// For the memory of `received`.
    pub(super) _permit: Permit,
}

impl Watch {
    /// Whether the client has been told other keys than these before.
    fn contradicts(&self, keys: &[impl FuzzyKey]) -> bool {
        let starts = self.initializing && self.received.is_empty();
        let is_known = |key| self.received.contains(&FuzzyKey::fuzzy_key(key));
        !starts && (keys.len() != self.received.len() || !keys.iter().all(is_known))
    }
}

pub(super) enum Command {
    /// From now on the whole session has the rights of this request.
    Watch(Box<Context>, Watch),
    Cancel(FuzzyPattern),
    /// The client has a newer login.
    Login(Arc<Caller>),
}

/// Ends when its commands end, with the connection, or with the node.
pub(super) struct Session<S: Source> {
    source: S,
    /// Weak, so that the session does not keep the connection alive.
    connection: Weak<Connection>,
    context: Context,
    /// Who watches, with any login. `context` forgets it when the login is revoked.
    watcher: Principal,
    rights: RightsChanges,
    state: WatchState<S::Key>,
    /// Watches whose clients may know more than this node, oldest first. At most one for each pattern.
    held: VecDeque<(Barrier, Watch)>,
    changes: Notifications<S::Key>,
    events: S::Events,
    commands: mpsc::Receiver<Command>,
}

impl<S: Source> Session<S> {
    pub(super) fn new(
        source: &S,
        connection: &Arc<Connection>,
        context: &Context,
        commands: mpsc::Receiver<Command>,
    ) -> Self {
        Self {
            source: source.clone(),
            connection: Arc::downgrade(connection),
            context: context.clone(),
            watcher: context.caller.principal.clone().with_any_token(),
            rights: source.naming().rights_changes(),
            state: WatchState::new(),
            held: VecDeque::new(),
            changes: Notifications::new(Arc::downgrade(connection), S::Key::MODULE, S::Key::CHANGE_REQUEST),
            // Created before the keys are listed, so that no event is missed.
            events: source.events(),
            commands,
        }
    }

    pub(super) async fn run(mut self) {
        while self.step().await.is_ok() {}
    }

    async fn step(&mut self) -> Result<(), ConnectionClosed> {
        tokio::select! {
            biased;
            command = self.commands.recv() => self.execute(command.ok_or(ConnectionClosed)?).await,
            Some(watch) = released(&mut self.held) => {
                self.source.naming().renew_rights(&mut self.context);
                let keys = self.matching(&watch.pattern);
                self.begin(watch, keys).await
            }
            () = self.changes.due() => {
                let state = &self.state;
                let again = |key: &S::Key, is_acked: bool| {
                    state.told(key).filter(|_| !is_acked).map(|exists| key.change_members(exists))
                };
                self.changes.repeat(again).await
            }
            event = S::next(&mut self.events) => match event.ok_or(ConnectionClosed)? {
                Ok((key, exists)) => self.send_change(&key, exists).await,
                // Events were dropped.
                Err(_lagged) => self.resync().await,
            },
            () = self.rights.next() => {
                self.source.naming().renew_rights(&mut self.context);
                self.resync().await
            }
        }
    }

    /// Compares all keys with what the client knows, and sends the difference. To the client, a key that it may not
    /// read any more is a deleted one.
    async fn resync(&mut self) -> Result<(), ConnectionClosed> {
        self.until_current().await;
        let (source, context) = (&self.source, &self.context);
        let matching = |pattern: &FuzzyPattern| source.matching(context, pattern).unwrap_or_default();
        for sync in self.state.resync(matching) {
            self.send_sync(sync).await?;
        }
        Ok(())
    }

    async fn execute(&mut self, command: Command) -> Result<(), ConnectionClosed> {
        match command {
            Command::Cancel(pattern) => {
                self.held.retain(|(_, held)| held.pattern != pattern);
                self.state.cancel(&pattern);
                Ok(())
            }
            Command::Login(caller) if caller.principal.clone().with_any_token() == self.watcher => {
                self.context.caller = caller;
                // The login may have ended while this command waited for acks of the client.
                self.source.naming().renew_rights(&mut self.context);
                self.resync().await
            }
            Command::Login(_) => Ok(()),
            Command::Watch(context, watch) => {
                self.context = *context;
                self.watcher = self.context.caller.principal.clone().with_any_token();
                // As above: the request was checked before it waited.
                self.source.naming().renew_rights(&mut self.context);
                // The handler has searched before, but this session has ignored the events of the pattern until now.
                let keys = self.matching(&watch.pattern);
                self.held.retain(|(_, held)| held.pattern != watch.pattern);
                if watch.contradicts(&keys)
                    && let Some(barrier) = self.source.barrier()
                {
                    self.state.cancel(&watch.pattern);
                    self.held.push_back((barrier, watch));
                    return Ok(());
                }
                self.begin(watch, keys).await
            }
        }
    }

    /// Waits while the node is behind, because the rights of the watcher may have ended.
    async fn until_current(&mut self) {
        let naming = self.source.naming();
        if !naming.conduct().pushes {
            naming.standing().until_pushing().await;
            naming.renew_rights(&mut self.context);
        }
    }

    fn matching(&self, pattern: &FuzzyPattern) -> Vec<S::Key> {
        self.source.matching(&self.context, pattern).unwrap_or_default()
    }

    async fn begin(&mut self, mut watch: Watch, keys: Vec<S::Key>) -> Result<(), ConnectionClosed> {
        let (source, context) = (&self.source, &self.context);
        watch.received.retain(|key| !source.has_never_had(context, key));
        let sync = self
            .state
            .watch(&watch.pattern, watch.received, watch.initializing, keys.into_iter());
        self.send_sync(sync).await
    }

    async fn send_sync(&self, sync: Sync) -> Result<(), ConnectionClosed> {
        for batch in sync.batches {
            let members = fuzzy_sync_members::<S::Key>(&sync.pattern, batch.sync, &batch.contexts, batch.number);
            if !request(&self.connection, S::Key::MODULE, S::Key::SYNC_REQUEST, members).await? {
                // Without the remaining batches the client asks again.
                break;
            }
        }
        Ok(())
    }

    async fn send_change(&mut self, key: &S::Key, exists: bool) -> Result<(), ConnectionClosed> {
        self.until_current().await;
        if (!exists || self.source.shows(&self.context, key)) && self.state.apply(key, exists) {
            self.changes.send(key.clone(), key.change_members(exists)).await?;
        }
        Ok(())
    }
}

/// Waits for the barrier of the oldest held watch, and takes the watch. `None` if there is none.
async fn released(held: &mut VecDeque<(Barrier, Watch)>) -> Option<Watch> {
    held.front_mut()?.0.passed().await;
    held.pop_front().map(|(_, watch)| watch)
}
