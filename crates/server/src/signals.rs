//! Waits for requests to stop the process.

use muster_runtime::system::StopSignals;
use std::io::Read;
use tokio::sync::watch;

/// Counts the requests to stop the process. The first one asks for a graceful stop, the second one for an immediate
/// one.
#[derive(Clone)]
pub(crate) struct StopRequests(watch::Receiver<u32>);

impl StopRequests {
    /// Counts the signals and, if `end_with_stdin`, the end of standard input. A parent process can pass a pipe,
    /// which the system closes when the parent ends. The returned future must be polled.
    ///
    /// # Errors
    /// The system refuses a signal handler.
    pub(crate) fn listen(end_with_stdin: bool) -> std::io::Result<(Self, impl Future<Output = ()>)> {
        let (count, requests) = watch::channel(0_u32);
        let mut signals = StopSignals::listen()?;
        if end_with_stdin {
            let count = count.clone();
            // In a thread of its own, because the runtime cannot end during a blocking read.
            std::thread::Builder::new().name("stdin".to_owned()).spawn(move || {
                let mut ignored = [0; 64];
                while matches!(std::io::stdin().read(&mut ignored), Ok(read) if read > 0) {}
                count.send_modify(|count| *count += 1);
            })?;
        }
        let listening = async move {
            loop {
                signals.next().await;
                count.send_modify(|count| *count += 1);
            }
        };
        Ok((Self(requests), listening))
    }

    pub(crate) fn is_requested(&self) -> bool {
        *self.0.borrow() > 0
    }

    /// Waits for the request with this number, from 1.
    pub(crate) async fn wait_for(&self, number: u32) {
        let mut requests = self.0.clone();
        if requests.wait_for(|count| *count >= number).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
