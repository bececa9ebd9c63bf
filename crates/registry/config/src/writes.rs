//! Publishes and removes configurations and their gray versions. Every write passes [`Store::write`], which checks the limits and
//! records it in the audit.

use crate::entry::put_of;
use crate::store::resource;
use crate::{Entry, Error, Gray, Rule, Store, gray, rules};
use muster_access::Context;
use muster_model::{ConfigDraft, ConfigKey, Principal};
use muster_persistent::{ConfigChange, ConfigExpect, ConfigWrite, GRAYS_MAX, GrayRecord, KeyValues};
use prost::Message;

/// Most changes in one command, and their largest size unless there is only one. Other writes wait while it is applied.
const BATCH_CHANGES_MAX: usize = 500;
const BATCH_BYTES_MAX: usize = 1 << 20;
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

/// The result of a publication.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Publication {
    /// False if content and details were stored already.
    pub changed: bool,
    pub md5: String,
}

/// A change of one version, with its name in the audit.
pub(crate) struct Change<'k> {
    audited_as: &'static str,
    pub(crate) key: &'k ConfigKey,
    pub(crate) stored: ConfigChange,
}

impl<'k> Change<'k> {
    /// Publishes `draft` as the main content. Without one, it removes the configuration.
    pub(crate) fn new(
        audited_as: &'static str,
        key: &'k ConfigKey,
        draft: Option<&ConfigDraft>,
        expect: Expect,
    ) -> Self {
        let stored = ConfigChange {
            name: key.to_string(),
            gray: None,
            put: draft.map(put_of),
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
        }
    }

    fn of_gray(mut self, gray: GrayRecord) -> Self {
        self.stored.gray = Some(gray);
        self
    }

    /// The size of the record that it stores, with its key. `None` if it stores none.
    fn bytes(&self, table: &KeyValues) -> Option<usize> {
        Some(self.stored.key().len() + table.changed_record(&self.stored)?.encoded_len())
    }
}

impl Store {
    /// Creates or replaces the main content of a configuration.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn publish(
        &self,
        context: &Context,
        key: &ConfigKey,
        draft: &ConfigDraft,
        expect: Expect,
    ) -> Result<Publication, Error> {
        self.check_draft(context, key, draft)?;
        let change = Change::new("publish configuration", key, Some(draft), expect);
        self.write_published(context, draft, vec![change]).await
    }

    /// Removes a configuration with its gray versions. It need not exist.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn remove(&self, context: &Context, key: &ConfigKey) -> Result<(), Error> {
        self.remove_if(context, key, Expect::Any).await
    }

    /// As [`Store::remove`], if the main content is as expected.
    ///
    /// # Errors
    /// Also [`Error::Changed`].
    pub async fn remove_if(&self, context: &Context, key: &ConfigKey, expect: Expect) -> Result<(), Error> {
        self.check_write(context, key)?;
        let change = Change::new("remove configuration", key, None, expect);
        self.write(context, None, vec![change]).await.map(drop)
    }

    /// Removes several configurations. Removes none if the caller may not remove all.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn remove_all(&self, context: &Context, keys: &[ConfigKey]) -> Result<(), Error> {
        keys.iter().try_for_each(|key| self.check_write(context, key))?;
        let remove = |key| Change::new("remove configuration", key, None, Expect::Any);
        self.write_batches(context, None, keys.iter().map(remove).collect())
            .await
    }

    /// Creates or replaces a gray version. `expect` is about that version. A new one has the details of the main content that
    /// `draft` does not set.
    ///
    /// # Errors
    /// [`Error`].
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
        let change = Change::new("publish gray configuration", key, Some(draft), expect).of_gray(gray.record()?);
        self.write_published(context, draft, vec![change]).await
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
        let change =
            Change::new("change gray rule", key, Some(&draft), expect).of_gray(Gray { rule, ..gray }.record()?);
        self.write(context, None, vec![change]).await.map(drop)
    }

    /// Makes a gray version the main content and ends it, in one write. So no client gets the old content in between.
    ///
    /// # Errors
    /// [`Error`], including [`Error::NotFound`].
    pub async fn promote(&self, context: &Context, key: &ConfigKey, name: &str) -> Result<Publication, Error> {
        let entry = self.gray_to_change(context, key, name).await?;
        self.promote_over(context, key, &entry, Expect::Any).await
    }

    /// As [`Store::promote`], if the gray version is still `entry` and the main content is as expected.
    ///
    /// # Errors
    /// Also [`Error::Changed`].
    pub async fn promote_over(
        &self,
        context: &Context,
        key: &ConfigKey,
        entry: &Entry,
        main: Expect,
    ) -> Result<Publication, Error> {
        let (draft, end) = (entry.draft(), self.end_of(context, key, entry)?);
        let publish = Change::new("promote gray configuration", key, Some(&draft), main);
        self.write_published(context, &draft, vec![end, publish]).await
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

    fn end_of<'k>(&self, context: &Context, key: &'k ConfigKey, entry: &Entry) -> Result<Change<'k>, Error> {
        let gray = gray::named(&self.gray_of(context, key, entry)?.name)?;
        Ok(Change::new("end gray configuration", key, None, Expect::Revision(entry.revision)).of_gray(gray))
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
        let end = Change::new("end gray configuration", key, None, Expect::Any).of_gray(gray::named(name)?);
        self.write(context, None, vec![end]).await
    }

    async fn gray_to_change(&self, context: &Context, key: &ConfigKey, name: &str) -> Result<Entry, Error> {
        self.check_write(context, key)?;
        self.persistent().read_barrier(context.deadline).await?;
        let mut grays = self.read_current(key).grays().into_iter();
        grays.find(|entry| entry.is_gray(name)).ok_or_else(|| no_gray(key))
    }

    /// Checks the permission to write, for a caller that has to read before it writes.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn check_write(&self, context: &Context, key: &ConfigKey) -> Result<(), Error> {
        Ok(self.rights().check_write(context, resource(key))?)
    }

    pub(crate) fn check_draft(&self, context: &Context, key: &ConfigKey, draft: &ConfigDraft) -> Result<(), Error> {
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

    /// Writes changes, of which the last one publishes `draft`.
    pub(crate) async fn write_published(
        &self,
        context: &Context,
        draft: &ConfigDraft,
        changes: Vec<Change<'_>>,
    ) -> Result<Publication, Error> {
        let put = changes.last().and_then(|change| change.stored.put.as_ref());
        let md5 = put.map(|put| put.md5.clone()).unwrap_or_default();
        let changed = self.write(context, draft.author.as_deref(), changes).await?;
        Ok(Publication { changed, md5 })
    }

    /// Writes changes in as many commands as they need. After an error, some of them may be written.
    pub(crate) async fn write_batches(
        &self,
        context: &Context,
        author: Option<&str>,
        changes: Vec<Change<'_>>,
    ) -> Result<(), Error> {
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

    /// Writes changes in one command, and returns whether anything has changed. The caller has checked the permissions.
    async fn write(&self, context: &Context, author: Option<&str>, changes: Vec<Change<'_>>) -> Result<bool, Error> {
        let stores = self.check_room(&changes)?;
        let audit = |(name, key): &(&'static str, &ConfigKey)| self.rights().audit(context, name, resource(key));
        let audited: Vec<_> = changes.iter().map(|change| (change.audited_as, change.key)).collect();
        let changes: Vec<_> = changes.into_iter().map(|change| change.stored).collect();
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
            author: author_of(&context.caller.principal, author),
            source: context.source.to_string(),
            at_ms: self.clock().wall_ms(),
            history_bytes_max: self.limits().history_bytes_max as u64,
        };
        let changed = self.persistent().configure(write, context.deadline).await?;
        paths.into_iter().for_each(|path| self.measure(&path.into()));
        if changed && !is_news {
            // This member had not applied an earlier write yet.
            records.extend(audited.iter().map(audit));
        }
        records.iter_mut().for_each(|record| record.done());
        Ok(changed)
    }
}

fn no_gray(key: &ConfigKey) -> Error {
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
