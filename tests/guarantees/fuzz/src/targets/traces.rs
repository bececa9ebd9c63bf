//! Distributed tracing: the headers of a request that belongs to a trace, and spans in the formats of Zipkin, OpenTelemetry and
//! SkyWalking.

use muster_collector::{Compression, Format, SpanPayload};
use muster_telemetry::{TraceContext, zipkin};

pub(crate) fn traces(input: &[u8]) {
    if let Ok(text) = std::str::from_utf8(input) {
        headers(text);
    }
    if let Ok(spans) = zipkin::decode(input) {
        assert_eq!(zipkin::decode(&zipkin::encode(&spans)), Ok(spans));
    }
    for format in [Format::Zipkin, Format::OpenTelemetry, Format::Segment, Format::Segments] {
        for is_protobuf in [false, true] {
            let sent = SpanPayload {
                bytes: input.to_vec().into(),
                compression: Compression::None,
                format,
                is_protobuf,
            };
            let spans = sent.decode().into_iter().flat_map(|batch| batch.spans);
            assert!(spans.map(|span| span.size()).all(|size| size <= zipkin::SPAN_BYTES_MAX));
        }
    }
}

/// Lines of `name: value`.
fn headers(text: &str) {
    let headers: Vec<_> = text.lines().filter_map(|line| line.split_once(": ")).collect();
    let context = TraceContext::read(|name| {
        let mut named = headers.iter().filter(|(known, _)| known.eq_ignore_ascii_case(name));
        named.next().map(|(_, value)| *value)
    });
    // the attribute of spans has the same format
    if let Some(context) = context {
        assert_eq!(context.to_string().parse::<TraceContext>(), Ok(context));
    }
}
