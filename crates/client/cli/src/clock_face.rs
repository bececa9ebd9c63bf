//! Formats times.

use time::{Duration, UtcDateTime};

/// A time after the year 9999 becomes the end of that year.
fn utc(wall_ms: u64) -> UtcDateTime {
    UtcDateTime::UNIX_EPOCH.saturating_add(Duration::milliseconds(wall_ms.try_into().unwrap_or(i64::MAX)))
}

/// Formats milliseconds since the Unix epoch as `12:34:56.789Z`, in UTC like the logs of the servers.
pub fn time_of_day(wall_ms: u64) -> String {
    let (hours, minutes, seconds, ms) = utc(wall_ms).as_hms_milli();
    format!("{hours:02}:{minutes:02}:{seconds:02}.{ms:03}Z")
}

/// Formats a time in the past: `12:34:56.789Z` today, else with the number of days.
pub fn past_time(wall_ms: u64, now_ms: u64) -> String {
    let time = time_of_day(wall_ms);
    match (utc(now_ms).date() - utc(wall_ms).date()).whole_days() {
        ..=0 => time,
        1 => format!("yesterday {time}"),
        days => format!("{days} days ago {time}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_day_is_utc() {
        // 2023-11-14 22:13:20 UTC
        assert_eq!(time_of_day(1_700_000_000_123), "22:13:20.123Z");
    }

    #[test]
    fn a_time_on_an_earlier_day_says_how_many_days_ago() {
        let event = 1_700_000_000_123;
        for (hours, text) in [
            (0, "22:13:20.123Z"),
            (1, "22:13:20.123Z"),
            (2, "yesterday 22:13:20.123Z"),
            (26, "2 days ago 22:13:20.123Z"),
        ] {
            assert_eq!(past_time(event, event + hours * 3_600_000), text);
        }
        assert_eq!(past_time(event, 0), "22:13:20.123Z", "the clock of the server is ahead");
    }
}
