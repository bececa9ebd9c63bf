//! What a change does with each of its configurations.

use crate::content::change::Change;
use crate::{Caution, Entry, Gray, Promotion, Rollback, Store};
use muster_access::Context;
use muster_model::{ConfigKey, ErrorMessage};
use muster_persistent::KeyValues;

/// What a plan does with one configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    Create,
    Update,
    Delete,
    Unchanged,
    /// The policy of an import keeps the configuration, or a later item has the same key.
    Skip,
    /// The file of a folder is older than the configuration. The import goes on without it.
    Outdated(Outdated),
    /// An import may not replace the configuration, and so writes nothing.
    Conflict,
    /// The rule that the change breaks.
    Invalid(ErrorMessage),
}

/// Why the file of a folder is older than its configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Outdated {
    #[error("others have changed it in the cluster")]
    ChangedByOthers,
    #[error("it was deleted after the export; --policy skip creates it again")]
    Deleted,
    #[error("a later commit has been imported; if this one is right, make a new commit")]
    OlderCommit,
    #[error("earlier imports had a commit, and this one has none; see whether `git log` works in the folder")]
    UnknownCommit,
    #[error("it was exported before the last import of the folder had changed it")]
    ExportedEarly,
    #[error("it has had this content before, and without Git an import cannot tell a revert from an old job")]
    EarlierContent,
}

impl Effect {
    pub fn writes(&self) -> bool {
        matches!(self, Self::Create | Self::Update | Self::Delete)
    }
}

/// One configuration in a [`Plan`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    pub key: ConfigKey,
    pub effect: Effect,
    /// That of the main content, or 0 if there is none.
    pub revision: u64,
    /// The number of the newest version, or 0. Each write of the main content or of a gray version makes it grow.
    pub newest: u64,
    /// The main content, if there is one and the caller may read it.
    pub before: Option<Entry>,
    /// The gray versions whose clients do not get the change, unless the options end them. Empty if the caller may not read them.
    pub overridden_by: Vec<Gray>,
}

/// What a change does.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Plan {
    /// In the order of the intent.
    pub steps: Vec<Step>,
    /// Each needs its [consent](Caution::consent). Those without a key are about the whole change.
    pub cautions: Vec<(Option<ConfigKey>, Caution)>,
    /// The room in the history that the replaced versions need.
    pub history_bytes: u64,
    pub rollback: Option<Rollback>,
    pub promotion: Option<Promotion>,
    /// Whether [`Store::apply`] has changed anything.
    pub is_written: bool,
}

impl Plan {
    /// Whether a step keeps the plan from writing anything.
    pub fn is_refused(&self) -> bool {
        let refuses = |step: &Step| matches!(step.effect, Effect::Conflict | Effect::Invalid(_));
        self.steps.iter().any(refuses)
    }

    /// Returns the [`Step::newest`] of all steps, for [`Store::apply`].
    pub fn versions(&self) -> Vec<u64> {
        self.steps.iter().map(|step| step.newest).collect()
    }
}

impl Store {
    /// Returns the step for the `changes` of one configuration, without its effect.
    pub(crate) fn step_of(
        &self,
        context: &Context,
        table: &KeyValues,
        key: &ConfigKey,
        changes: &[Change<'_>],
    ) -> Step {
        let name = key.to_string();
        let stored = table.config(&name);
        // The permission to write does not include the one to read.
        let is_shown = table.has_config(&name) && self.shows(context, key);
        let published = changes.iter().find(|change| change.stored.put.is_some());
        let overriding = published
            .filter(|_| is_shown)
            .map(|it| self.staying_before(it, changes));
        Step {
            key: key.clone(),
            effect: Effect::Unchanged,
            revision: stored.as_ref().map_or(0, |stored| stored.revision),
            newest: table.last_stored_number(&name).unwrap_or(0),
            before: stored.filter(|_| is_shown).map(|stored| Entry::new(&name, stored)),
            overridden_by: overriding.into_iter().flatten().filter_map(|it| it.gray).collect(),
        }
    }
}
