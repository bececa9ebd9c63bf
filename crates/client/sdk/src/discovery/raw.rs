//! A connection on which the caller sends its own requests. muster's link with Nacos uses it. It has no stable API.

use super::session::{Caller, Client, Failure, Session};
use crate::connect::{Connector, Tls};
use crate::error::Error;
use crate::servers::address_of;
use bytes::Bytes;
use serde_json::Value;
use std::collections::BTreeMap;

/// A gRPC connection that a server has registered. Dropped, it closes.
pub struct RawSession(Session);

/// Sends requests over a [`RawSession`].
#[derive(Clone)]
pub struct RawCaller {
    caller: Caller,
    server: String,
}

impl RawSession {
    /// Connects to `server`, which is the address for HTTP, as the application `app`.
    ///
    /// # Errors
    /// [`Error::BadServer`], [`Error::BadFile`], [`Error::Unreachable`].
    pub async fn open(server: &str, tls: Option<&Tls>, app: &str) -> Result<Self, Error> {
        let client = Client {
            namespace: String::new(),
            app: app.to_owned(),
            labels: BTreeMap::new(),
        };
        let opened = Session::open(0, address_of(server)?, &Connector::for_http2(tls)?, &client).await;
        opened.map(Self).map_err(|reason| unreachable(server, &reason))
    }

    /// Returns the sender of requests.
    pub fn caller(&self) -> RawCaller {
        RawCaller {
            caller: self.0.caller.clone(),
            server: self.0.server.text.clone(),
        }
    }

    /// Waits for the next message of the server. Returns its type and its JSON.
    ///
    /// # Errors
    /// [`Error::Unreachable`]: the connection has ended.
    pub async fn next(&mut self) -> Result<(String, Bytes), Error> {
        let next = self.0.next().await;
        next.map_err(|reason| unreachable(&self.0.server.text, &reason))
    }

    /// Acknowledges a message of the server.
    pub fn answer(&self, kind: &str, request_id: &str) {
        self.0.answer(kind, request_id);
    }
}

impl RawCaller {
    /// Sends a request. Returns the JSON of the answer.
    ///
    /// # Errors
    /// [`Error::Refused`], with the status 503 if it can succeed later; [`Error::Unreachable`].
    pub async fn call(&self, kind: &str, body: &Value, token: Option<&str>) -> Result<Bytes, Error> {
        let server = || self.server.clone();
        self.caller
            .call(kind, body, token)
            .await
            .map_err(|failure| match failure {
                Failure::Refused { code, message } => Failure::refusal(server(), code, message),
                Failure::Busy(message) => Failure::refusal(server(), 503, message),
                Failure::Unregistered(reason) | Failure::NoAnswer(reason) => unreachable(&self.server, &reason),
            })
    }
}

fn unreachable(server: &str, reason: &str) -> Error {
    Error::Unreachable {
        tried: vec![format!("{server}: {reason}")],
    }
}
