//! Selectors of services as clients write and read them.

use crate::Refusal;
use muster_model::{Metadata, Selector, ServiceSnapshot};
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

/// Selects services from a list, by an expression such as `SERVICE.metadata.team = 'shop'` or `INSTANCE.metadata.zone = 'a'`. This is
/// the only use of a `label` selector for which Nacos needs no plugin.
#[derive(Debug)]
pub struct MetadataSelector {
    owner: Owner,
    key: String,
    value: String,
}

/// Whose metadata must have the pair.
#[derive(Debug)]
enum Owner {
    Service,
    AnyInstance,
}

impl MetadataSelector {
    /// Parses the parameter `selector` of a list of services. `None` if it selects all services, as every other expression does.
    ///
    /// # Errors
    /// [`Refusal`]: it is no selector, or the expression compares with nothing.
    pub fn parse(text: Option<&str>) -> Result<Option<Self>, Refusal> {
        let Selector::Label { expression } = parse_selector(text)? else {
            return Ok(None);
        };
        let (owner, comparison) = match expression.trim().split_once('.') {
            Some(("SERVICE", comparison)) => (Owner::Service, comparison),
            Some(("INSTANCE", comparison)) => (Owner::AnyInstance, comparison),
            _ => return Ok(None),
        };
        let Some((path, value)) = comparison.split_once('=') else {
            let text = "Param 'selector' is illegal, its expression should be like SERVICE.metadata.KEY = 'VALUE'";
            return Err(Refusal::Text(text.to_owned()));
        };
        // As in Nacos, the word before the key does not matter.
        let key = path.split_once('.').map_or(path, |(_, key)| key);
        Ok(Some(Self {
            owner,
            key: key.trim().to_owned(),
            value: value.trim().trim_matches('\'').to_owned(),
        }))
    }

    pub fn selects(&self, service: &ServiceSnapshot) -> bool {
        let has_pair = |metadata: &Metadata| metadata.get(&self.key) == Some(self.value.as_str());
        match self.owner {
            Owner::Service => has_pair(&service.settings.metadata),
            Owner::AnyInstance => service.instances.iter().any(|instance| has_pair(&instance.metadata)),
        }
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
