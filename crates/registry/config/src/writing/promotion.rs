//! Makes a gray version the main content, and keeps what has changed in the main content since the gray release began.

use crate::content::change::{Change, Purpose};
use crate::content::cipher_text::is_encrypted;
use crate::content::entry::effective_format;
use crate::content::rules;
use crate::reading::history::versions;
use crate::store::resource;
use crate::writing::decisions::{main_before, origin_of};
use crate::writing::writes::no_gray;
use crate::{Cause, Entry, Error, Expect, MergeObstacle, Publication, Store, Version};
use muster_access::Context;
use muster_config_files::{MergeError, check_syntax, merge, merge_value, repeated_keys};
use muster_model::{AuditAction, ConfigDraft, ConfigKey};
use muster_persistent::ConfigBase;
use muster_runtime::long_work;

/// What promoting a gray version does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Promotion {
    pub gray: Entry,
    pub main: Option<Entry>,
    /// The main content that the gray version was made from. `None` if there was none, or if it is unknown.
    pub base: Option<Entry>,
    /// The new main content. With an obstacle, it is the gray version as it is.
    pub draft: ConfigDraft,
    /// If there is one, the promotion must be forced.
    pub obstacle: Option<MergeObstacle>,
}

impl Promotion {
    /// 0 if there is no main content.
    pub fn main_revision(&self) -> u64 {
        self.main.as_ref().map_or(0, |main| main.revision)
    }

    /// Whether the result has changes that the gray version lacks.
    pub fn is_merged(&self) -> bool {
        self.draft != self.gray.draft()
    }
}

/// Returns the main content at the start of the gray release, or `None` if there was none.
fn base_of<'h>(history: &'h [Version], gray: &'h Entry) -> Result<Option<&'h Entry>, MergeObstacle> {
    match &gray.base {
        Some(record) => recorded_base(history, record),
        // The gray version was written below feature level 4.
        None => traced_base(history, gray),
    }
}

fn recorded_base<'h>(history: &'h [Version], record: &ConfigBase) -> Result<Option<&'h Entry>, MergeObstacle> {
    if record.version == 0 {
        return Ok(None);
    }
    // A restore can change the numbers, so the content decides. The number only chooses among equal contents.
    let entries = history.iter().map(|version| &version.entry);
    let same_content = entries.filter(|entry| entry.gray.is_none() && entry.md5 == record.md5);
    match same_content.min_by_key(|entry| entry.version != record.version) {
        Some(base) => Ok(Some(base)),
        None => Err(MergeObstacle::BaseUnknown),
    }
}

/// Follows the gray version back to its start, and then the main content back to that moment. The history must have every step.
fn traced_base<'h>(history: &'h [Version], gray: &'h Entry) -> Result<Option<&'h Entry>, MergeObstacle> {
    let mut start = gray;
    while let Some(earlier) = predecessor(history, start)? {
        start = earlier;
    }

    let Some(main) = history.iter().find(|it| it.is_current && it.entry.gray.is_none()) else {
        return Ok(None);
    };
    let mut base = &main.entry;
    while base.version > start.version {
        match predecessor(history, base)? {
            Some(earlier) => base = earlier,
            // The main content was created during the gray release.
            None => return Ok(None),
        }
    }

    // After a restore, the order of the numbers need not be that of the writes.
    if base.modified_ms > gray.created_ms {
        return Err(MergeObstacle::BaseUnknown);
    }
    Ok(Some(base))
}

/// Returns the version that `entry` has replaced, or `None` if it has replaced nothing.
fn predecessor<'h>(history: &'h [Version], entry: &Entry) -> Result<Option<&'h Entry>, MergeObstacle> {
    if entry.replaces == 0 {
        return Ok(None);
    }
    match history.iter().find(|it| it.entry.version == entry.replaces) {
        // The numbers must fall, or a caller that follows them could loop for ever.
        Some(found) if entry.replaces < entry.version => Ok(Some(&found.entry)),
        _ => Err(MergeObstacle::BaseUnknown),
    }
}

/// Returns the main content from which a gray version differs by its own changes, or `None` if there was none.
pub(crate) fn made_from<'h>(
    key: &ConfigKey,
    history: &'h [Version],
    gray: &'h Entry,
) -> Result<Option<&'h Entry>, MergeObstacle> {
    Ok(base_of(history, gray)?.map(|base| taken_over(key, history, base, gray).unwrap_or(base)))
}

/// Returns a later main content than `base`, if the gray version has been published again with all its changes.
fn taken_over<'h>(key: &ConfigKey, history: &'h [Version], base: &Entry, gray: &Entry) -> Option<&'h Entry> {
    let write = history.iter().find(|it| it.entry.version == gray.version)?;
    let main = main_before(history, origin_of(history, write).entry.version)?;
    (main.version > base.version && merged(key, Some(base), main, gray) == Ok(gray.draft())).then_some(main)
}

/// Returns the base that a gray version keeps if a rollback publishes it again.
pub(crate) fn base_record(history: &[Version], gray: &Entry) -> Option<ConfigBase> {
    let record = |base: &Entry| ConfigBase {
        version: base.version,
        md5: base.md5.clone(),
    };
    gray.gray.as_ref()?;
    let found = || Some(base_of(history, gray).ok()?.map(record).unwrap_or_default());
    gray.base.clone().or_else(found)
}

pub(crate) fn merged(
    key: &ConfigKey,
    base: Option<&Entry>,
    main: &Entry,
    gray: &Entry,
) -> Result<ConfigDraft, MergeObstacle> {
    let detail = |name, of: fn(&Entry) -> &str| {
        let value = merge_value(base.map_or("", of), of(main), of(gray));
        value.map(|it| Some(it.to_owned())).ok_or(MergeObstacle::Detail(name))
    };
    let format = detail("type", |it| &it.format)?;
    // A data key belongs to its content.
    let whole = |entry: &Entry| (entry.content.clone(), entry.data_key.clone());
    let (content, data_key) = match merge_value(base.map(whole).unwrap_or_default(), whole(main), whole(gray)) {
        Some((content, data_key)) => (content.to_string(), data_key),
        None if base.into_iter().chain([main, gray]).any(|it| is_encrypted(key, it)) => {
            return Err(MergeObstacle::Encrypted);
        }
        None => {
            let format = effective_format(key.id.as_str(), format.as_deref());
            let base = base.map_or("", |base| &base.content);
            (merged_lines(format, base, &main.content, &gray.content)?, String::new())
        }
    };
    Ok(ConfigDraft {
        content,
        format,
        app: detail("application", |it| &it.app)?,
        description: detail("description", |it| &it.description)?,
        tags: detail("tags", |it| &it.tags)?,
        usage: detail("use", |it| &it.usage)?,
        effect: detail("effect", |it| &it.effect)?,
        schema: detail("schema", |it| &it.schema)?,
        data_key: Some(data_key),
        author: None,
    })
}

/// No client has tried the result. So it must not have a mistake that the merge has made, such as a key that both have added.
fn merged_lines(format: &str, base: &str, main: &str, gray: &str) -> Result<String, MergeObstacle> {
    let content = merge(base, main, gray).map_err(|error| match error {
        MergeError::Conflict(line) => MergeObstacle::Conflict(line),
        MergeError::TooLong => MergeObstacle::TooLong,
    })?;
    match has_mistake_of_merge(format, &content, [main, gray]) {
        true => Err(MergeObstacle::InvalidResult),
        false => Ok(content),
    }
}

/// Whether `merged` has a syntax error or a repeated key that neither of its `sides` has.
pub(crate) fn has_mistake_of_merge(format: &str, merged: &str, sides: [&str; 2]) -> bool {
    let is_valid = |content: &str| check_syntax(format, content).is_ok();
    let is_broken = !is_valid(merged) && sides.into_iter().all(is_valid);
    let repeated = |content: &str| repeated_keys(format, content);
    is_broken || repeated(merged) > repeated(sides[0]).max(repeated(sides[1]))
}

impl Store {
    /// Returns what [`Store::promote`] would do now. Writes nothing.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`].
    pub fn promotion(&self, context: &Context, key: &ConfigKey, name: &str) -> Result<Promotion, Error> {
        self.check_read(context, resource(key))?;
        long_work(|| self.plan_promotion(key, name))
    }

    fn plan_promotion(&self, key: &ConfigKey, name: &str) -> Result<Promotion, Error> {
        let history = versions(&self.persistent().table(), &key.to_string());
        let current = || history.iter().filter(|it| it.is_current).map(|it| &it.entry);
        let gray = current().find(|it| it.is_gray(name)).ok_or_else(|| no_gray(key))?;
        let (main, base) = (current().find(|it| it.gray.is_none()), made_from(key, &history, gray));
        let draft = match main.filter(|main| main.draft() != gray.draft()) {
            None => Ok(gray.draft()),
            Some(main) => base.clone().and_then(|base| merged(key, base, main, gray)),
        };
        let draft = draft.and_then(|draft| match rules::check(&draft, self.limits().content_bytes_max) {
            Err(_) if draft != gray.draft() => Err(MergeObstacle::InvalidResult),
            _ => Ok(draft),
        });
        Ok(Promotion {
            gray: gray.clone(),
            main: main.cloned(),
            base: base.ok().flatten().cloned(),
            obstacle: draft.as_ref().err().cloned(),
            draft: draft.unwrap_or_else(|_| gray.draft()),
        })
    }

    /// Returns the number of the main content with which a gray version began, if `history` has it.
    pub fn base_version(history: &[Version], gray: &Entry) -> Option<u64> {
        gray.gray.as_ref()?;
        base_of(history, gray).ok()?.map(|base| base.version)
    }

    /// Merges a gray version into the main content and ends it, in one write. So no client gets the old content in between.
    ///
    /// # Errors
    /// [`Error`], including [`Error::NotFound`] and [`Error::NotMerged`].
    pub async fn promote(&self, context: &Context, key: &ConfigKey, name: &str) -> Result<Publication, Error> {
        self.promote_if(context, key, name, None, None).await
    }

    /// As [`Store::promote`], if the gray version and the main content have the revisions that are given.
    ///
    /// # Errors
    /// Also [`Error::Changed`].
    pub async fn promote_if(
        &self,
        context: &Context,
        key: &ConfigKey,
        name: &str,
        gray_revision: Option<u64>,
        main_revision: Option<u64>,
    ) -> Result<Publication, Error> {
        self.gray_to_change(context, key, name).await?;
        let promotion = long_work(|| self.plan_promotion(key, name))?;
        let has_gray_changed = gray_revision.is_some_and(|expected| expected != promotion.gray.revision);
        let has_main_changed = main_revision.is_some_and(|expected| expected != promotion.main_revision());
        if has_gray_changed || has_main_changed {
            return Err(Error::Changed);
        }
        self.check_merge(&promotion)?;
        let changes = self.changes_of_promotion(context, key, &promotion)?;
        Ok(Publication {
            is_merged: promotion.is_merged(),
            ..self.write_published(context, &promotion.draft, changes).await?
        })
    }

    pub(crate) fn check_merge(&self, promotion: &Promotion) -> Result<(), Error> {
        let is_forced = self.options().is_some_and(|options| options.forces_promotion);
        match &promotion.obstacle {
            Some(obstacle) if !is_forced => Err(Error::NotMerged(obstacle.clone())),
            _ => Ok(()),
        }
    }

    /// They succeed only if the gray version and the main content are still those of `promotion`.
    pub(crate) fn changes_of_promotion<'k>(
        &self,
        context: &Context,
        key: &'k ConfigKey,
        promotion: &Promotion,
    ) -> Result<Vec<Change<'k>>, Error> {
        let Promotion { gray, main, draft, .. } = promotion;
        let name = gray.gray.as_ref().map(|gray| gray.name.clone()).unwrap_or_default();
        let expect = Expect::unchanged(main.as_ref());
        let publish = Change::new(AuditAction::PromoteGrayConfiguration, key, Some(draft), expect);
        let is_plain = promotion.obstacle.is_none() && !promotion.is_merged();
        let purpose = if is_plain {
            Purpose::PlainPromotion
        } else {
            Purpose::Edit
        };
        let publish = publish.caused_by(Cause::Promoted(name)).meant_as(purpose);
        // It is refused unless it is forced, and that says to drop the other changes.
        let seen = if promotion.obstacle.is_some() { u64::MAX } else { 0 };
        Ok(vec![self.end_of(context, key, gray)?, Change { seen, ..publish }])
    }
}
