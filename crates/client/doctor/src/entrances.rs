//! Tries the addresses that the operator has named as applications use them. No node knows what happens on the way to it.

use crate::facts::{Entrance, Grpc, Survey};
use crate::knock::{connect, knock};
use crate::report::{cluster_id_in, parse};
use crate::rules::{Check, Goal};
use crate::timing::Time;
use futures_util::future::join_all;
use muster_cli::Connection;
use muster_resolver::split_port;
use muster_sdk::Client;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, timeout_at};
use tokio_rustls::rustls::ClientConnection;

/// Nacos's libraries add this to the port that they are given.
const GRPC_OFFSET: u16 = 1_000;
const WAIT: Duration = Duration::from_secs(2);
/// The preface of HTTP/2, and an empty frame SETTINGS (RFC 9113, 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/// A proxy that takes turns passes at least one of this many requests for each member to each of its servers.
const REQUESTS_PER_MEMBER: usize = 3;
/// Other clients take turns too. With this many requests for each member, chance leaves one out less than once in ten million times.
const SAMPLES_PER_MEMBER: usize = 18;

/// Tries each address that has led to a node. One on loopback is left out: it is a tunnel, or a node on this machine.
pub(crate) async fn collect(connection: &Connection, survey: &Survey, goal: &Goal, time: Time) -> Vec<Entrance> {
    let mut named = connection.client_of_each_server().unwrap_or_default();
    named.retain(|(address, _)| {
        survey
            .addresses
            .iter()
            .any(|it| it.address == *address && it.told.is_ok())
    });
    named.retain(|(address, _)| !is_on_loopback(address));
    let end = time.end.min(Instant::now() + WAIT);
    let examined = named
        .iter()
        .map(|(address, client)| examine(address, connection.uses_tls_at(address), client, survey, goal, end));
    join_all(examined).await.into_iter().flatten().collect()
}

fn is_on_loopback(address: &str) -> bool {
    let host = split_port(address).map_or(address, |(host, _)| host.trim_matches(['[', ']']));
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

async fn examine(
    address: &str,
    has_tls: bool,
    client: &Client,
    survey: &Survey,
    goal: &Goal,
    end: Instant,
) -> Option<Entrance> {
    let member = survey.nodes.iter().find(|node| node.address == address);
    let grpc_address = grpc_address(address, survey)?;
    let requests = member.map_or(REQUESTS_PER_MEMBER * survey.nodes.len(), |_| 0);
    let samples = match member.is_none() && goal.has(Check::Proxy) {
        true => SAMPLES_PER_MEMBER * survey.nodes.len(),
        false => 0,
    };
    let (grpc, strangers, answered_by) = tokio::join!(
        try_grpc(&grpc_address, has_tls, survey.nodes.len(), end),
        join_all((0..requests).map(|_| reaches_stranger(client, survey, end))),
        // All at once, because those that go to a dead machine hang until the end.
        join_all((0..samples).map(|_| answering_member(client, end)))
    );
    // A node or a proxy that has just been stopped closes both ports.
    if !matches!(grpc, Grpc::Answers) && !is_still_ready(address).await {
        return None;
    }
    Some(Entrance {
        address: address.to_owned(),
        member: member.map(|node| node.id),
        grpc_address,
        grpc,
        has_stranger: strangers.contains(&true),
        answered_by,
    })
}

/// Where a client that is given `address` expects gRPC.
fn grpc_address(address: &str, survey: &Survey) -> Option<String> {
    let (host, port) = split_port(address)?;
    let told = survey
        .reports()
        .into_iter()
        .find_map(|told| told.setting("grpc.port_offset"));
    let offset = told
        .and_then(|text| text.parse().ok())
        .unwrap_or(i32::from(GRPC_OFFSET));
    Some(format!("{host}:{}", u16::try_from(i32::from(port) + offset).ok()?))
}

/// A proxy can pass a connection to a node that is stopping, so each member gets its chance.
async fn try_grpc(address: &str, has_tls: bool, members: usize, end: Instant) -> Grpc {
    let mut greetings = [PREFACE.to_vec(), client_hello(address).unwrap_or_default()];
    // A node that accepts only TLS would take this command for a client that has not moved.
    greetings.rotate_left(has_tls.into());
    for greeting in greetings.iter().filter(|it| !it.is_empty()).cycle().take(2 * members) {
        match greet(address, greeting, end).await {
            Grpc::Closes => {}
            other => return other,
        }
    }
    Grpc::Closes
}

/// Sends no request and no login.
async fn greet(address: &str, greeting: &[u8], end: Instant) -> Grpc {
    let mut stream = match connect(address, end).await {
        Ok(stream) => stream,
        Err(failure) => return Grpc::Unreached(failure.reason),
    };
    let mut answer = [0; 4];
    let exchange = async {
        stream.write_all(greeting).await?;
        stream.read_exact(&mut answer).await
    };
    match (timeout_at(end, exchange).await, answer) {
        (Err(_), _) => Grpc::Hangs,
        // A frame SETTINGS, or the handshake of TLS.
        (Ok(Ok(_)), [0, _, _, 4] | [0x16, 3, _, _]) => Grpc::Answers,
        (Ok(_), _) => Grpc::Closes,
    }
}

/// Returns the first bytes of a client with TLS.
fn client_hello(address: &str) -> Option<Vec<u8>> {
    let mut config = muster_certificates::client_config(None, None).ok()?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    let host = split_port(address)?.0.trim_matches(['[', ']']).to_owned();
    let mut connection = ClientConnection::new(Arc::new(config), host.try_into().ok()?).ok()?;
    let mut hello = Vec::new();
    connection.write_tls(&mut hello).ok()?;
    Some(hello)
}

async fn is_still_ready(address: &str) -> bool {
    let knocked = knock(address, Instant::now() + WAIT / 4).await;
    knocked.is_ok_and(|readiness| readiness.is_none_or(|it| it.ready))
}

async fn answering_member(client: &Client, end: Instant) -> Option<u64> {
    let status = timeout_at(end, client.cluster_status()).await.ok()?.ok()?;
    Some(status.local)
}

/// Whether one request reaches a node of another cluster, or one that refuses the login which the members accept.
async fn reaches_stranger(client: &Client, survey: &Survey, end: Instant) -> bool {
    let own = survey.nodes.first().and_then(|node| node.cluster_id.as_deref());
    match timeout_at(end, client.metrics()).await {
        Ok(Ok(text)) => cluster_id_in(&parse(&text))
            .zip(own)
            .is_some_and(|(theirs, own)| theirs != own),
        Ok(Err(error)) => error.is_denied(),
        Err(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_port_with_only_tls_is_told_from_one_that_refuses_each_connection() {
        for (to_hello, is_expected_to_answer) in [(&[0x16, 3, 3, 0][..], true), (b"HTTP/1.1 400", false), (b"", false)]
        {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap().to_string();
            let serving = async {
                while let Ok((mut stream, _)) = listener.accept().await {
                    let mut greeting = [0; 4_096];
                    if stream.read(&mut greeting).await.is_ok() && greeting[0] == 0x16 {
                        stream.write_all(to_hello).await.unwrap();
                    }
                }
            };
            tokio::select! {
                grpc = try_grpc(&address, false, 1, Instant::now() + 30 * WAIT) => {
                    assert_eq!(grpc, if is_expected_to_answer { Grpc::Answers } else { Grpc::Closes });
                }
                () = serving => unreachable!("the listener stays open"),
            }
        }
    }
}
