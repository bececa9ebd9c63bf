//! Tells systemd the state of the node, if it runs as a unit with `Type=notify`.

use muster_naming::Naming;
use muster_runtime::{blocking, system};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long `systemctl start` waits for other members at most. The first node of a new cluster cannot be ready alone, and a node
/// that waits must not be killed.
const START_WAIT: Duration = Duration::from_secs(30);

/// Whether systemd was told that the unit has started.
static HAS_STARTED: AtomicBool = AtomicBool::new(false);

/// Sends a message such as `READY=1`. Does nothing unless systemd has named a socket.
pub(crate) fn notify(message: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else {
        return;
    };
    if let Err(error) = system::send_to_local_socket(&socket, message) {
        tracing::warn!(%error, "cannot send the state of the node to systemd");
    }
}

/// Waits until the node has loaded its state. If that takes long, the unit counts as started before.
pub(crate) async fn start_until<T>(loaded: impl Future<Output = T>) -> T {
    tokio::pin!(loaded);
    tokio::select! {
        output = &mut loaded => output,
        () = tokio::time::sleep(START_WAIT) => {
            notify_started("not ready yet; /health/ready says what the node waits for");
            loaded.await
        }
    }
}

/// Says that the unit has started. `systemctl status` shows `status`.
pub(crate) fn notify_started(status: &str) {
    HAS_STARTED.store(true, Ordering::Release);
    notify(&format!("READY=1\nSTATUS={status}"));
}

/// Says that the node reads its settings again. [`notify_reloaded`] must follow.
pub(crate) fn notify_reload() {
    if !HAS_STARTED.load(Ordering::Acquire) {
        return;
    }
    // systemd compares it with the time of its signal.
    let now_us = system::monotonic_time().as_micros();
    notify(&format!("RELOADING=1\nMONOTONIC_USEC={now_us}"));
}

/// Says that the node has read its settings again. While the node starts, systemd would take this for the end of the start.
pub(crate) fn notify_reloaded() {
    if HAS_STARTED.load(Ordering::Acquire) {
        notify("READY=1");
    }
}

/// Returns the interval between two messages to the watchdog: half of `WatchdogSec`. `None` if the unit does not set it.
pub(crate) fn watchdog_interval() -> Option<Duration> {
    let text = std::env::var_os("WATCHDOG_USEC")?;
    let us: u64 = text.to_str()?.parse().ok()?;
    Some(Duration::from_micros(us / 2)).filter(|interval| !interval.is_zero())
}

/// Says in each interval that the node works, unless some of its threads are stuck. Never returns.
pub(crate) async fn feed_watchdog(interval: Duration, naming: Naming) {
    let mut ticks = tokio::time::interval(interval);
    loop {
        ticks.tick().await;
        if !naming.standing().is_stuck() {
            // The socket of a busy systemd blocks.
            let _ = blocking(|| notify("WATCHDOG=1")).await;
        }
    }
}
