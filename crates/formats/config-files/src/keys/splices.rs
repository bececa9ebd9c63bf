//! Changes of a text, which are applied together in one pass. All other bytes stay.

use super::lines::Lines;
use std::cmp::Reverse;
use std::ops::Range;

/// Where new lines go.
#[derive(Clone, Copy)]
pub(super) struct Gap {
    /// The start of a line, or the end of the text.
    pub(super) offset: usize,
    /// That of the keys in the section which gets the lines.
    pub(super) column: usize,
}

/// Its texts have LF between their lines.
pub(super) enum Splice {
    Replace { span: Range<usize>, text: String },
    Insert { gap: Gap, comment: String, lines: String },
}

impl Splice {
    /// Several sections can end at one offset. The innermost gets its lines first, because a line of an outer section ends it.
    fn order(&self) -> (usize, u8, Reverse<usize>) {
        match self {
            // The value for a `key:` at the very end of the text.
            Self::Replace { span, .. } if span.is_empty() => (span.start, 0, Reverse(0)),
            Self::Insert { gap, .. } => (gap.offset, 1, Reverse(gap.column)),
            Self::Replace { span, .. } => (span.start, 2, Reverse(0)),
        }
    }
}

/// Returns `None` if a splice begins inside a span that another one replaces.
pub(super) fn apply(original: &Lines, mut splices: Vec<Splice>) -> Option<String> {
    // The sort is stable, so the lines for one gap keep their order.
    splices.sort_by_key(Splice::order);
    let line_break = original.line_break();
    let mut result = String::new();
    // `result` stands for the original up to `copied`, which never goes back. So no byte is written twice.
    let mut copied = 0;
    // The end of the last replaced span. It only serves to refuse an insertion into that span. A gap between `replaced` and `copied` is
    // legal: it is in a comment that an earlier key has reused.
    let mut replaced = 0;
    for splice in splices {
        match splice {
            Splice::Replace { span, .. } if span.start < copied => return None,
            Splice::Insert { gap, .. } if gap.offset < replaced => return None,
            Splice::Replace { span, text } => {
                result.push_str(&original.text[copied..span.start]);
                result.push_str(&text.replace('\n', line_break));
                (replaced, copied) = (span.end, span.end);
            }
            Splice::Insert { gap, comment, lines } => {
                // An earlier key for this gap can have gone below a comment. This one follows it.
                let start = gap.offset.max(copied);
                result.push_str(&original.text[copied..start]);
                // If the comment stands here already, the key goes below it.
                let (present, new) = match same_lines(&original.text[start..], &comment) {
                    Some(present) => (present, lines),
                    None => ("", comment + &lines),
                };
                result.push_str(present);
                if !result.is_empty() && !result.ends_with('\n') {
                    result.push_str(line_break);
                }
                result.push_str(&new.replace('\n', line_break));
                copied = start + present.len();
            }
        }
    }
    Some(result + &original.text[copied..])
}

/// Returns the start of `text` if it has the lines of `comment`, whatever their indentation.
pub(super) fn same_lines<'a>(text: &'a str, comment: &str) -> Option<&'a str> {
    let mut rest = text;
    for line in comment.lines() {
        let after = skip(rest, b" \t\r\n").strip_prefix(line.trim())?;
        rest = match skip(after, b" \t\r") {
            "" => "",
            line_end => line_end.strip_prefix('\n')?,
        };
    }
    Some(&text[..text.len() - rest.len()])
}

/// Many new keys can look at the same blanks, so skipping them without a limit would be quadratic.
fn skip<'a>(text: &'a str, blanks: &[u8]) -> &'a str {
    const BLANKS_MAX: usize = 200;
    &text[text
        .bytes()
        .take(BLANKS_MAX)
        .take_while(|it| blanks.contains(it))
        .count()..]
}

/// Moves all lines but the first, as their key moves from the column `from` to `to`. The result ends with a line break.
pub(super) fn shifted(text: &str, from: usize, to: usize) -> String {
    let mut lines = text.lines();
    let mut result = format!("{}\n", lines.next().unwrap_or_default());
    for line in lines {
        if !line.is_empty() {
            let indent = line.len() - line.trim_start_matches(' ').len();
            result.extend([&" ".repeat(to), &line[indent.min(from)..]]);
        }
        result.push('\n');
    }
    result
}
