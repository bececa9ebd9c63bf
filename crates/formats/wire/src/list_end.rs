//! The fields of a rendered list that follow its `hosts`. They can differ for each client, while all clients share the bytes before.

use crate::gzip::estimated_gzip_bytes;
use crate::list::{ListFilter, service_list_for_datagram};
use bytes::Bytes;
use muster_model::{Renders, ServiceSnapshot};
use serde::Serialize;
use xxhash_rust::xxh3::Xxh3;

/// No text can contain this, because its quotes would be escaped.
const BEFORE_TIME: &[u8] = br#"],"lastRefTime":"#;
const NO_CHECKSUM: &[u8] = br#","checksum":"""#;

/// Identifies summaries among the renderings of a snapshot. Datagrams have the two numbers from `0x100`.
const SUMMARY_DIALECT: u16 = 0x110;

/// Splits a list of [`crate::service_list`] before the value of its `lastRefTime`.
pub fn split_list(list: &[u8]) -> (&[u8], &[u8]) {
    let found = memchr::memmem::rfind(list, BEFORE_TIME).expect("a list has a time");
    list.split_at(found + BEFORE_TIME.len())
}

/// Returns what follows the time and the checksum in the second part of [`split_list`].
fn after_checksum(end: &[u8]) -> &[u8] {
    let digits = end.iter().take_while(|byte| byte.is_ascii_digit()).count();
    end[digits..]
        .strip_prefix(NO_CHECKSUM)
        .expect("the checksum follows the time")
}

/// Returns the second part of [`split_list`] with this time and checksum.
pub fn list_end(end: &[u8], time_ms: u64, checksum: &str) -> Vec<u8> {
    let fields = format!(r#"{time_ms},"checksum":"{checksum}""#);
    [fields.as_bytes(), after_checksum(end)].concat()
}

/// Adds a field to a list, or to its end.
pub fn append_field(list: &mut Vec<u8>, name: &str, value: &impl Serialize) {
    let closing_brace = list.pop();
    list.extend_from_slice(format!(r#","{name}":"#).as_bytes());
    serde_json::to_writer(&mut *list, value).expect("writing to a Vec never fails");
    list.extend(closing_brace);
}

/// What a notice needs to know of a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListSummary {
    /// The length of its JSON.
    pub bytes: usize,
    /// About the length of the answer to a poll that accepts gzip.
    pub gzip_bytes: usize,
    hash: u64,
}

impl ListSummary {
    /// Computes the summary once for each snapshot and filter.
    pub fn of(snapshot: &ServiceSnapshot, clusters: &str, bare_names: bool) -> Self {
        let key = (SUMMARY_DIALECT + u16::from(bare_names), 0, clusters);
        let kept = snapshot.renders.get_or_render_push(key, Renders::KEPT_MAX, || {
            let filter = ListFilter {
                clusters,
                healthy_only: false,
                cache_ms: 0,
                bare_names,
            };
            let list = service_list_for_datagram(snapshot, &filter);
            let (start, end) = split_list(&list);
            let mut hash = Xxh3::new();
            hash.update(start);
            hash.update(after_checksum(end));
            let numbers = [list.len() as u64, estimated_gzip_bytes(&list) as u64, hash.digest()];
            Bytes::from(numbers.map(u64::to_le_bytes).concat())
        });
        let number_at = |at: usize| u64::from_le_bytes(kept[at..at + 8].try_into().expect("eight bytes"));
        Self {
            bytes: number_at(0) as usize,
            gzip_bytes: number_at(8) as usize,
            hash: number_at(16),
        }
    }

    /// A hash of the list without its time. So all nodes have the same checksum for the same list.
    pub fn checksum(&self) -> String {
        format!("{:016x}", self.hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{Host, Instance, InstanceKey, Kind, ServiceKey, ServiceSettings};
    use std::sync::Arc;

    fn snapshot(stamp_ms: u64, port: u16) -> ServiceSnapshot {
        let service = ServiceKey::parse("public", "G", "s").unwrap();
        let instance = Instance::new(
            InstanceKey::new(Host::parse("10.0.0.1").unwrap(), port),
            Kind::Ephemeral,
        );
        ServiceSnapshot::new(service, stamp_ms, [Arc::new(instance)])
    }

    #[test]
    fn the_checksum_depends_on_the_instances_and_not_on_the_time() {
        let checksum = |stamp_ms, port| ListSummary::of(&snapshot(stamp_ms, port), "", true).checksum();
        assert_eq!(checksum(9, 80), checksum(1_000, 80));
        assert_ne!(checksum(9, 80), checksum(9, 81));
    }

    #[test]
    fn metadata_that_looks_like_the_time_is_left_alone() {
        let pairs = [("a", "],"), ("lastRefTime", r#"],"lastRefTime":5"#)];
        let settings = ServiceSettings {
            metadata: pairs
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into_iter()
                .collect(),
            ..ServiceSettings::default()
        };
        let snapshot = ServiceSnapshot {
            settings: Arc::new(settings),
            ..snapshot(9, 80)
        };
        let filter = ListFilter {
            clusters: "",
            healthy_only: false,
            cache_ms: 1,
            bare_names: true,
        };
        let list = crate::service_list(&snapshot, &filter);
        let (start, end) = split_list(&list);
        let changed: serde_json::Value = serde_json::from_slice(&[start, &list_end(end, 77, "abc")].concat()).unwrap();
        let mut expected: serde_json::Value = serde_json::from_slice(&list).unwrap();
        (expected["lastRefTime"], expected["checksum"]) = (77.into(), "abc".into());
        assert_eq!(changed, expected);
    }
}
