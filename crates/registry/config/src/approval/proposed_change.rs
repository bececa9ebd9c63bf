//! One change of a proposal, as its reviewer sees it.

use crate::content::caution::{Caution, content_cautions, first_masked_change};
use crate::content::entry::draft_of;
use crate::protection::gray_approval::lasting_review;
use crate::reading::history::versions;
use crate::{Entry, Gray, Review, Version};
use muster_config_files::lines_with_test_addresses;
use muster_model::{ConfigDraft, ConfigKey};
use muster_persistent::{ConfigChange, KeyValues, ProposalBase, VersionMark};

/// The name of the main content in a [`VersionMark`].
pub(super) const MAIN: &str = "";

/// What a proposal does with the main content or one gray version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProposedChange {
    pub key: ConfigKey,
    /// `None` for the main content.
    pub gray: Option<Gray>,
    /// The rule that the gray version had. `None` if it is new.
    pub gray_before: Option<Gray>,
    /// What to compare with: the version that is replaced. For a gray version without a lasting approval, it is the main content.
    pub before: Option<Entry>,
    /// Whether `before` is missing because the history has dropped it. Never true for an open proposal.
    pub is_before_lost: bool,
    /// With all details. `None` ends the gray version, or deletes the configuration with its gray versions.
    pub after: Option<ConfigDraft>,
    pub cautions: Vec<Caution>,
}

/// The versions of a configuration from which a proposal was made.
pub(super) struct Base<'p> {
    table: &'p KeyValues,
    name: &'p str,
    marks: &'p [VersionMark],
    history: Vec<Version>,
}

impl<'p> Base<'p> {
    pub(super) fn read(table: &'p KeyValues, bases: &'p [ProposalBase], name: &'p str) -> Self {
        let base = bases.iter().find(|base| base.name == name);
        Self {
            table,
            name,
            marks: base.map_or(&[], |base| &base.versions),
            history: versions(table, name),
        }
    }

    pub(super) fn mark(&self, name: &str) -> Option<&VersionMark> {
        self.marks.iter().find(|mark| mark.gray == name)
    }

    /// Returns `None` if there was no such version, or if the history has dropped it.
    pub(super) fn entry(&self, name: &str) -> Option<&Entry> {
        let mark = self.mark(name)?;
        let mut entries = self.history.iter().map(|version| &version.entry);
        entries.find(|entry| entry.version == mark.version && entry.md5 == mark.md5)
    }

    /// Whether the proposal was made from this version.
    pub(super) fn has(&self, entry: &Entry) -> bool {
        self.marks
            .iter()
            .any(|mark| mark.version == entry.version && mark.md5 == entry.md5)
    }

    /// The number of the newest version that the configuration has now, or 0.
    pub(super) fn newest(&self) -> u64 {
        self.history.first().map_or(0, |version| version.entry.version)
    }

    fn gray(&self, name: &str) -> Option<&Gray> {
        self.entry(name)?.gray.as_ref()
    }

    fn is_approved(&self, name: &str) -> bool {
        let review = self
            .entry(name)
            .and_then(|gray| lasting_review(self.table, self.name, &self.history, gray, self.entry(MAIN)));
        matches!(review, Some(Review::Approved { .. }))
    }

    fn grays_except(&self, changed: &[&str]) -> Vec<&Gray> {
        let others = self.marks.iter().filter(|mark| !changed.contains(&&*mark.gray));
        others.filter_map(|mark| self.gray(&mark.gray)).collect()
    }

    /// Names the version with which the reviewer compares `change`.
    fn compared_with<'c>(&self, change: &'c ConfigChange) -> &'c str {
        match &change.gray {
            Some(ended) if change.put.is_none() => &ended.name,
            Some(gray) if self.is_approved(&gray.name) => &gray.name,
            // After the approval, any writer may promote a gray version. So even for a new share, the reviewer must see all that nobody
            // has approved in it.
            Some(_) | None => MAIN,
        }
    }
}

impl ProposedChange {
    pub(crate) fn all(table: &KeyValues, bases: &[ProposalBase], changes: &[(&ConfigKey, ConfigChange)]) -> Vec<Self> {
        let mut all = Vec::new();
        for (key, change) in changes {
            let base = Base::read(table, bases, &change.name);
            let of_same_key = changes.iter().filter(|(other, _)| other == key);
            let changed_grays: Vec<_> = of_same_key
                .filter_map(|(_, it)| Some(&*it.gray.as_ref()?.name))
                .collect();
            let mut shown = Self::new(&base, key, change.clone());
            shown.cautions = cautions_of(&shown, &base.grays_except(&changed_grays));
            all.push(shown);
        }
        all
    }

    fn new(base: &Base<'_>, key: &ConfigKey, change: ConfigChange) -> Self {
        let compared = base.compared_with(&change);
        let before = base.entry(compared).cloned();
        let is_before_lost = before.is_none() && base.mark(compared).is_some();

        let gray_before = change.gray.as_ref().and_then(|gray| base.gray(&gray.name)).cloned();
        let gray = match (&gray_before, &change.put) {
            // An end has only the name, and not the rule.
            (Some(ended), None) => Some(ended.clone()),
            _ => change.gray.map(Gray::from),
        };
        Self {
            key: key.clone(),
            gray,
            gray_before,
            before,
            is_before_lost,
            after: change.put.map(draft_of),
            cautions: Vec::new(),
        }
    }
}

/// `staying` are the gray versions that the proposal leaves as they are.
fn cautions_of(change: &ProposedChange, staying: &[&Gray]) -> Vec<Caution> {
    const ADDRESSES_MAX: usize = 10;
    let mut cautions = Vec::new();
    let Some(after) = &change.after else {
        return cautions;
    };

    let before = change.before.as_ref().map_or("", |before| &before.content);
    cautions.extend(content_cautions(
        &change.key,
        after.format.as_deref(),
        before,
        &after.content,
    ));
    let has_mask = cautions.iter().any(|it| matches!(it, Caution::PastedMask { .. }));
    if !has_mask && let Some(line) = first_masked_change(before, &after.content) {
        cautions.push(Caution::MaskedChange { line });
    }
    let addresses = lines_with_test_addresses(before, &after.content).take(ADDRESSES_MAX);
    cautions.extend(addresses.map(|line| Caution::TestAddress { line }));

    for other in staying {
        if change.gray.as_ref().is_none_or(|own| other.order() < own.order()) {
            cautions.push(Caution::OverriddenBy {
                gray: other.name.clone(),
            });
        }
    }
    if let (Some(old), Some(new)) = (&change.gray_before, &change.gray)
        && old.priority != new.priority
    {
        cautions.push(Caution::PriorityChanges {
            from: old.priority,
            to: new.priority,
        });
    }
    if change.gray.is_some() {
        cautions.push(Caution::FreePromotion);
    }
    cautions
}
