//! Fuzzy watches: a client is told which services or configurations match a pattern.

use super::naming_request::{RequestError, unsupported};
use super::response::{Codes, NoMembers, Response, json, members};
use crate::Refusal;
use crate::json::{Scalar, decode_object};
use bytes::Bytes;
use muster_model::{ConfigKey, GroupName, NamespaceId, ServiceKey};
use serde::de::{Deserialize, Deserializer, Error, SeqAccess, Visitor};
use std::collections::HashSet;
use std::fmt;
use std::hash::Hash;

pub const NAMING_FUZZY_WATCH_RESPONSE: &str = "NamingFuzzyWatchResponse";
pub const CONFIG_FUZZY_WATCH_RESPONSE: &str = "ConfigFuzzyWatchResponse";

/// Namespace, group and name have at most 704 characters together.
const PATTERN_BYTES_MAX: usize = 1_024;
/// The most keys that are read from `receivedGroupKeys`: twice the number of services that a watch reports.
const RECEIVED_MAX: usize = 1_000;

/// Whether a group or a name matches its part of a pattern.
fn part_matches(pattern: &str, text: &str) -> bool {
    // Java sends `.*` to watch a whole group. Nacos takes it for a prefix, which no name has. Here it matches all names,
    // which is what the caller means.
    if matches!(pattern, "*" | ".*") {
        return true;
    }
    match (pattern.strip_prefix('*'), pattern.strip_suffix('*')) {
        (Some(rest), Some(_)) => text.contains(&rest[..rest.len() - 1]),
        (Some(end), None) => text.ends_with(end),
        (None, Some(start)) => text.starts_with(start),
        (None, None) => text == pattern,
    }
}

/// `namespace>>group>>name`. Group and name may begin or end with `*`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FuzzyPattern {
    /// The text as sent, by which the client identifies its watches.
    text: Box<str>,
    namespace: NamespaceId,
    group: Box<str>,
    name: Box<str>,
}

impl FuzzyPattern {
    /// Parses a pattern.
    ///
    /// # Errors
    /// [`Refusal`]: too long, not three parts, an empty part, or a wrong namespace.
    pub fn parse(text: &str) -> Result<Self, Refusal> {
        let wrong = || Refusal::IllegalCharacters("groupKeyPattern");
        if text.len() > PATTERN_BYTES_MAX {
            return Err(Refusal::TooLong {
                name: "groupKeyPattern",
                chars_max: PATTERN_BYTES_MAX,
            });
        }
        let parts: Vec<&str> = text.split(">>").collect();
        let &[namespace, group, name] = parts.as_slice() else {
            return Err(wrong());
        };
        if group.is_empty() || name.is_empty() {
            return Err(wrong());
        }
        let namespace = match namespace.trim() {
            "" => NamespaceId::public(),
            id => NamespaceId::parse(id)?,
        };
        Ok(Self {
            text: text.into(),
            namespace,
            group: group.into(),
            name: name.into(),
        })
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    pub fn namespace(&self) -> &NamespaceId {
        &self.namespace
    }

    /// The group, if the pattern matches only one.
    pub fn group(&self) -> Option<GroupName> {
        // No name of a group contains a `*`.
        GroupName::parse(&self.group).ok()
    }

    pub fn matches(&self, key: &impl FuzzyKey) -> bool {
        let (namespace, group, name) = key.parts();
        *namespace == self.namespace && part_matches(&self.group, group) && part_matches(&self.name, name)
    }
}

/// `NamingFuzzyWatchRequest` and `ConfigFuzzyWatchRequest`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FuzzyWatchRequest {
    pub pattern: FuzzyPattern,
    pub act: FuzzyAct,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FuzzyAct {
    Watch {
        /// The services that the client already knows. If there are very many, only the first ones.
        received: HashSet<String>,
        /// Whether the client waits for [`FuzzySync::Finish`].
        initializing: bool,
    },
    Cancel,
}

impl FuzzyWatchRequest {
    /// Decodes the JSON of the request.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decode(body: &[u8]) -> Result<Self, RequestError> {
        #[derive(serde::Deserialize, Default)]
        #[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
        struct Json<'a> {
            group_key_pattern: Scalar<'a>,
            received_group_keys: Received,
            watch_type: Scalar<'a>,
            initializing: Scalar<'a>,
        }
        let json: Json<'_> = decode_object(body)?;
        let pattern = json.group_key_pattern.nonblank();
        let pattern = FuzzyPattern::parse(&pattern.ok_or(Refusal::Required("groupKeyPattern"))?)?;
        let act = match json.watch_type.text().as_deref() {
            Some("WATCH") => FuzzyAct::Watch {
                received: json.received_group_keys.0,
                initializing: json.initializing.flag()?.unwrap_or(false),
            },
            Some("CANCEL_WATCH") => FuzzyAct::Cancel,
            other => return Err(unsupported(other)),
        };
        Ok(Self { pattern, act })
    }
}

#[derive(Default)]
struct Received(HashSet<String>);

impl<'de> Deserialize<'de> for Received {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Keys;
        impl<'de> Visitor<'de> for Keys {
            type Value = Received;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list of keys")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Received, A::Error> {
                let mut keys = HashSet::new();
                while let Some(key) = items.next_element::<Scalar<'de>>()? {
                    if let Some(key) = key.into_text().filter(|_| keys.len() < RECEIVED_MAX) {
                        keys.insert(key.into_owned());
                    }
                }
                Ok(Received(keys))
            }

            fn visit_unit<E: Error>(self) -> Result<Received, E> {
                Ok(Received::default())
            }
        }
        deserializer.deserialize_any(Keys)
    }
}

/// The key of something that clients watch, and how the messages about it differ from those about other things.
pub trait FuzzyKey: Clone + Eq + Hash + Send + Sync + 'static {
    /// The part of the client that gets the messages.
    const MODULE: &'static str;
    const SYNC_REQUEST: &'static str;
    const CHANGE_REQUEST: &'static str;
    /// Keys in one message, as in Nacos.
    const BATCH: usize;

    /// Namespace, group and name.
    fn parts(&self) -> (&NamespaceId, &str, &str);
    /// The key as these messages write it.
    fn fuzzy_key(&self) -> String;
    /// Encodes one key of a batch.
    fn context(context: &FuzzyContext) -> impl serde::Serialize;
    /// Encodes the fields of a [`FuzzyKey::CHANGE_REQUEST`], as [`fuzzy_sync_members`] does.
    fn change_members(&self, exists: bool) -> Bytes;
}

const RESOURCE_CHANGED: &str = "FUZZY_WATCH_RESOURCE_CHANGED";

#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
struct ServiceContext<'a> {
    service_key: &'a str,
    changed_type: &'static str,
}

impl<'a> ServiceContext<'a> {
    fn new(service_key: &'a str, exists: bool) -> Self {
        let changed_type = if exists { "ADD_SERVICE" } else { "DELETE_SERVICE" };
        Self {
            service_key,
            changed_type,
        }
    }
}

impl FuzzyKey for ServiceKey {
    const MODULE: &'static str = "naming";
    const SYNC_REQUEST: &'static str = "NamingFuzzyWatchSyncRequest";
    const CHANGE_REQUEST: &'static str = "NamingFuzzyWatchChangeNotifyRequest";
    const BATCH: usize = 10;

    fn parts(&self) -> (&NamespaceId, &str, &str) {
        (self.namespace(), self.group().as_str(), self.name().as_str())
    }

    fn fuzzy_key(&self) -> String {
        format!("{}@@{}@@{}", self.namespace(), self.group(), self.name())
    }

    fn context(context: &FuzzyContext) -> impl serde::Serialize {
        ServiceContext::new(&context.key, context.exists)
    }

    fn change_members(&self, exists: bool) -> Bytes {
        #[derive(serde::Serialize)]
        #[serde(rename_all = "camelCase")]
        struct Json<'a> {
            sync_type: &'static str,
            #[serde(flatten)]
            context: ServiceContext<'a>,
            module: &'static str,
        }
        members(json(&Json {
            sync_type: RESOURCE_CHANGED,
            context: ServiceContext::new(&self.fuzzy_key(), exists),
            module: Self::MODULE,
        }))
    }
}

impl FuzzyKey for ConfigKey {
    const MODULE: &'static str = "config";
    const SYNC_REQUEST: &'static str = "ConfigFuzzyWatchSyncRequest";
    const CHANGE_REQUEST: &'static str = "ConfigFuzzyWatchChangeNotifyRequest";
    const BATCH: usize = 20;

    fn parts(&self) -> (&NamespaceId, &str, &str) {
        (&self.namespace, self.group.as_str(), self.id.as_str())
    }

    fn fuzzy_key(&self) -> String {
        format!("{}+{}+{}", self.id, self.group, self.namespace)
    }

    fn context(context: &FuzzyContext) -> impl serde::Serialize {
        let change = if context.exists { "ADD_CONFIG" } else { "DELETE_CONFIG" };
        serde_json::json!({ "groupKey": context.key, "changedType": change })
    }

    fn change_members(&self, exists: bool) -> Bytes {
        members(json(&serde_json::json!({
            "syncType": RESOURCE_CHANGED,
            "groupKey": self.fuzzy_key(),
            // Nacos's name for a new key in this message.
            "changeType": if exists { "CONFIG_CHANGED" } else { "DELETE_CONFIG" },
            "module": Self::MODULE,
        })))
    }
}

/// The response both to a watch and to its cancellation.
pub fn fuzzy_watch_response() -> Bytes {
    Response::of(Codes::OK, None, NoMembers {})
}

/// One key in a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FuzzyContext {
    pub key: String,
    pub exists: bool,
}

/// Why a batch is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize)]
pub enum FuzzySync {
    #[serde(rename = "FUZZY_WATCH_INIT_NOTIFY")]
    Init,
    #[serde(rename = "FUZZY_WATCH_DIFF_SYNC_NOTIFY")]
    Diff,
    /// The last batch has been sent. The client's future completes.
    #[serde(rename = "FINISH_FUZZY_WATCH_INIT_NOTIFY")]
    Finish,
}

/// Encodes the fields of a [`FuzzyKey::SYNC_REQUEST`] after `headers` and `requestId`, without the braces. `batch`
/// is the number of this batch, from 1, and the number of all batches. Both are 0 if `contexts` is empty.
pub fn fuzzy_sync_members<K: FuzzyKey>(
    pattern: &FuzzyPattern,
    sync: FuzzySync,
    contexts: &[FuzzyContext],
    batch: (usize, usize),
) -> Bytes {
    #[derive(serde::Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Json<'a, C> {
        sync_type: FuzzySync,
        group_key_pattern: &'a str,
        contexts: Vec<C>,
        total_batch: usize,
        current_batch: usize,
        module: &'static str,
    }
    members(json(&Json {
        sync_type: sync,
        group_key_pattern: pattern.as_str(),
        contexts: contexts.iter().map(K::context).collect(),
        total_batch: batch.1,
        current_batch: batch.0,
        module: K::MODULE,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn service(namespace: &str, group: &str, name: &str) -> ServiceKey {
        ServiceKey::parse(namespace, group, name).unwrap()
    }

    fn pattern(text: &str) -> FuzzyPattern {
        FuzzyPattern::parse(text).unwrap()
    }

    #[test]
    fn patterns_match_as_nacos_matches() {
        for (text, name, matched) in [
            ("*", "orders", true),
            (".*", "orders", true),
            ("orders", "orders", true),
            ("orders", "orders-2", false),
            ("ord*", "orders", true),
            ("ord*", "border", false),
            ("*ers", "orders", true),
            ("*ers", "ers-1", false),
            ("*der*", "orders", true),
            ("*x*", "orders", false),
            ("**", "orders", true),
            ("o*s", "orders", false),
        ] {
            let by_name = pattern(&format!("public>>g>>{text}"));
            assert_eq!(by_name.matches(&service("public", "g", name)), matched, "{text} {name}");
            let by_group = pattern(&format!("public>>{text}>>*"));
            assert_eq!(
                by_group.matches(&service("public", name, "s")),
                matched,
                "{text} {name}"
            );
        }
        assert!(!pattern("dev>>*>>*").matches(&service("public", "g", "s")));
        assert!(pattern(">>*>>*").matches(&service("public", "g", "s")));
    }

    #[test]
    fn invalid_patterns_are_refused() {
        let long = format!("public>>g>>{}", "x".repeat(2_000));
        for text in [
            "",
            "a",
            "a>>b",
            "a>>b>>c>>d",
            "public>>>>s",
            "public>>g>>",
            "a/b>>g>>s",
            &long,
        ] {
            assert!(FuzzyPattern::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_watch_is_parsed_with_the_services_that_the_client_knows() {
        let read = |text: &str| FuzzyWatchRequest::decode(text.as_bytes()).unwrap();
        let watch = read(
            r#"{"headers":{},"namespace":"public","groupKeyPattern":"public>>g>>*","receivedGroupKeys":["public@@g@@s",null],"watchType":"WATCH","initializing":true,"module":"naming"}"#,
        );
        assert_eq!(watch.pattern.as_str(), "public>>g>>*");
        assert_eq!(
            watch.act,
            FuzzyAct::Watch {
                received: HashSet::from(["public@@g@@s".to_owned()]),
                initializing: true
            }
        );
        let nothing = read(r#"{"groupKeyPattern":"public>>g>>*","receivedGroupKeys":null,"watchType":"WATCH"}"#);
        assert_eq!(
            nothing.act,
            FuzzyAct::Watch {
                received: HashSet::new(),
                initializing: false
            }
        );
        assert_eq!(
            read(r#"{"groupKeyPattern":"public>>g>>*","watchType":"CANCEL_WATCH"}"#).act,
            FuzzyAct::Cancel
        );
        let many: Vec<String> = (0..5_000).map(|n| format!("\"k{n}\"")).collect();
        let many = read(&format!(
            r#"{{"groupKeyPattern":"public>>g>>*","watchType":"WATCH","receivedGroupKeys":[{}]}}"#,
            many.join(",")
        ));
        assert!(matches!(many.act, FuzzyAct::Watch { received, .. } if received.len() == RECEIVED_MAX));
    }

    #[test]
    fn invalid_watches_are_refused() {
        let error = |text: &str| FuzzyWatchRequest::decode(text.as_bytes()).unwrap_err().to_string();
        assert_eq!(
            error(r#"{"watchType":"WATCH"}"#),
            "Param check invalid:Param 'groupKeyPattern' is required."
        );
        assert_eq!(
            error(r#"{"groupKeyPattern":"public>>g>>*","watchType":"LOOK"}"#),
            "Unsupported request type LOOK"
        );
        assert!(error("[]").starts_with("unreadable"));
    }

    #[test]
    fn notifications_of_watchers_equal_the_recorded_ones() {
        let text = |members: Bytes| String::from_utf8(members.to_vec()).unwrap();
        let pattern = pattern("public>>g>>*");
        let contexts = [FuzzyContext {
            key: service("public", "g", "s").fuzzy_key(),
            exists: true,
        }];
        assert_eq!(
            text(fuzzy_sync_members::<ServiceKey>(
                &pattern,
                FuzzySync::Init,
                &contexts,
                (1, 1)
            )),
            r#""syncType":"FUZZY_WATCH_INIT_NOTIFY","groupKeyPattern":"public>>g>>*","contexts":[{"serviceKey":"public@@g@@s","changedType":"ADD_SERVICE"}],"totalBatch":1,"currentBatch":1,"module":"naming""#
        );
        assert_eq!(
            text(fuzzy_sync_members::<ServiceKey>(
                &pattern,
                FuzzySync::Finish,
                &[],
                (0, 0)
            )),
            r#""syncType":"FINISH_FUZZY_WATCH_INIT_NOTIFY","groupKeyPattern":"public>>g>>*","contexts":[],"totalBatch":0,"currentBatch":0,"module":"naming""#
        );
        assert_eq!(
            text(service("public", "g", "s").change_members(false)),
            r#""syncType":"FUZZY_WATCH_RESOURCE_CHANGED","serviceKey":"public@@g@@s","changedType":"DELETE_SERVICE","module":"naming""#
        );
    }

    proptest! {
        #[test]
        fn no_pattern_makes_the_parser_panic(text in ".{0,40}", stars in "[*>.]{0,12}") {
            for text in [text.clone(), stars.clone(), format!("public>>{stars}>>{text}"), format!("a>>{text}>>{stars}")] {
                if let Ok(pattern) = FuzzyPattern::parse(&text) {
                    pattern.matches(&service("public", "g", "s"));
                }
            }
        }
    }
}
