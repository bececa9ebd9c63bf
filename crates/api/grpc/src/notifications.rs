//! Notifications that a key has changed. None waits for the ack of another one.
//!
//! A missing ack does not show that a client is gone: after `CancelListenConfig`, Go's client ignores the notifications of that
//! configuration, and does not tell the server. So a notification is repeated at growing intervals, and then given up. The
//! [`Session`](muster_sessions::Session) ends the connection of a client that answers nothing.

use crate::connection::Connection;
use crate::outbox::QueueError;
use crate::requests::ConnectionClosed;
use bytes::Bytes;
use muster_runtime::Backoff;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Weak;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// Interval of the checks. A notification is repeated at its 2nd check, its 4th, its 8th, and so on.
const CHECK_EVERY: Duration = Duration::from_secs(3);
/// Checks of one notification. They take 6 minutes, and Nacos's clients compare all their copies at least every 5.
const CHECKS_MAX: u8 = 128;
/// Pause between two repetitions. Of many notifications at once, Go's client loses all but a few.
const REPEAT_PAUSE: Duration = Duration::from_millis(100);
/// Limit on the keys that wait for an ack: as many as a client can listen to. Further notifications are sent only once.
const UNACKED_MAX: usize = 10_000;
/// Pauses while the queue of the stream is full, as for pushes.
const WHILE_BUSY: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_secs(1));

/// The notifications of one type to one connection. Only the last one of each key is repeated.
pub(crate) struct Notifications<K> {
    /// Weak, so that waiting does not keep the connection alive.
    connection: Weak<Connection>,
    module: &'static str,
    name: &'static str,
    sent: HashMap<K, InFlight>,
    /// What the last check has found to repeat, with the ids. The last one is next.
    overdue: Vec<(u64, K)>,
    next_check: Option<Instant>,
}

#[derive(Clone, Copy)]
struct InFlight {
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
            overdue: Vec::new(),
            next_check: None,
        }
    }

    /// Sends a notification. Waits only while the queue of the stream is full.
    pub(crate) async fn send(&mut self, key: K, members: Bytes) -> Result<(), ConnectionClosed> {
        self.attempt(key, members, 0).await
    }

    /// Waits until [`Notifications::repeat`] must be called.
    pub(crate) async fn due(&self) {
        match self.next_check {
            Some(time) => sleep_until(time).await,
            None => std::future::pending().await,
        }
    }

    /// Repeats the next notification that has waited long enough. `members` gets its key and whether it is acknowledged. It returns what
    /// to send now, or `None` if the client needs nothing.
    pub(crate) async fn repeat(&mut self, members: impl Fn(&K, bool) -> Option<Bytes>) -> Result<(), ConnectionClosed> {
        if self.overdue.is_empty() {
            self.check();
        }
        while let Some((id, key)) = self.overdue.pop() {
            // A later change may have replaced it.
            let Some(&InFlight { checks, .. }) = self.sent.get(&key).filter(|sent| sent.id == id) else {
                continue;
            };
            let is_acked = !self.connection.upgrade().ok_or(ConnectionClosed)?.is_unacked(id);
            if let Some(members) = members(&key, is_acked) {
                self.attempt(key, members, checks).await?;
                break;
            }
            self.forget(&key);
        }
        self.next_check = if self.overdue.is_empty() {
            self.overdue.shrink_to_fit();
            self.sent.shrink_to_fit();
            (!self.sent.is_empty()).then(|| Instant::now() + CHECK_EVERY)
        } else {
            Some(Instant::now() + REPEAT_PAUSE)
        };
        Ok(())
    }

    fn check(&mut self) {
        for (key, sent) in &mut self.sent {
            sent.checks += 1;
            if sent.checks > 1 && sent.checks.is_power_of_two() {
                self.overdue.push((sent.id, key.clone()));
            }
        }
        self.overdue.sort_unstable_by_key(|(id, _)| Reverse(*id));
    }

    async fn attempt(&mut self, key: K, members: Bytes, checks: u8) -> Result<(), ConnectionClosed> {
        self.forget(&key);
        let mut backoff = WHILE_BUSY;
        loop {
            let connection = self.connection.upgrade().ok_or(ConnectionClosed)?;
            match connection.notify(self.module, self.name, &members) {
                Ok(id) if checks < CHECKS_MAX && self.sent.len() < UNACKED_MAX => {
                    self.sent.insert(key, InFlight { id, checks });
                    self.next_check.get_or_insert_with(|| Instant::now() + CHECK_EVERY);
                    return Ok(());
                }
                Ok(id) => {
                    connection.forget_unacked(id);
                    return Ok(());
                }
                Err(QueueError::Ended) => return Err(ConnectionClosed),
                Err(QueueError::Full) => drop(connection),
            }
            // Boxed, because it is rare.
            Box::pin(sleep(backoff.next_pause())).await;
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
