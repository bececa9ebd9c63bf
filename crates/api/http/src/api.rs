//! A group of endpoints, and the rules that hold for all of them.

use crate::call::Call;
use crate::dialect::Dialect;
use crate::endpoint::Endpoint;
use crate::failure::Failure;
use crate::reply::Reply;
use crate::state::AppState;
use futures_util::future::BoxFuture;
use hyper::http::request::Parts;
use serde_json::Value;
use std::any::Any;
use std::borrow::Cow;
use std::sync::Arc;

/// The credentials that an API accepts besides `Authorization: Bearer`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Login {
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
pub type Rewrite = fn(&str) -> Cow<'_, str>;
/// Loads what the handlers need.
type Prepare = dyn Fn(&AppState) -> Prepared<'_> + Send + Sync;
pub type Prepared<'s> = BoxFuture<'s, Result<(), Failure>>;
/// Returns JSON schemas with their names.
pub type Schemas = fn() -> Vec<(&'static str, Value)>;
/// Gets the head of a request. Returns `None` to leave the request to others.
pub type Fallback = fn(&Parts, &AppState) -> Option<Reply>;

/// Changes what a handler has answered.
pub type Finish = fn(&Call<'_>, Result<Reply, Failure>) -> Result<Reply, Failure>;

/// Endpoints with one format of errors and one way to log in. The server makes an [`axum::Router`] of each, and merges them.
///
/// There is no other way to add a route, so every request passes the permission check of its [`Endpoint`].
#[derive(Clone)]
pub struct Api {
    pub endpoints: &'static [Endpoint],
    pub dialect: Dialect,
    pub login: Login,
    pub is_at_root: bool,
    pub needs_serving: bool,
    pub tag: Option<&'static str>,
    pub claimed: &'static [&'static str],
    pub rewrite: Option<Rewrite>,
    pub(crate) prepare: Option<Arc<Prepare>>,
    pub(crate) finish: Finish,
    pub(crate) state: Arc<dyn Any + Send + Sync>,
    pub(crate) schemas: Schemas,
    pub fallback: Option<Fallback>,
}

impl Api {
    /// An API whose paths are below the configured prefix.
    pub fn new(endpoints: &'static [Endpoint], dialect: Dialect, login: Login) -> Self {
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
            finish: |_, handled| handled,
            state: Arc::new(()),
            schemas: Vec::new,
            fallback: None,
        }
    }

    /// Gives the handlers a value of their own: `State<Arc<T>>` extracts it, and so does [`Call::api_state`].
    pub fn with_state(mut self, state: Arc<impl Any + Send + Sync>) -> Self {
        self.state = state;
        self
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

    /// Changes the path of each request before it is routed.
    pub fn rewrites(mut self, rewrite: Rewrite) -> Self {
        self.rewrite = Some(rewrite);
        self
    }

    /// Runs `prepare` after the permission check and before each handler.
    pub fn prepares(mut self, prepare: impl Fn(&AppState) -> Prepared<'_> + Send + Sync + 'static) -> Self {
        self.prepare = Some(Arc::new(prepare));
        self
    }

    /// Passes the result of each [`handler!`](crate::handler) through `finish`, also the refusal of an extractor.
    pub fn finishes(mut self, finish: Finish) -> Self {
        self.finish = finish;
        self
    }

    /// Offers the requests that reach no endpoint to `fallback`. It checks no permission.
    pub fn fallback(mut self, fallback: Fallback) -> Self {
        self.fallback = Some(fallback);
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
