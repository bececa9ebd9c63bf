//! Changes to some fields of an instance, and how long they last.
//!
//! A change by an operator belongs to one life of a registration. It stays when the client registers the same instance
//! again, for example after a reconnect. It ends when the instance leaves, and when the client registers another weight, state,
//! cluster or metadata, because that may be a new process. A connection shows that the process is the same. Then
//! [only the changed fields](Instance::with_untouched_edits_of) lose their edits.

use crate::{Edited, Editor, Instance, Kind, Metadata, Registered, Weight};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// New values for the fields of an instance. `None` keeps the current value.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InstanceEdit {
    /// First takes back all changes by operators. The other fields are applied afterwards.
    pub reset: bool,
    pub weight: Option<Weight>,
    pub enabled: Option<bool>,
    pub healthy: Option<bool>,
    pub metadata: Option<MetadataEdit>,
    /// See [`Instance::attachment`]. This field does nothing to persistent instances.
    pub attachment: Option<Arc<str>>,
    /// The operator. Without one, the change lasts only until the next registration.
    pub by: Option<Editor>,
}

/// A change to metadata.
#[derive(Clone, Debug, PartialEq)]
pub enum MetadataEdit {
    Replace(Metadata),
    /// Adds the pairs, and replaces the values of keys that exist.
    Merge(Metadata),
    RemoveKeys(Metadata),
}

impl Registered {
    fn of(instance: &Instance) -> Self {
        Self {
            weight: instance.weight,
            enabled: instance.enabled,
            metadata: instance.metadata.clone(),
        }
    }

    /// Returns what the client of `instance` has sent, without the changes of operators.
    fn by_client(instance: &Instance) -> Self {
        match &instance.edited {
            Some(mark) => mark.registered.clone(),
            None => Self::of(instance),
        }
    }

    fn is_shown_by(&self, instance: &Instance) -> bool {
        self.weight == instance.weight && self.enabled == instance.enabled && self.metadata == instance.metadata
    }
}

impl InstanceEdit {
    /// Returns the instance with the new values. If they are the old ones, the result equals `instance`.
    pub fn apply(&self, instance: &Instance) -> Instance {
        let mut edited = instance.clone();
        if let (true, Some(mark)) = (self.reset, &instance.edited) {
            let Registered {
                weight,
                enabled,
                metadata,
            } = mark.registered.clone();
            edited = Instance {
                weight,
                enabled,
                metadata,
                ..edited
            };
        }
        if let Some(weight) = self.weight {
            edited.weight = weight;
        }
        if let Some(enabled) = self.enabled {
            edited.enabled = enabled;
        }
        if let Some(healthy) = self.healthy {
            edited.healthy = healthy;
        }
        match &self.metadata {
            Some(MetadataEdit::Replace(metadata)) => edited.metadata = metadata.clone(),
            Some(MetadataEdit::Merge(metadata)) => edited.metadata = edited.metadata.merged(metadata),
            Some(MetadataEdit::RemoveKeys(metadata)) => edited.metadata = edited.metadata.without_keys_of(metadata),
            None => {}
        }
        if let Some(attachment) = &self.attachment {
            edited.attachment = Some(attachment.clone());
        }
        edited.edited = self.mark(instance, &edited);
        edited
    }

    /// Returns the edit that merges its metadata over what the client of `known` has registered, and not over earlier edits.
    #[must_use]
    pub fn replacing_edited_metadata(self, known: &Instance) -> Self {
        let Some(MetadataEdit::Merge(sent)) = &self.metadata else {
            return self;
        };
        let metadata = Registered::by_client(known).metadata.merged(sent);
        Self {
            metadata: Some(MetadataEdit::Replace(metadata)),
            ..self
        }
    }

    /// Returns the mark for `edited`, the result of this edit of `instance`.
    fn mark(&self, instance: &Instance, edited: &Instance) -> Option<Arc<Edited>> {
        let registered = Registered::by_client(instance);
        if registered.is_shown_by(edited) {
            return None;
        }
        match &self.by {
            Some(by) if !Registered::of(instance).is_shown_by(edited) => Some(Arc::new(Edited {
                by: by.clone(),
                registered,
            })),
            _ => instance.edited.clone(),
        }
    }
}

/// A search in [`Metadata`] is linear, and an ephemeral instance can have thousands of keys.
fn by_key(metadata: &Metadata) -> BTreeMap<&str, &str> {
    metadata.iter().collect()
}

impl Instance {
    /// Returns `self` with the changes that operators have made to `known`, the instance that is listed now. `None` if there are
    /// none, or if the client does not register the same values as before.
    ///
    /// A drain [until the restart](Instance::is_disabled_until_restart) of an ephemeral instance is no such change.
    pub fn with_edits_of(&self, known: &Instance) -> Option<Instance> {
        let known = match known.kind {
            Kind::Ephemeral => known.as_restarted(),
            // Members of all releases must get the same result from the Raft log. So the drain is ended by a write of its own.
            Kind::Persistent => Cow::Borrowed(known),
        };
        let repeats = |mark: &Arc<Edited>| {
            mark.registered.is_shown_by(self) && self.cluster == known.cluster && self.key == known.key
        };
        known.edited.as_ref().filter(|mark| repeats(mark)).map(|_| Instance {
            healthy: self.healthy,
            attachment: self.attachment.clone(),
            ..Instance::clone(&known)
        })
    }

    /// Returns `self` with the changes that operators have made to `known`, for a client that has registered `before` until now.
    /// `None` if there are no such changes.
    ///
    /// Invariant: a field has the operator's value if an operator has changed it and the client has not, and otherwise the client's
    /// value. The fields are the weight, the enabled state and each key of the metadata. `known` can be from another replica.
    pub fn with_untouched_edits_of(&self, known: &Instance, before: &Instance) -> Option<Instance> {
        let (old, new) = (Registered::by_client(before), Registered::by_client(self));
        let keeps_state = old.enabled == new.enabled;
        // The mark of a drain ends together with the state that it explains.
        let known = match keeps_state {
            true => Cow::Borrowed(known),
            false => known.as_restarted(),
        };
        let Edited { by, registered } = &**known.edited.as_ref()?;

        let (old_pairs, new_pairs) = (by_key(&old.metadata), by_key(&new.metadata));
        let (unedited, edited) = (by_key(&registered.metadata), by_key(&known.metadata));
        let mut pairs = new_pairs.clone();
        for key in unedited.keys().chain(edited.keys()) {
            let is_edited = unedited.get(key) != edited.get(key);
            if is_edited && old_pairs.get(key) == new_pairs.get(key) {
                match edited.get(key) {
                    Some(value) => pairs.insert(*key, *value),
                    None => pairs.remove(key),
                };
            }
        }
        let metadata = pairs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned()));

        let keeps_weight = known.weight != registered.weight && old.weight == new.weight;
        let keeps_enabled = known.enabled != registered.enabled && keeps_state;
        let edit = InstanceEdit {
            reset: true,
            weight: keeps_weight.then_some(known.weight),
            enabled: keeps_enabled.then_some(known.enabled),
            metadata: Some(MetadataEdit::Replace(metadata.collect())),
            by: Some(by.clone()),
            ..InstanceEdit::default()
        };
        Some(edit.apply(self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClusterName, Host, InstanceKey};

    fn registered() -> Instance {
        let mut instance = Instance::new(InstanceKey::new(Host::parse("h").unwrap(), 1), Kind::Ephemeral);
        instance.metadata = pairs(&[("a", "1")]);
        instance
    }

    fn pairs(pairs: &[(&str, &str)]) -> Metadata {
        pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    fn by(name: &str) -> Option<Editor> {
        Some(Editor {
            name: name.into(),
            at_ms: 7,
        })
    }

    fn disabled() -> Instance {
        let edit = InstanceEdit {
            enabled: Some(false),
            metadata: Some(MetadataEdit::Merge(pairs(&[("b", "2")]))),
            by: by("anna"),
            ..InstanceEdit::default()
        };
        edit.apply(&registered())
    }

    #[test]
    fn an_operators_edit_stays_when_the_client_registers_the_same_again() {
        let edited = disabled();
        let mut again = registered();
        again.healthy = false;
        again.attachment = Some("new".into());
        let kept = again.with_edits_of(&edited).unwrap();
        assert!(!kept.enabled && !kept.healthy);
        assert_eq!(kept.attachment, again.attachment);
        assert_eq!(kept.metadata, edited.metadata);
        assert_eq!(kept.edited.unwrap().by.name, "anna".into());
    }

    #[test]
    fn an_operators_edit_ends_when_the_client_registers_anything_else() {
        let edited = disabled();
        let changes: [fn(&mut Instance); 4] = [
            |other| other.weight = Weight::new(2.0).unwrap(),
            |other| other.enabled = false,
            |other| other.metadata = Metadata::default(),
            |other| other.cluster = ClusterName::parse("c").unwrap(),
        ];
        for change in changes {
            let mut other = registered();
            change(&mut other);
            assert_eq!(other.with_edits_of(&edited), None);
        }
        assert_eq!(registered().with_edits_of(&registered()), None, "nobody has edited it");
    }

    #[test]
    fn an_edit_can_be_reverted_by_a_reset_or_by_setting_the_old_values() {
        let reset = InstanceEdit {
            reset: true,
            by: by("ben"),
            ..InstanceEdit::default()
        };
        assert_eq!(reset.apply(&disabled()), registered());
        assert_eq!(reset.apply(&registered()), registered());
        let by_hand = InstanceEdit {
            enabled: Some(true),
            metadata: Some(MetadataEdit::RemoveKeys(pairs(&[("b", "")]))),
            by: by("ben"),
            ..InstanceEdit::default()
        };
        assert_eq!(by_hand.apply(&disabled()), registered());
    }

    #[test]
    fn the_mark_names_the_last_operator_who_changed_something() {
        let edit = |weight, by| InstanceEdit {
            weight: Some(Weight::new(weight).unwrap()),
            by,
            ..InstanceEdit::default()
        };
        let heavy = edit(5.0, by("ben")).apply(&disabled());
        assert_eq!(heavy.edited.as_ref().unwrap().by.name, "ben".into());
        assert_eq!(edit(5.0, by("carl")).apply(&heavy), heavy, "it changes nothing");
        let unhealthy = InstanceEdit {
            healthy: Some(false),
            by: by("carl"),
            ..InstanceEdit::default()
        };
        assert_eq!(
            unhealthy.apply(&heavy).edited,
            heavy.edited,
            "a change of the health is not kept as an edit"
        );
        assert_eq!(edit(5.0, None).apply(&registered()).edited, None);
    }
}
