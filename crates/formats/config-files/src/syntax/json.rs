//! JSON as Spring Cloud Alibaba reads it, which allows the comments of Java and a byte order mark.

use super::SyntaxError;
use serde::de::IgnoredAny;

pub(super) fn check(content: &str) -> Result<(), SyntaxError> {
    let plain = without_comments(content);
    serde_json::from_slice::<IgnoredAny>(&plain).map(drop).map_err(|error| {
        // The library counts columns in bytes.
        let lines = content.split_inclusive('\n').take(error.line().saturating_sub(1));
        let offset = lines.map(str::len).sum::<usize>() + error.column().saturating_sub(1);
        let message = error.to_string();
        SyntaxError::of_library(content, offset, message.split(" at line ").next().unwrap_or_default())
    })
}

/// Replaces comments and the byte order mark by spaces, so that all other bytes keep their line and column.
pub(super) fn without_comments(content: &str) -> Vec<u8> {
    let mut plain = content.as_bytes().to_vec();
    let mut at = content.len() - content.trim_start_matches('\u{feff}').len();
    plain[..at].fill(b' ');
    let mut is_in_string = false;
    while at < plain.len() {
        let comment_bytes = match (is_in_string, &plain[at..]) {
            (false, [b'/', b'/', ..]) => content[at..].find(['\r', '\n']).unwrap_or(content.len() - at),
            (false, [b'/', b'*', ..]) => match content[at + 2..].find("*/") {
                Some(inner) => inner + 4,
                // The parser refuses it.
                None => break,
            },
            (_, rest) => {
                is_in_string ^= rest[0] == b'"';
                at += if rest[0] == b'\\' { 2 } else { 1 };
                continue;
            }
        };
        let comment = plain[at..at + comment_bytes].iter_mut();
        comment.filter(|byte| **byte != b'\n').for_each(|byte| *byte = b' ');
        at += comment_bytes;
    }
    plain
}
