//! The status that an operator has set for an instance. It can be set on either side, whichever one the client uses.
//!
//! Each side is compared with what both had last. If that is unknown, a status that is set wins.

use crate::batch::Verb;
use crate::entry::Entry;
use crate::snapshot::Snapshot;
use crate::status::Status;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The application and the id of an instance.
pub(super) type Id = (String, String);

pub(super) fn id_of(entry: &Entry) -> Id {
    (entry.app.to_string(), entry.details.id.clone())
}

/// Reads the override of an instance in a server's JSON.
pub(super) fn read(instance: &Value) -> Option<Status> {
    let text = instance["overriddenStatus"]
        .as_str()
        .or(instance["overriddenstatus"].as_str());
    text.and_then(Status::parse).filter(|status| *status != Status::Unknown)
}

/// The instances whose overrides were taken from another server. Servers replicate, so this one can have them too, and must hear of a
/// removal even if it follows at once.
pub(super) type Inbox = Arc<Mutex<HashSet<Id>>>;

/// The overrides that this cluster and a server had in common last.
#[derive(Default)]
pub(super) struct Overrides {
    agreed: HashMap<Id, Status>,
    /// The server can have any override for these, until it has got that of this cluster.
    unknown: HashSet<Id>,
    /// Whether to send all of them again.
    is_in_doubt: bool,
}

impl Overrides {
    fn get(&self, entry: &Entry) -> Option<Status> {
        // Most registries have none.
        (!self.agreed.is_empty())
            .then(|| self.agreed.get(&id_of(entry)).copied())
            .flatten()
    }

    fn is_unknown(&self, entry: &Entry) -> bool {
        !self.unknown.is_empty() && self.unknown.contains(&id_of(entry))
    }

    /// Empties the inbox. An older snapshot can lack these overrides, and must not be used afterwards.
    pub(super) fn receive(&mut self, inbox: &Inbox) {
        self.unknown.extend(inbox.lock().drain());
    }

    pub(super) fn agree(&mut self, id: Id, status: Option<Status>) {
        self.unknown.remove(&id);
        match status {
            Some(status) => self.agreed.insert(id, status),
            None => self.agreed.remove(&id),
        };
    }

    /// Records that the server may have lost them.
    pub(super) fn doubt(&mut self) {
        self.is_in_doubt = true;
    }

    /// Returns what the server has to be told about the overrides that have changed in this cluster.
    pub(super) fn due(&mut self, snapshot: &Snapshot) -> Vec<(Verb, Arc<Entry>)> {
        // A removal that is not sent yet must stay known.
        let is_in_doubt = std::mem::take(&mut self.is_in_doubt);
        self.agreed.retain(|(app, id), _| {
            snapshot
                .find(app, id)
                .is_some_and(|it| !is_in_doubt || it.overridden().is_none())
        });
        self.unknown.retain(|(app, id)| snapshot.find(app, id).is_some());
        let changed = snapshot
            .entries()
            .filter(|entry| entry.overridden() != self.get(entry) || self.is_unknown(entry));
        let verb = |entry: &Entry| {
            entry
                .overridden()
                .map_or(Verb::DeleteStatusOverride, |_| Verb::StatusUpdate)
        };
        changed.map(|entry| (verb(entry), entry.clone())).collect()
    }

    /// Whether the override has changed only at the server, which has `theirs`.
    pub(super) fn is_news(&self, entry: &Entry, theirs: Option<Status>) -> bool {
        let agreed = self.get(entry);
        theirs != agreed && entry.overridden() == agreed && !self.is_unknown(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{Instance, Kind, ServiceSnapshot};
    use muster_naming::testing::{instance, service};

    const SET: Option<Status> = Some(Status::OutOfService);

    fn registry(enabled: bool) -> (Snapshot, Arc<Entry>) {
        let one = Instance {
            enabled,
            ..instance("10.0.0.1:80", Kind::Ephemeral)
        };
        let list = ServiceSnapshot::new(service("orders"), 1, [Arc::new(one)]);
        let snapshot = Snapshot::empty(1).with(&[Arc::new(list)]).unwrap();
        let entry = snapshot.entries().next().unwrap().clone();
        (snapshot, entry)
    }

    fn due(overrides: &mut Overrides, snapshot: &Snapshot) -> Vec<Verb> {
        overrides.due(snapshot).into_iter().map(|(verb, _)| verb).collect()
    }

    #[test]
    fn a_change_here_is_sent_once_and_the_old_status_of_the_server_does_not_undo_it() {
        let (mut overrides, (up, _), (out, entry)) = (Overrides::default(), registry(true), registry(false));
        assert_eq!(due(&mut overrides, &up), []);
        assert_eq!(due(&mut overrides, &out), [Verb::StatusUpdate]);
        assert!(!overrides.is_news(&entry, None));
        overrides.agree(id_of(&entry), SET);
        assert_eq!(due(&mut overrides, &out), []);
        assert!(overrides.is_news(&entry, None));
        assert_eq!(due(&mut overrides, &up), [Verb::DeleteStatusOverride]);
    }

    #[test]
    fn a_server_that_has_failed_gets_a_status_again_and_also_its_removal() {
        for (enabled, verb) in [(false, Verb::StatusUpdate), (true, Verb::DeleteStatusOverride)] {
            let (mut overrides, (snapshot, entry)) = (Overrides::default(), registry(enabled));
            overrides.agree(id_of(&entry), SET);
            overrides.doubt();
            assert_eq!(due(&mut overrides, &snapshot), [verb]);
        }
    }

    #[test]
    fn a_status_that_came_from_another_server_and_was_removed_at_once_is_removed_at_this_one_too() {
        let (mut overrides, (up, entry)) = (Overrides::default(), registry(true));
        overrides.receive(&Arc::new(Mutex::new([id_of(&entry)].into())));
        assert!(!overrides.is_news(&entry, SET));
        assert_eq!(due(&mut overrides, &up), [Verb::DeleteStatusOverride]);
        overrides.agree(id_of(&entry), None);
        assert_eq!(due(&mut overrides, &up), []);
    }
}
