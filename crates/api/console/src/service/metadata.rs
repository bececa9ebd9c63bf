//! Metadata as people type it: `key=value` on each line, or a JSON object as in Nacos's console.

use crate::html::Texts;
use maud::{Html, html};
use muster_model::{ErrorKind, Metadata};
use muster_wire::{Refusal, parse_metadata};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// A key with one of these is a part of JSON, YAML or a URL.
const NOT_IN_KEYS: [char; 10] = ['"', '\'', '\u{201c}', '\u{201d}', '{', '}', '[', ']', '?', ','];

/// Reads what somebody has typed. Text that could mean two things is refused.
pub(crate) fn parse(text: &str) -> Result<Metadata, Refusal> {
    let text = text.trim_start_matches('\u{feff}').trim();
    if text.starts_with(['{', '[']) {
        return parse_json(text);
    }
    let mut pairs = BTreeMap::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let refused = || {
            Refusal::Rule(
                ErrorKind::MetadataNotPairs.with(format!("metadata needs key=value on each line, not {line}")),
            )
        };
        let has_several = line.contains(',') && line.split_terminator(',').filter_map(pair).count() > 1;
        let (key, value) = pair(line).filter(|_| !has_several).ok_or_else(refused)?;
        if pairs.insert(key.to_owned(), value.to_owned()).is_some() {
            return Err(Refusal::Rule(
                ErrorKind::MetadataKeyTwice.with(format!("metadata has the key {key} twice")),
            ));
        }
    }
    Ok(pairs.into_iter().collect())
}

fn pair(text: &str) -> Option<(&str, &str)> {
    let (key, value) = text.split_once('=')?;
    let key = key.trim();
    let is_key = !key.is_empty() && !key.contains(NOT_IN_KEYS) && !key.contains(char::is_whitespace);
    is_key.then_some((key, value.trim()))
}

fn parse_json(text: &str) -> Result<Metadata, Refusal> {
    let refused = |reason: String| {
        Refusal::Rule(ErrorKind::MetadataNotJson.with(format!("metadata is not a JSON object of texts: {reason}")))
    };
    let object: Map<String, Value> = serde_json::from_str(text).map_err(|error| refused(error.to_string()))?;
    let is_nested = |value: &Value| value.is_object() || value.is_array();
    match object.iter().find(|(_, value)| is_nested(value)) {
        Some((key, _)) => Err(refused(format!("put the value of {key} in quotes"))),
        None => parse_metadata(text),
    }
}

/// Writes metadata so that [`parse`] returns the same: as lines if possible, otherwise as JSON.
pub(crate) fn as_text(pairs: &[(String, String)]) -> String {
    let lines: Vec<_> = pairs.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let lines = lines.join("\n");
    // Browsers change control characters in a text area.
    let is_plain = !pairs.iter().any(|(_, value)| value.contains(char::is_control));
    if is_plain && parse(&lines).is_ok_and(|read| read == pairs.iter().cloned().collect::<Metadata>()) {
        return lines;
    }
    format!("{:#}", pairs.iter().cloned().collect::<Value>())
}

/// The text area for metadata.
pub(crate) fn field(texts: Texts, text: &str) -> Html {
    html! {
        label { b { (texts.metadata()) }
            textarea name="metadata" rows="5" spellcheck="false" { (text) }
            small { (texts.metadata_is()) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        let owned = pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        owned.collect()
    }

    #[test]
    fn json_and_lines_give_the_same_metadata() {
        let expected: Metadata = pairs(&[("url", "http://x/?a=1"), ("zone", "7")]).into_iter().collect();
        for text in [
            r#"{"url":"http://x/?a=1","zone":"7"}"#,
            "\u{feff} {\r\n\t\"zone\": 7,\r\n\t\"url\": \"http://x/?a=1\"\r\n}\r\n",
            "url=http://x/?a=1\nzone=7",
            "\r\n zone = 7 \r\n\r\nurl=http://x/?a=1\r\n",
        ] {
            assert_eq!(parse(text).unwrap(), expected, "{text}");
        }
        assert!(parse("{}").unwrap().is_empty() && parse(" ").unwrap().is_empty());
    }

    #[test]
    fn text_that_could_be_misread_is_refused() {
        for (text, reason) in [
            (r#"{"url":"http://x/?a=1",}"#, "line 1 column 24"),
            (r#"{"a":{"b":"c=d"}}"#, "the value of a"),
            (r#"["a=1"]"#, "JSON object"),
            (r#""url":"http://x/?a=1""#, "key=value"),
            ("url: http://x/a=1", "key=value"),
            ("a=1,b=2", "key=value"),
            ("a=1\na=2", "twice"),
        ] {
            let refused = parse(text).unwrap_err().to_string();
            assert!(refused.contains(reason), "{text}: {refused}");
        }
    }

    #[test]
    fn all_metadata_can_be_saved_as_the_form_shows_it() {
        for held in [
            ("methods", "get,put"),
            ("a", "1,b=2"),
            ("a", "two\r\nlines"),
            ("a", " space"),
            ("a=b", "c"),
            ("{", "}"),
            ("params", r#"{"a":"1"}"#),
        ] {
            let held = pairs(&[held]);
            let read = parse(&as_text(&held)).unwrap();
            assert_eq!(read, held.into_iter().collect::<Metadata>());
        }
        assert_eq!(as_text(&pairs(&[("a", "1,2"), ("b", "")])), "a=1,2\nb=");
    }
}
