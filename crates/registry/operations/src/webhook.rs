//! Posts the changes of instances and configurations to a server of the operator.
//!
//! Every node knows all changes. One of them posts: of those that serve clients, the one with the lowest id. If it cannot connect to the
//! server, the others post for it. If it is connected and gets no answer, the same node repeats the changes at first: the server may have
//! got them, and is perhaps slow because it has too much to do. After some attempts the next node tries it, because the network between
//! the first one and the server can be broken. When another node takes over, it repeats the changes of the last seconds, because the one
//! before may have failed with them.
//!
//! There is no queue. The changes that wait are in the history of the node, which drops the oldest ones when it is full.

use crate::chat::Chat;
use crate::events::{Kinds, config_event, next_proposals, next_writes, proposal_event};
use crate::metrics::WEBHOOK_EVENTS;
use crate::operations::Operations;
use crate::recent_changes::{Change, event};
use bytes::Bytes;
use futures_util::FutureExt;
use http_body_util::Full;
use hyper::header::CONTENT_TYPE;
use hyper::{Request, Response, StatusCode, Uri};
use hyper_util::client::legacy::connect::capture_connection;
use muster_config::{Changes, Store};
use muster_model::{InstanceChange, MemberId};
use muster_naming::{NamePattern, Naming, RequestedChange};
use muster_outbound::{Client, FileError, Options};
use muster_runtime::{Backoff, Clock, TaskKind, Tasks};
use muster_transport::{HandlerError, Route, Rpc, Transport};
use ring::hmac;
use serde_json::{Value, json};
use std::iter::once;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// How often a node looks whether it is its turn to post.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// How old the changes are that a node repeats when it takes over. A dead member is noticed within 4 s.
const REPEATED_MS: u64 = 15_000;
/// The pause after the first failure. It doubles with each further one.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// So many first pauses lie between two messages to a chat. DingTalk blocks a bot that sends more than 20 in a minute.
const CHAT_PAUSES: u32 = 4;
/// A message to a chat takes no further writes when it has this many.
const CHAT_WRITES_MAX: usize = 4_096;
/// How often a server can answer that it fails before the changes count as refused. It takes ten minutes. A server that does not
/// answer can get them later.
const FAILURES_MAX: u32 = 25;
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The same for another member that posts. It needs some time itself.
const MEMBER_WITHIN: Duration = Duration::from_secs(12);
/// How many requests in a row a member sends without an answer, before the next member tries it. It takes about half a minute.
const UNANSWERED_MAX: u32 = 3;
/// The longest answer that is read, so that the connection can be used again.
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// Contains `sha256=` and the signature of the body, as the webhooks of GitHub.
const SIGNATURE: &str = "x-muster-signature";

/// The status that the server has answered with, or why it has not answered. It may have got the changes nevertheless.
type Answer = Result<StatusCode, String>;

/// Lets another member post a body. The response is the status or the reason, as text. The call fails if that member cannot connect to
/// the server.
const RPC: Rpc<Bytes, Answer> = Rpc {
    route: Route::Webhook,
    encode_request: Bytes::clone,
    decode_request: Ok,
    encode_response: |answer| {
        let text = answer.as_ref().map_or_else(String::as_str, StatusCode::as_str);
        Ok(Bytes::copy_from_slice(text.as_bytes()))
    },
    decode_response: |body, _| {
        Ok(StatusCode::from_bytes(&body).map_err(|_| String::from_utf8_lossy(&body).into_owned()))
    },
};

/// How the attempts to post one body have ended.
enum Delivery {
    Accepted {
        was_repeated: bool,
    },
    Refused(StatusCode),
    /// Another node posts now.
    HandedOver,
}

/// The server that gets the changes.
struct Server {
    /// Often contains a secret, so no log and no error shows it.
    url: Uri,
    key: Option<Vec<u8>>,
    http: Client,
}

/// The server that gets the changes, and which ones it gets.
pub struct Webhook {
    server: Arc<Server>,
    services: NamePattern,
    events: Vec<String>,
    pub kinds: Kinds,
    /// `None` for the events as JSON.
    pub chat: Option<Chat>,
    /// The URL of the console, for the links in a chat.
    pub console_url: Option<String>,
    /// The member that has reached the server last.
    reached_by: Option<MemberId>,
    /// The requests in a row that this member has sent without an answer.
    unanswered: u32,
    /// [`PAUSE`], except in tests.
    pub pause: Duration,
    /// The server has refused the last changes. Only the first refusal is logged.
    is_refused: bool,
}

/// A webhook cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum WebhookError {
    #[error("contains no URL such as https://hooks.example/muster, without a login")]
    NotAUrl,
    #[error(transparent)]
    Tls(#[from] FileError),
}

impl Webhook {
    /// `services` must match a part of `NAMESPACE/GROUP/SERVICE`, and `events` are the names of the wanted events. If there is none,
    /// all are wanted. Requests are signed with `key`. Without `authority`, those of this machine are trusted.
    pub fn new(
        url: &str,
        key: Option<&[u8]>,
        services: NamePattern,
        events: Vec<String>,
        authority: Option<&Path>,
    ) -> Result<Self, WebhookError> {
        let url: Uri = url.parse().map_err(|_| WebhookError::NotAUrl)?;
        let is_clean = url.authority().is_some_and(|server| !server.as_str().contains('@'));
        if !is_clean || !matches!(url.scheme_str(), Some("http" | "https")) {
            return Err(WebhookError::NotAUrl);
        }
        muster_resolver::Resolver::shared().conceal(url.host().unwrap_or_default());
        let server = Server {
            url,
            key: key.map(<[u8]>::to_vec),
            http: Client::new(Options::external(authority))?,
        };
        Ok(Self {
            server: Arc::new(server),
            services,
            events,
            kinds: Kinds::DEFAULT,
            chat: None,
            console_url: None,
            reached_by: None,
            unanswered: 0,
            pause: PAUSE,
            is_refused: false,
        })
    }

    /// Posts the changes until shutdown, also for other members that do not reach the server.
    pub fn start(self, operations: &Operations, naming: Naming, tasks: &Tasks) {
        let (clock, peers) = (operations.parts.clock.clone(), operations.parts.transport.clone());
        let server = self.server.clone();
        let chat = self.chat;
        RPC.serve(&*peers, move |_, body| {
            let server = server.clone();
            async move { server.post(body, chat).await.map_err(HandlerError::Failed) }
        });
        let configs = operations.parts.configs.clone();
        let posting = async move { self.run(&naming, &configs, &clock, Some(&*peers)).await };
        tasks.spawn_until_shutdown("webhook", TaskKind::Contained, posting);
    }

    async fn run(mut self, naming: &Naming, configs: &Store, clock: &Clock, peers: Option<&dyn Transport>) {
        loop {
            if naming.membership().view().is_first_serving() {
                self.post_changes(naming, configs, clock, peers).await;
            }
            tokio::time::sleep(CHECK_EVERY).await;
        }
    }

    /// Posts the changes of the last seconds and all further ones, until another node takes over.
    async fn post_changes(&mut self, naming: &Naming, configs: &Store, clock: &Clock, peers: Option<&dyn Transport>) {
        let repeated_from_ms = || clock.wall_ms().saturating_sub(REPEATED_MS);
        let mut since_ms = repeated_from_ms();
        let mut changes = naming.watch_changes(true);
        let mut writes = self
            .kinds
            .config
            .then(|| configs.watch_changes(String::new(), Some(since_ms)));
        let mut proposals = self.kinds.proposal.then(|| configs.watch_proposals(Some(since_ms)));
        while naming.membership().view().is_first_serving() {
            let found = tokio::select! {
                found = changes.next(), if self.kinds.instance => found,
                written = next_writes(writes.as_mut()) => {
                    let mut events: Vec<_> = written.iter().map(config_event).collect();
                    if self.chat.is_some() {
                        add_waiting_writes(&mut events, writes.as_mut());
                    }
                    self.deliver_events(events, naming, peers).await;
                    continue;
                }
                proposed = next_proposals(proposals.as_mut()) => {
                    self.deliver_events(proposed.iter().map(proposal_event).collect(), naming, peers).await;
                    continue;
                }
                () = tokio::time::sleep(CHECK_EVERY) => continue,
            };
            match found {
                Ok(mut found) => {
                    // The clock was ahead if it shows less now. New changes must not count as old ones then.
                    since_ms = since_ms.min(repeated_from_ms());
                    found.retain(|(change, _)| change.stamp.millis() >= since_ms && self.wants(change));
                    self.deliver(found, naming, peers).await;
                }
                Err(_) => {
                    let lost = changes.resume();
                    WEBHOOK_EVENTS.with_label_values(&["lost"]).inc_by(lost);
                    tracing::warn!(lost, "the webhook was too slow: the oldest changes were not sent");
                }
            }
        }
    }

    fn wants(&self, change: &InstanceChange) -> bool {
        let is_wanted = self.events.is_empty() || self.events.iter().any(|event| event == change.event.as_str());
        is_wanted && self.services.matches(&change.service.to_string())
    }

    /// Posts changes until the server takes or refuses them, or until another node takes over.
    pub async fn deliver(&mut self, changes: Vec<RequestedChange>, naming: &Naming, peers: Option<&dyn Transport>) {
        let changes = changes
            .into_iter()
            .map(|(change, request)| Change::new(change, request));
        self.deliver_events(changes.map(|change| event(&change)).collect(), naming, peers)
            .await;
    }

    async fn deliver_events(&mut self, events: Vec<Value>, naming: &Naming, peers: Option<&dyn Transport>) {
        if events.is_empty() {
            return;
        }
        let count = events.len() as u64;
        let body = match self.chat {
            Some(chat) => chat.message(&events, self.console_url.as_deref()),
            None => json!({ "events": events }),
        };
        let body = Bytes::from(body.to_string());
        let delivery = self.post_until_answered(&body, naming, peers).await;
        self.record(&delivery, count);
        if self.chat.is_some() {
            tokio::time::sleep(self.pause * CHAT_PAUSES).await;
        }
    }

    /// Repeats a request until the server gives a final answer, or until another node takes over.
    async fn post_until_answered(&mut self, body: &Bytes, naming: &Naming, peers: Option<&dyn Transport>) -> Delivery {
        // Repeated messages count against a chat's rate limit too.
        let first_pause = self.pause * self.chat.map_or(1, |_| CHAT_PAUSES);
        let mut backoff = Backoff::new(first_pause, PAUSE_MAX);
        let mut failures = 0;
        let mut was_repeated = false;
        loop {
            let reason = match self.post(body, naming, peers).await {
                Ok(status) if status.is_success() => return Delivery::Accepted { was_repeated },
                Ok(status) => {
                    failures += 1;
                    if !is_temporary(status) || failures == FAILURES_MAX {
                        return Delivery::Refused(status);
                    }
                    format!("it answers {status}")
                }
                // This does not count as a failure: a server that is down gets the changes when it is back.
                Err(reason) => reason,
            };
            if !was_repeated {
                tracing::warn!(reason, "the webhook does not accept changes; they are sent again");
                was_repeated = true;
            }
            tokio::time::sleep(backoff.next_pause()).await;
            // The other node has begun with the changes of the last seconds. Older ones must not follow them.
            if !naming.membership().view().is_first_serving() {
                return Delivery::HandedOver;
            }
        }
    }

    /// Counts the events of a delivery. Logs only when the server begins or stops to refuse, so that it cannot fill the log.
    fn record(&mut self, delivery: &Delivery, count: u64) {
        let outcome = match delivery {
            Delivery::Accepted { was_repeated } => {
                if self.is_refused || *was_repeated {
                    tracing::info!("the webhook accepts changes again");
                }
                self.is_refused = false;
                "sent"
            }
            Delivery::Refused(status) => {
                if !self.is_refused {
                    tracing::warn!(%status, "the webhook refuses changes; they are not sent again");
                }
                self.is_refused = true;
                "refused"
            }
            Delivery::HandedOver => {
                tracing::warn!(
                    lost = count,
                    "another member sends to the webhook now, and repeats only the changes of the last seconds"
                );
                "lost"
            }
        };
        WEBHOOK_EVENTS.with_label_values(&[outcome]).inc_by(count);
    }

    /// Posts changes. If this node cannot connect to the server or gets no answers, the other members try it.
    async fn post(&mut self, body: &Bytes, naming: &Naming, peers: Option<&dyn Transport>) -> Answer {
        let view = naming.membership().view();
        let others = view.living_peers().map(|member| member.id);
        let mut members: Vec<MemberId> = once(view.local).chain(others).collect();
        if let Some(place) = members.iter().position(|id| self.reached_by == Some(*id)) {
            members.rotate_left(place + usize::from(self.unanswered >= UNANSWERED_MAX));
        }
        let mut own_reason = String::new();
        for id in members {
            let answer = match peers {
                Some(peers) if id != view.local => {
                    let answer = RPC.call(peers, id, body, MEMBER_WITHIN).await;
                    answer.map_err(|error| error.to_string())
                }
                _ => self.server.post(body.clone(), self.chat).await,
            };
            match answer {
                Ok(answer) => {
                    self.unanswered = match answer {
                        Ok(_) => 0,
                        Err(_) if self.reached_by == Some(id) => self.unanswered + 1,
                        Err(_) => 1,
                    };
                    self.reached_by = Some(id);
                    return answer;
                }
                Err(reason) if id == view.local => own_reason = reason,
                Err(reason) => tracing::debug!(member = id.0, reason, "the member cannot post to the webhook"),
            }
        }
        Err(own_reason)
    }
}

impl Server {
    fn request(&self, body: Bytes, chat: Option<Chat>) -> Result<Request<Full<Bytes>>, String> {
        let (url, body) = match (chat, &self.key) {
            // The chat compares the time with its own.
            (Some(chat), Some(secret)) => chat.signed(&self.url, body, secret, Clock::system().wall_ms()),
            _ => (self.url.to_string(), body),
        };
        let mut request = Request::post(url).header(CONTENT_TYPE, "application/json");
        if let Some(key) = &self.key {
            request = request.header(SIGNATURE, signature(&hmac::Key::new(hmac::HMAC_SHA256, key), &body));
        }
        request.body(Full::new(body)).map_err(|error| error.to_string())
    }

    /// Fails if there is no connection, so that the server has certainly got nothing. Follows no redirect.
    async fn post(&self, body: Bytes, chat: Option<Chat>) -> Result<Answer, String> {
        let mut request = self.request(body, chat)?;
        let connection = capture_connection(&mut request);
        let response = self.http.fetch(request, ANSWER_BYTES_MAX, ANSWER_WITHIN).await;
        // Errors of TLS name the host.
        let hide_host = |reason: String| reason.replace(self.url.host().unwrap_or_default(), "***");
        let answer = response.map(|response| status_of(&response, chat)).map_err(hide_host);
        let is_connected = connection.connection_metadata().is_some();
        match answer {
            Err(reason) if !is_connected => Err(reason),
            answer => Ok(answer),
        }
    }
}

fn status_of(response: &Response<Result<Bytes, String>>, chat: Option<Chat>) -> StatusCode {
    if let (Some(chat), Ok(body)) = (chat, response.body())
        && !is_temporary(response.status())
        && let Some((code, status)) = chat.error_in(body)
    {
        // Only the code says what is wrong. The text beside it can quote the URL.
        tracing::info!(code, "the chat has refused a message of the webhook");
        return status;
    }
    response.status()
}

/// A chat gets few messages, so one for each write could fall behind for good.
fn add_waiting_writes(events: &mut Vec<Value>, mut writes: Option<&mut Changes>) {
    while events.len() < CHAT_WRITES_MAX
        && let Some(written) = next_writes(writes.as_deref_mut()).now_or_never()
    {
        events.extend(written.iter().map(config_event));
    }
}

/// Whether the same request can succeed later.
fn is_temporary(status: StatusCode) -> bool {
    status.is_server_error() || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status)
}

fn signature(key: &hmac::Key, body: &[u8]) -> String {
    format!("sha256={}", hex::encode(hmac::sign(key, body)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_webhook_needs_a_url_without_a_login_and_an_authority_for_https() {
        let error = |url: &str| {
            let everything = NamePattern::parse("").unwrap();
            Webhook::new(url, None, everything, Vec::new(), None)
                .err()
                .map(|error| error.to_string())
        };
        assert_eq!(error("http://hooks.example/muster?key=secret"), None);
        assert_eq!(error("https://hooks.example/secret"), None);
        for url in [
            "",
            "hooks.example/secret",
            "http://ann:secret@hooks.example/",
            "ftp://hooks.example",
        ] {
            assert_eq!(error(url), Some(WebhookError::NotAUrl.to_string()), "{url}");
        }
    }

    #[test]
    fn a_signature_is_the_hmac_of_the_body() {
        // The second example of RFC 4231.
        let key = hmac::Key::new(hmac::HMAC_SHA256, b"Jefe");
        assert_eq!(
            signature(&key, b"what do ya want for nothing?"),
            "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
        );
    }
}
