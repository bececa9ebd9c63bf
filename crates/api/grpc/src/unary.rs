//! Handles a unary call: reads its message, checks it, calls the handler and sends the response.

use crate::call::{Call, ResponsePayload};
use crate::connection::Connection;
use crate::frame::{self, Code, Status};
use crate::message_reader::{MessageReader, ReadError};
use crate::messages::{Handler, RequestType};
use crate::metrics::{GRPC_LIMITED, GRPC_PANICS};
use crate::registry::{Backend, ConnectionRegistry, REFUSAL_DELAY};
use crate::response::ResponseBody;
use crate::sender;
use hyper::Response;
use hyper::body::Incoming;
use muster_naming::Context;
use muster_net::catch_panic::{Panicked, catch_panic};
use muster_net::link;
use muster_net::metrics::Outcome;
use muster_net::timeout::timeout;
use muster_sessions::HOLD_MAX;
use muster_telemetry::TraceContext;
use muster_wire::grpc::{
    BATCH_INSTANCE_RESPONSE, ERROR_RESPONSE, HEALTH_CHECK_RESPONSE, INSTANCE_RESPONSE, Payload, QUERY_SERVICE_RESPONSE,
    SERVER_CHECK_RESPONSE, SUBSCRIBE_SERVICE_RESPONSE, error_response, health_check_response, server_check_response,
};
use prost::Message as _;
use std::collections::HashMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tracing::Instrument as _;
use tracing::field::Empty;

/// Time that a message may take to arrive.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// Limit on the headers of a payload. Clients send about ten. Those of a message of 10 MiB could take 150 MB while the request
/// waits, for example for the check of a password.
pub(crate) const HEADERS_MAX: usize = 1_000;

/// Added to the deadline of a write, which normally ends first.
const WRITE_GRACE: Duration = Duration::from_secs(1);

/// The beginning of every response that reports success.
const SUCCESS: &[u8] = br#"{"resultCode":200,"#;
/// The start of an `ErrorResponse` for a mistake of the client, which is no failure of the node.
const RAISED: &[u8] = br#"{"resultCode":400,"#;

/// The message of the errors that make a client move.
const MOVE: &str = "Connect to another server.";

/// Nacos's error codes for requests that reach no handler.
mod code {
    pub(super) const STARTING: i32 = 300;
    pub(super) const UNREGISTERED: i32 = 301;
    pub(super) const NO_HANDLER: i32 = 302;
    pub(super) const BAD_REQUEST: i32 = 400;
    pub(super) const FAULT: i32 = 500;
    pub(super) const BAD_GATEWAY: i32 = 502;
}

/// Reads the message of a call and answers it.
pub(crate) async fn respond(
    registry: &Arc<ConnectionRegistry>,
    connection: &Arc<Connection>,
    body: Incoming,
) -> Response<ResponseBody> {
    let received = registry.clock.now();
    let bytes_max = registry.config.message_bytes_max;
    let mut reader = MessageReader::new(body, bytes_max, connection.limits.message_budget.clone());
    let message = match timeout(ARRIVAL_TIMEOUT, poll_fn(|context| reader.poll_next(context))).await {
        Ok(Some(Ok(message))) => message,
        Ok(Some(Err(error))) => return ResponseBody::error(error.status()),
        Ok(None) => return ResponseBody::error(ReadError::Truncated.status()),
        Err(_) => {
            return ResponseBody::error(Status::new(
                Code::DeadlineExceeded,
                "the message took too long to arrive",
            ));
        }
    };
    let (request_type, response, is_held) = match Payload::decode(message) {
        Ok(payload) => {
            let request_type = RequestType::of(frame::parts(&payload).0);
            // Checked here and not when the call began, because many calls may begin while their messages arrive. Checks are
            // always answered: their responses are short, and without them a client takes the node for dead.
            let is_check = matches!(request_type.handler, Handler::HealthCheck | Handler::ServerCheck);
            if !is_check && !connection.limits.unread_responses.has_room() {
                return ResponseBody::error(Status::new(
                    Code::ResourceExhausted,
                    "this client has too many unread responses",
                ));
            }
            let response = handle(registry, connection, &payload, request_type, received).await;
            // Decided after the handler, because the request to move may have been sent meanwhile.
            let is_held = connection.may_forget()
                && response.json.starts_with(SUCCESS)
                && request_type.binds_to_connection(frame::parts(&payload).1);
            (request_type, response, is_held)
        }
        Err(_) => (
            RequestType::of(""),
            error(code::BAD_GATEWAY, "the payload cannot be read"),
            false,
        ),
    };
    let outcome = match (response.name, response.json.starts_with(SUCCESS)) {
        (_, true) => Outcome::Ok,
        (ERROR_RESPONSE, false) if !response.json.starts_with(RAISED) => Outcome::Failed,
        _ => Outcome::Refused,
    };
    let now = registry.clock.now();
    let seconds = now.saturating_duration_since(received).as_secs_f64();
    request_type.metrics().record(outcome, seconds);
    let unread = connection.limits.unread_responses.count(response.json.len(), now);
    let name = match outcome {
        Outcome::Refused => refusal_type(response.name, connection),
        Outcome::Ok | Outcome::Failed => response.name,
    };
    if is_held {
        // Usually the client closes the connection first, which ends this call. Boxed, because it is rare.
        let rest = (received + HOLD_MAX).saturating_duration_since(now);
        Box::pin(tokio::time::sleep(rest)).await;
    }
    ResponseBody::unary(frame::message(name, response.json).counted(unread))
}

/// Returns the type of a response that refuses a request.
///
/// After a reconnect, Nacos's SDK for Rust registers and subscribes until that succeeds. But it takes every `InstanceResponse` for
/// a success. Refusals of the other types it cannot read, because they contain no list.
fn refusal_type(expected: &'static str, connection: &Connection) -> &'static str {
    match expected {
        INSTANCE_RESPONSE | BATCH_INSTANCE_RESPONSE | QUERY_SERVICE_RESPONSE | SUBSCRIBE_SERVICE_RESPONSE
            if connection.library().needs_error_response =>
        {
            ERROR_RESPONSE
        }
        _ => expected,
    }
}

/// Does Nacos's checks in Nacos's order, because clients react to the first that fails. Then calls the handler.
async fn handle(
    registry: &Arc<ConnectionRegistry>,
    connection: &Arc<Connection>,
    payload: &Payload,
    request_type: &'static RequestType,
    received: Instant,
) -> ResponsePayload {
    let Some(metadata) = payload.metadata.as_ref().filter(|metadata| !metadata.r#type.is_empty()) else {
        return error(code::BAD_REQUEST, "the payload has no metadata.type");
    };
    if metadata.headers.len() > HEADERS_MAX {
        return error(code::BAD_REQUEST, "the payload has too many headers");
    }
    let is_health_check = matches!(request_type.handler, Handler::HealthCheck);
    if let Handler::ClusterOnly = request_type.handler {
        // Nacos's text, with the leading space.
        let message = format!(" invoke {} from sdk is forbidden", metadata.r#type);
        return error(code::BAD_GATEWAY, &message);
    }
    if metadata.r#type == link::REQUEST {
        return error(link::MISDIRECTED.into(), link::REFUSAL);
    }
    let Some(backend) = registry.ready_backend() else {
        connection.refused();
        if matches!(request_type.handler, Handler::ServerCheck) && registry.backend().is_some() {
            tokio::time::sleep(REFUSAL_DELAY).await;
        }
        return match is_health_check && connection.is_registered() {
            true => health_check(connection.fails_check(false), "Server is not ready."),
            false => error(code::STARTING, "Server is starting,please try later."),
        };
    };
    match request_type.handler {
        Handler::ServerCheck => {
            return ResponsePayload {
                name: SERVER_CHECK_RESPONSE,
                json: server_check_response(&connection.name),
            };
        }
        Handler::Unknown => return no_handler(),
        _ => {}
    }
    if !connection.is_registered() {
        // Go and Python clients treat the codes 300 to 399 as healthy.
        let code = if is_health_check {
            code::FAULT
        } else {
            code::UNREGISTERED
        };
        return error(code, "Connection is unregistered.");
    }
    connection.active(&backend.naming);
    if is_health_check {
        return health_check(connection.fails_check(true), MOVE);
    }
    if connection.fails_request() {
        return error(code::UNREGISTERED, MOVE);
    }
    if !registry.request_rate.allows(connection.peer.ip()) {
        GRPC_LIMITED.inc();
        return request_type.limit(connection.library());
    }
    call_handler(
        registry,
        backend,
        connection,
        payload,
        &metadata.headers,
        request_type,
        received,
    )
    .await
}

async fn call_handler(
    registry: &ConnectionRegistry,
    backend: &Backend,
    connection: &Arc<Connection>,
    payload: &Payload,
    headers: &HashMap<String, String>,
    request_type: &'static RequestType,
    received: Instant,
) -> ResponsePayload {
    let (name, json) = frame::parts(payload);
    let span = tracing::debug_span!(
        "request",
        "type" = name,
        b3 = trace_context(headers).map(tracing::field::display),
        source = registry.config.source_share.source(connection.peer.ip()).map(tracing::field::display),
        client_id = %connection.name,
        namespace = Empty,
        group = Empty,
        service = Empty,
        error = Empty,
    );
    let (access, deadline) = (request_type.access, received + registry.config.write_timeout);
    let caller = match sender::caller(&backend.auth, connection, access, headers, deadline).await {
        Ok(caller) => caller,
        Err(error) => {
            span.record("error", true);
            return request_type.refuse(error, connection.library());
        }
    };
    if connection.has_new_login(&caller) {
        backend.naming.renew_login(connection.id, &caller);
        registry.fuzzy_watches.renew_login(connection.id, &caller);
        registry.config_listeners.renew_login(connection.id, &caller);
    }
    let call = Call {
        naming: &backend.naming,
        configs: &backend.configs,
        auth: Some(&backend.auth),
        connection,
        fuzzy_watches: &registry.fuzzy_watches,
        config_listeners: &registry.config_listeners,
        fair_queue: &registry.fair_queue,
        headers,
        json,
        context: Context {
            caller,
            access,
            source: connection.peer.ip(),
            received,
            deadline,
        },
        received_ms: backend.naming.before_next_list_ms() + 1,
        span: &span,
    };
    let write_timeout = registry.config.write_timeout;
    let handling = pin!(request_type.handle(&call).instrument(span.clone()));
    let response = match timeout(write_timeout + WRITE_GRACE, catch_panic(handling)).await {
        Ok(Ok(Some(response))) => response,
        Ok(Ok(None)) => no_handler(),
        Ok(Err(Panicked)) => {
            GRPC_PANICS.inc();
            tracing::error!(name, "the handler of a gRPC request panicked");
            error(code::FAULT, "the request failed because of an internal error")
        }
        Err(_) => error(
            code::FAULT,
            &format!("outcome unknown: no answer within {write_timeout:?}"),
        ),
    };
    if !response.json.starts_with(SUCCESS) {
        span.record("error", true);
    }
    response
}

/// Reads the context of a trace from the headers of a payload.
fn trace_context(headers: &HashMap<String, String>) -> Option<TraceContext> {
    TraceContext::read(|name| {
        let mut named = headers.iter().filter(|(header, _)| header.eq_ignore_ascii_case(name));
        named.next().map(|(_, value)| value.as_str())
    })
}

fn health_check(fails: bool, reason: &str) -> ResponsePayload {
    if fails {
        // Go and Python clients treat the codes 300 to 399 as healthy, and would stay.
        return error(code::FAULT, reason);
    }
    ResponsePayload {
        name: HEALTH_CHECK_RESPONSE,
        json: health_check_response(),
    }
}

fn no_handler() -> ResponsePayload {
    error(code::NO_HANDLER, "RequestHandler Not Found")
}

fn error(code: i32, message: &str) -> ResponsePayload {
    ResponsePayload {
        name: ERROR_RESPONSE,
        json: error_response(code, message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payload_can_belong_to_a_trace() {
        let headers = [("app", "shop"), ("X-B3-TraceId", "0a"), ("X-B3-SpanId", "0b")];
        let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let (trace, span) = trace_context(&headers).unwrap().ids.unwrap();
        assert_eq!((trace.value(), span.value()), (10, 11));
        assert!(trace_context(&HashMap::new()).is_none());
    }
}
