//! The queue between the recorder and an exporter.

use crate::metrics::{DROPPED, SPANS};
use crate::zipkin::Span;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The most spans that wait for one exporter: some 10 MiB.
const SPANS_MAX: usize = 10_000;

pub(crate) type Receiver = mpsc::Receiver<Arc<Span>>;

/// Gives spans to one exporter.
pub(crate) struct Sender {
    spans: mpsc::Sender<Arc<Span>>,
    exporter: &'static str,
}

pub(crate) fn queue(exporter: &'static str) -> (Sender, Receiver) {
    let (spans, receiver) = mpsc::channel(SPANS_MAX);
    (Sender { spans, exporter }, receiver)
}

impl Sender {
    /// Never waits. If the queue is full, the span is dropped and counted.
    pub(crate) fn send(&self, span: Arc<Span>) {
        if self.spans.try_send(span).is_err() {
            SPANS.with_label_values(&[self.exporter, DROPPED]).inc();
        }
    }
}
