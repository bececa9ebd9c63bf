//! Restores what members of older releases drop from a record.
//!
//! A member keeps only the fields that it knows. The first release knows neither who has edited an instance and what its client had
//! registered, nor the attachment. No release before 0.2.0 knows the life and the extension of a state. Such a member also drops
//! [`InstanceState::is_complete`], so newer members see where fields may be missing:
//!
//! - **It passes a write on**, in a repair or to a node that starts. The copy has the same version and fewer
//!   [details](InstanceState::details). Newer members compare the details in anti-entropy, and keep the copy with more.
//! - **It writes itself**: a mark, an edit, a release, or the registration of a client that has reconnected. A member that has the
//!   previous state adds the missing fields and writes the result again. This module has the rules for that.
//!
//! The write of an older member does not say whether it is an edit or a registration. If it shows the values that the client had
//! registered, and the connection is the same, it counts as an edit that takes the earlier ones back.

use super::Store;
use super::record::{Body, Holder, InstanceState, Removal};
use muster_model::Instance;
use std::sync::Arc;

impl Store {
    /// Returns `newer` with the fields of `current` that an older member has dropped. `None` if nothing is missing.
    pub(super) fn restored(&self, current: &InstanceState, newer: &InstanceState) -> Option<InstanceState> {
        if newer.is_complete {
            return None;
        }
        let writer = Holder::new(newer.version.origin);
        let mut restored = newer.clone();
        match &mut restored.body {
            Body::Listed(instance) => {
                let has_reconnected = newer.held_by == writer && newer.held_by != current.held_by;
                if let Some(known) = self.edited_before(current).filter(|_| instance.edited.is_none()) {
                    if let Some(kept) = instance.with_edits_of(known).filter(|_| has_reconnected) {
                        *instance = Arc::new(kept);
                    } else if shows_edits_of(instance, known) {
                        Arc::make_mut(instance).edited.clone_from(&known.edited);
                    }
                }
                // Another kind of lease means another client.
                let has_same_lease = |known: &&Arc<Instance>| {
                    known.timings() == instance.timings() && current.held_by.is_some() == newer.held_by.is_some()
                };
                if let Some(known) = current.listed().filter(has_same_lease) {
                    if instance.attachment.is_none() && known.attachment.is_some() {
                        Arc::make_mut(instance).attachment.clone_from(&known.attachment);
                    }
                    restored.extension = restored.extension.or_else(|| current.extension.clone());
                }
            }
            // A release by another member than the holder is one that the client has asked for. It keeps no edits.
            Body::Tombstone(Removal::Released(release)) => {
                if release.edited.is_none() && release.registration == current.version && current.held_by == writer {
                    release.edited = current.edited().cloned();
                }
            }
            Body::Tombstone(Removal::Deregistered | Removal::Expired) => {}
        }
        (restored != *newer).then_some(restored)
    }
}

/// Whether `instance` still has the values that operators have changed in `known`.
fn shows_edits_of(instance: &Instance, known: &Instance) -> bool {
    let Some(registered) = known.edited.as_ref().map(|mark| &mark.registered) else {
        return false;
    };
    instance.cluster == known.cluster
        && (known.weight == registered.weight || instance.weight == known.weight)
        && (known.enabled == registered.enabled || instance.enabled == known.enabled)
        && (known.metadata == registered.metadata || instance.metadata == known.metadata)
}
