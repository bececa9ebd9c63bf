//! A message that a task sends even if it panics.

use tokio::sync::mpsc;

/// Sends a message when it is dropped, so that the receiver also learns of a task that panics.
pub(super) struct Report<T> {
    /// Must have capacity for the messages of all tasks.
    to: mpsc::Sender<T>,
    message: Option<T>,
}

impl<T> Report<T> {
    /// Sends `unfinished` unless [`Report::send`] is called.
    pub(super) fn new(to: mpsc::Sender<T>, unfinished: T) -> Self {
        Self {
            to,
            message: Some(unfinished),
        }
    }

    pub(super) fn send(mut self, message: T) {
        self.message = Some(message);
    }
}

impl<T> Drop for Report<T> {
    fn drop(&mut self) {
        if let Some(message) = self.message.take() {
            // Fails only if the receiver is gone.
            let _ = self.to.try_send(message);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::{Shutdown, TaskKind, Tasks};

    #[tokio::test]
    async fn a_task_that_panics_still_reports() {
        let (to, mut reports) = mpsc::channel(2);
        let tasks = Tasks::new(Shutdown::new());
        for panics in [true, false] {
            let report = Report::new(to.clone(), "unfinished");
            tasks.spawn("probe", TaskKind::Contained, async move {
                assert!(!panics, "on purpose");
                report.send("found");
            });
        }
        let mut told = [reports.recv().await, reports.recv().await];
        told.sort();
        assert_eq!(told, [Some("found"), Some("unfinished")]);
    }
}
