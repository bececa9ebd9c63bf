//! Sends requests to one of several servers.

use crate::config::Config;
use crate::connect::Connector;
use crate::error::Error;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::header::HeaderValue;
use hyper::http::uri::Authority;
use hyper::{Method, Request, StatusCode};
use hyper_util::client::legacy::Client as HyperClient;
use hyper_util::rt::TokioExecutor;
use muster_model::{ErrorKind, Release};
use muster_outbound::explain;
use muster_wire::WAITED_FOR_LEADER;
use muster_wire::releases::is_operator_call;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;
use tokio::time::Instant;

/// The `User-Agent` of this library. Servers push by UDP only to agents that they know.
pub const AGENT: &str = concat!("muster-sdk:v", env!("CARGO_PKG_VERSION"));
/// The most attempts at an address that answers 421. Among three nodes, a proxy chooses the same one so often once in 243 calls.
const MISDIRECTED_ATTEMPTS: usize = 5;

/// The largest answer that is read. It has room for more than 1,000,000 short instances.
const ANSWER_BYTES_MAX: usize = 256 << 20;

/// The answer at this path contains all data of a cluster, so it may be as large as a snapshot that a node restores.
pub(crate) const SNAPSHOT: &str = "/v3/admin/muster/snapshot";
const SNAPSHOT_BYTES_MAX: usize = u32::MAX as usize;

/// Every release tells its version here, also without a login.
pub(crate) const SERVER_STATE: &str = "/v1/console/server/state";

/// The most that is read of an answer that only says why a request was refused.
const REFUSAL_BYTES_MAX: usize = 64 * 1_024;

/// The interval for asking which members the cluster has.
const LEARN_EVERY: Duration = Duration::from_secs(60);
/// The most members that are learned. Clusters have three or five.
const MEMBERS_MAX: usize = 100;

/// Whether a request may be sent to a second server after a failure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Repeat {
    /// Always, because making the change twice has the same result.
    Harmless,
    /// Only if the first server certainly did not make the change.
    IfNotDone,
}

/// A request to any server.
pub(crate) struct Call<'a> {
    pub(crate) method: Method,
    /// The path without the configured prefix. It can have a query, to which the parameters are added.
    pub(crate) path: &'a str,
    pub(crate) parameters: &'a [(&'a str, String)],
    /// Parameters that must not stand in the address of the request, because servers and proxies log addresses.
    pub(crate) secrets: &'a [(&'a str, &'a str)],
    /// A body that is no form. Not together with `secrets`.
    pub(crate) content: Bytes,
    pub(crate) repeat: Repeat,
    pub(crate) timeout: Duration,
}

/// An answer with a status of 2xx.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) server: String,
    pub(crate) body: Bytes,
}

impl Answer {
    pub(crate) fn json<T: serde::de::DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_slice(&self.body).map_err(|error| self.bad(error))
    }

    pub(crate) fn bad(&self, reason: impl ToString) -> Error {
        Error::BadAnswer {
            server: self.server.clone(),
            reason: reason.to_string(),
        }
    }
}

/// The answer at [`SERVER_STATE`].
#[derive(serde::Deserialize)]
pub(crate) struct ServerState {
    pub(crate) version: String,
}

/// The result of sending a request to one server.
enum Attempt {
    Answered(StatusCode, Bytes),
    /// The server did not receive the request.
    NotSent(String),
    /// The server may have received the request.
    NoAnswer(String),
}

pub(crate) struct Servers {
    /// The configured servers, and then the members that were learned from them.
    addresses: RwLock<Arc<[Address]>>,
    configured: usize,
    learned_at: Mutex<Option<Instant>>,
    /// The servers whose release is not too old for operators.
    checked: Mutex<BTreeSet<String>>,
    /// The index of the server that answered last.
    preferred: AtomicUsize,
    prefix: String,
    /// The time for an answer that needs no work.
    timeout: Duration,
    /// The header for access control.
    authorization: Option<HeaderValue>,
    http: HyperClient<Connector, Full<Bytes>>,
}

impl Servers {
    pub(crate) fn new(config: &Config) -> Result<Self, Error> {
        let addresses: Arc<[Address]> = config
            .servers
            .iter()
            .map(|text| address_of(text))
            .collect::<Result<_, _>>()?;
        if addresses.is_empty() {
            return Err(Error::BadServer(String::new()));
        }
        let connector = Connector::new(config.tls.as_ref())?;
        let authorization = match &config.token {
            Some(token) => Some(bearer(token).ok_or(Error::BadToken)?),
            None => None,
        };
        Ok(Self {
            configured: addresses.len(),
            addresses: RwLock::new(addresses),
            learned_at: Mutex::new(None),
            checked: Mutex::default(),
            preferred: AtomicUsize::new(0),
            prefix: config.prefix.trim_end_matches('/').to_owned(),
            timeout: config.timeout,
            authorization,
            http: HyperClient::builder(TokioExecutor::new()).build(connector),
        })
    }

    /// Sends a request to one server after the other until one answers.
    pub(crate) async fn call(&self, call: Call<'_>) -> Result<Answer, Error> {
        self.call_with(call, &[]).await
    }

    /// The same with further headers.
    pub(crate) async fn call_with(
        &self,
        call: Call<'_>,
        headers: &[(&'static str, HeaderValue)],
    ) -> Result<Answer, Error> {
        let addresses = self.addresses();
        let first = self.preferred.load(Ordering::Relaxed);
        let mut tried = Vec::new();
        let (mut last_refusal, mut no_leader) = (None, None);
        for offset in 0..addresses.len() {
            let index = (first + offset) % addresses.len();
            let address = &addresses[index];
            let server = address.text.clone();
            let attempt = match self.check_release(address, &call).await? {
                Some(failed) => failed,
                None => self.try_address(address, &call, headers, &mut no_leader).await,
            };
            match attempt {
                Attempt::Answered(status, body) if status.is_success() => {
                    self.preferred.store(index, Ordering::Relaxed);
                    return Ok(Answer { server, body });
                }
                Attempt::Answered(status, body) => {
                    let refusal = refusal(server, status, &body);
                    // A leader that is cut off does not know that yet, and lets a strong read time out.
                    let is_late_read = status == StatusCode::GATEWAY_TIMEOUT && call.method == Method::GET;
                    if !try_next(status, call.repeat) && !is_late_read {
                        return Err(refusal);
                    }
                    last_refusal = Some(refusal);
                }
                Attempt::NotSent(reason) => tried.push(format!("{server}: {reason}")),
                Attempt::NoAnswer(reason) if call.repeat == Repeat::Harmless => {
                    tried.push(format!("{server}: {reason}"))
                }
                Attempt::NoAnswer(reason) => return Err(Error::OutcomeUnknown { server, reason }),
            }
        }
        Err(last_refusal.unwrap_or(Error::Unreachable { tried }))
    }

    /// Asks a server for its version before the first call of an operator goes there. A node that is too old would ignore parameters,
    /// and report a success. If the server does not answer, returns that failure, and `call` must not be sent to it.
    async fn check_release(&self, server: &Address, call: &Call<'_>) -> Result<Option<Attempt>, Error> {
        let checked = || self.checked.lock().unwrap_or_else(PoisonError::into_inner);
        if !is_operator_call(call.path, call.method == Method::GET) || checked().contains(&server.text) {
            return Ok(None);
        }
        let question = Call {
            method: Method::GET,
            path: SERVER_STATE,
            parameters: &[],
            secrets: &[],
            content: Bytes::new(),
            repeat: Repeat::Harmless,
            timeout: call.timeout.min(self.timeout),
        };
        let body = match self.try_address(server, &question, &[], &mut None).await {
            Attempt::NotSent(reason) | Attempt::NoAnswer(reason) => return Ok(Some(Attempt::NotSent(reason))),
            // Both mean that nothing was done, and have a reason that is worth showing.
            refused @ Attempt::Answered(StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS, _) => {
                return Ok(Some(refused));
            }
            // As the answer to `call`, it would mean that the outcome is unknown.
            Attempt::Answered(status, _) if status.is_server_error() => {
                return Ok(Some(Attempt::NotSent(format!("it answers {status}"))));
            }
            Attempt::Answered(_, body) => body,
        };
        // Without a version, the server is not muster, or the prefix is wrong. The answer to the call itself shows that.
        if let Ok(ServerState { version }) = serde_json::from_slice(&body)
            && Release::of_version(&version).is_some_and(Release::is_too_old)
        {
            let server = server.text.clone();
            return Err(Error::ServerTooOld { server, version });
        }
        checked().insert(server.text.clone());
        Ok(None)
    }

    fn addresses(&self) -> Arc<[Address]> {
        let addresses = self.addresses.read().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&addresses)
    }

    /// Whether it is time to ask for the members again. Returns true only once for each interval.
    pub(crate) fn should_learn(&self) -> bool {
        let mut learned_at = self.learned_at.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = learned_at.is_none_or(|at| at.elapsed() >= LEARN_EVERY);
        if is_due {
            *learned_at = Some(Instant::now());
        }
        is_due
    }

    /// Replaces the learned servers by these members, each `host:port`.
    pub(crate) fn learn(&self, members: impl Iterator<Item = String>) {
        let known = self.addresses();
        // Members answer clients in the same way, so they use TLS if the server that named them does.
        let tls = known[self.preferred.load(Ordering::Relaxed) % known.len()].tls;
        let configured = &known[..self.configured];
        let learned = members
            .filter(|member| configured.iter().all(|address| address.text != *member))
            .map(|text| Address { text, tls })
            .take(MEMBERS_MAX);
        let addresses = configured.iter().cloned().chain(learned).collect();
        *self.addresses.write().unwrap_or_else(PoisonError::into_inner) = addresses;
    }

    /// Sends a request whose answer does not end, to one server after the other until one begins to answer.
    pub(crate) async fn open(&self, call: Call<'_>) -> Result<(String, Incoming), Error> {
        let mut tried = Vec::new();
        for address in self.addresses().iter() {
            let server = address.text.clone();
            if let Some(failed) = self.check_release(address, &call).await? {
                tried.push(match failed {
                    Attempt::NotSent(reason) | Attempt::NoAnswer(reason) => format!("{server}: {reason}"),
                    Attempt::Answered(..) => format!("{server}: not available"),
                });
                continue;
            }
            let exchange = self.send_past_refusals(address, &call);
            match tokio::time::timeout(call.timeout, exchange).await {
                Ok(Ok(response)) if response.status().is_success() => return Ok((server, response.into_body())),
                Ok(Ok(response)) if response.status() == StatusCode::SERVICE_UNAVAILABLE => {
                    tried.push(format!("{server}: not available"));
                }
                Ok(Ok(response)) => {
                    let status = response.status();
                    let body = Limited::new(response.into_body(), REFUSAL_BYTES_MAX).collect().await;
                    let body = body.map(|body| body.to_bytes()).unwrap_or_default();
                    return Err(refusal(server, status, &body));
                }
                Ok(Err(reason)) => tried.push(format!("{server}: {reason}")),
                Err(_) => tried.push(format!("{server}: no answer within {:.1?}", call.timeout)),
            }
        }
        Err(Error::Unreachable { tried })
    }

    /// As [`Self::try_address`], without reading the answer.
    async fn send_past_refusals(&self, server: &Address, call: &Call<'_>) -> Result<hyper::Response<Incoming>, String> {
        for _ in attempts_within(call.timeout) {
            let sent = self.http.request(self.request(server, call)?);
            let response = sent.await.map_err(|error| explain(&error))?;
            if response.status() != StatusCode::MISDIRECTED_REQUEST {
                return Ok(response);
            }
        }
        Err("not available".to_owned())
    }

    fn request(&self, server: &Address, call: &Call<'_>) -> Result<Request<Full<Bytes>>, String> {
        let (path, query) = call.path.split_once('?').unwrap_or((call.path, ""));
        let mut query = form_urlencoded::Serializer::new(query.to_owned());
        query.extend_pairs(call.parameters.iter().map(|(name, value)| (*name, value.as_str())));
        let scheme = if server.tls { "https" } else { "http" };
        let uri = format!("{scheme}://{}{}{path}?{}", server.text, self.prefix, query.finish());
        let mut request = Request::builder()
            .method(call.method.clone())
            .uri(uri)
            .header("user-agent", AGENT)
            .header("accept-encoding", "identity");
        if let Some(authorization) = &self.authorization {
            request = request.header("authorization", authorization);
        }
        if !call.secrets.is_empty() {
            request = request.header("content-type", "application/x-www-form-urlencoded");
        }
        let body = if call.content.is_empty() {
            let mut form = form_urlencoded::Serializer::new(String::new());
            Bytes::from(form.extend_pairs(call.secrets).finish())
        } else {
            request = request.header("content-type", "application/octet-stream");
            call.content.clone()
        };
        request.body(Full::new(body)).map_err(|error| error.to_string())
    }

    /// Behind a proxy, a node refuses with 421 instead of 503, so that the proxy keeps using it. A repetition can reach another node.
    async fn try_address(
        &self,
        server: &Address,
        call: &Call<'_>,
        headers: &[(&'static str, HeaderValue)],
        no_leader: &mut Option<Bytes>,
    ) -> Attempt {
        let mut refusal = Bytes::new();
        for _ in attempts_within(call.timeout) {
            match self.try_with_one_wait(server, call, headers, no_leader).await {
                Attempt::Answered(StatusCode::MISDIRECTED_REQUEST, body) => refusal = body,
                other => return other,
            }
        }
        Attempt::Answered(StatusCode::SERVICE_UNAVAILABLE, refusal)
    }

    /// Lets a call wait for a leader only once (G2). `no_leader` is the refusal that has ended that wait. It stands for the later ones,
    /// because it names the time.
    async fn try_with_one_wait(
        &self,
        server: &Address,
        call: &Call<'_>,
        headers: &[(&'static str, HeaderValue)],
        no_leader: &mut Option<Bytes>,
    ) -> Attempt {
        let mut headers = headers.to_vec();
        if no_leader.is_some() {
            headers.push((WAITED_FOR_LEADER, HeaderValue::from_static("true")));
        }
        match self.try_one(server, call, &headers).await {
            Attempt::Answered(status, body) if lacks_leader(server, status, &body) => {
                Attempt::Answered(status, no_leader.get_or_insert(body).clone())
            }
            other => other,
        }
    }

    async fn try_one(&self, server: &Address, call: &Call<'_>, headers: &[(&'static str, HeaderValue)]) -> Attempt {
        let mut request = match self.request(server, call) {
            Ok(request) => request,
            Err(reason) => return Attempt::NotSent(reason),
        };
        for (name, value) in headers {
            request.headers_mut().insert(*name, value.clone());
        }
        let exchange = async {
            let response = match self.http.request(request).await {
                Ok(response) => response,
                Err(error) if error.is_connect() => return Attempt::NotSent(explain(&error)),
                Err(error) => return Attempt::NoAnswer(explain(&error)),
            };
            let status = response.status();
            let bytes_max = match call.path {
                SNAPSHOT => SNAPSHOT_BYTES_MAX,
                _ => ANSWER_BYTES_MAX,
            };
            match Limited::new(response.into_body(), bytes_max).collect().await {
                Ok(body) => Attempt::Answered(status, body.to_bytes()),
                Err(error) => Attempt::NoAnswer(error.to_string()),
            }
        };
        match tokio::time::timeout(call.timeout, exchange).await {
            Ok(tried) => tried,
            Err(_) => Attempt::NoAnswer(format!("no answer within {:.1?}", call.timeout)),
        }
    }
}

/// Counts the attempts at an address that answers 421. None begins after `timeout`, because a node without a leader waits for seconds before
/// it refuses. One that has begun keeps its whole timeout, so that the outcome of a write stays known.
fn attempts_within(timeout: Duration) -> impl Iterator<Item = usize> {
    let begun = Instant::now();
    (0..MISDIRECTED_ATTEMPTS).take_while(move |attempt| *attempt == 0 || begun.elapsed() < timeout)
}

/// The header with a token. `None` if the text cannot be a token.
fn bearer(token: &str) -> Option<HeaderValue> {
    let mut header = HeaderValue::try_from(format!("Bearer {token}")).ok()?;
    header.set_sensitive(true);
    Some(header)
}

/// Whether to try the next server after a failure. 503 means that nothing was changed. 500 and 502 may concern only
/// this server.
fn try_next(status: StatusCode, repeat: Repeat) -> bool {
    match status {
        StatusCode::SERVICE_UNAVAILABLE => true,
        StatusCode::INTERNAL_SERVER_ERROR | StatusCode::BAD_GATEWAY => repeat == Repeat::Harmless,
        _ => false,
    }
}

fn lacks_leader(server: &Address, status: StatusCode, body: &[u8]) -> bool {
    !status.is_success() && refusal(server.text.clone(), status, body).kind() == Some(ErrorKind::NoLeader)
}

fn refusal(server: String, status: StatusCode, body: &[u8]) -> Error {
    let text = String::from_utf8_lossy(body);
    // Some refusals are plain text.
    let json = serde_json::from_str(&text).unwrap_or(serde_json::Value::Null);
    // In Nacos's answers, `message` is a fixed text, and `data` describes the failure.
    let message = match json["data"].as_str().or(json["message"].as_str()) {
        Some(message) => message.to_owned(),
        None => text.trim().chars().take(500).collect(),
    };
    Error::Refused {
        server,
        status: status.as_u16(),
        code: json["error_code"].as_str().map(str::to_owned),
        message,
    }
}

/// Returns the message of the innermost source of `error`, such as "connection refused" instead of "client error".
#[cfg(feature = "operator")]
pub fn innermost(error: &dyn std::error::Error) -> String {
    let mut deepest = error;
    while let Some(source) = deepest.source() {
        deepest = source;
    }
    deepest.to_string()
}

/// Where a server is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Address {
    /// `host:port`.
    pub(crate) text: String,
    pub(crate) tls: bool,
}

/// `host:port`, with or without `http://` or `https://`.
pub(crate) fn address_of(text: &str) -> Result<Address, Error> {
    let (tls, rest) = match text.trim().strip_prefix("https://") {
        Some(rest) => (true, rest),
        None => (false, text.trim().trim_start_matches("http://")),
    };
    let address = rest.trim_end_matches('/');
    let bad = || Error::BadServer(text.to_owned());
    let (host, port) = address.rsplit_once(':').ok_or_else(bad)?;
    let legal_host = !host.is_empty() && !host.contains(['@', ',', ';']);
    if !legal_host || port.parse::<u16>().is_err() || address.parse::<Authority>().is_err() {
        return Err(bad());
    }
    Ok(Address {
        text: address.to_owned(),
        tls,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_are_host_and_port_with_or_without_scheme() {
        let address = |text: &str, tls| Address {
            text: text.to_owned(),
            tls,
        };
        assert_eq!(
            address_of("http://127.0.0.1:8848/").unwrap(),
            address("127.0.0.1:8848", false)
        );
        assert_eq!(address_of("[::1]:8848").unwrap(), address("[::1]:8848", false));
        assert_eq!(address_of("https://h:8848").unwrap(), address("h:8848", true));
        for wrong in [
            "",
            "localhost",
            "h:port",
            "h:99999",
            "https://h/x:1",
            ":8848",
            "a:1,b:2",
            "a,b:2",
            "a b:1",
            "::1:8848",
        ] {
            assert!(address_of(wrong).is_err(), "{wrong}");
        }
        let said = address_of("http://ann:secret@h:8848").unwrap_err().to_string();
        assert!(said.starts_with("\"***@h:8848\" is not"), "{said}");
    }

    #[tokio::test(start_paused = true)]
    async fn slow_refusals_are_repeated_only_within_the_timeout() {
        for (refusal_ms, expected) in [(10, 5), (5_000, 2), (9_000, 1)] {
            let mut attempts = 0;
            for _ in attempts_within(Duration::from_secs(8)) {
                tokio::time::sleep(Duration::from_millis(refusal_ms)).await;
                attempts += 1;
            }
            assert_eq!(attempts, expected, "{refusal_ms} ms");
        }
    }

    #[test]
    fn parameters_are_added_to_the_query_of_a_path() {
        let config = Config {
            servers: vec!["h:1".to_owned()],
            prefix: String::new(),
            ..Config::default()
        };
        let servers = Servers::new(&config).unwrap();
        let uri = |path, parameters: &[(&str, String)]| {
            let call = Call {
                method: Method::GET,
                path,
                parameters,
                secrets: &[],
                content: Bytes::new(),
                repeat: Repeat::Harmless,
                timeout: Duration::from_secs(1),
            };
            servers
                .request(&servers.addresses()[0], &call)
                .unwrap()
                .uri()
                .to_string()
        };
        let parameters = [("b", "2 3".to_owned())];
        assert_eq!(uri("/list", &parameters), "http://h:1/list?b=2+3");
        assert_eq!(uri("/list?a=%2F", &parameters), "http://h:1/list?a=%2F&b=2+3");
        assert_eq!(uri("/list?a=%2F", &[]), "http://h:1/list?a=%2F");
    }

    #[test]
    fn a_server_in_tls_needs_no_authority_but_a_named_one_must_be_readable() {
        let with = |tls| {
            Servers::new(&Config {
                servers: vec!["h:1".to_owned(), "https://h:2".to_owned()],
                tls,
                ..Config::default()
            })
        };
        assert!(with(None).is_ok());
        let tls = crate::connect::Tls {
            authority: "/nowhere/ca.crt".into(),
            identity: None,
        };
        let said = with(Some(tls)).err().unwrap().to_string();
        assert!(said.contains("/nowhere/ca.crt"), "{said}");
    }

    #[test]
    fn a_call_that_must_not_be_repeated_is_retried_only_if_it_had_no_effect() {
        assert!(try_next(StatusCode::SERVICE_UNAVAILABLE, Repeat::IfNotDone));
        assert!(!try_next(StatusCode::INTERNAL_SERVER_ERROR, Repeat::IfNotDone));
        assert!(try_next(StatusCode::INTERNAL_SERVER_ERROR, Repeat::Harmless));
        assert!(!try_next(StatusCode::BAD_REQUEST, Repeat::Harmless));
        assert!(!try_next(StatusCode::GATEWAY_TIMEOUT, Repeat::Harmless));
    }

    #[test]
    fn an_error_contains_the_message_of_the_server_in_json_or_as_text() {
        let json = refusal(
            "s:1".into(),
            StatusCode::CONFLICT,
            br#"{"error":"refused","message":"last voter"}"#,
        );
        assert_eq!(json.to_string(), "s:1 answered 409: last voter");
        let of_nacos = br#"{"code":20002,"message":"parameter validate error","data":"user 'a' not found"}"#;
        let nacos = refusal("s:1".into(), StatusCode::BAD_REQUEST, of_nacos);
        assert_eq!(nacos.to_string(), "s:1 answered 400: user 'a' not found");
        let text = refusal("s:1".into(), StatusCode::BAD_REQUEST, b"Param 'ip' is required.");
        assert_eq!(text.to_string(), "s:1 answered 400: Param 'ip' is required.");
    }

    #[test]
    fn the_code_of_a_refusal_counts_and_the_message_only_if_there_is_no_code() {
        for (body, code) in [
            (
                r#"{"error_code":"config_changed","message":"not found"}"#,
                Some("config_changed"),
            ),
            (r#"{"message":"the configuration has changed"}"#, Some("config_changed")),
            (
                r#"{"error_code":"of_a_later_version","message":"the configuration has changed again"}"#,
                None,
            ),
        ] {
            assert_eq!(
                refusal("s:2".into(), StatusCode::CONFLICT, body.as_bytes())
                    .kind()
                    .and_then(|kind| kind.code()),
                code,
                "{body}"
            );
        }
    }
}
