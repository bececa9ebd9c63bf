//! Checks that applications can parse a content.

use serde::de::IgnoredAny;
use std::collections::HashSet;
use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::Marker;

/// The parser of XML needs stack for each level.
const XML_DEPTH_MAX: usize = 100;

/// The first mistake in a content. Lines and columns start at 1. The message quotes no value, because it could be a secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line}, column {column}: {message}")]
pub struct SyntaxError {
    pub line: usize,
    pub column: usize,
    pub message: String,
}

impl SyntaxError {
    fn at(content: &str, offset: usize, message: &str) -> Self {
        let before = &content.as_bytes()[..offset.min(content.len())];
        let line = before.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
        Self {
            line: before.split(|byte| *byte == b'\n').count(),
            column: String::from_utf8_lossy(line).chars().count() + 1,
            message: message.to_owned(),
        }
    }
}

/// Returns the format that the extension of an id stands for, or `text`.
pub fn format_of(id: &str) -> &'static str {
    let extension = id.rsplit_once('.').unwrap_or_default().1;
    match &*extension.to_ascii_lowercase() {
        "yml" | "yaml" => "yaml",
        "properties" => "properties",
        "json" => "json",
        "xml" => "xml",
        "toml" => "toml",
        "htm" | "html" => "html",
        _ => "text",
    }
}

/// Checks a content in the format `yaml`, `properties`, `json`, `xml` or `toml`. Other formats accept everything.
///
/// # Errors
/// Returns the first mistake.
pub fn check_syntax(format: &str, content: &str) -> Result<(), SyntaxError> {
    match &*format.to_ascii_lowercase() {
        "json" | "properties" if content.starts_with('\u{feff}') => {
            Err(SyntaxError::at(content, 0, "the text starts with a byte order mark"))
        }
        "yaml" | "yml" => yaml(content.trim_start_matches('\u{feff}')),
        "properties" => properties(content),
        "json" => json(content),
        "xml" => xml(content),
        "toml" => content.parse::<toml::Table>().map(drop).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start);
            SyntaxError::at(content, offset, &error.message().replace('\n', ": "))
        }),
        _ => Ok(()),
    }
}

/// Reads events and builds no tree, so aliases are not expanded and any tag is valid. Spring refuses a repeated key.
fn yaml(content: &str) -> Result<(), SyntaxError> {
    let error = |at: &Marker, message: &str| SyntaxError {
        line: at.line(),
        column: at.col() + 1,
        message: message.to_owned(),
    };
    let mut parser = Parser::new_from_str(content);
    // For each open mapping its keys, and whether a key comes next. `None` stands for a sequence.
    let mut open: Vec<Option<(HashSet<String>, bool)>> = Vec::new();
    loop {
        let (event, at) = parser.next_token().map_err(|it| error(it.marker(), it.info()))?;
        let ends = matches!(event, Event::MappingEnd | Event::SequenceEnd);
        if let (Some(Some((keys, is_key))), false) = (open.last_mut(), ends) {
            if let (Event::Scalar(key, ..), true) = (&event, *is_key)
                && key != "<<"
                && !keys.insert(key.clone())
            {
                return Err(error(&at, "this key occurs twice"));
            }
            *is_key = !*is_key;
        }
        match event {
            Event::StreamEnd => return Ok(()),
            Event::MappingStart(..) => open.push(Some((HashSet::new(), true))),
            Event::SequenceStart(..) => open.push(None),
            _ if ends => drop(open.pop()),
            _ => {}
        }
    }
}

/// Java reads every text as properties, except one with an incomplete `\uXXXX`.
fn properties(content: &str) -> Result<(), SyntaxError> {
    let (mut offset, mut continues) = (0, false);
    for line in content.split_inclusive('\n') {
        let is_comment = !continues && line.trim_start().starts_with(['#', '!']);
        let mut bytes = line.bytes().enumerate().filter(|_| !is_comment);
        continues = false;
        while let Some((at, _)) = bytes.find(|(_, byte)| *byte == b'\\') {
            let digits = line.as_bytes().get(at + 2..at + 6);
            match bytes.next().map(|(_, escaped)| escaped) {
                Some(b'u') if !digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit)) => {
                    let message = "\\u needs four hexadecimal digits; write \\\\ for a backslash";
                    return Err(SyntaxError::at(content, offset + at, message));
                }
                escaped => continues = matches!(escaped, Some(b'\r' | b'\n')),
            }
        }
        offset += line.len();
    }
    Ok(())
}

fn json(content: &str) -> Result<(), SyntaxError> {
    serde_json::from_str::<IgnoredAny>(content).map(drop).map_err(|error| {
        // The library counts columns in bytes.
        let lines = content.split_inclusive('\n').take(error.line().saturating_sub(1));
        let offset = lines.map(str::len).sum::<usize>() + error.column().saturating_sub(1);
        let message = error.to_string();
        SyntaxError::at(content, offset, message.split(" at line ").next().unwrap_or_default())
    })
}

fn xml(content: &str) -> Result<(), SyntaxError> {
    let content = &*without_document_type(content)?;
    if let Some(offset) = too_deep(content) {
        let message = format!("more than {XML_DEPTH_MAX} nested elements cannot be checked");
        return Err(SyntaxError::at(content, offset, &message));
    }
    match roxmltree::Document::parse(content) {
        Ok(_) => Ok(()),
        Err(error @ (roxmltree::Error::UnclosedRootNode | roxmltree::Error::UnexpectedEndOfStream)) => {
            Err(SyntaxError::at(content, content.len(), &error.to_string()))
        }
        Err(error) => Err(SyntaxError {
            line: error.pos().row as usize,
            column: error.pos().col as usize,
            message: error.to_string().replace(&format!(" at {}", error.pos()), ""),
        }),
    }
}

/// Replaces a reference to a document type by spaces. Declarations of its own are refused, because entities can expand to gigabytes.
fn without_document_type(content: &str) -> Result<String, SyntaxError> {
    let (before, rest) = content.split_at(content.find("<!DOCTYPE").unwrap_or(content.len()));
    let (reference, after) = rest.split_at(rest.find('>').map_or(0, |end| end + 1));
    if reference.contains('[') {
        return Err(SyntaxError::at(
            content,
            before.len(),
            "a document type with declarations cannot be checked",
        ));
    }
    Ok([before, &reference.replace(|it| it != '\n', " "), after].concat())
}

/// Returns the offset of the first element below [`XML_DEPTH_MAX`] others.
fn too_deep(content: &str) -> Option<usize> {
    let (mut depth, mut at) = (0_usize, 0);
    loop {
        at += content[at..].find('<')?;
        let rest = &content[at..];
        let skipped = [("<!--", "-->"), ("<![CDATA[", "]]>"), ("<?", "?>")];
        if let Some((start, end)) = skipped.iter().find(|(start, _)| rest.starts_with(start)) {
            at += start.len() + rest[start.len()..].find(end)?;
            continue;
        }
        let mut quote = None;
        let end = rest[1..].find(|character| {
            match quote {
                Some(open) if open == character => quote = None,
                None if matches!(character, '"' | '\'') => quote = Some(character),
                _ => {}
            }
            character == '<' || quote.is_none() && character == '>'
        });
        let tag = &rest[..1 + end?];
        match (tag.starts_with("</"), tag.ends_with('/')) {
            (true, _) => depth = depth.saturating_sub(1),
            (false, true) => {}
            (false, false) => depth += 1,
        }
        if depth > XML_DEPTH_MAX {
            return Some(at);
        }
        at += tag.len();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_applications_accept_is_valid() {
        for (format, content) in [
            (
                "yaml",
                "rules:\n- !SHARDING\n  a: ${B:c}\n---\nrules: {a: [a, a], b: {a: a}}\n",
            ),
            ("yaml", "\u{feff}a: &a {x: 1}\r\nb:\r\n  <<: *a\r\n  x: 2\r\n"),
            ("properties", "# c:\\users\na=c:\\\\users\\u00fc\nno separator"),
            ("json", "[{\"a\": 1e400}]"),
            ("xml", "<!DOCTYPE a SYSTEM \"a.dtd\"><a><!-- <b> --><b c='>'/></a>"),
            ("toml", "[a]\nb = 1"),
            ("text", "{"),
        ] {
            assert_eq!(check_syntax(format, content), Ok(()), "{content}");
        }
    }

    #[test]
    fn a_mistake_has_its_line_and_column_and_quotes_no_value() {
        for (format, content, position) in [
            ("yaml", "a: 1\nb: hunter2: c\n", (2, 11)),
            ("yaml", "a:\n  b: [1]\n  b: hunter2\n", (3, 3)),
            ("properties", "a=1\\\n  #ü\\user hunter2", (2, 5)),
            ("properties", "\u{feff}a=1", (1, 1)),
            ("json", "{\n\"ü\": hunter2}", (2, 6)),
            ("xml", "<a>\n <b>hunter2</a>", (2, 12)),
            ("xml", "<a>\nhunter2", (2, 8)),
            ("toml", "a = 1\nb = hunter2", (2, 5)),
        ] {
            let error = check_syntax(format, content).unwrap_err();
            assert_eq!((error.line, error.column), position, "{content}: {error}");
            assert!(!error.message.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn aliases_are_not_expanded() {
        let level = |n: usize| format!("a{n}: &a{n} [*a{0}, *a{0}, *a{0}]\n", n - 1);
        let content = format!("a0: &a0 x\n{}", (1..60).map(level).collect::<String>());
        assert_eq!(check_syntax("yaml", &content), Ok(()));
    }

    #[test]
    fn deep_nesting_does_not_overflow_the_stack() {
        for (format, level) in [
            ("yaml", "["),
            ("json", "["),
            ("toml", "a={"),
            ("xml", "<a>"),
            ("xml", "<a b='/>'><!--</a>-->"),
        ] {
            assert!(check_syntax(format, &level.repeat(50_000)).is_err(), "{level}");
        }
        assert_eq!(check_syntax("yaml", &"- ".repeat(50_000)), Ok(()));
    }
}
