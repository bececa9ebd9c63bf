//! The name of a backup, such as `000042-20270115T080000Z-9f86d081.backup`.

use muster_model::utc_date_time;
use ring::digest::{SHA256, digest};
use std::fmt;
use time::{Date, Month};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Name {
    /// Orders the backups, because a clock can go back.
    pub(super) number: u64,
    /// In whole seconds.
    pub(super) at_ms: u64,
    /// Tells a damaged file from one with another key.
    pub(super) checksum: u32,
}

impl Name {
    /// Returns `None` for any name that a node does not write.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (number, rest) = text.split_once('-')?;
        let pair = |at: usize| rest.get(at..at + 2)?.parse::<u8>().ok();
        let (year, month) = (rest.get(..4)?.parse().ok()?, Month::try_from(pair(4)?).ok()?);
        let date = Date::from_calendar_date(year, month, pair(6)?).ok()?;
        let time = date.with_hms(pair(9)?, pair(11)?, pair(13)?).ok()?;
        let name = Self {
            number: number.parse().ok()?,
            at_ms: u64::try_from(time.as_utc().unix_timestamp()).ok()? * 1_000,
            checksum: u32::from_str_radix(rest.get(17..25)?, 16).ok()?,
        };
        (name.to_string() == text).then_some(name)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = utc_date_time(self.at_ms).replace(['-', ':'], "");
        write!(f, "{:06}-{time}Z-{:08x}.backup", self.number, self.checksum)
    }
}

/// Returns the first eight digits that `sha256sum` prints.
pub(super) fn checksum(file: &[u8]) -> u32 {
    u32::from_be_bytes(*digest(&SHA256, file).as_ref().first_chunk().expect("it has 32 bytes"))
}
