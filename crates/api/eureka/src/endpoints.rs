//! Eureka's REST API, which stands at the root of the server.
//!
//! [`Eureka`] implements the protocol. This module only routes requests to it. The endpoints are not in the OpenAPI
//! document: the clients exist already, and OpenAPI cannot describe all forms of the protocol.

use crate::cut_off;
use crate::loaded::LazyEureka;
use crate::{Answer, Eureka, Format, IDENTITY, List, Refusal, Request, RequestBody};
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use muster_consensus::ProposeError;
use muster_http::api::{Api, Login};
use muster_http::call::Handler::{self, NotOffered, Sync};
use muster_http::call::{self, future};
use muster_http::dialect::{Dialect, FailureBody, RequestHead};
use muster_http::endpoint::{ADMIN_READ, BodyKind, Endpoint, READ, WRITE};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::routes::Routes;
use muster_model::ErrorMessage;
use muster_naming::Error;
use std::borrow::Cow;
use std::sync::Arc;

/// The start of all paths.
const ROOT: &str = "/eureka";

const NO_SERVERS: &str = "this node does not replicate with Eureka servers: the setting eureka.peers is empty";
const NO_SCALING_GROUPS: &str = "muster does not know Amazon's scaling groups";

/// Eureka's API. It loads the registry at the first request.
pub fn api(state: Option<&Arc<LazyEureka>>) -> Api {
    let routes = Routes::from(ENDPOINTS).prepares(|loaded| {
        Box::pin(async move {
            loaded.load().await;
        })
    });
    Api::new(routes, state, DIALECT, Login::Basic)
        .at_root()
        .needs_serving()
        .claims(&[ROOT])
        .rewrites(plain_path)
}

type Call<'a> = call::Call<'a, LazyEureka>;

static ENDPOINTS: &[Endpoint<Handler<LazyEureka>>] = &[
    Endpoint::get("/eureka/apps", READ, future!(applications)).named("eureka_apps", "Lists all applications"),
    Endpoint::get("/eureka/apps/delta", READ, future!(changes)).named("eureka_delta", "Lists what has changed"),
    Endpoint::get("/eureka/apps/{app}", READ, Sync(application))
        .named("eureka_app", "Shows an application")
        .expensive(),
    Endpoint::post("/eureka/apps/{app}", WRITE, future!(register))
        .named("eureka_register", "Registers an instance")
        .reads(BodyKind::Bytes),
    Endpoint::get("/eureka/apps/{app}/{id}", READ, Sync(instance)).named("eureka_instance", "Shows an instance"),
    Endpoint::put("/eureka/apps/{app}/{id}", WRITE, future!(renew))
        .named("eureka_renew", "Renews a lease")
        .while_behind()
        .unlimited(),
    Endpoint::delete("/eureka/apps/{app}/{id}", WRITE, future!(cancel)).named("eureka_cancel", "Removes an instance"),
    Endpoint::put("/eureka/apps/{app}/{id}/status", WRITE, future!(set_status))
        .named("eureka_status_set", "Sets a status instead of the client"),
    Endpoint::delete("/eureka/apps/{app}/{id}/status", WRITE, future!(remove_status))
        .named("eureka_status_remove", "Lets the client decide on its status again"),
    Endpoint::put("/eureka/apps/{app}/{id}/metadata", WRITE, future!(add_metadata))
        .named("eureka_metadata", "Adds metadata"),
    Endpoint::get("/eureka/instances/{id}", READ, Sync(instance_anywhere))
        .named("eureka_instance_by_id", "Shows an instance of any application")
        .expensive(),
    Endpoint::get("/eureka/vips/{vip}", READ, Sync(virtual_host))
        .named("eureka_vip", "Lists the instances of a virtual host")
        .expensive(),
    Endpoint::get("/eureka/svips/{vip}", READ, Sync(secure_virtual_host))
        .named("eureka_svip", "Lists the instances of a virtual host with TLS")
        .expensive(),
    Endpoint::get("/eureka/status", ADMIN_READ, Sync(server_status))
        .named("eureka_status", "Shows this node and the other members"),
    Endpoint::get("/eureka/serverinfo/statusoverrides", READ, Sync(overrides))
        .named("eureka_overrides", "Lists each status that an operator has set")
        .expensive(),
    Endpoint::get("/eureka", READ, Sync(page))
        .also_at(&["/eureka/lastn"])
        .named(
            "eureka_page",
            "Shows members, applications and the last changes in a browser",
        )
        .expensive(),
    Endpoint::put("/eureka/asg/{asg}/status", WRITE, NotOffered(NO_SCALING_GROUPS)).named("eureka_asg", ""),
    Endpoint::post("/eureka/peerreplication/batch", WRITE, future!(replicate))
        .named("eureka_peers", "Takes over what clients of Eureka servers have done")
        .unlimited()
        .reads(BodyKind::LongBytes),
];

const EMPTY: FailureBody = FailureBody {
    name: "Eureka",
    schema: None,
};

/// Failures have no body. Java's client reads any body of a heartbeat's answer as an instance, and fails.
const DIALECT: Dialect = Dialect {
    refuse: |failure, _| Reply::empty(status(&failure)),
    reject: |rejection, _| Reply::empty(rejection.status()),
    deny,
    refusal: EMPTY,
    rejection: EMPTY,
};

fn status(failure: &Failure) -> StatusCode {
    match failure {
        Failure::Refused(_) | Failure::Naming(Error::KindMismatch { .. } | Error::MetadataTooLong { .. }) => {
            StatusCode::BAD_REQUEST
        }
        Failure::Naming(Error::InstanceNotFound { .. } | Error::ServiceNotFound(_)) => StatusCode::NOT_FOUND,
        Failure::Naming(Error::Consensus(ProposeError::OutcomeUnknown { .. })) | Failure::TimedOut(_) => {
            StatusCode::GATEWAY_TIMEOUT
        }
        // Clients then ask another node.
        Failure::Naming(Error::Full(_) | Error::BeatNotShared | Error::Consensus(_)) | Failure::Unavailable { .. } => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        Failure::NotOffered(_) => StatusCode::NOT_IMPLEMENTED,
        Failure::Detailed { status, .. } => *status,
        Failure::Reply(reply) => reply.status,
        Failure::Denied(_) => StatusCode::UNAUTHORIZED,
        Failure::Naming(_) | Failure::Panicked => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// Browsers then ask for a user and a password. Clients have them in the address of the server.
fn deny(_: &ErrorMessage, _: &RequestHead<'_>) -> Reply {
    let basic = HeaderValue::from_static("Basic realm=\"muster\"");
    Reply::empty(StatusCode::UNAUTHORIZED).with_header(header::WWW_AUTHENTICATE, basic)
}

/// Returns the path in the form of the rows above. Clients also send `/eureka/v2`, double slashes and a slash at the end, and ids
/// may contain slashes.
fn plain_path(path: &str) -> Cow<'_, str> {
    let Some(below) = path
        .strip_prefix(ROOT)
        .filter(|below| below.is_empty() || below.starts_with('/'))
    else {
        return path.into();
    };
    let (kind, rest) = match first_segment(below) {
        ("v1" | "v2", rest) => first_segment(rest),
        split => split,
    };
    let (app, rest) = if kind == "apps" {
        first_segment(rest)
    } else {
        ("", rest)
    };
    let trimmed = rest.trim_matches('/');
    // The slashes of an id or a name are encoded, and others are left.
    let (named, tail) = match (kind, rest.trim_end_matches('/').rsplit_once('/')) {
        _ if trimmed.is_empty() => ("", ""),
        ("apps", Some((id, action @ ("status" | "metadata")))) if trimmed != action => (id, action),
        ("apps" | "instances", _) => (rest, ""),
        ("vips" | "svips", _) => (trimmed, ""),
        _ => ("", trimmed),
    };
    let named = named.replace('/', "%2F");
    let mut plain = String::with_capacity(path.len());
    plain.push_str(ROOT);
    let segments = [kind, app, &named].into_iter().chain(tail.split('/'));
    for segment in segments.filter(|segment| !segment.is_empty()) {
        plain.extend(["/", segment]);
    }
    plain.into()
}

/// Splits a path into its first segment, and what follows the slash after that.
fn first_segment(path: &str) -> (&str, &str) {
    let path = path.trim_start_matches('/');
    path.split_once('/').unwrap_or((path, ""))
}

fn eureka<'c>(call: &'c Call<'_>) -> Result<(&'c Eureka, Request<'c>), Failure> {
    if call.header(IDENTITY.0) == Some(IDENTITY.1) {
        let reply = Reply::empty(StatusCode::MISDIRECTED_REQUEST);
        return Err(Failure::Reply(Box::new(reply)));
    }
    let request = Request {
        naming: call.naming,
        context: &call.context,
        form: &call.form,
        agent: call.header("user-agent").unwrap_or_default(),
        format: Format::of(
            call.header("accept"),
            call.header("x-eureka-accept"),
            call.header("accept-encoding"),
        ),
    };
    let eureka = call.api.get().expect("the routes load it first");
    Ok((eureka, request))
}

fn sent_body<'c>(call: &'c Call<'_>) -> RequestBody<'c> {
    RequestBody {
        content_type: call.header("content-type").unwrap_or_default(),
        is_gzip: call
            .header("content-encoding")
            .is_some_and(|encoding| encoding.contains("gzip")),
        bytes: call.body,
        bytes_max: call.server.config.body_bytes_max,
    }
}

fn encoded(answer: Answer) -> Reply {
    let status = StatusCode::from_u16(answer.status).expect("the crate answers with valid statuses");
    let reply = match answer.content_type {
        Some(content_type) => Reply::of_type(content_type, answer.body).with_status(status),
        None => Reply::empty(status),
    };
    match answer.is_gzip {
        true => reply.with_header(header::CONTENT_ENCODING, HeaderValue::from_static("gzip")),
        false => reply,
    }
}

fn reply(answered: Result<Answer, Refusal>) -> Result<Reply, Failure> {
    let text = |status, text: String| Ok(Reply::text(status, text));
    match answered {
        Ok(answer) => Ok(encoded(answer)),
        Err(Refusal::Invalid(why)) => text(StatusCode::BAD_REQUEST, why),
        Err(Refusal::NotFound) => Ok(Reply::empty(StatusCode::NOT_FOUND)),
        Err(Refusal::UnknownType) => Ok(Reply::empty(StatusCode::UNSUPPORTED_MEDIA_TYPE)),
        Err(Refusal::NotKnownYet) => Ok(Reply::empty(StatusCode::SERVICE_UNAVAILABLE)),
        Err(Refusal::Naming(error)) => Err(error.into()),
    }
}

/// Makes the function of an endpoint from the one of [`Eureka`].
macro_rules! forward {
    ($($name:ident),*) => {
        $(async fn $name(call: &Call<'_>) -> Result<Reply, Failure> {
            let (eureka, request) = eureka(call)?;
            reply(eureka.$name(&request).await)
        })*
    };
}

forward!(cancel, set_status, remove_status);

async fn renew(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    let answer = reply(eureka.renew(&request).await)?;
    Ok(cut_off::after_renewal(call, answer))
}

async fn applications(call: &Call<'_>) -> Result<Reply, Failure> {
    list(call, List::Everything).await
}

async fn changes(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, _) = eureka(call)?;
    let answer = list(call, eureka.changes(call.context.received)).await?;
    if answer.status == StatusCode::SERVICE_UNAVAILABLE {
        call.api.refused_deltas.note(call.context.received);
    }
    Ok(call.api.refused_deltas.after_delta(call, answer))
}

/// Sends a list. Most lists are cached. Encoding one takes long, so it waits for its turn.
async fn list(call: &Call<'_>, list: List) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    let version = eureka.version();
    if let Some(written) = eureka.written(&request, list).transpose() {
        return reply(written);
    }
    let (listings, source) = (&call.server.listings, call.peer.ip());
    let write = || eureka.write(&request, list, version, |body| listings.count(source, body).ok());
    reply(listings.in_turn(source, write).await?)
}

async fn register(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(
        eureka
            .register(&request, &sent_body(call), call.server.clock.wall_ms())
            .await,
    )
}

async fn replicate(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    if !eureka.has_servers() {
        return Err(Failure::NotOffered(NO_SERVERS));
    }
    let sent = RequestBody {
        // One body must leave room for other requests.
        bytes_max: call.server.config.request_bytes_max / 4,
        ..sent_body(call)
    };
    let count = |bytes| call.bytes.receive(bytes);
    let answered = eureka.replicate(&request, &sent, call.server.clock.wall_ms(), count);
    reply(answered.await)
}

async fn add_metadata(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(
        eureka
            .add_metadata(&request, call.uri.query().unwrap_or_default())
            .await,
    )
}

fn virtual_host(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(eureka.virtual_host(&request, false))
}

fn secure_virtual_host(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(eureka.virtual_host(&request, true))
}

fn application(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(eureka.application(&request))
}

fn instance(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(eureka.instance(&request))
}

fn instance_anywhere(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(eureka.instance_anywhere(&request))
}

fn server_status(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(eureka.status(&request, call.server.started))
}

fn overrides(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(eureka.overrides(&request))
}

fn page(call: &Call<'_>) -> Result<Reply, Failure> {
    let (eureka, request) = eureka(call)?;
    reply(eureka.page(&request, call.server.clock.wall_ms(), call.server.started))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_found_however_clients_write_them() {
        for (sent, plain) in [
            ("/eureka", "/eureka"),
            ("/eureka/", "/eureka"),
            ("/eureka/apps/", "/eureka/apps"),
            ("/eureka/v2/apps/delta", "/eureka/apps/delta"),
            ("/eureka//apps//A/", "/eureka/apps/A"),
            ("/eureka/apps/A/h:a:80", "/eureka/apps/A/h:a:80"),
            ("/eureka/apps/A/a/b/c", "/eureka/apps/A/a%2Fb%2Fc"),
            ("/eureka/v2/apps/A/a/b/status", "/eureka/apps/A/a%2Fb/status"),
            ("/eureka/apps/A/http://h/", "/eureka/apps/A/http:%2F%2Fh%2F"),
            ("/eureka/apps/A/a//b/status/", "/eureka/apps/A/a%2F%2Fb/status"),
            ("/eureka/peerreplication//batch/", "/eureka/peerreplication/batch"),
            ("/eureka/apps/A/status", "/eureka/apps/A/status"),
            ("/eureka/instances/a/b", "/eureka/instances/a%2Fb"),
            ("/eureka/v2/vips/a/b/", "/eureka/vips/a%2Fb"),
            ("/eurekas/apps/", "/eurekas/apps/"),
            ("/nacos/v1//x/", "/nacos/v1//x/"),
        ] {
            assert_eq!(plain_path(sent), plain, "{sent}");
        }
    }
}
