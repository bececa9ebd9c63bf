//! Routes requests to their endpoints.
//!
//! ```text
//! request ──> beat, list or register ─────────────────────> Guard ──> handler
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
use crate::state::AppState;
use axum::Router;
use axum::body::Body;
use axum::extract::{Extension, Request, State};
use axum::routing::{self, MethodRouter};
use http_body_util::Either;
use hyper::body::Incoming;
use hyper::{Response, Uri};
use muster_runtime::Clock;
use std::borrow::Cow;
use std::sync::Arc;
use tower::ServiceExt;

type Client = Extension<Arc<ClientConnection>>;

/// Answers requests. All connections share one.
pub(crate) struct HttpService {
    pub(crate) state: Arc<AppState>,
    pub(crate) limits: Limits,
    guard: Arc<Guard>,
    router: Router,
    /// The routes of [`Endpoint::shortcut`](crate::endpoint::Endpoint::shortcut) with their paths. The router has them, too.
    shortcuts: Vec<(String, Route)>,
    rewrites: Vec<Rewrite>,
}

impl HttpService {
    /// # Panics
    /// Two endpoints have the same path and method.
    pub(crate) fn new(config: Config, clock: Clock, apis: Vec<Api>) -> Self {
        let described = apis.clone();
        let describe = move |config: &Config| openapi::document(&described, &config.prefix, &config.version);
        let state = Arc::new(AppState::new(config, clock, Box::new(describe)));
        let apis: Vec<_> = apis.into_iter().map(Arc::new).collect();
        let prefix = &state.config.prefix;
        let guard = Arc::new(Guard::new(state.clone(), apis.clone()));
        let router = apis
            .iter()
            .map(|api| router(api, prefix))
            .fold(Router::new().without_v07_checks(), Router::merge)
            // axum adds the header `Allow`.
            .method_not_allowed_fallback(|guard, client, request| {
                reject(Rejection::MethodNotAllowed, guard, client, request)
            })
            .fallback(|guard, client, request| reject(Rejection::NoSuchPath, guard, client, request))
            .with_state(guard.clone());
        let shortcuts = apis
            .iter()
            .flat_map(Route::all)
            .filter(|route| route.endpoint.is_shortcut);
        let with_path = |route: Route| (route.api.full_path(prefix, route.path), route);
        Self {
            limits: Limits::new(&state.config, &state.clock),
            shortcuts: shortcuts.map(with_path).collect(),
            rewrites: apis.iter().filter_map(|api| api.rewrite).collect(),
            guard,
            router,
            state,
        }
    }

    pub(crate) async fn respond(
        &self,
        request: Request<Incoming>,
        client: &Arc<ClientConnection>,
    ) -> Response<ReplyBody> {
        if let Some(route) = self.shortcut(&request) {
            return self.guard.respond(Ok(route), request, client).await;
        }
        let mut request = self.rewritten(request);
        request.extensions_mut().insert(client.clone());
        let Ok(response) = self.router.clone().oneshot(request).await;
        response.map(Either::Right)
    }

    fn shortcut(&self, request: &Request<Incoming>) -> Option<&Route> {
        let (method, asked) = (request.method(), request.uri().path());
        let mut shortcuts = self.shortcuts.iter();
        let found = shortcuts.find(|(path, route)| path == asked && route.endpoint.verb.matches(method));
        found.map(|(_, route)| route)
    }

    /// A layer of the router cannot do this, because it runs after the routing.
    fn rewritten(&self, mut request: Request<Incoming>) -> Request<Incoming> {
        for rewrite in &self.rewrites {
            let uri = request.uri();
            if let Cow::Owned(path) = rewrite(uri.path())
                && path != uri.path()
                // If the new path is too long, the request keeps the old one.
                && let Ok(uri) = Uri::try_from(format!("{path}?{}", uri.query().unwrap_or_default()))
            {
                *request.uri_mut() = uri;
            }
        }
        request
    }
}

/// The router of one API.
fn router(api: &Arc<Api>, prefix: &str) -> Router<Arc<Guard>> {
    // A prefix is plain text, also if it looks like a parameter of axum.
    let prefix = prefix.replace('{', "{{").replace('}', "}}");
    Route::all(api).fold(Router::new().without_v07_checks(), |router, route| {
        router.route(&api.full_path(&prefix, route.path), method_router(route))
    })
}

fn method_router(route: Route) -> MethodRouter<Arc<Guard>> {
    let (verb, route) = (route.endpoint.verb, Arc::new(route));
    let handler = move |State(guard): State<Arc<Guard>>, Extension(client): Client, request: Request| async move {
        guard.respond(Ok(&route), request, &client).await.map(Body::new)
    };
    match verb {
        Verb::Any => routing::any(handler),
        Verb::Get => routing::get(handler),
        Verb::Post => routing::post(handler),
        Verb::Put => routing::put(handler),
        Verb::Patch => routing::patch(handler),
        Verb::Delete => routing::delete(handler),
    }
}

async fn reject(
    rejection: Rejection,
    State(guard): State<Arc<Guard>>,
    Extension(client): Client,
    request: Request,
) -> Response<Body> {
    guard.respond(Err(rejection), request, &client).await.map(Body::new)
}
