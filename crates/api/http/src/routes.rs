//! Endpoints with their handlers, before and after these have got their state.

use crate::call::{Call, CheckedRequest, Handler};
use crate::describe::{Signature, description_of};
use crate::endpoint::{BodyKind, Endpoint, HandlerKind};
use crate::failure::Failure;
use crate::reply::Reply;
use crate::stage::Stage;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use hyper::header::HeaderMap;
use std::convert::Infallible;
use std::sync::Arc;
use tower::util::BoxCloneSyncService;
use tower::{Layer, Service, ServiceExt};

/// A handler of axum with its state.
pub type AxumService = BoxCloneSyncService<Request, Response, Infallible>;
/// Loads what the handlers of a table need.
pub type Prepare<S> = for<'s> fn(&'s S) -> BoxFuture<'s, ()>;
type MakeService<S> = Box<dyn Fn(&Arc<S>) -> AxumService>;
type Wrap<S> = Box<dyn Fn(&Arc<S>, AxumService) -> AxumService>;

/// Endpoints whose handlers need the state `Arc<S>`. It is like axum's `Router`, but no route can lack a permission or a description.
pub struct Routes<S> {
    routes: Vec<(Endpoint, Unbound<S>)>,
    prepare: Option<Prepare<S>>,
    wrap: Option<Wrap<S>>,
}

/// A handler without its state.
enum Unbound<S> {
    Axum(MakeService<S>),
    Borrowing(Handler<S>),
}

/// What answers the requests of an endpoint.
pub(crate) enum Target {
    Always(fn(&Stage, &HeaderMap) -> Reply),
    NotOffered(&'static str),
    /// The node does not have the state of the handler yet.
    Starting,
    Axum(AxumService),
    Borrowing(Box<dyn BorrowingHandler>),
}

pub(crate) trait BorrowingHandler: Send + Sync {
    fn prepare(&self) -> Option<BoxFuture<'_, ()>>;

    fn handle<'r>(&'r self, request: &'r CheckedRequest<'r>) -> Handling<'r>;
}

pub(crate) enum Handling<'r> {
    Done(Result<Reply, Failure>),
    Pending(BoxFuture<'r, Result<Reply, Failure>>),
}

struct Bound<S> {
    handler: Handler<S>,
    state: Arc<S>,
    prepare: Option<Prepare<S>>,
}

impl<S: Send + Sync> BorrowingHandler for Bound<S> {
    fn prepare(&self) -> Option<BoxFuture<'_, ()>> {
        self.prepare.map(|prepare| prepare(&self.state))
    }

    fn handle<'r>(&'r self, request: &'r CheckedRequest<'r>) -> Handling<'r> {
        let api = &*self.state;
        match self.handler {
            Handler::Sync(handler) => Handling::Done(handler(&Call { request, api })),
            Handler::Async(handler) => Handling::Pending(handler(Call { request, api })),
            Handler::Always(handler) => Handling::Done(Ok(handler(request.server, request.headers))),
            Handler::NotOffered(why) => Handling::Done(Err(Failure::NotOffered(why))),
        }
    }
}

impl<S> Default for Routes<S> {
    fn default() -> Self {
        Self {
            routes: Vec::new(),
            prepare: None,
            wrap: None,
        }
    }
}

impl<S: Send + Sync + 'static> Routes<S> {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds an endpoint with a handler of axum. The types of its arguments and of its result describe it in the OpenAPI document.
    pub fn route<H, T, Args>(mut self, endpoint: Endpoint<H>) -> Self
    where
        H: axum::handler::Handler<T, Arc<S>> + Signature<Args>,
        T: 'static,
    {
        assert!(!endpoint.is_shortcut, "only a handler of a table can be a shortcut");
        let (mut endpoint, handler) = endpoint.replace_handler(HandlerKind::Axum(description_of::<H, Args>));
        if H::READS_BODY && endpoint.body == BodyKind::Form {
            endpoint.body = BodyKind::Bytes;
        }
        let service = move |state: &Arc<S>| AxumService::new(handler.clone().with_state(state.clone()));
        self.routes.push((endpoint, Unbound::Axum(Box::new(service))));
        self
    }

    /// Adds endpoints whose handlers use no extractors.
    pub fn table(mut self, endpoints: &[Endpoint<Handler<S>>]) -> Self {
        for endpoint in endpoints {
            let (endpoint, handler) = endpoint.replace_handler(match endpoint.handler {
                Handler::Always(_) => HandlerKind::Always,
                Handler::NotOffered(why) => HandlerKind::NotOffered(why),
                Handler::Sync(_) | Handler::Async(_) => HandlerKind::Borrowing,
            });
            self.routes.push((endpoint, Unbound::Borrowing(handler)));
        }
        self
    }

    /// Adds the endpoints of `other`.
    ///
    /// # Panics
    /// `other` has a layer or a preparation. They belong to a whole API.
    pub fn merge(mut self, other: Self) -> Self {
        assert!(other.wrap.is_none() && other.prepare.is_none(), "merge routes first");
        self.routes.extend(other.routes);
        self
    }

    /// Marks the chosen endpoints as those whose answers depend on the roles that protections name. While a protection exists, they get
    /// their sender also in the mode `open`. Endpoints for applications ask for it themselves, and only for a protected configuration.
    pub fn meet_protections(mut self, is_chosen: fn(&Endpoint) -> bool) -> Self {
        for (endpoint, _) in &mut self.routes {
            endpoint.meets_protections = is_chosen(endpoint);
        }
        self
    }

    /// Wraps all handlers of axum in a tower layer, which `layer` makes from the state. It runs after the permission check.
    pub fn layer<L>(mut self, layer: impl Fn(&Arc<S>) -> L + 'static) -> Self
    where
        L: Layer<AxumService>,
        L::Service: Service<Request, Error = Infallible, Response: IntoResponse, Future: Send>,
        L::Service: Clone + Send + Sync + 'static,
    {
        let inner = self.wrap.take();
        self.wrap = Some(Box::new(move |state, mut service| {
            if let Some(inner) = &inner {
                service = inner(state, service);
            }
            AxumService::new(layer(state).layer(service).map_response(IntoResponse::into_response))
        }));
        self
    }

    /// Runs `prepare` after the permission check, and before each handler of a table.
    pub fn prepares(mut self, prepare: Prepare<S>) -> Self {
        self.prepare = Some(prepare);
        self
    }

    /// Gives the handlers their state. Without one, those that need it answer that the node is starting.
    pub(crate) fn bind(self, state: Option<&Arc<S>>) -> (Vec<Endpoint>, Vec<Target>) {
        let target = |handler| match (handler, state) {
            (Unbound::Borrowing(Handler::Always(handler)), _) => Target::Always(handler),
            (Unbound::Borrowing(Handler::NotOffered(why)), _) => Target::NotOffered(why),
            (_, None) => Target::Starting,
            (Unbound::Borrowing(handler), Some(state)) => Target::Borrowing(Box::new(Bound {
                handler,
                state: state.clone(),
                prepare: self.prepare,
            })),
            (Unbound::Axum(service), Some(state)) => Target::Axum(match &self.wrap {
                Some(wrap) => wrap(state, service(state)),
                None => service(state),
            }),
        };
        let routes = self.routes.into_iter();
        routes.map(|(endpoint, handler)| (endpoint, target(handler))).unzip()
    }
}

impl<S: Send + Sync + 'static> From<&[Endpoint<Handler<S>>]> for Routes<S> {
    fn from(endpoints: &[Endpoint<Handler<S>>]) -> Self {
        Self::new().table(endpoints)
    }
}
