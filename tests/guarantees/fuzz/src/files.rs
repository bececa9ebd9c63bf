//! Builds large files from short patterns. A cost that grows faster than its input shows only in them.

use std::io::{Cursor, Write};
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

/// Repeats every second part of the pattern, to about `bytes` in all. `§` separates the parts, and `¤` becomes the number of the copy.
pub fn expanded(pattern: &str, bytes: usize) -> String {
    let share = bytes / (pattern.split('§').count() / 2).max(1);
    let mut text = String::new();
    for (index, part) in pattern.split('§').enumerate() {
        if index % 2 == 0 || part.is_empty() {
            text.push_str(part);
        } else if part.contains('¤') {
            let end = text.len() + share;
            for number in 0.. {
                text.push_str(&part.replace('¤', &number.to_string()));
                if text.len() >= end {
                    break;
                }
            }
        } else {
            text.push_str(&part.repeat(share / part.len()));
        }
    }
    text
}

/// Returns a zip with one file.
///
/// # Panics
/// Panics if the name is not valid.
pub fn zipped(name: &str, text: &str) -> Vec<u8> {
    let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
    writer
        .start_file(name, SimpleFileOptions::default())
        .expect("the name is valid");
    writer.write_all(text.as_bytes()).expect("the zip is in memory");
    writer.finish().expect("the zip is in memory").into_inner()
}
