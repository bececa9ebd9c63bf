//! A connection to a server, over which a client registers and subscribes.
//!
//! Requests are unary calls. The server sends pushes and its own requests on a stream, on which the client answers them. The
//! first message on the stream says who the client is.

use super::transport::{Connection, Requests};
use crate::connect::Connector;
use crate::error::Error;
use crate::servers::{AGENT, Address};
use bytes::Bytes;
use futures_util::stream;
use hyper::http::uri::PathAndQuery;
use muster_wire::grpc::{Ack, CONFIG_NOT_FOUND, CONFIG_QUERY_RESPONSE, DELTAS_LABEL, ERROR_RESPONSE, Payload, payload};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::client::Grpc;
use tonic::{Request, Streaming};
use tonic_prost::ProstCodec;

/// The time for the answer to a request. Nacos's clients wait as long.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The time until a new connection can be used.
const SETUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two questions whether the server has processed the setup.
const SETUP_PAUSE: Duration = Duration::from_millis(50);
/// Messages that wait for the client, and answers that wait for the server.
const MESSAGES_MAX: usize = 1_024;

const REQUEST: &str = "/Request/request";
const STREAM: &str = "/BiRequestStream/requestBiStream";

/// Why a request was not done.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Failure {
    /// The server refused it, and will refuse it again.
    Refused { code: i32, message: String },
    /// The server cannot do it now.
    Busy(String),
    /// The server does not know this connection. Another one is needed.
    Unregistered(String),
    /// It is unknown whether the server has done it.
    NoAnswer(String),
}

impl Failure {
    /// Classifies the codes of Nacos's servers.
    fn of(code: i32, message: String) -> Self {
        match code {
            // The server is starting. Another one may be ready.
            300 => Self::NoAnswer(message),
            301 | -401 => Self::Unregistered(message),
            500 | 502 | 503 => Self::Busy(message),
            _ => Self::Refused { code, message },
        }
    }

    pub(super) fn refusal(server: String, code: i32, message: String) -> Error {
        Error::Refused {
            server,
            // Codes of Nacos that are no HTTP status are below 65,536 or negative.
            status: code.unsigned_abs().try_into().unwrap_or(500),
            code: None,
            message,
        }
    }
}

/// Sends requests over the connection of a session.
#[derive(Clone)]
pub(super) struct Caller {
    grpc: Grpc<Requests>,
    app: String,
    /// The address that this machine uses for the connection to the server.
    pub(super) local_ip: String,
}

impl Caller {
    /// Sends a request. Returns the JSON of the answer.
    pub(super) async fn call(&self, kind: &str, body: &Value, token: Option<&str>) -> Result<Bytes, Failure> {
        let mut request = self.payload(kind, body);
        if let (Some(token), Some(metadata)) = (token, &mut request.metadata) {
            metadata.headers.insert("accessToken".to_owned(), token.to_owned());
        }
        let mut grpc = self.grpc.clone();
        let codec = ProstCodec::<Payload, Payload>::new();
        let answering = async {
            grpc.ready().await.map_err(|error| error.to_string())?;
            let answer = grpc
                .unary(Request::new(request), PathAndQuery::from_static(REQUEST), codec)
                .await;
            answer.map_err(|status| format!("{:?}: {}", status.code(), status.message()))
        };
        let answer = match timeout(ANSWER_TIMEOUT, answering).await {
            Ok(answer) => answer.map_err(Failure::NoAnswer)?.into_inner(),
            Err(_) => return Err(Failure::NoAnswer(format!("no answer within {ANSWER_TIMEOUT:?}"))),
        };
        let (kind, body) = parts(answer);
        let codes = Ack::decode(&body).map_err(|error| Failure::Busy(format!("unexpected answer: {error}")))?;
        if codes.is_success() && kind != ERROR_RESPONSE {
            return Ok(body);
        }
        let code = match (codes.error_code, kind == CONFIG_QUERY_RESPONSE) {
            (0, _) => codes.result_code,
            // This answer has codes of its own. With 400, Nacos says that the configuration is being written.
            (CONFIG_NOT_FOUND, true) => 404,
            (400, true) if codes.message.contains("being modified") => 503,
            (code, _) => code,
        };
        Err(Failure::of(code, codes.message))
    }

    /// Asks whether the server knows this connection.
    pub(super) async fn check(&self) -> Result<(), Failure> {
        let body = json!({"headers": {}, "module": "internal"});
        self.call("HealthCheckRequest", &body, None).await.map(drop)
    }

    /// Waits until the server has processed the setup of the connection.
    async fn registered(&self) -> Result<(), String> {
        loop {
            match self.check().await {
                Ok(()) => return Ok(()),
                Err(Failure::Busy(_) | Failure::Unregistered(_)) => sleep(SETUP_PAUSE).await,
                Err(Failure::NoAnswer(reason) | Failure::Refused { message: reason, .. }) => return Err(reason),
            }
        }
    }

    fn payload(&self, kind: &str, body: &Value) -> Payload {
        let mut payload = payload(kind, body.to_string().into());
        if let Some(metadata) = &mut payload.metadata {
            metadata.client_ip.clone_from(&self.local_ip);
            metadata.headers.insert("app".to_owned(), self.app.clone());
        }
        payload
    }
}

/// Type and JSON of a message.
fn parts(payload: Payload) -> (String, Bytes) {
    let kind = payload.metadata.map(|metadata| metadata.r#type).unwrap_or_default();
    (kind, payload.body.map(|body| body.value).unwrap_or_default())
}

/// Who opens a session.
#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) namespace: String,
    pub(super) app: String,
    /// For the rules of gray releases.
    pub(super) labels: BTreeMap<String, String>,
}

/// A connection that the server has registered. Dropped, it closes, and everything that was registered over it ends.
pub(super) struct Session {
    /// Counts the sessions of a client.
    pub(super) id: u64,
    pub(super) server: Address,
    pub(super) caller: Caller,
    messages: mpsc::Receiver<Result<Payload, String>>,
    answers: mpsc::Sender<Payload>,
    _listener: JoinSet<()>,
    _connection: Connection,
}

impl Session {
    /// Connects to a server and waits until it has registered the connection.
    pub(super) async fn open(id: u64, server: Address, connector: &Connector, client: &Client) -> Result<Self, String> {
        let opening = Self::open_now(id, server, connector, client);
        let late = || Err(format!("it was not ready within {SETUP_TIMEOUT:?}"));
        timeout(SETUP_TIMEOUT, opening).await.unwrap_or_else(|_| late())
    }

    async fn open_now(id: u64, server: Address, connector: &Connector, client: &Client) -> Result<Self, String> {
        let connection = Connection::open(connector, &server).await?;
        let caller = Caller {
            grpc: connection.grpc.clone(),
            app: client.app.clone(),
            local_ip: connection.local_ip.clone(),
        };
        let (answers, to_send) = mpsc::channel(MESSAGES_MAX);
        let (received, messages) = mpsc::channel(MESSAGES_MAX);
        // Without an ability table, no server waits for or sends a `SetupAckRequest`.
        let mut setup = json!({
            "headers": {},
            "clientVersion": AGENT,
            "tenant": client.namespace,
            "labels": {"source": "sdk", "module": "naming", "AppName": client.app, (DELTAS_LABEL.0): DELTAS_LABEL.1},
            "module": "internal",
        });
        for (name, value) in &client.labels {
            setup["labels"][format!("app_{name}")] = json!(value);
        }
        answers
            .try_send(caller.payload("ConnectionSetupRequest", &setup))
            .expect("the channel has room for the first message");
        let mut listener = JoinSet::new();
        listener.spawn(listen(connection.grpc.clone(), to_send, received));
        caller.registered().await?;
        Ok(Self {
            id,
            server,
            caller,
            messages,
            answers,
            _listener: listener,
            _connection: connection,
        })
    }

    /// Waits for the next message of the server. Returns its type and its JSON.
    ///
    /// # Errors
    /// The session has ended, with the reason.
    pub(super) async fn next(&mut self) -> Result<(String, Bytes), String> {
        let ended = || Err("the server has closed the stream".to_owned());
        self.messages.recv().await.unwrap_or_else(ended).map(parts)
    }

    /// Answers a message of the server. `request` is its type, and `request_id` the id in it.
    pub(super) fn answer(&self, request: &str, request_id: &str) {
        let body = json!({"resultCode": 200, "errorCode": 0, "success": true, "requestId": request_id});
        self.respond(request, &body);
    }

    /// Answers that a message of the server was not applied.
    pub(super) fn refuse(&self, request: &str, request_id: &str) {
        let body = json!({"resultCode": 500, "errorCode": 409, "success": false, "requestId": request_id});
        self.respond(request, &body);
    }

    fn respond(&self, request: &str, body: &Value) {
        let kind = request.replace("Request", "Response");
        // If the server does not read, its next question will not be answered either, and it ends the connection.
        let _ = self.answers.try_send(self.caller.payload(&kind, body));
    }
}

/// Opens the stream and passes on what the server sends. Nacos's servers answer only when they have something to send.
async fn listen(
    mut grpc: Grpc<Requests>,
    answers: mpsc::Receiver<Payload>,
    messages: mpsc::Sender<Result<Payload, String>>,
) {
    let answers = stream::unfold(
        answers,
        |mut answers| async move { Some((answers.recv().await?, answers)) },
    );
    let opening = async {
        grpc.ready().await.map_err(|error| error.to_string())?;
        let codec = ProstCodec::<Payload, Payload>::new();
        let path = PathAndQuery::from_static(STREAM);
        let stream = grpc.streaming(Request::new(answers), path, codec).await;
        stream.map_err(|status| status.message().to_owned())
    };
    let mut stream: Streaming<Payload> = match opening.await {
        Ok(stream) => stream.into_inner(),
        Err(reason) => {
            // The session may have ended already.
            let _ = messages.send(Err(reason)).await;
            return;
        }
    };
    loop {
        let message = match stream.message().await {
            Ok(Some(message)) => Ok(message),
            Ok(None) => return,
            Err(status) => Err(status.message().to_owned()),
        };
        let is_last = message.is_err();
        if messages.send(message).await.is_err() || is_last {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_code_decides_whether_to_repeat_to_reconnect_or_to_give_up() {
        let of = |code| Failure::of(code, "x".to_owned());
        assert_eq!(of(300), Failure::NoAnswer("x".to_owned()));
        assert_eq!(of(301), Failure::Unregistered("x".to_owned()));
        assert_eq!(of(503), Failure::Busy("x".to_owned()));
        for code in [400, 403, 404, 22_001] {
            assert!(matches!(of(code), Failure::Refused { code: kept, .. } if kept == code));
        }
    }
}
