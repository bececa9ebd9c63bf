//! Where the value behind the name of a secret begins and ends.

use super::names::is_in_name;
use std::ops::Range;

/// A name, a separator and the rest of their line, such as `password: x`, `?password=x&ssl=true` or `<password>x</password>`.
pub(super) struct Assignment<'a> {
    /// The text before the name. Its last character shows the syntax.
    pub(super) lead: &'a str,
    pub(super) name: &'a str,
    /// The whole key, such as `tokens[ann]`. Empty if the name is no key, but a host or a tag.
    pub(super) path: &'a str,
    pub(super) in_comment: bool,
    /// A `{` stands before it in its line.
    pub(super) in_braces: bool,
    pub(super) separator: &'a str,
    /// The number of blank bytes between the separator and the value.
    pub(super) gap: usize,
    /// Reaches to the end of the line.
    pub(super) value: &'a str,
}

#[derive(PartialEq, Debug)]
pub(super) enum Extent<'a> {
    /// This part of the value. Other assignments can follow in the line.
    Part(Range<usize>),
    /// Up to the next occurrence of these triple quotes.
    TripleQuoted(&'static str),
    /// The value begins in the next lines.
    Block { comment: Option<&'a str> },
    /// The rest of the line, and the lines that continue it.
    Rest,
}

impl<'a> Assignment<'a> {
    /// `head` ends with the separator, and `tail` is the rest of the line.
    pub(super) fn new(head: &'a str, tail: &'a str) -> Self {
        let (before, separator) = head.split_at(head.len() - 1);
        // `"password"`, `password2` and `passwords[0]` are recognized by their words alone.
        let is_decoration = |it: char| it.is_ascii_digit() || "\"'[]\\".contains(it);
        let up_to_name = before.trim_end().trim_end_matches(is_decoration);
        let lead = up_to_name.trim_end_matches(is_in_name);
        let value = tail.trim_start();
        Self {
            lead,
            name: &up_to_name[lead.len()..],
            path: if separator == ">" { "" } else { key_at_end(before) },
            in_comment: false,
            in_braces: false,
            separator,
            gap: tail.len() - value.len(),
            value,
        }
    }

    pub(super) fn extent(&self) -> Extent<'a> {
        let value = self.value;
        if let Some(quotes) = ["\"\"\"", "'''"].into_iter().find(|it| value.starts_with(it)) {
            return Extent::TripleQuoted(quotes);
        }
        if let Some(length) = quoted_length(value) {
            return Extent::Part(1..1 + length);
        }
        if let Some(length) = self.delimited_length() {
            return Extent::Part(0..length);
        }
        let comment = self.comment();
        if comment.is_some() || opens_block(value) {
            return Extent::Block { comment };
        }
        if self.is_member()
            && let Some(length) = member_length(value)
        {
            return Extent::Part(0..length);
        }
        Extent::Rest
    }

    /// Whether it is a member of a mapping in braces, as in YAML or JSON, whose next member can be shown.
    fn is_member(&self) -> bool {
        // In `{key: root, value: x}`, the next member is the secret. A tag has searched the whole line for its end, which must not repeat.
        if self.name == "key" || self.lead.ends_with('<') {
            return false;
        }
        let has_colon = self.separator == ":" && (self.gap > 0 || self.lead.ends_with('"'));
        has_colon && self.in_braces && !self.in_comment
    }

    /// Returns the length of an unquoted value in a URL, a connection string, XML or JSON.
    fn delimited_length(&self) -> Option<usize> {
        let value = self.value;
        match self.lead.chars().last()? {
            '?' | '&' => Some(parameter_length(value, '&')),
            ';' => Some(parameter_length(value, ';')),
            '<' => value.find("</"),
            '"' if value.starts_with(|it: char| it.is_ascii_alphanumeric()) => {
                Some(value.find([',', '}']).unwrap_or(value.len()))
            }
            _ => None,
        }
    }

    /// Returns the comment that stands in place of the value. In properties, `password=#x` has none: `#x` is the password.
    fn comment(&self) -> Option<&'a str> {
        if let Some(comment) = self.value.strip_prefix("# ") {
            return Some(comment);
        }
        let is_yaml = self.separator == ":" && self.gap > 0 && !self.value.ends_with('\\');
        if is_yaml { self.value.strip_prefix('#') } else { None }
    }
}

fn key_at_end(text: &str) -> &str {
    let text = text.trim_end().trim_end_matches(['"', '\'']);
    let lead = text.trim_end_matches(|it: char| is_in_name(it) || it.is_alphanumeric() || "[]".contains(it));
    let before_quote = lead.trim_end_matches(['"', '\'']).trim_end();
    let is_key = before_quote.is_empty() || before_quote.ends_with(['-', '#', '!', '{', ',', '\u{feff}']);
    if is_key { &text[lead.len()..] } else { "" }
}

/// Returns the length of a value inside braces, if another member follows in its line, as in `x, url: y}` or `["x"],"url":"y"}`.
fn member_length(value: &str) -> Option<usize> {
    let bytes = value.as_bytes();
    let (mut at, mut depth) = (0, 0_usize);
    while let Some(byte) = bytes.get(at) {
        let begins_word = at == 0 || b" [{,:".contains(&bytes[at - 1]);
        match byte {
            b'"' | b'\'' if begins_word => at += quoted_length(&value[at..])? + 1,
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            b',' if depth == 0 && begins_member(&value[at + 1..]) => return Some(at),
            b'#' if begins_word => return None,
            // No value in YAML has this, so the line is a property such as `passwords: ann: x, bob: y`.
            b':' if depth == 0 && value[at..].starts_with(": ") => return None,
            _ => {}
        }
        at += 1;
    }
    None
}

fn begins_member(text: &str) -> bool {
    let name = text.trim_start().trim_start_matches(['"', '\'']);
    let rest = name.trim_start_matches(is_in_name);
    let has_colon = match rest.strip_prefix(['"', '\'']) {
        Some(after_quote) => after_quote.trim_start().starts_with(':'),
        None => rest.trim_start().starts_with(": "),
    };
    rest.len() < name.len() && has_colon
}

/// Whether the line ends with a backslash that is not itself escaped.
pub(super) fn is_continued(line: &str) -> bool {
    !(line.len() - line.trim_end_matches('\\').len()).is_multiple_of(2)
}

pub(super) fn opens_block(value: &str) -> bool {
    ["", "{", "["].contains(&value)
}

/// Returns the length of a parameter's value in an address. It can contain the separator, so only a following `name=` ends it.
fn parameter_length(value: &str, separator: char) -> usize {
    // SQL Server quotes a value with braces.
    let quoted = match value.starts_with('{') {
        true => value.find('}').unwrap_or(value.len()),
        false => 0,
    };
    let mut candidates = value[quoted..]
        .match_indices(['"', '&', ';'])
        .map(|(at, _)| quoted + at);
    candidates
        .find(|at| ends_parameter(&value[*at..], separator))
        .unwrap_or(value.len())
}

/// Whether the text begins with the quote that closes an address, or with the separator before its end or its next parameter.
fn ends_parameter(text: &str, separator: char) -> bool {
    if let Some(rest) = text.strip_prefix('"') {
        return rest.is_empty() || rest.starts_with([',', ' ', '}', '/', '>']);
    }
    let is_parameter = |next: &str| {
        next.trim_start_matches(' ')
            .trim_start_matches(is_in_name)
            .starts_with('=')
    };
    // XML writes `&` as `&amp;`.
    if let Some(next) = text[1..].strip_prefix("amp;") {
        return is_parameter(next);
    }
    text.strip_prefix(separator)
        .is_some_and(|next| next.is_empty() || is_parameter(next))
}

/// Returns the length of the text between the quotes that `value` starts with.
fn quoted_length(value: &str) -> Option<usize> {
    let quote = value.bytes().next().filter(|it| b"\"'".contains(it))?;
    let mut bytes = value.bytes().skip(1).enumerate().peekable();
    while let Some((at, byte)) = bytes.next() {
        let is_doubled = byte == quote && bytes.peek().is_some_and(|(_, next)| *next == quote);
        if byte == b'\\' || is_doubled {
            bytes.next();
        } else if byte == quote {
            return Some(at);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_syntax_around_a_name_decides_where_its_value_ends() {
        for (head, tail, expected) in [
            ("key =", " \"\"\"ab", Extent::TripleQuoted("\"\"\"")),
            ("key:", " 'ab' # c", Extent::Part(1..3)),
            ("db?key=", "a&b&ssl=true", Extent::Part(0..3)),
            ("db;key=", "ab;ssl=true", Extent::Part(0..2)),
            ("<key>", "ab</key>", Extent::Part(0..2)),
            ("{\"key\":", "12}", Extent::Part(0..2)),
            ("key:", "", Extent::Block { comment: None }),
            ("key:", " #ab", Extent::Block { comment: Some("ab") }),
            ("key=", "#ab", Extent::Rest),
        ] {
            assert_eq!(Assignment::new(head, tail).extent(), expected, "{head}{tail}");
        }
    }
}
