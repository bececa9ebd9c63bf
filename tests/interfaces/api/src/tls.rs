//! The server with TLS.

use super::rig::{Rig, read_answer};
use muster_net::testing::{Authority, Folder, TlsClient};
use muster_net::tls::{Config, Protocol, Tls};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const LIVE: &[u8] = b"GET /health/live HTTP/1.1\r\nHost: h\r\n\r\n";

async fn rig(config: &Config, connections_max: usize) -> Rig {
    let tls = Tls::load(config, Protocol::Http).unwrap();
    Rig::with(|config| {
        config.tls = Some(tls);
        config.connections_max = connections_max;
    })
    .await
}

#[tokio::test]
async fn requests_in_tls_are_answered_one_after_another() {
    let authority = Authority::generate();
    let folder = Folder::with(&authority.server());
    let rig = rig(&folder.config(), 100).await;
    let mut stream = TlsClient::trusting(&authority).connect(rig.address).await.unwrap();
    for _ in 0..2 {
        stream.write_all(LIVE).await.unwrap();
        stream.flush().await.unwrap();
        assert_eq!(read_answer(&mut stream).await.unwrap().status, 200);
    }
    assert_eq!(rig.raw(LIVE).await.status, 400, "plaintext is refused");
}

#[tokio::test]
async fn plaintext_is_answered_where_it_is_allowed_too() {
    let folder = Folder::with(&Authority::generate().server());
    let both = Config {
        plaintext_too: true,
        ..folder.config()
    };
    let rig = rig(&both, 100).await;
    assert_eq!(rig.raw(LIVE).await.status, 200);
}

#[tokio::test]
async fn an_unfinished_handshake_delays_no_other_client() {
    let authority = Authority::generate();
    let folder = Folder::with(&authority.server());
    let rig = rig(&folder.config(), 2).await;
    let _still = TcpStream::connect(rig.address).await.unwrap();
    let mut stream = TlsClient::trusting(&authority).connect(rig.address).await.unwrap();
    stream.write_all(LIVE).await.unwrap();
    stream.flush().await.unwrap();
    assert_eq!(read_answer(&mut stream).await.unwrap().status, 200);
}

#[tokio::test]
async fn shutdown_ends_unfinished_handshakes() {
    let folder = Folder::with(&Authority::generate().server());
    let rig = rig(&folder.config(), 2).await;
    let mut still = TcpStream::connect(rig.address).await.unwrap();
    // The server accepts connections in order. When this later one has an answer, the unfinished one was accepted, too.
    assert_eq!(rig.raw(LIVE).await.status, 400);
    tokio::time::pause();
    rig.shutdown.begin();
    // Before the timeout of the handshake, which would also end it.
    assert!(rig.tasks.ended_within(Duration::from_secs(5)).await);
    assert_eq!(still.read(&mut [0; 1]).await.unwrap_or(0), 0);
}
