//! The formats that Nacos clients write and read: HTTP forms, JSON answers, gRPC payloads and UDP datagrams.
//!
//! - [`Form`] holds the parameters of an HTTP request. [`v1`] and [`v2`] turn them into values of `muster_model`; v3
//!   uses the same parameters as v2. A [`Refusal`] carries the error text that Nacos answers.
//! - [`v1`], [`v2`] and [`v3`] also hold the JSON answers of each API version. [`service_list`] renders the list of a
//!   service, the answer that clients ask for most.
//! - [`grpc`] holds the messages of Nacos's gRPC protocol.
//! - [`Datagram`] and [`parse_ack`] are the two directions of the UDP push.
//! - [`Library`] is the table of client libraries and their abilities.
//!
//! The parsers accept what the real server accepts, and no more. Nacos's own terms (`group@@service`, `enable`) are not
//! used outside this crate.
//!
//! Bytes that are not UTF-8 become U+FFFD, as in Java. No name may contain that character, so such names are refused.
//! Free text such as metadata keeps it.

mod checker;
mod config;
mod form;
pub mod grpc;
mod gzip;
mod held_list;
mod hosts;
mod json;
mod library;
mod list;
mod list_end;
mod login;
mod metadata;
mod names;
pub mod naming_errors;
mod parameter;
mod protection;
mod refusal;
pub mod releases;
#[cfg(feature = "schema")]
pub mod schema;
mod selector;
mod udp;
pub mod v1;
pub mod v2;
pub mod v3;

pub use checker::{Checker, parse_checker};
pub use config::{ListenedConfig, changed_configs, config_draft, config_key, listening_configs};
pub use form::{Form, parse_fraction};
pub use gzip::{GZIP_FROM_BYTES, begin_gzip, finish_gzip};
pub use held_list::{ArrivedList, HeldList};
pub use json::DecodeError;
pub use library::{AfterMisdirected, DATAGRAM_BYTES_MAX, EUREKA_AGENT, Library, Moves, agent_text, names_gzip};
pub use list::{
    ListFilter, ProtectionRule, grouped_name, host, service_hosts, service_list, service_list_by,
    service_list_for_datagram,
};
pub use list_end::{ListSummary, append_field, list_end, split_list};
pub use login::AccessToken;
pub use metadata::{Pairs, parse_batch_targets, parse_metadata};
pub use names::{check_cluster_filter, parse_cluster, parse_grouped, parse_host, service_key};
pub use parameter::{Parameter, ParameterKind, ParameterPlace};
pub use protection::Protection;
pub use refusal::Refusal;
pub use selector::{MetadataSelector, parse_selector};
pub use udp::{ACK_BYTES_MAX, COMPRESSION_MAX, Datagram, hello, parse_ack, parse_hello, probe};

/// The header of a request that another node has refused for lack of a leader. A node without a majority then refuses it at once.
pub const WAITED_FOR_LEADER: &str = "muster-waited-for-leader";
