//! Finds what speaks against the changes of an operator, and refuses them unless the options accept it. Nacos's clients are not asked.

use crate::content::caution::content_cautions;
use crate::content::change::Change;
use crate::content::cipher_text;
use crate::content::entry::effective_format;
use crate::protection::write_facts::result_of;
use crate::reading::history::versions;
use crate::writing::commit::author_of;
use crate::writing::decisions::is_rollback;
use crate::writing::others_rule::Writer;
use crate::writing::slips::{forgotten_share, with_group_as_namespace, wrong_file};
use crate::{Caution, Entry, Error, Rule, Store, WriteMode};
use muster_access::Context;
use muster_model::{AuditAction, ConfigKey};
use std::collections::BTreeSet;

fn cautions_of_content(key: &ConfigKey, old: Option<&Entry>, new: &Entry) -> Vec<Caution> {
    match old {
        Some(old) if (&old.md5, &old.format) == (&new.md5, &new.format) => Vec::new(),
        _ => content_cautions(key, Some(&new.format), old.map_or("", |old| &old.content), &new.content),
    }
}

impl Store {
    /// Returns the cautions of `changes`, in which those of one configuration follow each other.
    pub(crate) fn cautions_of(&self, context: &Context, changes: &[Change<'_>]) -> Vec<(Option<ConfigKey>, Caution)> {
        let mut all = Vec::new();
        if self.options().is_none() {
            return all;
        }
        for of_key in changes.chunk_by(|one, other| one.key == other.key) {
            for change in of_key.iter().filter(|change| change.stored.put.is_some()) {
                let cautions = self.cautions_of_publication(context, change, of_key);
                all.extend(cautions.into_iter().map(|it| (Some(change.key.clone()), it)));
            }
        }
        all.extend(self.caution_of_deletions(changes).map(|it| (None, it)));
        all
    }

    /// `of_key` are all changes of the same configuration in the write.
    fn cautions_of_publication(&self, context: &Context, change: &Change<'_>, of_key: &[Change<'_>]) -> Vec<Caution> {
        let (current, gray) = (self.read_current(change.key), change.gray());
        let replaced = current.version(gray.as_ref().map(|gray| &*gray.name));
        // The clients of a new gray version have the main content so far.
        let old = replaced.or(current.version(None));
        let result = result_of(&self.persistent().table(), change);
        let Some(new) = result.as_ref().or(replaced) else {
            return Vec::new();
        };
        let mut cautions = Vec::new();
        // Clients have had the content of a rollback, and an incident cannot wait for an option.
        if !is_rollback(new) {
            cautions.extend(cautions_of_content(change.key, old, new));
            let history = versions(&self.persistent().table(), &change.stored.name);
            let writer = Writer {
                login: &author_of(&context.caller.principal, None),
                history: &history,
                format: effective_format(change.key.id.as_str(), Some(&new.format)),
                seen: change.seen,
            };
            cautions.extend(writer.undone_decision(new));
        }
        if old.is_some_and(|old| cipher_text::is_dropped(change.key, old, new.content.as_bytes(), &new.data_key)) {
            cautions.push(Caution::DropsEncryption);
        }
        let hiding = self.staying_before(change, of_key).into_iter();
        let mut hiding = hiding.filter(|it| it.md5 != new.md5).filter_map(|it| it.gray);
        if change.audited_as != AuditAction::ChangeGrayRule
            && let Some(gray) = hiding.find(|gray| gray.rule == Rule::Share(100))
        {
            cautions.push(Caution::ReachesNobody { gray: gray.name });
        }
        cautions.extend(self.slip_of(context, (change, of_key), old, new));
        cautions
    }

    /// Who has started from the main content, as in an editor, makes no such slips. In a folder, names and shares are not typed.
    fn slip_of(
        &self,
        context: &Context,
        (change, of_key): (&Change<'_>, &[Change<'_>]),
        old: Option<&Entry>,
        new: &Entry,
    ) -> Option<Caution> {
        let key = change.key;
        match (change.audited_as, old) {
            (AuditAction::ImportConfiguration, old) => wrong_file(key, old?, new),
            (AuditAction::PublishConfiguration | AuditAction::PublishGrayConfiguration, None) => {
                let exists = |it: &ConfigKey| self.read_current(it).version(None).is_some() && self.shows(context, it);
                let name = with_group_as_namespace(key).filter(exists)?.to_string();
                Some(Caution::SimilarName { name })
            }
            (AuditAction::PublishGrayConfiguration, Some(old)) => wrong_file(key, old, new),
            (AuditAction::PublishConfiguration, Some(old)) if change.seen == 0 => {
                let mut running = self.staying_before(change, of_key).into_iter();
                let history = || versions(&self.persistent().table(), &change.stored.name);
                let login = author_of(&context.caller.principal, None);
                let skipped = running.find_map(|gray| forgotten_share(key, &history(), [old, &gray, new], &login));
                // The reviewer of a proposal approves the content for all clients.
                wrong_file(key, old, new).or(skipped.filter(|_| self.mode() != WriteMode::Propose))
            }
            _ => None,
        }
    }

    /// Returns the gray versions that are tried before the version of `change`, and that the changes `of_key` leave as they are.
    pub(crate) fn staying_before(&self, change: &Change<'_>, of_key: &[Change<'_>]) -> Vec<Entry> {
        let mut first = self.read_current(change.key).overriding(change.gray().as_ref());
        let changed = || of_key.iter().filter_map(|it| it.stored.gray.as_ref());
        first.retain(|entry| !changed().any(|gray| entry.is_gray(&gray.name)));
        first
    }

    /// A deletion must leave room for those just before it, or a loop of deletions would push its first ones out of the history.
    fn caution_of_deletions(&self, changes: &[Change<'_>]) -> Option<Caution> {
        let is_deletion = |change: &&Change<'_>| change.audited_as == AuditAction::RemoveConfiguration;
        let (table, deletions) = (self.persistent().table(), changes.iter().filter(is_deletion));
        let names = deletions.clone().map(|change| &*change.stored.name);
        let bytes: u64 = names.map(|name| table.history_bytes_if_deleted(name)).sum();
        if bytes == 0 || table.history_bytes() + bytes <= self.limits().history_bytes_max as u64 {
            return None;
        }
        let namespaces: BTreeSet<_> = deletions.map(|change| change.key.namespace.as_str()).collect();
        let earlier: u64 = namespaces.iter().map(|it| self.recently_deleted_bytes(it)).sum();
        self.history_caution(namespaces, bytes + earlier)
    }

    /// Refuses the first caution that the options do not accept. A handle without options writes as Nacos does.
    ///
    /// # Errors
    /// [`Error::Invalid`] names the option.
    pub fn check_consents(&self, cautions: &[(Option<ConfigKey>, Caution)]) -> Result<(), Error> {
        match cautions.iter().find(|(_, caution)| !self.accepts(caution)) {
            Some((key, caution)) => Err(Error::Invalid(caution.refusal(key.as_ref()))),
            None => Ok(()),
        }
    }

    /// Whether this handle writes in spite of `caution`.
    pub fn accepts(&self, caution: &Caution) -> bool {
        let needed = self.options().zip(caution.consent());
        needed.is_none_or(|(options, consent)| options.consents.contains(&consent))
    }
}
