//! A request, as handlers see it.

use crate::failure::Failure;
use crate::listings;
use crate::state::AppState;
use bytes::Bytes;
use hyper::Uri;
use hyper::header::HeaderMap;
use muster_auth::Auth;
use muster_config::Store;
use muster_consensus::Status;
use muster_membership::View;
use muster_model::{ServiceKey, ServiceSnapshot};
use muster_naming::{Context, Error, Naming};
use muster_net::request_bytes::RequestBytes;
use muster_operations::Operations;
use muster_operations::member_status::{self, MemberStatus};
use muster_operations::recent_changes::{self, Latest, Query};
use muster_wire::{Agent, Form, Refusal, v1, v2};
use std::any::Any;
use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::Arc;

/// A request to an endpoint that needs the naming service.
pub struct Call<'a> {
    pub state: Cow<'a, Arc<AppState>>,
    pub naming: Cow<'a, Naming>,
    pub operations: Cow<'a, Arc<Operations>>,
    pub(crate) api_state: Cow<'a, Arc<dyn Any + Send + Sync>>,
    /// The parameters of path, query and body.
    pub form: Form<'a>,
    pub uri: Cow<'a, Uri>,
    /// The body, if it is no form.
    pub body: Cow<'a, Bytes>,
    pub headers: Cow<'a, HeaderMap>,
    pub peer: SocketAddr,
    /// Counts the memory of the request.
    pub bytes: Cow<'a, Arc<RequestBytes>>,
    pub context: Context,
}

impl Call<'_> {
    /// Copies what the call borrows from the server and the connection.
    pub(crate) fn into_owned(self) -> Call<'static> {
        Call {
            state: Cow::Owned(self.state.into_owned()),
            naming: Cow::Owned(self.naming.into_owned()),
            operations: Cow::Owned(self.operations.into_owned()),
            api_state: Cow::Owned(self.api_state.into_owned()),
            form: self.form.into_owned(),
            uri: Cow::Owned(self.uri.into_owned()),
            body: Cow::Owned(self.body.into_owned()),
            headers: Cow::Owned(self.headers.into_owned()),
            peer: self.peer,
            bytes: Cow::Owned(self.bytes.into_owned()),
            context: self.context,
        }
    }

    /// Access control.
    pub fn auth(&self) -> Result<&Auth, Failure> {
        self.state.auth().ok_or_else(|| self.state.starting())
    }

    /// The configuration store.
    pub fn configs(&self) -> Result<&Store, Failure> {
        self.state.configs().ok_or_else(|| self.state.starting())
    }

    /// The value that [`Api::with_state`](crate::api::Api::with_state) has given to the API of this endpoint.
    ///
    /// # Panics
    /// The value has another type.
    pub fn api_state<T: Any>(&self) -> &T {
        self.api_state.downcast_ref().expect("the API has a state of this type")
    }

    /// All members, as this node sees them.
    pub fn members(&self, status: &Status, view: &View) -> Vec<MemberStatus> {
        member_status::of_cluster(
            &self.operations,
            &self.naming,
            self.state.readiness().reasons,
            status,
            view,
        )
    }

    /// Returns the latest changes that the caller may read, `count` at most. It waits for its turn among the long lists.
    pub async fn latest_changes(&self, query: Query, count: usize) -> Result<Latest, Failure> {
        let turns = &self.state.listings.turns;
        let found = recent_changes::latest(&self.operations, &self.naming, &self.context, turns, query, count);
        found.await.map_err(listings::refused)
    }

    /// The scheme of the URLs of this node.
    pub fn scheme(&self) -> &'static str {
        if self.state.config.tls.is_some() {
            "https"
        } else {
            "http"
        }
    }

    /// Returns how many rows the page has for which the client has asked for `size` rows.
    pub fn page_rows(&self, size: usize) -> usize {
        size.min(self.state.config.page_rows_max)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// Returns the current lists of some services.
    pub fn snapshots<'k>(
        &self,
        services: impl IntoIterator<Item = &'k ServiceKey>,
    ) -> Result<Vec<Arc<ServiceSnapshot>>, Error> {
        let snapshots = services.into_iter().map(|key| self.naming.snapshot(&self.context, key));
        snapshots.collect()
    }

    /// Reads an instance from the form. If the form does not say whether it is ephemeral, a switch decides.
    pub fn instance_form(&self) -> Result<v1::InstanceForm, Refusal> {
        v2::instance(&self.form, self.naming.switches().default_ephemeral)
    }

    /// The client library that sent the request.
    pub fn agent(&self) -> Agent {
        Agent::parse(self.header("user-agent"), self.header("client-version"))
    }

    pub fn agent_text(&self) -> &str {
        Agent::text(self.header("user-agent"), self.header("client-version"))
    }
}
