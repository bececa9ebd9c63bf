//! The instances of a service, as a list that changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

/// One instance of a service.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Endpoint {
    /// An IP address or a host name.
    pub host: String,
    /// The port for calls.
    pub port: u16,
    /// The instance's cluster name, which Nacos uses for zones.
    pub cluster: String,
    /// The share of the calls, relative to the other instances. An instance with weight 0 gets no calls.
    pub weight: f64,
    /// Whether the registry reports the instance as healthy.
    pub healthy: bool,
    /// The metadata that the instance has registered, such as its `zone`.
    pub metadata: Arc<BTreeMap<String, String>>,
}

impl Endpoint {
    /// Returns a healthy instance with weight 1, without metadata, in the cluster `DEFAULT`.
    pub fn new(host: impl Into<String>, port: u16) -> Self {
        Self {
            host: host.into(),
            port,
            cluster: "DEFAULT".to_owned(),
            weight: 1.0,
            healthy: true,
            metadata: Arc::default(),
        }
    }
}

/// Whether the first instance list has arrived from the registry. This decides what a call does while the list is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FirstList {
    /// The first list has not arrived yet. Calls wait for it until their timeout.
    Expected,
    /// The first list has arrived, or no server answers. Calls wait for an instance as
    /// [`Settings::instance_wait`](crate::Settings::instance_wait) says.
    Settled,
    /// The registry has refused the list, for this reason. Calls fail at once with [`CallError::NoList`](crate::CallError::NoList).
    Refused(String),
}

/// The newest list of the instances of a service. Clones see the same changes.
#[derive(Clone, Debug)]
pub struct Endpoints {
    lists: watch::Receiver<Arc<[Endpoint]>>,
    first: Option<watch::Receiver<FirstList>>,
}

impl Endpoints {
    /// Follows the lists that are sent to `lists`. When the sender is gone, the last list stays.
    pub fn new(lists: watch::Receiver<Arc<[Endpoint]>>) -> Self {
        Self { lists, first: None }
    }

    /// Adds a channel that reports whether the first list has arrived. The sender must send a list before it reports
    /// [`FirstList::Settled`].
    #[must_use]
    pub fn with_first_list(mut self, first: watch::Receiver<FirstList>) -> Self {
        self.first = Some(first);
        self
    }

    /// Returns a list that never changes.
    pub fn fixed(list: impl Into<Arc<[Endpoint]>>) -> Self {
        Self::new(watch::channel(list.into()).1)
    }

    /// Returns the newest list.
    pub fn current(&self) -> Arc<[Endpoint]> {
        self.lists.borrow().clone()
    }

    /// Waits until the list changes, and returns the newest list.
    ///
    /// Returns `None` when no more lists can come.
    pub async fn changed(&mut self) -> Option<Arc<[Endpoint]>> {
        self.lists.changed().await.ok()?;
        Some(self.take())
    }

    /// Returns how far the source has got, for [`Endpoints::has_news`].
    pub(crate) fn first_list(&mut self) -> FirstList {
        let first = self.first.as_mut().map(|first| first.borrow_and_update().clone());
        first.unwrap_or(FirstList::Settled)
    }

    /// Waits for another list, or for another value of [`Endpoints::first_list`]. Returns `false` when no more lists can come.
    pub(crate) async fn has_news(&mut self) -> bool {
        let progress = async { self.first.as_mut()?.changed().await.ok() };
        tokio::select! {
            list = self.lists.changed() => list.is_ok(),
            Some(()) = progress => true,
        }
    }

    /// Says whether there may be a list that [`Endpoints::take`] has not returned. Does not lock.
    pub(crate) fn is_newer(&self) -> bool {
        self.lists.has_changed().unwrap_or(true)
    }

    /// Says whether the list can change no more.
    pub(crate) fn is_final(&self) -> bool {
        self.lists.has_changed().is_err()
    }

    pub(crate) fn take(&mut self) -> Arc<[Endpoint]> {
        self.lists.borrow_and_update().clone()
    }
}
