//! Names and texts in XML, as Eureka's library XStream writes them.

/// Appends text with the characters escaped that XML needs. Characters that XML cannot contain are left out.
pub(crate) fn escape(out: &mut String, text: &str) {
    for letter in text.chars() {
        match letter {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&apos;"),
            '\r' => out.push_str("&#xd;"),
            '\t' | '\n' => out.push(letter),
            '\0'..=' ' if letter < ' ' => {}
            '\u{fffe}' | '\u{ffff}' => {}
            _ => out.push(letter),
        }
    }
}

/// The name of the element for a key. `_` is doubled, `$` is `_-`, and others are `_.` with four digits. Eureka leaves letters
/// such as `ö`, but parsers do not agree on which ones a name may contain, and one wrong name makes a whole answer unreadable.
pub(crate) fn element(key: &str) -> String {
    let mut name = String::with_capacity(key.len());
    for (at, letter) in key.char_indices() {
        let is_allowed = letter.is_ascii_alphabetic() || at > 0 && (letter.is_ascii_digit() || "-.".contains(letter));
        match letter {
            '_' => name.push_str("__"),
            '$' => name.push_str("_-"),
            _ if is_allowed => name.push(letter),
            _ => {
                for unit in letter.encode_utf16(&mut [0; 2]) {
                    name.push_str(&format!("_.{unit:04x}"));
                }
            }
        }
    }
    name
}

/// The key that [`element`] has made this name of.
pub(crate) fn key(element: &str) -> String {
    let mut units = Vec::with_capacity(element.len());
    let mut rest = element;
    while let Some(letter) = rest.chars().next() {
        let escaped = rest.get(2..6).and_then(|digits| u16::from_str_radix(digits, 16).ok());
        let (unit, taken) = match escaped {
            _ if rest.starts_with("__") => (u16::from(b'_'), 2),
            _ if rest.starts_with("_-") => (u16::from(b'$'), 2),
            Some(unit) if rest.starts_with("_.") => (unit, 6),
            _ => {
                units.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
                rest = &rest[letter.len_utf8()..];
                continue;
            }
        };
        units.push(unit);
        rest = &rest[taken..];
    }
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_metadata_become_names_of_elements_and_back() {
        for (written, expected) in [
            ("zone", "zone"),
            ("management.port", "management.port"),
            ("a_b$c", "a__b_-c"),
            ("has space", "has_.0020space"),
            ("k/sl", "k_.002fsl"),
            ("1num", "_.0031num"),
            ("a:b", "a_.003ab"),
            ("größe", "gr_.00f6_.00dfe"),
            ("😀", "_.d83d_.de00"),
        ] {
            assert_eq!(element(written), expected);
            assert_eq!(key(expected), written);
        }
    }

    #[test]
    fn text_keeps_what_xml_can_contain() {
        let mut out = String::new();
        escape(&mut out, "x<&>\"y\u{1}\u{b}\tz\u{ffff}");
        assert_eq!(out, "x&lt;&amp;&gt;&quot;y\tz");
    }
}
