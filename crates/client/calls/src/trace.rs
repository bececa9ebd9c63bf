//! Spans about calls, for the subscribers of `tracing`. They have the level `DEBUG`.

use crate::body::Body;
use crate::error::CallError;
use http::uri::Authority;
use http::{HeaderMap, Request, Response};
use std::sync::{Arc, OnceLock};
use tracing::Span;
use tracing::field::{Empty, display};

static PROPAGATE: OnceLock<fn(&mut HeaderMap)> = OnceLock::new();

/// The called service. Its attempts have the request, but not its name.
#[derive(Clone)]
struct ServiceName(Arc<str>);

/// Sets a function that adds the context of the current span to the headers of a request, for all calls of this process.
/// Only the first call of this function counts. Without it, requests have the trace headers of the
/// [`RequestScope`](crate::RequestScope).
pub fn propagate_with(add: fn(&mut HeaderMap)) {
    let _ = PROPAGATE.set(add);
}

/// Returns the span of a call. Its attempts are below it. The names of the fields are those of OpenTelemetry.
pub(crate) fn call(service: &str, request: &mut Request<Body>) -> Span {
    let span = tracing::debug_span!(
        "call",
        service,
        otel.name = %format_args!("{} {service}", request.method()),
        otel.status_code = Empty,
        http.response.status_code = Empty,
        error = Empty,
    );
    if !span.is_disabled() {
        request.extensions_mut().insert(ServiceName(service.into()));
    }
    span
}

/// Returns the span of one attempt, and adds its context to the request. The URI names the instance.
pub(crate) fn attempt(request: &mut Request<Body>) -> Span {
    let span = tracing::debug_span!(
        "attempt",
        otel.kind = "client",
        peer.service = request.extensions().get::<ServiceName>().map(|called| &*called.0),
        instance = request.uri().authority().map(display),
        otel.status_code = Empty,
        http.response.status_code = Empty,
        error = Empty,
    );
    pass_on(&span, request.headers_mut());
    span
}

/// Returns the span of a call that another library makes, and adds its context to the headers of the request.
pub(crate) fn foreign(service: &str, instance: &Authority, headers: &mut HeaderMap) -> Span {
    let span = tracing::debug_span!(
        "attempt",
        otel.name = service,
        otel.kind = "client",
        peer.service = service,
        instance = display(instance),
        otel.status_code = Empty,
        http.response.status_code = Empty,
        error = Empty,
    );
    pass_on(&span, headers);
    span
}

fn pass_on(span: &Span, headers: &mut HeaderMap) {
    if let Some(add) = PROPAGATE.get() {
        span.in_scope(|| add(headers));
    }
}

/// Notes in a span how a call or an attempt has ended.
pub(crate) fn ended<B>(span: &Span, answer: &Result<Response<B>, CallError>) {
    let has_failed = match answer {
        Ok(response) => {
            span.record("http.response.status_code", response.status().as_u16());
            response.status().is_server_error()
        }
        Err(error) => {
            span.record("error", display(error));
            true
        }
    };
    if has_failed {
        span.record("otel.status_code", "ERROR");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Endpoint, Endpoints, ServiceClient, Settings};
    use parking_lot::Mutex;
    use tracing::Subscriber;
    use tracing::callsite::rebuild_interest_cache;
    use tracing::dispatcher::set_default;
    use tracing::span::{Attributes, Id};
    use tracing_subscriber::layer::{Context, Layer};
    use tracing_subscriber::prelude::*;
    use tracing_subscriber::registry::LookupSpan;

    /// For each span: the name of its parent, its own name, and its first fields.
    type Notes = Arc<Mutex<Vec<(Option<&'static str>, &'static str, String)>>>;

    struct Noting(Notes);

    impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Noting {
        fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
            let parent = context.span(id).and_then(|span| Some(span.parent()?.name()));
            let fields = attributes.values().to_string();
            self.0.lock().push((parent, attributes.metadata().name(), fields));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_attempt_has_a_span_below_that_of_its_call() {
        let notes = Notes::default();
        let transport = tower::service_fn(async |request: Request<Body>| {
            if request.headers()["x-muster-attempt"] == "1" {
                let (instance, reason) = (String::new(), "refused".to_owned());
                return Err(CallError::Connect { instance, reason });
            }
            Ok(Response::new(Body::empty()))
        });
        let instances = Endpoints::fixed([1, 2].map(|port| Endpoint::new("127.0.0.1", port)));
        let shop = ServiceClient::with_transport("shop", instances, Settings::default(), transport);
        let call = async || shop.send(Request::get("/").body(Body::empty()).unwrap()).await.unwrap();
        let _guard = set_default(&tracing_subscriber::registry().with(Noting(notes.clone())).into());
        call().await;
        // A span stays disabled if another test was the first one to use it, because that test has no subscriber.
        rebuild_interest_cache();
        notes.lock().clear();
        call().await;
        let notes = notes.lock();
        let names: Vec<_> = notes.iter().map(|(parent, name, _)| (*parent, *name)).collect();
        assert_eq!(
            names,
            [(None, "call"), (Some("call"), "attempt"), (Some("call"), "attempt")]
        );
        assert!(notes.iter().all(|(.., fields)| fields.contains("shop")), "{notes:?}");
    }
}
