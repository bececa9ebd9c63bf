//! A unary request, as its handler sees it, and the payload of the response.

use crate::config_listeners::ConfigListeners;
use crate::connection::Connection;
use crate::fuzzy_watch::FuzzyWatches;
use bytes::Bytes;
use muster_model::ServiceKey;
use muster_naming::{Context, Naming};
use muster_net::fair_queue::FairQueue;
use std::collections::HashMap;
use std::sync::Arc;
use tracing::Span;
use tracing::field::display;

/// A unary request of a registered connection, as its handler sees it.
pub(crate) struct Call<'a> {
    pub(crate) naming: &'a Naming,
    pub(crate) configs: &'a muster_config::Store,
    /// `None` where requests are handled without access control.
    pub(crate) auth: Option<&'a muster_auth::Auth>,
    pub(crate) connection: &'a Arc<Connection>,
    pub(crate) fuzzy_watches: &'a FuzzyWatches,
    pub(crate) config_listeners: &'a ConfigListeners,
    pub(crate) fair_queue: &'a FairQueue,
    /// `metadata.headers`: the application, the access token.
    pub(crate) headers: &'a HashMap<String, String>,
    /// The JSON of the request.
    pub(crate) json: &'a Bytes,
    pub(crate) context: Context,
    /// When the request arrived, by the clock that stamps lists. Clients compare it with their times.
    pub(crate) received_ms: u64,
    pub(crate) span: &'a Span,
}

impl Call<'_> {
    /// Adds the service of the request to its span.
    pub(crate) fn record_service(&self, service: &ServiceKey) {
        if !self.span.is_disabled() {
            self.span
                .record("namespace", display(service.namespace()))
                .record("group", display(service.group()))
                .record("service", display(service.name()));
        }
    }
}

/// The payload of a response. gRPC's status is always OK, because Nacos's errors are part of the JSON.
#[derive(Debug)]
pub(crate) struct ResponsePayload {
    /// `metadata.type`.
    pub(crate) name: &'static str,
    pub(crate) json: Bytes,
}
