//! A gRPC connection to Nacos.

use super::network::{Channel, Requests};
use super::server::{Nacos, text};
use crate::Error;
use bytes::Bytes;
use muster_net::link;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The name of the application of the link's connections.
pub(super) const APP: &str = "muster-link";
/// As Nacos's clients do.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// A connection that closes takes its copies with it, so one late answer does not end it.
const FAILED_CHECKS_MAX: u32 = 3;

pub(crate) struct Session {
    raw: Box<dyn Channel>,
    pub(crate) caller: Caller,
}

/// Sends requests over a [`Session`].
#[derive(Clone)]
pub(crate) struct Caller {
    raw: Arc<dyn Requests>,
    nacos: Nacos,
}

/// A message of the server. Only the names in it are read.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Message {
    request_id: Value,
    pub(super) service_info: Option<GroupedName>,
    pub(super) data_id: Option<String>,
    pub(super) group: Option<String>,
    pub(super) tenant: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct GroupedName {
    pub(super) name: String,
    pub(super) group_name: String,
}

impl Session {
    pub(crate) async fn open(nacos: &Nacos) -> Result<Self, Error> {
        let url = match nacos.source.record().has_plain_grpc {
            true => nacos.url.replacen("https:", "http:", 1),
            false => nacos.url.to_string(),
        };
        let raw = nacos.source.network.open(&url, APP).await?;
        let caller = Caller {
            raw: raw.requests(),
            nacos: nacos.clone(),
        };
        match caller.raw.call(link::REQUEST, &json!({}), None).await {
            Err(Error::Refused {
                status: link::MISDIRECTED,
                ..
            }) => Err(Error::IsMuster(nacos.url.to_string())),
            Ok(_) | Err(Error::Refused { .. }) => Ok(Self { raw, caller }),
            Err(error) => Err(error),
        }
    }

    /// Acknowledges the messages of the server and passes them on, until the connection ends. Returns the reason.
    ///
    /// A request to connect again is acknowledged and not followed, because the copies would leave.
    pub(crate) async fn listen(&mut self, received: impl Fn(&Message)) -> Error {
        let raw = self.caller.raw.clone();
        let checking = async {
            let mut failed = 0;
            loop {
                tokio::time::sleep(CHECK_EVERY).await;
                let body = json!({"module": "internal"});
                match raw.call("HealthCheckRequest", &body, None).await {
                    Ok(_) => failed = 0,
                    Err(error) if failed + 1 == FAILED_CHECKS_MAX => return error,
                    Err(_) => failed += 1,
                }
            }
        };
        let reading = async {
            loop {
                let (kind, body) = match self.raw.next().await {
                    Ok(message) => message,
                    Err(error) => return error,
                };
                if let Ok(message) = serde_json::from_slice::<Message>(&body) {
                    self.raw.answer(&kind, text(&message.request_id));
                    received(&message);
                }
            }
        };
        tokio::select! {
            error = checking => error,
            error = reading => error,
        }
    }
}

impl Caller {
    pub(super) fn nacos(&self) -> &Nacos {
        &self.nacos
    }

    pub(super) async fn call(&self, kind: &str, body: &Value) -> Result<Bytes, Error> {
        let token = self.nacos.token(None).await?;
        let answer = self.raw.call(kind, body, token.as_deref()).await;
        if matches!(answer, Err(Error::Refused { status: 403, .. })) {
            // For the next attempt.
            self.nacos.token(token.as_deref()).await?;
        }
        answer
    }
}
