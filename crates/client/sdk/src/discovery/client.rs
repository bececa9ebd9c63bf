//! [`Naming`] is the discovery client that programs use.

use super::followed_settings::{FollowedSettings, configuration_of};
use super::instance::Instance;
use super::registration::Registration;
use super::service::Service;
use super::shared::Handle;
use crate::error::Error;
use futures_util::stream::{self, BoxStream, StreamExt};
use muster_calls::{Endpoint, Endpoints, ServiceClient, Services, Settings};
use std::fmt;
use std::sync::Arc;
use tokio::time::Instant;

/// A client of the registry. Clones are cheap and share one connection.
///
/// ```no_run
/// use muster_sdk::{Instance, Naming};
///
/// # async fn example() -> Result<(), muster_sdk::Error> {
/// let naming = Naming::new(["127.0.0.1:8848"])?;
/// let registration = naming.register("orders", Instance::local(8080)).await?;
/// let mut orders = naming.watch("orders").await?;
/// println!("{:?}", orders.current());
/// while let Some(list) = orders.changed().await {
///     println!("{list:?}");
/// }
/// # Ok(())
/// # }
/// ```
///
/// # Failures
///
/// The client uses one of the servers. When that one fails or is being stopped, it connects to another one, registers everything
/// again and renews its subscriptions. Callers notice nothing. While no server can be reached, all lists stay as they are.
///
/// A background task on the tokio runtime does this work. The task ends when the client, all its [`Registration`]s and all its instance
/// lists have been dropped.
#[derive(Clone)]
pub struct Naming {
    pub(super) handle: Arc<Handle>,
}

impl Naming {
    /// Registers an instance of a service, and waits until the registry has confirmed it. The instance stays registered until
    /// the returned value is dropped.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`]. The instance is not registered then.
    pub async fn register(&self, service: impl Into<Service>, instance: Instance) -> Result<Registration, Error> {
        self.register_all(service, [instance]).await
    }

    /// Registers several instances of a service at once. See [`Naming::register`].
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`]. No instance is registered then.
    pub async fn register_all(
        &self,
        service: impl Into<Service>,
        instances: impl IntoIterator<Item = Instance>,
    ) -> Result<Registration, Error> {
        let (service, instances) = (service.into(), self.handle.in_zone(instances));
        let (id, confirmed) = self.handle.publications.lock().add(&service, instances.clone(), false);
        let registration = self.registration(service, id, instances);
        self.handle.confirmed(confirmed).await?;
        Ok(registration)
    }

    /// Registers an instance as soon as the registry can be reached and accepts it. Use it for programs that must start without
    /// the registry.
    pub fn register_later(&self, service: impl Into<Service>, instance: Instance) -> Registration {
        let (service, instances) = (service.into(), self.handle.in_zone([instance]));
        let (id, _) = self.handle.publications.lock().add(&service, instances.clone(), true);
        self.handle.wake.notify_one();
        self.registration(service, id, instances)
    }

    fn registration(&self, service: Service, id: u64, instances: Vec<Instance>) -> Registration {
        Registration {
            handle: self.handle.clone(),
            service,
            id,
            instances,
        }
    }

    /// Returns the enabled instances of a service, healthy or not. The list is empty if the service does not exist.
    ///
    /// The first query subscribes the client to the service, so further queries are answered from memory. The subscription ends after a
    /// minute without a query.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`].
    pub async fn query(&self, service: impl Into<Service>) -> Result<Arc<[Endpoint]>, Error> {
        Ok(self.watch(service).await?.current())
    }

    /// Subscribes to a service, and returns its instance list, which stays up to date. Waits until the first list has arrived.
    ///
    /// If no server can be reached, the first list is the one that was stored last, see
    /// [`NamingBuilder::cache_dir`](crate::NamingBuilder::cache_dir).
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`].
    pub async fn watch(&self, service: impl Into<Service>) -> Result<Endpoints, Error> {
        let (mut lists, first) = self.handle.subscriptions.lock().watch(&service.into());
        self.handle.confirmed(first).await?;
        // The caller begins with the present list. `changed` waits for the next one.
        lists.mark_unchanged();
        Ok(Endpoints::new(lists))
    }

    /// Returns a stream that yields the current instance list of a service, and then each new list.
    ///
    /// # Errors
    /// Those of [`Naming::watch`].
    pub async fn lists(&self, service: impl Into<Service>) -> Result<BoxStream<'static, Arc<[Endpoint]>>, Error> {
        let endpoints = self.watch(service).await?;
        let first = stream::iter([endpoints.current()]);
        let further = stream::unfold(endpoints, |mut endpoints| async move {
            Some((endpoints.changed().await?, endpoints))
        });
        Ok(first.chain(further).boxed())
    }

    /// Returns a client that calls the instances of a service. Its first calls wait for the first list.
    ///
    /// Create one client for each service, and keep it or its clones. A new client has no open connections and no statistics of the
    /// instances.
    pub fn service(&self, service: impl Into<Service>) -> ServiceClient {
        self.service_with(service, self.handle.calls.clone())
    }

    /// As [`Naming::service`], with settings for this service. If `settings` has no zone, the zone of this program is used.
    pub fn service_with(&self, service: impl Into<Service>, mut settings: Settings) -> ServiceClient {
        let service = service.into();
        settings.zone = settings.zone.or_else(|| self.handle.zone.clone());
        let client = ServiceClient::new(service.name(), self.endpoints(&service), settings.clone());
        if self.handle.follows_settings {
            let name = configuration_of(&service);
            let followed = FollowedSettings {
                service,
                client: client.downgrade(),
                own: settings,
            };
            self.handle.configs.lock().add(&name, Box::new(followed));
            self.handle.wake.notify_one();
        }
        client
    }

    /// Returns a client that calls services by URL. They are in the group `DEFAULT_GROUP`.
    ///
    /// ```no_run
    /// # async fn example(naming: muster_sdk::Naming) -> Result<(), muster_sdk::calls::CallError> {
    /// let services = naming.services();
    /// let item = services.get("http://orders/items/7").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn services(&self) -> Services {
        let naming = self.clone();
        Services::new(move |name| naming.service(Service::new(name)))
    }

    /// Returns the list of a service. It is empty until the first one is there.
    fn endpoints(&self, service: &Service) -> Endpoints {
        let mut subscriptions = self.handle.subscriptions.lock();
        let endpoints = subscriptions.for_calls(service);
        if self.handle.disk.is_some() && subscriptions.is_expected(service) {
            // It fails only if the runtime has ended.
            let _ = self.handle.expected.send((service.clone(), Instant::now()));
        }
        self.handle.wake.notify_one();
        endpoints
    }

    /// Returns the server that the client is connected to, as `host:port`. `None` while there is none.
    pub fn server(&self) -> Option<String> {
        let connection = self.handle.connection.lock();
        connection.server.as_ref().map(|server| server.text.clone())
    }
}

impl fmt::Debug for Naming {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Naming")
            .field("server", &self.server())
            .finish_non_exhaustive()
    }
}
