//! Reads JSON as senders of spans write it.

pub(super) use muster_telemetry::protobuf_json::lenient;
use serde::de::DeserializeOwned;
use std::fmt::Write as _;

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
