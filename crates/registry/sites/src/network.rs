//! How a node reaches other sites. The simulation replaces it.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use muster_certificates::explain;
use muster_outbound::{Client, basic_authorization};

/// The path of the feed, after the context path.
pub const FEED_PATH: &str = "/v3/admin/muster/feed";

/// The status of an answer, and the pieces of its body.
pub type Response = (u16, BoxStream<'static, Result<Bytes, String>>);

/// The way to other sites.
pub trait Network: Send + Sync {
    /// Sends a request to the feed of a node. `login` is `user:password`. The caller limits time and size.
    fn post<'a>(
        &'a self,
        server: &'a str,
        login: Option<&'a str>,
        request: &'a str,
    ) -> BoxFuture<'a, Result<Response, String>>;
}

impl Network for Client {
    fn post<'a>(
        &'a self,
        server: &'a str,
        login: Option<&'a str>,
        request: &'a str,
    ) -> BoxFuture<'a, Result<Response, String>> {
        Box::pin(async move {
            let form = form_urlencoded::Serializer::new(String::new())
                .append_pair("request", request)
                .finish();
            let mut head =
                Request::post(format!("{server}{FEED_PATH}")).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
            if let Some(login) = login {
                head = head.header(AUTHORIZATION, basic_authorization(login));
            }
            let request = head.body(Full::from(form)).map_err(|error| error.to_string())?;
            let (head, body) = self
                .request(request)
                .await
                .map_err(|error| explain(&error))?
                .into_parts();
            Ok((
                head.status.as_u16(),
                body.into_data_stream().map_err(|error| explain(&error)).boxed(),
            ))
        })
    }
}
