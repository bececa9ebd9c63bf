//! [`Rpc`] declares a call between members with the types of its messages.

use crate::{Error, HandlerError, Route, Transport};
use bytes::Bytes;
use muster_model::MemberId;
use prost::Message;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

/// A route with the formats of its request and its response. Declare it as a constant that the caller and the handler share.
///
/// [`Rpc::new`] uses protobuf for both. Set the fields for other formats, and for limits and checks of received messages.
pub struct Rpc<Request, Response> {
    pub route: Route,
    pub encode_request: fn(&Request) -> Bytes,
    pub decode_request: fn(Bytes) -> Result<Request, String>,
    pub encode_response: fn(&Response) -> Result<Bytes, String>,
    /// Also gets the request, so that it can check that the response fits it.
    pub decode_response: fn(Bytes, &Request) -> Result<Response, String>,
}

/// Why [`Rpc::call`] failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RpcError {
    #[error(transparent)]
    Transport(#[from] Error),
    #[error("{0}")]
    InvalidResponse(String),
}

impl<Request: Message + Default, Response: Message + Default> Rpc<Request, Response> {
    /// A call whose request and response are protobuf messages.
    pub const fn new(route: Route) -> Self {
        Self::with_response_format(route, |response| Ok(encode(response)), |body, _| decode(body))
    }
}

impl<Request: Message + Default, Response> Rpc<Request, Response> {
    /// A call whose request is a protobuf message, and whose response has a format of its own.
    pub const fn with_response_format(
        route: Route,
        encode_response: fn(&Response) -> Result<Bytes, String>,
        decode_response: fn(Bytes, &Request) -> Result<Response, String>,
    ) -> Self {
        Self {
            route,
            encode_request: encode,
            decode_request: decode,
            encode_response,
            decode_response,
        }
    }
}

impl<Request: 'static, Response: 'static> Rpc<Request, Response> {
    /// Calls member `to`, and gives up after `within`.
    ///
    /// # Errors
    /// [`RpcError`].
    pub async fn call(
        &self,
        transport: &dyn Transport,
        to: MemberId,
        request: &Request,
        within: Duration,
    ) -> Result<Response, RpcError> {
        let body = (self.encode_request)(request);
        let body = transport.call(to, self.route, body, within).await?;
        (self.decode_response)(body, request).map_err(RpcError::InvalidResponse)
    }

    /// Registers the handler, which gets the caller and its request. A request that is not valid fails without reaching it.
    pub fn serve<F>(&self, transport: &dyn Transport, handler: impl Fn(MemberId, Request) -> F + Send + Sync + 'static)
    where
        F: Future<Output = Result<Response, HandlerError>> + Send + 'static,
    {
        let (decode, encode) = (self.decode_request, self.encode_response);
        let handler = move |from: MemberId, body: Bytes| {
            let response = decode(body).map(|request| handler(from, request));
            async move {
                let response = response.map_err(HandlerError::Failed)?.await?;
                encode(&response).map_err(HandlerError::Failed)
            }
        };
        transport.serve(self.route, Arc::new(handler));
    }
}

fn encode<T: Message>(message: &T) -> Bytes {
    message.encode_to_vec().into()
}

fn decode<T: Message + Default>(body: Bytes) -> Result<T, String> {
    T::decode(body).map_err(|error| error.to_string())
}
