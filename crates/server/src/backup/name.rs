//! The name of a backup, such as `000042-20270115T080000Z-9f86d081.backup`.

use ring::digest::{SHA256, digest};
use std::fmt;
use time::UtcDateTime;
use time::format_description::well_known::Iso8601;
use time::format_description::well_known::iso8601::{Config, EncodedConfig, TimePrecision};

/// The basic format of ISO 8601 has no colons, which some file systems refuse.
const BASIC: EncodedConfig = Config::DEFAULT
    .set_use_separators(false)
    .set_time_precision(TimePrecision::Second { decimal_digits: None })
    .encode();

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
        let mut parts = text.strip_suffix(".backup")?.split('-');
        let (number, time, checksum) = (parts.next()?, parts.next()?, parts.next()?);
        let time = UtcDateTime::parse(time, &Iso8601::<BASIC>).ok()?;
        let name = Self {
            number: number.parse().ok()?,
            at_ms: u64::try_from(time.unix_timestamp()).ok()? * 1_000,
            checksum: u32::from_str_radix(checksum, 16).ok()?,
        };
        (name.to_string() == text).then_some(name)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = UtcDateTime::from_unix_timestamp((self.at_ms / 1_000) as i64).unwrap_or(UtcDateTime::MAX);
        let time = time.format(&Iso8601::<BASIC>).map_err(|_| fmt::Error)?;
        write!(f, "{:06}-{time}-{:08x}.backup", self.number, self.checksum)
    }
}

/// Returns the first eight digits that `sha256sum` prints.
pub(super) fn checksum(file: &[u8]) -> u32 {
    u32::from_be_bytes(*digest(&SHA256, file).as_ref().first_chunk().expect("it has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_one_spelling() {
        let text = "000042-20270115T080009Z-9f86d081.backup";
        let name = Name {
            number: 42,
            at_ms: 1_800_000_009_000,
            checksum: 0x9f86_d081,
        };
        assert_eq!((Name::parse(text), name.to_string().as_str()), (Some(name), text));
        for (usual, other) in [
            ("000042", "42"),
            ("09Z", "09.5Z"),
            ("Z", "+0000"),
            ("0115", "0230"),
            ("9f", "9F"),
        ] {
            assert_eq!(Name::parse(&text.replace(usual, other)), None, "{other}");
        }
    }
}
