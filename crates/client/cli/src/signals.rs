//! The end of commands that run until they are stopped.

/// Returns at Ctrl-C, or at another signal to stop.
pub(crate) async fn stop_requested() {
    match muster_runtime::system::StopSignals::listen() {
        Ok(mut signals) => signals.next().await,
        Err(_) => std::future::pending().await,
    }
}
