//! A client's stream. The client sends its setup first, then responses to pushes and requests of the server.

use crate::connection::{AckTarget, Connection};
use crate::frame::{self, Code, Message, Status};
use crate::message_reader::{MessageReader, ReadError};
use crate::outbox::Outbox;
use crate::registry::ConnectionRegistry;
use muster_sessions::{EndReason, Setup, SetupOutcome, StreamId};
use muster_wire::grpc::{Ack, ConnectionSetup, Payload};
use prost::Message as _;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;

/// The longest message on a stream. Setups and acks have a few hundred bytes.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 * 1_024;

/// Messages read before the other calls of the connection get their turn.
const MESSAGES_PER_TURN: u32 = 32;

/// Time from a refused setup to the end of the connection, so that the status reaches the client.
const REFUSED_WITHIN: Duration = Duration::from_secs(1);

/// The sending half of a stream. Dropping it ends the stream.
pub(crate) struct StreamSender {
    registry: Arc<ConnectionRegistry>,
    connection: Arc<Connection>,
    id: StreamId,
    outbox: Arc<Outbox>,
}

impl StreamSender {
    pub(crate) fn poll_next(&self, context: &mut Context<'_>) -> Poll<Result<Message, Status>> {
        let now = self.registry.clock.now();
        let taken = self.outbox.poll_take(context, now);
        if let Poll::Ready(Ok(_)) = taken {
            self.registry.fan_out.note_push(now);
            self.connection.has_pushed.store(true, Ordering::Relaxed);
        }
        taken.map(|taken| taken.map(frame::prefixed))
    }
}

impl Drop for StreamSender {
    fn drop(&mut self) {
        self.outbox.end(Status::OK);
        self.registry.stream_ended(&self.connection, self.id);
    }
}

/// The receiving half of a stream.
pub(crate) struct StreamReceiver {
    registry: Arc<ConnectionRegistry>,
    connection: Arc<Connection>,
    id: StreamId,
    outbox: Arc<Outbox>,
    reader: MessageReader,
}

/// Opens a stream.
///
/// # Errors
/// The connection is ending or has too many streams.
pub(crate) fn open(
    registry: &Arc<ConnectionRegistry>,
    connection: &Arc<Connection>,
    body: hyper::body::Incoming,
) -> Result<(StreamSender, StreamReceiver), Status> {
    let (id, outbox) = connection.open_stream()?;
    let sender = StreamSender {
        registry: registry.clone(),
        connection: connection.clone(),
        id,
        outbox: outbox.clone(),
    };
    let receiver = StreamReceiver {
        registry: registry.clone(),
        connection: connection.clone(),
        id,
        outbox,
        reader: MessageReader::new(body, MESSAGE_BYTES_MAX, connection.limits.message_budget.clone()),
    };
    Ok((sender, receiver))
}

impl StreamReceiver {
    /// Handles the client's messages until either side ends the stream.
    pub(crate) async fn run(mut self) {
        let mut is_set_up = false;
        let mut read = 0_u32;
        let status = loop {
            let next = poll_fn(|context| {
                if self.outbox.poll_ended(context) {
                    return Poll::Ready(None);
                }
                self.reader.poll_next(context)
            });
            let payload = match next.await {
                // The client has closed its half. A client that continues opens another stream.
                None => break Status::OK,
                Some(Err(ReadError::Truncated)) => break Status::new(Code::Unavailable, "the stream was interrupted"),
                Some(Err(error)) => break error.status(),
                Some(Ok(message)) => Payload::decode(message),
            };
            self.reader.release();
            let Ok(payload) = payload else {
                break Status::new(Code::InvalidArgument, "the message is not a Payload");
            };
            if is_set_up {
                self.handle_response(&payload);
            } else if let Err(status) = self.set_up(&payload) {
                break status;
            }
            is_set_up = true;
            read = read.wrapping_add(1);
            if read.is_multiple_of(MESSAGES_PER_TURN) {
                tokio::task::yield_now().await;
            }
        };
        self.outbox.end(status);
    }

    fn set_up(&self, payload: &Payload) -> Result<(), Status> {
        let (name, json) = frame::parts(payload);
        if name != "ConnectionSetupRequest" {
            return Err(Status::new(
                Code::InvalidArgument,
                "the first message is not a ConnectionSetupRequest",
            ));
        }
        let request = ConnectionSetup::decode(json)
            .map_err(|_| Status::new(Code::InvalidArgument, "the ConnectionSetupRequest cannot be read"))?;
        if self.registry.ready_backend().is_none() {
            // The connection is closed too, as in Nacos, so that the client connects to its next server.
            self.outbox
                .end(Status::new(Code::Unavailable, "the server is starting or stopping"));
            self.connection.close(EndReason::Refused, REFUSED_WITHIN);
            return Ok(());
        }
        let client_ip = payload.metadata.as_ref().map_or("", |metadata| &metadata.client_ip);
        let setup = Setup::new(request, client_ip);
        match self.registry.set_up(&self.connection, self.id, setup) {
            SetupOutcome::Registered | SetupOutcome::NoNaming | SetupOutcome::Already => Ok(()),
            SetupOutcome::NoStream => Err(Status::new(Code::Unavailable, "the stream has ended")),
        }
    }

    /// Handles a message after the setup. Further setups are ignored, as in Nacos, and so are unreadable responses: the push
    /// then counts as not acknowledged.
    fn handle_response(&self, payload: &Payload) {
        let (name, json) = frame::parts(payload);
        if !name.ends_with("Response") {
            return;
        }
        let (Ok(ack), Some(backend)) = (Ack::decode(json), self.registry.backend()) else {
            return;
        };
        self.connection.active(&backend.naming);
        match self.connection.acked(&ack) {
            AckTarget::Push(token) => backend.push.acked_by(token, self.connection.id),
            AckTarget::Refused(token) => backend.push.refused_by(token, self.connection.id),
            AckTarget::Other => {}
        }
    }
}
