//! A small HTTP client and a reader of datagrams for the push benchmarks.

use crate::http::Frame;
use anyhow::{Context, Result, ensure};
use std::borrow::Cow;
use std::io::Read;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// On loopback, every answer arrives within this time, unless something is broken.
const HTTP_TIMEOUT: Duration = Duration::from_secs(10);

/// The user agent of a real 1.x client.
const AGENT: &str = "Nacos-Java-Client:v1.4.6";

/// A connection to one server that is used for several requests.
pub struct Http {
    server: SocketAddr,
    stream: TcpStream,
}

impl Http {
    /// # Errors
    /// Fails if the server is not on loopback, or does not answer.
    pub fn connect(server: SocketAddr) -> Result<Self> {
        ensure!(
            server.ip().is_loopback(),
            "{server} is not on loopback: load goes to this machine only"
        );
        let stream =
            TcpStream::connect_timeout(&server, HTTP_TIMEOUT).with_context(|| format!("connect to {server}"))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(HTTP_TIMEOUT))?;
        Ok(Self { server, stream })
    }

    /// Sends a request without a body, and returns the body of the answer.
    ///
    /// # Errors
    /// Fails if the status is not 200.
    pub fn call(&mut self, method: &str, path_and_query: &str) -> Result<Vec<u8>> {
        let (status, body) = self.exchange(method, path_and_query)?;
        ensure!(status == 200, "{method} {path_and_query}: {status}");
        Ok(body)
    }

    /// Sends a request without a body, and returns status and body of the answer.
    ///
    /// # Errors
    /// Fails if the connection ends, or if the server sends something else.
    pub fn exchange(&mut self, method: &str, path_and_query: &str) -> Result<(u16, Vec<u8>)> {
        self.exchange_with(method, path_and_query, &format!("User-Agent: {AGENT}\r\n"))
    }

    /// Gets a path as a program that is none of Nacos's libraries, and accepts gzip. Returns the unpacked body.
    ///
    /// # Errors
    /// The same as for [`Http::call`].
    pub fn get_compressed(&mut self, path_and_query: &str) -> Result<Vec<u8>> {
        let (status, body) = self.exchange_with("GET", path_and_query, "Accept-Encoding: gzip\r\n")?;
        ensure!(status == 200, "GET {path_and_query}: {status}");
        Ok(unpacked(&body)?.into_owned())
    }

    fn exchange_with(&mut self, method: &str, path_and_query: &str, headers: &str) -> Result<(u16, Vec<u8>)> {
        let request = format!(
            "{method} {path_and_query} HTTP/1.1\r\nHost: {}\r\n{headers}Content-Length: 0\r\n\r\n",
            self.server
        );
        std::io::Write::write_all(&mut self.stream, request.as_bytes())?;
        let (mut received, mut piece) = (Vec::new(), [0; 16 * 1024]);
        loop {
            let length = self.stream.read(&mut piece)?;
            ensure!(length > 0, "{} closed the connection", self.server);
            received.extend_from_slice(&piece[..length]);
            if let Some(frame) = Frame::parse(&received)? {
                return Ok((frame.status, frame.body(&received)?));
            }
        }
    }

    /// Returns the metrics of muster, each in a line of its own.
    ///
    /// # Errors
    /// Fails if the status is not 200.
    pub fn metrics(&mut self) -> Result<String> {
        Ok(String::from_utf8(self.call("GET", "/metrics")?)?)
    }

    /// Returns a metric without labels. `None` if muster does not know it yet.
    ///
    /// # Errors
    /// Fails if the status is not 200, or if the metric is no whole number.
    pub fn metric(&mut self, name: &str) -> Result<Option<u64>> {
        let metrics = self.metrics()?;
        let mut values = metrics
            .lines()
            .filter_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(values.next().map(str::parse::<u64>).transpose()?)
    }

    /// Polls the list of `service`, which subscribes `subscriber` to it.
    ///
    /// # Errors
    /// The same as for [`Http::call`].
    pub fn subscribe(&mut self, service: &str, subscriber: SocketAddr) -> Result<()> {
        let (ip, port) = (subscriber.ip(), subscriber.port());
        let path = format!(
            "/nacos/v1/ns/instance/list?namespaceId=public&serviceName=DEFAULT_GROUP%40%40{service}&clusters=&udpPort={port}&clientIP={ip}&healthyOnly=false"
        );
        self.call("GET", &path).map(drop)
    }

    /// Registers the instance of `service` with `n` in its metadata. This is the measured change.
    ///
    /// # Errors
    /// The same as for [`Http::call`].
    pub fn change(&mut self, service: &str, n: u64) -> Result<()> {
        let path = format!(
            "/nacos/v1/ns/instance?namespaceId=public&serviceName=DEFAULT_GROUP%40%40{service}&ip=127.9.8.7&port=80&ephemeral=true&metadata=%7B%22n%22%3A%22{n}%22%7D"
        );
        self.call("POST", &path).map(drop)
    }
}

/// Returns the text of bytes that may be compressed with gzip.
///
/// # Errors
/// Fails if the compressed bytes are damaged.
pub fn unpacked(bytes: &[u8]) -> Result<Cow<'_, [u8]>> {
    if !bytes.starts_with(&[0x1f, 0x8b]) {
        return Ok(bytes.into());
    }
    let mut text = Vec::new();
    flate2::read::GzDecoder::new(bytes).read_to_end(&mut text)?;
    Ok(text.into())
}

/// The content of a datagram.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Datagram {
    /// The text of the ack.
    pub ack: String,
    /// The `n` of [`Http::change`]. `None` for an empty list and for a probe.
    pub n: Option<u64>,
    /// A node checks an address with a datagram that has no list.
    pub is_probe: bool,
}

/// # Errors
/// Fails if Nacos clients would not understand the datagram.
pub fn read_datagram(datagram: &[u8]) -> Result<Datagram> {
    let outer: serde_json::Value = serde_json::from_slice(&unpacked(datagram)?)?;
    let n = match outer["data"].as_str().context("data")? {
        "" => None,
        list => {
            let list: serde_json::Value = serde_json::from_str(list)?;
            list["hosts"][0]["metadata"]["n"].as_str().and_then(|n| n.parse().ok())
        }
    };
    let ack = format!(
        r#"{{"type": "push-ack", "lastRefTime":"{}", "data":""}}"#,
        outer["lastRefTime"]
    );
    let is_probe = outer["data"] == "";
    Ok(Datagram { ack, n, is_probe })
}

/// Returns a service name that was not used before, so that a run does not find instances of an earlier one.
pub fn fresh_service(bench: &str) -> String {
    #[allow(clippy::disallowed_methods, reason = "a benchmark names its run by the time")]
    let now = std::time::SystemTime::now();
    let ms = now
        .duration_since(std::time::UNIX_EPOCH)
        .map_or(0, |since| since.as_millis());
    format!("bench-{bench}-{ms}")
}

/// The time of the machine.
pub fn now() -> std::time::Instant {
    #[allow(clippy::disallowed_methods, reason = "a benchmark measures")]
    std::time::Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_datagram_gives_its_change_and_the_ack_java_would_send() {
        let datagram =
            read_datagram(br#"{"type":"dom","data":"{\"hosts\":[{\"metadata\":{\"n\":\"7\"}}]}","lastRefTime":5}"#);
        let datagram = datagram.unwrap();
        assert_eq!(datagram.n, Some(7));
        assert_eq!(datagram.ack, r#"{"type": "push-ack", "lastRefTime":"5", "data":""}"#);
    }
}
