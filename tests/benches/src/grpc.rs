//! A gRPC client that uses very little CPU, so that the server is measured. It writes HTTP/2 frames itself, sends
//! prepared requests and indexed headers, and searches responses without parsing them.
//!
//! It works only with servers that keep the default settings of HTTP/2, such as tonic. It ignores flow control and
//! response headers.

use anyhow::{Context, Result, bail, ensure};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use muster_testkit::{encode, encode_as, naming_setup};
use serde_json::json;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::watch;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const FRAME_HEAD_BYTES: usize = 9;
const MESSAGE_HEAD_BYTES: usize = 5;

/// How much a server may send before it is read: enough for a list in one piece.
const WINDOW_BYTES: u32 = 16 << 20;
/// HTTP/2's limit for what a client may send over all streams, until the server raises it.
const FIRST_WINDOW_BYTES: i64 = 65_535;
/// The size of the receive buffer.
const READ_BYTES: usize = 4 * 1_024;

/// The interval at which SDKs check an idle connection.
const HEALTH_EVERY: Duration = Duration::from_secs(5);
/// How long SDKs wait for an answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// How long SDKs wait for the acknowledgement of a setup. A server that sends none has accepted it by then.
const SETUP_WITHIN: Duration = Duration::from_millis(300);

/// A text that is in every successful answer.
const SUCCESS: &[u8] = br#""resultCode":200"#;

mod kind {
    pub(super) const DATA: u8 = 0;
    pub(super) const HEADERS: u8 = 1;
    pub(super) const RESET: u8 = 3;
    pub(super) const SETTINGS: u8 = 4;
    pub(super) const PING: u8 = 6;
    pub(super) const GO_AWAY: u8 = 7;
    pub(super) const WINDOW_UPDATE: u8 = 8;
}

const END_STREAM: u8 = 1;
const ACK: u8 = 1;
const END_HEADERS: u8 = 4;

/// A message of the server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// The answer to a request: its number, and whether it succeeded.
    Answered { request: u32, ok: bool },
    /// A message that the server has sent by itself: protobuf that contains JSON.
    Push(Bytes),
}

/// A connection that is set up as that of a naming client.
pub struct Client {
    socket: TcpStream,
    received: BytesMut,
    sending: BytesMut,
    next: u32,
    /// The stream of the setup. 0: none.
    stream: u32,
    /// How many bytes the server still allows us to send.
    window: i64,
    /// Bytes that were received and not yet returned to the server's window: of all streams, and of the stream of the setup.
    taken: u32,
    stream_taken: u32,
    /// The incomplete message of the stream.
    told: BytesMut,
    /// Requests with a successful answer that has not ended.
    good: Vec<u32>,
    success: &'static [u8],
    /// See [`Client::keep_answers`].
    last_answer: Option<Vec<u8>>,
}

impl Client {
    /// Connects as SDKs do: server check, stream, setup. `from` is the local address, for programs that need more ports than one
    /// has.
    ///
    /// # Errors
    /// Fails if the server is not on loopback, or does not accept the connection.
    pub async fn connect(server: SocketAddr, from: Option<IpAddr>) -> Result<Self> {
        let mut client = Self::open(server, from, "/Request/request", SUCCESS).await?;
        let check = encode(
            "ServerCheckRequest",
            json!({"headers": {}, "module": "internal"}).to_string(),
        );
        client.call(&check).await.context("the server check")?;
        client.set_up();
        // A server that acknowledges no setup has accepted it by now.
        if let Ok(acknowledged) = tokio::time::timeout(SETUP_WITHIN, client.next()).await {
            acknowledged.context("the setup")?;
        }
        Ok(client)
    }

    /// Connects for calls of the method at `path`. An answer is successful if it contains `success`.
    ///
    /// # Errors
    /// The same as for [`Client::connect`].
    pub async fn open(server: SocketAddr, from: Option<IpAddr>, path: &str, success: &'static [u8]) -> Result<Self> {
        ensure!(
            server.ip().is_loopback(),
            "{server} is not on loopback: load goes to this machine only"
        );
        let socket = TcpSocket::new_v4()?;
        if let Some(from) = from {
            socket.bind(SocketAddr::new(from, 0))?;
        }
        let socket = socket
            .connect(server)
            .await
            .with_context(|| format!("connect to {server}"))?;
        socket.set_nodelay(true)?;
        let mut client = Self {
            socket,
            received: BytesMut::new(),
            sending: BytesMut::new(),
            next: 1,
            stream: 0,
            window: FIRST_WINDOW_BYTES,
            taken: 0,
            stream_taken: 0,
            told: BytesMut::new(),
            good: Vec::new(),
            success,
            last_answer: None,
        };
        client.greet(path);
        Ok(client)
    }

    fn greet(&mut self, path: &str) {
        self.sending.extend_from_slice(PREFACE);
        let mut settings = BytesMut::new();
        // No HTTP/2 pushes, and the window of each stream.
        for (name, value) in [(2_u16, 0), (4, WINDOW_BYTES)] {
            settings.put_u16(name);
            settings.put_u32(value);
        }
        self.put_frame(kind::SETTINGS, 0, 0, &settings);
        self.put_frame(kind::WINDOW_UPDATE, 0, 0, &WINDOW_BYTES.to_be_bytes());
        self.put_frame(kind::HEADERS, END_HEADERS, 1, &first_headers(path));
    }

    fn set_up(&mut self) {
        self.stream = self.next;
        self.next += 2;
        let mut headers = vec![0x83, 0x86];
        put_text(&mut headers, Some(0x04), "/BiRequestStream/requestBiStream");
        headers.extend([0xc1, 0xc0, 0xbf, 0xbe]);
        self.put_frame(kind::HEADERS, END_HEADERS, self.stream, &headers);
        let setup = encode("ConnectionSetupRequest", naming_setup().to_string());
        self.put_frame(kind::DATA, 0, self.stream, &setup);
    }

    /// Keeps the answer to the latest request from now on.
    pub fn keep_answers(&mut self) {
        self.last_answer = Some(Vec::new());
    }

    pub fn last_answer(&self) -> &[u8] {
        self.last_answer.as_deref().unwrap_or_default()
    }

    /// Queues a request and returns its number. It is sent with the next wait for an event.
    ///
    /// # Errors
    /// Fails if the server allows no further request.
    pub fn ask(&mut self, message: &[u8]) -> Result<u32> {
        self.window -= message.len() as i64;
        ensure!(self.window >= 0, "more is under way than the server takes");
        let request = self.next;
        self.next += 2;
        if let Some(answer) = &mut self.last_answer {
            answer.clear();
        }
        if request > 1 {
            self.put_frame(kind::HEADERS, END_HEADERS, request, &KNOWN_HEADERS);
        }
        self.put_frame(kind::DATA, END_STREAM, request, message);
        Ok(request)
    }

    /// Acts as an idle client until all are finished: checks the connection and acknowledges pushes.
    ///
    /// # Errors
    /// Fails if the connection ends, or if the server refuses a check.
    pub async fn hold(mut self, mut over: watch::Receiver<()>) -> Result<()> {
        self.hold_until(over.changed()).await
    }

    /// Acts as an idle client until `end` is ready.
    ///
    /// # Errors
    /// The same as for [`Client::hold`].
    pub async fn hold_until(&mut self, end: impl Future) -> Result<()> {
        let (health, mut end) = (health_request(), std::pin::pin!(end));
        let mut quiet = tokio::time::interval(HEALTH_EVERY);
        quiet.reset();
        loop {
            tokio::select! {
                _ = &mut end => return Ok(()),
                event = self.next() => match event? {
                    Event::Push(message) => {
                        if let Some(ack) = push_ack(&message) {
                            self.answer(&ack);
                        }
                    }
                    Event::Answered { ok, .. } => ensure!(ok, "a health check was refused"),
                },
                _ = quiet.tick() => {
                    self.ask(&health)?;
                }
            }
        }
    }

    /// Queues an answer to a message of the server.
    pub fn answer(&mut self, message: &[u8]) {
        self.window -= message.len() as i64;
        self.put_frame(kind::DATA, 0, self.stream, message);
    }

    /// Sends a request and waits for its successful answer. Messages of the server are dropped meanwhile.
    ///
    /// # Errors
    /// Fails if there is no answer, or a refusal.
    pub async fn call(&mut self, message: &[u8]) -> Result<()> {
        let ok = tokio::time::timeout(ANSWER_WITHIN, self.exchange(message)).await??;
        ensure!(ok, "refused");
        Ok(())
    }

    /// Sends a request and returns whether its answer is successful, however long it takes. Messages of the server are dropped
    /// meanwhile.
    ///
    /// # Errors
    /// Fails if the connection or the stream ends.
    pub async fn exchange(&mut self, message: &[u8]) -> Result<bool> {
        let asked = self.ask(message)?;
        loop {
            if let Event::Answered { request, ok } = self.next().await?
                && request == asked
            {
                return Ok(ok);
            }
        }
    }

    /// Sends what is queued, and waits for the next event. Nothing is lost if the caller stops waiting.
    ///
    /// # Errors
    /// Fails if the connection or the stream ends.
    pub async fn next(&mut self) -> Result<Event> {
        loop {
            while let Some(event) = self.read_frame()? {
                if let Some(event) = event {
                    return Ok(event);
                }
            }
            self.flush().await?;
            self.received.reserve(READ_BYTES);
            let read = self.socket.read_buf(&mut self.received).await?;
            ensure!(read > 0, "the server closed the connection");
        }
    }

    /// Sends what is queued.
    ///
    /// # Errors
    /// Fails if the connection ends.
    pub async fn flush(&mut self) -> Result<()> {
        while self.sending.has_remaining() {
            let sent = self.socket.write(&self.sending).await?;
            self.sending.advance(sent);
        }
        Ok(())
    }

    /// Reads the next frame, if it is complete.
    fn read_frame(&mut self) -> Result<Option<Option<Event>>> {
        if let Some(message) = self.whole_message() {
            return Ok(Some(Some(Event::Push(message))));
        }
        if self.received.len() < FRAME_HEAD_BYTES {
            return Ok(None);
        }
        let mut head = &self.received[..FRAME_HEAD_BYTES];
        let length = head.get_uint(3) as usize;
        let (kind, flags, stream) = (head.get_u8(), head.get_u8(), head.get_u32());
        if self.received.len() < FRAME_HEAD_BYTES + length {
            return Ok(None);
        }
        self.received.advance(FRAME_HEAD_BYTES);
        let body = self.received.split_to(length);
        let ended = flags & END_STREAM != 0;
        match kind {
            kind::DATA => {
                self.give_back(stream, length as u32);
                if stream == self.stream {
                    self.told.extend_from_slice(&body);
                    return Ok(Some(self.whole_message().map(Event::Push)));
                }
                if let Some(answer) = self.last_answer.as_mut().filter(|_| stream + 2 == self.next) {
                    answer.extend_from_slice(&body);
                }
                if find(&body, self.success).is_some() {
                    self.good.push(stream);
                }
            }
            kind::HEADERS if ended && stream == self.stream => bail!("the stream has ended"),
            kind::HEADERS => {}
            kind::SETTINGS if flags & ACK == 0 => self.put_frame(kind::SETTINGS, ACK, 0, &[]),
            kind::PING if flags & ACK == 0 => self.put_frame(kind::PING, ACK, 0, &body),
            kind::WINDOW_UPDATE if stream == 0 => self.window += i64::from((&body[..]).get_u32()),
            kind::RESET => bail!("a call was broken off"),
            kind::GO_AWAY => bail!("the server ends this connection"),
            _ => {}
        }
        if ended && matches!(kind, kind::DATA | kind::HEADERS) {
            let good = self.good.iter().position(|good| *good == stream);
            let ok = good.map(|place| self.good.swap_remove(place)).is_some();
            return Ok(Some(Some(Event::Answered { request: stream, ok })));
        }
        Ok(Some(None))
    }

    fn whole_message(&mut self) -> Option<Bytes> {
        let length = self.told.get(1..MESSAGE_HEAD_BYTES)?.get_u32() as usize;
        if self.told.len() < MESSAGE_HEAD_BYTES + length {
            return None;
        }
        self.told.advance(MESSAGE_HEAD_BYTES);
        Some(self.told.split_to(length).freeze())
    }

    fn give_back(&mut self, stream: u32, bytes: u32) {
        self.taken += bytes;
        if self.taken > WINDOW_BYTES / 2 {
            self.put_frame(kind::WINDOW_UPDATE, 0, 0, &self.taken.to_be_bytes());
            self.taken = 0;
        }
        if stream == self.stream {
            self.stream_taken += bytes;
            if self.stream_taken > WINDOW_BYTES / 2 {
                self.put_frame(kind::WINDOW_UPDATE, 0, stream, &self.stream_taken.to_be_bytes());
                self.stream_taken = 0;
            }
        }
    }

    fn put_frame(&mut self, kind: u8, flags: u8, stream: u32, body: &[u8]) {
        self.sending.reserve(FRAME_HEAD_BYTES + body.len());
        self.sending.put_uint(body.len() as u64, 3);
        self.sending.put_u8(kind);
        self.sending.put_u8(flags);
        self.sending.put_u32(stream);
        self.sending.extend_from_slice(body);
    }
}

/// Method and scheme are in HTTP/2's own table. [`first_headers`] has put path, authority, content type, te and user agent into
/// that of the connection. The last one has the lowest number, 62.
const KNOWN_HEADERS: [u8; 7] = [0x83, 0x86, 0xc2, 0xc1, 0xc0, 0xbf, 0xbe];

fn first_headers(path: &str) -> Vec<u8> {
    let mut headers = vec![0x83, 0x86];
    put_text(&mut headers, Some(0x44), path);
    put_text(&mut headers, Some(0x41), "127.0.0.1");
    put_text(&mut headers, Some(0x5f), "application/grpc");
    headers.push(0x40);
    put_text(&mut headers, None, "te");
    put_text(&mut headers, None, "trailers");
    put_text(&mut headers, Some(0x7a), "grpc-java-netty/1.66.0");
    headers
}

/// Writes a text shorter than 127 bytes, after the number of its name.
fn put_text(headers: &mut Vec<u8>, name: Option<u8>, text: &str) {
    headers.extend(name);
    headers.push(text.len() as u8);
    headers.extend_from_slice(text.as_bytes());
}

/// Returns the position of `what`.
pub fn find(bytes: &[u8], what: &[u8]) -> Option<usize> {
    memchr::memmem::find(bytes, what)
}

/// Returns the text of the first member with this name in the JSON of a message.
pub fn text_of<'a>(message: &'a [u8], member: &str) -> Option<&'a str> {
    let begin = format!("\"{member}\":\"");
    let rest = &message[find(message, begin.as_bytes())? + begin.len()..];
    let end = rest.iter().position(|byte| *byte == b'"')?;
    std::str::from_utf8(&rest[..end]).ok()
}

/// Returns the acknowledgement of a push.
pub fn push_ack(message: &[u8]) -> Option<Bytes> {
    let id = text_of(message, "requestId")?;
    let json = format!(r#"{{"resultCode":200,"errorCode":0,"success":true,"requestId":"{id}"}}"#);
    Some(encode_as(None, "NotifySubscriberResponse", json))
}

/// `InstanceRequest`, as Java sends it. The instance has no service name, because r-nacos would use it as that of the service.
pub fn register_request(service: &str, ip: &str, port: u16, metadata: &serde_json::Value) -> Bytes {
    instance_request("registerInstance", service, ip, port, 1, metadata)
}

/// The weight that stands for the change with the number 0. r-nacos ignores a change to the weight 1.
const FIRST_WEIGHT: u64 = 2;
/// The numbers of changes start again at 0 after this many, because Nacos allows weights only up to 10,000.
pub const CHANGE_NUMBERS: u64 = 10_000 - FIRST_WEIGHT;

/// The `InstanceRequest` that changes the only instance of a service. The weight carries the number of the change, because r-nacos 0.8.8
/// keeps the first metadata of an instance.
pub fn change_request(service: &str, number: u64) -> Bytes {
    instance_request(
        "registerInstance",
        service,
        "127.9.8.7",
        80,
        FIRST_WEIGHT + number % CHANGE_NUMBERS,
        &json!({}),
    )
}

/// Returns the number of the [`change_request`] that a push contains, modulo [`CHANGE_NUMBERS`].
pub fn change_of(message: &[u8]) -> Option<u64> {
    let begin = br#""weight":"#;
    let digits = message[find(message, begin)? + begin.len()..]
        .split(|byte| !byte.is_ascii_digit())
        .next()?;
    std::str::from_utf8(digits)
        .ok()?
        .parse::<u64>()
        .ok()?
        .checked_sub(FIRST_WEIGHT)
}

/// The `InstanceRequest` that removes an instance.
pub fn deregister_request(service: &str, ip: &str, port: u16) -> Bytes {
    instance_request("deregisterInstance", service, ip, port, 1, &json!({}))
}

fn instance_request(act: &str, service: &str, ip: &str, port: u16, weight: u64, metadata: &serde_json::Value) -> Bytes {
    encode(
        "InstanceRequest",
        json!({
            "headers": {}, "namespace": "public", "serviceName": service, "groupName": "DEFAULT_GROUP",
            "type": act, "module": "naming",
            "instance": {"ip": ip, "port": port, "weight": weight as f64, "healthy": true, "enabled": true, "ephemeral": true,
                "clusterName": "DEFAULT", "metadata": metadata,
                "instanceHeartBeatInterval": 5000, "instanceHeartBeatTimeOut": 15000, "ipDeleteTimeout": 30000},
        })
        .to_string(),
    )
}

/// `SubscribeServiceRequest`.
pub fn subscribe_request(service: &str) -> Bytes {
    encode(
        "SubscribeServiceRequest",
        json!({"headers": {}, "namespace": "public", "serviceName": service, "groupName": "DEFAULT_GROUP",
            "subscribe": true, "clusters": "", "module": "naming"})
        .to_string(),
    )
}

/// `HealthCheckRequest`, which idle SDKs send every five seconds.
pub fn health_request() -> Bytes {
    encode(
        "HealthCheckRequest",
        json!({"headers": {}, "module": "internal"}).to_string(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_a_change_is_read_from_its_weight() {
        assert_eq!(
            [0, 41, 9_997, 9_998].map(|number| change_of(&change_request("a", number))),
            [Some(0), Some(41), Some(9_997), Some(0)]
        );
        assert_eq!(change_of(br#"{"hosts":[{"weight":1.0}]}"#), None);
    }

    #[test]
    fn members_are_found_in_a_message() {
        let message = br#"...{"headers":{},"requestId":"17","serviceInfo":{"hosts":[{"metadata":{"n":"4"}}]}}"#;
        assert_eq!(text_of(message, "requestId"), Some("17"));
        assert_eq!(text_of(message, "n"), Some("4"));
        assert_eq!(text_of(message, "m"), None);
    }
}
