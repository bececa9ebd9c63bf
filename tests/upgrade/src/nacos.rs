//! Stand-ins for Nacos, so that a node stores a link with one.

use crate::api::{Api, PASSWORD};
use anyhow::Context;
use muster_testkit::nacos::FakeNacos;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// Every node that opens the recorded folder calls this address. So it has a port that no other test can get.
const ADDRESS: &str = "127.0.0.9:9";
/// What a Nacos without data answers to all requests that come before a link: its members, a token, and empty lists.
const ANSWER: &str = r#"{"data":[{"extendInfo":{"version":"1.4.7"}}],"accessToken":"token","services":{},"totalCount":0,"pageItems":[]}"#;

/// Links a node with a Nacos that stops right afterwards.
pub(crate) async fn link(api: &Api) -> anyhow::Result<()> {
    let listener = TcpListener::bind(ADDRESS).await;
    let listener = listener.with_context(|| format!("only root can listen at {ADDRESS}"))?;
    let start = format!("POST /nacos/v3/admin/muster/migration?from={ADDRESS}&user=nacos&password={PASSWORD}");
    tokio::select! {
        linked = api.ok(&start) => linked.map(drop),
        failed = serve(listener) => failed,
    }
}

async fn serve(listener: TcpListener) -> anyhow::Result<()> {
    let head = format!(
        "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}",
        ANSWER.len()
    );
    loop {
        let (mut stream, _) = listener.accept().await?;
        stream.read_u8().await?;
        stream.write_all(format!("{head}\r\n\r\n{ANSWER}").as_bytes()).await?;
        // A connection that is closed with an unread request is reset.
        stream.read_to_end(&mut Vec::new()).await?;
    }
}

/// Lets `fake` answer HTTP on loopback until the process ends. It has its own thread, because the commands of a test block.
pub(crate) fn serve_fake(mut fake: FakeNacos) -> anyhow::Result<SocketAddr> {
    let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            // A node that stops breaks its connection. It names any other failure itself.
            let _ = answer(&mut fake, &stream);
        }
    });
    Ok(address)
}

fn answer(fake: &mut FakeNacos, mut stream: &std::net::TcpStream) -> anyhow::Result<()> {
    let mut input = BufReader::new(stream);
    let lines = input.by_ref().lines().map_while(Result::ok);
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let (method, rest) = head
        .first()
        .and_then(|line| line.split_once(" /nacos"))
        .context("no request")?;
    let target = rest.trim_end_matches(" HTTP/1.1");
    let headers: Vec<_> = head.iter().filter_map(|line| line.split_once(": ")).collect();
    let length = headers
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    let mut form = String::new();
    input
        .take(length.map_or(Ok(0), |(_, bytes)| bytes.parse())?)
        .read_to_string(&mut form)?;
    let separator = if target.contains('?') { '&' } else { '?' };
    let (status, body) = fake.http(method, &format!("{target}{separator}{form}"), &headers);
    // The node would look up the name under which the fake lists itself.
    let body = body.replace("nacos:8848", &stream.local_addr()?.to_string());
    let head = format!(
        "HTTP/1.1 {status} \r\nConnection: close\r\nContent-Length: {}",
        body.len()
    );
    Ok(write!(stream, "{head}\r\n\r\n{body}")?)
}
