//! What the handlers of Zipkin's API share.

use crate::Collector;
use muster_http::call::Call;
use muster_net::turns::Turns;
use std::sync::Arc;

pub(super) struct State {
    pub(super) collector: Arc<Collector>,
    /// The requests with spans.
    pub(super) turns: Turns,
}

pub(super) fn collector<'c>(call: &'c Call<'_>) -> &'c Collector {
    &call.api_state::<State>().collector
}
