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

    /// Leases of the service have lapsed, or are renewed again, although no instance was written.
    fn leases_changed(&self, _service: &ServiceKey) {}

    /// The store has replaced its whole state. It does not report what has happened to each instance.
    fn state_replaced(&self) {}
}
