//! The messages of the feed, as JSON. Sites of different versions exchange them, so a new field needs a default.

use md5::{Digest, Md5};
use muster_admin_model::sites::SiteDrain;
use muster_model::{AddressSet, ClusterName, ConfigDraft, Host, Instance, InstanceKey, Kind, ServiceKey, Weight};
use muster_naming::journal::{Cursor, List, Page};
use muster_operations::selection::address;
use muster_persistent::{KeyValues, StoredConfig};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Changes when an older site would misunderstand a message.
pub(crate) const FORMAT: u32 = 1;
/// How long the home waits for a change before it answers that there is none.
pub(crate) const WAIT: Duration = Duration::from_secs(4);
/// After this time without a message, a site counts as silent.
pub(crate) const SILENT_AFTER: Duration = Duration::from_secs(15);
/// After this time, its copies are dropped.
pub(crate) const DROPPED_AFTER: Duration = Duration::from_secs(3_600);
/// The most drains in an answer.
pub(crate) const DRAINS_MAX: usize = 100;
/// The most patterns that a cluster follows.
pub(crate) const PATTERNS_MAX: usize = 64;
/// Of a larger service, other sites get only the first instances: about 8,000. Its JSON must fit into a message between members.
pub(crate) const LIST_BYTES_MAX: usize = 3 << 19;

/// What every message of every format has.
#[derive(Deserialize)]
pub(crate) struct Versioned {
    pub(crate) format: u32,
}

#[derive(Deserialize, Serialize)]
pub(crate) struct Request<Q> {
    pub(crate) format: u32,
    /// The id of the reader's cluster.
    pub(crate) site: u64,
    pub(crate) key: u64,
    /// Whether a node without a majority may answer, because no other one does.
    pub(crate) takes_minority: bool,
    /// Whether the reading node has a majority. Otherwise no other node knows what its clients use.
    pub(crate) has_quorum: bool,
    pub(crate) query: Q,
}

#[derive(Deserialize, Serialize)]
pub(crate) enum Query {
    /// Returns whether the user may read anything.
    Hello,
    /// Returns [`Instances`]. It also tells the results of drains.
    Instances {
        cursor: Cursor,
        /// Whether the reader has dropped all that the epoch of `cursor` lacks.
        is_complete: bool,
        drains: Vec<(u64, SiteDrain)>,
        /// What each drain waits for, or who has left without confirming.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        notes: Vec<(u64, String)>,
    },
    /// Returns the [`Listing`] of names after `after`. With `since`, it waits for a change, and has only later writes.
    Configs {
        patterns: Vec<String>,
        since: Option<Position>,
        after: String,
    },
    /// Returns a [`Content`], or none, for each of the first names.
    Contents(Vec<String>),
    /// Returns whether the user could read all these configurations, if they existed.
    MayRead(Vec<String>),
    /// The reader has dropped its copies.
    Leave,
}

#[derive(Deserialize, Serialize)]
pub(crate) struct Answer<T> {
    pub(crate) format: u32,
    /// The id of the home.
    pub(crate) site: u64,
    pub(crate) waited_ms: u64,
    pub(crate) body: T,
}

#[derive(Deserialize, Serialize)]
pub(crate) struct Instances {
    /// Whether the user may read anything.
    pub(crate) may_read: bool,
    pub(crate) page: Page<ServiceList>,
    pub(crate) drains: Vec<(u64, Drain)>,
    /// Whether the home shows the note of a confirmed drain. A reader refuses a home that does not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) names_pollers: bool,
}

/// Namespace, group and name of a service.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(crate) struct Name([String; 3]);

impl Name {
    pub(crate) fn of(service: &ServiceKey) -> Self {
        Self(
            [
                service.namespace().as_str(),
                service.group().as_str(),
                service.name().as_str(),
            ]
            .map(str::to_owned),
        )
    }

    pub(crate) fn parse(&self) -> Option<ServiceKey> {
        ServiceKey::parse(&self.0[0], &self.0[1], &self.0[2]).ok()
    }
}

/// Instances that somebody wants to stop.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(crate) struct Drain {
    pub(crate) service: Name,
    pub(crate) addresses: BTreeSet<String>,
    /// How long the callers cache a list, if the drain says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) caller_cache_ms: Option<u64>,
}

impl Drain {
    pub(crate) fn is_about(&self, list: &List) -> bool {
        let drained = self.drained();
        list.iter().any(|it| drained.contains(&it.key))
    }

    pub(crate) fn drained(&self) -> AddressSet {
        let keys: Vec<_> = self.addresses.iter().filter_map(|it| address(it)).collect();
        AddressSet::from_iter(&keys)
    }
}

/// The usable instances of a service.
#[derive(Deserialize, Serialize)]
pub(crate) struct ServiceList {
    pub(crate) service: Name,
    instances: Vec<Usable>,
}

#[derive(Deserialize, Serialize)]
struct Usable {
    host: String,
    port: u16,
    cluster: String,
    weight: f64,
    metadata: Vec<(String, String)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    attachment: Option<String>,
}

impl ServiceList {
    pub(crate) fn new(service: &ServiceKey, list: &List) -> Self {
        let usable = |it: &Arc<Instance>| Usable {
            host: it.key.host.as_str().to_owned(),
            port: it.key.port,
            cluster: it.cluster.as_str().to_owned(),
            weight: it.weight.get(),
            metadata: it
                .metadata
                .iter()
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
            attachment: it.original_attachment().map(str::to_owned),
        };
        Self {
            service: Name::of(service),
            instances: list.iter().map(usable).collect(),
        }
    }

    /// Returns those that break no rule of this version, and whether these are all.
    pub(crate) fn copies(&self, site: &str) -> (List, bool) {
        let copy = |it: &Usable| {
            let original = Instance {
                cluster: ClusterName::parse(&it.cluster).ok()?,
                weight: Weight::new(it.weight).ok()?,
                metadata: it.metadata.iter().cloned().collect(),
                attachment: it.attachment.as_deref().map(Arc::from),
                ..Instance::new(InstanceKey::new(Host::parse(&it.host).ok()?, it.port), Kind::Ephemeral)
            };
            original.is_usable().then(|| Arc::new(original.copied_from(site)))
        };
        let copies: List = self.instances.iter().filter_map(copy).collect();
        let is_whole = copies.len() == self.instances.len();
        (copies, is_whole)
    }
}

/// The state of the home that a listing shows.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Position {
    /// The index of its log.
    pub(crate) index: u64,
    /// The number of matching configurations. It tells of removals.
    pub(crate) count: usize,
    /// Changes with everything that can hide a configuration without removing it, such as a permission.
    pub(crate) scope: u64,
}

#[derive(Deserialize, Serialize)]
pub(crate) struct Listing {
    pub(crate) position: Position,
    pub(crate) heads: Vec<(String, Head)>,
    pub(crate) is_last: bool,
    /// Whether the home follows some of the pattern itself.
    pub(crate) overlaps: bool,
    /// The newest removals in the home's history. Only the last page of a request without `since` has them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) removals: Option<Vec<(String, Removal)>>,
}

/// The record in a history that says that a configuration was removed. A loss of data leaves none.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub(crate) struct Removal {
    pub(crate) revision: u64,
    pub(crate) age: Duration,
}

impl Removal {
    /// Returns the removals of the wanted configurations that have not been written again since.
    pub(crate) fn all(table: &KeyValues, now_ms: u64, is_wanted: impl Fn(&str) -> bool) -> Vec<(String, Self)> {
        let removal = |name: &str| {
            let last = table
                .config_history(name)
                .into_iter()
                .rfind(|it| it.record.gray.is_none())?;
            let (revision, age) = (
                last.revision,
                Duration::from_millis(now_ms.saturating_sub(last.record.modified_ms)),
            );
            last.record.removed.then(|| (name.to_owned(), Self { revision, age }))
        };
        let names = table.config_names_in_history("").into_iter();
        names
            .filter(|name| is_wanted(name) && table.config(name).is_none())
            .filter_map(removal)
            .collect()
    }
}

/// Identifies a main content with its details.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub(crate) struct Head {
    pub(crate) revision: u64,
    pub(crate) digest: u64,
}

impl Head {
    pub(crate) fn of(stored: &StoredConfig) -> Self {
        Self {
            revision: stored.revision,
            digest: digest(&(&stored.record.md5, details(stored))),
        }
    }
}

pub(crate) fn digest(value: &impl Serialize) -> u64 {
    let json = serde_json::to_vec(value).expect("it has only texts and numbers");
    u128::from_be_bytes(Md5::digest(json).into()) as u64
}

fn details(StoredConfig { record: it, .. }: &StoredConfig) -> [&str; 8] {
    [
        muster_config::known_format(&it.format),
        &it.app,
        &it.description,
        &it.tags,
        &it.usage,
        &it.effect,
        &it.schema,
        &it.data_key,
    ]
}

#[derive(Deserialize, Serialize)]
pub(crate) struct Content {
    pub(crate) text: String,
    details: [String; 8],
}

impl Content {
    pub(crate) fn of(stored: &StoredConfig) -> Self {
        Self {
            text: String::from_utf8_lossy(&stored.record.content).into_owned(),
            details: details(stored).map(str::to_owned),
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.text.len() + self.details.iter().map(String::len).sum::<usize>()
    }

    pub(crate) fn into_draft(self, site: &str) -> ConfigDraft {
        let [format, app, description, tags, usage, effect, schema, data_key] = self.details.map(Some);
        ConfigDraft {
            content: self.text,
            format,
            app,
            description,
            tags,
            usage,
            effect,
            schema,
            data_key,
            author: Some(format!("site:{site}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_format_1_is_read_also_with_fields_of_a_later_version() {
        let json = r#"{"service":["public","G","a"],"new":1,"instances":[
            {"host":"h","port":1,"cluster":"C","weight":2,"metadata":[["site","x"]],"attachment":"{}","new":1}]}"#;
        let copy = serde_json::from_str::<ServiceList>(json)
            .unwrap()
            .copies("east")
            .0
            .remove(0);
        assert_eq!(
            (copy.site(), copy.metadata.get("site"), copy.original_attachment()),
            (Some("east"), Some("east"), Some("{}"))
        );
        let unusable: ServiceList = serde_json::from_str(&json.replace(":2,", ":0,")).unwrap();
        assert_eq!(unusable.copies("east"), (Vec::new(), false));
    }

    #[test]
    fn the_messages_of_format_1_keep_their_fields() {
        fn check<T: serde::de::DeserializeOwned + Serialize>(json: &str) {
            let message: T = serde_json::from_str(json).unwrap();
            assert_eq!(serde_json::to_string(&message).unwrap(), json);
        }
        let (cursor, position) = (r#"{"epoch":1,"change":2}"#, r#"{"index":1,"count":2,"scope":3}"#);
        let drains = r#"[[1,"Waiting"],[2,"Confirmed"],[3,"Unconfirmed"]]"#;
        check::<Request<Query>>(
            r#"{"format":1,"site":1,"key":2,"takes_minority":false,"has_quorum":true,"query":"Hello"}"#,
        );
        check::<Query>(&format!(
            r#"{{"Instances":{{"cursor":{cursor},"is_complete":true,"drains":{drains}}}}}"#
        ));
        check::<Query>(&format!(
            r#"{{"Configs":{{"patterns":["p"],"since":{position},"after":"a"}}}}"#
        ));
        check::<Vec<Query>>(r#"[{"Contents":["a"]},{"MayRead":["a"]},"Leave"]"#);
        check::<Answer<bool>>(r#"{"format":1,"site":1,"waited_ms":2,"body":true}"#);
        check::<Instances>(&format!(
            r#"{{"may_read":true,"page":{{"services":[],"next":{cursor},"is_last":true}},"drains":[]}}"#
        ));
        check::<Drain>(r#"{"service":["public","G","a"],"addresses":["h:1"]}"#);
        check::<Listing>(&format!(
            r#"{{"position":{position},"heads":[["a",{{"revision":1,"digest":2}}]],"is_last":true,"overlaps":false}}"#
        ));
        check::<Removal>(r#"{"revision":1,"age":{"secs":2,"nanos":0}}"#);
        check::<Content>(r#"{"text":"t","details":["1","2","3","4","5","6","7","8"]}"#);
    }

    #[test]
    fn all_versions_compute_the_same_digest() {
        // `printf 1 | md5sum` ends with it.
        assert_eq!(digest(&1), 0x0dcc_509a_6f75_849b);
    }
}
