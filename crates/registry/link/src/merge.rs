//! Decides which side has changed something that both sides store. It compares each with the digest that they had in common last,
//! which is in the replicated state.

use crate::{Error, record};
use muster_admin_model::migration::Side;
use muster_persistent::{Condition, Persistent, Transaction, Write};
use serde::{Deserialize, Serialize};
use std::time::Instant;

pub(crate) const PREFIX: &str = "link/common/";
/// The start of the names of the merge bases of configurations.
pub(crate) const CONFIG: &str = "config/";
/// The writes to Nacos that are remembered for one thing until Nacos shows the last of them.
const SENT_MAX: usize = 16;
/// With this many merge bases, further removals are not remembered.
const BASES_MAX: usize = 200_000;

/// What both sides had last. Version 0.2.0 has stored only the first two fields.
#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub(crate) struct MergeBase {
    /// `None` if neither side had the thing.
    pub(crate) digest: Option<String>,
    /// Of a conflict: the version in muster that it has replaced. Up to version 0.3.0, the merge base of the configuration has it.
    pub(crate) lost_version: Option<u64>,
    /// The digest of the details of a configuration, or of the roles of a user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) details: Option<String>,
    /// The id of the last row in Nacos's history of a configuration, and 0 for an instance. It stays after a removal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) history: Option<u64>,
    /// When Nacos has written this configuration, by its own clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) modified_ms: Option<u64>,
    /// Of a conflict: who has made the change at Nacos.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) author: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) question: Option<Question>,
}

/// A difference that waits for a person.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize, Serialize)]
pub(crate) struct Question {
    pub(crate) doubt: LossRisk,
    /// The digests in muster and at Nacos. The answer counts only for these.
    pub(crate) sides: [Option<String>; 2],
    pub(crate) keep: Option<Side>,
}

/// Why a difference may be a loss of data, and not a change that somebody wants.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize, Serialize, thiserror::Error)]
pub(crate) enum LossRisk {
    #[error("Nacos's history lacks this change, as after a restore or a loss of its database")]
    NotInHistory,
    #[error("it has changed at Nacos while the link was down, and Nacos may have lost data")]
    Unwatched,
    #[error("both sides have changed it")]
    BothChanged,
    #[error("a backup was restored in muster")]
    Restored,
}

/// A merge base as it was read.
pub(crate) struct StoredBase {
    pub(crate) base: MergeBase,
    pub(crate) name: String,
    revision: Option<u64>,
}

impl MergeBase {
    pub(crate) fn of(digest: Option<&str>) -> Self {
        Self {
            digest: digest.map(str::to_owned),
            ..Self::default()
        }
    }

    /// Whether it only remembers a removal.
    pub(crate) fn is_removal(&self) -> bool {
        self.digest.is_none() && self.lost_version.is_none() && self.question.is_none()
    }
}

impl StoredBase {
    pub(crate) fn read(persistent: &Persistent, name: String) -> Self {
        let stored = persistent.value(&format!("{PREFIX}{name}"));
        let base = stored.as_ref().and_then(|it| serde_json::from_slice(&it.value).ok());
        Self {
            // Without it, Nacos wins.
            base: base.unwrap_or_default(),
            name,
            revision: stored.map(|stored| stored.revision),
        }
    }

    /// Returns those whose names begin with `start`.
    pub(crate) fn all(persistent: &Persistent, start: &str) -> impl Iterator<Item = Self> + use<> {
        let all = persistent.values(&format!("{PREFIX}{start}")).into_iter();
        all.map(|(key, stored)| Self {
            base: serde_json::from_slice(&stored.value).unwrap_or_default(),
            name: key[PREFIX.len()..].to_owned(),
            revision: Some(stored.revision),
        })
    }

    /// Changes with each write, and tells nothing about the contents.
    pub(crate) fn state(&self) -> String {
        self.revision.unwrap_or_default().to_string()
    }

    pub(crate) fn is_current(&self, persistent: &Persistent) -> bool {
        persistent
            .value(&format!("{PREFIX}{}", self.name))
            .map(|it| it.revision)
            == self.revision
    }

    /// Replaces it, unless it has changed since it was read or the link has been removed.
    pub(crate) async fn replace(
        &self,
        mut next: MergeBase,
        persistent: &Persistent,
        deadline: Instant,
    ) -> Result<(), Error> {
        if next == self.base {
            return Ok(());
        }
        if next.is_removal() && persistent.count(PREFIX) > BASES_MAX {
            next = MergeBase::default();
        }
        let key = format!("{PREFIX}{}", self.name);
        let link = Some(persistent.value(record::KEY).ok_or(Error::NoLink)?.revision);
        let conditions = [(record::KEY.to_owned(), link), (key.clone(), self.revision)];
        let value = serde_json::to_vec(&next).map_err(Error::failed)?;
        let value = (next != MergeBase::default()).then(|| value.into());
        let transaction = Transaction {
            conditions: conditions.map(|(key, revision)| Condition { key, revision }).into(),
            writes: vec![Write { key, value }],
        };
        let written = persistent.transact(transaction, deadline).await;
        written.map(drop).map_err(Error::failed)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    Equal,
    ToMuster,
    ToNacos,
    /// Both have changed.
    Conflict,
}

/// What the link has seen since it has connected, and what it has written to Nacos.
#[derive(Clone, Default)]
pub(crate) struct PendingWrites {
    /// Whether Nacos has shown what the link expected. A later change has happened while Nacos ran.
    pub(crate) is_watched: bool,
    /// Nacos shows a write a moment later. Until then, an earlier one is no change by somebody else.
    sent: Vec<Option<String>>,
    /// Whether Nacos has accepted the last of them.
    pub(crate) is_accepted: bool,
}

impl PendingWrites {
    pub(crate) fn step(&mut self, base: Option<&str>, muster: Option<&str>, nacos: Option<&str>) -> Step {
        self.is_watched |= nacos == base || nacos == muster;
        if muster == nacos {
            if self.sent.last().is_some_and(|last| last.as_deref() == nacos) {
                self.sent.clear();
            }
            Step::Equal
        } else if nacos == base || self.has_sent(nacos) {
            Step::ToNacos
        } else if muster == base {
            Step::ToMuster
        } else {
            Step::Conflict
        }
    }

    /// Returns what still holds for a new connection: Nacos may have carried out a write just before the old one has ended.
    pub(crate) fn reconnected(self) -> Self {
        Self {
            sent: self.sent,
            ..Self::default()
        }
    }

    fn has_sent(&self, digest: Option<&str>) -> bool {
        self.sent.iter().any(|sent| sent.as_deref() == digest)
    }

    /// Whether the last write had this digest, and Nacos has accepted it.
    pub(crate) fn has_accepted(&self, digest: Option<&str>) -> bool {
        self.is_accepted && self.sent.last().is_some_and(|last| last.as_deref() == digest)
    }

    /// Records a write to Nacos, unless Nacos has refused it.
    pub(crate) fn sent(&mut self, digest: Option<&str>, outcome: &Result<(), Error>) {
        self.is_accepted = outcome.is_ok();
        if !matches!(outcome, Err(Error::Refused { status: ..500, .. } | Error::Denied(_))) {
            self.sent.retain(|sent| sent.as_deref() != digest);
            self.sent.push(digest.map(str::to_owned));
            self.sent.drain(..self.sent.len().saturating_sub(SENT_MAX));
        }
    }

    /// Records that muster has taken a change from Nacos. What was sent before is history now.
    pub(crate) fn taken(&mut self) {
        self.is_watched = true;
        self.sent.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Option<&str> = Some("a");
    const B: Option<&str> = Some("b");
    const C: Option<&str> = Some("c");

    #[test]
    fn the_side_that_has_changed_wins() {
        for (base, muster, nacos, step) in [
            (A, B, B, Step::Equal),
            (A, B, A, Step::ToNacos),
            (A, None, A, Step::ToNacos),
            (None, A, None, Step::ToNacos),
            (A, A, B, Step::ToMuster),
            (A, A, None, Step::ToMuster),
            (None, None, A, Step::ToMuster),
            (A, B, C, Step::Conflict),
            (None, A, B, Step::Conflict),
            (A, None, B, Step::Conflict),
        ] {
            assert_eq!(PendingWrites::default().step(base, muster, nacos), step);
        }
    }

    #[test]
    fn a_write_that_nacos_shows_late_does_not_undo_the_next_one() {
        let mut pending = PendingWrites::default();
        pending.sent(B, &Ok(()));
        assert_eq!(pending.step(A, A, A), Step::Equal);
        assert_eq!(pending.step(A, C, B), Step::ToNacos);
        pending.sent(C, &Ok(()));
        assert_eq!(pending.step(A, C, C), Step::Equal);
        assert_eq!(pending.step(C, C, B), Step::ToMuster);
    }

    #[test]
    fn all_formats_stay_readable() {
        let first = r#"{"digest":"a","lost_version":3}"#;
        let second = r#"{"digest":"a","lost_version":null,"details":"d","history":7,"question":{"doubt":"Restored","sides":["b",null],"keep":"nacos"}}"#;
        let third = r#"{"digest":null,"lost_version":3,"modified_ms":5,"author":"ann"}"#;
        for text in [first, second, third] {
            let base: MergeBase = serde_json::from_str(text).unwrap();
            assert_eq!(serde_json::to_string(&base).unwrap(), text);
        }
    }
}
