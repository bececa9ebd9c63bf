//! Notifications that a key has changed. None waits for the ack of another one.
//!
//! A missing ack does not show that a client is gone: after `CancelListenConfig`, Go's client ignores the notifications of that
//! configuration, and does not tell the server. So a notification is repeated at growing intervals, and then given up. The
//! [`lifecycle`](crate::lifecycle) ends the connection of a client that answers nothing.

use crate::connection::Connection;
use crate::outbox::QueueError;
use crate::requests::Gone;
use bytes::Bytes;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Weak;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// Interval of the checks for acks. A notification is repeated at its 2nd check, its 4th, its 8th, and so on.
const CHECK_EVERY: Duration = Duration::from_secs(3);
/// Checks of one notification. They take 6 minutes, and Nacos's clients compare all their copies at least every 5.
const CHECKS_MAX: u8 = 128;
/// Limit on the keys that wait for an ack: as many as a client can listen to. Further notifications are sent only once.
const UNACKED_MAX: usize = 10_000;
/// Pauses while the queue of the stream is full, as for pushes.
const BUSY_PAUSE_MIN: Duration = Duration::from_millis(20);
const BUSY_PAUSE_MAX: Duration = Duration::from_secs(1);

/// The notifications of one type to one connection. Only the last one of each key is repeated.
pub(crate) struct Notifications<K> {
    /// Weak, so that waiting does not keep the connection alive.
    connection: Weak<Connection>,
    module: &'static str,
    name: &'static str,
    sent: HashMap<K, Sent>,
    next_check: Option<Instant>,
}

#[derive(Clone, Copy)]
struct Sent {
    id: u64,
    checks: u8,
}

impl<K: Clone + Eq + Hash> Notifications<K> {
    pub(crate) fn new(connection: Weak<Connection>, module: &'static str, name: &'static str) -> Self {
        Self {
            connection,
            module,
            name,
            sent: HashMap::new(),
            next_check: None,
        }
    }

    /// Sends a notification. Waits only while the queue of the stream is full.
    pub(crate) async fn send(&mut self, key: K, members: Bytes) -> Result<(), Gone> {
        self.attempt(key, members, 0).await
    }

    /// Waits until [`Notifications::repeat`] must be called.
    pub(crate) async fn due(&self) {
        match self.next_check {
            Some(time) => sleep_until(time).await,
            None => std::future::pending().await,
        }
    }

    /// Repeats the notifications that have waited long enough for an ack. `members` returns what to send now, or `None` if the client
    /// no longer needs it.
    pub(crate) async fn repeat(&mut self, members: impl Fn(&K) -> Option<Bytes>) -> Result<(), Gone> {
        for (key, checks) in self.check()? {
            match members(&key) {
                Some(members) => self.attempt(key, members, checks).await?,
                None => self.forget(&key),
            }
        }
        self.next_check = (!self.sent.is_empty()).then(|| Instant::now() + CHECK_EVERY);
        Ok(())
    }

    /// Forgets what is acknowledged. Returns the keys to repeat with their checks, in the order in which they were sent.
    fn check(&mut self) -> Result<Vec<(K, u8)>, Gone> {
        let connection = self.connection.upgrade().ok_or(Gone)?;
        self.sent.retain(|_, sent| connection.is_unacked(sent.id));
        self.sent.shrink_to_fit();
        let mut due = Vec::new();
        for (key, sent) in &mut self.sent {
            sent.checks += 1;
            if sent.checks > 1 && sent.checks.is_power_of_two() {
                due.push((key.clone(), *sent));
            }
        }
        due.sort_unstable_by_key(|(_, sent)| sent.id);
        Ok(due.into_iter().map(|(key, sent)| (key, sent.checks)).collect())
    }

    async fn attempt(&mut self, key: K, members: Bytes, checks: u8) -> Result<(), Gone> {
        self.forget(&key);
        let mut pause = BUSY_PAUSE_MIN;
        loop {
            let connection = self.connection.upgrade().ok_or(Gone)?;
            match connection.notify(self.module, self.name, &members) {
                Ok(id) if checks < CHECKS_MAX && self.sent.len() < UNACKED_MAX => {
                    self.sent.insert(key, Sent { id, checks });
                    self.next_check.get_or_insert_with(|| Instant::now() + CHECK_EVERY);
                    return Ok(());
                }
                Ok(id) => {
                    connection.forget_unacked(id);
                    return Ok(());
                }
                Err(QueueError::Ended) => return Err(Gone),
                Err(QueueError::Full) => drop(connection),
            }
            // Boxed, because it is rare.
            Box::pin(sleep(pause)).await;
            pause = (pause * 2).min(BUSY_PAUSE_MAX);
        }
    }

    fn forget(&mut self, key: &K) {
        if let Some(sent) = self.sent.remove(key)
            && let Some(connection) = self.connection.upgrade()
        {
            connection.forget_unacked(sent.id);
        }
    }
}

impl<K> Drop for Notifications<K> {
    fn drop(&mut self) {
        if let Some(connection) = self.connection.upgrade() {
            self.sent.values().for_each(|sent| connection.forget_unacked(sent.id));
        }
    }
}
