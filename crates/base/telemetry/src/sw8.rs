//! The header `sw8`, in which SkyWalking's agents pass the context of a trace on.
//!
//! It has eight fields with dashes between them: the decision (0 or 1), the trace, the segment, the number of the span in the segment, and
//! the [`Sender`]. All but the two numbers are in Base64.

use crate::ids::{SpanId, TraceId};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

pub(crate) const SW8: &str = "sw8";
/// The limits of the protocol: for the header, for the names of a service and an instance, and for that of an endpoint.
const BYTES_MAX: usize = 2_048;
const NAME_CHARS_MAX: usize = 50;
const ENDPOINT_CHARS_MAX: usize = 150;

/// The trace and the span that a header names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Sw8 {
    pub(crate) is_sampled: bool,
    /// The id of the trace as the agents write it. It cannot be computed from a [`TraceId`].
    pub(crate) trace: String,
    pub(crate) span: SpanId,
}

/// Who sends a request. Agents ignore a header in which one of these is empty.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sender {
    pub(crate) service: String,
    pub(crate) instance: String,
    /// The request that the sender is answering.
    pub(crate) endpoint: String,
    /// The address to which it sends.
    pub(crate) target: String,
}

impl Sw8 {
    /// Returns `None` for a malformed header. Agents send one with empty fields for a request that they do not record.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let fields: Vec<&str> = text.trim().splitn(9, '-').collect();
        let [decision @ ("0" | "1"), trace, segment, span, _, _, _, _] = fields[..] else {
            return None;
        };
        if text.len() > BYTES_MAX {
            return None;
        }
        Some(Self {
            is_sampled: decision == "1",
            trace: decode(trace)?,
            span: SpanId::from_skywalking(&decode(segment)?, span.parse().ok()?),
        })
    }

    pub(crate) fn trace_id(&self) -> TraceId {
        TraceId::from_skywalking(&self.trace)
    }

    /// Returns the value of the header. The span is the first one of a segment that has its id.
    pub(crate) fn header(&self, sender: &Sender) -> String {
        format!(
            "{}-{}-{}-0-{}-{}-{}-{}",
            u8::from(self.is_sampled),
            STANDARD.encode(&self.trace),
            STANDARD.encode(self.span.to_string()),
            encode(&sender.service, NAME_CHARS_MAX),
            encode(&sender.instance, NAME_CHARS_MAX),
            encode(&sender.endpoint, ENDPOINT_CHARS_MAX),
            encode(&sender.target, ENDPOINT_CHARS_MAX),
        )
    }
}

fn decode(field: &str) -> Option<String> {
    let text = String::from_utf8(STANDARD.decode(field).ok()?).ok()?;
    (!text.is_empty()).then_some(text)
}

fn encode(name: &str, chars_max: usize) -> String {
    let name = if name.is_empty() { "unknown" } else { name };
    STANDARD.encode(name.chars().take(chars_max).collect::<String>())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Ids as the agent for Java makes them.
    pub(crate) const TRACE: &str = "a1b2c3d4e5f60718293a4b5c6d7e8f90.47.17345678901230001";
    pub(crate) const SEGMENT: &str = "a1b2c3d4e5f60718293a4b5c6d7e8f90.47.17345678901230000";

    /// Returns the header of an agent whose span has the number 1.
    pub(crate) fn header(decision: &str, trace: &str) -> String {
        let [trace, segment, name] = [trace, SEGMENT, "front"].map(|text| STANDARD.encode(text));
        format!("{decision}-{trace}-{segment}-1-{name}-{name}-{name}-{name}")
    }

    /// Returns the fields of a header as an agent reads them.
    pub(crate) fn fields(header: &str) -> Vec<String> {
        let field = |text: &str| decode(text).unwrap_or_else(|| text.to_owned());
        header.split('-').map(field).collect()
    }

    #[test]
    fn the_mapping_of_ids_never_changes() {
        // The values are from xxHash's own library.
        let sw8 = Sw8::parse(&header("1", TRACE)).unwrap();
        assert_eq!(sw8.trace_id().to_string(), "6ee3f74265ef19484b0d5bbfe21603e0");
        assert_eq!(sw8.span.to_string(), "fa725ce34a450a99");
        // The agents for Python and Node have such ids.
        let plain = "463ac35c9f6413ad48485a3953bb6124";
        assert_eq!(TraceId::from_skywalking(plain).to_string(), plain);
    }

    #[test]
    fn a_written_header_is_read_with_the_same_ids_however_long_the_names_are() {
        let sw8 = Sw8::parse(&header("0", TRACE)).unwrap();
        let sender = Sender {
            service: "é".repeat(1_000),
            endpoint: "é".repeat(1_000),
            ..Sender::default()
        };
        let written = sw8.header(&sender);
        assert_eq!(Sw8::parse(&written), Some(sw8));
        assert_eq!(fields(&written)[4..6], ["é".repeat(50), "unknown".to_owned()]);
    }

    #[test]
    fn malformed_headers_are_ignored() {
        let good = header("1", TRACE);
        for text in [
            "",
            "1-------",
            &header("2", TRACE),
            &header("1", ""),
            &header("1", &"x".repeat(BYTES_MAX)),
            &good.replacen("-1-", "-x-", 1),
            &good.replacen('Y', "?", 1),
            &format!("{good}-more"),
        ] {
            assert_eq!(Sw8::parse(text), None, "{text}");
        }
    }
}
