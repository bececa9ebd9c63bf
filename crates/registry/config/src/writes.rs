//! Publishes and removes configurations and their gray versions. Every write passes [`Store::write`], which checks the protections
//! and the limits, and records it in the audit.

use crate::entry::put_of;
use crate::protections::check_administrator;
use crate::review::Clearance;
use crate::store::resource;
use crate::{Cause, Entry, Error, Gray, Rule, Store, WriteMode, cipher_text, gray, rules};
use muster_access::Context;
use muster_model::{AuditAction, ConfigDraft, ConfigKey, ErrorKind, Principal};
use muster_persistent::{
    ConfigBase, ConfigChange, ConfigExpect, ConfigWrite, GRAYS_MAX, GrayRecord, KeyValues, Rejection, WriteError,
};
use prost::Message;

/// Most changes in one command, and their largest size unless there is only one. Other writes wait while it is applied.
pub(crate) const BATCH_CHANGES_MAX: usize = 500;
pub(crate) const BATCH_BYTES_MAX: usize = 1 << 20;
/// How often a write is checked against the protections, if other writes keep overtaking it.
pub(crate) const ATTEMPTS_MAX: usize = 16;
/// The length of Nacos's column.
const AUTHOR_CHARS_MAX: usize = 128;

/// The state that a write may replace.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Expect {
    Any,
    Absent,
    /// A content with this MD5, or none at all, as in Nacos.
    Md5(String),
    /// The version with this [`Entry::revision`]. So nobody has changed content or details since it was read.
    Revision(u64),
}

impl Expect {
    /// Expects the version that the caller has read, or that there is still none.
    pub fn unchanged(read: Option<&Entry>) -> Self {
        read.map_or(Self::Absent, |entry| Self::Revision(entry.revision))
    }
}

/// The result of a publication.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Publication {
    /// False if content and details were stored already.
    pub changed: bool,
    pub md5: String,
    /// Whether a promotion has combined the gray version with changes of the main content.
    pub is_merged: bool,
    /// The gray versions whose clients do not get it. Empty if the caller may not read them.
    pub overridden_by: Vec<Gray>,
}

/// What a change is meant as, where its content does not show that.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Intent {
    Edit,
    /// It undoes the write that has made the version `newest`.
    Undo {
        newest: u64,
    },
    /// A promotion that neither merges nor is forced.
    PlainPromotion,
}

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

/// A change of one version, with its name in the audit.
pub(crate) struct Change<'k> {
    audited_as: AuditAction,
    pub(crate) key: &'k ConfigKey,
    pub(crate) stored: ConfigChange,
    pub(crate) intent: Intent,
}

impl<'k> Change<'k> {
    /// Publishes `draft` as the main content. Without one, it removes the configuration.
    pub(crate) fn new(
        audited_as: AuditAction,
        key: &'k ConfigKey,
        draft: Option<&ConfigDraft>,
        expect: Expect,
    ) -> Self {
        let stored = ConfigChange {
            name: key.to_string(),
            gray: None,
            put: draft.map(put_of),
            annotation: None,
            expect: match expect {
                Expect::Any => None,
                Expect::Absent => Some(ConfigExpect::Absent(true)),
                Expect::Md5(md5) => Some(ConfigExpect::Md5(md5)),
                Expect::Revision(revision) => Some(ConfigExpect::Revision(revision)),
            },
        };
        Self {
            audited_as,
            key,
            stored,
            intent: Intent::Edit,
        }
    }

    /// A change of a proposal that is being approved.
    pub(crate) fn proposed(key: &'k ConfigKey, stored: ConfigChange) -> Self {
        let audited_as = match (&stored.put, &stored.gray) {
            (Some(_), None) => AuditAction::PublishConfiguration,
            (Some(_), Some(_)) => AuditAction::PublishGrayConfiguration,
            (None, None) => AuditAction::RemoveConfiguration,
            (None, Some(_)) => AuditAction::EndGrayConfiguration,
        };
        Self {
            audited_as,
            key,
            stored,
            intent: Intent::Edit,
        }
    }

    pub(crate) fn meant_as(self, intent: Intent) -> Self {
        Self { intent, ..self }
    }

    pub(crate) fn of_gray(mut self, gray: GrayRecord) -> Self {
        self.stored.gray = Some(gray);
        // Only a write with an annotation records the base of a gray version.
        self.stored.annotation.get_or_insert_default();
        self
    }

    /// Names the main content that a gray version began with, for its promotion.
    pub(crate) fn with_base(mut self, base: Option<ConfigBase>) -> Self {
        self.stored.annotation.get_or_insert_default().base = base;
        self
    }

    pub(crate) fn caused_by(mut self, cause: Cause) -> Self {
        let annotation = self.stored.annotation.get_or_insert_default();
        match cause {
            Cause::Published => {}
            Cause::Promoted(name) => annotation.promoted = name,
            Cause::RolledBack(number) => annotation.rolled_back_to = number,
        }
        self
    }

    fn gray(&self) -> Option<Gray> {
        self.stored.gray.clone().map(Gray::from)
    }

    /// The size of the record that it stores, with its key. `None` if it stores none.
    fn bytes(&self, table: &KeyValues) -> Option<usize> {
        Some(self.stored.key().len() + table.changed_record(&self.stored)?.encoded_len())
    }
}

impl Store {
    /// Creates or replaces the main content of a configuration.
    pub async fn publish(
        &self,
        context: &Context,
        key: &ConfigKey,
        draft: &ConfigDraft,
        expect: Expect,
    ) -> Result<Publication, Error> {
        self.check_draft(context, key, draft)?;
        let change = Change::new(AuditAction::PublishConfiguration, key, Some(draft), expect);
        self.write_published(context, draft, None, change).await
    }

    /// Removes a configuration with its gray versions. It need not exist.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn remove(&self, context: &Context, key: &ConfigKey) -> Result<(), Error> {
        self.remove_if(context, key, Expect::Any).await.map(drop)
    }

    /// As [`Store::remove`], if the main content is as expected. Returns whether there was anything to remove.
    ///
    /// # Errors
    /// Also [`Error::Changed`].
    pub async fn remove_if(&self, context: &Context, key: &ConfigKey, expect: Expect) -> Result<bool, Error> {
        self.check_write(context, key)?;
        let change = Change::new(AuditAction::RemoveConfiguration, key, None, expect);
        self.write(context, None, vec![change]).await
    }

    /// Removes several configurations. Removes none if the caller may not remove all.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn remove_all(&self, context: &Context, keys: &[ConfigKey]) -> Result<(), Error> {
        keys.iter().try_for_each(|key| self.check_write(context, key))?;
        let remove = |key| Change::new(AuditAction::RemoveConfiguration, key, None, Expect::Any);
        self.write_batches(context, None, keys.iter().map(remove).collect())
            .await
    }

    /// Creates or replaces a gray version. `expect` is about that version. A new one has the details of the main content that
    /// `draft` does not set.
    pub async fn publish_gray(
        &self,
        context: &Context,
        key: &ConfigKey,
        gray: &Gray,
        draft: &ConfigDraft,
        expect: Expect,
    ) -> Result<Publication, Error> {
        self.check_draft(context, key, draft)?;
        let held = self.read_current(key).grays();
        if held.len() >= GRAYS_MAX && !held.iter().any(|entry| entry.is_gray(&gray.name)) {
            return Err(Error::TooManyGrays { max: GRAYS_MAX });
        }
        let change =
            Change::new(AuditAction::PublishGrayConfiguration, key, Some(draft), expect).of_gray(gray.record()?);
        self.write_published(context, draft, None, change).await
    }

    /// Replaces the rule of a gray version, for example to enlarge the share of a rollout.
    ///
    /// # Errors
    /// [`Error`], including [`Error::NotFound`].
    pub async fn set_rule(&self, context: &Context, key: &ConfigKey, name: &str, rule: Rule) -> Result<(), Error> {
        let entry = self.gray_to_change(context, key, name).await?;
        self.set_rule_of(context, key, &entry, rule).await
    }

    /// As [`Store::set_rule`], if the gray version is still `entry`.
    ///
    /// # Errors
    /// Also [`Error::Changed`].
    pub async fn set_rule_of(
        &self,
        context: &Context,
        key: &ConfigKey,
        entry: &Entry,
        rule: Rule,
    ) -> Result<(), Error> {
        let gray = self.gray_of(context, key, entry)?.clone();
        let (draft, expect) = (entry.draft(), Expect::Revision(entry.revision));
        let change = Change::new(AuditAction::ChangeGrayRule, key, Some(&draft), expect)
            .of_gray(Gray { rule, ..gray }.record()?);
        self.write(context, None, vec![change]).await.map(drop)
    }

    /// As [`Store::end_gray`], if the gray version is still `entry`.
    ///
    /// # Errors
    /// Also [`Error::Changed`].
    pub async fn end_gray_if(&self, context: &Context, key: &ConfigKey, entry: &Entry) -> Result<(), Error> {
        self.write(context, None, vec![self.end_of(context, key, entry)?])
            .await
            .map(drop)
    }

    pub(crate) fn end_of<'k>(&self, context: &Context, key: &'k ConfigKey, entry: &Entry) -> Result<Change<'k>, Error> {
        let gray = gray::named(&self.gray_of(context, key, entry)?.name)?;
        Ok(Change::new(
            AuditAction::EndGrayConfiguration,
            key,
            None,
            Expect::Revision(entry.revision),
        )
        .of_gray(gray))
    }

    fn gray_of<'e>(&self, context: &Context, key: &ConfigKey, entry: &'e Entry) -> Result<&'e Gray, Error> {
        self.check_write(context, key)?;
        entry.gray.as_ref().ok_or_else(|| no_gray(key))
    }

    /// Ends a gray version, so that its clients get the main content again. Returns whether it has existed.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Invalid`], [`Error::Consensus`].
    pub async fn end_gray(&self, context: &Context, key: &ConfigKey, name: &str) -> Result<bool, Error> {
        self.check_write(context, key)?;
        let end = Change::new(AuditAction::EndGrayConfiguration, key, None, Expect::Any).of_gray(gray::named(name)?);
        self.write(context, None, vec![end]).await
    }

    pub(crate) async fn gray_to_change(&self, context: &Context, key: &ConfigKey, name: &str) -> Result<Entry, Error> {
        self.check_write(context, key)?;
        self.persistent().read_barrier(context.deadline).await?;
        let mut grays = self.read_current(key).grays().into_iter();
        grays.find(|entry| entry.is_gray(name)).ok_or_else(|| no_gray(key))
    }

    /// Checks the permission to write, for a caller that has to read before it writes.
    ///
    /// # Errors
    /// [`Error::Denied`], and [`Error::Invalid`] if its home is another site.
    pub fn check_write(&self, context: &Context, key: &ConfigKey) -> Result<(), Error> {
        match self.mode() {
            WriteMode::Publish => self.rights().check_write(context, resource(key))?,
            WriteMode::Propose => self.check_read(context, resource(key))?,
            WriteMode::Emergency => check_administrator(context)?,
        }
        self.check_home([key])
    }

    /// Checks the permission, the key and the limits of one draft.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Invalid`].
    pub fn check_draft(&self, context: &Context, key: &ConfigKey, draft: &ConfigDraft) -> Result<(), Error> {
        self.check_write(context, key)?;
        rules::check_key(key)?;
        rules::check(draft, self.limits().content_bytes_max)
    }

    /// Checks that the store has room for the changes. Returns whether any of them stores a new record.
    pub(crate) fn check_room(&self, changes: &[Change<'_>]) -> Result<bool, Error> {
        let table = self.persistent().table();
        let sized = |change: &Change<'_>| Some((change.stored.key(), change.bytes(&table)?));
        let sizes: Vec<_> = changes.iter().filter_map(sized).collect();
        self.usage().lock().check(&sizes, self.limits())?;
        Ok(!sizes.is_empty())
    }

    /// Writes `change`, which publishes `draft`, together with the `end` of a gray version.
    pub(crate) async fn write_published<'k>(
        &self,
        context: &Context,
        draft: &ConfigDraft,
        end: Option<Change<'k>>,
        change: Change<'k>,
    ) -> Result<Publication, Error> {
        let (key, gray) = (change.key, change.gray());
        let md5 = change
            .stored
            .put
            .as_ref()
            .map(|put| put.md5.clone())
            .unwrap_or_default();
        let changes = end.into_iter().chain([change]).collect();
        let changed = self.write(context, draft.author.as_deref(), changes).await?;
        // Applications publish often, and do not ask.
        let overridden_by = self.options().map(|_| self.overriding(context, key, gray.as_ref()));
        Ok(Publication {
            changed,
            md5,
            is_merged: false,
            overridden_by: overridden_by.unwrap_or_default(),
        })
    }

    /// Writes changes in as many commands as they need. After an error, some of them may be written.
    pub(crate) async fn write_batches(
        &self,
        context: &Context,
        author: Option<&str>,
        changes: Vec<Change<'_>>,
    ) -> Result<(), Error> {
        // A protected configuration in the last batch must stop the first one.
        self.clear(context, &changes).await?;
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

    /// Refuses to replace a cipher text by plain text, if the options do not allow it.
    pub(crate) fn check_cipher_text(&self, change: &Change<'_>) -> Result<(), Error> {
        match self.options().is_some_and(|options| !options.allows_plain_text) && self.drops_encryption(change) {
            true => Err(Error::Invalid(ErrorKind::ConfigEncrypted.with(format!(
                "{} is encrypted, and this would replace it by plain text; --plain-text or plainText=true allows that",
                change.key
            )))),
            false => Ok(()),
        }
    }

    pub(crate) fn drops_encryption(&self, change: &Change<'_>) -> bool {
        let (current, gray) = (self.read_current(change.key), change.stored.gray.as_ref());
        // The clients of a new gray version have the main content so far.
        let old = current.version(gray.map(|gray| &*gray.name)).or(current.version(None));
        let new = self.persistent().table().changed_record(&change.stored);
        old.zip(new)
            .is_some_and(|(old, new)| cipher_text::is_dropped(change.key, old, &new.content, &new.data_key))
    }

    /// Whether publishing `draft` as the main content or as `gray` replaces a cipher text by plain text.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Invalid`].
    pub fn replaces_cipher_text(
        &self,
        context: &Context,
        key: &ConfigKey,
        gray: Option<&Gray>,
        draft: &ConfigDraft,
    ) -> Result<bool, Error> {
        self.check_read(context, resource(key))?;
        let mut change = Change::new(AuditAction::PublishConfiguration, key, Some(draft), Expect::Any);
        change.stored.gray = gray.map(Gray::record).transpose()?;
        Ok(self.drops_encryption(&change))
    }

    /// Returns the gray versions that are tried before `gray` or the main content, if the caller may read them.
    pub(crate) fn overriding(&self, context: &Context, key: &ConfigKey, gray: Option<&Gray>) -> Vec<Gray> {
        let first = self.read_current(key).overriding(gray).into_iter();
        first
            .filter(|_| self.shows(context, key))
            .filter_map(|entry| entry.gray)
            .collect()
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
            let clearance = self.clear(context, &changes).await?;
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
            Err(WriteError::Rejected(Rejection::GuardFailed)) => return Ok(Attempt::Overtaken),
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

pub(crate) fn no_gray(key: &ConfigKey) -> Error {
    Error::NotFound(format!("configuration {key} has no gray version of this name"))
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
