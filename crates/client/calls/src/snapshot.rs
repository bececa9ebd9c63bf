//! What a client knows about a service, for metrics and for people.

use crate::breaker::CircuitState;
use crate::settings::Settings;
use crate::statistics::Counts;
use std::time::Duration;

/// What a [`ServiceClient`](crate::ServiceClient) knows about its service.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// The name of the service.
    pub service: String,
    /// How it is called at present.
    pub settings: Settings,
    /// Whether calls are made.
    pub circuit: CircuitState,
    /// The number of calls whose answers are not completely read.
    pub in_flight: u32,
    /// One event for each call, whatever the number of its attempts, and more for its retries and its fallback.
    pub counts: Counts,
    /// The instances in the newest list.
    pub instances: Vec<InstanceSnapshot>,
}

/// What a client knows about one instance.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct InstanceSnapshot {
    /// Host and port.
    pub address: String,
    /// The part of the service that the instance belongs to.
    pub cluster: String,
    /// The share of the calls that the instance gets, between 0 and 1.
    pub share: f64,
    /// The number of calls to the instance whose answers are not completely read.
    pub in_flight: u32,
    /// The response time that the next call can expect.
    pub expected_time: Duration,
    /// How much longer the instance gets no calls, because its answers were bad.
    pub ejected_for: Option<Duration>,
    /// One event for each attempt.
    pub counts: Counts,
}
