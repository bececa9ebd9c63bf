//! Splits YAML into tokens. Indentation becomes tokens that start and end a block.

use super::reader::{END, Reader, is_blank};
use crate::syntax::error::{Checked, Mistake, ensure};
use crate::syntax::fault::SyntaxFault;
use std::collections::VecDeque;

/// The most characters between the start of a key and its colon, in YAML 1.1.
const KEY_LENGTH_MAX: usize = 1024;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    End,
    Directive,
    DocumentStart,
    DocumentEnd,
    BlockSequence,
    BlockMapping,
    BlockEnd,
    /// One of `[]{},`.
    Flow(char),
    Dash,
    Key,
    Colon,
    Alias,
    Anchor,
    Tag,
    Plain,
    /// In quotes, or below `|` or `>`.
    Text,
}

pub(super) struct Token {
    pub(super) kind: Kind,
    pub(super) offset: usize,
    /// Equals `offset` for the tokens that only indentation or a later colon implies.
    pub(super) end: usize,
    pub(super) text: String,
}

/// A token that starts a key if a colon follows in its line.
struct Candidate {
    /// Counts all tokens.
    number: usize,
    brackets: usize,
    offset: usize,
    line: usize,
    column: usize,
    /// Nothing but a key can stand in its column.
    is_required: bool,
}

#[derive(Default)]
pub(super) struct Tokens<'a> {
    reader: Reader<'a>,
    /// Waits until it is known where keys start.
    queue: VecDeque<Token>,
    taken: usize,
    /// At most one for each open bracket, the outermost first.
    candidates: VecDeque<Candidate>,
    /// The columns of the open blocks.
    indents: Vec<usize>,
    brackets: usize,
    /// Whether a key or an item can start at the position.
    allows_key: bool,
}

impl<'a> Tokens<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self {
            reader: Reader::new(text),
            allows_key: true,
            ..Self::default()
        }
    }

    pub(super) fn peek(&mut self) -> Checked<&Token> {
        while self.queue.is_empty() || self.candidates.front().is_some_and(|it| it.number == self.taken) {
            self.scan()?;
        }
        Ok(&self.queue[0])
    }

    /// Takes the next token if it is of one of the kinds.
    pub(super) fn take(&mut self, kinds: &[Kind]) -> Checked<Option<Token>> {
        if !kinds.contains(&self.peek()?.kind) {
            return Ok(None);
        }
        self.taken += 1;
        Ok(self.queue.pop_front())
    }

    /// Queues the next token, after the ends of the blocks that it leaves.
    fn scan(&mut self) -> Checked {
        let in_brackets = self.brackets > 0;
        loop {
            // Since Spring Boot 4.2, tabs may end a gap between brackets.
            self.reader.until(|it| it != ' ');
            if in_brackets && self.reader.peek(0) == '\t' {
                self.reader.until(|it| it != '\t');
                ensure(self.reader.peek(0) != ' ', self.reader.offset - 1, SyntaxFault::Tab)?;
            }
            if !self.reader.skip_line_end() {
                break;
            }
            self.allows_key |= !in_brackets;
        }
        self.expire_candidates()?;
        let offset = self.reader.offset;
        let first = self.reader.peek(0);
        let is_directive = first == '%' && self.reader.column == 0;
        let ends_document = first == END || is_directive || self.reader.is_at_marker();
        let (kind, text) = if ends_document {
            self.end_blocks_from(0);
            self.boundary(first)?
        } else {
            self.end_blocks_from(self.reader.column + 1);
            self.inside_document(first)?
        };
        let end = self.reader.end_since(offset);
        self.queue.push_back(Token {
            kind,
            offset,
            end,
            text,
        });
        Ok(())
    }

    /// Drops the candidates whose colon can no longer come.
    fn expire_candidates(&mut self) -> Checked {
        let is_at_end = self.reader.peek(0) == END;
        while let Some(key) = self.candidates.front() {
            let is_in_reach = key.line == self.reader.line && self.reader.column <= key.column + KEY_LENGTH_MAX;
            if is_in_reach && !is_at_end {
                break;
            }
            ensure(!key.is_required, key.offset, SyntaxFault::NoColon)?;
            self.candidates.pop_front();
        }
        Ok(())
    }

    /// Ends the blocks in `column` and to its right. Inside brackets, indentation means nothing.
    fn end_blocks_from(&mut self, column: usize) {
        if self.brackets > 0 {
            return;
        }
        while self.indents.pop_if(|indent| *indent >= column).is_some() {
            self.insert(self.queue.len(), Kind::BlockEnd, self.reader.offset);
        }
    }

    fn inside_document(&mut self, first: char) -> Checked<(Kind, String)> {
        let offset = self.reader.offset;
        let refuse = |fault| Err(Mistake { offset, fault });
        let is_before_blank = is_blank(self.reader.peek(1));
        let in_brackets = self.brackets > 0;
        match first {
            '[' | ']' | '{' | '}' | ',' => Ok((self.bracket(first)?, String::new())),
            '-' | '?' | ':' if is_before_blank => Ok((self.indicator(first)?, String::new())),
            // As in JSON, `{"a":1}` needs no space.
            '?' | ':' if in_brackets => Ok((self.indicator(first)?, String::new())),
            '|' | '>' if !in_brackets => {
                self.drop_candidate(true)?;
                Ok((Kind::Text, self.reader.block(self.inner_column())?))
            }
            '\t' => refuse(SyntaxFault::Tab),
            '|' | '>' | '%' | '@' | '`' => refuse(SyntaxFault::ReservedCharacter),
            _ => self.content(first),
        }
    }

    fn boundary(&mut self, first: char) -> Checked<(Kind, String)> {
        self.drop_candidate(false)?;
        let text = self.reader.until(|it| first != '%' && it != first).to_owned();
        Ok(match first {
            '%' => {
                self.reader.line_break();
                (Kind::Directive, text)
            }
            '-' => (Kind::DocumentStart, text),
            '.' => (Kind::DocumentEnd, text),
            _ => (Kind::End, text),
        })
    }

    fn bracket(&mut self, first: char) -> Checked<Kind> {
        if matches!(first, '[' | '{') {
            self.add_candidate()?;
            (self.brackets, self.allows_key) = (self.brackets + 1, true);
        } else {
            self.drop_candidate(first == ',')?;
            self.brackets = self.brackets.saturating_sub(usize::from(first != ','));
        }
        Ok(Kind::Flow(self.reader.advance()))
    }

    /// Reads `-`, `?` or `:`.
    fn indicator(&mut self, first: char) -> Checked<Kind> {
        let Reader { offset, column, .. } = self.reader;
        let (kind, block, fault) = match self.reader.advance() {
            '-' => (Kind::Dash, Kind::BlockSequence, SyntaxFault::MisplacedList),
            '?' => (Kind::Key, Kind::BlockMapping, SyntaxFault::ReservedCharacter),
            _ => (Kind::Colon, Kind::BlockMapping, SyntaxFault::MisplacedColon),
        };
        if kind == Kind::Colon
            && let Some(key) = self.take_candidate()
        {
            self.insert(key.number - self.taken, Kind::Key, key.offset);
            self.start_block(key.number - self.taken, block, key.column, key.offset);
            self.allows_key = false;
        } else {
            ensure(self.brackets > 0 || self.allows_key, offset, fault)?;
            self.start_block(self.queue.len(), block, column, offset);
            self.drop_candidate(first == '-' || self.brackets == 0)?;
        }
        Ok(kind)
    }

    /// Reads a token that a key can start with.
    fn content(&mut self, first: char) -> Checked<(Kind, String)> {
        self.add_candidate()?;
        self.allows_key = false;
        let offset = self.reader.offset;
        Ok(match first {
            '"' | '\'' => (Kind::Text, self.reader.quoted()?),
            '!' => (Kind::Tag, self.reader.until(|it| it == ' ').to_owned()),
            '&' | '*' => {
                self.reader.advance();
                let name = self.reader.until(|it| " \t:,[]{}/.*&".contains(it));
                let is_valid = !name.is_empty() && !"[{/.*&".contains(self.reader.peek(0));
                ensure(is_valid, offset, SyntaxFault::BadAnchor)?;
                (if first == '&' { Kind::Anchor } else { Kind::Alias }, name.to_owned())
            }
            _ => {
                let text = self.reader.plain(self.inner_column(), self.brackets > 0);
                self.allows_key = self.reader.is_at_line_start();
                (Kind::Plain, text)
            }
        })
    }

    /// Returns the first column that is inside the innermost block.
    fn inner_column(&self) -> usize {
        self.indents.last().map_or(0, |indent| indent + 1)
    }

    fn start_block(&mut self, place: usize, kind: Kind, column: usize, offset: usize) {
        if self.brackets == 0 && column >= self.inner_column() {
            self.indents.push(column);
            self.insert(place, kind, offset);
        }
    }

    fn insert(&mut self, place: usize, kind: Kind, offset: usize) {
        self.queue.insert(
            place,
            Token {
                kind,
                offset,
                end: offset,
                text: String::new(),
            },
        );
    }

    fn add_candidate(&mut self) -> Checked {
        let Reader {
            offset, line, column, ..
        } = self.reader;
        let is_required = self.brackets == 0 && self.indents.last() == Some(&column);
        if !self.allows_key {
            return ensure(!is_required, offset, SyntaxFault::BadIndent);
        }
        self.drop_candidate(true)?;
        let (number, brackets) = (self.taken + self.queue.len(), self.brackets);
        self.candidates.push_back(Candidate {
            number,
            brackets,
            offset,
            line,
            column,
            is_required,
        });
        Ok(())
    }

    fn take_candidate(&mut self) -> Option<Candidate> {
        self.candidates.back().filter(|key| key.brackets == self.brackets)?;
        self.candidates.pop_back()
    }

    fn drop_candidate(&mut self, allows_key: bool) -> Checked {
        self.allows_key = allows_key;
        self.take_candidate()
            .map_or(Ok(()), |key| ensure(!key.is_required, key.offset, SyntaxFault::NoColon))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Inserting a key moves the tokens after it.
    #[test]
    fn the_waiting_tokens_do_not_grow_with_the_text() {
        for part in ["[", "{a: ", "a,", "[a]: "] {
            let text = format!("[{}", part.repeat(5_000));
            let mut tokens = Tokens::new(&text);
            while let Ok(&Token { kind, .. }) = tokens.peek()
                && kind != Kind::End
            {
                assert!(
                    tokens.queue.len() + tokens.candidates.len() < 3 * KEY_LENGTH_MAX,
                    "{part}"
                );
                assert!(tokens.take(&[kind]).is_ok());
            }
            assert!(tokens.taken > 5_000, "{part}");
        }
    }
}
