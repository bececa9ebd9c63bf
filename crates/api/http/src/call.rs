//! A request as the handlers for Nacos's and Eureka's clients see it. It borrows everything, so that a beat copies nothing.

use crate::cut_off::{self, Dispensable};
use crate::endpoint::Endpoint;
use crate::failure::Failure;
use crate::login::Login;
use crate::proxied::{RefusedRequest, Way, shows_proxy};
use crate::reply::Reply;
use crate::sender::credentials;
use crate::stage::Stage;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::Uri;
use hyper::header::HeaderMap;
use muster_auth::Auth;
use muster_naming::{Context, Naming, ProposeError};
use muster_net::request_bytes::RequestBytes;
use muster_wire::{Form, Library, Refusal, WAITED_FOR_LEADER, agent_text, v1, v2};
use std::hash::Hash;
use std::net::SocketAddr;
use std::ops::Deref;
use std::time::Duration;

/// Not zero, because a client without another node repeats the request at once until its time is over.
const QUICK_REFUSAL: Duration = Duration::from_millis(500);

/// A request that has passed the permission check of its endpoint.
pub struct CheckedRequest<'a> {
    pub server: &'a Stage,
    pub naming: &'a Naming,
    pub auth: &'a Auth,
    /// The parameters of path, query and body.
    pub form: Form<'a>,
    pub uri: &'a Uri,
    pub version: hyper::Version,
    /// The body, if it is no form.
    pub body: &'a Bytes,
    pub headers: &'a HeaderMap,
    pub peer: SocketAddr,
    /// Whether it has come without TLS, although this node offers that.
    pub is_plain: bool,
    /// Counts the memory of the request.
    pub bytes: &'a RequestBytes,
    pub context: Context,
    pub(crate) endpoint: &'a Endpoint,
    pub(crate) login: Login,
}

/// A checked request, and the state of its API.
pub struct Call<'a, S> {
    pub(crate) request: &'a CheckedRequest<'a>,
    pub api: &'a S,
}

impl<'a, S> Deref for Call<'a, S> {
    type Target = CheckedRequest<'a>;

    fn deref(&self) -> &Self::Target {
        self.request
    }
}

/// A handler that uses no extractors, for an API with the state `S`.
pub enum Handler<S> {
    /// Also answers while the node starts. It sees the server and the headers, but no parameters.
    Always(fn(&Stage, &HeaderMap) -> Reply),
    Sync(for<'c> fn(&'c Call<'c, S>) -> Result<Reply, Failure>),
    Async(for<'c> fn(Call<'c, S>) -> BoxFuture<'c, Result<Reply, Failure>>),
    /// Always answers 501, with this reason.
    NotOffered(&'static str),
}

impl<S> Clone for Handler<S> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<S> Copy for Handler<S> {}

/// Makes a [`Handler`] from an `async fn(&Call) -> Result<Reply, Failure>`.
#[macro_export]
macro_rules! future {
    ($function:path) => {
        $crate::call::Handler::Async(|call| Box::pin(async move { $function(&call).await }))
    };
}
pub use crate::future;

impl CheckedRequest<'_> {
    /// Returns how many rows the page has for which the client has asked for `size` rows.
    pub fn page_rows(&self, size: usize) -> usize {
        size.min(self.server.config.page_rows_max)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        str::from_utf8(self.headers.get(name)?.as_bytes()).ok()
    }

    /// Returns the context of a request that meets a protection in the mode `open`, where its login has not been read.
    pub async fn context_at_protection(&self) -> Context {
        let credentials = credentials(self.login, self.endpoint, self.headers, &self.form);
        let Context { source, deadline, .. } = self.context;
        // Boxed, because it is rare and large.
        let caller = Box::pin(self.auth.caller_at_protection(credentials, source, deadline)).await;
        Context {
            caller,
            ..self.context.clone()
        }
    }

    /// Reads an instance from the form. If the form does not say whether it is ephemeral, a switch decides.
    pub fn instance_form(&self) -> Result<v1::InstanceForm, Refusal> {
        v2::instance(&self.form, self.naming.switches().default_ephemeral)
    }

    /// Shortens the wait for a leader if this node cannot get one, and the client would run out of time before it tries another node.
    ///
    /// # Errors
    /// The client has done that wait at another node.
    pub(crate) fn hasten_refusal(&mut self) -> Result<(), Failure> {
        // Every beat comes here, so the cheapest fact comes first.
        if self.naming.has_quorum() || self.naming.raft_status().leader.is_some() {
            return Ok(());
        }
        if self.headers.contains_key(WAITED_FOR_LEADER) {
            let waited = Duration::ZERO;
            return Err(Failure::Naming(ProposeError::NoLeader { waited }.into()));
        }
        if self.endpoint.timeout.is_none() && self.library().needs_quick_refusal {
            self.context.deadline = self.context.deadline.min(self.server.clock.now() + QUICK_REFUSAL);
        }
        Ok(())
    }

    /// Whether this node [asks its HTTP clients](crate::cut_off) to try another node.
    pub fn is_cut_off(&self) -> bool {
        self.server.cut_off.follow(self.naming.conduct())
    }

    /// Whether this node asks clients to repeat their beats at another node.
    pub fn sends_beats_on(&self) -> bool {
        let conduct = self.naming.conduct();
        self.server.cut_off.follow(conduct);
        conduct.sends_beats_on(self.naming.has_quorum())
    }

    /// Returns the reply that sends the client to another node, or `None` if the client gets `answer`. Call it only while the node
    /// [is cut off](Self::is_cut_off) or [sends beats on](Self::sends_beats_on). `description` tells the clients at one address apart.
    pub fn send_on(&self, answer: Dispensable, library: &Library, description: impl Hash) -> Option<Reply> {
        let cut_off = &self.server.cut_off;
        let is_withheld = cut_off.withholds(answer, self.peer.ip(), description, self.context.received);
        is_withheld.then(|| self.substitute(answer, library)).flatten()
    }

    /// Returns the reply that sends the client to another node in place of `answer`, if there is one that no proxy counts as a failure.
    pub fn substitute(&self, answer: Dispensable, library: &Library) -> Option<Reply> {
        cut_off::substitute(RefusedRequest {
            way: self.way(),
            is_post: answer == Dispensable::LongPoll,
            // It matters only for scripts, and these always get their answers.
            is_proxy_named: false,
            client: library.after_misdirected,
        })
    }

    /// Returns the redirect of a read, if another node may have newer data. `redirects.rs` has the reason.
    pub fn redirect_read(&self) -> Option<Reply> {
        let is_last_resort = self.naming.conduct().serves_as_last_resort()
            && self.library().follows_redirects
            && self.way() != Way::Direct;
        self.server
            .redirects
            .of(self.uri, is_last_resort, self.context.received)
    }

    fn way(&self) -> Way {
        Way::of(self.version, self.headers, self.naming)
    }

    /// Whether the request shows that it has passed a proxy.
    pub fn shows_proxy(&self) -> bool {
        shows_proxy(self.version, self.headers)
    }

    /// The client library that sent the request.
    pub fn library(&self) -> &'static Library {
        Library::of_headers(self.header("user-agent"), self.header("client-version"))
    }

    pub fn agent_text(&self) -> &str {
        agent_text(self.header("user-agent"), self.header("client-version"))
    }
}
