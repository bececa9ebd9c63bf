//! Browsers change the line ends in a text area. This restores those of the stored content.

/// Splits a text into lines and their ends. The last line has none.
fn lines(mut text: &str) -> Vec<(&str, &str)> {
    let mut lines = Vec::new();
    while let Some(at) = text.find(['\r', '\n']) {
        let next = at + if text[at..].starts_with("\r\n") { 2 } else { 1 };
        lines.push((&text[..at], &text[at..next]));
        text = &text[next..];
    }
    lines.push((text, ""));
    lines
}

/// Returns `typed` with the line ends of `stored`. The lines before the first change and after the last one keep their own, and
/// the others get the most frequent one.
pub(super) fn restored(typed: &str, stored: &str) -> String {
    let (typed, stored) = (lines(typed), lines(stored));
    let count = |wanted: &str| stored.iter().filter(|(_, end)| *end == wanted).count();
    let usual = if count("\r\n") > count("\n") { "\r\n" } else { "\n" };
    let is_same = |(new, old): &(&(&str, &str), &(&str, &str))| new.0 == old.0;
    let first = typed.iter().zip(&stored).take_while(is_same).count();
    let last = typed.iter().rev().zip(stored.iter().rev()).take_while(is_same).count();
    let mut text = String::new();
    for (number, (line, end)) in typed.iter().enumerate() {
        let own = match typed.len() - number {
            _ if number < first => stored[number].1,
            left if left <= last => stored[stored.len() - left].1,
            _ => "",
        };
        text.push_str(line);
        if !end.is_empty() {
            text.push_str(if own.is_empty() { usual } else { own });
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_keeps_the_line_ends_whichever_the_browser_sends() {
        for (stored, typed, expected) in [
            ("a\r\nb\r\n", "a\nx\ny\n", "a\r\nx\r\ny\r\n"),
            ("a\r\nb", "a\nb\nc", "a\r\nb\r\nc"),
            ("a\nb\n", "a\nb", "a\nb"),
            ("a\r\nb\nc\nd\re\n", "a\nx\nc\nd\ne\n", "a\r\nx\nc\nd\re\n"),
            ("", "\na\n", "\na\n"),
        ] {
            assert_eq!(restored(typed, stored), expected);
            assert_eq!(restored(&typed.replace('\n', "\r\n"), stored), expected);
        }
    }
}
