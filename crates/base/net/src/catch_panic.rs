//! Keeps a panic in one request from ending the connection.

use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::Poll;

/// The task panicked.
#[derive(Debug)]
pub struct Panicked;

/// Runs `task` and catches its panics. It takes a reference because the tasks are kilobytes long, and moving one copies it.
pub async fn catch_panic<F: Future>(mut task: Pin<&mut F>) -> Result<F::Output, Panicked> {
    poll_fn(|context| {
        // Unwind safe: what a panic leaves half done belongs to the request. Shared state is behind locks that are held for a
        // few lines.
        match catch_unwind(AssertUnwindSafe(|| task.as_mut().poll(context))) {
            Ok(Poll::Ready(output)) => Poll::Ready(Ok(output)),
            Ok(Poll::Pending) => Poll::Pending,
            Err(_) => Poll::Ready(Err(Panicked)),
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;

    #[tokio::test]
    async fn a_panic_ends_the_request_and_not_its_connection() {
        let mut ending = pin!(async {
            tokio::task::yield_now().await;
            panic!("on purpose")
        });
        assert!(matches!(catch_panic(ending.as_mut()).await, Err::<(), _>(Panicked)));
        assert!(matches!(catch_panic(pin!(async { 7 })).await, Ok(7)));
    }
}
