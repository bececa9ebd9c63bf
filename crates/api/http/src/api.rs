//! A group of endpoints, and the rules that hold for all of them.

use crate::call::CheckedRequest;
use crate::dialect::Dialect;
use crate::endpoint::Endpoint;
pub use crate::login::Login;
use crate::reply::Reply;
use crate::routes::{Routes, Target};
use crate::stage::Stage;
use futures_util::future::BoxFuture;
use hyper::http::request::Parts;
use serde_json::Value;
use std::borrow::Cow;
use std::sync::Arc;

/// Returns a path in the form that the endpoints have.
pub type Rewrite = fn(&str) -> Cow<'_, str>;
/// Returns JSON schemas with their names.
pub type Schemas = fn() -> Vec<(&'static str, Value)>;
/// Gets the head of a request. Returns `None` to leave the request to others.
pub type Fallback = fn(&Parts, &Stage) -> Option<Reply>;
/// Waits until the node is fit to answer a request.
pub type Wait = for<'r> fn(&'r CheckedRequest<'r>) -> BoxFuture<'r, ()>;

/// Endpoints with one format of errors and one way to log in. The server makes one [`axum::Router`] of all.
///
/// There is no other way to add a route, so every request passes the permission check of its [`Endpoint`].
pub struct Api {
    pub endpoints: Vec<Endpoint>,
    /// One for each endpoint.
    pub(crate) targets: Vec<Target>,
    pub dialect: Dialect,
    pub login: Login,
    pub is_at_root: bool,
    pub needs_serving: bool,
    pub tag: Option<&'static str>,
    pub claimed: &'static [&'static str],
    pub(crate) unprefixed: &'static [&'static str],
    pub rewrite: Option<Rewrite>,
    pub(crate) schemas: Schemas,
    pub fallback: Option<Fallback>,
    pub(crate) wait: Option<Wait>,
}

impl Api {
    /// An API whose paths are below the configured prefix. `state` is `None` while the node starts: the handlers that need it are
    /// then not called, and requests get 503.
    pub fn new<S>(routes: impl Into<Routes<S>>, state: Option<&Arc<S>>, dialect: Dialect, login: Login) -> Self
    where
        S: Send + Sync + 'static,
    {
        let (endpoints, targets) = routes.into().bind(state);
        Self {
            endpoints,
            targets,
            dialect,
            login,
            is_at_root: false,
            needs_serving: false,
            tag: None,
            claimed: &[],
            unprefixed: &[],
            rewrite: None,
            schemas: Vec::new,
            fallback: None,
            wait: None,
        }
    }

    /// Adds schemas to the OpenAPI document, to which answers can refer by name.
    pub fn with_schemas(mut self, schemas: Schemas) -> Self {
        self.schemas = schemas;
        self
    }

    /// The paths have no prefix.
    pub fn at_root(mut self) -> Self {
        self.is_at_root = true;
        self
    }

    /// Refuses requests while the node does not serve: it may have lost or not yet loaded what they ask for.
    pub fn needs_serving(mut self) -> Self {
        self.needs_serving = true;
        self
    }

    /// Describes the endpoints in the OpenAPI document, with this tag.
    pub fn documented(mut self, tag: &'static str) -> Self {
        self.tag = Some(tag);
        self
    }

    /// Requests that reach no endpoint get errors in the format of this API if their paths start so. The longest start wins.
    pub fn claims(mut self, starts: &'static [&'static str]) -> Self {
        self.claimed = starts;
        self
    }

    /// Paths that start so also work without the prefix.
    pub fn also_unprefixed(mut self, starts: &'static [&'static str]) -> Self {
        self.unprefixed = starts;
        self
    }

    /// Changes the path of each request before it is routed.
    pub fn rewrites(mut self, rewrite: Rewrite) -> Self {
        self.rewrite = Some(rewrite);
        self
    }

    /// Offers the requests that reach no endpoint to `fallback`. It checks no permission.
    pub fn fallback(mut self, fallback: Fallback) -> Self {
        self.fallback = Some(fallback);
        self
    }

    /// Runs `wait` before each handler of axum: after the permission check, and before the request takes a turn. A layer cannot wait
    /// in its place, because it would hold the turn meanwhile, and only the first poll of a handler counts as its expensive work.
    pub fn waits_for(mut self, wait: Wait) -> Self {
        self.wait = Some(wait);
        self
    }

    /// The path at which the server offers `path`, if its configured prefix is `prefix`.
    pub fn full_path(&self, prefix: &str, path: &str) -> String {
        let prefix = if self.is_at_root { "" } else { prefix };
        format!("{}{path}", prefix.trim_end_matches('/'))
    }

    /// The length of the longest claimed start of `path`.
    pub fn claim(&self, prefix: &str, path: &str) -> Option<usize> {
        let below = path.strip_prefix(prefix.trim_end_matches('/'));
        // A client that adds the prefix by mistake can read the error, too.
        let paths = [below, self.is_at_root.then_some(path)];
        let fits = |start: &&&str| paths.iter().flatten().any(|path| path.starts_with(**start));
        self.claimed.iter().filter(fits).map(|start| start.len()).max()
    }
}
