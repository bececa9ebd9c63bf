//! A client with one connection.

use super::frames::{Frames, encode};
use crate::v1::Listed;
use crate::wait::{Waiting, answer_within};
use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use h2::client::SendRequest;
use h2::{RecvStream, SendStream};
use http::Request;
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// How long SDKs wait for an answer. A busy machine has more time.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// How much a server may send before it is read: enough for a long list.
const WINDOW_BYTES: u32 = 4 << 20;

/// A message that the server has sent by itself.
#[derive(Clone, Debug)]
pub struct Heard {
    pub kind: String,
    pub json: Value,
    pub received: Instant,
}

/// The connection of a client. It answers the server's checks and pushes by itself, unless it is [mute](GrpcClient::set_mute). When
/// this value is dropped, the connection ends without a message, as if the client was killed.
pub struct GrpcClient {
    requests: SendRequest<Bytes>,
    authority: String,
    /// The id that the server check has returned for this connection.
    pub name: String,
    heard: mpsc::UnboundedReceiver<Heard>,
    mute: Arc<AtomicBool>,
    frozen: watch::Sender<bool>,
    _tasks: JoinSet<()>,
}

/// The setup of a naming client, as Java 3.x sends it.
pub fn naming_setup() -> Value {
    json!({
        "headers": {},
        "clientVersion": "Nacos-Java-Client:v3.0.0",
        "labels": {"source": "sdk", "module": "naming", "AppName": "testkit"},
        "abilityTable": {"fuzzyWatch": true, "lock": true, "mcp": true},
        "module": "internal",
    })
}

/// Returns the list in an answer or a push.
///
/// # Errors
/// Fails if it contains none.
pub fn list_of(json: &Value) -> anyhow::Result<Listed> {
    Listed::parse(&json["serviceInfo"])
}

impl GrpcClient {
    /// Connects as Java does: server check, stream, setup, its acknowledgement.
    ///
    /// # Errors
    /// Fails if the server does not accept the connection.
    pub async fn connect(address: &str) -> anyhow::Result<Self> {
        Self::connect_with(address, &naming_setup()).await
    }

    /// As [`GrpcClient::connect`], with another setup.
    ///
    /// # Errors
    /// Fails if the server does not accept the connection.
    pub async fn connect_with(address: &str, setup: &Value) -> anyhow::Result<Self> {
        Self::open(address).await?.greeted(setup).await
    }

    /// As [`GrpcClient::connect`], from an address of this machine.
    ///
    /// # Errors
    /// Fails if the server does not accept the connection, or if the address does not belong to this machine.
    pub async fn connect_from(source: Ipv4Addr, address: &str) -> anyhow::Result<Self> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((source, 0).into())?;
        let tcp = socket.connect(address.parse()?).await?;
        Self::open_over(tcp, address).await?.greeted(&naming_setup()).await
    }

    async fn greeted(self, setup: &Value) -> anyhow::Result<Self> {
        let mut client = self;
        let (kind, check) = client
            .call("ServerCheckRequest", &json!({"headers": {}, "module": "internal"}))
            .await?;
        ensure!(kind == "ServerCheckResponse", "{kind}: {check}");
        client.name = check["connectionId"].as_str().context("no connectionId")?.to_owned();
        client.set_up(setup).await?;
        if !setup["abilityTable"].is_null() {
            client
                .until(ANSWER_WITHIN, |heard| heard.kind == "SetupAckRequest")
                .await?;
        }
        Ok(client)
    }

    /// Opens an HTTP/2 connection without any stream.
    ///
    /// # Errors
    /// Fails if the server does not accept it.
    pub async fn open(address: &str) -> anyhow::Result<Self> {
        let tcp = TcpStream::connect(address)
            .await
            .with_context(|| format!("connect to {address}"))?;
        Self::open_over(tcp, address).await
    }

    async fn open_over(tcp: TcpStream, address: &str) -> anyhow::Result<Self> {
        tcp.set_nodelay(true)?;
        // Resets the connection when it is dropped. A killed process does not say goodbye, either.
        tcp.set_zero_linger()?;
        let (requests, connection) = h2::client::Builder::new()
            .initial_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .handshake(tcp)
            .await?;
        let (frozen, mut freezes) = watch::channel(false);
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let mut connection = pin!(connection);
            tokio::select! {
                _ = connection.as_mut() => {}
                _ = freezes.changed() => {}
            }
            // While this is not polled, the connection stays open, but nothing is sent or received.
            std::future::pending::<()>().await;
        });
        Ok(Self {
            requests,
            authority: address.to_owned(),
            name: String::new(),
            heard: mpsc::unbounded_channel().1,
            mute: Arc::default(),
            frozen,
            _tasks: tasks,
        })
    }

    fn request(&self, path: &str) -> anyhow::Result<Request<()>> {
        Ok(Request::post(format!("http://{}{path}", self.authority))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?)
    }

    /// Opens the stream and sends the setup. Does not wait for its acknowledgement.
    ///
    /// # Errors
    /// Fails if the connection has ended.
    pub async fn set_up(&mut self, setup: &Value) -> anyhow::Result<()> {
        let mut requests = self.requests.clone().ready().await?;
        let (response, mut stream) = requests.send_request(self.request("/BiRequestStream/requestBiStream")?, false)?;
        stream.send_data(encode("ConnectionSetupRequest", setup.to_string()), false)?;
        let response = answer_within(ANSWER_WITHIN, response).await;
        let response = response.context("the stream is not answered")??;
        ensure!(response.status() == 200, "the stream: {}", response.status());
        let (sender, heard) = mpsc::unbounded_channel();
        let (answers, to_answer) = mpsc::unbounded_channel();
        self._tasks
            .spawn(listen(response.into_body(), sender, answers, self.mute.clone()));
        self.heard = heard;
        self._tasks.spawn(answer(stream, to_answer));
        Ok(())
    }

    /// Sends a unary request. Returns the type and the JSON of the answer.
    ///
    /// # Errors
    /// Fails if there is no answer, or if its gRPC status is not OK.
    pub async fn call(&self, kind: &str, json: &Value) -> anyhow::Result<(String, Value)> {
        self.call_raw(encode(kind, json.to_string())).await
    }

    /// The same as [`GrpcClient::call`], with any bytes.
    ///
    /// # Errors
    /// Fails as [`GrpcClient::call`].
    pub async fn call_raw(&self, frame: Bytes) -> anyhow::Result<(String, Value)> {
        let mut requests = self.requests.clone().ready().await?;
        let (response, mut stream) = requests.send_request(self.request("/Request/request")?, false)?;
        stream.send_data(frame, true)?;
        let answer = async {
            let response = response.await?;
            if let Some(status) = response.headers().get("grpc-status") {
                bail!("grpc-status {status:?}: {:?}", response.headers().get("grpc-message"));
            }
            let mut body = response.into_body();
            let mut frames = Frames::default();
            while let Some(piece) = body.data().await {
                let piece = piece?;
                let _ = body.flow_control().release_capacity(piece.len());
                frames.push(&piece);
            }
            let trailers = body.trailers().await?.unwrap_or_default();
            let status = trailers.get("grpc-status").context("no grpc-status")?;
            ensure!(
                status == "0",
                "grpc-status {status:?}: {:?}",
                trailers.get("grpc-message")
            );
            let (kind, json) = frames.take()?.context("an answer without a payload")?;
            Ok((kind, serde_json::from_slice(&json)?))
        };
        answer_within(ANSWER_WITHIN, answer)
            .await
            .with_context(|| format!("no answer within {ANSWER_WITHIN:?}"))?
    }

    /// The same as [`GrpcClient::call`], but a refusal is an error.
    ///
    /// # Errors
    /// Fails as [`GrpcClient::call`], or if the server refuses the request.
    pub async fn ok(&self, kind: &str, json: &Value) -> anyhow::Result<Value> {
        let (answered, json) = self.call(kind, json).await?;
        ensure!(
            json["resultCode"] == 200 && json["success"] == true,
            "{kind}: {answered} {json}"
        );
        Ok(json)
    }

    /// Registers an ephemeral instance. A connection has one in each service.
    ///
    /// # Errors
    /// Fails if the server refuses it.
    pub async fn register(&self, service: &str, ip: &str, port: u16) -> anyhow::Result<()> {
        self.instance("InstanceRequest", "registerInstance", service, ip, port, true)
            .await
    }

    /// # Errors
    /// Fails if the server refuses it.
    pub async fn deregister(&self, service: &str, ip: &str, port: u16) -> anyhow::Result<()> {
        self.instance("InstanceRequest", "deregisterInstance", service, ip, port, true)
            .await
    }

    /// # Errors
    /// Fails if the server refuses it.
    pub async fn register_persistent(&self, service: &str, ip: &str, port: u16) -> anyhow::Result<()> {
        self.instance(
            "PersistentInstanceRequest",
            "registerInstance",
            service,
            ip,
            port,
            false,
        )
        .await
    }

    async fn instance(
        &self,
        kind: &str,
        what: &str,
        service: &str,
        ip: &str,
        port: u16,
        ephemeral: bool,
    ) -> anyhow::Result<()> {
        let request = json!({
            "headers": {}, "namespace": "public", "serviceName": service, "groupName": "DEFAULT_GROUP", "type": what,
            "instance": {
                "ip": ip, "port": port, "weight": 1.0, "healthy": true, "enabled": true, "ephemeral": ephemeral,
                "clusterName": "DEFAULT", "serviceName": format!("DEFAULT_GROUP@@{service}"), "metadata": {},
            },
            "module": "naming",
        });
        self.ok(kind, &request).await.map(drop)
    }

    /// Publishes these instances in the service, in place of all that the connection has published there.
    ///
    /// # Errors
    /// Fails if the server refuses them.
    pub async fn publish_batch(&self, service: &str, instances: &[(String, u16)]) -> anyhow::Result<()> {
        let instances: Vec<_> = instances
            .iter()
            .map(|(ip, port)| json!({"ip": ip, "port": port, "weight": 1.0, "healthy": true, "enabled": true, "ephemeral": true, "clusterName": "DEFAULT", "metadata": {}}))
            .collect();
        let request = json!({
            "headers": {}, "namespace": "public", "serviceName": service, "groupName": "DEFAULT_GROUP",
            "type": "batchRegisterInstance", "instances": instances, "module": "naming",
        });
        self.ok("BatchInstanceRequest", &request).await.map(drop)
    }

    /// Subscribes, and returns the present list.
    ///
    /// # Errors
    /// Fails if the server refuses it.
    pub async fn subscribe(&self, service: &str) -> anyhow::Result<Listed> {
        let request = json!({
            "headers": {}, "namespace": "public", "serviceName": service, "groupName": "DEFAULT_GROUP",
            "subscribe": true, "clusters": "", "module": "naming",
        });
        list_of(&self.ok("SubscribeServiceRequest", &request).await?)
    }

    /// # Errors
    /// Fails if the server refuses it.
    pub async fn query(&self, service: &str) -> anyhow::Result<Listed> {
        let request = json!({
            "headers": {}, "namespace": "public", "serviceName": service, "groupName": "DEFAULT_GROUP",
            "cluster": "", "healthyOnly": false, "udpPort": 0, "module": "naming",
        });
        list_of(&self.ok("ServiceQueryRequest", &request).await?)
    }

    /// Returns the next message that the server sends by itself.
    ///
    /// # Errors
    /// Fails if there is none within `deadline`, or if the stream has ended.
    pub async fn next(&mut self, deadline: Duration) -> anyhow::Result<Heard> {
        let heard = tokio::time::timeout(deadline, self.heard.recv()).await;
        heard
            .with_context(|| format!("nothing heard within {deadline:?}"))?
            .context("the stream has ended")
    }

    /// As [`GrpcClient::next`], but a busy machine has more time.
    async fn next_of(&mut self, waiting: &Waiting, deadline: Duration) -> anyhow::Result<Heard> {
        let heard = waiting.within(deadline, self.heard.recv()).await;
        heard
            .with_context(|| format!("nothing heard within {deadline:?}"))?
            .context("the stream has ended")
    }

    /// Waits for a message that `wanted` accepts.
    ///
    /// # Errors
    /// Fails after `deadline`.
    pub async fn until(&mut self, deadline: Duration, wanted: impl Fn(&Heard) -> bool) -> anyhow::Result<Heard> {
        let waiting = Waiting::start();
        loop {
            let heard = self.next_of(&waiting, deadline).await?;
            if wanted(&heard) {
                return Ok(heard);
            }
        }
    }

    /// Waits for a push that lists exactly these addresses.
    ///
    /// # Errors
    /// Fails after `deadline`, and says what was listed last.
    pub async fn until_listed(
        &mut self,
        service: &str,
        addresses: &[&str],
        deadline: Duration,
    ) -> anyhow::Result<Heard> {
        let wanted: std::collections::BTreeSet<String> = addresses.iter().map(|&it| it.to_owned()).collect();
        let waiting = Waiting::start();
        let mut last = "nothing".to_owned();
        loop {
            let heard = self
                .next_of(&waiting, deadline)
                .await
                .with_context(|| format!("{service}: wanted {wanted:?}, last heard {last}"))?;
            if heard.kind == "NotifySubscriberRequest" && heard.json["serviceInfo"]["name"] == service {
                let listed = list_of(&heard.json)?;
                if listed.all == wanted {
                    return Ok(heard);
                }
                last = format!("{:?}", listed.all);
            }
        }
    }

    /// Returns the first push within `span`, or `None` if there is none.
    pub async fn pushed_within(&mut self, span: Duration) -> Option<Heard> {
        self.until(span, |heard| heard.kind == "NotifySubscriberRequest")
            .await
            .ok()
    }

    /// A mute client answers nothing that the server asks, but its connection stays open.
    pub fn set_mute(&self, mute: bool) {
        self.mute.store(mute, Ordering::Relaxed);
    }

    /// Pauses the client: it reads and sends nothing more, also no HTTP/2 pings, and leaves the connection open.
    pub fn freeze(&self) {
        self.frozen.send_replace(true);
    }
}

async fn listen(
    mut body: RecvStream,
    heard: mpsc::UnboundedSender<Heard>,
    answers: mpsc::UnboundedSender<Bytes>,
    mute: Arc<AtomicBool>,
) {
    let mut frames = Frames::default();
    while let Some(Ok(piece)) = body.data().await {
        let _ = body.flow_control().release_capacity(piece.len());
        frames.push(&piece);
        while let Ok(Some((kind, json))) = frames.take() {
            let Ok(json) = serde_json::from_slice::<Value>(&json) else {
                return;
            };
            if !mute.load(Ordering::Relaxed)
                && kind != "SetupAckRequest"
                && let Some(answered) = kind.strip_suffix("Request")
            {
                let ack = json!({"resultCode": 200, "errorCode": 0, "success": true, "requestId": json["requestId"]});
                let _ = answers.send(encode(&format!("{answered}Response"), ack.to_string()));
            }
            let received = Instant::now();
            if heard.send(Heard { kind, json, received }).is_err() {
                return;
            }
        }
    }
}

async fn answer(mut stream: SendStream<Bytes>, mut answers: mpsc::UnboundedReceiver<Bytes>) {
    while let Some(frame) = answers.recv().await {
        if stream.send_data(frame, false).is_err() {
            return;
        }
    }
    // The task that listens has ended. The stream stays open, so that the client decides when the connection ends.
    std::future::pending::<()>().await;
}
