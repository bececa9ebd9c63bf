//! Disables an instance for as long as its process runs.
//!
//! A process drains itself before it stops, for example from a `preStop` hook. The next process registers the same values at the same
//! address, and that looks like a reconnect, which keeps an operator's edit. So such a drain leaves a mark in the metadata:
//!
//! | what happens to a marked instance | it is then |
//! | --- | --- |
//! | the connection that publishes it registers it again | still disabled and marked, unless the client changes `enabled` |
//! | any other registration | enabled, with the other edits of operators |
//! | an operator disables, enables or resets it | as the operator says, without the mark |
//! | an operator changes something else | still disabled and marked |
//!
//! No request tells a reconnect from a restart. So a reconnect ends the drain, too, and the process drains itself again.
//!
//! The mark is metadata, because every store and file keeps that.

use crate::{Instance, InstanceEdit, Metadata, MetadataEdit};
use std::borrow::Cow;

const KEY: &str = "muster.disabled-until";
const VALUE: &str = "restart";

fn mark() -> Metadata {
    Metadata::from_iter([(KEY.to_owned(), VALUE.to_owned())])
}

impl Instance {
    /// Whether the next registration enables the instance.
    pub fn is_disabled_until_restart(&self) -> bool {
        !self.enabled && self.edited.is_some() && self.metadata.get(KEY).is_some()
    }

    /// Returns the instance without a drain that lasts until its restart.
    pub fn as_restarted(&self) -> Cow<'_, Instance> {
        match self.is_disabled_until_restart() {
            true => Cow::Owned(InstanceEdit::restart().apply(self)),
            false => Cow::Borrowed(self),
        }
    }
}

impl InstanceEdit {
    /// Disables an instance until a client registers it again.
    pub fn disable_until_restart() -> Self {
        Self {
            enabled: Some(false),
            metadata: Some(MetadataEdit::Merge(mark())),
            ..Self::default()
        }
    }

    /// Takes back [`InstanceEdit::disable_until_restart`].
    pub fn restart() -> Self {
        Self {
            enabled: Some(true),
            metadata: Some(MetadataEdit::RemoveKeys(mark())),
            ..Self::default()
        }
    }

    /// Returns the edit that does to `known` what the table of this module says.
    ///
    /// The result names the metadata itself, so that members of all releases apply it in the same way.
    #[must_use]
    pub fn fitted_to(self, known: &Instance) -> Self {
        if self.is_drain_until_restart() {
            // With the mark, an operator's disable would end at the restart.
            let metadata = self.metadata.filter(|_| known.enabled);
            return Self { metadata, ..self };
        }
        // Only the drain sets the mark. A script can send it back long after the restart, together with a disable that must last.
        let sets_state = self.reset || self.enabled.is_some();
        let needs_mark = known.is_disabled_until_restart() && !sets_state;
        let metadata = self.apply(known).metadata;
        let metadata = match (metadata.get(KEY).is_some(), needs_mark) {
            (true, true) | (false, false) => return self,
            (true, false) => metadata.without_keys_of(&mark()),
            (false, true) => metadata.merged(&mark()),
        };
        Self {
            metadata: Some(MetadataEdit::Replace(metadata)),
            ..self
        }
    }

    fn is_drain_until_restart(&self) -> bool {
        let drain = Self::disable_until_restart();
        self.enabled == drain.enabled && self.metadata == drain.metadata
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Editor, Host, InstanceKey, Kind, Weight};

    fn registered() -> Instance {
        Instance::new(InstanceKey::new(Host::parse("h").unwrap(), 1), Kind::Ephemeral)
    }

    fn edit(name: &str) -> InstanceEdit {
        let none = InstanceEdit::default();
        let other = Metadata::from_iter([("a".to_owned(), "1".to_owned())]);
        match name {
            "drain" => InstanceEdit::disable_until_restart(),
            "disable" | "enable" => InstanceEdit {
                enabled: Some(name == "enable"),
                ..none
            },
            "weight" => InstanceEdit {
                weight: Some(Weight::new(5.0).unwrap()),
                ..none
            },
            "metadata" => InstanceEdit {
                metadata: Some(MetadataEdit::Replace(other)),
                ..none
            },
            "echo" => InstanceEdit {
                enabled: Some(false),
                metadata: Some(MetadataEdit::Replace(mark())),
                ..none
            },
            "reset" => InstanceEdit { reset: true, ..none },
            _ => unreachable!(),
        }
    }

    fn after(edits: &[&str]) -> Instance {
        let by = Some(Editor {
            name: "anna".into(),
            at_ms: 7,
        });
        edits.iter().fold(registered(), |known, name| {
            let by = by.clone();
            InstanceEdit { by, ..edit(name) }.fitted_to(&known).apply(&known)
        })
    }

    #[test]
    fn a_registration_takes_back_the_drain_and_keeps_what_operators_have_done_before_or_after_it() {
        for (edits, is_enabled_before, expected) in [
            (&["drain"][..], false, &[][..]),
            (&["drain", "drain"], false, &[]),
            (&["weight", "drain"], false, &["weight"]),
            (&["drain", "weight"], false, &["weight"]),
            (&["drain", "metadata"], false, &["metadata"]),
            (&["disable", "drain"], false, &["disable"]),
            (&["drain", "disable"], false, &["disable"]),
            (&["drain", "disable", "drain"], false, &["disable"]),
            (&["drain", "enable"], true, &[]),
            (&["drain", "enable", "echo"], false, &["disable"]),
            (&["weight", "drain", "reset"], true, &[]),
        ] {
            let known = after(edits);
            assert_eq!(known.enabled, is_enabled_before, "{edits:?}");
            let restarted = registered().with_edits_of(&known).unwrap_or_else(registered);
            assert_eq!(restarted, after(expected), "{edits:?}");
        }
    }
}
