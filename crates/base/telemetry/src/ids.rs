//! The ids of traces and spans.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;
use std::num::{NonZeroU64, NonZeroU128};
use std::str::FromStr;
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128};

/// A text is not the id of a trace or a span.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{text}' is not an id: it needs 1 to {digits_max} hexadecimal digits in lower case, and not only zeros")]
pub struct IdError {
    text: String,
    digits_max: usize,
}

/// The id of a trace: 128 bits, or 64 bits from older clients. Then the upper half is zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TraceId(NonZeroU128);

/// The id of a span in its trace.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpanId(NonZeroU64);

impl TraceId {
    /// Returns a new id of 128 bits.
    pub fn random() -> Self {
        Self(NonZeroU128::new(rand::random()).unwrap_or(NonZeroU128::MAX))
    }

    /// Returns the id with this value, or `None` for zero.
    pub fn new(value: u128) -> Option<Self> {
        NonZeroU128::new(value).map(Self)
    }

    /// Returns the id of a trace of SkyWalking, where any text is an id. 32 hexadecimal digits keep their value, and other texts are hashed.
    ///
    /// Services and collectors of all versions must agree on this mapping.
    pub fn from_skywalking(trace: &str) -> Self {
        let plain = trace.parse().ok().filter(|_| trace.len() == 32);
        plain.unwrap_or_else(|| Self(NonZeroU128::new(xxh3_128(trace.as_bytes())).unwrap_or(NonZeroU128::MAX)))
    }

    pub fn value(self) -> u128 {
        self.0.get()
    }

    /// The lower 64 bits. Some clients forward only these, so the parts of one trace can differ in the upper ones.
    pub fn low(self) -> u64 {
        self.value() as u64
    }
}

impl SpanId {
    /// Returns a new id.
    pub fn random() -> Self {
        Self(NonZeroU64::new(rand::random()).unwrap_or(NonZeroU64::MAX))
    }

    /// Returns the id with this value, or `None` for zero.
    pub fn new(value: u64) -> Option<Self> {
        NonZeroU64::new(value).map(Self)
    }

    /// Returns the id of a span of SkyWalking, which numbers the spans of each segment from 0. The first span of a segment whose id has 16
    /// hexadecimal digits gets this value: that is how muster names its own spans to SkyWalking's agents. Other ids are hashed.
    ///
    /// Services and collectors of all versions must agree on this mapping.
    pub fn from_skywalking(segment: &str, span: i32) -> Self {
        let plain = segment.parse().ok().filter(|_| segment.len() == 16 && span == 0);
        let hash = || xxh3_64_with_seed(segment.as_bytes(), span.cast_unsigned().into());
        plain.unwrap_or_else(|| Self(NonZeroU64::new(hash()).unwrap_or(NonZeroU64::MAX)))
    }

    pub fn value(self) -> u64 {
        self.0.get()
    }
}

/// Parses a number of at most `digits_max` hexadecimal digits in lower case.
pub(crate) fn parse_hex(text: &str, digits_max: usize) -> Result<u128, IdError> {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    Some(text)
        .filter(|text| text.len() <= digits_max && text.bytes().all(is_digit))
        .and_then(|text| u128::from_str_radix(text, 16).ok())
        .ok_or_else(|| not_an_id(text, digits_max))
}

fn not_an_id(text: &str, digits_max: usize) -> IdError {
    IdError {
        // Enough to recognize a longer text.
        text: text.chars().take(40).collect(),
        digits_max,
    }
}

impl FromStr for TraceId {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        Self::new(parse_hex(text, 32)?).ok_or_else(|| not_an_id(text, 32))
    }
}

impl FromStr for SpanId {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        Self::new(parse_hex(text, 16)? as u64).ok_or_else(|| not_an_id(text, 16))
    }
}

/// 32 digits, or 16 if the upper half is zero.
impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = if self.value() > u128::from(u64::MAX) { 32 } else { 16 };
        write!(f, "{:0digits$x}", self.value())
    }
}

/// 16 digits.
impl fmt::Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.value())
    }
}

impl Serialize for TraceId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Serialize for SpanId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for TraceId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

impl<'de> Deserialize<'de> for SpanId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trace_ids_have_16_or_32_digits() {
        let shown = |text: &str| text.parse::<TraceId>().unwrap().to_string();
        assert_eq!(shown("5982fe77008310cc"), "5982fe77008310cc");
        assert_eq!(shown("00000000000000005982fe77008310cc"), "5982fe77008310cc");
        assert_eq!(shown("a"), "000000000000000a");
        assert_eq!(shown("15982fe77008310cc"), "00000000000000015982fe77008310cc");
        assert_eq!(shown(&"f".repeat(32)), "f".repeat(32));
    }

    #[test]
    fn wrong_ids_are_refused() {
        for text in [
            "",
            "0",
            "0000000000000000",
            "ABCD",
            "xyz",
            "+1",
            "0x12",
            "é",
            &"1".repeat(33),
        ] {
            assert!(text.parse::<TraceId>().is_err(), "{text}");
        }
        for text in ["", "0", "ABCD", &"1".repeat(17)] {
            assert!(text.parse::<SpanId>().is_err(), "{text}");
        }
        assert_eq!(
            "ABCD".parse::<SpanId>().unwrap_err().to_string(),
            "'ABCD' is not an id: it needs 1 to 16 hexadecimal digits in lower case, and not only zeros"
        );
    }
}
