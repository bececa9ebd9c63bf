//! The types that all crates share: services, instances, members and changes.
//!
//! - A [`ServiceKey`] identifies a service, an [`InstanceKey`] one of its instances.
//! - [`Instance`] and [`ServiceSettings`] are the data behind these keys.
//! - A [`Caller`] sent a request, and has [`Permissions`].
//! - A [`ConfigKey`] identifies a configuration.
//! - A [`ServiceSnapshot`] is the state of a service at one moment. Queries and pushes read it.
//!
//! Constructors check all rules, so a value of these types is always valid and other crates do not check it again.
//!
//! These types are plain values. They do no I/O, read no clock and are not serializable. Each format has an owner: the
//! crate `wire` encodes them for clients, and the crates that store or replicate them have formats of their own.

mod access;
mod address;
mod attempt;
mod audit_action;
mod caller;
mod change;
mod change_sink;
mod configuration;
mod connection;
mod consent;
mod date_time;
mod edit;
mod encoded_instances;
mod error_kind;
mod instance;
mod instance_change;
mod list_entry;
mod member;
mod metadata;
mod name_policy;
mod names;
mod namespace;
mod networks;
mod origin;
mod own_id;
mod pattern;
mod permission;
mod prefix_map;
mod release;
mod service;
mod service_order;
mod service_state;
mod site;
mod snapshot;
mod timings;
mod token_scope;
mod translation;
mod until_restart;

pub use access::{Access, Action};
pub use address::{AddressSet, canonical_host, instance_at, is_same_host};
pub use attempt::RegistrationAttempt;
pub use audit_action::AuditAction;
pub use caller::{
    Bearer, Caller, External, ExternalSession, Login, NACOS_DEFAULT_PASSWORD, NACOS_LDAP_PREFIX, Principal, QUICK_HASH,
};
pub use change::{ChangeId, Stamp, Trace};
pub use change_sink::ChangeSink;
pub use configuration::{ConfigDraft, ConfigKey};
pub use connection::ConnectionId;
pub use consent::Consent;
pub use date_time::{parse_date_time, utc_date_time};
pub use edit::{InstanceEdit, MetadataEdit};
pub use error_kind::{ErrorKind, ErrorMessage, HasKind};
pub use instance::{ClientId, Edited, Editor, Instance, InstanceKey, Kind, Registered, Weight, WeightError};
pub use instance_change::{ChangeCause, InstanceChange, InstanceEvent, Replaced};
pub use list_entry::{ListEntry, Withheld};
pub use member::{Member, MemberError, MemberId, PEER_PORT_OFFSET};
pub use metadata::Metadata;
pub use name_policy::{NamePolicy, RefusedName};
pub use names::{
    ClusterName, ConfigId, GroupName, Host, NameError, NameField, NameProblem, NamespaceId, ServiceKey, ServiceName,
};
pub use namespace::NamespaceInfo;
pub use networks::{Networks, NotANetwork};
pub use origin::Origin;
pub use pattern::matches_wildcards;
pub use permission::{Permission, PermissionError, Permissions, ReadableServices, Resource};
pub use release::Release;
pub use service::{ClusterSettings, HealthChecker, Selector, ServiceSettings};
pub use service_order::ServiceOrder;
pub use service_state::{InstanceCounts, ServiceState};
pub use site::SiteRule;
pub use snapshot::{RenderKey, Renders, ServiceSnapshot};
pub use timings::{BeatTimings, TimingsError};
pub use token_scope::TokenScope;
pub use translation::{NacosVersion, Translation};
