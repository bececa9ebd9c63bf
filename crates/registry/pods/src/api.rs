//! The two requests to the API server: list and watch. No error contains a part of a pod.

use crate::access::Access;
use crate::pod::{Pod, PodObject};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::Request;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, RETRY_AFTER};
use muster_outbound::explain;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// Kubernetes supports 150,000.
pub(crate) const PODS_MAX: usize = 200_000;
/// A page is in memory as a whole, and a pod has about 10 kB.
const PAGE_PODS: &str = "100";
const PAGE_BYTES_MAX: usize = 64 << 20;
/// etcd stores 1.5 MB at most.
const EVENT_BYTES_MAX: usize = 8 << 20;
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The server ends a watch after this time. A dead connection looks like a quiet cluster, so it is short.
const WATCH_FOR: Duration = Duration::from_secs(15);
const RETRY_AFTER_SECONDS_MAX: u64 = 60;

pub(crate) enum Error {
    /// The server no longer has the changes since the version of the watch.
    Expired,
    /// A text for operators, and the pause that the server asks for.
    Failed(String, Duration),
}

impl From<String> for Error {
    fn from(text: String) -> Self {
        Self::Failed(text, Duration::ZERO)
    }
}

impl Error {
    fn of_status(status: u16, pause: Duration) -> Self {
        let advice = match status {
            410 => return Self::Expired,
            401 => ": it does not accept the token or certificate",
            403 => ": give muster's account the permissions list and watch on pods",
            _ => "",
        };
        Self::Failed(format!("the API server answers with status {status}{advice}"), pause)
    }
}

#[derive(Deserialize)]
struct Page {
    metadata: PageMetadata,
    items: Option<Vec<PodObject>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PageMetadata {
    resource_version: String,
    #[serde(default)]
    r#continue: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Change {
    Added,
    Modified,
    Deleted,
    Bookmark,
}

#[derive(Deserialize)]
pub(crate) struct Event {
    #[serde(rename = "type")]
    pub(crate) change: Change,
    pub(crate) object: PodObject,
}

/// An event of the type `ERROR`.
#[derive(Deserialize)]
struct Refusal {
    object: RefusalStatus,
}

#[derive(Deserialize)]
struct RefusalStatus {
    code: u16,
}

fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(json).map_err(|_| "the answer is not that of an API server".to_owned().into())
}

async fn within<T>(time: Duration, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let done = tokio::time::timeout(time, work).await;
    done.unwrap_or_else(|_| Err(format!("the API server has not answered within {time:?}").into()))
}

/// The pods of one namespace, or of all.
pub(crate) struct Api<'a> {
    pub(crate) access: &'a Access,
    pub(crate) namespace: Option<&'a str>,
}

impl Api<'_> {
    async fn get(&self, query: &[(&str, &str)]) -> Result<Incoming, Error> {
        let scope = self.namespace.map(|it| format!("/namespaces/{it}")).unwrap_or_default();
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(query)
            .finish();
        let mut request = Request::get(format!("{}/api/v1{scope}/pods?{query}", self.access.server));
        if let Some(token) = self.access.token().await? {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let request = request
            .body(Full::<Bytes>::default())
            .map_err(|error| error.to_string())?;
        let response = self
            .access
            .client
            .request(request)
            .await
            .map_err(|error| explain(&error))?;
        if response.status().is_success() {
            return Ok(response.into_body());
        }
        let pause = response
            .headers()
            .get(RETRY_AFTER)
            .and_then(|it| it.to_str().ok()?.parse().ok());
        let pause = Duration::from_secs(pause.unwrap_or(0).min(RETRY_AFTER_SECONDS_MAX));
        Err(Error::of_status(response.status().as_u16(), pause))
    }

    async fn page(&self, limit: &str, after: &str) -> Result<Page, Error> {
        within(ANSWER_WITHIN, async {
            let body = self.get(&[("limit", limit), ("continue", after)]).await?;
            let body = Limited::new(body, PAGE_BYTES_MAX).collect().await;
            parse(&body.map_err(|error| error.to_string())?.to_bytes())
        })
        .await
    }

    /// Returns all pods, and the version from which to watch.
    pub(crate) async fn list(&self) -> Result<(Vec<Pod>, String), Error> {
        let (mut pods, mut after) = (Vec::new(), String::new());
        loop {
            let Page { metadata, items } = self.page(PAGE_PODS, &after).await?;
            pods.extend(items.iter().flatten().filter_map(PodObject::pod));
            if pods.len() > PODS_MAX {
                return Err(too_many());
            }
            if metadata.r#continue.is_empty() {
                return Ok((pods, metadata.resource_version));
            }
            after = metadata.r#continue;
        }
    }

    /// Checks that the server reaches its etcd, and that etcd has not gone back behind `version`. A watch tells neither, because it is
    /// served from a cache.
    pub(crate) async fn probe(&self, version: &str) -> Result<(), Error> {
        let current = self.page("1", "").await?.metadata.resource_version;
        match (current.parse::<u64>(), version.parse::<u64>()) {
            (Ok(current), Ok(known)) if current < known => {
                Err("etcd has gone back to an earlier state".to_owned().into())
            }
            _ => Ok(()),
        }
    }

    /// Passes the events after `version` to `apply`, until the server ends the watch.
    pub(crate) async fn watch(
        &self,
        version: &str,
        mut apply: impl FnMut(Event) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let seconds = WATCH_FOR.as_secs().to_string();
        let query = [
            ("watch", "1"),
            ("resourceVersion", version),
            ("allowWatchBookmarks", "true"),
            ("timeoutSeconds", &*seconds),
        ];
        within(WATCH_FOR + ANSWER_WITHIN / 2, async {
            let (mut body, mut line) = (self.get(&query).await?, Vec::new());
            while let Some(frame) = body.frame().await {
                let data = frame.map_err(|error| explain(&error))?.into_data().unwrap_or_default();
                for part in data.split_inclusive(|byte| *byte == b'\n') {
                    line.extend_from_slice(part);
                    if line.len() > EVENT_BYTES_MAX {
                        return Err(format!("an event has more than {EVENT_BYTES_MAX} bytes").into());
                    }
                    if line.ends_with(b"\n") {
                        apply(event(&std::mem::take(&mut line))?)?;
                    }
                }
            }
            Ok(())
        })
        .await
    }
}

fn event(line: &[u8]) -> Result<Event, Error> {
    parse(line).or_else(|_| Err(Error::of_status(parse::<Refusal>(line)?.object.code, Duration::ZERO)))
}

pub(crate) fn too_many() -> Error {
    format!("there are more than {PODS_MAX} pods: set pods.namespaces").into()
}
