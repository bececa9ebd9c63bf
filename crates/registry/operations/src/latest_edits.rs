//! The latest changes of instances in the console, so that those who have made them can take them back.
//!
//! Only the member that has made an edit remembers it. The console asks all members, and takes the [`newest`] answer.

use muster_model::{
    Instance, InstanceEdit, InstanceKey, Kind, MemberId, MetadataEdit, ServiceKey, ServiceSnapshot, Weight,
};
use muster_runtime::Clock;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A further edit replaces the oldest one, which then cannot be taken back any more.
const EDITS_MAX: usize = 64;
/// How long an edit can be taken back.
const KEPT: Duration = Duration::from_secs(300);

/// An edit of instances of one service.
struct Edit {
    /// The principal, or the address of a caller who is not logged in.
    by: Arc<str>,
    at: Instant,
    at_ms: u64,
    service: ServiceKey,
    /// Each instance that it has changed, before and after it.
    instances: Vec<(Arc<Instance>, Instance)>,
}

/// The latest edit of a service by one person, as a member tells it to the others.
#[derive(Clone, PartialEq, Debug, Deserialize, Serialize)]
pub struct LatestEdit {
    /// When it was made. Forms name the edit by this time.
    pub at_ms: u64,
    /// Empty if the instances have changed since then.
    pub reversals: Vec<Reversal>,
}

/// The earlier values of the fields that an edit has changed in one instance.
#[derive(Clone, PartialEq, Debug, Deserialize, Serialize)]
pub struct Reversal {
    pub address: String,
    is_ephemeral: bool,
    weight: Option<f64>,
    pub enabled: Option<bool>,
    metadata: Option<Vec<(String, String)>>,
}

impl Reversal {
    fn new(before: &Instance, after: &Instance) -> Self {
        let pairs = before
            .metadata
            .iter()
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        Self {
            address: before.key.to_string(),
            is_ephemeral: before.kind == Kind::Ephemeral,
            weight: (before.weight != after.weight).then(|| before.weight.get()),
            enabled: (before.enabled != after.enabled).then_some(before.enabled),
            metadata: (before.metadata != after.metadata).then(|| pairs.collect()),
        }
    }

    pub fn kind(&self) -> Kind {
        if self.is_ephemeral {
            Kind::Ephemeral
        } else {
            Kind::Persistent
        }
    }

    /// The edit that restores the earlier values.
    pub fn into_edit(self) -> InstanceEdit {
        InstanceEdit {
            weight: self.weight.and_then(|weight| Weight::new(weight).ok()),
            enabled: self.enabled,
            metadata: self
                .metadata
                .map(|pairs| MetadataEdit::Replace(pairs.into_iter().collect())),
            ..InstanceEdit::default()
        }
    }
}

/// Returns the newest edit that the members know, if it can be taken back. An older one at another member does not take its place.
pub fn newest<E>(answers: BTreeMap<MemberId, Result<Option<LatestEdit>, E>>) -> Option<LatestEdit> {
    let known = answers.into_values().flatten().flatten();
    known
        .max_by_key(|edit| edit.at_ms)
        .filter(|edit| !edit.reversals.is_empty())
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

impl LatestEdits {
    /// `before` are the instances that were edited, as they were.
    pub fn add(
        &self,
        by: Arc<str>,
        clock: &Clock,
        service: &ServiceKey,
        before: Vec<Arc<Instance>>,
        edit: &InstanceEdit,
    ) {
        // The list of this member may not show the edit yet.
        let changed = |before: Arc<Instance>| {
            let after = edit.apply(&before);
            (!are_edited_equally(&before, &after)).then_some((before, after))
        };
        let edit = Edit {
            by,
            at: clock.now(),
            at_ms: clock.wall_ms(),
            service: service.clone(),
            instances: before.into_iter().filter_map(changed).collect(),
        };
        let mut edits = self.0.lock();
        edits.retain(|known| known.service != edit.service || known.by != edit.by);
        edits.truncate(EDITS_MAX - 1);
        edits.push_front(Arc::new(edit));
    }

    /// Returns the latest edit of a service that this person has made at this member. `None` if it is too old.
    pub fn find(&self, by: &str, now: Instant, service: &ServiceSnapshot) -> Option<LatestEdit> {
        let known = {
            let edits = self.0.lock();
            let latest = edits.iter().find(|edit| edit.service == service.key && *edit.by == *by);
            latest.cloned()
        };
        let edit = known.filter(|edit| now.saturating_duration_since(edit.at) < KEPT)?;
        let listed = by_key(service);
        let stays = |(_, after): &(Arc<Instance>, Instance)| {
            let instance = listed.get(&(&after.key, after.kind));
            instance.is_some_and(|instance| are_edited_equally(instance, after))
        };
        let reversible: &[_] = if edit.instances.iter().all(stays) {
            &edit.instances
        } else {
            &[]
        };
        Some(LatestEdit {
            at_ms: edit.at_ms,
            reversals: reversible
                .iter()
                .map(|(before, after)| Reversal::new(before, after))
                .collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_edit_of_all_members_can_be_taken_back() {
        let reversal = Reversal {
            address: "10.0.0.1:80".to_owned(),
            is_ephemeral: true,
            weight: Some(1.0),
            enabled: None,
            metadata: None,
        };
        let edit = |at_ms, count| {
            let reversals = vec![reversal.clone(); count];
            Ok(Some(LatestEdit { at_ms, reversals }))
        };
        let of = |answers: [_; 3]| newest((1..).map(MemberId).zip(answers).collect()).map(|edit| edit.at_ms);
        assert_eq!(of([edit(5, 1), edit(7, 1), Ok(None)]), Some(7));
        assert_eq!(of([edit(5, 1), edit(7, 0), Ok(None)]), None);
        assert_eq!(of([Err("no answer"), Ok(None), edit(5, 1)]), Some(5));
    }
}
