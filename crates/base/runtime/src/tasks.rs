//! Spawns tasks and ends them.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// The signal to shut down. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Shutdown(CancellationToken);

impl Shutdown {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn begin(&self) {
        self.0.cancel();
    }

    pub fn has_begun(&self) -> bool {
        self.0.is_cancelled()
    }

    /// Waits until the shutdown has begun.
    pub async fn begun(&self) {
        self.0.cancelled().await;
    }
}

/// What a panic of a task means.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TaskKind {
    /// The node needs the task: a panic begins the shutdown of the node.
    Critical,
    /// The task serves one request, peer or subscriber: a panic is logged and affects nothing else.
    Contained,
}

/// The tasks of one node.
#[derive(Clone, Debug)]
pub struct Tasks {
    tracker: TaskTracker,
    shutdown: Shutdown,
    /// The runtime for new tasks. `None`: the runtime of the caller.
    runtime: Option<Handle>,
}

impl Tasks {
    pub fn new(shutdown: Shutdown) -> Self {
        Self {
            tracker: TaskTracker::new(),
            shutdown,
            runtime: None,
        }
    }

    /// Returns a handle to the same tasks that spawns new ones in `runtime`.
    pub fn on(&self, runtime: Handle) -> Self {
        Self {
            runtime: Some(runtime),
            ..self.clone()
        }
    }

    /// Runs `work` in the runtime of these tasks, so that the sockets and tasks that it creates belong to that runtime.
    pub async fn within<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> T {
        let Some(runtime) = &self.runtime else {
            return work.await;
        };
        match runtime.spawn(work).await {
            Ok(done) => done,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            // The runtime has ended, so the node is ending.
            Err(_) => std::future::pending().await,
        }
    }

    pub fn shutdown(&self) -> &Shutdown {
        &self.shutdown
    }

    /// Spawns a task. It must end by itself, or watch [`Shutdown`].
    pub fn spawn(&self, name: &'static str, kind: TaskKind, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed(name, kind, Box::pin(task));
    }

    /// Not generic, because tokio's code for a task would be compiled again for each type of future.
    fn spawn_boxed(&self, name: &'static str, kind: TaskKind, task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        let shutdown = self.shutdown.clone();
        let watched = self.tracker.track_future(async move {
            #[allow(clippy::disallowed_methods, reason = "this is where tasks are spawned")]
            let joined = tokio::spawn(task).await;
            match joined {
                Ok(()) => {}
                Err(error) if error.is_cancelled() => {}
                Err(error) => {
                    tracing::error!(task = name, %error, ?kind, "task panicked");
                    if kind == TaskKind::Critical {
                        shutdown.begin();
                    }
                }
            }
        });
        self.spawn_untracked(watched);
    }

    /// Spawns a task that the shutdown does not wait for.
    pub(crate) fn spawn_untracked(&self, task: impl Future<Output = ()> + Send + 'static) {
        drop(match &self.runtime {
            Some(runtime) => runtime.spawn(task),
            #[allow(clippy::disallowed_methods, reason = "this is where tasks are spawned")]
            None => tokio::spawn(task),
        });
    }

    /// Spawns a task that is cancelled when the shutdown begins.
    pub fn spawn_until_shutdown(
        &self,
        name: &'static str,
        kind: TaskKind,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let Shutdown(shutdown) = self.shutdown.clone();
        self.spawn(name, kind, async move {
            shutdown.run_until_cancelled(task).await;
        });
    }

    /// Waits until all tasks have ended, for at most `deadline`. Returns whether all have.
    pub async fn ended_within(&self, deadline: Duration) -> bool {
        self.tracker.close();
        tokio::time::timeout(deadline, self.tracker.wait()).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Threads;
    use std::thread;
    use tokio::sync::oneshot;

    fn thread_name() -> String {
        thread::current().name().unwrap_or_default().to_owned()
    }

    #[tokio::test]
    async fn tasks_run_on_the_configured_threads() {
        let threads = Threads::start("apart", 1).unwrap();
        let tasks = Tasks::new(Shutdown::new());
        let apart = tasks.on(threads.runtime());
        let (tell, told) = oneshot::channel();
        apart.spawn("named", TaskKind::Contained, async move {
            let _ = tell.send(thread_name());
        });
        assert_eq!(told.await.unwrap(), "apart");
        assert_eq!(apart.within(async { thread_name() }).await, "apart");
        assert_ne!(tasks.within(async { thread_name() }).await, "apart");
    }

    #[tokio::test]
    async fn tasks_on_other_threads_are_waited_for() {
        let threads = Threads::start("apart", 1).unwrap();
        let tasks = Tasks::new(Shutdown::new());
        let shutdown = tasks.shutdown().clone();
        tasks
            .on(threads.runtime())
            .spawn("waiting", TaskKind::Critical, async move { shutdown.begun().await });
        assert!(!tasks.ended_within(Duration::from_millis(50)).await);
        tasks.shutdown().begin();
        assert!(tasks.ended_within(Duration::from_secs(30)).await);
    }

    #[tokio::test]
    async fn a_task_until_shutdown_is_dropped_where_it_waits() {
        let tasks = Tasks::new(Shutdown::new());
        let ((start, started), (held, dropped)) = (oneshot::channel(), oneshot::channel::<()>());
        tasks.spawn_until_shutdown("waiting", TaskKind::Critical, async move {
            let _held = held;
            let _ = start.send(());
            std::future::pending().await
        });
        started.await.unwrap();
        tasks.shutdown().begin();
        assert!(dropped.await.is_err());
    }

    #[tokio::test]
    async fn a_panic_of_a_critical_task_on_other_threads_begins_the_shutdown() {
        let threads = Threads::start("apart", 1).unwrap();
        let tasks = Tasks::new(Shutdown::new());
        tasks
            .on(threads.runtime())
            .spawn("broken", TaskKind::Critical, async { panic!("on purpose") });
        tasks.shutdown().begun().await;
    }
}
