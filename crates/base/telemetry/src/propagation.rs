//! Passes the context of a trace on to the services that a program calls.

use crate::context::{RANDOM, SAMPLED, Sampling, TraceContext, random_trace};
use crate::ids::{SpanId, TraceId};
use crate::recorder::{current, is_recorded, received, sampling, sw8_sender};
use crate::sw8::{SW8, Sw8};
use hyper::header::{HeaderMap, HeaderValue};
use tracing::Span;

/// B3 in several headers.
const SEPARATE: [&str; 5] = [
    "x-b3-traceid",
    "x-b3-spanid",
    "x-b3-parentspanid",
    "x-b3-sampled",
    "x-b3-flags",
];

/// Writes the context of the current span into the headers of a request. The headers may have an earlier context of the same trace. That
/// of another trace stays.
///
/// If the recorder has left out the span, the called service is told to record nothing either. A decision in the headers stays.
///
/// `sw8` is written if the request that is being answered has it.
pub fn propagate(headers: &mut HeaderMap) {
    pass_on(headers, false);
}

/// As [`propagate`], but writes `sw8` for every recorded span, so that SkyWalking's agents continue all traces.
pub fn propagate_with_sw8(headers: &mut HeaderMap) {
    pass_on(headers, true);
}

fn pass_on(headers: &mut HeaderMap, is_sw8_wanted: bool) {
    let received = received();
    let mut earlier = read(headers);
    let random = text(headers, "traceparent").and_then(random_trace);
    let random = random.or(received.random_trace);
    let own = current();
    if let (Some(own), Some(earlier)) = (&own, earlier.as_ref().and_then(trace))
        && trace(own) != Some(earlier)
    {
        return;
    }
    if let Some(sw8) = received.sw8.filter(|_| earlier.is_none() || own.is_some())
        && !headers.contains_key(SW8)
    {
        set(headers, SW8, sw8);
        earlier = read(headers);
    }
    match own {
        Some(own) => {
            write(&own, random, headers);
            write_sw8(&own, is_sw8_wanted, headers);
        }
        None if sampling(earlier.as_ref()) == Sampling::Undecided
            && Span::current().metadata().is_some_and(is_recorded) =>
        {
            let ids = earlier.and_then(|earlier| earlier.ids);
            let denied = TraceContext {
                ids: Some(ids.unwrap_or_else(|| (TraceId::random(), SpanId::random()))),
                sampling: Sampling::Denied,
            };
            write(&denied, random, headers);
        }
        None => {}
    }
}

fn text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

fn read(headers: &HeaderMap) -> Option<TraceContext> {
    TraceContext::read(|name| text(headers, name))
}

fn set(headers: &mut HeaderMap, name: &'static str, value: String) {
    // Digits, dashes and Base64 are always a value.
    if let Ok(value) = HeaderValue::try_from(value) {
        headers.insert(name, value);
    }
}

fn trace(context: &TraceContext) -> Option<TraceId> {
    context.ids.map(|(trace, _)| trace)
}

/// Names a recorded span in `sw8`. An earlier header of the same trace gives the id of the trace its spelling. That of another trace stays.
fn write_sw8(context: &TraceContext, is_wanted: bool, headers: &mut HeaderMap) {
    let Some((trace, span)) = context.ids else { return };
    let trace = match text(headers, SW8).and_then(Sw8::parse) {
        Some(earlier) if earlier.trace_id() == trace => earlier.trace,
        None if is_wanted => format!("{:032x}", trace.value()),
        _ => return,
    };
    let sw8 = Sw8 {
        is_sampled: true,
        trace,
        span,
    };
    set(headers, SW8, sw8.header(&sw8_sender()));
}

/// Writes `traceparent`, and B3 in the forms that the headers have already. Only B3 can say that a trace is for debugging.
///
/// `random` is a trace whose id has arrived with W3C's flag for random ids. The flag must stay as long as the id does.
fn write(context: &TraceContext, random: Option<TraceId>, headers: &mut HeaderMap) {
    let Some((trace, span)) = context.ids else { return };
    let is_debug = context.sampling == Sampling::Debug;
    let is_accepted = is_debug || context.sampling == Sampling::Accepted;
    let has_b3 = is_debug || headers.contains_key("b3");
    let has_separate = SEPARATE.iter().any(|name| headers.contains_key(*name));
    for name in SEPARATE {
        headers.remove(name);
    }
    let mut set = |name, value| set(headers, name, value);
    let sampled = if is_accepted { SAMPLED } else { 0 };
    let flags = sampled | if random == Some(trace) { RANDOM } else { 0 };
    set("traceparent", format!("00-{:032x}-{span}-{flags:02x}", trace.value()));
    if has_b3 {
        set("b3", context.to_string());
    }
    if has_separate {
        set("x-b3-traceid", trace.to_string());
        set("x-b3-spanid", span.to_string());
        match is_debug {
            true => set("x-b3-flags", "1".to_owned()),
            false => set("x-b3-sampled", sampled.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hyper::header::HeaderName;

    /// Writes a context over these headers, and reads the result in each of its formats.
    fn written(sampling: Sampling, headers: &[(&'static str, &'static str)]) -> Vec<(&'static str, TraceContext)> {
        let header = |&(name, value): &(&'static str, &'static str)| {
            (HeaderName::from_static(name), HeaderValue::from_static(value))
        };
        let mut headers: HeaderMap = headers.iter().map(header).collect();
        let context = TraceContext {
            ids: TraceId::new(10).zip(SpanId::new(11)),
            sampling,
        };
        write(&context, None, &mut headers);
        let read = |format: &'static str| {
            let of_format = |name: &str| {
                name.starts_with(format)
                    .then(|| headers.get(name)?.to_str().ok())
                    .flatten()
            };
            Some((format, TraceContext::read(of_format)?))
        };
        let found: Vec<_> = ["traceparent", "b3", "x-b3-"].into_iter().filter_map(read).collect();
        assert!(found.iter().all(|(_, read)| read.ids == context.ids), "{headers:?}");
        found
    }

    #[test]
    fn a_context_replaces_the_earlier_one_in_the_formats_that_it_had() {
        let formats = |sampling, headers: &[(&'static str, &'static str)]| {
            let written = written(sampling, headers).into_iter();
            written
                .map(|(format, context)| (format, context.sampling))
                .collect::<Vec<_>>()
        };
        let separate = [
            ("x-b3-traceid", "1"),
            ("x-b3-spanid", "2"),
            ("x-b3-parentspanid", "3"),
            ("x-b3-flags", "1"),
        ];
        for sampling in [Sampling::Accepted, Sampling::Denied] {
            assert_eq!(formats(sampling, &[]), [("traceparent", sampling)]);
            assert_eq!(
                formats(sampling, &[("b3", "1-2-d")]),
                [("traceparent", sampling), ("b3", sampling)]
            );
            assert_eq!(
                formats(sampling, &separate),
                [("traceparent", sampling), ("x-b3-", sampling)]
            );
        }
        let debug = [
            ("traceparent", Sampling::Accepted),
            ("b3", Sampling::Debug),
            ("x-b3-", Sampling::Debug),
        ];
        assert_eq!(formats(Sampling::Debug, &[]), debug[..2]);
        assert_eq!(formats(Sampling::Debug, &separate), debug);
    }
}
