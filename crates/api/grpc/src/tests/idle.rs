//! Memory of an idle connection.

use super::rig::Rig;
use crate::frame;
use bytes::Buf;
use muster_net::connections::ConnectionList;
use std::io::Write;
use std::net::TcpStream;

fn http_frame(kind: u8, flags: u8, stream: u32, content: &[u8]) -> Vec<u8> {
    let mut bytes = (content.len() as u32).to_be_bytes()[1..].to_vec();
    bytes.extend([kind, flags]);
    bytes.extend(stream.to_be_bytes());
    bytes.extend(content);
    bytes
}

/// Returns everything that a client sends until its setup, as bytes. A real client would use memory of this process.
fn said() -> Vec<u8> {
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    bytes.extend(http_frame(4, 0, 0, &[]));
    let headers = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", "/BiRequestStream/requestBiStream"),
        (":authority", "10.0.0.1:9848"),
        ("content-type", "application/grpc"),
        ("te", "trailers"),
        ("user-agent", "grpc-java-netty/1.57.2"),
        ("grpc-accept-encoding", "gzip"),
    ];
    let mut block = Vec::new();
    for (name, value) in headers {
        // Literal with incremental indexing, as grpc-java writes it.
        block.extend([0x40, name.len() as u8]);
        block.extend(name.as_bytes());
        block.push(value.len() as u8);
        block.extend(value.as_bytes());
    }
    bytes.extend(http_frame(1, 4, 1, &block));
    let setup = frame::payload("ConnectionSetupRequest", super::client::JAVA_SETUP.as_bytes());
    let mut message = frame::prefixed(setup.into());
    let message = message.copy_to_bytes(message.remaining());
    bytes.extend(http_frame(0, 0, 1, &message));
    bytes
}

fn resident_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<usize>().unwrap() * 1_024
}

#[tokio::test]
#[ignore = "slow: measures the memory of its process, so it must run alone"]
async fn an_idle_connection_uses_little_more_memory_than_the_buffers_of_http_2() {
    const CONNECTIONS: usize = 2_000;
    let rig = Rig::with(|config| config.connections_max = 2 * CONNECTIONS).await;
    rig.begin();
    let connect = async |count: usize| {
        let (said, mut held) = (said(), Vec::new());
        for number in 0..count {
            let mut socket = TcpStream::connect(rig.address).unwrap();
            socket.write_all(&said).unwrap();
            held.push(socket);
            if number % 50 == 0 {
                tokio::task::yield_now().await;
            }
        }
        held
    };
    let first = connect(200).await;
    rig.until("the first are in", |rig| rig.connections.list().len() == first.len())
        .await;
    let before = resident_bytes();
    let rest = connect(CONNECTIONS).await;
    rig.until("the rest are in", |rig| {
        rig.connections.list().len() == first.len() + rest.len()
    })
    .await;
    let each = (resident_bytes() - before) / CONNECTIONS;
    #[allow(clippy::print_stdout, reason = "the figure is what it is run for")]
    {
        println!("{each} bytes for each idle connection");
    }
    // The buffers of h2 take 28 KiB for each connection: 16 to write, 8 to read, 4 to decode headers.
    assert!(each <= 36 * 1_024, "{each} bytes for each");
}
