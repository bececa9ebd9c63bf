//! Operators' edits of an instance whose client uses muster.
//!
//! Nacos keeps an edit for the address. It overrides every registration there, of the link and of a client that comes back. So an edit
//! in muster is repeated at Nacos, and an edit of the copy becomes one in muster.

use muster_model::{Instance, Metadata, Weight};

#[derive(Clone, PartialEq, Debug)]
struct Values(Weight, bool, Metadata);

impl Values {
    fn of(instance: &Instance) -> Self {
        Self(instance.weight, instance.enabled, instance.metadata.clone())
    }
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Step {
    /// Nothing is to do, or not yet.
    Wait,
    EditAtNacos,
    /// With the values of this copy.
    EditInMuster(Instance),
}

#[derive(Default)]
pub(crate) struct Edits {
    /// What both sides have listed last.
    agreed: Option<Values>,
    /// The last edit at Nacos, as far as the link knows.
    at_nacos: Option<Values>,
}

impl Edits {
    /// Compares an original with its copies at Nacos. `is_quiet` says that Nacos has had the time to list what was sent.
    pub(crate) fn step(&mut self, original: &Instance, copies: &[Instance], is_quiet: bool) -> Step {
        let own = Some(Values::of(original));
        let Some(copy) = copies.first() else {
            return Step::Wait;
        };
        let is_equal = copies.iter().any(|copy| Some(Values::of(copy)) == own);
        if is_equal {
            self.agreed.clone_from(&own);
        }
        if (original.edited.is_some() || self.at_nacos.is_some()) && self.at_nacos != own {
            Step::EditAtNacos
        } else if is_equal || !is_quiet {
            Step::Wait
        } else if self.agreed == own || self.at_nacos == own {
            Step::EditInMuster(copy.clone())
        } else {
            // An edit from an earlier life of the address hides the registration.
            Step::EditAtNacos
        }
    }

    /// Records that Nacos has an edit with the values of `instance`.
    pub(crate) fn edited(&mut self, instance: &Instance) {
        self.at_nacos = Some(Values::of(instance));
    }
}

/// Returns the edit for Nacos, which adds its metadata to that of the registration. The rest would outlast a new release.
pub(crate) fn edit_of(original: &Instance) -> Instance {
    let registered = original
        .edited
        .as_ref()
        .map_or(&original.metadata, |mark| &mark.registered.metadata);
    let added = original
        .metadata
        .iter()
        .filter(|(key, value)| registered.get(key) != Some(*value));
    Instance {
        metadata: added.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
        ..original.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{Editor, InstanceEdit, Kind};
    use muster_naming::testing::instance;

    fn enabled() -> Instance {
        instance("10.0.0.1:80", Kind::Ephemeral)
    }

    fn disabled() -> Instance {
        let by = Editor {
            name: "ann".into(),
            at_ms: 1,
        };
        let edit = InstanceEdit {
            enabled: Some(false),
            by: Some(by),
            ..InstanceEdit::default()
        };
        edit.apply(&enabled())
    }

    fn agreeing() -> Edits {
        let mut edits = Edits::default();
        assert_eq!(edits.step(&enabled(), &[enabled()], true), Step::Wait);
        edits
    }

    #[test]
    fn an_edit_of_the_copy_is_taken_once_and_not_sent_back() {
        let mut edits = agreeing();
        assert_eq!(edits.step(&enabled(), &[disabled()], false), Step::Wait);
        assert_eq!(
            edits.step(&enabled(), &[disabled()], true),
            Step::EditInMuster(disabled())
        );
        edits.edited(&disabled());
        assert_eq!(edits.step(&disabled(), &[disabled()], true), Step::Wait);
    }

    #[test]
    fn an_edit_in_muster_and_its_reset_are_repeated_at_nacos_without_a_delay() {
        let mut edits = agreeing();
        assert_eq!(edits.step(&disabled(), &[disabled()], false), Step::EditAtNacos);
        edits.edited(&disabled());
        assert_eq!(edits.step(&enabled(), &[disabled()], false), Step::EditAtNacos);
    }

    #[test]
    fn an_old_edit_at_nacos_does_not_disable_a_new_instance() {
        assert_eq!(
            Edits::default().step(&enabled(), &[disabled()], true),
            Step::EditAtNacos
        );
    }

    #[test]
    fn the_old_copy_of_a_dead_connection_is_no_edit() {
        assert_eq!(agreeing().step(&enabled(), &[disabled(), enabled()], true), Step::Wait);
    }
}
