//! Stores changed lists, gives them to calls that wait, and watches the switch that makes clients use the stored ones.

use super::service::Service;
use super::shared::Shared;
use std::future::pending;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

/// A list that changes often is stored once in this time.
const EVERY: Duration = Duration::from_secs(1);
/// How long calls wait for the list of a server before they use the stored one. Their timeouts can be short.
const CALLS_WAIT: Duration = Duration::from_millis(200);

/// Shows the stored list of each service in `expected` for which no server has answered in time.
pub(super) async fn stand_in(shared: &Shared, mut expected: mpsc::UnboundedReceiver<(Service, Instant)>) {
    while let Some((service, since)) = expected.recv().await {
        sleep_until(since + CALLS_WAIT).await;
        let is_expected = shared.subscriptions.lock().is_expected(&service);
        if is_expected {
            shared.restore_list(&service).await;
        }
    }
}

pub(super) async fn keep(shared: &Shared) {
    let Some(disk) = &shared.disk else {
        return pending().await;
    };
    let mut was_alone = false;
    loop {
        let is_failed_over = disk.is_failed_over().await;
        shared.subscriptions.lock().fail_over(is_failed_over);
        // The worker restores lists only after it has tried every server. If none of them answers, callers do not wait that long.
        let is_alone = shared.connection.lock().server.is_none();
        if is_failed_over || (was_alone && is_alone) {
            shared.restore_lists().await;
        }
        was_alone = is_alone;
        let changed = shared.subscriptions.lock().take_changed();
        for (service, list) in changed {
            if let Err(error) = disk.store(&service, &list).await {
                tracing::warn!(%service, %error, "cannot store the list");
            }
        }
        sleep(EVERY).await;
    }
}
