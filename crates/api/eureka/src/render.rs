//! Writes lists of applications as JSON or XML.

use crate::answer::Format;
use crate::entry::{Action, Entry, Filter};
use crate::overview::{self, Cluster};
use crate::rendered::List;
use crate::service_names::app_prefix;
use crate::snapshot::Snapshot;
use crate::status::Counts;
use crate::tree::{Node, write_xml};
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use muster_http::pieces::{Frame, Pieces};
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;

/// The version of a complete list. Clients ask for changes next.
const COMPLETE: &str = "1";
/// The version of a selection. Java's client then never asks for changes, which a selection does not have.
const SELECTION: &str = "-1";

/// The encoded applications of complete lists.
pub(crate) type EncodedApps = Pieces<Format, [Arc<Entry>]>;

/// Writes a list with all applications.
pub(crate) fn list(snapshot: &Snapshot, list: List, format: Format, encoded: &EncodedApps) -> Bytes {
    let hash = snapshot.counts.hash();
    if list != List::Everything {
        return list_of(
            snapshot,
            list,
            format,
            &hash,
            snapshot.entries(),
            snapshot.changes.iter(),
        );
    }
    let plain = Format {
        is_gzip: false,
        ..format
    };
    let frame = Frame {
        head: &head(format, COMPLETE, &hash),
        separator: if format.is_json { "," } else { "" },
        tail: &tail(format, COMPLETE, &hash, snapshot.apps.is_empty()),
    };
    let apps = Vec::from_iter(snapshot.apps.iter().map(|(name, app)| (&**name, app)));
    encoded.write(plain, format.is_gzip, &frame, &apps, |app, text| {
        let mut out = Output::new(plain);
        out.app(true, &app_node(&app[0].app, &Vec::from_iter(app), format));
        text.append(&mut out.text);
    })
}

/// Writes a list with the visible instances. It looks only at the services whose names begin with one of the `prefixes`.
pub(crate) fn partial_list(
    snapshot: &Snapshot,
    list: List,
    format: Format,
    prefixes: &[&str],
    is_visible: Filter<'_>,
) -> Bytes {
    let mut prefixes = Vec::from_iter(prefixes.iter().map(|prefix| app_prefix(prefix)));
    prefixes.sort_unstable();
    prefixes.dedup_by(|later, first| later.starts_with(&**first));
    let entries = prefixes.iter().flat_map(|prefix| snapshot.starting_with(prefix));
    let entries = Vec::from_iter(entries.filter(|entry| is_visible(entry)));
    let hash = entries.iter().map(|entry| entry.status()).collect::<Counts>().hash();
    let changes = prefixes
        .iter()
        .flat_map(|prefix| snapshot.changes.starting_with(prefix));
    list_of(
        snapshot,
        list,
        format,
        &hash,
        entries.into_iter(),
        changes.filter(|entry| is_visible(entry)),
    )
}

fn list_of<'e>(
    snapshot: &Snapshot,
    list: List,
    format: Format,
    hash: &str,
    all: impl Iterator<Item = &'e Arc<Entry>>,
    changes: impl Iterator<Item = &'e Arc<Entry>>,
) -> Bytes {
    let version = snapshot.version.to_string();
    match list {
        List::Everything => applications(all, COMPLETE, hash, format),
        List::Changes => applications(changes, &version, hash, format),
        List::EverythingAsChanges => {
            let left = changes.filter(|entry| entry.action == Action::Deleted);
            applications(all.chain(left), &version, hash, format)
        }
    }
}

/// Writes a selection of instances.
pub(crate) fn selection<'e>(entries: impl Iterator<Item = &'e Arc<Entry>>, format: Format) -> Bytes {
    let entries: Vec<_> = entries.collect();
    let hash = entries.iter().map(|entry| entry.status()).collect::<Counts>().hash();
    applications(entries.into_iter(), SELECTION, &hash, format)
}

pub(crate) fn application(name: &str, entries: &[&Arc<Entry>], format: Format) -> Bytes {
    let mut out = Output::new(format);
    out.root("application", &app_node(name, entries, format));
    out.finish()
}

pub(crate) fn instance(entry: &Entry, format: Format) -> Bytes {
    let mut out = Output::new(format);
    out.root("instance", &instance_node(entry, format));
    out.finish()
}

pub(crate) fn status(cluster: &Cluster<'_>, format: Format) -> Bytes {
    let (mut out, node) = (Output::new(format), overview::status(cluster));
    if format.is_json {
        out.json(&node);
    } else {
        out.xml(overview::STATUS, &node, 0);
    }
    out.finish()
}

fn instance_node(entry: &Entry, format: Format) -> Node<'_> {
    if format.is_compact {
        entry.compact()
    } else {
        entry.full(format.is_json)
    }
}

fn app_node<'e>(name: &'e str, entries: &[&'e Arc<Entry>], format: Format) -> Node<'e> {
    let instances = entries.iter().map(|entry| instance_node(entry, format));
    Node::Object(vec![
        ("name", Node::text(name)),
        ("instance", Node::List(instances.collect())),
    ])
}

/// Writes one application after the other, because there may be thousands.
fn applications<'e>(entries: impl Iterator<Item = &'e Arc<Entry>>, version: &str, hash: &str, format: Format) -> Bytes {
    let mut apps = BTreeMap::<&str, Vec<&Arc<Entry>>>::new();
    for entry in entries {
        apps.entry(&entry.app).or_default().push(entry);
    }
    for entries in apps.values_mut() {
        // Java's client puts a new application into its copy as a whole, and removes instances only from those it has.
        entries.sort_by_key(|entry| entry.action == Action::Deleted);
    }
    let mut out = Output::new(format);
    out.text.extend_from_slice(head(format, version, hash).as_bytes());
    for (at, (name, entries)) in apps.iter().enumerate() {
        out.app(at == 0, &app_node(name, entries, format));
    }
    out.text
        .extend_from_slice(tail(format, version, hash, apps.is_empty()).as_bytes());
    out.finish()
}

/// The hash has only letters, digits and `_`.
fn head(format: Format, version: &str, hash: &str) -> String {
    match format {
        Format { is_json: false, .. } => format!(
            "<applications>\n  <versions__delta>{version}</versions__delta>\n  <apps__hashcode>{hash}</apps__hashcode>\n"
        ),
        Format { is_compact: true, .. } => r#"{"applications":{"application":["#.to_owned(),
        _ => format!(r#"{{"applications":{{"versions__delta":"{version}","apps__hashcode":"{hash}","application":["#),
    }
}

fn tail(format: Format, version: &str, hash: &str, is_empty: bool) -> String {
    match format {
        Format { is_json: false, .. } => "</applications>\n".to_owned(),
        Format { is_compact: true, .. } => format!(
            r#"],"registeredApplicationsEmpty":{is_empty},"versions__delta":"{version}","apps__hashcode":"{hash}"}}}}"#
        ),
        _ => "]}}".to_owned(),
    }
}

/// Where an answer is written to.
struct Output {
    format: Format,
    /// Text that is not compressed yet.
    text: Vec<u8>,
    compressed: Option<GzEncoder<Vec<u8>>>,
}

impl Output {
    fn new(format: Format) -> Self {
        Self {
            format,
            text: Vec::new(),
            compressed: format.is_gzip.then(|| GzEncoder::new(Vec::new(), Compression::fast())),
        }
    }

    fn json(&mut self, node: &Node<'_>) {
        serde_json::to_writer(&mut self.text, node).expect("a vector takes all bytes");
    }

    fn xml(&mut self, name: &str, node: &Node<'_>, depth: usize) {
        let mut text = String::new();
        write_xml(&mut text, name, node, depth);
        self.text.extend_from_slice(text.as_bytes());
    }

    fn root(&mut self, name: &'static str, node: &Node<'_>) {
        if self.format.is_json {
            self.text.extend_from_slice(format!("{{\"{name}\":").as_bytes());
            self.json(node);
            self.text.push(b'}');
        } else {
            self.xml(name, node, 0);
        }
    }

    fn app(&mut self, is_first: bool, node: &Node<'_>) {
        if self.format.is_json {
            if !is_first {
                self.text.push(b',');
            }
            self.json(node);
        } else {
            self.xml("application", node, 1);
        }
        self.compress();
    }

    /// Compresses the text, if the answer is compressed.
    fn compress(&mut self) {
        if let Some(compressed) = &mut self.compressed {
            compressed.write_all(&self.text).expect("a vector takes all bytes");
            self.text.clear();
        }
    }

    fn finish(mut self) -> Bytes {
        self.compress();
        match self.compressed {
            Some(compressed) => compressed.finish().expect("a vector takes all bytes").into(),
            None => self.text.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{Host, Instance, InstanceKey, Kind, ServiceKey, ServiceSnapshot};
    use serde_json::Value;

    /// The status of each instance, by application and id.
    type Copy = BTreeMap<String, BTreeMap<String, String>>;

    fn text(value: &Value) -> String {
        value.as_str().unwrap().to_owned()
    }

    fn items<'v>(value: &'v Value, name: &str) -> &'v [Value] {
        value[name].as_array().unwrap()
    }

    fn fetch(snapshot: &Snapshot, wanted: List) -> (Vec<Value>, String) {
        let body: Value =
            serde_json::from_slice(&list(snapshot, wanted, Format::JSON, &EncodedApps::default())).unwrap();
        let body = &body["applications"];
        (items(body, "application").to_vec(), text(&body["apps__hashcode"]))
    }

    fn whole(app: &Value) -> BTreeMap<String, String> {
        let instances = items(app, "instance").iter();
        instances
            .map(|one| (text(&one["instanceId"]), text(&one["status"])))
            .collect()
    }

    /// Applies changes as the Java client does (`DiscoveryClient.updateDelta`). It adds an unknown application with all instances
    /// of the change, even removed ones.
    fn apply(copy: &mut Copy, apps: &[Value]) {
        for app in apps {
            let name = text(&app["name"]);
            for one in items(app, "instance") {
                let id = text(&one["instanceId"]);
                if one["actionType"] != "DELETED" {
                    let known = copy.entry(name.clone()).or_insert_with(|| whole(app));
                    known.insert(id, text(&one["status"]));
                } else if let Some(known) = copy.get_mut(&name) {
                    known.remove(&id);
                    if known.is_empty() {
                        copy.remove(&name);
                    }
                }
            }
        }
    }

    fn hash(copy: &Copy) -> String {
        let mut counts = BTreeMap::<&str, usize>::new();
        for status in copy.values().flat_map(BTreeMap::values) {
            *counts.entry(status).or_default() += 1;
        }
        counts
            .iter()
            .map(|(status, count)| format!("{status}_{count}_"))
            .collect()
    }

    /// A service whose list follows from `seed`.
    fn service(name: &str, seed: u64, stamp_ms: u64) -> Arc<ServiceSnapshot> {
        let is_empty = seed >> 12 & 1 == 0;
        let instances = (0..4).filter(|port| !is_empty && seed >> port & 1 == 1).map(|port| {
            let key = InstanceKey::new(Host::parse("10.0.0.1").unwrap(), port);
            let mut instance = Instance::new(key, Kind::Ephemeral);
            instance.enabled = seed >> (4 + port) & 1 == 1;
            instance.healthy = seed >> (8 + port) & 1 == 1;
            Arc::new(instance)
        });
        let key = ServiceKey::parse("public", "DEFAULT_GROUP", name).unwrap();
        Arc::new(ServiceSnapshot::new(key, stamp_ms, instances))
    }

    /// The seed of a service with one instance, which is healthy and enabled.
    const ONE: u64 = 0x1111;

    #[test]
    fn two_nodes_never_give_their_lists_the_same_version() {
        let version = |member| {
            let next = Snapshot::empty(member).with(&[service("orders", ONE, 1_800_000_000_000)]);
            next.unwrap().version
        };
        assert_ne!(version(1), version(2));
        // The Java client parses the version as a `long`.
        assert!(i64::try_from(version(3)).is_ok());
    }

    #[test]
    fn a_change_is_reported_for_ten_minutes() {
        let mut snapshot = Snapshot::empty(1);
        let mut told_after = |name: &str, stamp_ms| {
            snapshot = snapshot.with(&[service(name, ONE, stamp_ms)]).unwrap();
            let (changes, _) = fetch(&snapshot, List::Changes);
            changes.iter().map(|app| text(&app["name"])).collect::<Vec<_>>()
        };
        assert_eq!(told_after("first", 1_000), ["FIRST"]);
        assert_eq!(told_after("second", 601_000), ["FIRST", "SECOND"]);
        assert_eq!(told_after("third", 601_001), ["SECOND", "THIRD"]);
    }

    #[test]
    fn a_client_that_applies_the_changes_has_the_whole_registry() {
        let (mut snapshot, mut seed, mut fetched) = (Snapshot::empty(1), 1_u64, Vec::new());
        let mut copies = [Copy::new(), Copy::new(), Copy::new()];
        for round in 1..500 {
            seed = seed
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            // The last two are one application.
            let name = ["orders", "ledger", "Ledger"][(seed >> 60) as usize % 3];
            if let Some(next) = snapshot.with(&[service(name, seed >> 20, round * 1_000)]) {
                assert!(next.version > snapshot.version);
                snapshot = next;
            }
            for (every, copy) in [1, 7, 40].into_iter().zip(&mut copies) {
                if round % every != 0 {
                    continue;
                }
                let (changes, expected) = fetch(&snapshot, List::Changes);
                apply(copy, &changes);
                assert_eq!(hash(copy), expected, "round {round}, asked every {every}");
                let (all, same) = fetch(&snapshot, List::Everything);
                let all: Copy = all.iter().map(|app| (text(&app["name"]), whole(app))).collect();
                assert_eq!((&*copy, &expected), (&all, &same), "round {round}, asked every {every}");
                fetched.push(all.len());
            }
        }
        assert!(fetched.contains(&0) && fetched.contains(&2), "{fetched:?}");
    }

    #[test]
    fn a_list_by_prefixes_is_the_list_that_looks_at_all_applications() {
        let names = ["a", "Ab", "abc", "b", "a%20b", "%E4%B8%AD"];
        let mut snapshot = Snapshot::empty(1);
        for turn in 1..40_u16 {
            let key = ServiceKey::parse("public", "DEFAULT_GROUP", names[usize::from(turn * 7 % 6)]).unwrap();
            let address = |port| InstanceKey::new(Host::parse("127.0.0.1").unwrap(), port);
            let instances = (1..=turn % 4).map(|port| Arc::new(Instance::new(address(port), Kind::Ephemeral)));
            let changed = Arc::new(ServiceSnapshot::new(key, turn.into(), instances));
            snapshot = snapshot.with(&[changed]).unwrap_or(snapshot);
            for prefixes in [&["Ab", "ab"][..], &["a%20b", "b"], &["%E4"], &[]] {
                let is_visible = |it: &Entry| {
                    prefixes
                        .iter()
                        .any(|prefix| it.service.name().as_str().starts_with(prefix))
                };
                for wanted in [List::Everything, List::Changes, List::EverythingAsChanges] {
                    let write = |prefixes| partial_list(&snapshot, wanted, Format::JSON, prefixes, &is_visible);
                    assert_eq!(write(prefixes), write(&[""]), "{turn} {prefixes:?}");
                }
            }
        }
    }
}
