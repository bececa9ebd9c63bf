//! How stores report what they have changed.

use crate::{InstanceChange, ServiceKey, Trace};

/// Receives the changes that a store has applied: one call for each service in a batch. Reads from the store return the
/// new state by then. The store waits for the call, so implementations must return at once.
pub trait ChangeSink: Send + Sync + 'static {
    fn changed(&self, service: &ServiceKey, trace: Trace);

    /// An operator has deleted the service. Called after `changed`, and also if the store had no record of the service.
    fn deleted(&self, _service: &ServiceKey) {}

    /// What has happened to an instance. Called after `changed`, on every member.
    fn instance_changed(&self, _change: &InstanceChange) {}

    /// Whether the protection threshold of the service sends clients to unhealthy instances although others are healthy. The store
    /// asks before it keeps instances for longer than their leases.
    fn masks_some(&self, _service: &ServiceKey) -> bool {
        false
    }

    /// The store has replaced its whole state. It does not report what has happened to each instance.
    fn state_replaced(&self) {}
}
