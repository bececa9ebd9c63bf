//! JSON as Nacos's parser (Jackson) accepts it: a number may be sent as text, a flag as a number, and so on.

use crate::Refusal;
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

/// The bytes are not the message that they should be.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(pub(crate) String);

/// Decodes a JSON object. The parser limits the nesting, the transport limits the size.
///
/// # Errors
/// [`DecodeError`]: not a JSON object, or not of the shape of `T`.
pub(crate) fn decode_object<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, DecodeError> {
    // The parser would also accept an array of the values in order.
    if body.trim_ascii_start().first() != Some(&b'{') {
        return Err(DecodeError("not a JSON object".to_owned()));
    }
    serde_json::from_slice(body).map_err(|error| DecodeError(error.to_string()))
}

/// A JSON string, number or boolean. `null` is the same as absent. Arrays and objects are refused.
///
/// Text is borrowed from the message where possible, and a number stays a number. A registration has some twenty of
/// these values. Allocating a string for each would cost more than the rest of the parsing.
#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) enum Scalar<'a> {
    #[default]
    Absent,
    Text(Cow<'a, str>),
    Flag(bool),
    Whole(i64),
    Fraction(f64),
}

impl<'a> Scalar<'a> {
    /// The value as text, exactly as sent.
    pub(crate) fn text(&self) -> Option<Cow<'_, str>> {
        match self {
            Scalar::Text(text) => Some(Cow::Borrowed(text)),
            other => other.clone().into_text(),
        }
    }

    /// As [`Scalar::text`], without copying.
    pub(crate) fn into_text(self) -> Option<Cow<'a, str>> {
        match self {
            Scalar::Absent => None,
            Scalar::Text(text) => Some(text),
            Scalar::Flag(true) => Some(Cow::Borrowed("true")),
            Scalar::Flag(false) => Some(Cow::Borrowed("false")),
            Scalar::Whole(number) => Some(Cow::Owned(number.to_string())),
            // `{:?}` keeps the `.0` of a whole number, as Java does.
            Scalar::Fraction(number) => Some(Cow::Owned(format!("{number:?}"))),
        }
    }

    /// The value as trimmed text. `None` if it is absent or blank.
    pub(crate) fn nonblank(&self) -> Option<Cow<'_, str>> {
        let text = match self.text()? {
            Cow::Borrowed(text) => Cow::Borrowed(text.trim()),
            // Comes from a number, which has no white space.
            owned @ Cow::Owned(_) => owned,
        };
        (!text.is_empty()).then_some(text)
    }

    /// A 32-bit number, sent as a number or as text. Fractions are cut off. `None` if it is absent or blank.
    ///
    /// # Errors
    /// [`Refusal::NotANumber`].
    pub(crate) fn int(&self) -> Result<Option<i32>, Refusal> {
        if let Scalar::Whole(whole) = self
            && let Ok(whole) = i32::try_from(*whole)
        {
            return Ok(Some(whole));
        }
        let Some(text) = self.nonblank() else { return Ok(None) };
        let wrong = || Refusal::NotANumber(text.clone().into_owned());
        if let Ok(whole) = text.parse::<i32>() {
            return Ok(Some(whole));
        }
        let value: f64 = text.parse().map_err(|_| wrong())?;
        // False for NaN.
        let fits = value.abs() <= f64::from(i32::MAX);
        fits.then_some(Some(value as i32)).ok_or_else(wrong)
    }

    /// A number. `None` if it is absent or blank.
    ///
    /// # Errors
    /// [`Refusal::NotANumber`].
    pub(crate) fn number(&self) -> Result<Option<f64>, Refusal> {
        if let Scalar::Fraction(number) = self {
            return Ok(Some(*number));
        }
        let parse = |text: Cow<'_, str>| text.parse().map_err(|_| Refusal::NotANumber(text.into_owned()));
        self.nonblank().map(parse).transpose()
    }

    /// A flag: `true` or `false` in any case, or a number, where only 0 is false. `None` if it is absent or blank.
    ///
    /// # Errors
    /// [`Refusal::Text`] for anything else.
    pub(crate) fn flag(&self) -> Result<Option<bool>, Refusal> {
        if let Scalar::Flag(flag) = self {
            return Ok(Some(*flag));
        }
        let Some(text) = self.nonblank() else { return Ok(None) };
        match text.to_ascii_lowercase().as_str() {
            "true" => Ok(Some(true)),
            "false" => Ok(Some(false)),
            other => match other.parse::<i64>() {
                Ok(number) => Ok(Some(number != 0)),
                Err(_) => Err(Refusal::Text(format!("Invalid boolean value [{text}]"))),
            },
        }
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Scalar<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct One;
        impl<'de> Visitor<'de> for One {
            type Value = Scalar<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string, a number or a boolean")
            }

            fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<Scalar<'de>, E> {
                Ok(Scalar::Text(Cow::Borrowed(text)))
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Scalar<'de>, E> {
                Ok(Scalar::Text(Cow::Owned(text.to_owned())))
            }

            fn visit_bool<E: Error>(self, value: bool) -> Result<Scalar<'de>, E> {
                Ok(Scalar::Flag(value))
            }

            fn visit_i64<E: Error>(self, value: i64) -> Result<Scalar<'de>, E> {
                Ok(Scalar::Whole(value))
            }

            fn visit_u64<E: Error>(self, value: u64) -> Result<Scalar<'de>, E> {
                Ok(match i64::try_from(value) {
                    Ok(value) => Scalar::Whole(value),
                    Err(_) => Scalar::Text(Cow::Owned(value.to_string())),
                })
            }

            fn visit_f64<E: Error>(self, value: f64) -> Result<Scalar<'de>, E> {
                Ok(Scalar::Fraction(value))
            }

            fn visit_unit<E: Error>(self) -> Result<Scalar<'de>, E> {
                Ok(Scalar::Absent)
            }
        }
        deserializer.deserialize_any(One)
    }
}

/// Collects the fields of a JSON object while it is parsed, so that unwanted fields never take memory.
pub(crate) trait Members: Default {
    /// `value` is `None` for `null`.
    fn add(&mut self, key: String, value: Option<String>);
}

/// Returns a scalar as text. A number keeps its spelling: `1.10` is another version than `1.1`.
fn text_of(value: &RawValue) -> serde_json::Result<Option<String>> {
    match value.get().as_bytes() {
        [b'-' | b'0'..=b'9' | b't' | b'f', ..] => Ok(Some(value.get().to_owned())),
        _ => serde_json::from_str(value.get()),
    }
}

/// Deserializes a JSON object of scalars. `null` is an empty object.
///
/// # Errors
/// The value is something else, or a field is an array or an object.
pub(crate) fn deserialize_members<'de, M: Members, D: Deserializer<'de>>(deserializer: D) -> Result<M, D::Error> {
    struct Object<M>(PhantomData<M>);
    impl<'de, M: Members> Visitor<'de> for Object<M> {
        type Value = M;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object of strings")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<M, A::Error> {
            let mut members = M::default();
            while let Some((key, value)) = map.next_entry::<String, &RawValue>()? {
                members.add(key, text_of(value).map_err(A::Error::custom)?);
            }
            Ok(members)
        }

        fn visit_unit<E: Error>(self) -> Result<M, E> {
            Ok(M::default())
        }
    }
    deserializer.deserialize_any(Object(PhantomData))
}

/// Deserializes a JSON array of at most `MAX` items. `None` for `null`.
///
/// # Errors
/// The value is something else, or there are more items.
pub(crate) fn deserialize_list<'de, T: Deserialize<'de>, const MAX: usize, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<T>>, D::Error> {
    struct List<T, const MAX: usize>(PhantomData<T>);
    impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for List<T, MAX> {
        type Value = Option<Vec<T>>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "a list of at most {MAX} items")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
            let mut kept = Vec::new();
            while let Some(item) = items.next_element()? {
                if kept.len() == MAX {
                    return Err(A::Error::invalid_length(kept.len() + 1, &self));
                }
                kept.push(item);
            }
            Ok(Some(kept))
        }

        fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
            Ok(None)
        }
    }
    deserializer.deserialize_any(List::<T, MAX>(PhantomData))
}

/// The fields of a JSON object of scalars, without those that are `null`.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct TextPairs(pub(crate) Vec<(String, String)>);

impl Members for TextPairs {
    fn add(&mut self, key: String, value: Option<String>) {
        self.0.extend(value.map(|value| (key, value)));
    }
}

impl<'de> Deserialize<'de> for TextPairs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_members(deserializer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Scalar<'_> {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn numbers_may_be_strings_and_integers_are_truncated() {
        for (text, value) in [
            ("80", Some(80)),
            ("\"80\"", Some(80)),
            ("80.9", Some(80)),
            ("\" 80 \"", Some(80)),
            ("\"\"", None),
            ("null", None),
            ("-1", Some(-1)),
        ] {
            assert_eq!(of(text).int(), Ok(value), "{text}");
        }
        for text in [
            "\"x\"",
            "99999999999",
            "18446744073709551615",
            "1e300",
            "\"NaN\"",
            "true",
        ] {
            assert!(of(text).int().is_err(), "{text}");
        }
        for (text, value) in [
            ("1", Some(1.0)),
            ("0.5", Some(0.5)),
            ("\" 2.5\"", Some(2.5)),
            ("null", None),
        ] {
            assert_eq!(of(text).number(), Ok(value), "{text}");
        }
        assert!(of("true").number().is_err());
    }

    #[test]
    fn flags_may_be_strings_and_numbers() {
        for (text, value) in [
            ("true", Some(true)),
            ("\"True\"", Some(true)),
            ("\"FALSE\"", Some(false)),
            ("1", Some(true)),
            ("0", Some(false)),
            ("null", None),
        ] {
            assert_eq!(of(text).flag(), Ok(value), "{text}");
        }
        assert!(of("\"yes\"").flag().is_err());
    }

    #[test]
    fn only_text_without_escapes_is_borrowed() {
        assert!(matches!(of(r#""plain""#), Scalar::Text(Cow::Borrowed("plain"))));
        assert!(matches!(of(r#""a\tb""#), Scalar::Text(Cow::Owned(text)) if text == "a\tb"));
    }

    #[test]
    fn every_scalar_has_the_text_that_java_gives_it() {
        for (json, text) in [
            ("true", Some("true")),
            ("-80", Some("-80")),
            ("18446744073709551615", Some("18446744073709551615")),
            ("1.0", Some("1.0")),
            ("0.25", Some("0.25")),
            ("\" a b \"", Some(" a b ")),
            ("null", None),
        ] {
            assert_eq!(of(json).text().as_deref(), text, "{json}");
            assert_eq!(of(json).into_text().as_deref(), text, "{json}");
        }
        for json in ["[]", "{}"] {
            assert!(serde_json::from_str::<Scalar<'_>>(json).is_err(), "{json}");
        }
    }
}
