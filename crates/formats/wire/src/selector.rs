//! Selectors of services as clients write and read them.

use crate::Refusal;
use muster_model::Selector;
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::Value;

/// Serializes a selector as Nacos does.
#[derive(Clone, Debug)]
pub(crate) struct SelectorJson(pub(crate) Selector);

impl Serialize for SelectorJson {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        match &self.0 {
            Selector::None => {
                map.serialize_entry("type", "none")?;
                map.serialize_entry("contextType", "NONE")?;
            }
            Selector::Label { expression } => {
                map.serialize_entry("type", "label")?;
                map.serialize_entry("contextType", "CMDB")?;
                map.serialize_entry("expression", expression)?;
            }
        }
        map.end()
    }
}

/// Parses `selector`: a JSON object with the type `none` or `label`. Without one, all instances are selected.
///
/// # Errors
/// [`Refusal::Selector`] for anything else.
pub fn parse_selector(text: Option<&str>) -> Result<Selector, Refusal> {
    let Some(text) = text else {
        return Ok(Selector::None);
    };
    // Nacos's maintainer client writes `type` twice, which a struct would refuse.
    let json: Value = serde_json::from_str(text).map_err(|_| Refusal::Selector)?;
    let member = |name: &str| json.get(name).and_then(Value::as_str).unwrap_or_default();
    match member("type").to_ascii_lowercase().as_str() {
        "none" => Ok(Selector::None),
        "label" => Ok(Selector::Label {
            expression: member("expression").to_owned(),
        }),
        _ => Err(Refusal::Selector),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parsed_selector_is_written_as_the_same_text() {
        for text in [
            r#"{"type":"none","contextType":"NONE"}"#,
            r#"{"type":"label","contextType":"CMDB","expression":"CONSUMER.label.zone = PROVIDER.label.zone"}"#,
        ] {
            let selector = parse_selector(Some(text)).unwrap();
            assert_eq!(serde_json::to_string(&SelectorJson(selector)).unwrap(), text);
        }
        assert_eq!(parse_selector(None), Ok(Selector::None));
        assert_eq!(
            parse_selector(Some(r#"{"type":"none","type":"none"}"#)),
            Ok(Selector::None)
        );
    }

    #[test]
    fn other_types_are_refused() {
        for text in ["x", "{}", r#"{"type":"cmdb"}"#, "[]"] {
            assert_eq!(parse_selector(Some(text)), Err(Refusal::Selector), "{text}");
        }
    }
}
