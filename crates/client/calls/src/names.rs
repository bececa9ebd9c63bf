//! Resolves the hosts of instances that are registered by name.

use futures_util::future::BoxFuture;
use hyper_util::client::legacy::connect::dns::Name;
use muster_resolver::{LookupError, Resolver};
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::task::{Context, Poll};
use tower::Service;

static INSTANCES: LazyLock<Resolver> = LazyLock::new(Resolver::for_instances);

/// The resolver for hyper. While lookups fail or are slow, it gives the last answer.
#[derive(Clone)]
pub(crate) struct Names;

impl Service<Name> for Names {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = LookupError;
    type Future = BoxFuture<'static, Result<Self::Response, LookupError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), LookupError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        Box::pin(async move {
            let found = INSTANCES.addresses(name.as_str()).await?;
            // hyper sets the port.
            let addresses: Vec<_> = found.into_iter().map(|ip| SocketAddr::new(ip, 0)).collect();
            Ok(addresses.into_iter())
        })
    }
}
