//! One endpoint: how requests find it, who may use it, what it reads and answers.

use crate::budget::Work;
use crate::describe::Description;
use crate::unsupported::Unsupported;
use hyper::Method;
use muster_model::{Access, Action};
use muster_wire::Parameter;
use serde_json::Value;
use std::time::Duration;

pub const PUBLIC: Access = Access::Public;
pub const AUTHENTICATED: Access = Access::Authenticated;
pub const READ: Access = Access::Naming(Action::Read);
pub const WRITE: Access = Access::Naming(Action::Write);
pub const ADMIN_READ: Access = Access::Admin(Action::Read);
pub const ADMIN_WRITE: Access = Access::Admin(Action::Write);

/// The methods that an endpoint answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verb {
    Any,
    /// Also `HEAD`.
    Get,
    Post,
    Put,
    Patch,
    Delete,
}

impl Verb {
    pub fn matches(self, method: &Method) -> bool {
        match self {
            Verb::Any => true,
            Verb::Get => matches!(*method, Method::GET | Method::HEAD),
            Verb::Post => *method == Method::POST,
            Verb::Put => *method == Method::PUT,
            Verb::Patch => *method == Method::PATCH,
            Verb::Delete => *method == Method::DELETE,
        }
    }
}

/// What the server knows of a handler without calling it.
#[derive(Clone, Copy, Debug)]
pub enum HandlerKind {
    /// It also answers while the node starts.
    Always,
    /// It answers 501, with this reason.
    NotOffered(&'static str),
    /// It takes a [`Call`](crate::call::Call).
    Borrowing,
    /// It uses extractors. The function returns what their types say.
    Axum(fn() -> &'static Description),
}

/// Returns a JSON schema.
pub type Schema = fn() -> Value;

/// The form of a successful answer, with the schema of its content.
#[derive(Clone, Copy, Debug)]
pub enum Answer {
    /// Never successful, or described by the type that the handler returns.
    None,
    /// Plain text.
    Text(Schema),
    Json(Schema),
    Binary,
    /// Server-sent events, until the client or the node ends them.
    Events,
    /// `{"code":200,"message":null,"data":…}`, used by v1.
    RestResult(Schema),
    /// `{"code":0,"message":"success","data":…}`, used by v2 and v3.
    Result(Schema),
}

/// What the body of a request is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BodyKind {
    /// Parameters, URL-encoded or as `multipart/form-data`. A body of another content type is ignored, as Nacos does.
    Form,
    /// The same, and a file in a multipart form becomes the body of the call.
    FormOrFile,
    /// Anything that the handler reads itself, as long as a form may be.
    Bytes,
    /// The same, limited only by the memory for all requests.
    LongBytes,
    /// The same, but one administrator at a time may send as much as a cluster can hold.
    Snapshot,
}

/// A response that the OpenAPI document describes in a special way.
#[derive(Clone, Copy, Debug)]
pub enum ResponseDoc {
    /// As usual, with this addition to the cases in which it is sent.
    Also(&'static str),
    As(Schema),
}

/// One endpoint. Requests are routed by it, and the OpenAPI document is written from it.
#[derive(Clone, Copy, Debug)]
pub struct Endpoint<H = HandlerKind> {
    pub verb: Verb,
    /// Without the prefix. `{name}` as a whole segment is a parameter.
    pub path: &'static str,
    /// Further paths of the same endpoint.
    pub aliases: &'static [&'static str],
    /// The label in metrics, and the operation id in the OpenAPI document.
    pub name: &'static str,
    pub access: Access,
    pub handler: H,
    pub summary: &'static str,
    parameters: &'static [&'static [Parameter]],
    /// What Nacos does instead at this method and path if a parameter or header selects it, and muster does not offer.
    pub unsupported: &'static [Unsupported],
    pub answer: Answer,
    /// Statuses of failures beyond those that follow from the method, the parameters and the handler.
    pub failures: &'static [u16],
    pub responses: &'static [(u16, ResponseDoc)],
    /// A parameter whose values are limited in another way than elsewhere, with that part of its JSON schema.
    pub limit: Option<(&'static str, Schema)>,
    /// The query is not read, because it appears in the logs of proxies.
    pub only_body: bool,
    /// Answers although the node does not serve.
    pub while_closed: bool,
    /// Answers although a majority has gone on without the node, so that its permissions can be old. For beats, and for what an
    /// operator needs to find the cause.
    pub while_behind: bool,
    /// Answers while a new cluster waits for its restore.
    pub for_recovery: bool,
    /// For a long poll: how long it waits in such a cluster, before it gets an empty answer. Nobody's login is known there.
    pub hold: Option<fn(&hyper::HeaderMap) -> Duration>,
    pub body: BodyKind,
    /// The body may have this length, also if the configured limit is lower.
    pub body_bytes_allowed: usize,
    /// Reads many services, so it waits for its turn. The turn ends when the handler first waits for something.
    pub is_expensive: bool,
    /// Waits for a turn of the [budget](crate::budget), and keeps it until it has answered. Only for handlers of axum.
    pub work: Option<Work>,
    /// The time for an answer, where it is not the configured write timeout.
    pub timeout: Option<Duration>,
    /// Renews leases, or tells clients whether the node works. It is answered however many requests its sender makes.
    pub is_unlimited: bool,
    /// Clients in [`Config::span_networks`](crate::Config::span_networks) need no login.
    pub takes_spans: bool,
    /// It is public, but tells more to a caller with a login.
    pub reads_login: bool,
    /// See [`Routes::meet_protections`](crate::routes::Routes::meet_protections).
    pub(crate) meets_protections: bool,
    /// See [`Endpoint::shortcut`].
    pub is_shortcut: bool,
}

impl<H> Endpoint<H> {
    const fn new(verb: Verb, path: &'static str, access: Access, handler: H) -> Self {
        Self {
            verb,
            path,
            aliases: &[],
            name: "",
            access,
            handler,
            summary: "",
            parameters: &[],
            unsupported: &[],
            answer: Answer::None,
            failures: &[],
            responses: &[],
            limit: None,
            only_body: false,
            while_closed: false,
            while_behind: false,
            for_recovery: false,
            hold: None,
            body: BodyKind::Form,
            body_bytes_allowed: 0,
            is_expensive: false,
            work: None,
            timeout: None,
            is_unlimited: false,
            takes_spans: false,
            reads_login: false,
            meets_protections: false,
            is_shortcut: false,
        }
    }

    /// An endpoint that any method reaches.
    pub const fn any(path: &'static str, access: Access, handler: H) -> Self {
        Self::new(Verb::Any, path, access, handler)
    }

    pub const fn get(path: &'static str, access: Access, handler: H) -> Self {
        Self::new(Verb::Get, path, access, handler)
    }

    pub const fn post(path: &'static str, access: Access, handler: H) -> Self {
        Self::new(Verb::Post, path, access, handler)
    }

    pub const fn put(path: &'static str, access: Access, handler: H) -> Self {
        Self::new(Verb::Put, path, access, handler)
    }

    pub const fn patch(path: &'static str, access: Access, handler: H) -> Self {
        Self::new(Verb::Patch, path, access, handler)
    }

    pub const fn delete(path: &'static str, access: Access, handler: H) -> Self {
        Self::new(Verb::Delete, path, access, handler)
    }

    pub const fn also_at(mut self, aliases: &'static [&'static str]) -> Self {
        self.aliases = aliases;
        self
    }

    /// Sets the label in metrics, which is also the operation id in the OpenAPI document, and a summary.
    pub const fn named(mut self, name: &'static str, summary: &'static str) -> Self {
        self.name = name;
        self.summary = summary;
        self
    }

    /// The parameters, in groups that several endpoints share.
    pub const fn takes(mut self, parameters: &'static [&'static [Parameter]]) -> Self {
        self.parameters = parameters;
        self
    }

    /// Requests that select one of these operations are answered with 501.
    pub const fn refuses(mut self, unsupported: &'static [Unsupported]) -> Self {
        self.unsupported = unsupported;
        self
    }

    pub const fn answers(mut self, answer: Answer) -> Self {
        self.answer = answer;
        self
    }

    pub const fn fails_with(mut self, statuses: &'static [u16]) -> Self {
        self.failures = statuses;
        self
    }

    pub const fn responds(mut self, responses: &'static [(u16, ResponseDoc)]) -> Self {
        self.responses = responses;
        self
    }

    pub const fn limits(mut self, parameter: &'static str, schema: Schema) -> Self {
        self.limit = Some((parameter, schema));
        self
    }

    pub const fn only_body(mut self) -> Self {
        self.only_body = true;
        self
    }

    pub const fn while_closed(mut self) -> Self {
        self.while_closed = true;
        self
    }

    pub const fn while_behind(mut self) -> Self {
        self.while_behind = true;
        self
    }

    pub const fn for_recovery(mut self) -> Self {
        self.for_recovery = true;
        self
    }

    pub const fn held_for(mut self, hold: fn(&hyper::HeaderMap) -> Duration) -> Self {
        self.hold = Some(hold);
        self
    }

    pub const fn reads(mut self, body: BodyKind) -> Self {
        self.body = body;
        self
    }

    /// Takes bodies of this length, also if the configured limit is lower. They count against the memory for all requests.
    pub const fn body_up_to(mut self, bytes: usize) -> Self {
        self.body_bytes_allowed = bytes;
        self
    }

    /// The handler reads many services. Such requests run one after the other, so that they delay no others.
    pub const fn expensive(mut self) -> Self {
        self.is_expensive = true;
        self
    }

    /// The handler does expensive work on configurations.
    pub const fn budgeted(mut self, work: Work) -> Self {
        self.work = Some(work);
        self
    }

    pub const fn unlimited(mut self) -> Self {
        self.is_unlimited = true;
        self
    }

    pub const fn reads_login(mut self) -> Self {
        self.reads_login = true;
        self
    }

    pub const fn takes_spans(mut self) -> Self {
        self.takes_spans = true;
        self
    }

    /// Finds the endpoint without the router, which saves its boxed futures and bodies (ADR 010). Every request is compared with
    /// each of these endpoints, so only the most frequent calls are marked. The path has no parameters, and the
    /// handler no extractors.
    pub const fn shortcut(mut self) -> Self {
        self.is_shortcut = true;
        self
    }

    pub const fn within(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Returns the same endpoint with another handler, and the old handler.
    pub(crate) fn replace_handler<N>(self, handler: N) -> (Endpoint<N>, H) {
        let endpoint = Endpoint {
            verb: self.verb,
            path: self.path,
            aliases: self.aliases,
            name: self.name,
            access: self.access,
            handler,
            summary: self.summary,
            parameters: self.parameters,
            unsupported: self.unsupported,
            answer: self.answer,
            failures: self.failures,
            responses: self.responses,
            limit: self.limit,
            only_body: self.only_body,
            while_closed: self.while_closed,
            while_behind: self.while_behind,
            for_recovery: self.for_recovery,
            hold: self.hold,
            body: self.body,
            body_bytes_allowed: self.body_bytes_allowed,
            is_expensive: self.is_expensive,
            work: self.work,
            timeout: self.timeout,
            is_unlimited: self.is_unlimited,
            takes_spans: self.takes_spans,
            reads_login: self.reads_login,
            meets_protections: self.meets_protections,
            is_shortcut: self.is_shortcut,
        };
        (endpoint, self.handler)
    }
}

impl Endpoint {
    pub fn parameters(&self) -> impl Iterator<Item = &'static Parameter> {
        let typed = self.description().map(|description| &*description.parameters);
        typed.into_iter().chain(self.parameters.iter().copied()).flatten()
    }

    /// What the types of the handler say.
    pub(crate) fn description(&self) -> Option<&'static Description> {
        match self.handler {
            HandlerKind::Axum(description) => Some(description()),
            _ => None,
        }
    }

    /// The path and its aliases.
    pub fn paths(&self) -> impl Iterator<Item = &'static str> {
        std::iter::once(self.path).chain(self.aliases.iter().copied())
    }

    pub fn is_offered(&self) -> bool {
        !matches!(self.handler, HandlerKind::NotOffered(_))
    }
}
