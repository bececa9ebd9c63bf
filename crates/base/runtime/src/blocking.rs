//! Runs blocking work, such as disk access, outside the threads of the async runtime.

use std::any::Any;
use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// Niceness of background threads. A busy thread with niceness 0 gets ten times the CPU time of one with 10.
///
/// An unoptimised build needs many times the CPU time. With a tenth of the share, it would miss its timeouts on any busy machine.
const BACKGROUND_NICE: i32 = if cfg!(debug_assertions) { 1 } else { 10 };

thread_local! {
    static ONE_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// Sets whether the calling thread does all its work itself.
///
/// [`blocking`] then runs the work in place, and parts with their own thread run as tasks. Simulations need it to repeat a
/// run from its seed. Do not call it while the thread waits for work on other threads.
pub fn keep_to_one_thread(on: bool) {
    ONE_THREAD.set(on);
}

/// Whether [`keep_to_one_thread`] is on for the calling thread.
pub fn keeps_to_one_thread() -> bool {
    ONE_THREAD.get()
}

/// Blocking work panicked or was never started.
#[derive(Debug)]
pub struct WorkPanicked(String);

impl std::fmt::Display for WorkPanicked {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "blocking work failed: {}", self.0)
    }
}

impl std::error::Error for WorkPanicked {}

impl From<WorkPanicked> for io::Error {
    fn from(panicked: WorkPanicked) -> Self {
        io::Error::other(panicked)
    }
}

/// Runs `work` on a thread where blocking is allowed.
///
/// # Errors
/// [`WorkPanicked`], also if the runtime ends before the work has started.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, WorkPanicked> {
    if keeps_to_one_thread() {
        return in_place(work).await;
    }
    let joined = spawn_blocking(Box::new(move || Box::new(work()))).await;
    let result = joined.map_err(|error| WorkPanicked(error.to_string()))?;
    Ok(*result.downcast().expect("the work returns this type"))
}

/// Not generic, because tokio's code for a task would be compiled again for each closure.
fn spawn_blocking(work: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send>) -> JoinHandle<Box<dyn Any + Send>> {
    #[allow(clippy::disallowed_methods, reason = "this is where blocking work is sent off")]
    tokio::task::spawn_blocking(work)
}

/// Like [`blocking`], for work that no request waits for. Its thread has a low priority.
///
/// # Errors
/// [`WorkPanicked`], also if no thread can be started.
pub async fn background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, WorkPanicked> {
    if keeps_to_one_thread() {
        return in_place(work).await;
    }
    let (tell, told) = oneshot::channel();
    let thread = std::thread::Builder::new().name("muster-later".to_owned());
    let spawned = thread.spawn(move || {
        lower_priority();
        // The caller may have been cancelled.
        let _ = tell.send(catch_panic(work));
    });
    spawned.map_err(|error| WorkPanicked(error.to_string()))?;
    let gone = |_| Err(WorkPanicked("its thread has ended".to_owned()));
    told.await.unwrap_or_else(gone)
}

/// Runs work that takes long, but does not block, on this thread. Other threads take over the tasks that wait for this one.
pub fn long_work<T>(work: impl FnOnce() -> T) -> T {
    let has_other_threads =
        Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
    if has_other_threads && !keeps_to_one_thread() {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// Lowers the priority of the calling thread. An error is only logged.
pub fn lower_priority() {
    if let Err(error) = crate::system::lower_thread_priority(BACKGROUND_NICE) {
        tracing::debug!(%error, "cannot lower the priority of a background thread");
    }
}

async fn in_place<T>(work: impl FnOnce() -> T) -> Result<T, WorkPanicked> {
    // Lets other tasks run before and after, as with a real disk.
    tokio::task::yield_now().await;
    let outcome = catch_panic(work);
    tokio::task::yield_now().await;
    outcome
}

/// Runs `work` on this thread, and reports a panic as [`blocking`] does.
///
/// # Errors
/// [`WorkPanicked`].
pub fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, WorkPanicked> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic| WorkPanicked(format!("panic: {}", panic_text(&*panic))))
}

/// Returns the message of a panic.
pub fn panic_text(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("without a message")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::thread::{self, ThreadId};

    /// Returns the thread that the work ran on, and the error of work that panics.
    async fn run_twice() -> (ThreadId, String) {
        let ran = blocking(|| thread::current().id()).await.unwrap();
        let failed = blocking(|| panic!("no {}", "luck")).await;
        (ran, failed.unwrap_err().to_string())
    }

    #[tokio::test]
    async fn work_runs_on_another_thread_and_its_panic_is_an_error() {
        let (ran, failed) = run_twice().await;
        assert_ne!(ran, thread::current().id());
        assert!(failed.contains("no luck"), "{failed}");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn background_work_has_low_priority_and_its_panic_is_an_error() {
        let nice = || rustix::process::getpriority_process(None).unwrap();
        let before = nice();
        assert_eq!(background(nice).await.unwrap(), before.max(BACKGROUND_NICE));
        assert_eq!(nice(), before, "other threads keep their priority");
        let failed = background(|| panic!("no {}", "luck")).await.unwrap_err();
        assert!(failed.to_string().contains("no luck"), "{failed}");
    }

    #[tokio::test]
    async fn with_keep_to_one_thread_the_work_runs_in_place() {
        keep_to_one_thread(true);
        let (ran, failed) = run_twice().await;
        keep_to_one_thread(false);
        assert_eq!(ran, thread::current().id());
        assert!(failed.contains("no luck"), "{failed}");
    }
}
