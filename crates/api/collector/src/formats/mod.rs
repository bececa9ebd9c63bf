//! Reads the spans of Zipkin, OpenTelemetry and SkyWalking. All become spans of Zipkin.

mod batch;
mod body;
mod fields;
mod json;
mod otlp;
mod skywalking;
mod skywalking_proto;
pub(crate) mod zipkin_proto;

pub use batch::Batch;
pub use body::{BODY_BYTES_MAX, Compression, Error, Format, SpanPayload};
pub(crate) use muster_telemetry::otlp_messages::{ExportResponse, Refusal};
