//! The types of unary requests, each with its permission and its handler.
//!
//! A handler decodes the request, makes one call to `naming` and encodes the response in the type that belongs to the request.
//! Errors become responses in [`Failure::into_response`].

mod config;
mod failure;
mod fuzzy_watch;
mod instance;
mod query;

#[cfg(test)]
mod tests;

use crate::call::{Call, ResponsePayload};
use crate::metrics;
use bytes::Bytes;
use failure::{Failure, HandlerResult};
use futures_util::future::BoxFuture;
use muster_auth::LoginError;
use muster_model::{Access, Action, Kind};
use muster_net::metrics::RequestMetrics;
use muster_wire::{Library, grpc as wire};
use std::sync::OnceLock;

/// A type of request that clients send.
pub(crate) struct RequestType {
    /// `metadata.type`; also the label in the metrics.
    pub(crate) name: &'static str,
    /// The permission that the request needs.
    pub(crate) access: Access,
    pub(crate) handler: Handler,
    metrics: OnceLock<RequestMetrics>,
}

/// How requests of a type are answered.
pub(crate) enum Handler {
    /// Answered also on connections that are not registered.
    ServerCheck,
    HealthCheck,
    /// The type of the response, and the function that creates its JSON.
    Sync(&'static str, fn(&Call<'_>) -> HandlerResult),
    Async(&'static str, for<'c> fn(&'c Call<'c>) -> BoxFuture<'c, HandlerResult>),
    /// A function of Nacos that muster does not have. The response is fixed and keeps the client running.
    Unsupported,
    /// Sent only between the members of a Nacos cluster.
    ClusterOnly,
    Unknown,
}

const fn request(name: &'static str, access: Access, handler: Handler) -> RequestType {
    RequestType {
        name,
        access,
        handler,
        metrics: OnceLock::new(),
    }
}

const READ: Access = Access::Naming(Action::Read);
const WRITE: Access = Access::Naming(Action::Write);

#[rustfmt::skip]
pub(crate) static REQUEST_TYPES: [RequestType; 15] = [
    request("ServerCheckRequest", Access::Public, Handler::ServerCheck),
    request("HealthCheckRequest", Access::Public, Handler::HealthCheck),
    request("InstanceRequest", WRITE,
        Handler::Sync(wire::INSTANCE_RESPONSE, |call| instance::noted(call, instance::ephemeral(call)))),
    request("BatchInstanceRequest", WRITE,
        Handler::Sync(wire::BATCH_INSTANCE_RESPONSE, |call| instance::noted(call, instance::batch(call)))),
    request("PersistentInstanceRequest", WRITE,
        Handler::Async(wire::INSTANCE_RESPONSE, |call| Box::pin(async move { instance::noted(call, instance::persistent(call).await) }))),
    request("ServiceQueryRequest", READ, Handler::Sync(wire::QUERY_SERVICE_RESPONSE, query::instances)),
    request("ServiceListRequest", READ,
        Handler::Async(wire::SERVICE_LIST_RESPONSE, |call| Box::pin(query::services(call)))),
    request("SubscribeServiceRequest", READ, Handler::Sync(wire::SUBSCRIBE_SERVICE_RESPONSE, query::subscribe)),
    request("NamingFuzzyWatchRequest", READ,
        Handler::Async(wire::NAMING_FUZZY_WATCH_RESPONSE, |call| Box::pin(fuzzy_watch::services(call)))),
    request("ConfigQueryRequest", READ, Handler::Sync(wire::CONFIG_QUERY_RESPONSE, config::query)),
    request("ConfigPublishRequest", WRITE,
        Handler::Async(wire::CONFIG_PUBLISH_RESPONSE, |call| Box::pin(config::publish(call)))),
    request("ConfigRemoveRequest", WRITE,
        Handler::Async(wire::CONFIG_REMOVE_RESPONSE, |call| Box::pin(config::remove(call)))),
    request("ConfigBatchListenRequest", READ,
        Handler::Async(wire::CONFIG_CHANGE_BATCH_LISTEN_RESPONSE, |call| Box::pin(config::listen(call)))),
    request("ConfigFuzzyWatchRequest", READ,
        Handler::Async(wire::CONFIG_FUZZY_WATCH_RESPONSE, |call| Box::pin(fuzzy_watch::configs(call)))),
    // Its fixed response contains no data, so it needs no permission.
    request("LockOperationRequest", Access::Public, Handler::Unsupported),
];

// Both are always refused. Their names are labels of the metrics, which must not contain text from clients.
static CLUSTER_ONLY: RequestType = request("cluster_only", Access::Public, Handler::ClusterOnly);
static UNKNOWN: RequestType = request("other", Access::Public, Handler::Unknown);

impl RequestType {
    /// Returns the type for a `metadata.type`.
    pub(crate) fn of(name: &str) -> &'static Self {
        match name {
            "DistroDataRequest"
            | "MemberReportRequest"
            | "ServerLoaderInfoRequest"
            | "ServerReloadRequest"
            | "ConfigChangeClusterSyncRequest" => &CLUSTER_ONLY,
            _ => REQUEST_TYPES
                .iter()
                .find(|known| known.name == name)
                .unwrap_or(&UNKNOWN),
        }
    }

    pub(crate) fn metrics(&self) -> &RequestMetrics {
        self.metrics.get_or_init(|| metrics::of_type(self.name))
    }

    /// Whether the request creates something that ends with the connection, so that the client has to repeat it over the next one.
    pub(crate) fn binds_to_connection(&self, json: &Bytes) -> bool {
        match self.name {
            "InstanceRequest" => wire::InstanceRequest::decode(json, Kind::Ephemeral)
                .is_ok_and(|request| matches!(request.act, wire::InstanceAct::Register(_))),
            "SubscribeServiceRequest" => {
                wire::SubscribeServiceRequest::decode(json).is_ok_and(|request| request.subscribe)
            }
            "ConfigBatchListenRequest" => wire::ConfigListenRequest::decode(json).is_ok_and(|request| request.listen),
            // No thread of the application waits for a fuzzy watch, so one that ends can be treated alike.
            "BatchInstanceRequest" | "NamingFuzzyWatchRequest" | "ConfigFuzzyWatchRequest" => true,
            _ => false,
        }
    }

    /// Returns the response to a request whose sender could not be identified.
    pub(crate) fn refuse(&self, error: LoginError, library: &Library) -> ResponsePayload {
        self.fail(error.into(), library)
    }

    /// Returns the response to a request of an address that sends too many. As in Nacos, clients do not repeat it. After an
    /// `ErrorResponse`, a Go client would send all its registrations and subscriptions again, and many clients would keep their address
    /// at the limit. Only clients in Rust get one, because they would take this response for a success.
    pub(crate) fn limit(&self, library: &Library) -> ResponsePayload {
        let reason =
            "your address sends too many requests in a second; see the setting sources.requests_per_second_max";
        self.fail(Failure::full(reason), library)
    }

    fn fail(&self, failure: Failure, library: &Library) -> ResponsePayload {
        let response = match self.handler {
            Handler::Sync(response, _) | Handler::Async(response, _) => response,
            _ => wire::ERROR_RESPONSE,
        };
        failure.into_response(response, library)
    }

    /// Handles a request. Returns `None` if this type has no handler for registered connections.
    pub(crate) async fn handle(&self, call: &Call<'_>) -> Option<ResponsePayload> {
        let (name, result) = match self.handler {
            Handler::Sync(response, handle) => (response, handle(call)),
            Handler::Async(response, handle) => (response, handle(call).await),
            Handler::Unsupported => {
                return wire::foreign_response(self.name).map(|(name, json)| ResponsePayload { name, json });
            }
            Handler::ServerCheck | Handler::HealthCheck | Handler::ClusterOnly | Handler::Unknown => return None,
        };
        Some(match result {
            Ok(json) => ResponsePayload { name, json },
            Err(failure) => failure.into_response(name, call.connection.library()),
        })
    }
}

/// Registers the metrics of all request types, so that they are visible from the start.
pub(crate) fn register_metrics() {
    for request_type in REQUEST_TYPES.iter().chain([&CLUSTER_ONLY, &UNKNOWN]) {
        request_type.metrics();
    }
}
