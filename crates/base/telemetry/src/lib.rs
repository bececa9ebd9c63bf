//! Distributed tracing: the context in requests, the formats of spans, and the recording of muster's own spans.
//!
//! - [`TraceId`] and [`SpanId`] identify a trace and one of its spans.
//! - [`TraceContext`] is what a request says about its trace. It reads the headers.
//! - [`zipkin`] reads and writes spans in the format of Zipkin, version 2, and [`otlp`] writes them in that of OpenTelemetry.
//! - `otlp_messages` and `protobuf_json` are shared with muster's collector. They are no stable interface.
//! - [`start`] records muster's own spans and sends them to collectors. The client library does the same with those of its program.
//! - [`propagate`] passes the context on to a called service.
//!
//! # How muster's spans are recorded
//! All crates use `tracing`. The spans `request`, `propose`, `apply` and `replicate` are recorded as they are. A [`Recorder`] is a layer
//! that takes them and gives them to a queue for each collector. A full queue drops spans, so a slow or dead collector delays
//! nothing. Without a layer the spans are disabled, and cost one comparison.
//!
//! Events with the field `stage` tell what happens to a change: it is `committed`, `applied`, and `acknowledged` by a subscriber.
//!
//! The push of a change can begin at any member. So a store asks for the context of a recorded request with [`current`], sends it along
//! with the change, and calls [`changed`] wherever the change arrives. The recorder there adds its pushes to the trace.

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
