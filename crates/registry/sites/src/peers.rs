//! Requests between the members of one site.

use crate::protocol::Drain;
use muster_naming::copying::Request;
use muster_naming::journal::Cursor;
use muster_transport::Route;
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Deserialize, Serialize)]
pub(crate) enum PeerRequest {
    /// The copies of the site with this key, for a caller whose own have this age. Waits a moment if nothing has changed.
    Copies(u64, Cursor, Option<Duration>),
    /// Waits a moment until the member has taken up the command with this revision.
    Status(Option<u64>),
    /// What the sites that read from the member say about a drain.
    Drain(Drain),
    /// The keys of the sites that have read from the member lately.
    Reading,
}

impl Request for PeerRequest {
    const ROUTE: Route = Route::Sites;

    fn timeout(&self) -> Duration {
        Duration::from_secs(3)
    }
}
