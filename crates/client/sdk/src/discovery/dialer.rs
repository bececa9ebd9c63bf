//! Opens a session with any one of the servers.
//!
//! A server that hangs accepts connections and never answers. So the client does not wait for the end of an attempt before it begins the
//! next one. The first session that is ready counts, as in Happy Eyeballs (RFC 8305).

use super::server_list::ServerList;
use super::session::Session;
use super::shared::{Handle, Shared};
use crate::servers::Address;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

/// The time after which the next server is tried, too, while a program starts. Its first calls wait for that.
const FIRST_HEAD_START: Duration = Duration::from_millis(150);
/// The same after the first session. The lists stay meanwhile, and the servers may be busy with all clients of one that has failed.
const HEAD_START: Duration = Duration::from_secs(1);

pub(super) struct Dialer {
    shared: Arc<Shared>,
    handles: Weak<Handle>,
    addresses: watch::Receiver<Vec<Address>>,
    pub(super) servers: ServerList,
    /// The id of the newest attempt to open a session.
    sessions: u64,
    /// The number of failed attempts since a session has lasted.
    pub(super) attempts: usize,
    head_start: Duration,
}

impl Dialer {
    pub(super) fn new(shared: Arc<Shared>, handles: Weak<Handle>) -> Self {
        let mut addresses = shared.addresses.subscribe();
        let servers = ServerList::new(&addresses.borrow_and_update());
        Self {
            shared,
            handles,
            addresses,
            servers,
            sessions: 0,
            attempts: 0,
            head_start: FIRST_HEAD_START,
        }
    }

    /// Connects to any server. Returns `None` when nobody uses the client any more.
    pub(super) async fn connect(&mut self) -> Option<Session> {
        while !self.is_unused() {
            self.learn_addresses();
            if let Some(session) = self.open(None, Vec::new()).await {
                return Some(session);
            }
            // Every server was tried, so the round is complete.
            let count = self.servers.count().max(1);
            self.note_failed_attempts(count - self.attempts % count).await;
        }
        None
    }

    /// Connects to another server than `current`, if possible to `to`. The last attempt is at `current` again, because it can be a load
    /// balancer.
    pub(super) async fn open_other(&mut self, current: &Address, to: Option<Address>) -> Option<Session> {
        self.servers.left(current, Instant::now());
        let other = self.open(to.filter(|to| to != current), vec![current.clone()]).await;
        if other.is_some() || !self.servers.contains(current) {
            return other;
        }
        let tried = self.addresses.borrow().clone();
        self.open(Some(current.clone()), tried).await
    }

    /// Tries each server that is not in `tried` once, beginning with `first`.
    async fn open(&mut self, mut first: Option<Address>, mut tried: Vec<Address>) -> Option<Session> {
        let shared = self.shared.clone();
        let Shared { connector, client, .. } = &*shared;
        let mut opening = FuturesUnordered::new();
        loop {
            let any = || self.servers.choose(&tried, Instant::now(), rand::random());
            if let Some(server) = first.take().or_else(any) {
                tried.push(server.clone());
                self.sessions += 1;
                let session = Session::open(self.sessions, server.clone(), connector, client);
                opening.push(async move { (server, session.await) });
            }
            let Ok(ended) = timeout(self.head_start, opening.next()).await else {
                continue;
            };
            match ended? {
                (server, Ok(session)) => {
                    tracing::info!(server = server.text, "connected to the registry");
                    self.servers.succeeded(&server);
                    self.head_start = HEAD_START;
                    return Some(session);
                }
                (server, Err(reason)) => {
                    tracing::debug!(server = server.text, reason, "cannot connect to the registry");
                    self.servers.failed(&server, Instant::now());
                    shared.connection.lock().trouble = format!("{}: {reason}", server.text);
                }
            }
        }
    }

    /// Counts failed attempts, and pauses each time when there were as many as there are servers.
    pub(super) async fn note_failed_attempts(&mut self, count: usize) {
        self.attempts += count;
        let pause = self.servers.pause(self.attempts, rand::random());
        if !pause.is_zero() {
            self.rest(pause).await;
        }
    }

    /// Waits while no server can be reached. Meanwhile, callers that watch a service get the list from the disk.
    async fn rest(&mut self, pause: Duration) {
        let end = Instant::now() + pause;
        while !self.is_unused() && !self.addresses.has_changed().unwrap_or(false) {
            // Without servers, the address endpoint has not answered yet.
            if self.servers.count() > 0 {
                self.shared.do_without_servers().await;
            }
            tokio::select! {
                () = sleep_until(end) => return,
                () = self.shared.wake.notified() => {}
            }
        }
    }

    /// Takes over the newest addresses.
    pub(super) fn learn_addresses(&mut self) {
        if self.addresses.has_changed().unwrap_or(false) {
            self.servers.replace(&self.addresses.borrow_and_update());
        }
    }

    pub(super) fn is_unused(&self) -> bool {
        self.handles.strong_count() == 0 && !self.shared.subscriptions.lock().is_watched()
    }
}
