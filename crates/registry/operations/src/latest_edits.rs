//! The latest changes of instances in the console, so that those who have made them can take them back.

use muster_model::{Instance, InstanceEdit, InstanceKey, Kind, MetadataEdit, ServiceKey, ServiceSnapshot};
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A further edit replaces the oldest one, which then cannot be taken back any more.
const EDITS_MAX: usize = 64;
/// How long an edit can be taken back.
const KEPT: Duration = Duration::from_secs(300);

/// An edit of instances of one service.
pub struct Edit {
    /// The principal, or the address of a caller who is not logged in.
    by: Arc<str>,
    at: Instant,
    service: ServiceKey,
    /// Each instance before and after it.
    instances: Vec<(Arc<Instance>, Arc<Instance>)>,
}

/// The latest edit of each person in each service, the newest one first.
#[derive(Default)]
pub struct LatestEdits(Mutex<VecDeque<Arc<Edit>>>);

fn by_key(snapshot: &ServiceSnapshot) -> HashMap<(&InstanceKey, Kind), &Arc<Instance>> {
    let instances = snapshot.instances.iter();
    instances
        .map(|instance| ((&instance.key, instance.kind), instance))
        .collect()
}

/// Whether both have the same values in all fields that operators edit.
fn are_edited_equally(one: &Instance, other: &Instance) -> bool {
    one.weight == other.weight && one.enabled == other.enabled && one.metadata == other.metadata
}

impl Edit {
    /// `before` are the instances that were edited, as they were.
    pub fn new(by: Arc<str>, at: Instant, before: Vec<Arc<Instance>>, after: &ServiceSnapshot) -> Self {
        let listed = by_key(after);
        let changed = |before: Arc<Instance>| {
            let after = listed.get(&(&before.key, before.kind)).copied().cloned()?;
            (!are_edited_equally(&before, &after)).then_some((before, after))
        };
        Self {
            by,
            at,
            service: after.key.clone(),
            instances: before.into_iter().filter_map(changed).collect(),
        }
    }

    /// The service, and the addresses of the instances that it has changed.
    pub fn changed(&self) -> (ServiceKey, Vec<String>) {
        let addresses = self.instances.iter().map(|(before, _)| before.key.to_string());
        (self.service.clone(), addresses.collect())
    }

    /// Each instance with the edit that takes this one back.
    pub fn reversed(&self) -> Vec<(Arc<Instance>, InstanceEdit)> {
        let reverse = |(before, after): &(Arc<Instance>, Arc<Instance>)| {
            let is_same = before.metadata == after.metadata;
            let edit = InstanceEdit {
                weight: Some(before.weight).filter(|weight| *weight != after.weight),
                enabled: Some(before.enabled).filter(|enabled| *enabled != after.enabled),
                metadata: (!is_same).then(|| MetadataEdit::Replace(before.metadata.clone())),
                ..InstanceEdit::default()
            };
            (before.clone(), edit)
        };
        self.instances.iter().map(reverse).collect()
    }
}

impl LatestEdits {
    pub fn add(&self, edit: Edit) {
        let mut edits = self.0.lock();
        edits.retain(|known| known.service != edit.service || known.by != edit.by);
        if !edit.instances.is_empty() {
            edits.truncate(EDITS_MAX - 1);
            edits.push_front(Arc::new(edit));
        }
    }

    /// Returns the latest edit of a service by this person. `None` if it is too old, or if the instances have changed since then.
    pub fn find(&self, by: &str, now: Instant, service: &ServiceSnapshot) -> Option<Arc<Edit>> {
        let known = {
            let edits = self.0.lock();
            let latest = edits.iter().find(|edit| edit.service == service.key && *edit.by == *by);
            latest.cloned()
        };
        let edit = known.filter(|edit| now.saturating_duration_since(edit.at) < KEPT)?;
        let listed = by_key(service);
        let stays = |(_, after): &(Arc<Instance>, Arc<Instance>)| {
            let instance = listed.get(&(&after.key, after.kind));
            instance.is_some_and(|instance| are_edited_equally(instance, after))
        };
        let all_stay = edit.instances.iter().all(stays);
        all_stay.then_some(edit)
    }
}
