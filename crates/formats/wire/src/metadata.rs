//! Metadata as clients write and read it, and the targets of a batch edit.

use crate::json::{Scalar, TextPairs};
use crate::{Refusal, parse_host};
use muster_model::{InstanceKey, Kind, Metadata};
use serde::ser::{Serialize, SerializeMap, Serializer};
use std::borrow::Borrow;

/// Serializes metadata as a JSON object.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Pairs<M = Metadata>(pub M);

impl<M: Borrow<Metadata>> Serialize for Pairs<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        for (key, value) in self.0.borrow().iter() {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

/// Parses a JSON object of scalars, or `k1=v1,k2=v2`. Blank text and `null` (Go's nil map) are empty metadata.
///
/// # Errors
/// [`Refusal::Metadata`] for anything else. The status is 400, as in Nacos 1.4; Nacos 2.4 answers 500.
pub fn parse_metadata(text: &str) -> Result<Metadata, Refusal> {
    if text.trim().is_empty() {
        return Ok(Metadata::default());
    }
    // Nacos ignores what follows the object, such as the `;` of a script. Only punctuation can be ignored without a loss.
    let json = text.trim_end_matches([';', ',', '\'', '"', ' ']);
    if let Ok(pairs) = serde_json::from_str::<TextPairs>(json) {
        return Ok(pairs.0.into_iter().collect());
    }
    let pair = |item: &str| match item.trim_end_matches('=').split_once('=') {
        Some((key, value)) if !value.contains('=') => Some((key.to_owned(), value.to_owned())),
        _ => None,
    };
    text.trim_end_matches(',')
        .split(',')
        .map(pair)
        .collect::<Option<Metadata>>()
        .ok_or_else(|| Refusal::Metadata(text.to_owned()))
}

#[derive(serde::Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct TargetJson<'a> {
    ip: Scalar<'a>,
    port: Scalar<'a>,
    ephemeral: Scalar<'a>,
}

/// Parses the `instances` of a batch edit: a JSON array of `{ip,port,ephemeral}`, whose values may all be strings. An
/// instance without `ephemeral` is of the kind `default`. `None` if the text is anything else.
pub fn parse_batch_targets(text: &str, default: Kind) -> Option<Vec<(Kind, InstanceKey)>> {
    let targets: Vec<TargetJson<'_>> = serde_json::from_str(text).ok()?;
    targets
        .into_iter()
        .map(|target| {
            let host = parse_host(&target.ip.nonblank()?).ok()?;
            let port = target.port.nonblank()?.parse().ok()?;
            let kind = target.ephemeral.nonblank().map_or(default, |text| match &*text {
                text if text.eq_ignore_ascii_case("true") => Kind::Ephemeral,
                _ => Kind::Persistent,
            });
            Some((kind, InstanceKey::new(host, port)))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<(String, String)>, String> {
        parse_metadata(text)
            .map(|metadata| metadata.iter().map(|(k, v)| (k.to_owned(), v.to_owned())).collect())
            .map_err(|refusal| refusal.to_string())
    }

    fn pairs(of: &[(&str, &str)]) -> Result<Vec<(String, String)>, String> {
        Ok(of.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect())
    }

    #[test]
    fn null_numbers_and_booleans_are_valid_and_nested_objects_are_not() {
        assert_eq!(read("null"), pairs(&[]));
        assert_eq!(
            read(r#"{"a":1,"b":true,"c":"x","d":null,"e":1.10,"f":-1E3,"g":123456789012345678901}"#),
            pairs(&[
                ("a", "1"),
                ("b", "true"),
                ("c", "x"),
                ("e", "1.10"),
                ("f", "-1E3"),
                ("g", "123456789012345678901")
            ])
        );
        assert_eq!(
            read(r#"{"a":{"b":"c"}}"#).unwrap_err(),
            r#"metadata format incorrect:{"a":{"b":"c"}}"#
        );
    }

    #[test]
    fn pairs_of_key_and_value_are_the_other_format() {
        assert_eq!(read("k1=v1,k2=v2"), pairs(&[("k1", "v1"), ("k2", "v2")]));
        assert_eq!(read("k1=v1,"), pairs(&[("k1", "v1")]));
        assert_eq!(read(" "), pairs(&[]));
    }

    #[test]
    fn text_in_neither_format_is_refused() {
        for text in ["abc", "{\"a\":", "[1]", "\"text\"", "k=", "a=b=c", "="] {
            assert_eq!(read(text).unwrap_err(), format!("metadata format incorrect:{text}"));
        }
    }

    #[test]
    fn ports_and_kinds_of_batch_targets_may_be_strings() {
        let parse = |text| {
            let targets = parse_batch_targets(text, Kind::Ephemeral)?;
            Some(
                targets
                    .iter()
                    .map(|(kind, key)| format!("{kind} {key}"))
                    .collect::<Vec<_>>(),
            )
        };
        let text = r#"[{"ip":"10.0.0.1","port":"80","ephemeral":"false","clusterName":"c"},{"ip":"h","port":81}]"#;
        assert_eq!(parse(text).unwrap(), ["persistent 10.0.0.1:80", "ephemeral h:81"]);
        assert_eq!(parse("x"), None);
        assert_eq!(parse(r#"[{"ip":"h","port":"x"}]"#), None);
    }
}
