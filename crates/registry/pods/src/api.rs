//! The two requests to the API server: list and watch. No error contains a part of a pod.

use crate::access::Access;
use crate::pod::{Pod, PodObject};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, RETRY_AFTER};
use muster_outbound::explain;
use muster_runtime::long_work;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// A page is in memory as a whole. 500 usual pods have about 5 MB.
const PAGE_BYTES_MAX: usize = 256 << 20;
/// etcd stores 1.5 MB at most.
const EVENT_BYTES_MAX: usize = 8 << 20;
/// The longest silence in the answer to a list. The whole answer may take longer.
const LIST_SILENCE_MAX: Duration = Duration::from_secs(30);
/// The server ends a watch after this time. A dead connection looks like a quiet cluster, so it is short.
const WATCH_FOR: Duration = Duration::from_secs(15);
const WATCH_SILENCE_MAX: Duration = Duration::from_secs(20);
const RETRY_AFTER_SECONDS_MAX: u64 = 60;

/// Why a request has failed. Texts are for operators.
#[derive(Clone, Debug)]
pub enum Error {
    /// The server no longer has the version of the request. It works, and a new list is needed.
    Expired,
    /// The same request can succeed later. `pause` is what the server asks for.
    Unavailable { text: String, pause: Duration },
    /// The same request would fail again, so a new list is needed.
    Unusable(String),
}

impl Error {
    pub fn unavailable(text: impl Into<String>) -> Self {
        Self::Unavailable {
            text: text.into(),
            pause: Duration::ZERO,
        }
    }

    fn of_status(status: u16, pause: Duration) -> Self {
        let text = |advice| format!("the API server answers with status {status}{advice}");
        let advice = match status {
            410 => return Self::Expired,
            400 => return Self::Unusable(text("")),
            401 => ": it does not accept the token or certificate",
            403 => ": give muster's account the permissions list and watch on pods",
            _ => "",
        };
        Self::Unavailable {
            text: text(advice),
            pause,
        }
    }
}

/// A part of a list.
pub struct Page {
    pub pods: Vec<Pod>,
    /// All pages of a list show the pods as of this version.
    pub version: String,
    /// The token of the next page.
    pub next: Option<String>,
}

/// What a watch reports.
pub enum Event {
    /// The server has accepted the watch.
    Opened,
    /// No pod has changed up to this version.
    Bookmark { version: String },
    /// `pod` is `None` if the pod is deleted or has no address of its own.
    Changed { version: String, id: u64, pod: Option<Pod> },
}

/// The source of pods. The namespace `None` stands for all.
pub trait ApiServer: Send + Sync + 'static {
    fn url(&self) -> &str;

    /// Reads the page with this token, or the first page of the newest version.
    fn page(
        &self,
        namespace: Option<&str>,
        limit: usize,
        token: Option<&str>,
    ) -> impl Future<Output = Result<Page, Error>> + Send;

    /// Passes the events after `version` to `apply`, until the watch ends.
    fn watch(
        &self,
        namespace: Option<&str>,
        version: &str,
        apply: impl FnMut(Event) + Send,
    ) -> impl Future<Output = Result<(), Error>> + Send;
}

#[derive(Deserialize)]
struct PageObject {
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
enum Change {
    Added,
    Modified,
    Deleted,
    Bookmark,
}

#[derive(Deserialize)]
struct EventObject {
    #[serde(rename = "type")]
    change: Change,
    object: PodObject,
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
    serde_json::from_slice(json).map_err(|_| Error::Unusable("the answer is not that of an API server".to_owned()))
}

fn parse_page(json: &[u8]) -> Result<Page, Error> {
    let PageObject { metadata, items } = parse(json)?;
    Ok(Page {
        pods: items.iter().flatten().filter_map(PodObject::pod).collect(),
        version: metadata.resource_version,
        next: Some(metadata.r#continue).filter(|token| !token.is_empty()),
    })
}

fn parse_event(line: &[u8]) -> Result<Event, Error> {
    let Ok(EventObject { change, object }) = parse(line) else {
        let status = parse::<Refusal>(line)?.object.code;
        return Err(Error::of_status(status, Duration::ZERO));
    };
    let version = object.metadata.resource_version.clone();
    let pod = match change {
        Change::Bookmark => return Ok(Event::Bookmark { version }),
        Change::Deleted => None,
        Change::Added | Change::Modified => object.pod(),
    };
    Ok(Event::Changed {
        version,
        id: object.id(),
        pod,
    })
}

async fn within<T>(time: Duration, work: impl Future<Output = T>) -> Result<T, Error> {
    let done = tokio::time::timeout(time, work).await;
    done.map_err(|_| Error::unavailable(format!("the API server has not answered within {time:.1?}")))
}

impl Access {
    async fn get(&self, namespace: Option<&str>, query: &[(&str, &str)]) -> Result<Incoming, Error> {
        let scope = namespace.map(|it| format!("/namespaces/{it}")).unwrap_or_default();
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(query)
            .finish();
        let mut request = Request::get(format!("{}/api/v1{scope}/pods?{query}", self.server));
        if let Some(token) = self.token().await.map_err(Error::unavailable)? {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let request = request.body(Full::<Bytes>::default());
        let request = request.map_err(|error| Error::unavailable(error.to_string()))?;
        let response = self.client.request(request).await;
        let response = response.map_err(|error| Error::unavailable(explain(&error)))?;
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
}

impl ApiServer for Access {
    fn url(&self) -> &str {
        &self.server
    }

    async fn page(&self, namespace: Option<&str>, limit: usize, token: Option<&str>) -> Result<Page, Error> {
        let limit = limit.to_string();
        let query = [("limit", &*limit), ("continue", token.unwrap_or_default())];
        let mut body = within(LIST_SILENCE_MAX, self.get(namespace, &query)).await??;
        let mut json = Vec::new();
        while let Some(frame) = within(LIST_SILENCE_MAX, body.frame()).await? {
            let frame = frame.map_err(|error| Error::unavailable(explain(&error)))?;
            json.extend_from_slice(&frame.into_data().unwrap_or_default());
            if json.len() > PAGE_BYTES_MAX {
                return Err(Error::Unusable(format!("a page has more than {PAGE_BYTES_MAX} bytes")));
            }
        }
        long_work(|| parse_page(&json))
    }

    async fn watch(
        &self,
        namespace: Option<&str>,
        version: &str,
        mut apply: impl FnMut(Event) + Send,
    ) -> Result<(), Error> {
        let seconds = WATCH_FOR.as_secs().to_string();
        let query = [
            ("watch", "1"),
            ("resourceVersion", version),
            ("allowWatchBookmarks", "true"),
            ("timeoutSeconds", &*seconds),
        ];
        let mut body = within(WATCH_SILENCE_MAX, self.get(namespace, &query)).await??;
        apply(Event::Opened);
        let mut line = Vec::new();
        // A broken connection is a normal end, because proxies cut long answers. The next watch shows whether the server is gone.
        while let Some(Ok(frame)) = within(WATCH_SILENCE_MAX, body.frame()).await? {
            let data = frame.into_data().unwrap_or_default();
            for part in data.split_inclusive(|byte| *byte == b'\n') {
                line.extend_from_slice(part);
                if line.len() > EVENT_BYTES_MAX {
                    return Err(Error::Unusable(format!(
                        "an event has more than {EVENT_BYTES_MAX} bytes"
                    )));
                }
                if line.ends_with(b"\n") {
                    apply(parse_event(&std::mem::take(&mut line))?);
                }
            }
        }
        Ok(())
    }
}
