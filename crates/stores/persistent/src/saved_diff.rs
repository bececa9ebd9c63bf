//! Compares two saved states, so that an operator can get writes back that only one of them has.

use crate::config_guard::{PROPOSALS, PROTECTIONS};
use crate::saved::ACCOUNTS;
use crate::saved_approvals::is_of_proposal;
use crate::saved_configs::SavedVersion;
use crate::state::ReplicatedState;
use crate::{KeyValue, KeyValues, PersistentService, SavedState};
use std::sync::Arc;

/// A record that the other state lacks, or has with other content.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Difference {
    /// `service`, `instance`, `switch`, or `record` for the key-value table.
    pub kind: &'static str,
    pub name: String,
    pub is_missing: bool,
}

impl SavedState {
    /// Returns the records of this state that `other` lacks or has with other content. They name no content, which can be secret.
    pub fn differences(&self, other: &Self) -> Vec<Difference> {
        let (Self(own), Self(other)) = (self, other);
        let mut found = Vec::new();
        let mut add = |kind, name: &dyn ToString, is_equal: Option<bool>| {
            found.extend((is_equal != Some(true)).then(|| Difference {
                kind,
                name: name.to_string(),
                is_missing: is_equal.is_none(),
            }));
        };
        for (key, service) in own.sorted() {
            let held = other.service(key);
            add("service", key, held.map(|held| held.settings == service.settings));
            for instance in service.instances.values() {
                let held = held.and_then(|held| held.instances.get(&instance.key));
                let name = format_args!("{key} {}", instance.key);
                add("instance", &name, held.map(|held| held == instance));
            }
        }
        for (entry, value) in own.switches.iter() {
            add("switch", entry, other.switches.get(entry).map(|held| held == value));
        }
        for (key, record) in own.key_values.starting_with("") {
            let held = other.key_values.get(key);
            let is_equal = match SavedVersion::read(key, record) {
                Some(version) => version.is_in(&other.key_values),
                None => held.map(|held| held.value == record.value),
            };
            add("record", key, is_equal);
        }
        found
    }

    /// Returns what `other` lacks. Restoring it replaces nothing. It has no switches and no records of access control: a
    /// deleted user or a revoked permission must not come back. Nor must a gray version, protection or proposal that was ended.
    pub fn missing_in(&self, other: &Self) -> Self {
        let mut missing = ReplicatedState::default();
        missing.stamp = self.0.stamp;
        for (key, service) in self.0.services() {
            let lacking = match other.0.service(key) {
                Some(held) => missing_instances(service, held),
                None => Some((**service).clone()),
            };
            if let Some(lacking) = lacking {
                missing.insert(key.clone(), lacking);
            }
        }
        missing.key_values = self.records_missing_in(other);
        Self(missing)
    }

    fn records_missing_in(&self, other: &Self) -> KeyValues {
        let (own, held) = (&self.0.key_values, &other.0.key_values);
        let with_proposals = self.has_all_proposals_of(held);
        let lacks_proposal = !other.has_all_proposals_of(own);

        let mut missing = KeyValues::default();
        for (key, record) in own.starting_with("") {
            let controls_access = key.starts_with(ACCOUNTS) || key.starts_with(PROTECTIONS);
            if controls_access || (is_of_proposal(key) && !with_proposals) {
                continue;
            }
            // The result must still have all proposals of `other`, or its restore would leave out the missing ones.
            let completes_proposals = lacks_proposal && key.starts_with(PROPOSALS);
            if completes_proposals || lacks_record(held, key, record) {
                missing.insert(key.clone(), record.clone());
            }
        }
        missing
    }
}

/// Returns the instances that `held` lacks, in a service with the settings of `held`, so that a restore keeps these.
fn missing_instances(saved: &PersistentService, held: &PersistentService) -> Option<PersistentService> {
    let instances = saved.instances.values();
    let instances = instances.filter(|it| !held.instances.contains_key(&it.key));
    let lacking = PersistentService {
        created: held.created,
        settings: Arc::clone(&held.settings),
        instances: instances.cloned().collect(),
    };
    (!lacking.instances.is_empty()).then_some(lacking)
}

fn lacks_record(held: &KeyValues, key: &str, record: &KeyValue) -> bool {
    match SavedVersion::read(key, record) {
        Some(version) => version.is_in(held).is_none() && !version.is_gray_in(held),
        None => held.get(key).is_none(),
    }
}
