//! [`Registration`] keeps instances registered until it is dropped.

use super::instance::Instance;
use super::service::Service;
use super::shared::Handle;
use crate::error::Error;
use std::fmt;
use std::sync::Arc;

/// Keeps instances registered. Dropping it deregisters them.
///
/// The client registers them again after each reconnect. If the program dies, the registry removes them as soon as it notices
/// the end of the connection.
#[must_use = "the instance is deregistered when this value is dropped"]
pub struct Registration {
    pub(super) handle: Arc<Handle>,
    pub(super) service: Service,
    pub(super) id: u64,
    pub(super) instances: Vec<Instance>,
}

impl Registration {
    /// Registers other instances in place of the present ones. Use it to change a weight or metadata.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`]. The client tries again until the registry accepts it.
    pub async fn update(&mut self, instances: impl IntoIterator<Item = Instance>) -> Result<(), Error> {
        self.instances = self.handle.in_zone(instances);
        self.replace().await
    }

    /// Deregisters the instances, and waits until the registry has confirmed it.
    ///
    /// # Errors
    /// [`Error::Unreachable`]: no server has confirmed the deregistration. The registry removes the instances at the latest when the
    /// connection closes.
    pub async fn deregister(self) -> Result<(), Error> {
        let removed = self.handle.publications.lock().remove(&self.service, self.id);
        self.handle.confirmed(removed).await
    }

    pub(super) async fn replace(&self) -> Result<(), Error> {
        let instances = self.instances.clone();
        let replaced = self
            .handle
            .publications
            .lock()
            .replace(&self.service, self.id, instances);
        self.handle.confirmed(replaced).await
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        // Nobody waits for the outcome.
        drop(self.handle.publications.lock().remove(&self.service, self.id));
        self.handle.wake.notify_one();
    }
}

impl fmt::Debug for Registration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registration")
            .field("service", &self.service)
            .field("instances", &self.instances)
            .finish_non_exhaustive()
    }
}
