//! A text that finds the line of an offset without scanning, because one line can have thousands of keys.

use super::error::{KeyError, KeyProblem, Side};
use crate::secrets::hidden_spans;
use std::ops::Range;
use std::sync::OnceLock;

pub(super) struct Lines {
    pub(super) text: String,
    pub(super) side: Side,
    starts: Vec<usize>,
    /// What a mask hides, in order. To find it takes longer than to parse the text.
    hidden: OnceLock<Vec<Range<usize>>>,
}

impl Lines {
    pub(super) fn new(text: &str, side: Side) -> Self {
        let later_starts = text.match_indices('\n').map(|(at, _)| at + 1);
        Self {
            text: text.to_owned(),
            side,
            starts: std::iter::once(0).chain(later_starts).collect(),
            hidden: OnceLock::new(),
        }
    }

    pub(super) fn get(&self, span: &Range<usize>) -> &str {
        &self.text[span.clone()]
    }

    /// Counts from 1.
    pub(super) fn number(&self, offset: usize) -> usize {
        self.starts.partition_point(|start| *start <= offset)
    }

    pub(super) fn start(&self, offset: usize) -> usize {
        self.starts[self.number(offset) - 1]
    }

    /// Returns the offset behind the line break.
    pub(super) fn end(&self, offset: usize) -> usize {
        self.starts.get(self.number(offset)).copied().unwrap_or(self.text.len())
    }

    pub(super) fn column(&self, offset: usize) -> usize {
        offset - self.start(offset)
    }

    /// Lets the whole text count as hidden, which saves the search for secrets.
    pub(super) fn hide_all(&mut self) {
        self.hidden = OnceLock::from(Vec::from_iter(std::iter::once(0..self.text.len())));
    }

    /// Whether a mask hides a part of the span.
    pub(super) fn has_secret(&self, span: &Range<usize>) -> bool {
        let hidden = self.hidden.get_or_init(|| hidden_spans(&self.text));
        let next = hidden.partition_point(|it| it.end <= span.start);
        hidden.get(next).is_some_and(|it| it.start < span.end)
    }

    /// Returns the comment lines directly above the line of `offset`. Lines that begin before `floor` belong to an earlier value.
    pub(super) fn comment_above(&self, offset: usize, floor: usize, signs: &[char]) -> Range<usize> {
        let end = self.start(offset);
        let mut start = end;
        while start > floor {
            let above = self.start(start - 1);
            if above < floor || !self.text[above..start].trim_start().starts_with(signs) {
                break;
            }
            start = above;
        }
        start..end
    }

    /// Returns the more frequent line break.
    pub(super) fn line_break(&self) -> &'static str {
        if 2 * self.text.matches("\r\n").count() >= self.starts.len() {
            "\r\n"
        } else {
            "\n"
        }
    }

    pub(super) fn error(&self, offset: usize, problem: KeyProblem) -> KeyError {
        KeyError {
            side: self.side,
            line: self.number(offset),
            problem,
        }
    }
}
