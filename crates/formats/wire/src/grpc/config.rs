//! The messages about configurations.

use super::naming_request::RequestError;
use super::response::{Codes, NoMembers, Response, json, members};
use crate::Refusal;
use crate::config::{LISTENED_MAX, ListenedConfig, config_draft, config_key, valid_entries};
use crate::json::{Scalar, TextPairs, decode_object, deserialize_list};
use bytes::Bytes;
use muster_model::{ConfigDraft, ConfigKey};
use serde::de::Deserializer;
use serde::{Deserialize, Serialize};

pub const CONFIG_QUERY_RESPONSE: &str = "ConfigQueryResponse";
pub const CONFIG_PUBLISH_RESPONSE: &str = "ConfigPublishResponse";
pub const CONFIG_REMOVE_RESPONSE: &str = "ConfigRemoveResponse";
pub const CONFIG_CHANGE_BATCH_LISTEN_RESPONSE: &str = "ConfigChangeBatchListenResponse";
/// Sent by the server to say that a configuration has changed. The client then queries it.
pub const CONFIG_CHANGE_NOTIFY_REQUEST: &str = "ConfigChangeNotifyRequest";

/// `ConfigQueryResponse.CONFIG_NOT_FOUND`. Every SDK takes it for "there is none", not for a failure.
pub const CONFIG_NOT_FOUND: i32 = 300;

/// The fields that name a configuration.
#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
struct Named<'a> {
    data_id: Scalar<'a>,
    group: Scalar<'a>,
    tenant: Scalar<'a>,
}

impl Named<'_> {
    fn key(&self) -> Result<ConfigKey, Refusal> {
        let id = self.data_id.nonblank().ok_or(Refusal::Required("dataId"))?;
        let group = self.group.nonblank().ok_or(Refusal::Required("group"))?;
        config_key(&self.tenant.text().unwrap_or_default(), &group, &id)
    }
}

/// `ConfigQueryRequest` and `ConfigRemoveRequest`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigRequest {
    pub key: ConfigKey,
    /// Selects the version for the clients with this tag.
    pub tag: Option<String>,
}

impl ConfigRequest {
    /// Decodes the JSON of the request.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8]) -> Result<Self, RequestError> {
        #[derive(Deserialize, Default)]
        #[serde(default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            #[serde(flatten)]
            named: Named<'a>,
            tag: Scalar<'a>,
        }
        let json: Json<'_> = decode_object(body)?;
        Ok(Self {
            key: json.named.key()?,
            tag: json.tag.nonblank().map(|tag| tag.into_owned()),
        })
    }
}

/// `ConfigPublishRequest`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigPublishRequest {
    pub key: ConfigKey,
    pub draft: ConfigDraft,
    /// The MD5 of the content that may be replaced. `None` for any.
    pub replaces: Option<String>,
    /// The addresses of a beta release, separated by commas.
    pub beta: Option<String>,
    pub tag: Option<String>,
    /// What the publisher says about the change.
    pub message: Option<String>,
}

impl ConfigPublishRequest {
    /// Decodes the JSON of the request.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8]) -> Result<Self, RequestError> {
        #[derive(Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            #[serde(flatten)]
            named: Named<'a>,
            content: Scalar<'a>,
            cas_md5: Scalar<'a>,
            addition_map: TextPairs,
        }
        let json: Json<'_> = decode_object(body)?;
        let sent = |name: &str| {
            let found = json.addition_map.0.iter().find(|(held, _)| held == name);
            found.map(|(_, value)| value.clone())
        };
        // Some clients send empty values by default.
        let [beta, tag, message] =
            ["betaIps", "tag", "changeMessage"].map(|name| sent(name).filter(|value| !value.trim().is_empty()));
        let content = json.content.text().unwrap_or_default().into_owned();
        Ok(Self {
            key: json.named.key()?,
            draft: config_draft(content, beta.is_some() || tag.is_some(), sent),
            beta,
            tag,
            message,
            replaces: json.cas_md5.nonblank().map(|md5| md5.into_owned()),
        })
    }
}

/// `ConfigBatchListenRequest`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigListenRequest {
    /// False to end listening.
    pub listen: bool,
    pub configs: Vec<ListenedConfig>,
}

impl ConfigListenRequest {
    /// Decodes the JSON of the request.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8]) -> Result<Self, RequestError> {
        #[derive(Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            listen: Scalar<'a>,
            config_listen_contexts: Contexts<'a>,
        }
        let json: Json<'_> = decode_object(body)?;
        let configs = json.config_listen_contexts.0.into_iter().map(|context| {
            let tenant = context.named.tenant.text().unwrap_or_default();
            let md5 = context.md5.text().unwrap_or_default();
            ListenedConfig::new(context.named.key()?, &tenant, &md5)
        });
        Ok(Self {
            listen: json.listen.flag()?.unwrap_or(true),
            configs: valid_entries(configs)?,
        })
    }
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct Context<'a> {
    #[serde(flatten)]
    named: Named<'a>,
    md5: Scalar<'a>,
}

#[derive(Default)]
struct Contexts<'a>(Vec<Context<'a>>);

impl<'de: 'a, 'a> Deserialize<'de> for Contexts<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let contexts = deserialize_list::<_, LISTENED_MAX, _>(deserializer)?;
        Ok(Self(contexts.unwrap_or_default()))
    }
}

/// The fields of a `ConfigQueryResponse`. Without `tag`, because Go and Python expect a flag there and Rust a string. Hyperf
/// needs all of them, also empty ones.
#[derive(Serialize, Default, Debug)]
#[serde(rename_all = "camelCase")]
pub struct QueriedConfig<'a> {
    pub content: &'a str,
    pub content_type: &'a str,
    pub md5: &'a str,
    pub encrypted_data_key: &'a str,
    pub last_modified: u64,
    pub beta: bool,
}

/// Encodes a `ConfigQueryResponse` with a configuration.
pub fn config_query_response(config: &QueriedConfig<'_>) -> Bytes {
    Response::of(Codes::OK, None, config)
}

/// Encodes a failed `ConfigQueryResponse`. With [`CONFIG_NOT_FOUND`] it says that there is no such configuration.
pub(super) fn failed_config_query(code: i32, message: &str) -> Bytes {
    #[derive(Serialize, Default)]
    #[serde(rename_all = "camelCase")]
    struct NoConfig {
        last_modified: u64,
        beta: bool,
    }
    Response::of(Codes::failed(code), Some(message), NoConfig::default())
}

/// Encodes a `ConfigPublishResponse` or `ConfigRemoveResponse`.
pub fn config_written_response() -> Bytes {
    Response::of(Codes::OK, None, NoMembers {})
}

/// A configuration as messages of the server name it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Name<'a> {
    data_id: &'a str,
    group: &'a str,
    tenant: &'a str,
}

impl<'a> Name<'a> {
    fn new(key: &'a ConfigKey, tenant: &'a str) -> Self {
        Self {
            data_id: key.id.as_str(),
            group: key.group.as_str(),
            tenant,
        }
    }
}

/// Encodes a `ConfigChangeBatchListenResponse`: the configurations that differ from the client's copies.
pub fn config_listen_response<'a>(changed: impl Iterator<Item = &'a ListenedConfig>) -> Bytes {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Changes<'a> {
        changed_configs: Vec<Name<'a>>,
    }
    let changes = Changes {
        changed_configs: changed.map(|config| Name::new(&config.key, &config.tenant)).collect(),
    };
    Response::of(Codes::OK, None, changes)
}

/// The fields of a [`CONFIG_CHANGE_NOTIFY_REQUEST`]. `tenant` is the namespace as the client writes it.
pub fn config_change_members(key: &ConfigKey, tenant: &str) -> Bytes {
    #[derive(Serialize)]
    struct Change<'a> {
        #[serde(flatten)]
        name: Name<'a>,
        module: &'static str,
    }
    let (name, module) = (Name::new(key, tenant), "config");
    members(json(&Change { name, module }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn text(bytes: &Bytes) -> &str {
        std::str::from_utf8(bytes).unwrap()
    }

    fn named(key: &ConfigKey) -> String {
        key.to_string()
    }

    #[test]
    fn a_publication_is_read_with_its_details() {
        let json = r#"{"headers":{"charset":"UTF-8"},"dataId":"a.yaml","group":"G","tenant":"dev","content":"a: 1\n","casMd5":"0",
            "additionMap":{"type":"yaml","tag":null,"appName":"shop","encryptedDataKey":"","config_tags":"x,y","desc":"d"},"module":"config"}"#;
        let request = ConfigPublishRequest::decode(json.as_bytes()).unwrap();
        assert_eq!(named(&request.key), "dev/G/a.yaml");
        assert_eq!(request.replaces.as_deref(), Some("0"));
        let draft = ConfigDraft {
            content: "a: 1\n".to_owned(),
            format: Some("yaml".to_owned()),
            app: Some("shop".to_owned()),
            description: Some("d".to_owned()),
            tags: Some("x,y".to_owned()),
            usage: Some(String::new()),
            effect: Some(String::new()),
            schema: Some(String::new()),
            data_key: Some(String::new()),
            author: None,
        };
        assert_eq!(request.draft, draft);
    }

    #[test]
    fn an_invalid_entry_does_not_harm_the_others_of_a_batch() {
        let json = r#"{"configListenContexts":[{"dataId":"a b","group":"G"},{"dataId":"\u914d","group":"G"},{}]}"#;
        let configs = ConfigListenRequest::decode(json.as_bytes()).unwrap().configs;
        let names: Vec<_> = configs.iter().map(|config| named(&config.key)).collect();
        assert_eq!(names, ["public/G/\u{914d}"]);
    }

    #[test]
    fn the_default_namespace_has_the_name_that_the_client_has_sent() {
        let json = r#"{"listen":true,"configListenContexts":[{"group":"G","md5":"1","dataId":"a","tenant":""},
            {"group":"G","md5":null,"dataId":"b","tenant":"public"},{"group":"G","dataId":"c"}]}"#;
        let request = ConfigListenRequest::decode(json.as_bytes()).unwrap();
        assert!(request.listen);
        assert!(
            request
                .configs
                .iter()
                .all(|config| named(&config.key).starts_with("public/G/"))
        );
        assert_eq!(
            text(&config_listen_response(request.configs[..2].iter())),
            r#"{"resultCode":200,"errorCode":0,"changedConfigs":[{"dataId":"a","group":"G","tenant":""},{"dataId":"b","group":"G","tenant":"public"}],"success":true}"#
        );
        assert_eq!(
            text(&config_change_members(&request.configs[0].key, "")),
            r#""dataId":"a","group":"G","tenant":"","module":"config""#
        );
    }

    #[test]
    fn the_texts_that_a_server_keeps_of_a_listening_client_are_short() {
        let listen = |tenant: &str, md5: &str| {
            let named = format!(r#"{{"dataId":"a","group":"G","tenant":"{tenant}","md5":"{md5}"}}"#);
            ConfigListenRequest::decode(format!(r#"{{"configListenContexts":[{named}]}}"#).as_bytes())
        };
        let spaces = listen(&" ".repeat(1_000), &"0".repeat(32)).unwrap();
        assert_eq!(spaces.configs[0].tenant, "");
        assert!(listen("", &"0".repeat(33)).is_err());
    }

    #[test]
    fn answers_to_queries_have_the_members_that_clients_require() {
        assert_eq!(
            text(&config_query_response(&QueriedConfig {
                content: "a: 1",
                content_type: "yaml",
                md5: "m",
                last_modified: 7,
                ..QueriedConfig::default()
            })),
            r#"{"resultCode":200,"errorCode":0,"content":"a: 1","contentType":"yaml","md5":"m","encryptedDataKey":"","lastModified":7,"beta":false,"success":true}"#
        );
        assert_eq!(
            text(&failed_config_query(CONFIG_NOT_FOUND, "config data not exist")),
            r#"{"resultCode":500,"errorCode":300,"message":"config data not exist","lastModified":0,"beta":false,"success":false}"#
        );
    }

    #[test]
    fn names_that_are_missing_or_wrong_are_refused() {
        for json in [
            "[]",
            r#"{"group":"G"}"#,
            r#"{"dataId":"a"}"#,
            r#"{"dataId":"a/b","group":"G"}"#,
            r#"{"dataId":"a","group":"G","tenant":"a/b"}"#,
        ] {
            assert!(ConfigRequest::decode(json.as_bytes()).is_err(), "{json}");
            let listened = format!(r#"{{"configListenContexts":[{json}]}}"#);
            assert!(ConfigListenRequest::decode(listened.as_bytes()).is_err(), "{json}");
        }
    }

    proptest! {
        #[test]
        fn no_bytes_make_the_parsers_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = ConfigRequest::decode(&bytes);
            let _ = ConfigPublishRequest::decode(&bytes);
            let _ = ConfigListenRequest::decode(&bytes);
        }
    }
}
