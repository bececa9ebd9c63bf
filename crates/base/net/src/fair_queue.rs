//! Runs requests that read many services one after the other, so that they delay no other request.

use muster_runtime::{Permit, Quota, Source, SourceShare, long_work};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// Requests that wait for their turn. Thousands of applications behind one proxy can list the services at the same time.
const WAITING_MAX: usize = 16_384;
/// Clients have given up by then.
const TURN_WAIT: Duration = Duration::from_secs(10);

/// The requests of one listener that read many services. Their sources take turns, however many requests each has sent.
pub struct FairQueue {
    turn: Semaphore,
    /// Only the first request of each source waits for `turn`. The others wait here.
    lines: Mutex<HashMap<Source, Weak<Semaphore>>>,
    waiting: Arc<Quota>,
}

/// The turn of a request. The next one begins when it is dropped.
pub struct QueuePermit<'t> {
    _turn: SemaphorePermit<'t>,
    _first_in_line: OwnedSemaphorePermit,
    _waiting: Permit,
}

/// Too many requests wait for their turn, or this one has waited too long.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("too many long lists are requested at the same time; ask for smaller pages")]
pub struct QueueError;

impl FairQueue {
    pub fn new(share: &SourceShare) -> Self {
        Self {
            turn: Semaphore::new(1),
            lines: Mutex::default(),
            waiting: Quota::new(WAITING_MAX, share),
        }
    }

    /// Calls `read` when it is the turn of this request. Other threads take over the requests that would have to wait behind it.
    pub async fn run<T>(&self, source: IpAddr, read: impl FnOnce() -> T) -> Result<T, QueueError> {
        let _turn = self.take(source).await?;
        Ok(long_work(read))
    }

    /// Waits for the turn of this request.
    pub async fn take(&self, source: IpAddr) -> Result<QueuePermit<'_>, QueueError> {
        let waiting = self.waiting.take(source, 1).map_err(|_| QueueError)?;
        let queuing = async {
            let first_in_line = self.line_of(source.into()).acquire_owned().await.ok()?;
            Some(QueuePermit {
                _turn: self.turn.acquire().await.ok()?,
                _first_in_line: first_in_line,
                _waiting: waiting,
            })
        };
        let queued = tokio::time::timeout(TURN_WAIT, queuing).await;
        queued.ok().flatten().ok_or(QueueError)
    }

    fn line_of(&self, source: Source) -> Arc<Semaphore> {
        let mut lines = self.lines.lock();
        if let Some(line) = lines.get(&source).and_then(Weak::upgrade) {
            return line;
        }
        // Before the table grows, it forgets the sources that no longer wait.
        if lines.len() == lines.capacity() {
            lines.retain(|_, line| line.strong_count() > 0);
        }
        let line = Arc::new(Semaphore::new(1));
        lines.insert(source, Arc::downgrade(&line));
        line
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_source_leaves_turns_to_others() {
        let fair_queue = FairQueue::new(&SourceShare::default());
        let ask = async |source: [u8; 4]| fair_queue.run(source.into(), || ()).await.is_ok();
        let busy = fair_queue.turn.acquire().await.unwrap();
        let greedy = futures_util::future::join_all((0..WAITING_MAX).map(|_| ask([10, 0, 0, 1])));
        // Otherwise the runtime would interrupt the loop over the requests again and again.
        let greedy = tokio::task::unconstrained(greedy);
        let release = async {
            tokio::time::sleep(TURN_WAIT / 2).await;
            drop(busy);
        };
        let (served, other, ()) = tokio::join!(greedy, ask([10, 0, 0, 2]), release);
        assert_eq!(served.iter().filter(|served| **served).count(), WAITING_MAX / 2);
        assert!(other);
    }

    #[tokio::test(start_paused = true)]
    async fn thousands_of_requests_of_one_proxy_are_served_and_another_source_does_not_wait_for_them() {
        let (fair_queue, served) = (FairQueue::new(&SourceShare::default()), Mutex::new(Vec::new()));
        let ask = async |host: u8| {
            fair_queue
                .run([10, 0, 0, host].into(), || served.lock().push(host))
                .await
        };
        let busy = fair_queue.turn.acquire().await.unwrap();
        let of_proxy = tokio::task::unconstrained(futures_util::future::join_all((0..5_000).map(|_| ask(1))));
        let later = async {
            tokio::time::sleep(TURN_WAIT / 4).await;
            ask(2).await
        };
        let release = async {
            tokio::time::sleep(TURN_WAIT / 2).await;
            drop(busy);
        };
        let _ = tokio::join!(of_proxy, later, release);
        let served = served.lock();
        assert_eq!((served.len(), &served[..3]), (5_001, &[1, 2, 1][..]));
    }
}
