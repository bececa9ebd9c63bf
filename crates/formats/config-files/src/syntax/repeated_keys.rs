//! Counts keys that stand twice in the formats that allow it. Applications take the last value.

use serde_json::Value;
use std::collections::HashSet;

/// Returns how many entries of a content in the format `properties` or `json` have the key of an earlier one.
pub fn repeated_keys(format: &str, content: &str) -> usize {
    match &*format.to_ascii_lowercase() {
        "properties" => in_properties(content),
        "json" => {
            let json = super::json::without_comments(content);
            serde_json::from_slice(&json).map_or(0, |value| colons(&json).saturating_sub(keys(&value)))
        }
        _ => 0,
    }
}

fn in_properties(content: &str) -> usize {
    let (mut keys, mut repeated, mut continues) = (HashSet::new(), 0, false);
    for line in content.lines().map(str::trim_start) {
        if !continues && (line.is_empty() || line.starts_with(['#', '!'])) {
            continue;
        }
        if !continues {
            let mut is_escaped = false;
            let ends_key = |it| !std::mem::replace(&mut is_escaped, it == '\\') && "=: \t".contains(it);
            repeated += usize::from(!keys.insert(line.split(ends_key).next()));
        }
        continues = (line.len() - line.trim_end_matches('\\').len()) % 2 == 1;
    }
    repeated
}

/// Outside of strings, each key has one.
fn colons(json: &[u8]) -> usize {
    let (mut bytes, mut count, mut is_in_string) = (json.iter(), 0, false);
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_in_string = !is_in_string,
            b':' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

/// The parser limits the depth.
fn keys(value: &Value) -> usize {
    match value {
        Value::Object(entries) => entries.len() + entries.values().map(keys).sum::<usize>(),
        Value::Array(items) => items.iter().map(keys).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_second_entry_with_the_same_key_counts() {
        for (format, content, count) in [
            ("properties", "a=1\n  a : 2\na 3", 2),
            ("properties", "a=1\n#a=2\nb=\\\n  a=3\nc\\:a=1\nc\\:b=1", 0),
            ("json", r#"{"a":1,"b":[{"c":1,"c":2}],"a":2}"#, 2),
            ("json", r#"{"a":"\":","b":{"a":1}}"#, 0),
        ] {
            assert_eq!(repeated_keys(format, content), count, "{content}");
        }
    }
}
