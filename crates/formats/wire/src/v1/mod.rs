//! Nacos's HTTP API v1: its parameters and its JSON answers.

pub(crate) mod answers;
mod beat;
mod instance;
mod service;

pub use answers::{BeatAnswer, CatalogHost, CatalogRow, CatalogService, InstanceDetail, ServiceDetail};
pub use beat::{BeatForm, beat, beat_of};
pub use instance::{InstanceForm, attempted_registration, bare_instance, cluster, instance, port, sent_fields, weight};
pub use service::{ServiceParam, group, namespace, service};
