//! Asks all members about their spans, and joins their answers.

use crate::answers::answer;
use crate::collector::{ANSWER_BYTES_MAX, Collector, RPC, WorkerState};
use crate::dependencies::{Link, dependencies};
use crate::formats::zipkin_proto;
use crate::proto::traces_request::About;
use crate::proto::{Id, IdList, Match, SearchRequest, TracesRequest, TracesResponse};
use crate::search::{Search, Window};
use crate::statistics::{Statistics, statistics};
use crate::trace::{Trace, grouped, is_same, started_us};
use crate::worker::{Busy, Queue};
use futures_util::future::join_all;
use muster_http::stage::ServerState;
use muster_model::MemberId;
use muster_naming::Naming;
use muster_net::fair_queue::QueuePermit;
use muster_operations::ask_members::answering;
use muster_telemetry::TraceId;
use muster_telemetry::zipkin::Span;
use muster_transport::Transport;
use prost::Message;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// The time for a request that reads traces. It waits for its turn, and then for the members.
pub const READ_WITHIN: Duration = Duration::from_secs(20);
/// How long a member may take to answer. A reader waits for it only once.
const MEMBER_WAIT: Duration = Duration::from_secs(3);

/// A search first looks at so many of the newest traces for each one that it returns.
const CANDIDATES_PER_RESULT: usize = 3;
/// With more, to name them takes as long as to search all traces.
const CANDIDATES_MAX: usize = 10_000;

/// Why spans of a member are missing in an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Missing {
    NoAnswer,
    /// It has sent only its newest traces.
    TooMany,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Missing::NoAnswer => "does not answer",
            Missing::TooMany => "has sent only its newest traces",
        })
    }
}

/// The traces of the whole cluster: the state of the collector's APIs.
pub struct Traces {
    pub collector: Arc<Collector>,
    pub server: Arc<ServerState>,
    pub naming: Naming,
    pub transport: Arc<dyn Transport>,
}

/// Reads the traces of the whole cluster for one request. Each method fails with [`Busy`] if this node has no time for it.
pub struct Reader<'c> {
    collector: &'c Collector,
    transport: &'c dyn Transport,
    local: MemberId,
    /// The other members that have answered so far.
    members: Vec<MemberId>,
    missing: BTreeMap<MemberId, Missing>,
    since_us: Option<u64>,
    _turn: QueuePermit<'c>,
}

impl<'c> Reader<'c> {
    /// Waits until the reader before it is dropped.
    pub async fn new(traces: &'c Traces, source: IpAddr) -> Result<Self, Busy> {
        let collector = &*traces.collector;
        let turn = collector.readers.take(source).await.map_err(|_| Busy)?;
        let (alive, silent): (Vec<_>, Vec<_>) = answering(&traces.naming).into_iter().partition(|(_, it)| it.is_ok());
        Ok(Self {
            collector,
            transport: &*traces.transport,
            local: traces.naming.membership().view().local,
            members: alive.into_iter().map(|(id, _)| id).collect(),
            missing: silent.into_iter().map(|(id, _)| (id, Missing::NoAnswer)).collect(),
            since_us: None,
            _turn: turn,
        })
    }

    /// How far back the traces go, in microseconds since the Unix epoch, as of the last answer.
    pub fn since_us(&self) -> Option<u64> {
        self.since_us
    }

    /// Ends the reading. Returns the members whose spans are missing in what was read.
    pub fn finish(self) -> BTreeMap<MemberId, Missing> {
        self.missing
    }

    /// The services that have reported spans, sorted.
    pub async fn services(&mut self) -> Result<Vec<String>, Busy> {
        self.names(About::Services(String::new())).await
    }

    /// The names of the spans of a service, sorted.
    pub async fn span_names(&mut self, service: &str) -> Result<Vec<String>, Busy> {
        self.names(About::SpanNames(service.to_owned())).await
    }

    /// The services on the other side of calls of a service, sorted.
    pub async fn remote_services(&mut self, service: &str) -> Result<Vec<String>, Busy> {
        self.names(About::RemoteServices(service.to_owned())).await
    }

    /// The values of one of [`Config::tag_keys`](crate::Config::tag_keys) in all spans, sorted.
    pub async fn tag_values(&mut self, key: &str) -> Result<Vec<String>, Busy> {
        if !self.collector.tag_keys.iter().any(|known| known == key) {
            return Ok(Vec::new());
        }
        self.names(About::TagValues(key.to_owned())).await
    }

    /// The newest traces that fit, the newest first.
    pub async fn search(&mut self, search: Search) -> Result<Vec<Trace>, Busy> {
        let ids = match self.search_newest(&search).await? {
            Some(ids) => ids,
            None => {
                let about = About::Search(search.question());
                self.ask(about, move |answers| search.choose(matches(answers), 0))
                    .await?
            }
        };
        let mut traces = self.traces(&ids).await?;
        traces.sort_by_cached_key(|trace| Reverse(started_us(trace)));
        Ok(traces)
    }

    /// Searches only the newest traces of each member. `None` if too few of them are wanted.
    async fn search_newest(&mut self, search: &Search) -> Result<Option<Vec<TraceId>>, Busy> {
        let newest = u32::try_from(search.limit.saturating_mul(CANDIDATES_PER_RESULT)).unwrap_or(0);
        let (question, chooser) = (
            SearchRequest {
                newest,
                ..search.question()
            },
            search.clone(),
        );
        let first_round = move |answers: Vec<TracesResponse>| {
            let from_us = answers.iter().map(|it| it.searched_from_us).max().unwrap_or(0);
            let matches = matches(answers);
            if from_us == 0 {
                return ControlFlow::Break(chooser.choose(matches, 0));
            }
            let recent = matches.into_iter().filter(|it| it.started_us >= Some(from_us));
            ControlFlow::Continue((from_us, Vec::from_iter(recent.filter_map(|it| it.id))))
        };
        let (from_us, ids) = match self.ask(About::Search(question), first_round).await? {
            ControlFlow::Break(found) => return Ok(Some(found)),
            ControlFlow::Continue((_, ids)) if ids.len() > CANDIDATES_MAX => return Ok(None),
            ControlFlow::Continue(candidates) => candidates,
        };
        // A candidate can have earlier parts, such as its root, which the members have left out.
        let (question, chooser) = (
            SearchRequest {
                ids,
                ..search.question()
            },
            search.clone(),
        );
        let second_round = move |answers| chooser.choose(matches(answers), from_us);
        let found = self.ask(About::Search(question), second_round).await?;
        Ok((found.len() == search.limit).then_some(found))
    }

    /// Those of the traces that exist.
    pub async fn traces(&mut self, ids: &[TraceId]) -> Result<Vec<Trace>, Busy> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        self.ask(about(ids), |answers| grouped(spans(answers))).await
    }

    pub async fn trace(&mut self, id: TraceId) -> Result<Option<Trace>, Busy> {
        let found = self.ask(about(&[id]), spans).await?.into_iter();
        let found: Vec<_> = found.filter(|span| is_same(span.trace_id, id)).map(Arc::new).collect();
        Ok((!found.is_empty()).then(|| Arc::new(found)))
    }

    /// Counts the calls between services in the traces that began in the window. The result is sorted by the names.
    pub async fn dependencies(&mut self, window: Window) -> Result<Vec<Link>, Busy> {
        let period = window.period();
        let count = move |answers| {
            let mut traces = grouped(spans(answers));
            traces.retain(|trace| started_us(trace).is_some_and(|at_us| period.contains(at_us)));
            dependencies(&traces)
        };
        self.ask(About::Calls(period), count).await
    }

    /// Counts the requests in the window for each endpoint of `service`, or for each service.
    pub async fn statistics(&mut self, window: Window, service: Option<String>) -> Result<Statistics, Busy> {
        let count = move |answers| statistics(&spans(answers), service.as_deref());
        self.ask(About::Requests(window.period()), count).await
    }

    async fn names(&mut self, about: About) -> Result<Vec<String>, Busy> {
        let join = |answers: Vec<TracesResponse>| {
            let names: BTreeSet<_> = answers.into_iter().flat_map(|answer| answer.names).collect();
            names.into_iter().collect()
        };
        self.ask(about, join).await
    }

    /// Asks all members. The worker decodes their answers and calls `join`, with the answer of this node as the first one.
    async fn ask<T: Send + 'static>(
        &mut self,
        about: About,
        join: impl FnOnce(Vec<TracesResponse>) -> T + Send + 'static,
    ) -> Result<T, Busy> {
        let request = &TracesRequest {
            about: Some(about.clone()),
        };
        let (transport, local) = (self.transport, self.local);
        let calls = self.members.iter().copied().map(|id| async move {
            let response = RPC.call(transport, id, request, MEMBER_WAIT).await;
            (id, response.map_err(|_| Missing::NoAnswer))
        });
        let told = join_all(calls.collect::<Vec<_>>()).await;
        let joining = move |kept: &mut WorkerState| {
            // Unpacked, the spans can be many times as large as the store.
            let own = answer(&kept.store, &about, ANSWER_BYTES_MAX.max(kept.store.bytes() / 2));
            let mut missing = BTreeMap::from_iter(own.is_cut.then_some((local, Missing::TooMany)));
            let mut answers = vec![own];
            for (id, body) in told {
                match body.and_then(|body| TracesResponse::decode(body).map_err(|_| Missing::NoAnswer)) {
                    Ok(answer) => {
                        missing.extend(answer.is_cut.then_some((id, Missing::TooMany)));
                        answers.push(answer);
                    }
                    Err(reason) => missing.extend([(id, reason)]),
                }
            }
            // Before the oldest trace of a full member, its spans are missing in those of the others.
            let oldest = |only_full: bool| {
                answers
                    .iter()
                    .filter(move |it| it.has_deleted || !only_full)
                    .filter_map(|it| it.oldest_us)
            };
            let since_us = oldest(true).max().or_else(|| oldest(false).min());
            (join(answers), missing, since_us)
        };
        let (joined, missing, since_us) = self.collector.worker.run(Queue::Questions, joining).await?;
        self.since_us = since_us;
        self.members
            .retain(|id| matches!(missing.get(id), None | Some(Missing::TooMany)));
        self.missing.extend(missing);
        Ok(joined)
    }
}

fn matches(answers: Vec<TracesResponse>) -> Vec<Match> {
    answers.into_iter().flat_map(|answer| answer.matches).collect()
}

fn about(ids: &[TraceId]) -> About {
    let ids = ids.iter().copied().map(Id::of).collect();
    About::Traces(IdList { ids })
}

fn spans(answers: Vec<TracesResponse>) -> Vec<Span> {
    let read = |answer: TracesResponse| {
        let spans = zipkin_proto::decode(&answer.spans);
        spans.inspect_err(|error| tracing::warn!(%error, "a member has sent spans that are not valid"))
    };
    answers.into_iter().flat_map(read).flatten().collect()
}
