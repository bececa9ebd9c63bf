//! Takes changes to Raft. Every write passes [`Store::write`], which checks the protections and the limits, and records it in the audit.

use crate::content::change::Change;
use crate::protection::write_facts::differs_only_by_defaults;
use crate::review::Clearance;
use crate::store::resource;
use crate::{ApprovalError, Error, Store, WriteMode};
use muster_access::Context;
use muster_model::{AuditAction, ConfigKey, Principal};
use muster_persistent::{ConfigChange, ConfigWrite, Rejection, WriteError};
use prost::Message;

/// Most changes in one command, and their largest size unless there is only one. Other writes wait while it is applied.
pub(crate) const BATCH_CHANGES_MAX: usize = 500;
pub(crate) const BATCH_BYTES_MAX: usize = 1 << 20;
/// How often a write is checked against the protections, if other writes keep overtaking it.
pub(crate) const ATTEMPTS_MAX: usize = 16;
/// The length of Nacos's column.
const AUTHOR_CHARS_MAX: usize = 128;

/// Whom the history names for a write.
pub(crate) struct Signature {
    pub(crate) author: String,
    pub(crate) source: String,
}

/// What has become of one command.
pub(crate) enum Attempt {
    Written {
        changed: bool,
    },
    /// Nothing is written, because the state in which it was allowed has changed.
    Overtaken,
}

impl Store {
    /// Checks that the store has room for the changes. Returns whether any of them stores a new record.
    pub(crate) fn check_room(&self, changes: &[Change<'_>]) -> Result<bool, Error> {
        let table = self.persistent().table();
        let sized = |change: &Change<'_>| Some((change.stored.key(), change.bytes(&table)?));
        let sizes: Vec<_> = changes.iter().filter_map(sized).collect();
        self.usage().lock().check(&sizes, self.limits())?;
        Ok(!sizes.is_empty())
    }

    /// Writes changes in as many commands as they need. After an error, some of them may be written.
    pub(crate) async fn write_batches(
        &self,
        context: &Context,
        author: Option<&str>,
        changes: Vec<Change<'_>>,
    ) -> Result<(), Error> {
        let all_bytes: usize = changes.iter().map(|change| change.stored.encoded_len()).sum();
        if changes.len() > BATCH_CHANGES_MAX || all_bytes > BATCH_BYTES_MAX {
            // A protected configuration in the last batch must stop the first one.
            self.clear(context, &changes).await?;
        }
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for change in changes {
            let size = change.stored.encoded_len();
            if batch.len() == BATCH_CHANGES_MAX || (bytes + size > BATCH_BYTES_MAX && !batch.is_empty()) {
                self.write(context, author, std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
            bytes += size;
            batch.push(change);
        }
        if !batch.is_empty() {
            self.write(context, author, batch).await?;
        }
        Ok(())
    }

    /// Returns the changes with their note, and with the ends of gray versions that the options ask for.
    async fn apply_options<'k>(
        &self,
        context: &Context,
        mut changes: Vec<Change<'k>>,
    ) -> Result<Vec<Change<'k>>, Error> {
        let Some(options) = self.options() else {
            return Ok(changes);
        };
        self.persistent().read_barrier(context.deadline).await?;
        let mut ends = Vec::new();
        for change in changes.iter().filter(|change| change.stored.put.is_some()) {
            self.check_cipher_text(change)?;
            if options.ends_grays {
                for entry in self.read_current(change.key).overriding(change.gray().as_ref()) {
                    ends.push(self.end_of(context, change.key, &entry)?);
                }
            }
        }
        // An end that the caller has asked for keeps its own condition, and the second one then changes nothing.
        changes.splice(..0, ends);
        for change in changes.iter_mut().filter(|_| !options.note.is_empty()) {
            let annotation = change.stored.annotation.get_or_insert_default();
            annotation.note.clone_from(&options.note);
        }
        Ok(changes)
    }

    /// Writes changes in one command, and returns whether anything has changed. The caller has checked the permissions.
    pub(crate) async fn write(
        &self,
        context: &Context,
        author: Option<&str>,
        changes: Vec<Change<'_>>,
    ) -> Result<bool, Error> {
        let changes = self.apply_options(context, changes).await?;
        if self.mode() == WriteMode::Propose {
            self.check_room(&changes)?;
            self.collect(&changes)?;
            return Ok(false);
        }
        for _ in 0..ATTEMPTS_MAX {
            let clearance = match self.clear(context, &changes).await {
                Err(Error::Approval(ApprovalError::Protected { .. })) if self.is_republication(&changes) => {
                    return Ok(false);
                }
                cleared => cleared?,
            };
            let signature = Signature {
                author: author_of(&context.caller.principal, author),
                source: context.source.to_string(),
            };
            if let Attempt::Written { changed } = self.commit(context, signature, &changes, clearance).await? {
                return Ok(changed);
            }
            self.persistent().read_barrier(context.deadline).await?;
        }
        Err(Error::Changed)
    }

    /// Whether an application publishes the stored content again. An operator who names the type `text` means it.
    fn is_republication(&self, changes: &[Change<'_>]) -> bool {
        let table = self.persistent().table();
        self.options().is_none() && changes.iter().all(|change| differs_only_by_defaults(&table, change))
    }

    /// Checks the limits, sends one command to Raft, and records it in the audit.
    pub(crate) async fn commit(
        &self,
        context: &Context,
        signature: Signature,
        changes: &[Change<'_>],
        clearance: Clearance,
    ) -> Result<Attempt, Error> {
        let stores = self.check_room(changes)?;
        let audit = |(name, key): &(AuditAction, &ConfigKey)| self.rights().audit(context, *name, resource(key));
        let audited: Vec<_> = changes.iter().map(|change| (change.audited_as, change.key)).collect();
        let changes: Vec<_> = changes.iter().map(|change| change.stored.clone()).collect();
        let paths: Vec<_> = changes.iter().map(ConfigChange::key).collect();
        // Applications publish the same again when they start. These publications would hide the changes.
        let is_news = {
            let table = self.persistent().table();
            let removes = changes.iter().any(|change| change.put.is_none());
            (stores || removes) && changes.iter().all(|change| table.allows(change))
        };
        let mut records: Vec<_> = audited.iter().filter(|_| is_news).map(audit).collect();
        let write = ConfigWrite {
            changes,
            author: signature.author,
            source: signature.source,
            guard: clearance.guard,
            review: clearance.review.map(|review| review.record()),
            at_ms: self.clock().wall_ms(),
            history_bytes_max: self.limits().history_bytes_max as u64,
        };
        let changed = match self.persistent().configure(write, context.deadline).await {
            Err(WriteError::Rejected(Rejection::GuardFailed)) => {
                for record in records {
                    record.discard();
                }
                return Ok(Attempt::Overtaken);
            }
            written => written?,
        };
        paths.into_iter().for_each(|path| self.measure(&path.into()));
        if changed && !is_news {
            // This member had not applied an earlier write yet.
            records.extend(audited.iter().map(audit));
        }
        records.iter_mut().for_each(|record| record.done());
        Ok(Attempt::Written { changed })
    }
}

/// The name in the history. Only a caller who has not logged in can choose it.
pub(crate) fn author_of(principal: &Principal, claimed: Option<&str>) -> String {
    let name = match principal {
        Principal::Anonymous => claimed.unwrap_or_default().to_owned(),
        Principal::Bearer(bearer) => author_of(&bearer.subject, None),
        other => other.user().map_or_else(|| other.to_string(), str::to_owned),
    };
    name.chars()
        .filter(|c| !c.is_control())
        .take(AUTHOR_CHARS_MAX)
        .collect()
}
