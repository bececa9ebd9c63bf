//! Plans an import or a clone. Everything is checked before anything is written.

use crate::content::change::Change;
use crate::reading::history::versions;
use crate::writing::commit::author_of;
use crate::writing::folder_rule::Importer;
use crate::{Caution, Effect, Error, Expect, FolderFile, Outdated, Plan, Store};
use muster_access::Context;
use muster_model::{AuditAction, ConfigDraft, ConfigKey, HasKind, NamespaceId};
use muster_persistent::{ConfigExpect, KeyValues};
use std::collections::{BTreeSet, HashMap};

/// What happens to a configuration that exists with another content or other details.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Policy {
    /// Nothing at all is written.
    Abort,
    Skip,
    Overwrite,
}

/// Many publications.
#[derive(Clone, Copy)]
pub struct Import<'a> {
    pub items: &'a [(ConfigKey, ConfigDraft)],
    pub policy: Policy,
    /// For each item, the revision from which its content was made, if any. To replace another one is a conflict.
    pub revisions: &'a [Option<u64>],
    /// For each item, if they are the files of a folder that may not replace the changes of others.
    pub files: &'a [FolderFile],
    /// The namespace that the user has named, if the source has others too.
    pub only_namespace: Option<&'a NamespaceId>,
    /// The number of configurations in the source that could not be read.
    pub unreadable: usize,
}

impl<'a> Import<'a> {
    pub fn of(items: &'a [(ConfigKey, ConfigDraft)], policy: Policy) -> Self {
        Self {
            items,
            policy,
            revisions: &[],
            files: &[],
            only_namespace: None,
            unreadable: 0,
        }
    }
}

impl Store {
    /// Returns one step for each item, and the changes that carry the steps out.
    pub(crate) fn plan_import<'i>(
        &self,
        context: &Context,
        import: Import<'i>,
    ) -> Result<(Plan, Vec<Change<'i>>), Error> {
        let table = self.persistent().table();
        let protections = self.protections_in(&table);
        let last_index: HashMap<_, _> = import.items.iter().enumerate().map(|(at, it)| (&it.0, at)).collect();
        let login = author_of(&context.caller.principal, None);
        let importer = Importer {
            folder: self.options().map_or_default(|it| &*it.folder),
            committed: self.options().map_or(0, |it| it.committed),
            last: self.last_import(context, &table, import),
            login: &login,
        };
        let (mut plan, mut changes) = (Plan::default(), Vec::new());
        for (index, (key, draft)) in import.items.iter().enumerate() {
            let mut change = Change::new(AuditAction::ImportConfiguration, key, Some(draft), Expect::Any);
            let mut step = self.step_of(context, &table, key, std::slice::from_ref(&change));
            step.effect = match last_index[key] == index {
                true => self.effect_of_item(context, &table, (import, &importer), index, &change),
                false => Effect::Skip,
            };
            let made_from = import.revisions.get(index).copied().flatten();
            if step.effect.writes() && made_from.is_some_and(|revision| revision != step.revision) {
                step.effect = Effect::Conflict;
            }
            // In the plan, so that a dry run names each protected configuration before the first request of an import writes.
            if step.effect.writes()
                && let Err(error) = self.check_protections(context, &table, &protections, &change)
            {
                step.effect = Effect::Invalid(error.to_message());
            }
            if !step.effect.writes() && step.effect != Effect::Unchanged {
                step.overridden_by.clear();
            }
            // An unchanged item stores nothing itself, but the ends of the gray versions go with it.
            let has_grays = || !table.gray_configs(&change.stored.name).is_empty();
            if step.effect.writes() || step.effect == Effect::Unchanged && self.ends_grays() && has_grays() {
                change.seen = import.files.get(index).map_or(0, |it| importer.seen(*it));
                change.stored.expect = self.condition_of(import.policy, step.revision);
                let (path, is_outside) = (
                    change.stored.key(),
                    import.only_namespace.is_some_and(|it| *it != key.namespace),
                );
                plan.history_bytes += table.get(&path).map_or(0, |held| held.history_bytes_if_replaced(&path));
                if is_outside && step.effect != Effect::Create {
                    plan.cautions.push((Some(key.clone()), Caution::OtherNamespace));
                }
                changes.extend(self.with_options_applied(context, vec![change])?);
            }
            plan.steps.push(step);
        }
        plan.cautions
            .extend(self.cautions_of_whole(import, &plan).map(|it| (None, it)));
        Ok((plan, changes))
    }

    /// Writes the changes of an import, and records it. Returns whether a configuration has changed.
    pub(crate) async fn write_import(
        &self,
        context: &Context,
        import: Import<'_>,
        changes: Vec<Change<'_>>,
    ) -> Result<bool, Error> {
        let author = import.items.first().and_then(|(_, draft)| draft.author.as_deref());
        let is_written = self.write_batches(context, author, changes).await?;
        self.record_import(context, import).await?;
        Ok(is_written)
    }

    fn cautions_of_whole(&self, import: Import<'_>, plan: &Plan) -> impl Iterator<Item = Caution> + use<> {
        let updates = plan.steps.iter().filter(|step| step.effect == Effect::Update);
        let namespaces: BTreeSet<_> = updates.map(|step| step.key.namespace.as_str()).collect();
        let used = self.options().map_or(0, |options| options.history_bytes_used);
        let history = self.history_caution(namespaces, plan.history_bytes.saturating_add(used));
        let count = import.unreadable;
        history
            .into_iter()
            .chain((count > 0).then_some(Caution::Unreadable { count }))
    }

    /// What the change of a configuration with this revision expects.
    fn condition_of(&self, policy: Policy, revision: u64) -> Option<ConfigExpect> {
        match (policy, revision) {
            // Nacos replaces whatever there is.
            (Policy::Overwrite, _) if self.options().is_none() => None,
            (_, 0) => Some(ConfigExpect::Absent(true)),
            (_, revision) => Some(ConfigExpect::Revision(revision)),
        }
    }

    fn effect_of_item(
        &self,
        context: &Context,
        table: &KeyValues,
        (import, importer): (Import<'_>, &Importer<'_>),
        index: usize,
        change: &Change<'_>,
    ) -> Effect {
        let (key, draft) = &import.items[index];
        if let Err(error) = self.check_draft(context, key, draft) {
            return Effect::Invalid(error.to_message());
        }
        let Some(new) = table.changed_record(&change.stored) else {
            return Effect::Unchanged;
        };
        let (stored, file) = (table.config(&change.stored.name), import.files.get(index));
        match (import.policy, file, stored) {
            (_, Some(_), Some(_)) if has_only_other_line_endings(table, key, draft) => Effect::Unchanged,
            (Policy::Overwrite, Some(file), _) => {
                let mut history = versions(table, &change.stored.name);
                history.retain(|it| it.gray_name().is_none());
                importer.effect(*file, &new.md5, &history)
            }
            // Somebody has deleted it after the export.
            (Policy::Abort, Some(file), None) if file.exported.is_some() => Effect::Outdated(Outdated::Deleted),
            (_, _, None) => Effect::Create,
            (Policy::Overwrite, None, Some(_)) => Effect::Update,
            (Policy::Abort, _, Some(_)) => Effect::Conflict,
            (Policy::Skip, _, Some(_)) => Effect::Skip,
        }
    }
}

/// Git on Windows converts the line endings of a checkout, which is no edit.
fn has_only_other_line_endings(table: &KeyValues, key: &ConfigKey, draft: &ConfigDraft) -> bool {
    let converted = ConfigDraft {
        content: draft.content.replace("\r\n", "\n"),
        ..draft.clone()
    };
    let change = Change::new(AuditAction::ImportConfiguration, key, Some(&converted), Expect::Any);
    table.changed_record(&change.stored).is_none()
}
