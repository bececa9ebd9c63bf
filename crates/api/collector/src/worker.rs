//! The thread that does the work of the collector. It has a low priority, and shares no lock with the registry.

use hyper::StatusCode;
use muster_http::code::Code;
use muster_http::failure::Failure;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};

/// How long a job waits for its turn. Exporters of OpenTelemetry give up after 10 s.
pub(crate) const TURN_WAIT: Duration = Duration::from_secs(8);

/// The collector has too much to do. The caller can try again.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the collector of traces has too many requests")]
pub struct Busy;

impl From<Busy> for Failure {
    fn from(busy: Busy) -> Self {
        Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, busy.to_string())
    }
}

/// Both kinds of jobs take turns, so that a flood of spans delays a question by one request.
#[derive(Clone, Copy)]
pub(crate) enum Queue {
    Spans,
    Questions,
}

type Job<S> = Box<dyn FnOnce(&mut S) + Send>;

/// Runs jobs on a state, one after the other. The thread ends when this is dropped.
pub(crate) struct Worker<S> {
    /// Has at most one job of each queue.
    jobs: mpsc::Sender<Job<S>>,
    turns: [Arc<Semaphore>; 2],
}

impl<S: 'static> Worker<S> {
    /// Starts the thread, which first calls `load`.
    pub(crate) fn start(load: impl FnOnce() -> S + Send + 'static) -> Self {
        let (jobs, waiting) = mpsc::channel::<Job<S>>();
        let thread = std::thread::Builder::new().name("muster-traces".to_owned());
        let started = thread.spawn(move || {
            muster_runtime::lower_priority();
            let mut state = load();
            for job in waiting {
                if catch_unwind(AssertUnwindSafe(|| job(&mut state))).is_err() {
                    tracing::error!("a request to the collector of traces panicked");
                }
            }
        });
        if let Err(error) = started {
            tracing::error!(%error, "cannot start the thread of the collector of traces");
        }
        let turns = [(); 2].map(|()| Arc::new(Semaphore::new(1)));
        Self { jobs, turns }
    }

    pub(crate) async fn run<T: Send + 'static>(
        &self,
        queue: Queue,
        job: impl FnOnce(&mut S) -> T + Send + 'static,
    ) -> Result<T, Busy> {
        let waiting = self.turns[queue as usize].clone().acquire_owned();
        let Ok(Ok(turn)) = tokio::time::timeout(TURN_WAIT, waiting).await else {
            return Err(Busy);
        };
        let (tell, told) = oneshot::channel();
        let job: Job<S> = Box::new(move |state| {
            // The job owns the turn, because its caller can be cancelled.
            let _turn = turn;
            let _ = tell.send(job(state));
        });
        self.jobs.send(job).map_err(|_| Busy)?;
        told.await.map_err(|_| Busy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use futures_util::future::join_all;

    #[tokio::test]
    async fn a_question_does_not_wait_behind_all_spans() {
        let (open, gate) = mpsc::channel();
        let worker = Worker::start(move || gate.recv().unwrap());
        let mut flood = join_all((0..20).map(|_| worker.run(Queue::Spans, |done: &mut usize| *done += 1)));
        let mut question = Box::pin(worker.run(Queue::Questions, |done| *done));
        assert!((&mut flood).now_or_never().is_none() && (&mut question).now_or_never().is_none());
        open.send(0).unwrap();
        assert_eq!(tokio::join!(flood, question).1, Ok(1));
    }
}
