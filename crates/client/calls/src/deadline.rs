//! Tells the called service how long the caller waits.

use http::HeaderMap;
use http::header::{CONTENT_TYPE, HeaderValue};
use std::time::Duration;

/// The milliseconds that are left for the answer. A duration and not a time, because clocks differ.
const TIMEOUT: &str = "x-muster-timeout-ms";
const GRPC_TIMEOUT: &str = "grpc-timeout";
/// gRPC allows eight digits.
const GRPC_MAX: u64 = 99_999_999;

/// Returns how long the caller waits, if it says so.
pub(crate) fn read(headers: &HeaderMap) -> Option<Duration> {
    let text = |name| headers.get(name)?.to_str().ok();
    let ours = text(TIMEOUT).and_then(|ms| ms.parse().ok()).map(Duration::from_millis);
    ours.into_iter().chain(text(GRPC_TIMEOUT).and_then(grpc_timeout)).min()
}

/// Says that the caller waits for `left`.
pub(crate) fn write(headers: &mut HeaderMap, left: Duration) {
    let left_ms = left.as_millis() as u64;
    headers.insert(TIMEOUT, left_ms.into());
    let content = headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes);
    if content.is_some_and(|content| content.starts_with(b"application/grpc"))
        && let Ok(value) = format!("{}m", left_ms.min(GRPC_MAX)).parse()
    {
        headers.insert(GRPC_TIMEOUT, value);
    }
}

/// Reads a number with a unit, such as `250m` for 250 ms.
fn grpc_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let value: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(value.checked_mul(3_600)?)),
        "M" => Some(Duration::from_secs(value.checked_mul(60)?)),
        "S" => Some(Duration::from_secs(value)),
        "m" => Some(Duration::from_millis(value)),
        "u" => Some(Duration::from_micros(value)),
        "n" => Some(Duration::from_nanos(value)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grpc_call_has_its_deadline_in_both_headers() {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc+proto"));
        write(&mut headers, Duration::from_millis(250));
        assert_eq!(headers[TIMEOUT], "250");
        assert_eq!(headers[GRPC_TIMEOUT], "250m");
        assert_eq!(read(&headers), Some(Duration::from_millis(250)));
    }

    #[test]
    fn the_shortest_timeout_counts_and_invalid_ones_are_ignored() {
        let mut headers = HeaderMap::new();
        for (ours, grpc, expected) in [
            ("3000", "2S", Some(2_000)),
            ("100", "1H", Some(100)),
            ("soon", "1M", Some(60_000)),
            ("-1", "7x", None),
            ("", "", None),
        ] {
            headers.insert(TIMEOUT, ours.parse().unwrap());
            headers.insert(GRPC_TIMEOUT, grpc.parse().unwrap());
            assert_eq!(read(&headers), expected.map(Duration::from_millis), "{ours} {grpc}");
        }
    }
}
