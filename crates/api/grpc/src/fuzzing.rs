//! The gRPC server without HTTP/2, for the fuzz targets.

use crate::Config;
use crate::call::Call;
use crate::connection::Connection;
use crate::frame;
use crate::message_reader::{Budget, MessageReader};
use crate::messages::RequestType;
use crate::outbox::Outbox;
use crate::registry::{ConnectionGuard, ConnectionRegistry};
use bytes::{Buf, Bytes};
use futures_util::stream;
use http_body_util::StreamBody;
use hyper::body::Frame;
use muster_naming::{Context, Naming};
use muster_runtime::{Clock, SourceShare, Tasks};
use muster_sessions::{Setup, StreamId};
use muster_wire::grpc::{Ack, ConnectionSetup};
use std::collections::HashMap;
use std::convert::Infallible;
use std::future::poll_fn;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tracing::Span;

/// Reads the messages from a body that arrives in `pieces`. At most `held_bytes_max` bytes of incomplete messages are kept.
/// The error is the text of the status if the body cannot be read to its end.
pub async fn messages(
    pieces: Vec<Bytes>,
    bytes_max: usize,
    held_bytes_max: usize,
) -> (Vec<Bytes>, Result<(), &'static str>) {
    let pieces = pieces.into_iter().map(|piece| Ok::<_, Infallible>(Frame::data(piece)));
    let budget = Arc::new(Budget::new(held_bytes_max));
    let mut reader = MessageReader::new(StreamBody::new(stream::iter(pieces)), bytes_max, budget.clone());
    let mut read = Vec::new();
    let ended = loop {
        match poll_fn(|context| reader.poll_next(context)).await {
            None => break Ok(()),
            Some(Ok(message)) => {
                read.push(message);
                reader.release();
            }
            Some(Err(error)) => break Err(error.status().message),
        }
    };
    drop(reader);
    assert_eq!(budget.reserved(), 0, "all bytes are returned to the budget");
    (read, ended)
}

/// Encodes a payload with its prefix, as the server sends it.
pub fn message(name: &str, json: Bytes) -> Bytes {
    let mut message = frame::message(name, json);
    message.copy_to_bytes(message.remaining())
}

/// A server with one registered connection.
pub struct GrpcService {
    registry: Arc<ConnectionRegistry>,
    naming: Naming,
    configs: muster_config::Store,
    guard: ConnectionGuard,
    _stream: (StreamId, Arc<Outbox>),
}

impl GrpcService {
    /// Must be called within a runtime.
    ///
    /// # Errors
    /// The setup is refused.
    pub fn open(
        naming: Naming,
        configs: muster_config::Store,
        tasks: Tasks,
        clock: Clock,
        setup: &[u8],
        client_ip: &str,
    ) -> Result<Self, String> {
        let config = Config {
            listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            connections_max: 2,
            source_share: SourceShare::default(),
            message_bytes_max: 1 << 20,
            write_timeout: Duration::from_secs(3),
            move_timeout: Duration::from_secs(10),
            tls: None,
        };
        let setup = Setup::new(
            ConnectionSetup::decode(setup).map_err(|error| error.to_string())?,
            client_ip,
        );
        let registry = Arc::new(ConnectionRegistry::new(config, clock, &tasks));
        let peer = SocketAddr::from(([10, 0, 0, 5], 51_234));
        let guard = registry.admit(peer, None).expect("there is room for two");
        let stream = guard
            .connection
            .open_stream()
            .map_err(|status| status.message.to_owned())?;
        registry.set_up(&guard.connection, stream.0, setup);
        Ok(Self {
            registry,
            naming,
            configs,
            guard,
            _stream: stream,
        })
    }

    fn connection(&self) -> &Arc<Connection> {
        &self.guard.connection
    }

    /// Returns the type and the JSON of the response, or `None` if the request has no handler.
    pub async fn call(
        &self,
        name: &str,
        headers: &HashMap<String, String>,
        json: &Bytes,
    ) -> Option<(&'static str, Bytes)> {
        let (request_type, received) = (RequestType::of(name), self.registry.clock.now());
        let call = Call {
            naming: &self.naming,
            configs: &self.configs,
            auth: None,
            connection: self.connection(),
            fuzzy_watches: &self.registry.fuzzy_watches,
            config_listeners: &self.registry.config_listeners,
            fair_queue: &self.registry.fair_queue,
            headers,
            json,
            context: Context {
                access: request_type.access,
                ..Context::unrestricted(received, received + self.registry.config.write_timeout)
            },
            received_ms: self.registry.clock.wall_ms(),
            span: &Span::none(),
        };
        let response = request_type.handle(&call).await?;
        Some((response.name, response.json))
    }

    /// Handles a response of the client on its stream.
    pub fn acked(&self, json: &[u8]) {
        if let Ok(ack) = Ack::decode(json) {
            self.connection().acked(&ack);
        }
    }
}
