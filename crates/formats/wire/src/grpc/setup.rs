//! The first message on the stream of a client.

use super::delta::DELTAS_LABEL;
use crate::json::{DecodeError, Members, Scalar, decode_object, deserialize_members};
use serde::de::{Deserialize, Deserializer, IgnoredAny};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The most labels of a client. SDKs send five, and users can add others that begin with `app_`.
pub const LABELS_MAX: usize = 64;
/// The longest text that is kept, in bytes.
const TEXT_BYTES_MAX: usize = 256;

/// What a client says about itself. The server keeps it as long as the connection is open, so each text is cut to 256
/// bytes and labels above [`LABELS_MAX`] are dropped.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConnectionSetup {
    /// `Nacos-Java-Client:v2.4.3`.
    pub client_version: String,
    /// The namespace. Java does not set it, and each request has its own.
    pub tenant: String,
    /// `source`, `module`, `AppName` and others, each name once.
    pub labels: Box<[(Box<str>, Box<str>)]>,
    /// Whether the client sent an ability table, even an empty one. It then waits for a `SetupAckRequest`.
    pub has_ability_table: bool,
}

impl ConnectionSetup {
    /// Decodes the JSON of a `ConnectionSetupRequest`.
    ///
    /// # Errors
    /// [`DecodeError`]: not a JSON object, or a field has the wrong type.
    pub fn decode(body: &[u8]) -> Result<Self, DecodeError> {
        #[derive(serde::Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            client_version: Scalar<'a>,
            tenant: Scalar<'a>,
            labels: Labels,
            ability_table: Option<IgnoredAny>,
        }
        let json: Json<'_> = decode_object(body)?;
        Ok(Self {
            client_version: start_of(json.client_version.into_text()),
            tenant: start_of(json.tenant.into_text()),
            labels: json
                .labels
                .0
                .into_iter()
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
            has_ability_table: json.ability_table.is_some(),
        })
    }

    /// The part of Nacos that the client uses: `naming`, `config`, `lock` or `ai`. Empty if it is unknown.
    pub fn module(&self) -> &str {
        self.label("module")
    }

    pub fn is_naming(&self) -> bool {
        self.module() == "naming"
    }

    /// The name of the application. Empty if it is unknown.
    pub fn app(&self) -> &str {
        self.label("AppName")
    }

    /// Whether the client has asked for pushes that contain only what has changed.
    pub fn takes_deltas(&self) -> bool {
        self.label(DELTAS_LABEL.0) == DELTAS_LABEL.1
    }

    fn label(&self, name: &str) -> &str {
        let label = self.labels.iter().find(|(held, _)| &**held == name);
        label.map_or("", |(_, value)| value)
    }
}

/// The text, cut to [`TEXT_BYTES_MAX`].
fn start_of(text: Option<Cow<'_, str>>) -> String {
    let mut text = text.unwrap_or_default().into_owned();
    if text.len() > TEXT_BYTES_MAX {
        let end = (0..=TEXT_BYTES_MAX).rev().find(|end| text.is_char_boundary(*end));
        text.truncate(end.unwrap_or(0));
        text.shrink_to_fit();
    }
    text
}

#[derive(Default)]
struct Labels(BTreeMap<String, String>);

impl Members for Labels {
    fn add(&mut self, name: String, value: Option<String>) {
        if self.0.len() < LABELS_MAX {
            self.0
                .insert(start_of(Some(name.into())), start_of(value.map(Cow::from)));
        }
    }
}

impl<'de> Deserialize<'de> for Labels {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_members(deserializer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read(text: &str) -> ConnectionSetup {
        ConnectionSetup::decode(text.as_bytes()).unwrap()
    }

    #[test]
    fn setups_of_every_sdk_are_read() {
        let java = read(
            r#"{"headers":{},"clientVersion":"Nacos-Java-Client:v2.4.3","labels":{"source":"sdk","module":"naming","AppName":"app"},"abilityTable":{},"module":"internal"}"#,
        );
        assert_eq!(java.client_version, "Nacos-Java-Client:v2.4.3");
        assert!(java.is_naming() && java.has_ability_table);
        assert_eq!(java.app(), "app");
        let rust = read(
            r#"{"clientVersion":"Nacos-Rust-Client:0.8.3","abilities":{"remoteAbility":{"supportRemoteConnection":true},"configAbility":{"supportRemoteMetrics":true},"namingAbility":{"supportDeltaPush":false,"supportRemoteMetric":false}},"tenant":"public","labels":{"source":"sdk","AppName":"a","module":"naming"},"headers":{},"requestId":null}"#,
        );
        assert!(rust.is_naming() && !rust.has_ability_table);
        assert_eq!(rust.tenant, "public");
        let python = read(
            r#"{"clientVersion":"Nacos-Python-Client:v3.2.0","labels":{"source":"sdk","module":"naming"},"abilityTable":{"mcp":true,"agent":true}}"#,
        );
        assert!(python.has_ability_table);
        let go = read(r#"{"clientVersion":"Nacos-Go-Client:v2.3.5","tenant":"","labels":null,"clientAbilities":{}}"#);
        assert_eq!((go.module(), go.has_ability_table), ("", false));
        assert!(!read(r#"{"abilityTable":null}"#).has_ability_table);
    }

    #[test]
    fn the_stored_texts_of_a_client_are_limited() {
        let labels: Vec<String> = (0..1_000)
            .map(|n| format!(r#""label-{n}":"{}""#, "é".repeat(1_000)))
            .collect();
        let setup = read(&format!(
            r#"{{"clientVersion":"{}","labels":{{{}}}}}"#,
            "v".repeat(10_000),
            labels.join(",")
        ));
        assert_eq!(setup.client_version.len(), TEXT_BYTES_MAX);
        assert_eq!(setup.labels.len(), LABELS_MAX);
        assert!(setup.labels.iter().all(|(_, label)| label.len() <= TEXT_BYTES_MAX));
    }

    #[test]
    fn invalid_setups_are_refused() {
        let deep = format!(r#"{{"x":{}"#, "[".repeat(10_000));
        for text in [
            "",
            "null",
            "[]",
            "{",
            r#"{"labels":7}"#,
            r#"{"labels":{"a":{}}}"#,
            &deep,
        ] {
            assert!(ConnectionSetup::decode(text.as_bytes()).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn no_bytes_make_the_parser_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = ConnectionSetup::decode(&bytes);
        }
    }
}
