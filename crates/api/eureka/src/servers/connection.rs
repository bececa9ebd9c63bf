//! The HTTP client for an Eureka server.

use crate::answer::Refusal;
use crate::batch::{self, Item};
use crate::body::{self, RequestBody};
use bytes::Bytes;
use form_urlencoded::byte_serialize;
use http_body_util::Full;
use hyper::header::{ACCEPT, ACCEPT_ENCODING, AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderValue};
use hyper::{Method, Request, StatusCode};
use muster_outbound::{Client, FileError, Options, basic_authorization};
use serde::Serialize;
use serde_json::Value;
use std::borrow::Cow;
use std::path::Path;
use std::time::Duration;

/// The header in which Eureka servers say what they are, and what muster says. A node answers 421 to other nodes, because the address
/// of an Eureka server may lead to muster by now.
pub const IDENTITY: (&str, &str) = ("discoveryidentity-name", "muster");

/// The time for an answer. The list of a large registry takes some seconds.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The longest list, with room for 50,000 instances.
const LIST_BYTES_MAX: usize = 64 << 20;
/// The longest other answer. The answer to a batch can contain 250 instances.
const ANSWER_BYTES_MAX: usize = 8 << 20;

/// An Eureka server outside of this cluster.
pub struct Server {
    pub(super) url: String,
    authorization: Option<HeaderValue>,
    http: Client,
    /// The most instances that are copied from this server.
    pub(super) copies_max: usize,
}

/// Why a request to a server failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Error {
    /// The address leads to a node of muster.
    Replaced,
    /// The reason, as a text for operators.
    Failed(String),
}

/// The body of an answer, which may be compressed.
#[derive(Debug)]
pub(super) struct Body {
    is_gzip: bool,
    bytes: Bytes,
    /// The largest size after decompression.
    bytes_max: usize,
}

impl Body {
    pub(super) fn plain(&self) -> Result<Cow<'_, [u8]>, Error> {
        let sent = RequestBody {
            content_type: "",
            is_gzip: self.is_gzip,
            bytes: &self.bytes,
            bytes_max: self.bytes_max,
        };
        body::plain(&sent, |_| true).map_err(|refusal| match refusal {
            Refusal::Invalid(why) => Error::Failed(why),
            _ => unreadable(),
        })
    }
}

pub(super) fn unreadable() -> Error {
    Error::Failed("its answer is not the one of an Eureka server".to_owned())
}

impl Server {
    /// `url` is the address for clients, such as `http://eureka-1:8761/eureka/`, and `login` is `USER:PASSWORD`.
    ///
    /// # Errors
    /// The file `authority` cannot be read.
    pub fn new(url: &str, login: Option<&str>, authority: Option<&Path>) -> Result<Self, FileError> {
        Ok(Self {
            url: url.trim_end_matches('/').to_owned(),
            authorization: login.map(basic_authorization),
            http: Client::new(Options::direct(authority))?,
            copies_max: usize::MAX,
        })
    }

    /// Limits the instances that are copied from this server, so that it leaves room for others.
    pub fn with_copies_max(mut self, copies_max: usize) -> Self {
        self.copies_max = copies_max;
        self
    }

    /// Sends what has changed. Returns a status for each item.
    pub(super) async fn tell(&self, items: Vec<Item<impl Serialize>>) -> Result<Vec<u16>, Error> {
        let (count, batch) = (items.len(), batch::write(items));
        let answer = self.ask(Method::POST, "peerreplication/batch/", batch.into(), ANSWER_BYTES_MAX);
        let answer = answer.await?;
        let statuses = answer.and_then(|answer| batch::read_answers(&answer.plain().ok()?));
        statuses
            .filter(|statuses| statuses.len() == count)
            .ok_or_else(unreadable)
    }

    /// Returns the list of all instances, which can be 4 minutes old.
    pub(super) async fn list(&self) -> Result<Body, Error> {
        let answer = self.ask(Method::GET, "apps/", Bytes::new(), LIST_BYTES_MAX).await?;
        answer.ok_or_else(unreadable)
    }

    /// Returns when the server has received the last heartbeat of an instance, in a time of its own. `None` if it does not know the
    /// instance.
    pub(super) async fn last_heartbeat(&self, app: &str, id: &str) -> Result<Option<u64>, Error> {
        let Some(instance) = self.instance(app, id).await? else {
            return Ok(None);
        };
        let received = &instance["leaseInfo"]["lastRenewalTimestamp"];
        let received_ms = received.as_u64().or_else(|| received.as_str()?.parse().ok());
        // Without it, there seem to be no further heartbeats.
        Ok(Some(received_ms.unwrap_or_default()))
    }

    /// Returns an instance as it is now. No cache is in between.
    pub(super) async fn instance(&self, app: &str, id: &str) -> Result<Option<Value>, Error> {
        let segment = |text: &str| byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20");
        let path = format!("apps/{}/{}", segment(app), segment(id));
        let Some(answer) = self.ask(Method::GET, &path, Bytes::new(), ANSWER_BYTES_MAX).await? else {
            return Ok(None);
        };
        let mut answer: Value = serde_json::from_slice(&answer.plain()?).map_err(|_| unreadable())?;
        Ok(Some(answer.get_mut("instance").map(Value::take).unwrap_or_default()))
    }

    /// Returns `None` for the status 404.
    async fn ask(&self, method: Method, path: &str, body: Bytes, bytes_max: usize) -> Result<Option<Body>, Error> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}/{path}", self.url))
            .header(IDENTITY.0, IDENTITY.1)
            .header(ACCEPT, "application/json")
            .header(ACCEPT_ENCODING, "gzip");
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        let request = request
            .body(Full::new(body))
            .map_err(|error| Error::Failed(error.to_string()))?;
        let response = self.http.fetch(request, bytes_max, TIMEOUT).await;
        let response = response.map_err(Error::Failed)?;
        match response.status() {
            StatusCode::MISDIRECTED_REQUEST => return Err(Error::Replaced),
            StatusCode::NOT_FOUND => return Ok(None),
            status if !status.is_success() => return Err(Error::Failed(format!("it answers {status}"))),
            _ => {}
        }
        let is_gzip = response
            .headers()
            .get(CONTENT_ENCODING)
            .is_some_and(|encoding| encoding == "gzip");
        let bytes = response.into_body().map_err(Error::Failed)?;
        Ok(Some(Body {
            is_gzip,
            bytes,
            bytes_max,
        }))
    }
}
