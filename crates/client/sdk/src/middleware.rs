//! Lets `reqwest` call services by their names.

use http::Extensions;
use muster_calls::{CallError, RequestScope, Services};
use reqwest::{Request, Response, Url};
use reqwest_middleware::{Error, Middleware, Next, Result};

/// Sends requests of `reqwest` to the services that their URLs name, as in `http://order-service/orders/7`.
///
/// ```no_run
/// # fn example(naming: &muster_sdk::Naming) {
/// use muster_sdk::ServiceNames;
///
/// let client = reqwest_middleware::ClientBuilder::new(reqwest::Client::new())
///     .with(ServiceNames::new(naming.services()))
///     .build();
/// # }
/// ```
///
/// The host of a URL is treated as a service name if the scheme is `http` and the host has neither a dot nor a port. Other requests pass
/// unchanged. `reqwest` converts hosts to lower case, so the services must have names in lower case.
///
/// The instance is chosen as for a [`ServiceClient`](crate::ServiceClient), which also learns from the answers. Requests are sent
/// once, and there is no circuit breaker. Add a middleware for retries before this one, so that each attempt can go to another
/// instance.
#[derive(Clone, Debug)]
pub struct ServiceNames(Services);

impl ServiceNames {
    /// Finds the instances with `services`, which [`Naming::services`](crate::Naming::services) returns.
    pub fn new(services: Services) -> Self {
        Self(services)
    }
}

#[async_trait::async_trait]
impl Middleware for ServiceNames {
    async fn handle(&self, mut request: Request, extensions: &mut Extensions, next: Next<'_>) -> Result<Response> {
        let Some(service) = service(request.url()) else {
            return next.run(request, extensions).await;
        };
        let client = self.0.client(&service).map_err(Error::middleware)?;
        let call = client.begin(request.headers_mut()).await.map_err(Error::middleware)?;
        let (address, url) = (call.address().clone(), request.url_mut());
        if url.set_host(Some(address.host())).is_err() || url.set_port(address.port_u16()).is_err() {
            let reason = format!("{address} cannot be a part of a URL");
            return Err(Error::middleware(CallError::InvalidRequest { reason }));
        }
        if let Some(left) = RequestScope::time_left() {
            let timeout = request.timeout_mut();
            *timeout = Some(timeout.map_or(left, |timeout| timeout.min(left)));
        }
        let answer = next.run(request, extensions).await;
        match &answer {
            Ok(response) => call.end(Ok(response.status())),
            // So an instance that got hardly any time for its answer is not ejected.
            Err(error) if error.is_timeout() => call.end(Err(CallError::DeadlineExceeded { service })),
            Err(Error::Reqwest(_)) => call.end(Err(CallError::Connection {
                instance: address.to_string(),
                reason: "there is no answer".to_owned(),
            })),
            // Another middleware has failed. That says nothing about the instance.
            Err(Error::Middleware(_)) => {}
        }
        answer
    }
}

/// Returns the service that a URL names.
fn service(url: &Url) -> Option<String> {
    let host = url.host_str()?;
    let is_name = !host.contains(['.', ':']) && host != "localhost";
    (is_name && url.scheme() == "http" && url.port().is_none()).then(|| host.to_owned())
}
