//! Applies pushes that contain only what has changed. Only muster sends them.

use super::instance::endpoints;
use super::service::Service;
use crate::service_info::HostInfo;
use muster_calls::Endpoint;
use muster_wire::grpc::instance_hash;
use serde::Deserialize;
use std::collections::HashSet;
use std::sync::Arc;

/// The difference between two lists of a service.
#[derive(Deserialize, Debug)]
#[serde(rename_all = "camelCase")]
pub(super) struct Delta {
    name: String,
    group_name: String,
    pub(super) last_ref_time: u64,
    /// The addresses whose instances are removed before `hosts` are added.
    replaced: Vec<(String, u16)>,
    hosts: Vec<HostInfo>,
    /// The hash of the whole new list.
    hash: String,
}

impl Delta {
    pub(super) fn service(&self) -> Service {
        Service::new(&self.name).in_group(&self.group_name)
    }

    /// Returns the new list, or `None` if it would differ from that of the server.
    pub(super) fn apply(self, before: &[Endpoint]) -> Option<Arc<[Endpoint]>> {
        let replaced: HashSet<_> = self
            .replaced
            .iter()
            .map(|(host, port)| (host.as_str(), *port))
            .collect();
        let kept = before
            .iter()
            .filter(|one| !replaced.contains(&(one.host.as_str(), one.port)));
        let mut after: Vec<_> = kept.chain(endpoints(self.hosts).iter()).cloned().collect();
        // The order of whole lists.
        after.sort_by(|a, b| (&a.host, a.port).cmp(&(&b.host, b.port)));
        let hash = after.iter().map(hash_of).fold(0, u64::wrapping_add);
        (self.hash.parse() == Ok(hash)).then(|| after.into())
    }
}

fn hash_of(one: &Endpoint) -> u64 {
    let metadata = one.metadata.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    instance_hash((&one.host, one.port), &one.cluster, one.weight, one.healthy, metadata)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service_info::ServiceInfo;
    use muster_model::{Host, Instance, InstanceKey, Kind, ServiceKey, ServiceSettings, ServiceSnapshot, Weight};
    use muster_wire::grpc::{delta_payload, notify_payload};
    use serde::de::DeserializeOwned;

    /// Returns a field of the JSON at the end of a push.
    fn member<T: DeserializeOwned>(push: &[u8], name: &str) -> T {
        let json = (0..push.len()).find_map(|at| serde_json::from_slice::<serde_json::Value>(&push[at..]).ok());
        serde_json::from_value(json.unwrap()[name].take()).unwrap()
    }

    fn whole(snapshot: &ServiceSnapshot) -> Arc<[Endpoint]> {
        endpoints(member::<ServiceInfo>(&notify_payload(snapshot, "", 1), "serviceInfo").hosts)
    }

    fn instances(change: fn(&mut Vec<Instance>)) -> Vec<Instance> {
        let one = |n: u16| {
            let key = InstanceKey::new(Host::parse(&format!("10.0.0.{}", n / 2)).unwrap(), n);
            Instance::new(key, Kind::Ephemeral)
        };
        let mut all: Vec<_> = (0..40).map(one).collect();
        all[30].healthy = false;
        change(&mut all);
        all.sort_by_key(|one| (one.key.clone(), one.kind));
        all
    }

    fn snapshot(revision: u64, change: fn(&mut Vec<Instance>)) -> ServiceSnapshot {
        let key = ServiceKey::parse("public", "g", "s").unwrap();
        ServiceSnapshot {
            settings: Arc::new(ServiceSettings {
                protect_threshold: 0.9,
                ..ServiceSettings::default()
            }),
            ..ServiceSnapshot::new(key, revision, instances(change).into_iter().map(Arc::new))
        }
    }

    const CHANGES: [fn(&mut Vec<Instance>); 10] = [
        |_| {},
        |all| drop(all.remove(0)),
        |all| all.retain(|one| one.key.host.as_str() != "10.0.0.9"),
        |all| all[5].enabled = false,
        |all| all[6].healthy = false,
        // This reaches the protection threshold, so the instance that was unhealthy is shown as healthy.
        |all| all[..6].iter_mut().for_each(|one| one.healthy = false),
        |all| all[7].weight = Weight::new(0.1 + 0.2).unwrap(),
        |all| all[8].metadata = [("a".to_owned(), "\"b\"".to_owned())].into_iter().collect(),
        |all| all[9].cluster = muster_model::ClusterName::parse("other").unwrap(),
        |all| all.push(Instance::new(all[10].key.clone(), Kind::Persistent)),
    ];

    #[test]
    fn a_delta_of_the_server_turns_any_of_its_lists_into_any_other() {
        for (from, to) in CHANGES.into_iter().flat_map(|from| CHANGES.map(|to| (from, to))) {
            let (before, after) = (snapshot(1, from), snapshot(2, to));
            let delta: Delta = member(&delta_payload(&before, &after, "", 2).unwrap(), "delta");
            assert!(delta.hosts.len() < 10 && delta.service() == Service::new("s").in_group("g"));
            assert_eq!(delta.apply(&whole(&before)), Some(whole(&after)));
        }
    }

    #[test]
    fn a_delta_is_refused_if_the_client_has_another_list_than_the_server_believes() {
        let push = delta_payload(&snapshot(1, |_| {}), &snapshot(2, |all| all[20].enabled = false), "", 2).unwrap();
        for change in &CHANGES[1..] {
            assert_eq!(
                member::<Delta>(&push, "delta").apply(&whole(&snapshot(1, *change))),
                None
            );
        }
    }

    #[test]
    fn there_is_no_delta_if_most_instances_have_changed() {
        let after = snapshot(2, |all| all.iter_mut().for_each(|one| one.key.port += 100));
        assert_eq!(delta_payload(&snapshot(1, |_| {}), &after, "", 2), None);
    }
}
