//! Read barriers for listeners, which all that wait share.
//!
//! A client can have a newer copy than this node. After a barrier that began later than the client's request, the node has every
//! version that the client can have read.

use muster_persistent::Persistent;
use muster_runtime::Clock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// Time for one barrier. It takes two round trips, and each may take 300 ms.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Pause after a barrier that has failed.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Runs one barrier at a time, and only while somebody waits. Barriers are numbered from 1.
#[derive(Default)]
pub(crate) struct Barriers {
    /// The last barrier that has begun.
    begun: AtomicU64,
    /// The highest number that somebody has asked for.
    wanted: AtomicU64,
    asked: Notify,
    /// The last barrier that has succeeded. Each [`Barrier`] has a receiver.
    passed: watch::Sender<u64>,
}

/// A request for a read barrier. The node repeats the barrier until it succeeds, or all requests are dropped.
#[derive(Clone)]
pub struct Barrier {
    /// The first barrier that begins after the request.
    pub(crate) number: u64,
    passed: watch::Receiver<u64>,
}

impl Barrier {
    /// Waits until this node has all writes that were acknowledged before the request. Returns the number of the last barrier that has
    /// succeeded.
    pub async fn passed(&mut self) -> u64 {
        let number = self.number;
        match self.passed.wait_for(|passed| *passed >= number).await.map(|it| *it) {
            Ok(passed) => passed,
            Err(_stopped) => std::future::pending().await,
        }
    }
}

impl Barriers {
    /// The number of the first barrier that begins after this call.
    pub(crate) fn next_number(&self) -> u64 {
        self.begun.load(Ordering::SeqCst) + 1
    }

    pub(crate) fn request(&self) -> Barrier {
        self.request_number(self.next_number())
    }

    /// Requests a barrier for an earlier result of [`Barriers::next_number`]. It may have succeeded already.
    pub(crate) fn request_number(&self, number: u64) -> Barrier {
        let passed = self.passed.subscribe();
        self.wanted.fetch_max(number, Ordering::SeqCst);
        self.asked.notify_one();
        Barrier { number, passed }
    }

    pub(crate) async fn run(&self, persistent: &Persistent, clock: &Clock) {
        loop {
            while !self.is_wanted() {
                self.asked.notified().await;
            }
            let number = self.begun.fetch_add(1, Ordering::SeqCst) + 1;
            if persistent.read_barrier(clock.now() + TIMEOUT).await.is_ok() {
                self.passed.send_replace(number);
            } else {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    fn is_wanted(&self) -> bool {
        self.passed.receiver_count() > 0 && self.wanted.load(Ordering::SeqCst) > *self.passed.borrow()
    }

    #[cfg(test)]
    pub(crate) fn begun(&self) -> u64 {
        self.begun.load(Ordering::SeqCst)
    }
}
