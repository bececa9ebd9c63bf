//! Text in which `*` stands for any text.

/// A pattern for names. `*` stands for any text, also for none. Every other character stands for itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Pattern {
    Any,
    Exactly(Box<str>),
    /// Contains a `*` beside other text.
    Wildcards(Box<str>),
}

impl Pattern {
    pub(crate) fn parse(text: &str) -> Self {
        match text {
            "*" => Pattern::Any,
            _ if text.contains('*') => Pattern::Wildcards(text.into()),
            _ => Pattern::Exactly(text.into()),
        }
    }

    pub(crate) fn as_str(&self) -> &str {
        match self {
            Pattern::Any => "*",
            Pattern::Exactly(text) | Pattern::Wildcards(text) => text,
        }
    }

    /// The text with which all matching names begin.
    pub(crate) fn prefix(&self) -> &str {
        self.as_str().split('*').next().unwrap_or_default()
    }

    /// The pattern for names that were changed to upper case.
    pub(crate) fn to_uppercase(&self) -> Self {
        Self::parse(&self.as_str().to_uppercase())
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        match self {
            Pattern::Any => true,
            Pattern::Exactly(text) => **text == *name,
            Pattern::Wildcards(text) => matches_wildcards(text, name),
        }
    }
}

/// Whether `text` matches `pattern`, in which `*` stands for any text.
pub fn matches_wildcards(pattern: &str, text: &str) -> bool {
    let mut parts = pattern.split('*');
    let (Some(first), Some(last)) = (parts.next(), parts.next_back()) else {
        return pattern == text;
    };
    let Some(mut rest) = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else {
        return false;
    };
    for part in parts {
        // The first place leaves the most text for the next parts.
        let Some(at) = rest.find(part) else {
            return false;
        };
        rest = &rest[at + part.len()..];
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_the_star_is_special() {
        for (pattern, name, expected) in [
            ("*", "", true),
            ("a.b", "a.b", true),
            ("a.b", "axb", false),
            (".*", "anything", false),
            (".*", ".hidden", true),
            ("a-1", "a-10", false),
            ("a-1", "xa-1", false),
            ("a*", "a", true),
            ("*a", "ba", true),
            ("*a", "ab", false),
            ("a*a", "a", false),
            ("a*a", "aa", true),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "acb", false),
            ("**", "x", true),
            ("a[bc]*", "ab", false),
            ("A", "a", false),
        ] {
            assert_eq!(Pattern::parse(pattern).matches(name), expected, "{pattern:?} {name:?}");
        }
    }

    /// A direct implementation of the definition, which takes exponential time.
    fn defined(pattern: &[u8], name: &[u8]) -> bool {
        match (pattern.split_first(), name.split_first()) {
            (None, None) => true,
            (Some((b'*', pattern)), _) if defined(pattern, name) => true,
            (Some((b'*', _)), Some((_, name))) => defined(pattern, name),
            (Some((a, pattern)), Some((b, name))) => a == b && defined(pattern, name),
            _ => false,
        }
    }

    proptest! {
        #[test]
        fn a_pattern_matches_as_defined(pattern in "[ab*]{0,8}", name in "[ab]{0,10}") {
            let expected = defined(pattern.as_bytes(), name.as_bytes());
            prop_assert_eq!(Pattern::parse(&pattern).matches(&name), expected);
            prop_assert_eq!(matches_wildcards(&pattern, &name), expected);
        }
    }
}
