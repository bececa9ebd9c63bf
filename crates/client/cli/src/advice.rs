//! Says what helps after a command has failed.

use crate::connection::{Connection, Origin};
use crate::missing::Missing;
use crate::output::Format;
use muster_model::ErrorKind;
use muster_sdk::{Error, sentences};

/// The port for gRPC clients is the main port + 1000, and that for members follows it.
const GRPC_OFFSET: u16 = 1_000;
const USUAL_GRPC_PORT: u16 = 9848;

/// Returns the end of the message about `error`.
pub(crate) async fn advice(error: &anyhow::Error, connection: &Connection) -> Option<String> {
    if let Some(missing) = error.downcast_ref::<Missing>() {
        let client = connection.client().ok()?;
        return match wrong_path(connection).await {
            None if connection.output == Format::Table => missing.hint(&client).await,
            advice => advice,
        };
    }
    match error.downcast_ref()? {
        // The reason says what is wrong with the certificates.
        Error::Unreachable { tried } if tried.iter().any(|it| sentences::mentions_tls(it)) => None,
        // Nothing has refused the connection, so the address may well be right.
        Error::Unreachable { tried } if tried.iter().all(|it| it.contains("no answer within")) => {
            Some("the name servers, a proxy or the node may be the cause, and `muster doctor` says which".to_owned())
        }
        Error::Unreachable { tried } => wrong_port(connection, &tried.concat())
            .await
            .or_else(|| Some(no_answer(connection))),
        Error::OutcomeUnknown { reason, .. } => wrong_port(connection, reason).await,
        error if error.is_not_found() => wrong_path(connection).await,
        error if error.is_denied() => log_in(error.kind()?, connection),
        _ => None,
    }
}

/// A node that is killed also resets its connections. Unlike the port of another protocol, it does not do so twice.
async fn wrong_port(connection: &Connection, reasons: &str) -> Option<String> {
    other_port(&connection.server, reasons)?;
    match connection.client().ok()?.namespaces().await.err()? {
        Error::Unreachable { tried } => other_port(&connection.server, &tried.concat()),
        Error::OutcomeUnknown { reason, .. } => other_port(&connection.server, &reason),
        _ => None,
    }
}

/// Recognizes a port that takes connections, but does not speak HTTP/1.
fn other_port(servers: &[String], reasons: &str) -> Option<String> {
    // Which of these the client sees first is a race.
    let signs = [
        "unexpected message",
        "invalid HTTP version",
        "Connection reset",
        "connection was not ready",
    ];
    let is_other_protocol = signs.iter().any(|sign| reasons.contains(sign));
    servers.iter().find_map(|server| {
        let (host, port) = server.rsplit_once(':')?;
        let (whose, main) = match port.parse::<u16>().ok()? {
            port if port == USUAL_GRPC_PORT - GRPC_OFFSET => return None,
            port if port == USUAL_GRPC_PORT + 1 => ("members", port - GRPC_OFFSET - 1),
            port if port == USUAL_GRPC_PORT || is_other_protocol => ("gRPC clients", port.checked_sub(GRPC_OFFSET)?),
            _ => return None,
        };
        Some(format!(
            "{port} looks like the port for {whose}, and commands need the main port: {host}:{main}"
        ))
    })
}

fn no_answer(connection: &Connection) -> String {
    let is_port_80 = connection.server.iter().any(|server| server.ends_with(":80"));
    match &connection.origin {
        Origin::Default => {
            "that is the default address: start a cluster with `muster dev`, or name yours with --server or `muster context use`"
                .to_owned()
        }
        Origin::Context(name) => format!("that is the context {name}, and `muster context list` shows the others"),
        Origin::Named if is_port_80 => "an http:// address without a port means port 80, and nodes usually listen on 8848".to_owned(),
        Origin::Named => "check the address, and that the node runs with a --listen that includes this address".to_owned(),
    }
}

/// Tells a missing thing from a wrong prefix, by a route that every server has.
async fn wrong_path(connection: &Connection) -> Option<String> {
    let error = connection.client().ok()?.namespaces().await.err()?;
    let prefix = &connection.prefix;
    error.is_not_found().then(|| {
        format!("no API of muster is at the path {prefix:?}: give the path before /v1/ in --server or --server-prefix, which usually ends with /nacos")
    })
}

fn log_in(denial: ErrorKind, connection: &Connection) -> Option<String> {
    let first = match denial {
        ErrorKind::AdminOnly if connection.token().is_none() => {
            ", after `muster user first-admin` if there is no administrator yet"
        }
        ErrorKind::AdminOnly | ErrorKind::LoginRequired | ErrorKind::TokenInvalid | ErrorKind::TokenExpired => "",
        _ => return None,
    };
    Some(format!("run `{}`{first}", connection.login_command()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ports_for_grpc_and_for_members_lead_to_the_main_port() {
        let main = |server: &str, reason| other_port(&[server.to_owned()], reason);
        assert!(main("a:9848", "connection refused").unwrap().ends_with(" a:8848"));
        assert!(main("a:9849", "connection closed").unwrap().ends_with(" a:8848"));
        assert!(
            main("a:31848", "received unexpected message from connection")
                .unwrap()
                .ends_with(" a:30848")
        );
        assert!(main("a:31848", "connection was not ready").is_some());
        assert_eq!(main("a:31848", "connection refused"), None);
        assert_eq!(main("a:22", "invalid HTTP version parsed"), None);
    }
}
