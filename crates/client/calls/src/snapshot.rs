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
    /// The client's current settings.
    pub settings: Settings,
    /// The state of the circuit breaker.
    pub circuit: CircuitState,
    /// The number of calls whose answers are not completely read.
    pub in_flight: u32,
    /// The counters of the service. Each call counts once, however many attempts it took. Retries and fallbacks are additional events.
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
    /// The instance's cluster name, which Nacos uses for zones.
    pub cluster: String,
    /// The share of the calls that the instance gets, between 0 and 1.
    pub share: f64,
    /// The number of calls to the instance whose answers are not completely read.
    pub in_flight: u32,
    /// The response time that the next call can expect.
    pub expected_time: Duration,
    /// The remaining time of the instance's ejection. `None` if it is not ejected.
    pub ejected_for: Option<Duration>,
    /// The counters of the instance. Each attempt counts once.
    pub counts: Counts,
}
