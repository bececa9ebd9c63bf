//! Calls from one service to another, with load balancing, retries and a circuit breaker.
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
//! 1. The call gets a deadline: the timeout from the [`Settings`], or the deadline of the incoming request if that is earlier
//!    ([`RequestScope`]).
//! 2. If the request is marked as cached, and an equal request was made in the same scope, it gets that request's response.
//! 3. The call fails at once if the circuit breaker is open ([`Breaker`]), or if too many calls are in flight. A [`Fallback`] can replace
//!    the error.
//! 4. The load balancer chooses an instance. An instance's share of the calls depends on its weight, its zone, its age and its earlier
//!    responses. Two instances are drawn by these shares, and if one is much faster, it gets the call ([`Rule::Latency`]).
//! 5. If the attempt fails and the request is safe to repeat, it is retried at another instance ([`Retry`]).
//!
//! [`ServiceClient::snapshot`] returns the state of the circuit breaker and of each instance, with counters for metrics.
//!
//! # When an instance gets no calls
//!
//! - **Slow instances.** A single pause stops counting within a second. An instance that stays slow gets only trial calls, at
//!   growing intervals of up to about 30 s.
//! - **Failing instances.** An instance is ejected for 10 s after 5 failures in a row. It is also ejected if its failure rate in its latest
//!   20 or 100 calls is 30 percentage points above that of the other instances. The ejection time doubles if the instance still fails
//!   afterwards. The more often the other instances fail, the more failures an ejection takes. If all instances fail together, none is
//!   ejected.
//! - **Unreachable instances.** If an instance does not answer for 250 ms, the client probes it by opening a connection, at most once a
//!   second. If the probe does not connect within 500 ms, for example because the network to its zone is cut, the instance is ejected.
//!   Idempotent calls that wait for it go to another instance. Other calls keep waiting until their timeout.
//! - **The limit.** At most half of the instances are ejected, so that the others are not overloaded. If more than half are unreachable,
//!   some calls still go to an unreachable instance first. Idempotent calls then move to another instance in less than a second.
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
//! The rules are pure functions, which take the time and random numbers as arguments. `plan` computes the shares and chooses an instance.
//! `health` and `outliers` decide which instances are ejected. `breaker` is the circuit breaker, and `retry` decides about retries.
//! `client` runs these steps in the order above. `balancer` keeps the newest instance list and the statistics of each instance.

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
mod names;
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
