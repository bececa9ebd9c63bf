//! Withholds instances whose Kubernetes pods are not ready or are terminating (docs/guide/kubernetes.md, docs/adr/036-pods.md).
//!
//! ```text
//! API server ──list, watch──> Pod ──> Table ──changed addresses──> naming marks their services
//! naming makes a list ──> judge(Table, instances) ──> the instances to withhold
//! ```
//!
//! Each node watches for itself, and writes neither to Kubernetes nor to a store. [`Table`] and [`judge`] are pure.
//!
//! Guarantees (G19):
//! - An instance is withheld while its pod is not ready or is terminating, unless its service has no better one.
//! - A fault of Kubernetes empties no list: see [`judge`] and [`Trust`].
//! - A change of a pod that changes no verdict causes no push.

mod access;
mod api;
mod contact;
mod follower;
mod known;
pub mod metrics;
mod pod;
mod reflector;
mod rule;
mod table;

pub use access::Access;
pub use api::{ApiServer, Error, Event, Page};
pub use follower::Follower;
pub use known::Config;
pub use pod::{Pod, PodObject};
pub use rule::judge;
pub use table::{Table, Trust};
