//! A group of endpoints, and the rules that hold for all of them.

use crate::dialect::Dialect;
use crate::endpoint::Endpoint;
use crate::failure::Failure;
use crate::reply::Reply;
use crate::state::AppState;
use futures_util::future::BoxFuture;
use hyper::http::request::Parts;
use std::borrow::Cow;

/// The credentials that an API accepts besides `Authorization: Bearer`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Login {
    /// No others.
    Bearer,
    /// The header or parameter `accessToken`, and the parameters `username` and `password`.
    Nacos,
    /// `Authorization: Basic`.
    Basic,
    /// The cookie of the console. Browsers add it by themselves, so only pages of this node may change something with it.
    Session,
}

/// Returns a path in the form that the endpoints have.
pub(crate) type Rewrite = fn(&str) -> Cow<'_, str>;
/// Loads what the handlers need.
pub(crate) type Prepare = for<'s> fn(&'s AppState) -> BoxFuture<'s, Result<(), Failure>>;
/// Gets the head of a request and the configured prefix. Returns `None` to leave the request to others.
pub(crate) type Fallback = fn(&Parts, &str) -> Option<Reply>;

/// Endpoints with one format of errors and one way to log in. The server makes an [`axum::Router`] of each, and merges them.
///
/// There is no other way to add a route, so every request passes the permission check of its [`Endpoint`].
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) endpoints: &'static [Endpoint],
    pub(crate) dialect: Dialect,
    pub(crate) login: Login,
    pub(crate) is_at_root: bool,
    pub(crate) needs_serving: bool,
    pub(crate) tag: Option<&'static str>,
    pub(crate) claimed: &'static [&'static str],
    pub(crate) rewrite: Option<Rewrite>,
    pub(crate) prepare: Option<Prepare>,
    pub(crate) fallback: Option<Fallback>,
}

impl Api {
    /// An API whose paths are below the configured prefix.
    pub(crate) fn new(endpoints: &'static [Endpoint], dialect: Dialect, login: Login) -> Self {
        Self {
            endpoints,
            dialect,
            login,
            is_at_root: false,
            needs_serving: false,
            tag: None,
            claimed: &[],
            rewrite: None,
            prepare: None,
            fallback: None,
        }
    }

    /// The paths have no prefix.
    pub(crate) fn at_root(mut self) -> Self {
        self.is_at_root = true;
        self
    }

    /// Refuses requests while the node does not serve: it may have lost or not yet loaded what they ask for.
    pub(crate) fn needs_serving(mut self) -> Self {
        self.needs_serving = true;
        self
    }

    /// Describes the endpoints in the OpenAPI document, with this tag.
    pub(crate) fn documented(mut self, tag: &'static str) -> Self {
        self.tag = Some(tag);
        self
    }

    /// Requests that reach no endpoint get errors in the format of this API if their paths start so. The longest start wins.
    pub(crate) fn claims(mut self, starts: &'static [&'static str]) -> Self {
        self.claimed = starts;
        self
    }

    /// Changes the path of each request before it is routed.
    pub(crate) fn rewrites(mut self, rewrite: Rewrite) -> Self {
        self.rewrite = Some(rewrite);
        self
    }

    /// Runs `prepare` after the permission check and before each handler.
    pub(crate) fn prepares(mut self, prepare: Prepare) -> Self {
        self.prepare = Some(prepare);
        self
    }

    /// Offers the requests that reach no endpoint to `fallback`. It checks no permission.
    pub(crate) fn fallback(mut self, fallback: Fallback) -> Self {
        self.fallback = Some(fallback);
        self
    }

    /// The path at which the server offers `path`, if its configured prefix is `prefix`.
    pub(crate) fn full_path(&self, prefix: &str, path: &str) -> String {
        let prefix = if self.is_at_root { "" } else { prefix };
        format!("{}{path}", prefix.trim_end_matches('/'))
    }

    /// The length of the longest claimed start of `path`.
    pub(crate) fn claim(&self, prefix: &str, path: &str) -> Option<usize> {
        let below = path.strip_prefix(prefix.trim_end_matches('/'));
        // A client that adds the prefix by mistake can read the error, too.
        let paths = [below, self.is_at_root.then_some(path)];
        let fits = |start: &&&str| paths.iter().flatten().any(|path| path.starts_with(**start));
        self.claimed.iter().filter(fits).map(|start| start.len()).max()
    }
}
