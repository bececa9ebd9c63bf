//! What a line is for a mask.

/// Returns the lines that are not blank, with their offsets. A lone CR ends a line in all formats. YAML's other breaks can be inside a
/// secret in properties.
pub(super) fn lines(content: &str) -> impl Iterator<Item = (usize, &str)> {
    let is_break = |it: char| it == '\n' || it == '\r';
    let mut end = 0;
    content.split_inclusive(is_break).filter_map(move |line| {
        let start = end;
        end += line.len();
        (!line.trim().is_empty()).then(|| (start, line.trim_end_matches(is_break)))
    })
}
