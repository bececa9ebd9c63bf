//! Answers calls. Each has any number of messages and one answer: on the wire, a unary call is a stream of one message.

use super::sender;
use crate::collector::Collector;
use crate::formats::{BODY_BYTES_MAX, Compression, Error, ExportResponse, Format, SpanPayload};
use crate::metrics::IGNORED_MESSAGES;
use bytes::{Buf, BufMut, Bytes};
use futures_util::StreamExt;
use http_body_util::{BodyStream, StreamBody};
use hyper::body::Incoming;
use hyper::{HeaderMap, Request, Response};
use muster_auth::LastToken;
use muster_http::HttpHandle;
use muster_net::limiter::OpenConnection;
use muster_net::request_rate::RequestRate;
use muster_runtime::{Permit, Quota};
use parking_lot::Mutex;
use prost::Message;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tonic::codec::{Codec, CompressionEncoding, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::server::Grpc;
use tonic::{Code, Status, Streaming};

/// The memory for the messages of all calls. With the default share, one source can send the longest one.
const MESSAGE_BYTES_MAX: usize = 3 * BODY_BYTES_MAX;
/// A call that holds more than [`IDLE_BYTES_MAX`] of it must complete a message in this time. Others can stay open.
const MESSAGE_WAIT: Duration = Duration::from_secs(30);
const IDLE_BYTES_MAX: usize = 64 * 1_024;

/// SkyWalking's services for what muster does not keep. Agents log errors if their calls fail, so these get an empty list of commands.
const IGNORED: [&str; 12] = [
    "AsyncProfilerTask",
    "CLRMetricReportService",
    "ConfigurationDiscoveryService",
    "EventService",
    "GolangMetricReportService",
    "JVMMetricReportService",
    "LogReportService",
    "ManagementService",
    "MeterReportService",
    "PprofTask",
    "ProfileTask",
    "SpanAttachedEventReportService",
];

/// What all calls share.
pub(super) struct Shared {
    collector: Arc<Collector>,
    pub(super) http: HttpHandle,
    message_bytes: Arc<Quota>,
    rate: RequestRate,
}

impl Shared {
    pub(super) fn new(collector: Arc<Collector>, http: HttpHandle) -> Arc<Self> {
        let (share, clock) = (&http.state().config.source_share, http.state().clock.clone());
        Arc::new(Self {
            collector,
            message_bytes: Quota::new(MESSAGE_BYTES_MAX, share),
            rate: RequestRate::new(share, clock),
            http,
        })
    }
}

/// The connection of a client.
pub(super) struct Client {
    shared: Arc<Shared>,
    source: IpAddr,
    pub(super) open: OpenConnection,
    last_token: LastToken,
}

/// The memory of one call. tonic keeps its buffers until the call ends, so the longest message counts.
struct CallMemory {
    permit: Permit,
    held: usize,
    /// The bytes since the last complete message.
    arrived: usize,
}

impl CallMemory {
    fn hold(&mut self, bytes: usize) -> Result<(), Status> {
        let grown = self.permit.grow(bytes.saturating_sub(self.held));
        grown.map_err(|_| Status::unavailable("this node has no memory for more spans"))?;
        self.held = self.held.max(bytes);
        Ok(())
    }

    fn receive(&mut self, bytes: usize) -> Result<(), Status> {
        self.arrived += bytes;
        self.hold(self.arrived)
    }

    /// Counts a message after its decompression.
    fn complete(&mut self, bytes: usize) -> Result<(), Status> {
        self.arrived = 0;
        self.hold(bytes)
    }
}

/// The format of the messages of a method. `None` if they are ignored.
fn format(path: &str) -> Result<Option<Format>, Status> {
    let (service, method) = path.trim_start_matches('/').split_once('/').unwrap_or_default();
    // Older agents name no package.
    let packages = ["skywalking.v3.", "skywalking.v10."];
    let name = packages.iter().find_map(|package| service.strip_prefix(package));
    match (name.unwrap_or(service), method) {
        ("opentelemetry.proto.collector.trace.v1.TraceService", "Export") => Ok(Some(Format::OpenTelemetry)),
        (
            "opentelemetry.proto.collector.metrics.v1.MetricsService"
            | "opentelemetry.proto.collector.logs.v1.LogsService",
            "Export",
        ) => Ok(None),
        ("TraceSegmentReportService", "collect") => Ok(Some(Format::Segment)),
        ("TraceSegmentReportService", "collectInSync") => Ok(Some(Format::Segments)),
        (name, _) if IGNORED.contains(&name) => Ok(None),
        _ => Err(Status::unimplemented(
            "this port takes only traces, from OpenTelemetry and SkyWalking",
        )),
    }
}

pub(super) async fn respond(client: Arc<Client>, request: Request<Incoming>) -> Response<tonic::body::Body> {
    let format = match client.admit(request.uri().path(), request.headers()).await {
        Ok(format) => format,
        Err(status) => return status.into_http(),
    };
    let room = Arc::new(Mutex::new(CallMemory {
        permit: client.shared.message_bytes.permit(client.source),
        held: 0,
        arrived: 0,
    }));
    let counted = room.clone();
    let frames = |body| {
        BodyStream::<Incoming>::new(body).map(move |frame| {
            let frame = frame.map_err(|error| Status::aborted(error.to_string()))?;
            counted.lock().receive(frame.data_ref().map_or(0, Bytes::len))?;
            Ok::<_, Status>(frame)
        })
    };
    let request = request.map(|body| StreamBody::new(frames(body)));
    let receiving = tower::service_fn(move |request: tonic::Request<Streaming<Bytes>>| {
        let (client, room, (metadata, _, messages)) = (client.clone(), room.clone(), request.into_parts());
        async move {
            let answer = client.receive(format, &metadata.into_headers(), messages, &room).await;
            answer.map(tonic::Response::new)
        }
    });
    let mut grpc = Grpc::new(RawCodec)
        .accept_compressed(CompressionEncoding::Gzip)
        .max_decoding_message_size(BODY_BYTES_MAX);
    grpc.client_streaming(receiving, request).await
}

impl Client {
    pub(super) fn new(shared: Arc<Shared>, source: IpAddr, open: OpenConnection) -> Arc<Self> {
        Arc::new(Self {
            shared,
            source,
            open,
            last_token: LastToken::default(),
        })
    }

    async fn check(&self, headers: &HeaderMap) -> Result<(), Status> {
        sender::check(&self.shared.http.stage(), headers, self.source, &self.last_token).await
    }

    /// Checks a call before any of its messages is read.
    async fn admit(&self, path: &str, headers: &HeaderMap) -> Result<Option<Format>, Status> {
        if !self.shared.rate.allows(self.source) {
            return Err(Status::unavailable("your address sends too many requests in a second"));
        }
        let placed = self.open.placed().await;
        placed.map_err(|_| Status::unavailable("this node has reached its limit of connections"))?;
        self.check(headers).await?;
        format(path)
    }

    /// Stores the spans of all messages, and returns the answer.
    async fn receive(
        &self,
        format: Option<Format>,
        headers: &HeaderMap,
        mut messages: Streaming<Bytes>,
        room: &Mutex<CallMemory>,
    ) -> Result<Vec<u8>, Status> {
        let mut rejected = 0;
        loop {
            // A connection that is in use is not replaced.
            self.open.node_waits();
            let Ok(next) = tokio::time::timeout(MESSAGE_WAIT, messages.message()).await else {
                if room.lock().held > IDLE_BYTES_MAX {
                    return Err(Status::deadline_exceeded("the next message takes too long"));
                }
                continue;
            };
            let Some(bytes) = next.map_err(not_to_repeat)? else {
                break;
            };
            room.lock().complete(bytes.len())?;
            let Some(format) = format else {
                IGNORED_MESSAGES.inc();
                continue;
            };
            // A stream can outlive its login.
            self.check(headers).await?;
            rejected += self.store(format, bytes).await?;
        }
        Ok(match format {
            Some(Format::OpenTelemetry) => ExportResponse::rejecting(rejected).encode_to_vec(),
            _ => Vec::new(),
        })
    }

    async fn store(&self, format: Format, bytes: Bytes) -> Result<usize, Status> {
        let sent = SpanPayload {
            bytes,
            compression: Compression::None,
            format,
            is_protobuf: true,
        };
        let now = self.shared.http.state().clock.now();
        let received = self.shared.collector.receive(self.source, sent, now).await;
        let received = received.map_err(|busy| Status::unavailable(busy.to_string()))?;
        received.map_err(|error| match error {
            Error::TooLong | Error::TooManyFields => Status::resource_exhausted(error.to_string()),
            Error::Compression | Error::NoSpans(_) => Status::invalid_argument(error.to_string()),
        })
    }
}

/// tonic refuses a message that is too long with a code after which exporters send it again.
fn not_to_repeat(status: Status) -> Status {
    match status.code() {
        Code::OutOfRange => Status::resource_exhausted(status.message()),
        _ => status,
    }
}

/// Leaves messages as bytes. The worker decodes them, after it has counted their fields.
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for RawCodec {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, item: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&item);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
