//! A secret that is written as an alias of YAML has its value at the anchor, under any name.

use super::blocks::entry;
use super::lines::lines;
use super::names::is_in_name;
use std::collections::HashSet;
use std::ops::Range;

/// Returns the places of the values that the `hidden` aliases stand for.
pub(super) fn shared_values(content: &str, hidden: &[Range<usize>]) -> Vec<Range<usize>> {
    let words = hidden
        .iter()
        .flat_map(|span| content[span.clone()].split([' ', '[', ',']));
    let aliases: HashSet<_> = words.filter_map(|word| first_name(word.strip_prefix('*')?)).collect();
    let mut found = Vec::new();
    if aliases.is_empty() {
        return found;
    }
    let mut anchor_indent = None;
    for (offset, line) in lines(content) {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        let is_inside =
            anchor_indent.is_some_and(|outer| indent > outer || (indent == outer && text.starts_with("- ")));
        let value = if is_inside {
            Some(entry(text).map_or(text, |(_, value)| value))
        } else {
            let value = behind_anchor(line, &aliases);
            anchor_indent = value.map(|_| indent);
            value
        };
        let end = offset + line.len();
        found.extend(value.filter(|it| !it.is_empty()).map(|it| end - it.len()..end));
    }
    found
}

fn behind_anchor<'a>(line: &'a str, aliases: &HashSet<&str>) -> Option<&'a str> {
    line.match_indices('&').find_map(|(at, _)| {
        let name = first_name(&line[at + 1..])?;
        let is_anchor = line[..at].ends_with([' ', '[', ',']) && aliases.contains(name);
        is_anchor.then(|| line[at + 1 + name.len()..].trim_start())
    })
}

fn first_name(text: &str) -> Option<&str> {
    text.split(|it| !is_in_name(it)).next().filter(|name| !name.is_empty())
}
