//! The task of a connection with fuzzy watches. It tells the client which matching keys appear and disappear.

use super::Source;
use super::state::{Sync, WatchState};
use crate::connection::Connection;
use crate::requests::{Gone, request};
use bytes::Bytes;
use muster_model::{Caller, Principal};
use muster_naming::{Context, RightsChanges};
use muster_runtime::Permit;
use muster_wire::grpc::{FuzzyKey, FuzzyPattern, fuzzy_sync_members};
use std::collections::HashSet;
use std::sync::{Arc, Weak};
use tokio::sync::mpsc;

pub(super) enum Command {
    Watch {
        /// The context of the request. From now on the whole session has its rights.
        context: Box<Context>,
        pattern: FuzzyPattern,
        /// Keys that the client already knows.
        received: HashSet<String>,
        initializing: bool,
        /// For the memory of `received`.
        _permit: Permit,
    },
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
            // Created before the keys are listed, so that no event is missed.
            events: source.events(),
            commands,
        }
    }

    pub(super) async fn run(mut self) {
        while self.step().await.is_ok() {}
    }

    async fn step(&mut self) -> Result<(), Gone> {
        tokio::select! {
            biased;
            command = self.commands.recv() => self.execute(command.ok_or(Gone)?).await,
            event = S::next(&mut self.events) => match event.ok_or(Gone)? {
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
    async fn resync(&mut self) -> Result<(), Gone> {
        let (source, context) = (&self.source, &self.context);
        let matching = |pattern: &FuzzyPattern| source.matching(context, pattern).unwrap_or_default();
        for sync in self.state.resync(matching) {
            self.send_sync(sync).await?;
        }
        Ok(())
    }

    async fn execute(&mut self, command: Command) -> Result<(), Gone> {
        match command {
            Command::Cancel(pattern) => {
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
            Command::Watch {
                context,
                pattern,
                received,
                initializing,
                _permit,
            } => {
                self.context = *context;
                self.watcher = self.context.caller.principal.clone().with_any_token();
                // As above: the request was checked before it waited.
                self.source.naming().renew_rights(&mut self.context);
                // The handler has searched before, but this session has ignored the events of the pattern until now.
                let keys = self.source.matching(&self.context, &pattern).unwrap_or_default();
                let sync = self.state.watch(&pattern, received, initializing, keys.into_iter());
                self.send_sync(sync).await
            }
        }
    }

    async fn send_sync(&self, sync: Sync) -> Result<(), Gone> {
        for batch in sync.batches {
            let members = fuzzy_sync_members::<S::Key>(&sync.pattern, batch.sync, &batch.contexts, batch.number);
            if !self.ask(S::Key::SYNC_REQUEST, members).await? {
                // Without the remaining batches the client asks again.
                break;
            }
        }
        Ok(())
    }

    async fn send_change(&mut self, key: &S::Key, exists: bool) -> Result<(), Gone> {
        if (!exists || self.source.shows(&self.context, key)) && self.state.apply(key, exists) {
            self.ask(S::Key::CHANGE_REQUEST, key.change_members(exists)).await?;
        }
        Ok(())
    }

    async fn ask(&self, name: &'static str, members: Bytes) -> Result<bool, Gone> {
        request(&self.connection, S::Key::MODULE, name, members).await
    }
}
