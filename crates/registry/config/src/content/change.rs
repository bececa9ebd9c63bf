//! One change of a main content or a gray version, before it is written.

use crate::content::entry::put_of;
use crate::{Cause, Entry, Gray};
use muster_model::{AuditAction, ConfigDraft, ConfigKey};
use muster_persistent::{ConfigBase, ConfigChange, ConfigExpect, GrayRecord, KeyValues};
use prost::Message;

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

/// What a change is meant as, where its content does not show that.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    Edit,
    /// It undoes the write that has made the version `newest`.
    Undo {
        newest: u64,
    },
    /// It undoes the last change of the main content, whatever has happened to gray versions since.
    UndoOfMain,
    /// A promotion that neither merges nor is forced.
    PlainPromotion,
}

/// A change of one version, with its name in the audit.
#[derive(Clone)]
pub(crate) struct Change<'k> {
    pub(crate) audited_as: AuditAction,
    pub(crate) key: &'k ConfigKey,
    pub(crate) stored: ConfigChange,
    pub(crate) purpose: Purpose,
    /// The revision of the main content from which the writer has started, or 0.
    pub(crate) seen: u64,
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
            purpose: Purpose::Edit,
            seen: 0,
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
            purpose: Purpose::Edit,
            seen: 0,
        }
    }

    pub(crate) fn meant_as(self, purpose: Purpose) -> Self {
        Self { purpose, ..self }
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

    pub(crate) fn gray(&self) -> Option<Gray> {
        self.stored.gray.clone().map(Gray::from)
    }

    /// The size of the record that it stores, with its key. `None` if it stores none.
    pub(crate) fn bytes(&self, table: &KeyValues) -> Option<usize> {
        Some(self.stored.key().len() + table.changed_record(&self.stored)?.encoded_len())
    }
}
