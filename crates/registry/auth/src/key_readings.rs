//! How the versions of Nacos turn the text of their token key into bytes. They agree about correct base64, and differ about other texts.

use base64::Engine;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use serde::{Deserialize, Serialize};

/// Java needs no padding, and ignores the bits that fill no byte.
pub(crate) const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize, Serialize)]
pub(crate) enum Reading {
    /// Nacos 2.2.1 to 2.2.4, if the text is base64.
    Base64,
    /// All other versions.
    LenientBase64,
    /// Nacos 2.2.1 to 2.2.4, if the text is not base64.
    Ascii,
    /// Nacos 2.1, if the text is not even lenient base64.
    Utf8,
}

impl Reading {
    pub(crate) const ALL: [Self; 4] = [Self::Base64, Self::LenientBase64, Self::Ascii, Self::Utf8];

    /// Returns `None` if no version reads this text in this way.
    pub(crate) fn of(self, text: &str) -> Option<Vec<u8>> {
        match self {
            Self::Base64 => BASE64.decode(text).ok(),
            Self::LenientBase64 => lenient_base64(text),
            Self::Ascii if is_base64_for_java(text) => None,
            Self::Ascii => Some(
                text.chars()
                    .map(|c| if c.is_ascii() { c as u8 } else { b'?' })
                    .collect(),
            ),
            Self::Utf8 if lenient_base64(text).is_some() => None,
            Self::Utf8 => Some(text.into()),
        }
    }
}

fn is_base64_for_java(text: &str) -> bool {
    let has_half_a_padding = text.ends_with('=') && !text.len().is_multiple_of(4);
    BASE64.decode(text).is_ok() && !has_half_a_padding
}

/// Ignores foreign characters at both ends, accepts any length, and takes `=` for six zero bits.
fn lenient_base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_matches(|c: char| !c.is_ascii_alphanumeric() && !"+/=".contains(c));
    let padding = text.bytes().rev().take(2).take_while(|byte| *byte == b'=').count();
    let filling = "A".repeat(text.len().next_multiple_of(4) - text.len());
    let mut bytes = BASE64.decode(text.replace('=', "A") + &filling).ok()?;
    bytes.truncate((text.len() * 6 / 8).checked_sub(padding)?);
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_has_the_bytes_that_each_version_of_nacos_gives_it() {
        for (text, expected) in [
            ("YWJj", [Some("abc"), Some("abc"), None, None]),
            ("YWI=", [Some("ab"), Some("ab"), None, None]),
            ("YWJ", [Some("ab"), Some("ab"), None, None]),
            ("YWJjZ", [None, Some("abc"), Some("YWJjZ"), None]),
            ("YWJjZA=", [Some("abcd"), Some("abcd"), Some("YWJjZA="), None]),
            ("YWJj=", [None, Some("ab"), Some("YWJj="), None]),
            ("'YWJj!", [None, Some("abc"), Some("'YWJj!"), None]),
            ("a-b", [None, None, Some("a-b"), Some("a-b")]),
            ("a\u{e9}b", [None, None, Some("a?b"), Some("a\u{e9}b")]),
        ] {
            let expected = expected.map(|bytes| bytes.map(Vec::from));
            assert_eq!(Reading::ALL.map(|reading| reading.of(text)), expected, "{text}");
        }
    }
}
