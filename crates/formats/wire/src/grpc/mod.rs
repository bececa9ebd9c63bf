//! The messages of Nacos's gRPC protocol.
//!
//! A message is a [`Payload`]. Its `metadata.type` names the type of the message, and its body is JSON.
//!
//! Incoming messages are parsed as leniently as Nacos parses them: any field may be absent or `null`, unknown fields
//! are ignored, and numbers may be strings. Outgoing messages follow these rules. Each rule exists because at least one
//! SDK fails without it.
//!
//! 1. Every request of the server has `"headers":{}`.
//! 2. No value is `null`.
//! 3. A `requestId` is a string.
//! 4. A failure has a `resultCode` other than 200, an `errorCode` other than 0 and `success:false`.
//! 5. Fields that some client requires are always present, also in failures.
//! 6. Whole numbers have no fraction.
//! 7. `allIPs` is written beside `allIps`, except in the response to a subscription of Hyperf.
//! 8. A response has the expected type, or is an `ErrorResponse`.

mod ack;
mod any;
mod config;
mod control;
mod delta;
mod foreign;
mod fuzzy_watch;
mod instance;
mod naming_request;
mod naming_response;
mod payload;
mod proto;
mod response;
pub(crate) mod service_info;
mod setup;

pub use ack::Ack;
pub use any::Any;
pub use config::{
    CONFIG_CHANGE_BATCH_LISTEN_RESPONSE, CONFIG_CHANGE_NOTIFY_REQUEST, CONFIG_NOT_FOUND, CONFIG_PUBLISH_RESPONSE,
    CONFIG_QUERY_RESPONSE, CONFIG_REMOVE_RESPONSE, ConfigListenRequest, ConfigPublishRequest, ConfigRequest,
    QueriedConfig, config_change_members, config_listen_response, config_query_response, config_written_response,
};
pub use control::{
    CLIENT_DETECTION_MEMBERS, CLIENT_DETECTION_REQUEST, CONNECT_RESET_REQUEST, HEALTH_CHECK_RESPONSE,
    SERVER_CHECK_RESPONSE, SETUP_ACK, SETUP_ACK_REQUEST, connect_reset_members, health_check_response,
    server_check_response,
};
pub use delta::{DELTAS_LABEL, NOTIFY_DELTA_REQUEST, delta_payload, instance_hash};
pub use foreign::foreign_response;
pub use fuzzy_watch::{
    CONFIG_FUZZY_WATCH_RESPONSE, FuzzyAct, FuzzyContext, FuzzyKey, FuzzyPattern, FuzzySync, FuzzyWatchRequest,
    NAMING_FUZZY_WATCH_RESPONSE, fuzzy_sync_members, fuzzy_watch_response,
};
pub use instance::BATCH_INSTANCES_MAX;
pub use naming_request::{
    BatchInstanceRequest, InstanceAct, InstanceRequest, PAGE_NAMES_MAX, RequestError, ServiceListRequest,
    ServiceQueryRequest, SubscribeServiceRequest, attempted_registration,
};
pub use naming_response::{
    BATCH_INSTANCE_RESPONSE, INSTANCE_RESPONSE, QUERY_SERVICE_RESPONSE, SERVICE_LIST_RESPONSE,
    SUBSCRIBE_SERVICE_RESPONSE, batch_instance_response, failed_response, instance_response, service_list_response,
};
pub use payload::{payload, payload_bytes, put_payload_head};
pub use proto::{Metadata, Payload};
pub use response::{ERROR_RESPONSE, coded_error_response, error_response};
pub use service_info::{
    InfoFilter, NOTIFY_SUBSCRIBER_REQUEST, answer_time_ms, nameless_subscribe_response, notify_payload,
    query_service_response, readable_by, short_notify_payload, subscribe_service_response, subscription_time_ms,
};
pub use setup::{ConnectionSetup, LABELS_MAX};

#[cfg(test)]
mod tests;
