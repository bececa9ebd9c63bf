//! Distributed tracing: the context in requests, the formats of spans, and the recording of muster's own spans.
//!
//! - [`TraceId`] and [`SpanId`] identify a trace and one of its spans.
//! - [`TraceContext`] is the trace context of a request, parsed from its headers.
//! - [`zipkin`] reads and writes spans in the format of Zipkin, version 2, and [`otlp`] writes them in that of OpenTelemetry.
//! - `otlp_messages` and `protobuf_json` are shared with muster's collector. They are no stable interface.
//! - [`start`] records muster's own spans and sends them to collectors. The SDK does the same with the spans of an application.
//! - [`propagate`] passes the context on to a called service.
//!
//! # How muster's spans are recorded
//! All crates use `tracing`. The spans `request`, `propose`, `apply` and `replicate` are recorded as they are. A [`Recorder`] is a
//! `tracing` layer that puts these spans into one queue for each collector. A full queue drops spans, so a slow or dead collector delays
//! nothing. Without the layer, the spans are disabled and cost one comparison.
//!
//! Events with the field `stage` tell what happens to a change: it is `committed`, `applied`, and `acknowledged` by a subscriber.
//!
//! Any member can push a change to its subscribers, so the trace context travels with the change. A store gets the context of the recorded
//! request from [`current`] and replicates it with the change. On each member that receives the change, the store calls [`changed`]. That
//! member's recorder then adds its pushes to the trace.

mod context;
mod exporter;
mod ids;
mod metrics;
pub mod otlp;
#[doc(hidden)]
pub mod otlp_messages;
mod propagation;
#[doc(hidden)]
pub mod protobuf_json;
mod pushes;
mod queue;
mod recorder;
mod sampler;
mod service;
mod sw8;
#[cfg(test)]
mod tests;
pub mod zipkin;

pub use context::{NotB3, Sampling, TraceContext};
pub use exporter::{CollectorUrl, NotACollector};
pub use ids::{IdError, SpanId, TraceId};
pub use propagation::{propagate, propagate_with_sw8};
pub use recorder::{Recorder, changed, current};
pub use service::{Config, Exporters, start};
