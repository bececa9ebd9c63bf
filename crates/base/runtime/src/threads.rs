//! Additional runtimes with their own threads.

use std::io;
use tokio::runtime::{Builder, Handle, Runtime};

/// A runtime with its own threads, for tasks that must not wait behind others. Dropping it ends its tasks.
#[derive(Debug)]
pub struct Threads(Option<Runtime>);

impl Threads {
    /// Starts `count` threads that are called `name`.
    ///
    /// # Errors
    /// The system refuses a thread or a file descriptor.
    pub fn start(name: &str, count: usize) -> io::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(count)
            .thread_name(name)
            .enable_all()
            .build()?;
        Ok(Self(Some(runtime)))
    }

    /// Returns the handle for [`Tasks::on`](crate::Tasks::on).
    pub fn runtime(&self) -> Handle {
        let runtime = self.0.as_ref().expect("there until it is dropped");
        runtime.handle().clone()
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        // A plain drop would block until the threads have ended, which panics in an async context.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
