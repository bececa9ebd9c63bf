//! [`Collector`] is the handle to the spans of this node, which all requests share.

use crate::answers::answer;
use crate::formats::{Error, SpanPayload, zipkin_proto};
use crate::journal::{Journal, JournalConfig, Records};
use crate::metrics::{self, BYTES, SPANS};
use crate::proto::{TracesRequest, TracesResponse};
use crate::store::{Outcome, Store};
use crate::worker::{Busy, Queue, Worker};
use bytes::Bytes;
use muster_net::fair_queue::FairQueue;
use muster_runtime::SourceShare;
use muster_transport::{HandlerError, Route, Rpc, Transport};
use prost::Message;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

/// The most that a member gets in one answer. That is the outlines of about 150,000 spans.
pub(crate) const ANSWER_BYTES_MAX: usize = 12 << 20;

/// The response is an encoded [`TracesResponse`]. It can be long, so the worker encodes and decodes it.
pub(crate) const RPC: Rpc<TracesRequest, Bytes> = Rpc {
    // A request that cannot be decoded counts as one of an unknown kind.
    decode_request: |body| Ok(TracesRequest::decode(body).unwrap_or_default()),
    ..Rpc::with_response_format(Route::Traces, |body| Ok(Bytes::clone(body)), |body, _| Ok(body))
};

#[derive(Clone, Debug)]
pub struct Config {
    /// The memory for spans, approximately.
    pub bytes_max: usize,
    /// The part of it that one address can keep while others need it.
    pub source_share: SourceShare,
    /// The tags whose values are listed for a search.
    pub tag_keys: Vec<String>,
    /// `None` if spans are kept only in memory.
    pub journal: Option<JournalConfig>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            bytes_max: 64 << 20,
            source_share: SourceShare::default(),
            tag_keys: Vec::new(),
            journal: None,
        }
    }
}

/// The spans of this node. A [`Reader`](crate::Reader) asks about those of all members.
pub struct Collector {
    pub(crate) tag_keys: Vec<String>,
    pub(crate) worker: Worker<WorkerState>,
    /// One reader at a time, because the answers of all members can be long.
    pub(crate) readers: FairQueue,
}

/// What the worker owns.
pub(crate) struct WorkerState {
    pub(crate) store: Store,
    journal: Option<Journal>,
}

impl Collector {
    /// Begins to load the spans from the disk. Requests wait until that is done.
    pub fn new(config: Config) -> Self {
        metrics::register();
        Self {
            tag_keys: config.tag_keys.clone(),
            readers: FairQueue::new(&config.source_share),
            worker: Worker::start(move || WorkerState::load(config)),
        }
    }

    /// Stores spans that `source` has sent. Returns the number of those that were not stored, or why none was.
    pub(crate) async fn receive(
        &self,
        source: IpAddr,
        sent: SpanPayload,
        now: Instant,
    ) -> Result<Result<usize, Error>, Busy> {
        let storing = move |kept: &mut WorkerState| kept.receive(source, &sent, now);
        self.worker.run(Queue::Spans, storing).await
    }

    async fn respond(&self, request: TracesRequest) -> Result<Bytes, HandlerError> {
        let about = request
            .about
            .ok_or_else(|| HandlerError::Failed("the question is not known".to_owned()))?;
        let answering =
            move |kept: &mut WorkerState| answer(&kept.store, &about, ANSWER_BYTES_MAX).encode_to_vec().into();
        let answered = self.worker.run(Queue::Questions, answering).await;
        answered.map_err(|busy| HandlerError::Failed(busy.to_string()))
    }
}

/// Answers the other members. A node without a collector tells them that it has no spans, so that they
/// can tell it from a node that does not answer.
pub fn join(collector: Option<&Arc<Collector>>, transport: &Arc<dyn Transport>) {
    // Weak, so that the collector ends with its last user, and not with the transport.
    let weak = collector.map(Arc::downgrade);
    let respond = move |_, request| {
        let collector = weak.as_ref().map(|weak| weak.upgrade().ok_or(HandlerError::NotReady));
        async move {
            match collector {
                Some(collector) => collector?.respond(request).await,
                None => Ok(Bytes::from(TracesResponse::default().encode_to_vec())),
            }
        }
    };
    RPC.serve(&**transport, respond);
}

impl WorkerState {
    fn load(config: Config) -> Self {
        let mut store = Store::new(config.bytes_max, config.source_share);
        let replay = |source, span| {
            store.add(source, span);
        };
        let journal = config.journal.map(|config| Journal::open(config, replay));
        BYTES.set(store.bytes() as i64);
        Self { store, journal }
    }

    fn receive(&mut self, source: IpAddr, sent: &SpanPayload, now: Instant) -> Result<usize, Error> {
        let batch = sent.decode()?;
        let mut dropped = 0;
        let mut count = |outcome: Outcome, spans: usize| {
            SPANS.with_label_values(&[outcome.label()]).inc_by(spans as u64);
            dropped += if outcome == Outcome::Stored { 0 } else { spans };
        };
        count(Outcome::Invalid, batch.invalid);
        count(Outcome::TooLong, batch.too_long);
        let (mut records, mut encoded) = (Records::of(source), Vec::new());
        for span in batch.spans {
            encoded.clear();
            zipkin_proto::encode(&span, &mut encoded);
            let outcome = self.store.add_encoded(source, &span, &encoded);
            count(outcome, 1);
            if outcome == Outcome::Stored && self.journal.is_some() {
                records.add(&encoded);
            }
        }
        BYTES.set(self.store.bytes() as i64);
        if let Some(journal) = &mut self.journal {
            journal.append(records, now);
        }
        Ok(dropped)
    }
}
