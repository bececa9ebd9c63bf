//! Calls from one service to another.
//!
//! ```
//! use muster_calls::{CallError, Endpoint, Endpoints, ServiceClient, Settings};
//!
//! async fn price() -> Result<(), CallError> {
//!     // The registry's client library returns a list that follows the registry.
//!     let instances = Endpoints::fixed([Endpoint::new("10.0.0.1", 8080), Endpoint::new("10.0.0.2", 8080)]);
//!     let shop = ServiceClient::new("shop", instances, Settings::default());
//!     let price = shop.get("/price?item=7").await?.into_body().collect(1_000).await?;
//!     Ok(())
//! }
//! ```
//!
//! # How a call is made
//!
//! 1. The call gets a deadline: the timeout from the [`Settings`], or less if the caller of this program waits less
//!    ([`RequestScope`]).
//! 2. A request that is marked as cached gets the answer of an equal request of the same scope.
//! 3. If too many calls failed recently, the call fails at once ([`Breaker`]), and also if too many are in flight. A
//!    [`Fallback`] can replace the answer.
//! 4. The call goes to one instance. Its share of the calls depends on its weight, its zone, its age and its earlier answers.
//!    Of two instances that are drawn by these shares, the much quicker one gets the call ([`Rule::Latency`]).
//! 5. If there is no good answer, the request goes to another instance, as far as that does no harm ([`Retry`]).
//!
//! [`ServiceClient::snapshot`] shows the state of all that, and counts what happened.
//!
//! # When an instance is left out
//!
//! - One pause of an instance is forgotten within a second. An instance that stays slow gets a trial call at growing intervals, up to
//!   about 30 s.
//! - An instance gets no calls for 10 s after 5 failures in a row, or if its share of failures in its latest 20 or 100 calls is 30 points
//!   above that of the others. The time doubles if the instance is still bad. The more often the others fail, the more failures it takes.
//!   If all instances fail together, none is left out.
//! - If an instance does not answer for 250 ms, the client tries to open a connection to it, at most once in a second. If that fails for
//!   500 ms, for example because the network to its zone is cut, it gets no calls, either. Idempotent calls that wait for it go to another
//!   instance. Others go on waiting until their timeout.
//! - At most half of the instances are left out in these ways, so that the others are not overloaded. If more cannot be reached, some calls
//!   begin there, and the idempotent ones go on to another instance after less than a second.
//!
//! # Blocking code
//!
//! A function that blocks its thread delays everything else in an async program. Hystrix gives such calls a small thread pool for each
//! service. In Rust, `spawn_blocking` and a semaphore do the same:
//!
//! ```
//! use std::io;
//! use std::time::Duration;
//! use tokio::sync::Semaphore;
//! use tokio::task::spawn_blocking;
//! use tokio::time::timeout;
//!
//! static THREADS: Semaphore = Semaphore::const_new(10);
//!
//! async fn report() -> io::Result<String> {
//!     // Fails at once if ten calls are in progress.
//!     let thread = THREADS.try_acquire().map_err(io::Error::other)?;
//!     let report = spawn_blocking(move || {
//!         let report = std::fs::read_to_string("/mnt/reports/today.txt");
//!         // A thread cannot be stopped. So it counts until here, even if nobody waits for it any more.
//!         drop(thread);
//!         report
//!     });
//!     timeout(Duration::from_secs(1), report).await??
//! }
//! ```
//!
//! If a client sends its requests with such a function ([`ServiceClient::with_transport`]), they also have a circuit breaker and a
//! [`Fallback`].
//!
//! # How it is built
//!
//! The rules are plain functions of their arguments, among them the time and random numbers: `plan` has the shares and the
//! choice, `health` and `outliers` the ejection of instances, `breaker` and `retry` what their names say. `client` puts them into the order
//! above. `balancer` keeps the newest list and what was learnt about each instance.

#![warn(missing_docs)]

mod balancer;
mod body;
mod breaker;
mod client;
mod clock;
mod deadline;
mod endpoint;
mod error;
mod fallback;
mod flight;
mod foreign;
mod health;
#[cfg(test)]
mod histories;
mod instance;
mod latency;
mod options;
mod outliers;
mod plan;
mod random;
mod retry;
mod scope;
mod services;
mod settings;
mod snapshot;
mod statistics;
#[cfg(test)]
mod tests;
mod trace;
mod transport;
mod verdict;
mod window;

pub use body::Body;
pub use breaker::CircuitState;
pub use client::{ServiceClient, WeakServiceClient};
pub use endpoint::{Endpoint, Endpoints, FirstList};
pub use error::CallError;
pub use fallback::Fallback;
pub use foreign::ForeignCall;
pub use options::CallOptions;
pub use scope::{RequestScope, ScopeLayer, Scoped};
pub use services::Services;
pub use settings::{Breaker, BreakerWindow, Ejection, Retry, Rule, Settings, TrialMode};
pub use snapshot::{InstanceSnapshot, Snapshot};
pub use statistics::{Counts, Event};
pub use trace::propagate_with;
