//! The part of the plan about what muster has and Nacos lacks.

use super::contents::Contents;
use crate::merge::StoredBase;
use crate::node::{Node, exported};
use crate::{configs, stored};
use muster_admin_model::migration::MigrationPlan;
use std::collections::BTreeSet;

/// Names what the link will write to Nacos. `instances` has the names of the merge bases for the addresses that Nacos lists.
pub(super) fn announce(node: &Node, is_linked: bool, configs: &Contents, instances: &BTreeSet<String>) -> Vec<String> {
    let mut notes = Vec::new();
    for name in node.parts.persistent.table().config_names("") {
        let base_name = format!("{}{name}", configs::START);
        if !configs.contains_key(name) && is_new_to_nacos(node, is_linked, base_name) {
            notes.push(format!("configuration {name}: {}", MigrationPlan::WRITTEN));
        }
    }
    for (service, instance) in node.persistent_instances() {
        let base_name = stored::base_name(&service, &instance.key);
        if !instances.contains(&base_name) && is_new_to_nacos(node, is_linked, base_name) {
            let service = stored::name_of(&service);
            notes.push(format!(
                "persistent instance {} of {service}: {}",
                instance.key,
                MigrationPlan::WRITTEN
            ));
        }
    }
    if !is_linked {
        notes.extend(ephemeral_copies(node));
    }
    notes
}

/// What a running link has seen at Nacos, or has a question about, is not written again if Nacos lacks it.
fn is_new_to_nacos(node: &Node, is_linked: bool, base_name: String) -> bool {
    if !is_linked {
        return true;
    }
    let base = StoredBase::read(&node.parts.persistent, base_name).base;
    base.digest.is_none() && base.question.is_none()
}

fn ephemeral_copies(node: &Node) -> Vec<String> {
    let mut notes = Vec::new();
    for snapshot in node.parts.naming.changed_services().take(Default::default) {
        let count = exported(&snapshot).len();
        if count > 0 {
            let name = stored::name_of(&snapshot.key);
            notes.push(format!(
                "service {name}: Nacos gets copies of {count} ephemeral instances"
            ));
        }
    }
    notes
}
