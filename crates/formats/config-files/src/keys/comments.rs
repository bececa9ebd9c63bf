//! No option names a comment, so one that may contain a secret never leaves the source.

use super::error::{KeyError, KeyProblem};
use super::listing::{KeyFormat, Listing};
use crate::secrets::may_tell_secret;
use crate::syntax::yaml_tree::{Tree, Value};
use std::ops::Range;

/// Returns the source without such comments, or `None` if it has none.
pub(super) fn without_secret_comments(source: &Listing) -> Result<Option<Listing>, KeyError> {
    let lines = &source.lines;
    let data = data_spans(source);
    let mut text = String::new();
    let mut end = 0;
    for line in lines.text.split_inclusive('\n') {
        let span = end..end + line.len();
        end = span.end;
        let comment = comment_start(source.format, line, span.start, &data);
        let Some(start) = comment.filter(|at| lines.has_secret(&span) || may_tell_secret(&line[*at..])) else {
            text.push_str(line);
            continue;
        };
        let before = line[..start].trim_end_matches([' ', '\t']);
        if !before.is_empty() {
            let line_break = &line[line.trim_end_matches(['\r', '\n']).len()..];
            text.extend([before, line_break]);
        }
    }
    if text == lines.text {
        return Ok(None);
    }
    // In properties, a comment decides whether a `#---` beside it begins a document.
    let cleaned = source.reread(&text)?;
    for key in &source.keys {
        if cleaned.key(&key.path).is_none_or(|it| it.values != key.values) {
            return Err(source.error(key.entries[0], KeyProblem::Unverified { key: key.label() }));
        }
    }
    Ok(Some(cleaned))
}

/// Returns the places in which a `#` is a part of a key or a value, in order.
fn data_spans(source: &Listing) -> Vec<Range<usize>> {
    let mut spans: Vec<_> = match source.format {
        KeyFormat::Properties => {
            let properties = source.entries.iter().filter(|entry| entry.parent.is_some());
            properties.map(|entry| entry.key.start..entry.end).collect()
        }
        KeyFormat::Yaml => {
            let nodes = Tree::read(&source.lines.text).into_iter().flat_map(|tree| tree.nodes);
            nodes
                .filter(|node| matches!(node.value, Value::Scalar(_)))
                .map(|node| node.span)
                .collect()
        }
    };
    spans.sort_unstable_by_key(|span| span.end);
    spans
}

fn comment_start(format: KeyFormat, line: &str, offset: usize, data: &[Range<usize>]) -> Option<usize> {
    let signs: &[char] = match format {
        KeyFormat::Yaml => &['#'],
        KeyFormat::Properties => &['#', '!'],
    };
    line.match_indices(signs).map(|(at, _)| at).find(|at| {
        let next = data.get(data.partition_point(|span| span.end <= offset + at));
        next.is_none_or(|span| span.start > offset + at)
    })
}
