//! Times as text.

use time::format_description::well_known::Rfc3339;
use time::{OffsetDateTime, UtcDateTime};

/// Writes milliseconds since the Unix epoch as a date and a time in UTC, such as `2026-01-01T00:00:00`. Times after the year 9999
/// are written as its last second.
pub fn utc_date_time(ms: u64) -> String {
    let at = UtcDateTime::from_unix_timestamp((ms / 1_000) as i64).unwrap_or(UtcDateTime::MAX);
    let (hour, minute, second) = at.as_hms();
    format!("{}T{hour:02}:{minute:02}:{second:02}", at.date())
}

/// Reads a time of RFC 3339, such as `2026-01-01T08:00:00.250+08:00`. Returns milliseconds since the Unix epoch.
pub fn parse_date_time(text: &str) -> Option<u64> {
    let at = OffsetDateTime::parse(text, &Rfc3339).ok()?;
    (at.unix_timestamp_nanos() / 1_000_000).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_read_with_its_milliseconds_and_its_zone() {
        assert_eq!(
            parse_date_time("2023-11-15T06:13:20.250+08:00"),
            Some(1_700_000_000_250)
        );
        assert_eq!(parse_date_time("yesterday"), None);
    }

    #[test]
    fn dates_are_those_of_the_calendar_in_leap_years_and_others() {
        for (ms, text) in [
            (0, "1970-01-01T00:00:00"),
            (951_782_400_123, "2000-02-29T00:00:00"),
            (1_700_000_000_000, "2023-11-14T22:13:20"),
            (4_107_542_400_000, "2100-03-01T00:00:00"),
            (u64::MAX, "9999-12-31T23:59:59"),
        ] {
            assert_eq!(utc_date_time(ms), text);
        }
    }
}
