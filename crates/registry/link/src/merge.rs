//! Decides which side has changed something that both sides store. It compares each with the digest that they had in common last,
//! which is in the replicated state.

use crate::{Error, record};
use muster_persistent::{Condition, Persistent, Transaction, Write};
use serde::{Deserialize, Serialize};
use std::time::Instant;

pub(crate) const PREFIX: &str = "link/common/";
/// The writes to Nacos that are remembered for one thing until Nacos shows the last of them.
const SENT_MAX: usize = 16;

#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub(crate) struct MergeBase {
    /// `None` if neither side had the thing.
    pub(crate) digest: Option<String>,
    /// The version of a configuration in muster that this state has replaced in a conflict.
    pub(crate) lost_version: Option<u64>,
}

impl MergeBase {
    pub(crate) fn of(digest: Option<&str>) -> Self {
        Self {
            digest: digest.map(str::to_owned),
            lost_version: None,
        }
    }

    pub(crate) fn read(persistent: &Persistent, name: &str) -> Self {
        let stored = persistent.value(&format!("{PREFIX}{name}"));
        // Without it, Nacos wins.
        stored
            .and_then(|stored| serde_json::from_slice(&stored.value).ok())
            .unwrap_or_default()
    }

    /// Returns the rest of the names that begin with `start`.
    pub(crate) fn names(persistent: &Persistent, start: &str) -> Vec<String> {
        let start = format!("{PREFIX}{start}");
        let all = persistent.values(&start).into_iter();
        all.map(|(key, _)| key[start.len()..].to_owned()).collect()
    }

    /// Stores it, unless the link has been removed.
    pub(crate) async fn write(self, persistent: &Persistent, name: &str, deadline: Instant) -> Result<(), Error> {
        let link = Condition {
            key: record::KEY.to_owned(),
            revision: Some(persistent.value(record::KEY).ok_or(Error::NoLink)?.revision),
        };
        let value = serde_json::to_vec(&self).map_err(Error::failed)?;
        let write = Write {
            key: format!("{PREFIX}{name}"),
            value: (self != Self::default()).then(|| value.into()),
        };
        let transaction = Transaction {
            conditions: vec![link],
            writes: vec![write],
        };
        persistent
            .transact(transaction, deadline)
            .await
            .map(drop)
            .map_err(Error::failed)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    Equal,
    ToMuster,
    ToNacos,
    /// Both have changed, and Nacos wins.
    Conflict,
    /// It has left Nacos while the link was not connected. Nacos may have lost its data, so a person decides.
    Vanished,
}

pub(crate) const VANISHED: &str = "it left Nacos while the link was down; remove it in muster, or add it at Nacos";

/// What the link has seen and done since it has connected.
#[derive(Clone, Default)]
pub(crate) struct PendingWrites {
    was_at_nacos: bool,
    /// Nacos shows a write a moment later. Until then, an earlier one is no change by somebody else.
    sent: Vec<Option<String>>,
}

impl PendingWrites {
    pub(crate) fn step(&mut self, base: Option<&str>, muster: Option<&str>, nacos: Option<&str>) -> Step {
        self.was_at_nacos |= nacos.is_some();
        if muster == nacos {
            if self.sent.last().is_some_and(|last| last.as_deref() == nacos) {
                self.sent.clear();
            }
            Step::Equal
        } else if nacos == base || self.sent.iter().any(|sent| sent.as_deref() == nacos) {
            Step::ToNacos
        } else if nacos.is_none() && !self.was_at_nacos {
            if muster == base { Step::Vanished } else { Step::ToNacos }
        } else if muster == base {
            Step::ToMuster
        } else {
            Step::Conflict
        }
    }

    /// Records a write to Nacos, unless Nacos has refused it.
    pub(crate) fn sent(&mut self, digest: Option<&str>, outcome: &Result<(), Error>) {
        if !matches!(outcome, Err(Error::Refused { .. } | Error::Denied(_))) {
            self.sent.retain(|sent| sent.as_deref() != digest);
            self.sent.push(digest.map(str::to_owned));
            self.sent.drain(..self.sent.len().saturating_sub(SENT_MAX));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Option<&str> = Some("a");
    const B: Option<&str> = Some("b");
    const C: Option<&str> = Some("c");

    #[test]
    fn the_side_that_has_changed_wins_and_nacos_if_both_have() {
        for (base, muster, nacos, step) in [
            (A, B, B, Step::Equal),
            (A, B, A, Step::ToNacos),
            (A, None, A, Step::ToNacos),
            (None, A, None, Step::ToNacos),
            (A, A, B, Step::ToMuster),
            (None, None, A, Step::ToMuster),
            (A, B, C, Step::Conflict),
            (None, A, B, Step::Conflict),
            (A, None, B, Step::Conflict),
        ] {
            assert_eq!(PendingWrites::default().step(base, muster, nacos), step);
        }
    }

    #[test]
    fn only_a_removal_that_the_link_has_watched_is_copied() {
        let mut pending = PendingWrites::default();
        assert_eq!(pending.step(A, A, None), Step::Vanished);
        assert_eq!(pending.step(A, A, A), Step::Equal);
        assert_eq!(pending.step(A, A, None), Step::ToMuster);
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
    fn the_first_format_stays_readable() {
        let base: MergeBase = serde_json::from_str(r#"{"digest":"a","lost_version":3}"#).unwrap();
        assert_eq!((base.digest.as_deref(), base.lost_version), (A, Some(3)));
    }
}
