//! Browsers change the line ends in a text area. This restores those of the stored content.

/// Splits a text into lines and their ends. The last line has none.
fn lines(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = Some(text);
    std::iter::from_fn(move || {
        let text = rest.take()?;
        let Some(at) = text.find(['\r', '\n']) else {
            return Some((text, ""));
        };
        let next = at + if text[at..].starts_with("\r\n") { 2 } else { 1 };
        rest = Some(&text[next..]);
        Some((&text[..at], &text[at..next]))
    })
}

/// Returns `typed` with the line ends of `stored`. The lines before the first change and after the last one keep their own, and
/// the others get the most frequent one.
pub(super) fn restored(typed: &str, stored: &str) -> String {
    let count = |wanted: &str| lines(stored).filter(|(_, end)| *end == wanted).count();
    let usual = if count("\r\n") > count("\n") { "\r\n" } else { "\n" };
    let (typed_count, stored_count) = (lines(typed).count(), lines(stored).count());
    let first = lines(typed)
        .zip(lines(stored))
        .take_while(|(new, old)| new.0 == old.0)
        .count();
    // For each typed line, the stored one that is as far from the end.
    let from_end = || {
        let added = std::iter::repeat_n(None, typed_count.saturating_sub(stored_count));
        added.chain(lines(stored).skip(stored_count.saturating_sub(typed_count)).map(Some))
    };
    let pairs = lines(typed).zip(from_end()).enumerate();
    let changed = pairs.filter(|(_, (new, old))| old.is_none_or(|old| old.0 != new.0));
    let last_changed = changed.last().map(|(number, _)| number);
    let (mut text, mut from_start) = (String::new(), lines(stored));
    for (number, ((line, end), opposite)) in lines(typed).zip(from_end()).enumerate() {
        let own = match number < first {
            true => from_start.next(),
            false => opposite.filter(|_| last_changed < Some(number)),
        };
        text.push_str(line);
        if !end.is_empty() {
            text.push_str(own.map(|own| own.1).filter(|own| !own.is_empty()).unwrap_or(usual));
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
