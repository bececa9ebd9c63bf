//! Routes requests to their endpoints.
//!
//! ```text
//! request ──> beat, list, register, read of a config ─────> Guard ──> handler
//!         └─> other: rewrite the path ──> axum::Router ──┘
//! ```

use crate::admission::{ClientConnection, Limits};
use crate::api::{Api, Rewrite};
use crate::config::Config;
use crate::dialect::Rejection;
use crate::endpoint::Verb;
use crate::guard::{Guard, Route};
use crate::openapi;
use crate::reply::ReplyBody;
use crate::routes::Target;
use crate::stage::{Node, ServerState, Stage};
use arc_swap::ArcSwap;
use axum::Router;
use axum::body::Body;
use axum::extract::{DefaultBodyLimit, Extension, Request, State};
use axum::handler::HandlerWithoutStateExt;
use axum::middleware::{self, Next};
use axum::response::IntoResponse;
use axum::routing::{self, MethodRouter};
use http_body_util::Either;
use hyper::body::Incoming;
use hyper::{Response, Uri};
use muster_runtime::Clock;
use std::borrow::Cow;
use std::convert::Infallible;
use std::sync::Arc;
use tower::{Service, ServiceBuilder, ServiceExt};

type Client = Extension<Arc<ClientConnection>>;

/// Answers requests. All connections share one.
pub(crate) struct HttpService {
    pub(crate) state: Arc<ServerState>,
    pub(crate) limits: Limits,
    routing: ArcSwap<Routing>,
}

impl HttpService {
    /// Returns the service of a node that starts.
    ///
    /// # Panics
    /// Two endpoints have the same path and method.
    pub(crate) fn new(config: Config, clock: Clock, apis: Vec<Api>) -> Self {
        let state = Arc::new(ServerState::new(config, clock));
        Self {
            limits: Limits::new(&state.config, &state.clock),
            routing: ArcSwap::from_pointee(Routing::new(&state, Node::Starting(None), apis)),
            state,
        }
    }

    /// Replaces the stage and all routes.
    pub(crate) fn advance(&self, node: Node, apis: Vec<Api>) {
        self.routing.store(Arc::new(Routing::new(&self.state, node, apis)));
    }

    pub(crate) fn stage(&self) -> Arc<Stage> {
        self.routing.load().guard.stage.clone()
    }

    pub(crate) async fn respond(
        &self,
        request: Request<Incoming>,
        client: &Arc<ClientConnection>,
    ) -> Response<ReplyBody> {
        let routing = self.routing.load_full();
        if let Some(route) = routing.shortcut(&request) {
            return routing.guard.respond(Ok(route), request, client, None).await;
        }
        let mut request = routing.rewritten(request);
        request.extensions_mut().insert(client.clone());
        let Ok(response) = routing.router.clone().oneshot(request).await;
        response.map(Either::Right)
    }
}

/// The routes of one stage.
struct Routing {
    guard: Arc<Guard>,
    router: Router,
    /// The routes of [`Endpoint::shortcut`](crate::endpoint::Endpoint::shortcut) with their paths. The router has them, too.
    shortcuts: Vec<(String, Route)>,
    rewrites: Vec<Rewrite>,
    /// See [`Api::also_unprefixed`].
    unprefixed: Vec<&'static str>,
    prefix: String,
}

impl Routing {
    fn new(server: &Arc<ServerState>, node: Node, apis: Vec<Api>) -> Self {
        let apis: Vec<_> = apis.into_iter().map(Arc::new).collect();
        let (described, state) = (apis.clone(), server.clone());
        let describe = move || {
            let apis: Vec<_> = described.iter().map(|api| &**api).collect();
            openapi::document(&apis, &state.config.prefix, &state.config.version)
        };
        let guard = Arc::new(Guard::new(Stage::new(server.clone(), node, describe), apis.clone()));
        let prefix = &server.config.prefix;
        // A prefix is plain text, also if it looks like a parameter of axum.
        let escaped = prefix.replace('{', "{{").replace('}', "}}");
        let router = apis
            .iter()
            .flat_map(|api| Route::of(api, |_| true))
            .fold(Router::new().without_v07_checks(), |router, route| {
                router.route(&route.api.full_path(&escaped, route.path), guarded(&guard, route))
            })
            // axum adds the header `Allow`.
            .method_not_allowed_fallback(|guard, client, request| {
                reject(Rejection::MethodNotAllowed, guard, client, request)
            })
            .fallback(|guard, client, request| reject(Rejection::NoSuchPath, guard, client, request))
            .with_state(guard.clone());
        let shortcuts = apis
            .iter()
            .flat_map(|api| Route::of(api, |endpoint| endpoint.is_shortcut));
        let with_path = |route: Route| (route.api.full_path(prefix, route.path), route);
        Self {
            shortcuts: shortcuts.map(with_path).collect(),
            rewrites: apis.iter().filter_map(|api| api.rewrite).collect(),
            unprefixed: apis.iter().flat_map(|api| api.unprefixed).copied().collect(),
            prefix: prefix.trim_end_matches('/').to_owned(),
            guard,
            router,
        }
    }

    fn shortcut(&self, request: &Request<Incoming>) -> Option<&Route> {
        let (method, asked) = (request.method(), request.uri().path());
        let mut shortcuts = self.shortcuts.iter();
        let found = shortcuts.find(|(path, route)| path == asked && route.endpoint().verb.matches(method));
        found.map(|(_, route)| route)
    }

    /// A layer of the router cannot do this, because it runs after the routing.
    fn rewritten(&self, mut request: Request<Incoming>) -> Request<Incoming> {
        let uri = request.uri();
        let mut path = Cow::Borrowed(uri.path());
        if self.unprefixed.iter().any(|start| path.starts_with(start)) {
            path = format!("{}{path}", self.prefix).into();
        }
        for rewrite in &self.rewrites {
            if let Cow::Owned(new) = rewrite(&path) {
                path = new.into();
            }
        }
        // If the new path is too long, the request keeps the old one.
        if path != uri.path()
            && let Ok(uri) = Uri::try_from(format!("{path}?{}", uri.query().unwrap_or_default()))
        {
            *request.uri_mut() = uri;
        }
        request
    }
}

/// Puts the guard in front of the handler of a route. For a handler of axum, it is a layer.
fn guarded(guard: &Arc<Guard>, route: Route) -> MethodRouter<Arc<Guard>> {
    let (verb, route, guard) = (route.endpoint().verb, Arc::new(route), guard.clone());
    let service = match route.target() {
        Target::Axum(service) => Some(service.clone()),
        _ => None,
    };
    let respond = move |Extension(client): Client, request: Request, next: Option<Next>| {
        let (guard, route) = (guard.clone(), route.clone());
        async move { guard.respond(Ok(&route), request, &client, next).await.map(Body::new) }
    };
    let Some(service) = service else {
        let handler = move |client, request| respond(client, request, None);
        return on(verb, handler.into_service());
    };
    let layer = middleware::from_fn(move |client, request, next| respond(client, request, Some(next)));
    // The guard has limited the body, and has read it.
    let layers = ServiceBuilder::new().layer(layer).layer(DefaultBodyLimit::disable());
    on(verb, layers.service(service))
}

fn on<T>(verb: Verb, service: T) -> MethodRouter<Arc<Guard>>
where
    T: Service<Request, Error = Infallible, Response: IntoResponse, Future: Send> + Clone + Send + Sync + 'static,
{
    match verb {
        Verb::Any => routing::any_service(service),
        Verb::Get => routing::get_service(service),
        Verb::Post => routing::post_service(service),
        Verb::Put => routing::put_service(service),
        Verb::Patch => routing::patch_service(service),
        Verb::Delete => routing::delete_service(service),
    }
}

async fn reject(
    rejection: Rejection,
    State(guard): State<Arc<Guard>>,
    Extension(client): Client,
    request: Request,
) -> Response<Body> {
    let responding = guard.respond(Err(rejection), request, &client, None);
    responding.await.map(Body::new)
}
