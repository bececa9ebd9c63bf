//! Calls services by their names.

use crate::body::Body;
use crate::client::ServiceClient;
use crate::error::CallError;
use futures_util::future::BoxFuture;
use http::uri::Scheme;
use http::{Request, Response};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};

/// More services are refused, so that names from outside cannot fill the memory. Those without instances make room.
const SERVICES_MAX: usize = 1_000;

/// Calls services by their names, as in `http://order-service/orders/7`.
///
/// ```
/// # use muster_calls::{CallError, Endpoint, Endpoints, ServiceClient, Services, Settings};
/// # async fn call() -> Result<(), CallError> {
/// // A real program asks the registry for the instances.
/// let services = Services::new(|name| {
///     let instances = Endpoints::fixed([Endpoint::new("127.0.0.1", 8080)]);
///     ServiceClient::new(name, instances, Settings::default())
/// });
/// let response = services.get("http://order-service/orders/7").await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Services(Arc<Inner>);

struct Inner {
    connect: Box<dyn Fn(&str) -> ServiceClient + Send + Sync>,
    clients: Mutex<HashMap<String, ServiceClient>>,
}

impl Services {
    /// Creates the set of clients. `connect` creates the client for a service name. It is called once for each service, and must not block.
    /// It need not wait for the first instance list, because calls do that.
    pub fn new(connect: impl Fn(&str) -> ServiceClient + Send + Sync + 'static) -> Self {
        Self(Arc::new(Inner {
            connect: Box::new(connect),
            clients: Mutex::default(),
        }))
    }

    /// Returns the client for the service `name`.
    ///
    /// # Errors
    /// [`CallError::InvalidRequest`] if the limit of 1,000 clients is reached. Clients of services without instances are dropped first.
    pub fn client(&self, name: &str) -> Result<ServiceClient, CallError> {
        let mut clients = self.0.clients.lock();
        if let Some(client) = clients.get(name) {
            return Ok(client.clone());
        }
        if clients.len() >= SERVICES_MAX {
            clients.retain(|_, client| !client.snapshot().instances.is_empty());
        }
        if clients.len() >= SERVICES_MAX {
            return Err(invalid(format!(
                "this program calls {SERVICES_MAX} other services already"
            )));
        }
        let client = (self.0.connect)(name);
        clients.insert(name.to_owned(), client.clone());
        Ok(client)
    }

    /// Sends `request` to the service that its URI names as the host.
    ///
    /// # Errors
    /// As [`ServiceClient::send`], and [`CallError::InvalidRequest`] if the URI is not like `http://SERVICE/PATH`.
    pub async fn send(&self, request: Request<Body>) -> Result<Response<Body>, CallError> {
        let uri = request.uri();
        let name = match (uri.scheme(), uri.authority()) {
            (Some(scheme), Some(service)) if *scheme == Scheme::HTTP && !service.as_str().contains('@') => {
                service.as_str()
            }
            // Without the URL: it can contain a password.
            _ => return Err(invalid("the URL must be like http://SERVICE/PATH".to_owned())),
        };
        self.client(name)?.send(request).await
    }

    /// Sends a GET request for `url`, such as `http://order-service/orders/7`.
    ///
    /// # Errors
    /// As [`Services::send`].
    pub async fn get(&self, url: &str) -> Result<Response<Body>, CallError> {
        self.send(Request::get(url).body(Body::empty())?).await
    }
}

impl tower::Service<Request<Body>> for Services {
    type Response = Response<Body>;
    type Error = CallError;
    type Future = BoxFuture<'static, Result<Response<Body>, CallError>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), CallError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let services = self.clone();
        Box::pin(async move { services.send(request).await })
    }
}

impl fmt::Debug for Services {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.clients.lock().keys()).finish()
    }
}

fn invalid(reason: String) -> CallError {
    CallError::InvalidRequest { reason }
}
