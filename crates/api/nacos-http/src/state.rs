//! What the handlers of Nacos's API share.

use muster_runtime::{Quota, SourceShare};
use std::sync::Arc;

/// The most requests that wait until a configuration changes. Each has a connection of its own.
const CONFIG_POLLS_MAX: usize = 20_000;

pub struct State {
    /// Limits the requests that wait until a configuration changes.
    pub config_polls: Arc<Quota>,
}

impl State {
    pub fn new(share: &SourceShare) -> Self {
        Self {
            config_polls: Quota::new(CONFIG_POLLS_MAX, share),
        }
    }
}
