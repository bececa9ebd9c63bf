//! The JSON schemas of the types that implement `Serialize` by hand. All other answers derive theirs.

#![allow(dead_code, reason = "these types only have a schema")]

use crate::selector::SelectorJson;
use crate::v1::CatalogHost;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use std::borrow::Cow;
use std::collections::BTreeMap;

macro_rules! schemas {
    ($($serialized:ty => $described:ty,)+) => {$(
        impl JsonSchema for $serialized {
            fn schema_name() -> Cow<'static, str> {
                <$described>::schema_name()
            }

            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                <$described>::json_schema(generator)
            }
        }
    )+};
}

schemas! {
    crate::Pairs => Metadata,
    crate::Checker => Checker,
    SelectorJson => Selector,
    crate::v3::Host => Host,
}

#[derive(JsonSchema)]
struct Metadata(BTreeMap<String, String>);

#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
struct Checker {
    #[schemars(extend("enum" = ["TCP", "HTTP", "NONE"]))]
    r#type: String,
    #[schemars(skip_serializing_if = "Option::is_none", with = "String")]
    path: Option<String>,
    #[schemars(skip_serializing_if = "Option::is_none", with = "String")]
    headers: Option<String>,
    #[schemars(skip_serializing_if = "Option::is_none", with = "u16")]
    expected_response_code: Option<u16>,
}

#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
struct Selector {
    #[schemars(extend("enum" = ["none", "label"]))]
    r#type: String,
    #[schemars(extend("enum" = ["NONE", "CMDB"]))]
    context_type: String,
    #[schemars(skip_serializing_if = "Option::is_none", with = "String")]
    expression: Option<String>,
}

/// An instance, as clients see it.
#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
struct Host {
    #[schemars(flatten)]
    common: CatalogHost,
    #[schemars(skip_serializing_if = "Option::is_none", with = "String")]
    instance_id_generator: Option<String>,
    marked: bool,
}

/// The instances of a service.
#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub struct ServiceList {
    /// GROUP@@NAME.
    name: String,
    group_name: String,
    /// As in the request.
    clusters: String,
    /// The time until the next query, in milliseconds.
    cache_millis: u64,
    hosts: Vec<crate::v3::Host>,
    /// Never decreases.
    last_ref_time: u64,
    /// With `udpId`, a hash of the list that is the same on all nodes. Else empty.
    checksum: String,
    #[schemars(rename = "allIPs")]
    all_ips: bool,
    /// Whether all instances are shown as healthy because too few are.
    reach_protection_threshold: bool,
    valid: bool,
    dom: String,
    #[schemars(rename = "useSpecifiedURL")]
    use_specified_url: bool,
    env: String,
    metadata: crate::Pairs,
    #[schemars(skip_serializing_if = "Option::is_none", with = "PollOnly")]
    poll_only: Option<PollOnly>,
    #[schemars(skip_serializing_if = "Option::is_none", with = "UdpHello")]
    udp: Option<UdpHello>,
}

/// The datagram that a subscriber with `udpId` sends to the node, so that pushes pass its NAT.
#[derive(JsonSchema)]
struct UdpHello {
    host: String,
    port: u16,
    hello: String,
}

/// Why a subscriber gets no UDP pushes.
#[derive(JsonSchema)]
struct PollOnly {
    /// One of `unanswered`, `too_large`, `fragments`, `not_allowed`, `browser`, `limit` and `disabled`.
    reason: String,
    message: String,
}
