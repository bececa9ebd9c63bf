//! Times as text.

use time::UtcDateTime;

/// Writes milliseconds since the Unix epoch as a date and a time in UTC, such as `2026-01-01T00:00:00`. Times after the year 9999
/// are written as its last second.
pub fn utc_date_time(ms: u64) -> String {
    let at = UtcDateTime::from_unix_timestamp((ms / 1_000) as i64).unwrap_or(UtcDateTime::MAX);
    let (hour, minute, second) = at.as_hms();
    format!("{}T{hour:02}:{minute:02}:{second:02}", at.date())
}

#[cfg(test)]
mod tests {
    use super::*;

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
