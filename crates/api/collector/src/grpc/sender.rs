//! Checks that the sender of a call may send spans, by the rules of the HTTP endpoints.

use hyper::HeaderMap;
use muster_auth::{ClientInfo, ClientKind, Credentials, HttpRequest, LastToken, LoginError};
use muster_http::endpoint::AUTHENTICATED;
use muster_http::sender::{basic, bearer};
use muster_http::stage::{Node, Stage};
use muster_naming::Context;
use std::net::IpAddr;
use tonic::Status;

pub(super) async fn check(stage: &Stage, headers: &HeaderMap, source: IpAddr, last: &LastToken) -> Result<(), Status> {
    let Node::Serving { naming, auth } = &stage.node else {
        return Err(Status::unavailable("the node is starting"));
    };
    if stage.config.span_networks.contain(source) {
        return Ok(());
    }
    // SkyWalking's agents can send only this header. It holds `USER:PASSWORD` or a token.
    let of_agent = headers.get("authentication").and_then(|text| text.to_str().ok());
    let login = basic(headers);
    let login = login.as_ref().map(|(user, password)| (&**user, &**password));
    let login = login.or_else(|| of_agent?.split_once(':'));
    let credentials = match (login, bearer(headers).or(of_agent)) {
        (Some((user, password)), _) => Credentials::Password { user, password },
        (None, None | Some("")) => Credentials::None,
        (None, Some(token)) => Credentials::Token(token),
    };
    let received = stage.clock.now();
    let deadline = received + stage.config.write_timeout;
    let caller = match auth.known_caller(last, credentials) {
        Some(caller) => caller,
        None => auth.caller(credentials, source, deadline).await.map_err(refused)?,
    };
    let agent = headers.get("user-agent").and_then(|text| text.to_str().ok());
    let request = HttpRequest {
        kind: ClientKind::Application,
        source,
        received,
        describe: &|| ClientInfo::new(&source.to_string(), "", agent.unwrap_or_default()),
    };
    auth.note_client(&caller.principal, request);
    let context = Context {
        caller,
        access: AUTHENTICATED,
        source,
        received,
        deadline,
    };
    let allowed = naming.check_endpoint(&context);
    allowed.map_err(|error| Status::unauthenticated(error.to_string()))
}

fn refused(error: LoginError) -> Status {
    match error {
        LoginError::TooManyAttempts { .. }
        | LoginError::Busy
        | LoginError::DirectoryUnavailable
        | LoginError::NoKey(_) => Status::unavailable(error.to_string()),
        _ => Status::unauthenticated(error.to_string()),
    }
}
