//! Turns the spans of `tracing` into spans of Zipkin's model.

use crate::context::{Sampling, TraceContext, random_trace};
use crate::ids::{SpanId, TraceId};
use crate::pushes::{Attempt, Cause, Pushes, Service};
use crate::queue::Sender;
use crate::sampler::Sampler;
use crate::sw8::{self, SW8, Sw8};
use crate::zipkin::{Annotation, Endpoint, Kind, Span, lower_case};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tracing::dispatcher::get_default;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Registry;
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::{Extensions, LookupSpan};

/// The fields that become tags. Others can contain secrets, such as the token of a push.
const TAGS: [&str; 16] = [
    "namespace",
    "group",
    "service",
    "client_id",
    "member",
    "term",
    "index",
    "entries",
    "commands",
    "records",
    "bytes",
    "revision",
    "error",
    "peer.service",
    "instance",
    "http.response.status_code",
];
/// The longest value of a tag. Callers choose the names of services.
const TAG_CHARS_MAX: usize = 256;
/// The field of events that say how far a change has got.
const STAGE: &str = "stage";
/// The stage of a change that this node knows. Its event names the span of the request itself.
const CHANGED: &str = "changed";
/// The most requests of each kind that are recorded in a second because their senders ask for it. Requests for debugging are counted
/// separately, and so are failed ones, with the same limit. `traces_per_second` can raise it.
const REQUESTED_PER_SECOND: u32 = 100;
/// The field of a request with the address of its sender, or the network of an IPv6 address. It is missing if the address has no limits.
const SOURCE: &str = "source";
/// The name of the spans of requests, over HTTP and gRPC.
const REQUEST: &str = "request";
/// The names of the spans in the client library: a call to another service, and each attempt to send it. If another library makes the call,
/// there is only an attempt.
const CALL: &str = "call";
const ATTEMPT: &str = "attempt";

/// Returns the context of the current span, if it is recorded.
pub fn current() -> Option<TraceContext> {
    // Without a recorder, this comparison is usually all.
    if LevelFilter::current() < LevelFilter::DEBUG {
        return None;
    }
    get_default(|dispatch| {
        let current = dispatch.current_span();
        let scope = dispatch.downcast_ref::<Registry>()?.span(current.id()?)?;
        let extensions = scope.extensions();
        extensions.get::<Span>().map(|span| TraceContext {
            ids: Some((span.trace_id, span.id)),
            sampling: if span.debug {
                Sampling::Debug
            } else {
                Sampling::Accepted
            },
        })
    })
}

/// What the headers of a request have said beyond its [`TraceContext`]. The calls for the request pass it on.
#[derive(Debug, Clone, Default)]
pub(crate) struct Received {
    /// The trace, if its id is marked as random.
    pub(crate) random_trace: Option<TraceId>,
    /// The header, if it is well-formed.
    pub(crate) sw8: Option<String>,
}

impl Received {
    fn of(request: &Fields) -> Option<Self> {
        let sw8 = request.get(SW8);
        let received = Self {
            random_trace: random_trace(request.get("traceparent")),
            sw8: Sw8::parse(sw8).map(|_| sw8.to_owned()),
        };
        (received.random_trace.is_some() || received.sw8.is_some()).then_some(received)
    }
}

/// Passes the current span and those above it to `read`, the current one first.
fn read_upwards(mut read: impl FnMut(&Extensions<'_>)) {
    get_default(|dispatch| {
        let (registry, current) = (dispatch.downcast_ref::<Registry>(), dispatch.current_span());
        let span = registry.zip(current.id()).and_then(|(registry, id)| registry.span(id));
        for span in span.iter().flat_map(|span| span.scope()) {
            read(&span.extensions());
        }
    });
}

/// Returns what the request of the current span has received, whether it is recorded or not.
pub(crate) fn received() -> Received {
    let mut received = None;
    read_upwards(|span| received = received.take().or_else(|| span.get::<Received>().cloned()));
    received.unwrap_or_default()
}

/// Describes the current span as the sender of a request.
pub(crate) fn sw8_sender() -> sw8::Sender {
    let mut sender = sw8::Sender::default();
    read_upwards(|span| {
        let Some(span) = span.get::<Span>() else { return };
        if let Some(instance) = span.tags.get("instance") {
            sender.target.clone_from(instance);
        }
        sender.endpoint = span.name.clone().unwrap_or_default();
        let own = span.local_endpoint.as_ref();
        sender.service = own.and_then(|own| own.service_name.clone()).unwrap_or_default();
    });
    sender.instance = format!("{}@{}", std::process::id(), sender.service);
    sender
}

/// Tells the recorder that a request has changed a service. `context` is what [`current`] has returned for the request, also at another
/// member. The pushes of this node that follow become a part of its trace.
pub fn changed(namespace: &str, group: &str, service: &str, context: &str) {
    tracing::debug!(
        stage = CHANGED,
        b3 = context,
        namespace,
        group,
        service,
        "a recorded request has changed the service"
    );
}

/// A layer of `tracing` that records spans. Clones share what they record.
///
/// Add it with [`Recorder::layer`], because it needs a filter of its own.
#[derive(Clone)]
pub struct Recorder(Arc<Inner>);

struct Inner {
    /// This node.
    endpoint: Endpoint,
    /// The most traces of each kind that this node begins in a second.
    traces_per_second: u32,
    now_us: Box<dyn Fn() -> u64 + Send + Sync>,
    sampler: Mutex<Sampler>,
    /// For the traces that others have begun.
    requested: Mutex<Sampler>,
    /// For those of them that are for debugging. The others never take their place.
    debug: Mutex<Sampler>,
    /// For the requests that are recorded because they have failed.
    failed: Mutex<Sampler>,
    pushes: Mutex<Pushes>,
    senders: Vec<Sender>,
}

/// How a span begins.
struct SpanStart {
    trace: TraceId,
    parent: Option<SpanId>,
    debug: bool,
}

impl SpanStart {
    /// Returns how a span begins that has no parent in this process.
    fn after(sender: Option<&TraceContext>) -> Self {
        let ids = sender.and_then(|sender| sender.ids);
        Self {
            trace: ids.map_or_else(TraceId::random, |(trace, _)| trace),
            parent: ids.map(|(_, span)| span),
            debug: sampling(sender) == Sampling::Debug,
        }
    }
}

/// Returns what the sender of a request has decided.
pub(crate) fn sampling(sender: Option<&TraceContext>) -> Sampling {
    sender.map_or(Sampling::Undecided, |sender| sender.sampling)
}

/// A request that is recorded only if it fails. Then the fields tell it.
struct DeferredRequest {
    fields: Fields,
    at_us: u64,
}

impl Recorder {
    pub(crate) fn new(
        endpoint: Endpoint,
        traces_per_second: u32,
        now_us: impl Fn() -> u64 + Send + Sync + 'static,
        senders: Vec<Sender>,
    ) -> Self {
        Self(Arc::new(Inner {
            endpoint,
            traces_per_second,
            now_us: Box::new(now_us),
            sampler: Mutex::default(),
            requested: Mutex::default(),
            debug: Mutex::default(),
            failed: Mutex::default(),
            pushes: Mutex::default(),
            senders,
        }))
    }

    /// Returns the layer. It takes the spans that it needs, whatever the levels of the log are.
    pub fn layer<S>(self) -> impl Layer<S> + Send + Sync
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
    {
        let filter = filter_fn(is_recorded).with_max_level_hint(LevelFilter::DEBUG);
        Layer::<S>::with_filter(self, filter)
    }

    /// Reports the pushes that are finished, or all of them at the end of the process.
    pub(crate) fn report_pushes(&self, is_end: bool) {
        let inner = &*self.0;
        let now_us = if is_end { u64::MAX } else { inner.now() };
        let spans = inner.pushes.lock().finished(now_us, &inner.endpoint);
        spans.into_iter().for_each(|span| inner.report(span));
    }
}

impl Inner {
    fn now(&self) -> u64 {
        (self.now_us)()
    }

    fn report(&self, span: Span) {
        let span = Arc::new(span);
        for sender in &self.senders {
            sender.send(Arc::clone(&span));
        }
    }

    /// Decides about a span without a parent in this process. The sender of a request decides, if it has and does not ask too often.
    fn begin(&self, name: &str, fields: &Fields, sender: Option<&TraceContext>) -> Option<SpanStart> {
        let per_second = match name {
            REQUEST | CALL | ATTEMPT => self.traces_per_second,
            // The work of the server itself repeats all the time.
            _ => self.traces_per_second.min(1),
        };
        let is_recorded = match sampling(sender) {
            Sampling::Denied => false,
            Sampling::Accepted => self.admits_more(&self.requested, fields),
            Sampling::Debug => self.admits_more(&self.debug, fields),
            Sampling::Undecided => self
                .sampler
                .lock()
                .admits(fields.kind(name), "", per_second, self.now()),
        };
        is_recorded.then(|| SpanStart::after(sender))
    }

    /// Whether a sampler admits one more request that is recorded beyond the usual limit.
    fn admits_more(&self, sampler: &Mutex<Sampler>, request: &Fields) -> bool {
        let per_second = self.traces_per_second.max(REQUESTED_PER_SECOND);
        let (kind, source) = (request.kind(REQUEST), request.get(SOURCE));
        sampler.lock().admits(kind, source, per_second, self.now())
    }

    /// Returns the span of a request that has failed, if there are not too many. Its parts are not known any more.
    fn failed(&self, request: &DeferredRequest) -> Option<Span> {
        let DeferredRequest { fields, at_us } = request;
        let sender = fields.get("b3").parse().ok();
        let is_recorded = !fields.get("error").is_empty() && self.admits_more(&self.failed, fields);
        is_recorded.then(|| Span {
            timestamp_us: Some(*at_us),
            ..self.span(SpanStart::after(sender.as_ref()), REQUEST, fields)
        })
    }

    fn span(&self, beginning: SpanStart, name: &str, fields: &Fields) -> Span {
        let mut span = Span {
            trace_id: beginning.trace,
            parent_id: beginning.parent,
            id: SpanId::random(),
            kind: match name {
                REQUEST => Some(Kind::Server),
                ATTEMPT => Some(Kind::Client),
                _ => None,
            },
            name: Some(fields.kind(name).to_lowercase()),
            timestamp_us: Some(self.now()),
            duration_us: None,
            local_endpoint: Some(self.endpoint.clone()),
            remote_endpoint: fields.peer(),
            annotations: Vec::new(),
            tags: BTreeMap::new(),
            debug: beginning.debug,
            shared: false,
        };
        add_tags(&mut span, fields);
        span
    }

    fn changed(&self, fields: &Fields) {
        let context = fields.get("b3").parse().ok();
        if let Some(cause) = context.as_ref().and_then(Cause::of) {
            self.pushes.lock().changed(fields.service(), cause, self.now());
        }
    }

    fn pushing(&self, fields: &Fields) {
        self.pushes.lock().sending(Attempt {
            service: fields.service(),
            target: fields.get("target").to_owned(),
            recipient: fields.get("recipient").to_owned(),
            token: fields.get("token").to_owned(),
            sent_us: self.now(),
        });
    }
}

fn add_tags(span: &mut Span, fields: &Fields) {
    for (name, value) in fields.0.iter().filter(|(name, _)| TAGS.contains(name)) {
        let value = value.chars().take(TAG_CHARS_MAX).collect();
        span.tags.insert((*name).to_owned(), value);
    }
    // The client library marks failures as OpenTelemetry does.
    if fields.get("otel.status_code") == "ERROR" {
        span.tags.entry("error".to_owned()).or_default();
    }
}

fn cause(span: &Span) -> Cause {
    Cause {
        trace: span.trace_id,
        span: span.id,
        debug: span.debug,
    }
}

/// Whether the recorder needs a span or an event.
pub(crate) fn is_recorded(metadata: &Metadata<'_>) -> bool {
    let is_needed = metadata.is_span() || metadata.fields().field(STAGE).is_some();
    is_needed && *metadata.level() <= Level::DEBUG && metadata.target().starts_with("muster")
}

impl<S> Layer<S> for Recorder
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let Some(scope) = context.span(id) else { return };
        let name = attributes.metadata().name();
        if name == "push" {
            // It becomes a part of the traces that caused it. The ack can arrive before the span ends.
            let fields = Fields::of(|fields| attributes.record(fields));
            self.0.pushing(&fields);
            scope.extensions_mut().insert(fields);
            return;
        }
        let parent = scope.parent().map(|parent| {
            let extensions = parent.extensions();
            extensions.get::<Span>().map(cause)
        });
        // Parts of a request that is not recorded.
        if parent == Some(None) {
            return;
        }
        let fields = Fields::of(|fields| attributes.record(fields));
        let sender: Option<TraceContext> = fields.get("b3").parse().ok();
        if let Some(received) = Received::of(&fields) {
            scope.extensions_mut().insert(received);
        }
        let beginning = match parent.flatten() {
            Some(parent) => Some(SpanStart {
                trace: parent.trace,
                parent: Some(parent.span),
                debug: parent.debug,
            }),
            None => self.0.begin(name, &fields, sender.as_ref()),
        };
        if let Some(beginning) = beginning {
            let span = self.0.span(beginning, name, &fields);
            scope.extensions_mut().insert(span);
        } else if name == REQUEST && self.0.traces_per_second > 0 && sampling(sender.as_ref()) != Sampling::Denied {
            let at_us = self.0.now();
            scope.extensions_mut().insert(DeferredRequest { fields, at_us });
        }
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        let Some(scope) = context.span(id) else { return };
        let mut extensions = scope.extensions_mut();
        if let Some(span) = extensions.get_mut::<Span>() {
            add_tags(span, &Fields::of(|fields| values.record(fields)));
        } else if let Some(fields) = extensions.get_mut::<Fields>() {
            values.record(fields);
        } else if let Some(request) = extensions.get_mut::<DeferredRequest>() {
            values.record(&mut request.fields);
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let fields = Fields::of(|fields| event.record(fields));
        let recorder = &*self.0;
        let scope = context.event_span(event);
        let mut extensions = scope.as_ref().map(|scope| scope.extensions_mut());
        let span = extensions.as_mut().and_then(|extensions| extensions.get_mut::<Span>());
        match (fields.get(STAGE), span) {
            (CHANGED, _) => recorder.changed(&fields),
            ("acknowledged", _) => {
                let mut pushes = recorder.pushes.lock();
                pushes.acked(fields.get("recipient"), fields.get("token"), recorder.now());
            }
            (stage, Some(span)) => span.annotations.push(Annotation {
                timestamp_us: recorder.now(),
                value: stage.to_owned(),
            }),
            _ => {}
        }
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        let Some(scope) = context.span(&id) else { return };
        let mut extensions = scope.extensions_mut();
        let (span, push) = (extensions.remove::<Span>(), extensions.remove::<Fields>());
        let unrecorded = extensions.remove::<DeferredRequest>();
        drop(extensions);
        if let Some(fields) = push.filter(|fields| fields.get("outcome") != "sent") {
            let mut pushes = self.0.pushes.lock();
            pushes.not_sent(fields.get("recipient"), fields.get("token"));
        }
        let failed = || self.0.failed(&unrecorded?);
        if let Some(mut span) = span.or_else(failed) {
            // Zipkin takes 0 for an unknown duration.
            let begun_us = span.timestamp_us.unwrap_or_default();
            span.duration_us = Some(self.0.now().saturating_sub(begun_us).max(1));
            self.0.report(span);
        }
    }
}

/// The fields of a span or an event, as text.
#[derive(Default)]
struct Fields(Vec<(&'static str, String)>);

impl Fields {
    fn of(record: impl FnOnce(&mut Self)) -> Self {
        let mut fields = Self::default();
        record(&mut fields);
        fields
    }

    /// Returns the value of a field, or an empty text.
    fn get(&self, name: &str) -> &str {
        let mut found = self.0.iter().filter(|(known, _)| *known == name);
        found.next().map_or("", |(_, value)| value)
    }

    /// Returns the endpoint of a request over HTTP, the type of one over gRPC, or the method and the service of a call. For other spans, it
    /// is their name.
    fn kind<'f>(&'f self, name: &'f str) -> &'f str {
        let kinds = ["endpoint", "type", "otel.name"].map(|field| self.get(field));
        kinds.into_iter().find(|kind| !kind.is_empty()).unwrap_or(name)
    }

    /// Returns the called service.
    fn peer(&self) -> Option<Endpoint> {
        let service_name = lower_case(Some(self.get("peer.service").to_owned()))?;
        let address = self.get("instance").parse().ok().map(Endpoint::at);
        Some(Endpoint {
            service_name: Some(service_name),
            ..address.unwrap_or_default()
        })
    }

    fn service(&self) -> Service {
        Service {
            namespace: self.get("namespace").to_owned(),
            group: self.get("group").to_owned(),
            name: self.get("service").to_owned(),
        }
    }
}

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.push((field.name(), value.to_owned()));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.push((field.name(), format!("{value:?}")));
    }
}
