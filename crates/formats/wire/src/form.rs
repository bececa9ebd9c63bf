//! The parameters of an HTTP request.

use crate::Refusal;
use memchr::{memchr, memchr2};
use std::borrow::Cow;
use std::ops::Range;

/// The parameters of the query, then those of a form body. If a name occurs more than once, the first value counts.
///
/// The parser accepts what clients send: empty pairs (Go's `?&a=b&`), bodies that are not percent-encoded (Go's `PUT`),
/// and `%` without two digits behind it, which stands for itself.
#[derive(Debug, Default)]
pub struct Form<'a> {
    pairs: Vec<Pair<'a>>,
    /// Why a parameter is missing from `pairs`.
    loss: Option<String>,
}

/// Initial capacity. A registration has about as many parameters.
const PAIRS_USUAL: usize = 16;

type Pair<'a> = (Cow<'a, str>, Cow<'a, str>);

/// Parses the same as `form_urlencoded::parse`, which goes through the text byte by byte. That took 22 % of the
/// instructions of a beat outside the kernel. A pair that is not UTF-8 is an error with its name as sent.
fn parse_pairs(text: &[u8]) -> impl Iterator<Item = Result<Pair<'_>, &[u8]>> {
    // Checking each name and each value took another 4 %.
    let utf8 = std::str::from_utf8(text).ok();
    // Most names and values are not encoded, and one search for all of them is cheaper than one for each.
    let find_encoded = |from: usize| memchr2(b'%', b'+', &text[from..]).map_or(text.len(), |at| from + at);
    let mut encoded = find_encoded(0);
    let mut read = move |range: Range<usize>| {
        if encoded < range.start {
            encoded = find_encoded(range.start);
        }
        match utf8 {
            Some(text) if encoded >= range.end => Some(Cow::Borrowed(&text[range])),
            _ => decode(&text[range]),
        }
    };
    let find = |byte: u8, from: usize, end: usize| memchr(byte, &text[from..end]).map_or(end, |at| from + at);
    let mut next = 0;
    let pieces = std::iter::from_fn(move || {
        let from = next;
        (from < text.len()).then(|| {
            let end = find(b'&', from, text.len());
            next = end + 1;
            from..end
        })
    });
    pieces.filter(|piece| !piece.is_empty()).map(move |piece| {
        let equals = find(b'=', piece.start, piece.end);
        let (name, value) = (piece.start..equals, piece.end.min(equals + 1)..piece.end);
        match (read(name.clone()), read(value.clone()), utf8) {
            (Some(name), Some(value), _) => Ok((name, value)),
            // Go 1.x does not encode its beat, so `%de` in the metadata is no escape. After a refusal, its instance would expire.
            (Some(name), None, Some(raw)) if name == "beat" && raw[value.clone()].starts_with('{') => {
                Ok((name, raw[value].into()))
            }
            _ => Err(&text[name]),
        }
    })
}

fn is_encoded(text: &[u8]) -> bool {
    memchr2(b'%', b'+', text).is_some()
}

/// Decodes `+` to a space and `%` with two digits to a byte. `None` if the result is not UTF-8.
pub(crate) fn decode(text: &[u8]) -> Option<Cow<'_, str>> {
    if !is_encoded(text) {
        return str::from_utf8(text).ok().map(Into::into);
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text;
    while let [first, behind @ ..] = rest {
        rest = behind;
        bytes.push(match (first, behind) {
            (b'+', _) => b' ',
            (b'%', [high, low, after @ ..]) => match (digit(*high), digit(*low)) {
                (Some(high), Some(low)) => {
                    rest = after;
                    (high << 4) | low
                }
                _ => b'%',
            },
            (itself, _) => *itself,
        });
    }
    String::from_utf8(bytes).ok().map(Into::into)
}

/// A body that is no form has a long first name, which can be a secret.
fn not_utf8(name: &[u8]) -> String {
    let is_plain = name.len() <= 32 && name.iter().all(|byte| byte.is_ascii_alphabetic());
    match is_plain {
        true => format!("the parameter '{}' is not valid UTF-8", name.escape_ascii()),
        false => "a parameter is not valid UTF-8".to_owned(),
    }
}

/// The value of a hexadecimal digit.
fn digit(letter: u8) -> Option<u8> {
    match letter {
        b'0'..=b'9' => Some(letter - b'0'),
        b'a'..=b'f' => Some(letter - b'a' + 10),
        b'A'..=b'F' => Some(letter - b'A' + 10),
        _ => None,
    }
}

/// Trims as Java's `String#trim` does: all characters up to the space.
fn trimmed(text: &str) -> &str {
    match text.as_bytes() {
        [first, .., last] if *first > b' ' && *last > b' ' => text,
        _ => text.trim_matches(|c| c <= ' '),
    }
}

impl<'a> Form<'a> {
    /// The most parameters of one request. Nacos's clients send at most 20.
    pub const PAIRS_MAX: usize = 1_000;

    /// Leaves out what it cannot read. [`Form::check`] tells whether it has.
    pub fn parse(query: &'a [u8], body: &'a [u8]) -> Self {
        let (mut pairs, mut loss) = (Vec::with_capacity(PAIRS_USUAL), None);
        for pair in parse_pairs(query).chain(parse_pairs(body)) {
            match pair {
                Ok(pair) if pairs.len() < Self::PAIRS_MAX => pairs.push(pair),
                Ok(_) => loss = Some(format!("the request has more than {} parameters", Self::PAIRS_MAX)),
                Err(name) => loss = Some(not_utf8(name)),
            }
            if loss.is_some() {
                break;
            }
        }
        Self { pairs, loss }
    }

    /// # Errors
    /// A parameter is not UTF-8, or there are too many.
    pub fn check(&self) -> Result<(), Refusal> {
        self.loss.clone().map_or(Ok(()), |why| Err(Refusal::Text(why)))
    }

    /// Adds a parameter from the path, which wins over all others. In a path, `+` stands for itself.
    pub fn with_path(mut self, name: &'static str, segment: &'a str) -> Self {
        let value = match segment.contains('+') {
            true => decode(segment.replace('+', "%2B").as_bytes()).map(|text| text.into_owned().into()),
            false => decode(segment.as_bytes()),
        };
        match value {
            Some(value) => self.pairs.insert(0, (Cow::Borrowed(name), value)),
            None => self.loss = Some(not_utf8(name.as_bytes())),
        }
        self
    }

    /// Copies what the form borrows from the request.
    pub fn into_owned(self) -> Form<'static> {
        let owned = |(name, value): Pair<'_>| (name.into_owned().into(), value.into_owned().into());
        Form {
            pairs: self.pairs.into_iter().map(owned).collect(),
            loss: self.loss,
        }
    }

    /// Decodes a single name or value of a form. A text whose escapes are not UTF-8 stays as it is.
    pub fn decode(text: &str) -> Cow<'_, str> {
        decode(text.as_bytes()).unwrap_or(text.into())
    }

    /// All values of a parameter, exactly as sent.
    pub fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        let pairs = self.pairs.iter().filter(move |(k, _)| k == name);
        pairs.map(|(_, value)| &**value)
    }

    /// All names with their values, as sent.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        self.pairs.iter().map(|(name, value)| (&**name, &**value))
    }

    /// The value exactly as sent.
    pub fn verbatim(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(k, _)| k == name).map(|(_, v)| &**v)
    }

    /// The trimmed value. `None` if it is absent or blank.
    pub fn optional(&self, name: &str) -> Option<&str> {
        self.verbatim(name).map(trimmed).filter(|text| !text.is_empty())
    }

    /// The trimmed value of a required parameter.
    ///
    /// # Errors
    /// [`Refusal::Required`]: absent or blank.
    pub fn required(&self, name: &'static str) -> Result<&str, Refusal> {
        self.optional(name).ok_or(Refusal::Required(name))
    }

    /// As [`Form::required`], with the error text of Nacos's web framework.
    ///
    /// # Errors
    /// [`Refusal::Missing`]: absent or blank.
    pub fn declared(&self, name: &'static str) -> Result<&str, Refusal> {
        self.optional(name).ok_or(Refusal::Missing(name))
    }

    /// A 32-bit number. `None` if it is absent or blank.
    ///
    /// # Errors
    /// [`Refusal::NotANumber`].
    pub fn int(&self, name: &str) -> Result<Option<i32>, Refusal> {
        self.optional(name)
            .map(|text| text.parse().map_err(|_| Refusal::NotANumber(text.to_owned())))
            .transpose()
    }

    /// A 32-bit number. Anything else counts as 0, as in `NumberUtils#toInt`.
    pub fn int_or_zero(&self, name: &str) -> Option<i32> {
        self.optional(name).map(|text| text.parse().unwrap_or(0))
    }

    /// A flag of an instance in v1: true for `true`, `on`, `yes`, `y` and `t` in any case, false for anything else.
    pub fn flag(&self, name: &str) -> Option<bool> {
        self.optional(name).map(|text| {
            ["true", "on", "yes", "y", "t"]
                .iter()
                .any(|yes| text.eq_ignore_ascii_case(yes))
        })
    }

    /// A flag of a query in v1: true for `true` in any case, false for anything else.
    pub fn is_true(&self, name: &str) -> bool {
        self.optional(name)
            .is_some_and(|text| text.eq_ignore_ascii_case("true"))
    }

    /// A flag that Nacos's web framework reads. `None` if it is absent or blank.
    ///
    /// # Errors
    /// As [`parse_flag`].
    pub fn strict_flag(&self, name: &str) -> Result<Option<bool>, Refusal> {
        self.optional(name).map(parse_flag).transpose()
    }
}

/// Parses a fraction as Java does, which allows white space around it and a suffix, as in `0.5f`.
///
/// # Errors
/// [`Refusal::NotANumber`].
pub fn parse_fraction(text: &str) -> Result<f64, Refusal> {
    let number = text.trim();
    let without_suffix = number.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(number);
    let parsed = number.parse().or_else(|_| without_suffix.parse());
    parsed.map_err(|_| Refusal::NotANumber(text.to_owned()))
}

/// Parses a flag as Nacos's web framework does: `true`, `on`, `yes`, `1` or `false`, `off`, `no`, `0` in any case.
///
/// # Errors
/// [`Refusal::Text`] for anything else.
pub(crate) fn parse_flag(text: &str) -> Result<bool, Refusal> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "on" | "yes" | "1" => Ok(true),
        "false" | "off" | "no" | "0" => Ok(false),
        _ => Err(Refusal::Text(format!("Invalid boolean value [{text}]"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn of(query: &str) -> Form<'_> {
        Form::parse(query.as_bytes(), b"")
    }

    #[test]
    fn the_query_precedes_the_body_and_the_first_value_counts() {
        let form = Form::parse(b"a=1&a=2", b"a=3&b=4");
        assert_eq!(form.optional("a"), Some("1"));
        assert_eq!(form.optional("b"), Some("4"));
    }

    #[test]
    fn a_path_parameter_is_decoded_and_precedes_the_query() {
        let form = of("key=other").with_path("key", "public%23%23G@@a+b%26&c=d");
        assert_eq!(form.verbatim("key"), Some("public##G@@a+b&&c=d"));
    }

    #[test]
    fn a_go_put_body_may_be_raw_json() {
        let form = Form::parse(b"", br#"beat={"ip":"10.0.0.1","metadata":{}}&namespaceId=public"#);
        assert_eq!(form.optional("beat"), Some(r#"{"ip":"10.0.0.1","metadata":{}}"#));
        assert_eq!(form.optional("namespaceId"), Some("public"));
    }

    #[test]
    fn empty_pairs_are_skipped() {
        let form = of("&namespaceId=public&&serviceName=svc&");
        assert_eq!(form.optional("namespaceId"), Some("public"));
        assert_eq!(form.optional("serviceName"), Some("svc"));
        assert_eq!(form.pairs.len(), 2);
    }

    #[test]
    fn flags_accept_the_spelling_of_python_and_never_fail() {
        let form = of("a=True&b=False&c=1&d=T&e=On&f=");
        assert_eq!(form.flag("a"), Some(true));
        assert_eq!(form.flag("b"), Some(false));
        assert_eq!(form.flag("c"), Some(false));
        assert_eq!(form.flag("d"), Some(true));
        assert_eq!(form.flag("e"), Some(true));
        assert_eq!(form.flag("f"), None);
        assert!(form.is_true("a") && !form.is_true("d"));
    }

    #[test]
    fn strict_flags_accept_1_and_refuse_other_text() {
        let form = of("a=1&b=no&c=maybe");
        assert_eq!(form.strict_flag("a"), Ok(Some(true)));
        assert_eq!(form.strict_flag("b"), Ok(Some(false)));
        assert!(form.strict_flag("c").is_err());
        assert_eq!(form.strict_flag("d"), Ok(None));
    }

    #[test]
    fn blank_values_count_as_missing_and_numbers_are_strict() {
        let form = of("a=%20&b=x1&c=99999999999&d=%2B7");
        assert_eq!(form.required("a"), Err(Refusal::Required("a")));
        assert_eq!(form.int("b").unwrap_err().to_string(), "For input string: \"x1\"");
        assert!(form.int("c").is_err());
        assert_eq!(form.int("d"), Ok(Some(7)));
        assert_eq!(form.int_or_zero("b"), Some(0));
    }

    #[test]
    fn invalid_escapes_are_kept() {
        let form = of("a=100%&b=%zz&c=%ef%bf%bd&d=x+y");
        assert_eq!(form.optional("a"), Some("100%"));
        assert_eq!(form.optional("b"), Some("%zz"));
        assert_eq!(form.optional("c"), Some("\u{fffd}"));
        assert_eq!((form.optional("d"), form.check()), (Some("x y"), Ok(())));
    }

    #[test]
    fn a_form_that_would_lose_a_parameter_or_a_byte_is_refused() {
        let refusal = |form: Form<'_>| form.check().unwrap_err().to_string();
        assert_eq!(
            refusal(of("content=%C5%E4%D6%C3")),
            "the parameter 'content' is not valid UTF-8"
        );
        assert_eq!(
            refusal(Form::parse(b"", b"pw:1\xc5\xe4")),
            "a parameter is not valid UTF-8"
        );
        assert!(refusal(of("").with_path("app", "%ff")).contains("'app'"));
        assert!(refusal(of(&"a&".repeat(Form::PAIRS_MAX + 1))).contains("more than 1000"));
        assert_eq!(of(&"a&".repeat(Form::PAIRS_MAX)).check(), Ok(()));
        let beat = r#"{"metadata":{"load":"50%de"}}"#;
        assert_eq!(of(&format!("beat={beat}")).verbatim("beat"), Some(beat));
    }

    proptest! {
        #[test]
        fn no_bytes_make_the_parser_panic(query in proptest::collection::vec(any::<u8>(), 0..400), body in proptest::collection::vec(any::<u8>(), 0..400)) {
            let form = Form::parse(&query, &body);
            let _ = (form.int("a"), form.flag("a"), form.strict_flag("a"), crate::v1::instance(&form, true));
            let _ = crate::v1::beat(&form);
        }

        #[test]
        fn pairs_are_parsed_as_by_the_url_standard(
            text in "[a-c=&%+2é\\x00]{0,60}",
            bytes in proptest::collection::vec(any::<u8>(), 0..60),
            // Escaped bytes, which may be valid UTF-8 only together with others, or only alone.
            escaped in proptest::collection::vec(any::<u8>(), 0..12),
        ) {
            let escaped: String = escaped.iter().map(|byte| format!("%{byte:02x}")).collect();
            for text in [text.as_bytes(), &bytes, escaped.as_bytes()] {
                let expected: Vec<_> = form_urlencoded::parse(text).collect();
                let form = Form::parse(text, b"");
                match form.check() {
                    Ok(()) => prop_assert_eq!(form.pairs, expected),
                    Err(_) => prop_assert!(expected.iter().any(|(name, value)| [&**name, &**value].concat().contains(char::REPLACEMENT_CHARACTER))),
                }
            }
        }

        #[test]
        fn encoded_pairs_decode_to_the_same_pairs(pairs in proptest::collection::vec(("[a-z]{1,8}", "\\PC{0,20}"), 1..10)) {
            let mut encoded = form_urlencoded::Serializer::new(String::new());
            for (k, v) in &pairs {
                encoded.append_pair(k, v);
            }
            let encoded = encoded.finish();
            for form in [Form::parse(encoded.as_bytes(), b""), Form::parse(b"", encoded.as_bytes())] {
                for (k, _) in &pairs {
                    let first = pairs.iter().find(|(name, _)| name == k).map(|(_, v)| v.as_str());
                    prop_assert_eq!(form.verbatim(k), first);
                }
            }
        }
    }
}
