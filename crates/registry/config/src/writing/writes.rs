//! Publishes and removes configurations and their gray versions. Each method checks the permission, and hands its changes to `commit`.

use crate::content::change::Change;
use crate::content::{gray, rules};
use crate::store::resource;
use crate::{Entry, Error, Expect, Gray, Privilege, Rule, Store, WriteMode};
use muster_access::Context;
use muster_model::{AuditAction, ConfigDraft, ConfigKey};
use muster_persistent::GRAYS_MAX;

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

impl Store {
    /// Creates or replaces the main content of a configuration.
    pub async fn publish(
        &self,
        context: &Context,
        key: &ConfigKey,
        draft: &ConfigDraft,
        expect: Expect,
    ) -> Result<Publication, Error> {
        let change = self.publication(context, key, None, draft, expect)?;
        self.write_published(context, draft, vec![change]).await
    }

    /// Checks a publication, and returns its change.
    pub(crate) fn publication<'k>(
        &self,
        context: &Context,
        key: &'k ConfigKey,
        gray: Option<&Gray>,
        draft: &ConfigDraft,
        expect: Expect,
    ) -> Result<Change<'k>, Error> {
        self.check_draft(context, key, draft)?;
        let Some(gray) = gray else {
            let seen = if let Expect::Revision(revision) = expect {
                revision
            } else {
                0
            };
            let change = Change::new(AuditAction::PublishConfiguration, key, Some(draft), expect);
            return Ok(Change { seen, ..change });
        };
        let held = self.read_current(key).grays();
        if held.len() >= GRAYS_MAX && !held.iter().any(|entry| entry.is_gray(&gray.name)) {
            return Err(Error::TooManyGrays { max: GRAYS_MAX });
        }
        Ok(Change::new(AuditAction::PublishGrayConfiguration, key, Some(draft), expect).of_gray(gray.record()?))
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

    /// Removes several configurations as Nacos does. Removes none if the caller may not remove all.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn remove_all(&self, context: &Context, keys: &[ConfigKey]) -> Result<(), Error> {
        keys.iter().try_for_each(|key| self.check_write(context, key))?;
        let remove = |key| Change::new(AuditAction::RemoveConfiguration, key, None, Expect::Any);
        let changes = self.with_options_applied(context, keys.iter().map(remove).collect())?;
        self.check_consents(&self.cautions_of(context, &changes))?;
        self.write_batches(context, None, changes).await.map(drop)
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
        let change = self.publication(context, key, Some(gray), draft, expect)?;
        self.write_published(context, draft, vec![change]).await
    }

    /// The priority of a running gray version, for a publisher who names none.
    pub fn priority_of(&self, key: &ConfigKey, name: &str) -> Option<i32> {
        Some(self.read_current(key).version(Some(name))?.gray.as_ref()?.priority)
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
        self.persistent().request_barrier(context.deadline).await?;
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
            WriteMode::Emergency if self.has_protections() => Privilege::OverrideProtections.check(context)?,
            WriteMode::Emergency => Privilege::DeclareNeedlessEmergency.check(context)?,
        }
        self.check_home([key])
    }

    /// Checks the permission, the key and the limits of one draft.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Invalid`].
    pub fn check_draft(&self, context: &Context, key: &ConfigKey, draft: &ConfigDraft) -> Result<(), Error> {
        self.check_write(context, key)?;
        self.check_namespace(key)?;
        self.check_limits(key, draft)
    }

    /// Checks the home, the key and the limits of one draft. The caller decides on its namespace.
    ///
    /// # Errors
    /// [`Error::Invalid`].
    pub fn check_copy(&self, key: &ConfigKey, draft: &ConfigDraft) -> Result<(), Error> {
        self.check_home([key])?;
        self.check_limits(key, draft)
    }

    fn check_limits(&self, key: &ConfigKey, draft: &ConfigDraft) -> Result<(), Error> {
        rules::check_key(key)?;
        rules::check(draft, self.limits().content_bytes_max)
    }

    /// Writes `changes`, of which the last one publishes `draft`.
    pub(crate) async fn write_published(
        &self,
        context: &Context,
        draft: &ConfigDraft,
        changes: Vec<Change<'_>>,
    ) -> Result<Publication, Error> {
        let change = changes.last().expect("one change publishes");
        let (key, gray) = (change.key, change.gray());
        let md5 = change
            .stored
            .put
            .as_ref()
            .map(|put| put.md5.clone())
            .unwrap_or_default();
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

    /// Returns the gray versions that are tried before `gray` or the main content, if the caller may read them.
    pub(crate) fn overriding(&self, context: &Context, key: &ConfigKey, gray: Option<&Gray>) -> Vec<Gray> {
        let first = self.read_current(key).overriding(gray).into_iter();
        first
            .filter(|_| self.shows(context, key))
            .filter_map(|entry| entry.gray)
            .collect()
    }
}

pub(crate) fn no_gray(key: &ConfigKey) -> Error {
    Error::NotFound(format!(
        "configuration {key} has no gray version of this name; if it was promoted, a rollback takes it back"
    ))
}
