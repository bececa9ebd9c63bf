//! A single health probe.

use super::hosts::Hosts;
use super::pace::{ProbeError, ProbeOutcome};
use bytes::Bytes;
use http_body_util::Empty;
use hyper::header::{HOST, HeaderName, HeaderValue, USER_AGENT};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use muster_model::HealthChecker;
use muster_runtime::Clock;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;

const HEADERS_MAX: usize = 500;

/// The address to probe, and how.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Probe {
    /// Without brackets, also for IPv6.
    pub(crate) host: String,
    pub(crate) port: u16,
    /// `None` for a TCP probe, which only connects.
    pub(crate) http: Option<HttpProbe>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct HttpProbe {
    pub(crate) path: String,
    /// `name:value`, separated by `|`.
    pub(crate) headers: String,
    pub(crate) expected_code: u16,
}

/// The result of a failed probe, and why it has failed.
type Failure = (ProbeOutcome, ProbeError);

impl Probe {
    /// Runs the probe for at most `timeout`. The lookup of a name does not count.
    pub(crate) async fn run(
        &self,
        hosts: &Arc<Hosts>,
        clock: &Clock,
        timeout: Duration,
    ) -> (ProbeOutcome, Option<ProbeError>) {
        let address = match self.address(hosts).await {
            Ok(address) => address,
            Err((found, error)) => return (found, Some(error)),
        };
        let started = clock.now();
        let checked = tokio::time::timeout(timeout, self.check(address)).await;
        let timed_out = (ProbeOutcome::Slow, ProbeError::Connection(ErrorKind::TimedOut));
        match checked.unwrap_or(Err(timed_out)) {
            Ok(()) => {
                let round_trip = clock.now().saturating_duration_since(started);
                (ProbeOutcome::Passed { round_trip }, None)
            }
            Err((found, error)) => (found, Some(error)),
        }
    }

    async fn address(&self, hosts: &Hosts) -> Result<IpAddr, Failure> {
        muster_egress::check(&self.host).map_err(|_| (ProbeOutcome::Forbidden, ProbeError::Egress))?;
        hosts.find(&self.host).await.map_err(|found| match found {
            ProbeOutcome::Forbidden => (found, ProbeError::Forbidden),
            _ => (found, ProbeError::NoAddress),
        })
    }

    async fn check(&self, address: IpAddr) -> Result<(), Failure> {
        let connected = TcpStream::connect((address, self.port)).await;
        match (&self.http, connected) {
            (None, Ok(_stream)) => Ok(()),
            (Some(http), Ok(stream)) => http.get(&self.host, self.port, stream).await,
            (http, Err(error)) => {
                let found = match error.kind() {
                    ErrorKind::ConnectionRefused => ProbeOutcome::Refused,
                    ErrorKind::TimedOut => ProbeOutcome::Slow,
                    // As in Nacos, other connection errors are less severe for a TCP probe than for an HTTP probe.
                    _ if http.is_none() => ProbeOutcome::Broken,
                    _ => ProbeOutcome::Refused,
                };
                Err((found, ProbeError::Connection(error.kind())))
            }
        }
    }
}

impl HttpProbe {
    async fn get(&self, host: &str, port: u16, stream: TcpStream) -> Result<(), Failure> {
        let request = self.request(host, port);
        let request = request.ok_or((ProbeOutcome::Refused, ProbeError::InvalidRequest))?;
        let io = TokioIo::new(stream);
        let unanswered = |_: hyper::Error| (ProbeOutcome::Refused, ProbeError::NoAnswer);
        // Only the status counts, so the headers may be as sloppy as curl and Nacos allow.
        let handshake = hyper::client::conn::http1::Builder::new()
            .allow_spaces_after_header_name_in_responses(true)
            .allow_obsolete_multiline_headers_in_responses(true)
            .ignore_invalid_headers_in_responses(true)
            .max_headers(HEADERS_MAX)
            .handshake(io);
        let (mut sender, connection) = handshake.await.map_err(unanswered)?;
        let answer = async {
            let answer = sender.send_request(request).await;
            answer.map(|response| response.status()).map_err(unanswered)
        };
        tokio::pin!(answer, connection);
        let status = tokio::select! {
            status = &mut answer => status?,
            // The server may close the connection right after its answer.
            _ = &mut connection => answer.await?,
        };
        self.judge(status)
    }

    fn judge(&self, status: StatusCode) -> Result<(), Failure> {
        let found = match status {
            StatusCode::OK => return Ok(()),
            code if code.as_u16() == self.expected_code => return Ok(()),
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::FOUND => ProbeOutcome::Slow,
            _ => ProbeOutcome::Refused,
        };
        Err((found, ProbeError::Status(status.as_u16())))
    }

    /// `None` if the path or a header is not valid. The probe fails then, so that the operator notices the mistake.
    fn request(&self, host: &str, port: u16) -> Option<Request<Empty<Bytes>>> {
        let slash = if self.path.starts_with('/') { "" } else { "/" };
        let bracketed = if host.contains(':') {
            format!("[{host}]")
        } else {
            host.to_owned()
        };
        let mut request = Request::get(format!("{slash}{}", self.path))
            .header(HOST, format!("{bracketed}:{port}"))
            // Nacos's name. Some gateways let it pass.
            .header(USER_AGENT, "VIPServer")
            .body(Empty::new())
            .ok()?;
        for header in self.headers.split('|').filter(|header| !header.trim().is_empty()) {
            let (name, value) = header.split_once(':')?;
            if !HealthChecker::may_send(name) {
                return None;
            }
            let name = HeaderName::from_bytes(name.trim().as_bytes()).ok()?;
            let value = HeaderValue::from_bytes(value.trim().as_bytes()).ok()?;
            request.headers_mut().insert(name, value);
        }
        Some(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProbeTargets;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    const DEADLINE: Duration = Duration::from_secs(5);

    fn hosts() -> Arc<Hosts> {
        Hosts::new(ProbeTargets::default(), muster_resolver::Resolver::for_instances())
    }

    fn probe(port: u16, http: Option<(&str, &str)>) -> Probe {
        Probe {
            host: "127.0.0.1".to_owned(),
            port,
            http: http.map(|(path, headers)| HttpProbe {
                path: path.to_owned(),
                headers: headers.to_owned(),
                expected_code: 200,
            }),
        }
    }

    /// Runs a probe. Returns its result, and why it has failed.
    async fn run(probe: &Probe) -> (ProbeOutcome, String) {
        let (found, error) = probe.run(&hosts(), &Clock::system(), DEADLINE).await;
        (found, error.map(|error| error.to_string()).unwrap_or_default())
    }

    /// Probes a server that answers one connection with `answer`. Also returns the request.
    async fn against(answer: &str, path: &str, headers: &str) -> ((ProbeOutcome, String), String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let probe = probe(port, Some((path, headers)));
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut asked = vec![0; 4_096];
            let read = stream.read(&mut asked).await.unwrap();
            stream.write_all(answer.as_bytes()).await.unwrap();
            String::from_utf8_lossy(&asked[..read]).into_owned()
        };
        tokio::join!(run(&probe), serve)
    }

    #[tokio::test]
    async fn only_the_status_counts_also_beside_sloppy_headers() {
        for headers in [
            "Content-Type : x\r\n",
            "A: b\r\n c\r\n",
            "no colon\r\n",
            &"A: b\r\n".repeat(200),
        ] {
            let (found, _) = against(&format!("HTTP/1.1 200 OK\r\n{headers}\r\n"), "/", "").await;
            assert!(matches!(found.0, ProbeOutcome::Passed { .. }), "{headers}: {found:?}");
        }
    }

    #[tokio::test]
    async fn a_header_of_a_check_may_have_any_letters() {
        let (_, asked) = against("HTTP/1.1 200 OK\r\n\r\n", "/", "X-City:Zürich").await;
        assert!(asked.contains("Zürich\r\n"), "{asked}");
    }

    #[tokio::test]
    async fn a_listening_port_passes_and_a_closed_one_refuses() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        assert!(matches!(run(&probe(port, None)).await.0, ProbeOutcome::Passed { .. }));
        drop(listener);
        let refused = (ProbeOutcome::Refused, "connection refused".to_owned());
        assert_eq!(run(&probe(port, None)).await, refused);
        assert_eq!(run(&probe(port, Some(("/", "")))).await, refused);
    }

    #[tokio::test]
    async fn an_http_probe_requests_the_path_with_the_headers_and_expects_200() {
        let (found, asked) = against("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n", "up?x=1", "a:b|C : d").await;
        assert!(matches!(found.0, ProbeOutcome::Passed { .. }), "{found:?}");
        let asked = asked.to_lowercase();
        assert!(asked.starts_with("get /up?x=1 http/1.1\r\n"), "{asked}");
        for line in ["user-agent: vipserver\r\n", "a: b\r\n", "c: d\r\n", "host: 127.0.0.1:"] {
            assert!(asked.contains(line), "{asked}");
        }
    }

    #[tokio::test]
    async fn http_statuses_differ_in_severity() {
        for (line, expected) in [
            ("503 Service Unavailable", ProbeOutcome::Slow),
            ("302 Found", ProbeOutcome::Slow),
            ("404 Not Found", ProbeOutcome::Refused),
            ("204 No Content", ProbeOutcome::Refused),
        ] {
            let (found, _) = against(&format!("HTTP/1.1 {line}\r\ncontent-length: 0\r\n\r\n"), "/", "").await;
            assert_eq!(found, (expected, format!("HTTP {}", &line[..3])));
        }
        let (found, _) = against("not http at all\r\n\r\n", "/", "").await;
        assert_eq!(found, (ProbeOutcome::Refused, "no valid HTTP answer".to_owned()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_never_answers_is_slow() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let slow = (ProbeOutcome::Slow, "timed out".to_owned());
        assert_eq!(run(&probe(port, Some(("/", "")))).await, slow);
    }

    #[tokio::test]
    async fn an_invalid_header_fails_the_probe() {
        let (_listener, port) = {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let port = listener.local_addr().unwrap().port();
            (listener, port)
        };
        let invalid = "the path or a header of the check is not valid".to_owned();
        let refused = (ProbeOutcome::Refused, invalid);
        assert_eq!(run(&probe(port, Some(("/", "no colon")))).await, refused);
        assert_eq!(run(&probe(port, Some(("/a b", "")))).await, refused);
    }

    #[tokio::test]
    async fn the_host_header_of_a_check_replaces_the_address() {
        let (_, asked) = against(
            "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n",
            "/",
            "Host: shop.example",
        )
        .await;
        let hosts: Vec<_> = asked.lines().filter(|line| line.starts_with("host:")).collect();
        assert_eq!(hosts, ["host: shop.example"]);
    }
}
