//! Turns bytes into text. Nothing is guessed.

use crate::Cause;
use muster_model::ErrorKind;
use std::borrow::Cow;
use std::str::FromStr;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// The first bytes of files that people give in place of a text file.
const OTHER_FORMATS: [(&[u8], ErrorKind, &str); 6] = [
    (
        b"PK\x03\x04",
        ErrorKind::FileUnreadable,
        "a zip archive or a workbook; unpack it, or save it as CSV",
    ),
    (
        b"\xd0\xcf\x11\xe0",
        ErrorKind::FileIsOfficeDocument,
        "an Office document; save it as CSV",
    ),
    (b"\x1f\x8b", ErrorKind::FileIsGzip, "compressed with gzip; unpack it"),
    (
        b"PGDMP\x01",
        ErrorKind::FileIsPgArchive,
        "an archive of pg_dump; convert it with pg_restore -f",
    ),
    (b"\xff\xfe\0\0", ErrorKind::FileIsUtf32, "in UTF-32; save it as UTF-8"),
    (b"\0\0\xfe\xff", ErrorKind::FileIsUtf32, "in UTF-32; save it as UTF-8"),
];

/// An encoding that the user has named, by a label of the WHATWG Encoding Standard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(&'static encoding_rs::Encoding);

#[derive(Debug, thiserror::Error)]
#[error("unknown encoding; examples are gbk, big5, shift_jis, euc-kr, windows-1251, latin1 and utf-16le")]
pub struct UnknownLabel;

impl FromStr for Encoding {
    type Err = UnknownLabel;

    fn from_str(label: &str) -> Result<Self, UnknownLabel> {
        let found = encoding_rs::Encoding::for_label_no_replacement(label.as_bytes());
        found.map(Self).ok_or(UnknownLabel)
    }
}

/// Decodes a text in the encoding of its byte order mark, or else in `named`, or else in UTF-8. Removes the mark, and keeps the line ends.
///
/// # Errors
/// The bytes are not valid in that encoding, or are no text.
pub fn decode(bytes: &[u8], named: Option<Encoding>) -> Result<Cow<'_, str>, Cause> {
    refuse_other_formats(bytes)?;
    let unmarked = (named.map_or(encoding_rs::UTF_8, |named| named.0), 0);
    let (encoding, mark_bytes) = encoding_rs::Encoding::for_bom(bytes).unwrap_or(unmarked);
    let bytes = &bytes[mark_bytes..];
    if encoding == encoding_rs::UTF_8 {
        return Ok(utf8(bytes)?.trim_start_matches(BYTE_ORDER_MARK).into());
    }
    let text = encoding.decode_without_bom_handling_and_without_replacement(bytes);
    text.ok_or(match mark_bytes {
        0 => Cause::WrongEncoding(encoding.name()),
        _ => Cause::DamagedUtf16,
    })
}

/// As [`decode`], for a file whose encoding no option can name.
pub(crate) fn decode_unicode(bytes: &[u8]) -> Result<Cow<'_, str>, Cause> {
    decode(bytes, None).map_err(|cause| match cause {
        Cause::UnknownEncoding { line } => Cause::NotUnicode { line },
        other => other,
    })
}

/// Returns the text if it is UTF-8, unchanged.
///
/// # Errors
/// It is not, or has a NUL at its start. UTF-16 without a byte order mark does, and would otherwise pass if it has only ASCII.
pub fn utf8(bytes: &[u8]) -> Result<&str, Cause> {
    if bytes.iter().take(2).any(|byte| *byte == 0) {
        return Err(Cause::UnknownEncoding { line: 1 });
    }
    str::from_utf8(bytes).map_err(|error| Cause::UnknownEncoding {
        line: LineCounter::new(bytes).line_of(error.valid_up_to()),
    })
}

/// Decodes a file of keys or certificates. These are ASCII, so comments between them can be in any encoding.
pub fn decode_keys(bytes: &[u8]) -> String {
    let (text, ..) = encoding_rs::UTF_8.decode(bytes);
    let text = text.replace(BYTE_ORDER_MARK, "");
    // Next to LF, a single CR ends no line: that would turn the rest of a comment into a key.
    if text.contains('\n') {
        text.replace("\r\n", "\n")
    } else {
        unify_line_ends(&text)
    }
}

/// Replaces the line ends of Windows (CRLF) and of classic Mac OS (CR) by LF.
pub fn unify_line_ends(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

pub(crate) fn refuse_other_formats(bytes: &[u8]) -> Result<(), Cause> {
    let found = OTHER_FORMATS.iter().find(|(start, ..)| bytes.starts_with(start));
    found.map_or(Ok(()), |(_, kind, format)| Err(Cause::OtherFormat(kind.with(*format))))
}

/// Returns the order of the bytes, if they start with the byte order mark of UTF-16.
pub(crate) fn utf16_of(bytes: &[u8]) -> Option<&'static encoding_rs::Encoding> {
    let (encoding, _) = encoding_rs::Encoding::for_bom(bytes)?;
    (encoding != encoding_rs::UTF_8).then_some(encoding)
}

/// Finds the lines of positions that do not decrease.
pub(crate) struct LineCounter<'a> {
    bytes: &'a [u8],
    counted: usize,
    line: usize,
}

impl<'a> LineCounter<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self {
            bytes,
            counted: 0,
            line: 1,
        }
    }

    pub(crate) fn line_of(&mut self, position: usize) -> usize {
        let bytes = self.bytes;
        let ends_line = |&at: &usize| bytes[at] == b'\n' || (bytes[at] == b'\r' && bytes.get(at + 1) != Some(&b'\n'));
        self.line += (self.counted..position).filter(ends_line).count();
        self.counted = self.counted.max(position);
        self.line
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "name = \u{914d}\u{7f6e}\u{4e2d}\u{5fc3}\r\nnext\n";

    fn little(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn a_byte_order_mark_or_a_name_gives_the_encoding_and_the_mark_wins() {
        let marked = format!("\u{feff}{TEXT}");
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for (bytes, label) in [
            (TEXT.as_bytes().to_vec(), ""),
            (marked.as_bytes().to_vec(), "gbk"),
            (little(&marked), ""),
            (little(TEXT), "utf-16le"),
            (big, "latin1"),
            (encoding_rs::GBK.encode(TEXT).0.into_owned(), "GBK"),
            (encoding_rs::BIG5.encode(TEXT).0.into_owned(), "big5"),
        ] {
            assert_eq!(decode(&bytes, label.parse().ok()).unwrap(), TEXT, "{label}");
        }
    }

    #[test]
    fn no_encoding_is_guessed_and_the_refusal_names_the_line_and_the_option() {
        let moscow = encoding_rs::WINDOWS_1251.encode("a\ncity=\u{41c}\u{43e}\u{441}\u{43a}\u{432}\u{430}");
        for (bytes, line) in [
            (&b"a\r\nGr\xf6\xdfe"[..], 2),
            (&moscow.0, 2),
            (&encoding_rs::GBK.encode(TEXT).0, 1),
            (&little("a=1"), 1),
        ] {
            let message = decode(bytes, None).unwrap_err().to_string();
            assert!(message.starts_with(&format!("line {line} ")), "{message}");
            assert!(message.contains("--encoding") && message.contains("GBK"), "{message}");
        }
        let wrong = decode(b"a\xff", "gbk".parse().ok()).unwrap_err();
        assert!(wrong.to_string().starts_with("is not valid GBK"), "{wrong}");
    }

    #[test]
    fn comments_between_keys_can_be_in_any_encoding_and_stay_comments() {
        assert_eq!(decode_keys(b"\xef\xbb\xbf# f\xfcr\r\nkey\r\n"), "# f\u{fffd}r\nkey\n");
        assert_eq!(decode_keys(b"\xff\xfe#\0\r\0k\0"), "#\nk");
        assert_eq!(decode_keys(b"#\rold\nkey"), "#\rold\nkey");
    }

    #[test]
    fn what_is_no_text_is_named() {
        for (bytes, expected) in [
            (&b"PK\x03\x04\x14\0"[..], "zip archive"),
            (b"\x1f\x8b\x08", "gzip"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
            (b"\xff\xfea\0b", "cut off"),
        ] {
            assert!(
                decode(bytes, None).unwrap_err().to_string().contains(expected),
                "{expected}"
            );
        }
    }
}
