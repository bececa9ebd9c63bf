//! A stand-in for Nacos, so that a node stores a link with one.

use crate::api::{Api, PASSWORD};
use anyhow::Context;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// Every node that opens the recorded folder calls this address. So it has a port that no other test can get.
pub(crate) const ADDRESS: &str = "127.0.0.9:9";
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
