//! What the clients made by `#[service_client]` have in common.
//!
//! Only generated code uses this module, so it can change with the attribute.
#![allow(missing_docs, reason = "not a part of the API")]

mod answer;
mod choice;

use bytes::Bytes;
use form_urlencoded::Serializer;
use http::header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use http::{Response, Uri};
use muster_calls::{Body, CallError, CallOptions, Endpoint, Endpoints, Fallback, ServiceClient, Settings};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde_json::{Map, Value};
use std::fmt::Display;
use std::time::Duration;
use tower::{Service, ServiceExt};

pub use answer::{
    Answer, Binary, BinaryOrJson, Json, Nothing, Optional, OptionalJson, OptionalTextOrJson, Text, TextOrJson, Whole,
};
pub use choice::{AnyHeader, AnyOption, AnyValue, Header, Reader, Returned, Special, returning};
pub use http::Method;

/// What a variable in a path may contain as it is (RFC 3986, unreserved characters).
const UNRESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Sends the requests of a typed client. Each tower service with these types does.
pub trait Transport: Clone + Send + Sync + 'static {
    fn send(&self, request: http::Request<Body>) -> impl Future<Output = Result<Response<Body>, CallError>> + Send;
}

impl<S> Transport for S
where
    S: Service<http::Request<Body>, Response = Response<Body>> + Clone + Send + Sync + 'static,
    S::Error: Into<CallError>,
    S::Future: Send,
{
    async fn send(&self, request: http::Request<Body>) -> Result<Response<Body>, CallError> {
        self.clone().oneshot(request).await.map_err(Into::into)
    }
}

/// Returns a client of one address, such as `http://127.0.0.1:8080`.
///
/// # Errors
/// [`CallError::InvalidRequest`] if the address has another form.
pub fn fixed(service: &str, url: &str) -> Result<ServiceClient, CallError> {
    let endpoint = endpoint(url).ok_or_else(|| CallError::InvalidRequest {
        // Without the address: it can contain a password.
        reason: format!("the address of service {service} must be like http://127.0.0.1:8080"),
    })?;
    let endpoints = Endpoints::fixed([endpoint]);
    Ok(ServiceClient::new(service, endpoints, Settings::default()))
}

/// Reads an address that has only a host and perhaps a port.
fn endpoint(url: &str) -> Option<Endpoint> {
    let uri: Uri = url.parse().ok()?;
    let only_address = uri.path_and_query().is_none_or(|rest| rest == "/");
    if uri.scheme_str() != Some("http") || !only_address {
        return None;
    }
    let host = uri.host()?;
    // A user would stand before the host. `Uri` ignores a port above 65535.
    let port: u16 = match uri.authority()?.as_str().strip_prefix(host)? {
        "" => 80,
        rest => rest.strip_prefix(':')?.parse().ok()?,
    };
    Some(Endpoint::new(host, port))
}

/// A request whose parts come from the arguments of a method.
pub struct Request {
    method: Method,
    target: String,
    headers: HeaderMap,
    body: Bytes,
    options: CallOptions,
    /// Why the request cannot be sent.
    wrong: Option<String>,
}

impl Request {
    pub fn new(method: Method) -> Self {
        Self {
            method,
            target: String::new(),
            headers: HeaderMap::new(),
            body: Bytes::new(),
            options: CallOptions::new(),
            wrong: None,
        }
    }

    /// Appends a constant part of the path.
    pub fn text(mut self, text: &str) -> Self {
        self.target.push_str(text);
        self
    }

    /// Appends an argument to the path.
    pub fn variable(mut self, name: &str, value: &impl Display) -> Self {
        let value = value.to_string();
        // With these, servers and proxies would see the path of another endpoint.
        if matches!(value.as_str(), "" | "." | "..") {
            return self.refuse(format!("{value:?} cannot be the variable `{name}` of a path"));
        }
        self.target.extend(utf8_percent_encode(&value, UNRESERVED));
        self
    }

    /// Appends a parameter: nothing for `None`, one for each element of a list, and one for each field of a struct.
    pub fn query(mut self, name: &str, value: &impl Serialize) -> Self {
        let mut pairs = Serializer::new(String::new());
        let appended = serde_json::to_value(value)
            .map_err(|error| error.to_string())
            .and_then(|value| match &value {
                Value::Object(fields) => append_fields(&mut pairs, fields),
                value => append(&mut pairs, name, value),
            });
        let pairs = pairs.finish();
        if let Err(reason) = appended {
            return self.refuse(format!("parameter `{name}`: {reason}"));
        }
        if !pairs.is_empty() {
            self.target.push(if self.target.contains('?') { '&' } else { '?' });
            self.target.push_str(&pairs);
        }
        self
    }

    /// Adds a header. It replaces the one that the body or the answer would need.
    pub fn header(mut self, name: &str, value: Option<&impl Display>) -> Self {
        let Some(value) = value else {
            return self;
        };
        let name_and_value = (
            HeaderName::try_from(name),
            HeaderValue::from_bytes(value.to_string().as_bytes()),
        );
        let (Ok(name), Ok(value)) = name_and_value else {
            // Without the value: it can be a secret.
            return self.refuse(format!("header `{name}` has a character that is not allowed"));
        };
        self.headers.insert(name, value);
        self
    }

    pub fn json(self, value: &impl Serialize) -> Self {
        match serde_json::to_vec(value) {
            Ok(body) => self.content("application/json", body.into()),
            Err(error) => self.refuse(format!("the body is no JSON: {error}")),
        }
    }

    pub fn form(self, value: &impl Serialize) -> Self {
        match form(value) {
            Ok(body) => self.content("application/x-www-form-urlencoded", body.into()),
            Err(reason) => self.refuse(format!("the body is no form: {reason}")),
        }
    }

    pub fn body(self, value: &impl AsRef<[u8]>) -> Self {
        self.content("application/octet-stream", Bytes::copy_from_slice(value.as_ref()))
    }

    pub fn timeout_ms(mut self, timeout_ms: u64) -> Self {
        self.options = self.options.timeout(Duration::from_millis(timeout_ms));
        self
    }

    pub fn idempotent(mut self) -> Self {
        self.options = self.options.idempotent();
        self
    }

    pub fn cached(mut self) -> Self {
        self.options = self.options.cached();
        self
    }

    fn content(mut self, kind: &'static str, body: Bytes) -> Self {
        let kind = HeaderValue::from_static(kind);
        self.headers.entry(CONTENT_TYPE).or_insert(kind);
        self.body = body;
        self
    }

    /// Remembers the first reason.
    fn refuse(mut self, reason: String) -> Self {
        self.wrong.get_or_insert(reason);
        self
    }

    fn build(mut self, accept: &'static str) -> Result<http::Request<Body>, CallError> {
        if let Some(reason) = self.wrong {
            return Err(CallError::InvalidRequest { reason });
        }
        let accept = HeaderValue::from_static(accept);
        self.headers.entry(ACCEPT).or_insert(accept);
        let request = http::Request::builder().method(self.method).uri(self.target);
        let mut request = request.body(Body::from(self.body))?;
        *request.headers_mut() = self.headers;
        self.options.apply(&mut request);
        Ok(request)
    }
}

fn form(value: &impl Serialize) -> Result<String, String> {
    let value = serde_json::to_value(value).map_err(|error| error.to_string())?;
    let fields = value.as_object().ok_or("it has no fields")?;
    let mut pairs = Serializer::new(String::new());
    append_fields(&mut pairs, fields)?;
    Ok(pairs.finish())
}

fn append_fields(pairs: &mut Serializer<'_, String>, fields: &Map<String, Value>) -> Result<(), String> {
    for (name, value) in fields {
        append(pairs, name, value).map_err(|reason| format!("{name}: {reason}"))?;
    }
    Ok(())
}

fn append(pairs: &mut Serializer<'_, String>, name: &str, value: &Value) -> Result<(), String> {
    match value {
        Value::Null => {}
        Value::String(text) => {
            pairs.append_pair(name, text);
        }
        Value::Bool(_) | Value::Number(_) => {
            pairs.append_pair(name, &value.to_string());
        }
        Value::Array(values) => return values.iter().try_for_each(|value| append(pairs, name, value)),
        Value::Object(_) => return Err("a parameter cannot have fields".to_owned()),
    }
    Ok(())
}

/// Sends a request and reads the answer as `A`.
pub async fn call<S: Transport, A: Answer>(service: &S, request: Request) -> Result<A::Output, CallError> {
    exchange::<S, A>(service, request.build(A::ACCEPT)?).await
}

/// Does what [`call`] does, and returns what `instead` returns if the service cannot answer.
pub async fn call_or<S: Transport, A: Answer, E>(
    service: &S,
    request: Request,
    instead: impl Future<Output = Result<A::Output, E>>,
) -> Result<A::Output, CallError> {
    let mut request = request.build(A::ACCEPT)?;
    let fallback = Fallback::for_request(&mut request);
    let answer = exchange::<S, A>(service, request).await;
    let instead = |error: &CallError| {
        let error = error.clone();
        async move { instead.await.map_err(|_| error) }
    };
    fallback.or_else(answer, instead).await
}

impl<A: Answer> Reader<A> {
    pub async fn call<S: Transport>(self, service: &S, request: Request) -> Result<A::Output, CallError> {
        call::<S, A>(service, request).await
    }

    pub async fn call_or<S: Transport, E>(
        self,
        service: &S,
        request: Request,
        instead: impl Future<Output = Result<A::Output, E>>,
    ) -> Result<A::Output, CallError> {
        call_or::<S, A, E>(service, request, instead).await
    }
}

async fn exchange<S: Transport, A: Answer>(service: &S, request: http::Request<Body>) -> Result<A::Output, CallError> {
    A::read(service.send(request).await?).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_may_have_any_letters_but_no_line_break() {
        let with = |value: &str| Request::new(Method::GET).header("x-user", Some(&value));
        assert_eq!(with("José").headers["x-user"].as_bytes(), "José".as_bytes());
        assert!(with("a\r\nb").wrong.is_some());
    }
}
