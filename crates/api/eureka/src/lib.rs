//! Eureka's REST protocol, on the same registry as all other protocols.
//!
//! [`api`] routes requests to [`Eureka`]. Each call reads the request, makes one call to the naming service, and writes
//! the answer as JSON or XML.
//!
//! ```text
//! POST apps/{app} ──> registration ──> placing ──> Naming::register
//!                     read the body    which service and address
//!
//! GET apps, delta ──> registry ──> snapshot ──> rendered, else render
//!                     newest       with the services that have changed
//! ```
//!
//! An instance of an Eureka client is an ordinary ephemeral instance. The fields that only Eureka has, such as the instance id, are stored
//! with it as text ([`details`]). Several instance ids can share an [`address`]. For an instance that was registered over another protocol,
//! [`entry`] derives Eureka's fields from the instance's own data.
//!
//! During a migration, the cluster replicates with the old Eureka servers ([`servers`], [`received`]).
//!
//! Clients poll for the whole registry and for the delta of recent changes. Both responses are rendered once for each [`snapshot`], and all
//! clients that may read everything get the same bytes. The list of another client costs only what that client may read.

mod address;
mod answer;
mod batch;
mod body;
mod calls;
mod changes;
mod cut_off;
mod details;
mod endpoints;
mod entry;
mod heartbeats;
mod lists;
mod loaded;
mod lone_start;
mod names;
mod overview;
mod placing;
mod progress;
mod received;
mod registering;
mod registration;
mod registry;
mod render;
mod rendered;
mod servers;
mod service_names;
mod snapshot;
mod status;
mod tree;

pub use answer::{Answer, Format, Refusal};
pub use body::RequestBody;
pub use calls::{Eureka, Request};
pub use details::registered_by;
pub use endpoints::api;
pub use loaded::LazyEureka;
pub use rendered::List;
pub use servers::{IDENTITY, Server};
