//! An HTTP client that uses very little CPU, to leave it to the server. It has one connection, sends prepared requests,
//! and reads only the length of a response.

use anyhow::{Context, Result, ensure};
use bytes::{Bytes, BytesMut};
use muster_benches::http::Frame;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The longest answer of a node: a list of the largest service here.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// The user agent of a 1.x client. Nodes treat older ones differently.
const AGENT: &str = "Nacos-Java-Client:v1.4.7";

/// What a node answered.
#[derive(Clone, Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) body: Bytes,
}

impl Answer {
    /// # Errors
    /// Fails if the status is not 200.
    pub(crate) fn ok(self) -> Result<Bytes> {
        ensure!(self.status == 200, "{}: {}", self.status, self.text());
        Ok(self.body)
    }

    /// The beginning of the body.
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body[..self.body.len().min(200)]).into_owned()
    }
}

/// A connection that is used for several requests.
pub(crate) struct Connection {
    stream: TcpStream,
    received: BytesMut,
}

impl Connection {
    /// # Errors
    /// Fails if the address is not on loopback, or if the node does not accept the connection within `within`.
    pub(crate) async fn open(address: SocketAddr, within: Duration) -> Result<Self> {
        Ok(Self {
            stream: open(address, within).await?,
            received: BytesMut::new(),
        })
    }

    /// Sends a request and returns its answer.
    ///
    /// # Errors
    /// Fails if there is no answer within `within`. The connection cannot be used any more then.
    pub(crate) async fn call(&mut self, request: &[u8], within: Duration) -> Result<Answer> {
        let exchange = async {
            self.stream.write_all(request).await?;
            self.answer().await
        };
        let answer = tokio::time::timeout(within, exchange).await;
        answer.with_context(|| format!("no answer within {within:?}"))?
    }

    /// Sends complete requests. Their answers are read later.
    pub(crate) async fn send(&mut self, requests: &[u8]) -> Result<()> {
        Ok(self.stream.write_all(requests).await?)
    }

    /// Reads the next answer.
    ///
    /// # Errors
    /// Fails if the connection ends, or if the node sends something else.
    pub(crate) async fn answer(&mut self) -> Result<Answer> {
        loop {
            // Nodes send the length of each answer, and no chunks.
            if let Some(Frame {
                status,
                head_bytes,
                body_bytes,
                ..
            }) = Frame::parse(&self.received)?
            {
                drop(self.received.split_to(head_bytes));
                let body = self.received.split_to(body_bytes).freeze();
                return Ok(Answer { status, body });
            }
            ensure!(self.received.len() <= ANSWER_BYTES_MAX, "an answer is too long");
            self.received.reserve(4 << 10);
            let read = self.stream.read_buf(&mut self.received).await?;
            ensure!(read > 0, "the node closed the connection");
        }
    }
}

/// Opens a TCP connection to a node on this machine. It is reset when it is dropped, so that floods leave no ports in TIME_WAIT.
///
/// # Errors
/// Fails if the address is not on loopback, or if the node does not accept the connection within `within`.
pub(crate) async fn open(address: SocketAddr, within: Duration) -> Result<TcpStream> {
    ensure!(
        address.ip().is_loopback(),
        "{address} is not on loopback: load goes to this machine only"
    );
    let stream = tokio::time::timeout(within, TcpStream::connect(address)).await;
    let stream = stream.with_context(|| format!("connect to {address} within {within:?}"))??;
    stream.set_nodelay(true)?;
    stream.set_zero_linger()?;
    Ok(stream)
}

fn request(method: &str, path: &str, parameters: &[(&str, &str)]) -> Bytes {
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(parameters)
        .finish();
    format!("{method} {path}?{query} HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: {AGENT}\r\n\r\n").into()
}

pub(crate) fn get(path: &str) -> Bytes {
    request("GET", path, &[])
}

pub(crate) fn list(service: &str) -> Bytes {
    request("GET", "/nacos/v1/ns/instance/list", &[("serviceName", service)])
}

/// A list with a subscription to pushes.
pub(crate) fn subscribe(service: &str, subscriber: SocketAddr) -> Bytes {
    let (ip, port) = (subscriber.ip().to_string(), subscriber.port().to_string());
    let parameters = [("serviceName", service), ("clientIP", &ip), ("udpPort", &port)];
    request("GET", "/nacos/v1/ns/instance/list", &parameters)
}

/// An instance as these scenes register it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Spec {
    pub(crate) service: String,
    pub(crate) ip: String,
    pub(crate) port: u16,
    pub(crate) ephemeral: bool,
    /// JSON text.
    pub(crate) metadata: String,
}

impl Spec {
    pub(crate) fn ephemeral(service: &str, ip: &str, port: u16) -> Self {
        Self {
            service: service.to_owned(),
            ip: ip.to_owned(),
            port,
            ephemeral: true,
            metadata: "{}".to_owned(),
        }
    }

    pub(crate) fn persistent(service: &str, ip: &str, port: u16) -> Self {
        Self {
            ephemeral: false,
            ..Self::ephemeral(service, ip, port)
        }
    }

    /// The times of its lease are shorter than the usual 5, 15 and 30 s, so that a scene shows within seconds whether an instance
    /// is lost.
    pub(crate) fn with_lease_ms(mut self, interval: u32, timeout: u32, delete: u32) -> Self {
        self.metadata = format!(
            r#"{{"preserved.heart.beat.interval":"{interval}","preserved.heart.beat.timeout":"{timeout}","preserved.ip.delete.timeout":"{delete}"}}"#
        );
        self
    }

    pub(crate) fn with_metadata(mut self, metadata: String) -> Self {
        self.metadata = metadata;
        self
    }

    /// `ip:port`.
    pub(crate) fn address(&self) -> String {
        format!("{}:{}", self.ip, self.port)
    }

    pub(crate) fn register(&self) -> Bytes {
        self.written("POST")
    }

    pub(crate) fn deregister(&self) -> Bytes {
        self.written("DELETE")
    }

    fn written(&self, method: &str) -> Bytes {
        let port = self.port.to_string();
        let mut parameters = vec![
            ("serviceName", self.service.as_str()),
            ("ip", self.ip.as_str()),
            ("port", port.as_str()),
            ("ephemeral", if self.ephemeral { "true" } else { "false" }),
        ];
        if method == "POST" {
            parameters.push(("metadata", self.metadata.as_str()));
        }
        request(method, "/nacos/v1/ns/instance", &parameters)
    }

    /// A full beat. It registers an instance that does not exist.
    pub(crate) fn beat(&self) -> Bytes {
        let service = format!("DEFAULT_GROUP@@{}", self.service);
        let beat = format!(
            r#"{{"serviceName":"{service}","ip":"{}","port":{},"cluster":"DEFAULT","weight":1.0,"metadata":{},"scheduled":false}}"#,
            self.ip, self.port, self.metadata
        );
        let parameters = [("serviceName", service.as_str()), ("beat", beat.as_str())];
        request("PUT", "/nacos/v1/ns/instance/beat", &parameters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_beat_is_what_clients_send() {
        let beat = Spec::ephemeral("s", "10.0.0.1", 80).beat();
        let text = std::str::from_utf8(&beat).unwrap();
        assert!(text.starts_with("PUT /nacos/v1/ns/instance/beat?serviceName=DEFAULT_GROUP%40%40s&beat=%7B"));
        assert!(text.ends_with("\r\n\r\n"));
    }
}
