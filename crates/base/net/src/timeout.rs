//! Time limits for requests.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use tokio::time::error::Elapsed;

/// As [`tokio::time::timeout`], but without a timer if `task` is done at the first poll. Most requests are.
pub async fn timeout<F: Future>(limit: Duration, task: F) -> Result<F::Output, Elapsed> {
    let mut task = pin!(task);
    if let Poll::Ready(output) = poll_fn(|context| Poll::Ready(task.as_mut().poll(context))).await {
        return Ok(output);
    }
    tokio::time::timeout(limit, task).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    const LIMIT: Duration = Duration::from_secs(4);

    #[tokio::test(start_paused = true)]
    async fn a_task_that_exceeds_the_limit_fails_and_others_return() {
        assert!(timeout(LIMIT, sleep(Duration::from_secs(3_600))).await.is_err());
        assert!(timeout(LIMIT, sleep(LIMIT / 2)).await.is_ok());
        assert!(matches!(timeout(Duration::ZERO, async { 7 }).await, Ok(7)));
    }
}
