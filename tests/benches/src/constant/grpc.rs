//! A gRPC server made of tonic that returns constant responses.

use anyhow::Result;
use bytes::Bytes;
use muster_wire::grpc::{Any, Metadata, Payload};
use std::convert::Infallible;
use std::future::ready;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;

/// Serves until the process is ended.
pub(super) async fn serve(listen: SocketAddr) -> Result<()> {
    let service = tower::service_fn(|request: http::Request<Body>| async {
        let mut grpc = Grpc::new(ProstCodec::default());
        Ok::<_, Infallible>(match request.uri().path() {
            "/Request/request" => grpc.unary(Unary, request).await,
            _ => grpc.streaming(Stream, request).await,
        })
    });
    tonic::transport::Server::builder()
        .tcp_nodelay(true)
        .serve(listen, service)
        .await?;
    Ok(())
}

fn constant(request: &Payload) -> Payload {
    let (kind, json): (_, &'static [u8]) = match request.metadata.as_ref().map(|metadata| metadata.r#type.as_str()) {
        Some("ServerCheckRequest") => (
            "ServerCheckResponse",
            br#"{"resultCode":200,"errorCode":0,"connectionId":"constant","supportAbilityNegotiation":true,"success":true}"#,
        ),
        _ => (
            "InstanceResponse",
            br#"{"resultCode":200,"errorCode":0,"type":"registerInstance","success":true}"#,
        ),
    };
    payload(kind, json)
}

fn payload(kind: &str, json: &'static [u8]) -> Payload {
    Payload {
        metadata: Some(Metadata {
            r#type: kind.to_owned(),
            ..Metadata::default()
        }),
        body: Some(Any {
            type_url: String::new(),
            value: Bytes::from_static(json),
        }),
    }
}

type Grpc = tonic::server::Grpc<ProstCodec<Payload, Payload>>;

struct Unary;

impl tonic::server::UnaryService<Payload> for Unary {
    type Response = Payload;
    type Future = std::future::Ready<Result<Response<Payload>, Status>>;

    fn call(&mut self, request: Request<Payload>) -> Self::Future {
        ready(Ok(Response::new(constant(request.get_ref()))))
    }
}

struct Stream;

impl tonic::server::StreamingService<Payload> for Stream {
    type Response = Payload;
    type ResponseStream = Pin<Box<dyn tonic::codegen::tokio_stream::Stream<Item = Result<Payload, Status>> + Send>>;
    type Future = std::future::Ready<Result<Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, request: Request<Streaming<Payload>>) -> Self::Future {
        let acknowledged = payload(
            "SetupAckRequest",
            br#"{"headers":{},"abilityTable":{},"module":"internal"}"#,
        );
        let stream = Held {
            acknowledged: Some(acknowledged),
            client: request.into_inner(),
        };
        ready(Ok(Response::new(Box::pin(stream))))
    }
}

/// A stream that sends the acknowledgement, and nothing more until the client closes its side.
struct Held {
    acknowledged: Option<Payload>,
    client: Streaming<Payload>,
}

impl tonic::codegen::tokio_stream::Stream for Held {
    type Item = Result<Payload, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if let Some(acknowledged) = self.acknowledged.take() {
            return Poll::Ready(Some(Ok(acknowledged)));
        }
        loop {
            match Pin::new(&mut self.client).poll_next(context) {
                Poll::Ready(Some(Ok(_))) => {}
                Poll::Ready(_) => return Poll::Ready(None),
                Poll::Pending => return Poll::Pending,
            }
        }
    }
}
