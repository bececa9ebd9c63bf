//! The steps of a graceful stop, each with a deadline.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

/// One step of a graceful stop.
pub(crate) struct Step {
    name: &'static str,
    deadline: Duration,
    work: Pin<Box<dyn Future<Output = ()> + Send>>,
}

impl Step {
    pub(crate) fn new(name: &'static str, deadline: Duration, work: impl Future<Output = ()> + Send + 'static) -> Self {
        Self {
            name,
            deadline,
            work: Box::pin(work),
        }
    }
}

/// The longest time for each step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadlines {
    pub(crate) grpc: Duration,
    pub(crate) http: Duration,
    pub(crate) push: Duration,
    pub(crate) ephemeral: Duration,
    pub(crate) leadership: Duration,
    pub(crate) log: Duration,
    pub(crate) tasks: Duration,
}

impl Deadlines {
    /// The time that the settings give to the steps before the transfer of leadership.
    pub(crate) fn before_leadership(&self) -> Duration {
        self.grpc + self.http + self.push + self.ephemeral
    }
}

/// What a node does in each step.
pub(crate) trait Parts: Clone + Send + Sync + 'static {
    /// Reports this node as not ready, so that others do not assign clients to it. From now on, the instances of a
    /// client stay listed when its connection ends, because the client connects to another member.
    fn stop_being_ready(&self) -> impl Future<Output = ()> + Send;
    /// Asks gRPC clients to connect to other members. The listeners still answer.
    fn move_grpc_clients(&self) -> impl Future<Output = ()> + Send;
    /// Stops accepting connections and finishes the running requests.
    fn stop_accepting(&self) -> impl Future<Output = ()> + Send;
    /// Sends the pending pushes.
    fn drain_pushes(&self) -> impl Future<Output = ()> + Send;
    /// Sends the pending changes of ephemeral instances to the other members, and saves the instances to disk.
    fn drain_copies(&self) -> impl Future<Output = ()> + Send;
    /// Makes another member the leader, if this node is. Before that, a node that stops for good leaves the cluster.
    fn transfer_leadership(&self) -> impl Future<Output = ()> + Send;
    /// Stops Raft and syncs the log.
    fn close_log(&self) -> impl Future<Output = ()> + Send;
    /// Ends all tasks. Until now the node has answered the other members.
    fn end_tasks(&self) -> impl Future<Output = ()> + Send;
}

/// Returns the steps in order. The listeners stop first. Then the node passes on everything that it has accepted, and
/// only then it closes the log and stops answering the other members.
pub(crate) fn steps<P: Parts>(parts: &P, deadlines: Deadlines) -> Vec<Step> {
    macro_rules! step {
        ($name:literal, $deadline:expr, $method:ident) => {{
            let parts = parts.clone();
            Step::new($name, $deadline, async move { parts.$method().await })
        }};
    }
    vec![
        step!("stop being ready", Duration::from_secs(1), stop_being_ready),
        step!("move gRPC clients", deadlines.grpc, move_grpc_clients),
        step!("stop accepting", deadlines.http, stop_accepting),
        step!("drain pushes", deadlines.push, drain_pushes),
        step!("drain copies", deadlines.ephemeral, drain_copies),
        step!("transfer leadership", deadlines.leadership, transfer_leadership),
        step!("close the log", deadlines.log, close_log),
        step!("end tasks", deadlines.tasks, end_tasks),
    ]
}

/// Runs the steps one after the other. A step that exceeds its deadline is cancelled. Returns the names of those steps.
pub(crate) async fn run_steps(steps: Vec<Step>) -> Vec<&'static str> {
    let mut late = Vec::new();
    for step in steps {
        let begun = tokio::time::Instant::now();
        let in_time = tokio::time::timeout(step.deadline, step.work).await.is_ok();
        let took_ms = begun.elapsed().as_millis() as u64;
        if in_time {
            tracing::info!(step = step.name, took_ms, "shutdown step finished");
        } else {
            tracing::warn!(step = step.name, took_ms, "shutdown step cancelled at its deadline");
            late.push(step.name);
        }
    }
    late
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, Mutex};

    /// Records the steps of the shutdown. The step `stuck` never ends.
    #[derive(Clone, Default)]
    struct Noted {
        asked: Arc<Mutex<Vec<&'static str>>>,
        stuck: Option<&'static str>,
    }

    impl Noted {
        async fn note(&self, name: &'static str) {
            self.asked.lock().unwrap().push(name);
            if self.stuck == Some(name) {
                std::future::pending::<()>().await;
            }
        }
    }

    impl Parts for Noted {
        async fn stop_being_ready(&self) {
            self.note("ready").await;
        }
        async fn move_grpc_clients(&self) {
            self.note("grpc").await;
        }
        async fn stop_accepting(&self) {
            self.note("listeners").await;
        }
        async fn drain_pushes(&self) {
            self.note("push").await;
        }
        async fn drain_copies(&self) {
            self.note("copies").await;
        }
        async fn transfer_leadership(&self) {
            self.note("leader").await;
        }
        async fn close_log(&self) {
            self.note("log").await;
        }
        async fn end_tasks(&self) {
            self.note("tasks").await;
        }
    }

    const ORDER: [&str; 8] = ["ready", "grpc", "listeners", "push", "copies", "leader", "log", "tasks"];

    fn deadlines() -> Deadlines {
        let second = Duration::from_secs(1);
        Deadlines {
            grpc: second,
            http: second,
            push: second,
            ephemeral: second,
            leadership: second,
            log: second,
            tasks: second,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn clients_are_moved_before_the_listeners_close() {
        let parts = Noted {
            stuck: Some("grpc"),
            ..Noted::default()
        };
        assert_eq!(run_steps(steps(&parts, deadlines())).await, ["move gRPC clients"]);
        assert_eq!(parts.asked.lock().unwrap()[..3], ["ready", "grpc", "listeners"]);
    }

    #[tokio::test(start_paused = true)]
    async fn listeners_close_before_pending_changes_are_sent_and_the_log_closes_last() {
        let parts = Noted::default();
        assert!(run_steps(steps(&parts, deadlines())).await.is_empty());
        assert_eq!(*parts.asked.lock().unwrap(), ORDER);
    }

    #[tokio::test(start_paused = true)]
    async fn a_step_that_hangs_is_cancelled_and_the_others_run() {
        let parts = Noted {
            stuck: Some("push"),
            ..Noted::default()
        };
        assert_eq!(run_steps(steps(&parts, deadlines())).await, ["drain pushes"]);
        assert_eq!(*parts.asked.lock().unwrap(), ORDER);
    }
}
