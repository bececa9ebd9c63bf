//! Calls between the members of a cluster.
//!
//! A call sends one message to one [`Route`] of one member and returns one message. The crates above declare each
//! call as an [`Rpc`] with the types of its messages. Raft and the ephemeral store pass bytes, and register a [`Handler`].
//!
//! [`Transport`] has two implementations. [`grpc`] connects processes. `memory`, with the feature `testing`, connects the members of one test, and
//! can cut and delay the links between them.
//!
//! Each call names its caller, its receiver and its cluster, and a node refuses a call that is meant for another node.
//! So a node that reuses the address of a former member does not get that member's calls. The [`Gate`] keeps clusters apart.

mod error;
mod failure;
mod gate;
pub mod grpc;
#[cfg(any(test, feature = "testing"))]
pub mod memory;
mod route;
mod rpc;

pub use error::Error;
pub use failure::{Failure, FailureKind};
pub use gate::{Affiliation, Gate};
pub use route::{Lane, Route};
pub use rpc::{Rpc, RpcError};

use bytes::Bytes;
use muster_model::MemberId;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// A boxed future. The traits of this crate are used as trait objects.
pub type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send + 'static>>;

/// Why a handler failed. The caller sees [`Error::NotReady`] or [`Error::Failed`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HandlerError {
    NotReady,
    Failed(String),
}

/// Serves one route.
pub trait Handler: Send + Sync + 'static {
    fn handle(&self, from: MemberId, body: Bytes) -> Boxed<Result<Bytes, HandlerError>>;
}

impl<F, Fut> Handler for F
where
    F: Fn(MemberId, Bytes) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Result<Bytes, HandlerError>> + Send + 'static,
{
    fn handle(&self, from: MemberId, body: Bytes) -> Boxed<Result<Bytes, HandlerError>> {
        Box::pin(self(from, body))
    }
}

/// Waits for the answer to an empty call. A member that refuses such a call is there, too.
fn is_there(call: Boxed<Result<Bytes, Error>>) -> Boxed<Result<(), Error>> {
    Box::pin(async move {
        match call.await {
            Ok(_) | Err(Error::NotReady(_) | Error::Failed { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    })
}

/// One member's access to the others. Used as `Arc<dyn Transport>`.
pub trait Transport: Send + Sync + 'static {
    /// The member that makes the calls.
    fn local(&self) -> MemberId;

    fn gate(&self) -> &Gate;

    /// Calls `route` of member `to`, and gives up after `within`.
    fn call(&self, to: MemberId, route: Route, body: Bytes, within: Duration) -> Boxed<Result<Bytes, Error>>;

    /// Registers the handler of `route` and replaces an earlier one. A route without a handler answers
    /// [`Error::NotReady`].
    fn serve(&self, route: Route, handler: Arc<dyn Handler>);

    /// Checks that `member` runs at `address`, before it becomes a member that can be called. Transports without
    /// addresses find it by its id.
    ///
    /// Fails as [`Transport::call`] does: with [`Error::WrongPeer`] if another member or another cluster answers.
    fn probe(&self, member: MemberId, address: String, within: Duration) -> Boxed<Result<(), Error>> {
        let _ = address;
        is_there(self.call(member, Route::RaftForward, Bytes::new(), within))
    }

    /// Returns the last failed call to `member` at its current address.
    fn last_failure(&self, member: MemberId) -> Option<Failure> {
        let _ = member;
        None
    }

    /// Replaces the list of members that can be called, with their peer addresses. Connections to changed addresses are
    /// closed.
    fn set_peers(&self, peers: Vec<(MemberId, String)>);
}
