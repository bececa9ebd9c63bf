//! What the handlers of Zipkin's API share.

use crate::Collector;
use muster_net::turns::Turns;
use std::sync::Arc;

pub(super) struct ApiState {
    pub(super) collector: Arc<Collector>,
    /// The requests with spans.
    pub(super) turns: Turns,
}
