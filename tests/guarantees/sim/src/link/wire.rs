//! The way from the link to the fake Nacos. It delays, refuses and loses requests.

use super::ledger::Ledger;
use super::members::Members;
use crate::random::Random;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use hyper::{Method, Request};
use muster_admin_model::migration::NacosSource;
use muster_link::FetchError;
use muster_link::{Channel, Error, Network, Requests};
use muster_testkit::nacos::{Answer, FakeNacos, TOKEN};
use parking_lot::Mutex;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// As in the product.
const HTTP_TIMEOUT: Duration = Duration::from_secs(15);
const GRPC_TIMEOUT: Duration = Duration::from_secs(3);
const PUSH_EVERY: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Weather {
    Calm,
    Slow,
    /// So many of a thousand requests get 503. Some of them are carried out nevertheless.
    Failing(u64),
    Silent,
    /// Connections are refused.
    Off,
    /// HTTP requests that need the database get no answer.
    NoDatabase,
    /// Registrations over gRPC get 503.
    RefusingCopies,
    /// HTTP requests with this in their path or parameters get 503.
    FailingWith(&'static str),
    /// HTTP requests with this in their parameters get 404, with a text that could be one of Nacos.
    Lacking(&'static str),
}

pub(super) fn source() -> NacosSource {
    NacosSource {
        from: "nacos:8848".to_owned(),
        user: Some("nacos".to_owned()),
        password: Some("nacos".to_owned()),
        ..NacosSource::default()
    }
}

/// The fake Nacos, with what happens on the way to it.
pub(super) struct Remote {
    pub(super) nacos: Mutex<FakeNacos>,
    pub(super) weather: Mutex<Weather>,
    pub(super) members: Mutex<Members>,
    pub(super) ledger: Mutex<Ledger>,
    pub(super) random: Mutex<Random>,
}

impl Remote {
    /// Sends a request of an operator or of a client. Nothing happens to it.
    pub(super) fn ask(&self, method: &str, path: &str, form: &[(&str, &str)]) -> Value {
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(form)
            .finish();
        let login = format!("Bearer {TOKEN}");
        let (status, body) = self
            .nacos
            .lock()
            .http(method, &format!("{path}?{query}"), &[("Authorization", &login)]);
        let json: Value = body.parse().ok().filter(|_| status == 200).unwrap_or_default();
        json.get("data").cloned().unwrap_or(json)
    }

    /// Returns `None` if there is no answer within `timeout`.
    async fn pass(&self, timeout: Duration, act: impl FnOnce() -> Answer) -> Option<Answer> {
        let weather = *self.weather.lock();
        let delay_ms_max = if weather == Weather::Slow { 900 } else { 5 };
        let delay = || Duration::from_millis(self.random.lock().between(1, delay_ms_max));
        if weather == Weather::Silent {
            sleep(timeout).await;
            return None;
        }
        sleep(delay()).await;
        if weather == Weather::Off {
            return None;
        }
        let fails = matches!(weather, Weather::Failing(per_mille) if self.random.lock().chance(per_mille));
        let is_done = !fails || self.random.lock().one_in(3);
        let answer = is_done.then(act).filter(|_| !fails);
        sleep(delay()).await;
        Some(answer.unwrap_or((503, "overloaded".to_owned())))
    }
}

pub(super) struct Wire(pub(super) Arc<Remote>);

impl Network for Wire {
    fn fetch(&self, request: Request<Full<Bytes>>) -> BoxFuture<'_, Result<(u16, Bytes), FetchError>> {
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let body = String::from_utf8(body.to_bytes().into()).expect("a form is text");
            let (path, query) = (&head.uri.path()["/nacos".len()..], head.uri.query().unwrap_or(&body));
            let text = |value| str::from_utf8(value).expect("headers are text");
            let headers: Vec<_> = head
                .headers
                .iter()
                .map(|(name, value)| (name.as_str(), text(value.as_bytes())))
                .collect();
            let address = head.uri.authority().expect("it names a server").as_str();
            let member = self.0.members.lock().at(address, || self.0.random.lock().draw());
            let member = member.ok_or_else(|| FetchError::Failed("connection refused".to_owned()))?;
            let needs_database = ["/cs/", "/namespace", "/auth/role"]
                .iter()
                .any(|part| path.contains(part));
            let is_paused = self.0.members.lock().paused == Some(member);
            if is_paused || needs_database && *self.0.weather.lock() == Weather::NoDatabase {
                sleep(HTTP_TIMEOUT).await;
                return Err(FetchError::TimedOut(HTTP_TIMEOUT));
            }
            let act = || {
                if matches!(*self.0.weather.lock(), Weather::FailingWith(part) if path.contains(part) || query.contains(part))
                {
                    return (503, "overloaded".to_owned());
                }
                if matches!(*self.0.weather.lock(), Weather::Lacking(part) if query.contains(part)) {
                    return (404, "not found".to_owned());
                }
                self.0.ledger.lock().passed(path, query, head.method == Method::GET);
                let shared =
                    |nacos: &mut FakeNacos| nacos.http(head.method.as_str(), &format!("{path}?{query}"), &headers);
                self.0
                    .members
                    .lock()
                    .answer(member, path, &mut self.0.nacos.lock(), shared)
            };
            let reason = match *self.0.weather.lock() {
                Weather::Off => FetchError::Failed("connection refused".to_owned()),
                _ => FetchError::TimedOut(HTTP_TIMEOUT),
            };
            let (status, body) = self.0.pass(HTTP_TIMEOUT, act).await.ok_or(reason)?;
            Ok((status, body.into()))
        })
    }

    fn open<'a>(&'a self, url: &'a str, app: &'a str) -> BoxFuture<'a, Result<Box<dyn Channel>, Error>> {
        Box::pin(async move {
            // Its gRPC port has no TLS.
            url.strip_prefix("http://").ok_or_else(broken)?;
            let answer = self.0.pass(GRPC_TIMEOUT, || (200, String::new())).await;
            answer.filter(|answer| answer.0 == 200).ok_or_else(broken)?;
            let (remote, id) = (self.0.clone(), self.0.nacos.lock().connect("127.9.0.1", app));
            Ok(Box::new(Connection(Arc::new(Caller { remote, id }))) as Box<dyn Channel>)
        })
    }
}

fn broken() -> Error {
    Error::unreachable("the connection is broken".to_owned())
}

struct Caller {
    remote: Arc<Remote>,
    id: String,
}

impl Requests for Caller {
    fn call<'a>(
        &'a self,
        kind: &'a str,
        body: &'a Value,
        _token: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move {
            let act = || {
                if kind.ends_with("InstanceRequest") && *self.remote.weather.lock() == Weather::RefusingCopies {
                    return (503, "overloaded".to_owned());
                }
                if kind == "ConfigPublishRequest" {
                    let id = body["dataId"].as_str().expect("it names one");
                    self.remote.ledger.lock().written_by_link(id, !body["casMd5"].is_null());
                }
                self.remote.nacos.lock().grpc(&self.id, kind, body)
            };
            match self.remote.pass(GRPC_TIMEOUT, act).await.ok_or_else(broken)? {
                (200, body) => Ok(body.into()),
                (301, _) => Err(broken()),
                (status, text) => Err(Error::Refused { status, text }),
            }
        })
    }
}

struct Connection(Arc<Caller>);

impl Channel for Connection {
    fn requests(&self) -> Arc<dyn Requests> {
        self.0.clone()
    }

    fn next(&mut self) -> BoxFuture<'_, Result<(String, Bytes), Error>> {
        let Caller { remote, id } = &*self.0;
        Box::pin(async move {
            loop {
                if *remote.weather.lock() != Weather::Silent {
                    let mut nacos = remote.nacos.lock();
                    if let Some((kind, json)) = nacos.take_message(id) {
                        return Ok((kind.to_owned(), json.to_string().into()));
                    }
                    if !nacos.is_connected(id) {
                        return Err(broken());
                    }
                }
                sleep(PUSH_EVERY).await;
            }
        })
    }

    fn answer(&self, _kind: &str, _request_id: &str) {}
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.0.remote.nacos.lock().disconnect(&self.0.id);
    }
}
