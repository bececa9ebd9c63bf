//! The client library of muster, a service registry and configuration centre. It also works with Nacos 2.x and 3.x.
//!
//! A program registers its instances, and finds those of other services:
//!
//! ```no_run
//! use muster_sdk::{Instance, Naming};
//!
//! #[tokio::main]
//! async fn main() -> Result<(), muster_sdk::Error> {
//!     let naming = Naming::new(["127.0.0.1:8848"])?;
//!     let registration = naming.register("orders", Instance::local(8080)).await?;
//!     let orders = naming.query("orders").await?;
//!     println!("orders: {orders:?}");
//!     registration.deregister().await
//! }
//! ```
//!
//! The program calls other services by their names. Create one client for each service, and keep it. The client chooses an instance for
//! each call, keeps connections open, and avoids slow and failing instances:
//!
//! ```no_run
//! # async fn example(naming: muster_sdk::Naming) -> Result<(), muster_sdk::calls::CallError> {
//! let prices = naming.service("prices");
//! let answer = prices.get("/price?item=7").await?;
//! let price = answer.into_body().collect(1_000).await?;
//! println!("{}", String::from_utf8_lossy(&price));
//! # Ok(())
//! # }
//! ```
//!
//! - [`Naming`] is the client of the registry. [`NamingBuilder`] has its settings, such as the login, TLS and the disk cache.
//! - [`Registration`] keeps instances registered, and deregisters them when it is dropped.
//! - [`Endpoints`] is the instance list of a service, which the registry keeps up to date.
//! - [`Configs`] reads, publishes and watches configurations.
//! - [`ServiceClient`] calls a service. [`calls`] has everything about balancing, retries and circuit breakers.
//! - [`service_client`] turns a trait into a typed client of a service.
//! - [`Client`] uses the HTTP API, and also sends the commands of operators, such as `muster service`.
//!
//! # Errors
//!
//! Functions that ask the registry fail with [`Error`]. [`Error::Unreachable`] means that no server has answered in time, and
//! [`Error::Refused`] that a server does not accept the request, for example because a permission is missing. Calls to services fail
//! with [`CallError`](calls::CallError).
//!
//! # Features
//!
//! No feature is on by default.
//!
//! - `reqwest` adds `ServiceNames`, with which clients of `reqwest-middleware` 0.5 call services by name.
//! - `traces` adds `Traces`, which sends the spans of the program to Zipkin, or to a collector for OpenTelemetry.
//! - `operator` adds parts of [`Client`] for other HTTP requests, such as `Connector`.

#![warn(missing_docs)]
// On docs.rs, each item says which feature it needs.
#![cfg_attr(docsrs, feature(doc_cfg))]
// Some items are exported only with the feature.
#![cfg_attr(not(feature = "operator"), allow(unreachable_pub))]

#[doc(hidden)]
pub mod typed;

mod accounts;
mod admin;
mod admin_approval;
mod admin_configs;
mod admin_drain;
mod admin_migration;
mod admin_namespaces;
mod admin_sites;
mod admin_snapshots;
mod beat;
mod changes;
mod client;
mod config;
#[cfg(feature = "operator")]
mod config_listener;
mod connect;
mod discovery;
mod error;
mod gzip;
mod hellos;
#[cfg(feature = "reqwest")]
mod middleware;
mod naming;
mod notice;
mod oauth_clients;
mod servers;
mod service_info;
#[cfg(feature = "traces")]
mod traces;
mod watch;

pub use error::Error;
#[cfg(feature = "reqwest")]
pub use middleware::ServiceNames;
/// Turns a trait into a client that calls a service over HTTP.
///
/// ```
/// use muster_sdk::calls::CallError;
/// use muster_sdk::{Naming, service_client};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize)]
/// pub struct NewUser {
///     name: String,
/// }
///
/// #[derive(Deserialize)]
/// pub struct User {
///     id: u64,
///     name: String,
/// }
///
/// #[service_client(name = "user", path = "/users")]
/// pub trait UserApi {
///     #[get("/{id}")]
///     #[timeout = "300ms"]
///     async fn by_id(&self, id: u64, #[query] verbose: Option<bool>) -> Result<User, CallError>;
///
///     #[post]
///     async fn create(&self, #[json] user: &NewUser) -> Result<User, CallError>;
/// }
///
/// # async fn example(naming: Naming) -> Result<(), CallError> {
/// // Keep the client, because it keeps connections and learns which instances are good.
/// let users = UserApiClient::new(&naming);
/// let user = users.by_id(7, None).await?;
/// println!("{}", user.name);
/// # Ok(())
/// # }
/// ```
///
#[doc(inline)]
pub use muster_sdk_macros::service_client;
#[cfg(feature = "traces")]
pub use traces::{Traces, TracesBuilder};

pub use discovery::{ConfigWatch, Configs, Drained, Instance, Naming, NamingBuilder, Registration, Service};
#[doc(hidden)]
pub use muster_admin_model::sentences;
pub use muster_admin_model::{
    answers, approval, audit, configs, details, drains, logins, migration, plans, pods, pushes, refusals, sites,
};
pub use muster_calls as calls;
pub use muster_calls::{Endpoint, Endpoints, ServiceClient};

pub use admin::{InstanceChange, MemberChange};
pub use admin_configs::{ConfigFilter, ConfigWriteOptions, ConfigWriter};
pub use admin_drain::Drain;
pub use admin_namespaces::NamespaceSummary;
pub use beat::BeatEvent;
pub use changes::ChangeEvents;
pub use client::Client;
pub use config::Config;
pub use connect::Tls;
pub use naming::{Listed, ServiceRecord};
pub use oauth_clients::{ChosenSecret, OAuthClientSettings};
pub use servers::AGENT;
pub use watch::Watch;

#[cfg(feature = "operator")]
#[doc(hidden)]
pub use discovery::raw::{RawCaller, RawSession};
#[cfg(feature = "operator")]
pub use {connect::Connector, muster_outbound::basic_authorization, servers::innermost};
