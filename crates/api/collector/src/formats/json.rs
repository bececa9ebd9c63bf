//! Reads JSON as senders of spans write it.

use muster_telemetry::zipkin::Text;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};
use std::fmt::Write as _;

/// The values of SkyWalking's enums `SpanType` and `SpanLayer`, which its agents send by name.
const ENUMS: [&[&str]; 2] = [
    &["Entry", "Exit", "Local"],
    &["Unknown", "Database", "RPCFramework", "Http", "MQ", "Cache", "FAAS"],
];

/// Reads a body. If it is not strictly JSON, it gets a second chance with what Zipkin's decoder tolerates: see [`repaired`].
pub(super) fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    let parsed = serde_json::from_slice(body).or_else(|error| match error.is_data() {
        true => Err(error),
        // Without a check for the end of the text.
        false => T::deserialize(&mut serde_json::Deserializer::from_str(&repaired(body))),
    });
    parsed.map_err(|error| error.to_string())
}

/// Corrects what senders get wrong in texts: a byte order mark, bytes that are not UTF-8, control characters, `\'`, and half of a
/// character that JavaScript or Java has cut in two. One such text would lose all spans of the request.
fn repaired(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let mut rest = text.trim_start_matches('\u{feff}');
    let (mut json, mut is_in_text) = (String::with_capacity(rest.len()), false);
    let unit = |text: &str| u16::from_str_radix(text.strip_prefix("\\u")?.get(..4)?, 16).ok();
    while let Some(first) = rest.chars().next() {
        let (length, replacement) = match (first, unit(rest)) {
            (_, Some(0xd800..0xdc00)) if matches!(unit(&rest[6..]), Some(0xdc00..0xe000)) => (12, None),
            (_, Some(0xd800..0xe000)) => (6, Some(char::REPLACEMENT_CHARACTER)),
            ('\\', _) if rest.starts_with("\\'") => (2, Some('\'')),
            ('\\', _) => (1 + rest[1..].chars().next().map_or(0, char::len_utf8), None),
            (..' ', _) if is_in_text => (1, Some(first)),
            _ => (first.len_utf8(), None),
        };
        is_in_text ^= first == '"';
        match replacement {
            Some(character) => write!(json, "\\u{:04x}", u32::from(character)).expect("memory can be written"),
            None => json.push_str(&rest[..length]),
        }
        rest = &rest[length..];
    }
    json
}

/// The type of a field in the JSON of protobuf.
pub(super) trait Field: Default {
    type Sent: DeserializeOwned;

    fn read(sent: Self::Sent) -> Option<Self>;
}

/// Reads a field. `null` is the same as a missing one, and numbers can be strings.
pub(super) fn lenient<'de, T: Field, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    let read = Option::deserialize(deserializer)?.map_or_else(|| Some(T::default()), T::read);
    read.ok_or_else(|| D::Error::custom("a value does not fit the type of its field"))
}

macro_rules! scalars {
    ($($kind:ty: $read:expr;)*) => {
        $(impl Field for $kind {
            type Sent = Text;

            fn read(sent: Text) -> Option<Self> {
                ($read)(sent)
            }
        })*
    };
}

scalars! {
    String: |sent: Text| Some(sent.0);
    bool: |sent: Text| sent.0.parse().ok();
    f64: |sent: Text| sent.0.parse().ok();
    i64: |sent: Text| sent.whole();
    u64: |sent: Text| sent.whole()?.try_into().ok();
    u32: |sent: Text| sent.whole()?.try_into().ok();
    i32: |sent: Text| sent.whole().or_else(|| by_name(&sent.0))?.try_into().ok();
}

fn by_name(name: &str) -> Option<i64> {
    let place = |names: &&[&str]| names.iter().position(|known| known.eq_ignore_ascii_case(name));
    ENUMS.iter().find_map(place)?.try_into().ok()
}

impl<T: Field> Field for Option<T> {
    type Sent = T::Sent;

    fn read(sent: T::Sent) -> Option<Self> {
        T::read(sent).map(Some)
    }
}

impl<T: DeserializeOwned> Field for Vec<T> {
    type Sent = Self;

    fn read(sent: Self) -> Option<Self> {
        Some(sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_texts_are_repaired_and_sound_ones_stay() {
        let body =
            b"\xef\xbb\xbf[\n\"a\tb\", \"\xff\", \"\\ud83d\", \"\\ud83d\\ude00\", \"it\\'s \\\\ud83d\\\"\"] rest";
        let texts = ["a\tb", "\u{fffd}", "\u{fffd}", "\u{1f600}", "it's \\ud83d\""];
        assert_eq!(parse::<Vec<String>>(body).unwrap(), texts);
        for wrong in [&b"[\"a"[..], b"[\"\\", b"[\"\\u", b"[\"\\ud83d"] {
            assert!(parse::<Vec<String>>(wrong).is_err());
        }
    }
}
