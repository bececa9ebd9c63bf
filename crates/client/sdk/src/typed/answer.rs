//! Reads answers as the values that methods return.

use bytes::{Bytes, BytesMut};
use http::header::CONTENT_TYPE;
use http::{Response, StatusCode};
use muster_calls::{Body, CallError};
use serde::de::DeserializeOwned;
use std::fmt::Display;
use std::marker::PhantomData;
use std::time::Duration;

/// The longest answer that is decoded. Applications read longer ones as a stream, from `http::Response`.
const ANSWER_BYTES_MAX: usize = 16 << 20;
/// How much is read of the body of an error, and of a body that is not needed.
const SHORT_BYTES_MAX: usize = 16 << 10;
/// How long these are waited for.
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);

const JSON_OR_ANY: &str = "application/json, */*";

/// How an answer is read.
pub trait Answer {
    type Output;
    /// The header `Accept` of the request.
    const ACCEPT: &'static str = "*/*";

    fn read(answer: Response<Body>) -> impl Future<Output = Result<Self::Output, CallError>> + Send;
}

pub struct Json<T>(PhantomData<T>);

impl<T: DeserializeOwned> Answer for Json<T> {
    type Output = T;
    const ACCEPT: &'static str = "application/json";

    async fn read(answer: Response<Body>) -> Result<T, CallError> {
        serde_json::from_slice(&content(answer).await?).map_err(undecodable)
    }
}

pub struct Text;

impl Answer for Text {
    type Output = String;

    async fn read(answer: Response<Body>) -> Result<String, CallError> {
        text(content(answer).await?)
    }
}

pub struct Binary;

impl Answer for Binary {
    type Output = Bytes;

    async fn read(answer: Response<Body>) -> Result<Bytes, CallError> {
        content(answer).await
    }
}

/// Reads `Vec<u8>`: the bytes of the body, unless it is a list of numbers in JSON.
pub struct BinaryOrJson;

impl Answer for BinaryOrJson {
    type Output = Vec<u8>;
    const ACCEPT: &'static str = JSON_OR_ANY;

    async fn read(answer: Response<Body>) -> Result<Vec<u8>, CallError> {
        json_or(answer, |content| Ok(content.into())).await
    }
}

/// Reads an alias of `String`, such as an id: the text of the body, unless it is a string in JSON.
pub struct TextOrJson;

impl Answer for TextOrJson {
    type Output = String;
    const ACCEPT: &'static str = JSON_OR_ANY;

    async fn read(answer: Response<Body>) -> Result<String, CallError> {
        json_or(answer, text).await
    }
}

/// Reads a body as JSON if it has the form of `T` and the answer names no other format. Reads other bodies with `plain`.
async fn json_or<T: DeserializeOwned>(
    answer: Response<Body>,
    plain: fn(Bytes) -> Result<T, CallError>,
) -> Result<T, CallError> {
    let may_be_json = !answer.headers().contains_key(CONTENT_TYPE) || is_json(&answer);
    let content = content(answer).await?;
    let value = may_be_json.then(|| serde_json::from_slice(&content).ok());
    value.flatten().map_or_else(|| plain(content), Ok)
}

fn is_json(answer: &Response<Body>) -> bool {
    let kind = answer.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    kind.is_some_and(|kind| kind.to_ascii_lowercase().contains("json"))
}

fn text(content: Bytes) -> Result<String, CallError> {
    String::from_utf8(content.into()).map_err(undecodable)
}

/// Reads only the status.
pub struct Nothing;

impl Answer for Nothing {
    type Output = ();

    async fn read(answer: Response<Body>) -> Result<(), CallError> {
        skip(successful(answer).await?).await;
        Ok(())
    }
}

/// Returns the answer as it is, whatever its status is.
pub struct Whole;

impl Answer for Whole {
    type Output = Response<Body>;

    async fn read(answer: Response<Body>) -> Result<Response<Body>, CallError> {
        Ok(answer)
    }
}

/// Returns `None` for an answer that says that there is nothing.
pub struct Optional<A>(PhantomData<A>);

impl<A: Answer> Answer for Optional<A> {
    type Output = Option<A::Output>;
    const ACCEPT: &'static str = A::ACCEPT;

    async fn read(answer: Response<Body>) -> Result<Self::Output, CallError> {
        if is_nothing(&answer) {
            skip(answer.into_body()).await;
            return Ok(None);
        }
        A::read(answer).await.map(Some)
    }
}

/// As [`Optional`], and returns `None` for the `null` of JSON, too.
pub struct OptionalJson<T>(PhantomData<T>);

impl<T: DeserializeOwned> Answer for OptionalJson<T> {
    type Output = Option<T>;
    const ACCEPT: &'static str = Json::<T>::ACCEPT;

    async fn read(answer: Response<Body>) -> Result<Option<T>, CallError> {
        let Some(content) = Optional::<Binary>::read(answer).await? else {
            return Ok(None);
        };
        match serde_json::from_slice(&content) {
            Ok(value) => Ok(Some(value)),
            Err(_) if content.trim_ascii() == b"null" => Ok(None),
            Err(error) => Err(undecodable(error)),
        }
    }
}

/// Reads an alias of `Option<String>`, as [`TextOrJson`] and [`OptionalJson`] do.
pub struct OptionalTextOrJson;

impl Answer for OptionalTextOrJson {
    type Output = Option<String>;
    const ACCEPT: &'static str = JSON_OR_ANY;

    async fn read(answer: Response<Body>) -> Result<Option<String>, CallError> {
        if is_nothing(&answer) {
            return Optional::<Text>::read(answer).await;
        }
        json_or(answer, |content| text(content).map(Some)).await
    }
}

fn is_nothing(answer: &Response<Body>) -> bool {
    matches!(answer.status(), StatusCode::NOT_FOUND | StatusCode::NO_CONTENT)
}

async fn content(answer: Response<Body>) -> Result<Bytes, CallError> {
    successful(answer).await?.collect(ANSWER_BYTES_MAX).await
}

/// Returns the body of an answer with a status of 2xx.
async fn successful(answer: Response<Body>) -> Result<Body, CallError> {
    let status = answer.status();
    if status.is_success() {
        return Ok(answer.into_body());
    }
    let body = beginning(answer.into_body()).await;
    Err(CallError::Status { status, body })
}

/// Reads a body that nobody needs, because the connection can be used again only after that. A long one costs more than a new
/// connection.
async fn skip(body: Body) {
    beginning(body).await;
}

/// Returns the first [`SHORT_BYTES_MAX`] of a body, or what has arrived in [`SHORT_TIMEOUT`] and before the timeout of the call.
async fn beginning(mut body: Body) -> Bytes {
    let limit = body.time_left().map_or(SHORT_TIMEOUT, |left| left.min(SHORT_TIMEOUT));
    let mut read = BytesMut::new();
    let reading = async {
        while read.len() < SHORT_BYTES_MAX
            && let Some(Ok(chunk)) = body.chunk().await
        {
            let left = SHORT_BYTES_MAX - read.len();
            read.extend_from_slice(&chunk[..chunk.len().min(left)]);
        }
    };
    // The status is known. So a call does not fail because its body is late.
    let _ = tokio::time::timeout(limit, reading).await;
    read.freeze()
}

fn undecodable(error: impl Display) -> CallError {
    CallError::Decode {
        reason: error.to_string(),
    }
}
