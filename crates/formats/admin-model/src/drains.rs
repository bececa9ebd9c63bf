//! Whether instances can be stopped, and what a drain still waits for.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// The time for clients that poll every 30 s and for other sites to confirm, where a drain does not wait without end.
pub const PATIENCE: Duration = Duration::from_secs(45);
/// The application name with which `muster instance watch` subscribes.
pub const WATCH_APP: &str = "muster instance watch";
/// The most rows of each list in a [`Verdict`].
const ROWS_MAX: usize = 1_000;

/// What a drain only names if it cannot confirm.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Overrides {
    /// only name a member that is down, once its clients have had 32 s to turn to another one
    pub ignore_members: bool,
    /// only name a site that is silent, or has not confirmed within 45 s plus the cache time of callers
    pub ignore_sites: bool,
}

/// Whether instances can be stopped.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "DrainVerdict"))]
#[non_exhaustive]
pub struct Verdict {
    /// True if there are no blockers.
    pub safe_to_stop: bool,
    /// The number of clients that have a list without the instances.
    pub confirmed: usize,
    /// What the drain waits for.
    pub blockers: Vec<Blocker>,
    /// What has not confirmed, and is not waited for any more.
    pub unconfirmed: Vec<Blocker>,
    /// The number of rows that these two lists leave out.
    pub omitted: usize,
    /// Repeats the parameter `callerCache`. Programs of the previous release trust the verdict only then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller_cache: Option<u64>,
}

/// Something that may still send calls to the instances.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "DrainBlocker"))]
#[non_exhaustive]
pub struct Blocker {
    /// What it is.
    pub kind: Kind,
    /// Why it may still send calls.
    pub reason: Reason,
    /// The address of a client, the id of a member, or the name of a site.
    pub name: String,
    /// The same as a sentence.
    pub message: String,
    /// The user agent and application of a client, the error of a member, or what a site waits for.
    pub detail: Option<String>,
    /// When the drain stops waiting for it, if nothing else happens. Absent if only a confirmation ends the wait.
    pub ends_in_ms: Option<u64>,
}

/// What a drain waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "DrainBlockerKind")
)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[allow(missing_docs, reason = "the names say everything")]
pub enum Kind {
    Member,
    Site,
    Dns,
    Subscriber,
    Poller,
    Nacos,
    #[serde(other)]
    Other,
}

/// Why a drain waits. `message` explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "DrainBlockerReason")
)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[allow(missing_docs, reason = "`message` explains each")]
pub enum Reason {
    Silent,
    StillListed,
    ClientsLost,
    ClientsMoving,
    ClientsUnknown,
    Cached,
    NotConfirmed,
    NotAsked,
    Left,
    #[serde(other)]
    Other,
}

impl Blocker {
    /// Returns a blocker without detail and end.
    pub fn new(kind: Kind, reason: Reason, name: impl ToString, message: String) -> Self {
        Self {
            kind,
            reason,
            name: name.to_string(),
            message,
            detail: None,
            ends_in_ms: None,
        }
    }
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        if let Some(detail) = &self.detail {
            write!(f, " ({detail})")?;
        }
        self.ends_in_ms
            .map_or(Ok(()), |ms| write!(f, "; up to {} s more", ms.div_ceil(1_000)))
    }
}

impl Verdict {
    /// Returns the verdict with these findings. What occurs twice is listed once, with its later end.
    pub fn new(confirmed: usize, mut blockers: Vec<Blocker>, mut unconfirmed: Vec<Blocker>) -> Self {
        let mut omitted = 0;
        for rows in [&mut blockers, &mut unconfirmed] {
            rows.sort_by(|a, b| {
                (a.kind, a.reason, &a.message, b.ends_in_ms).cmp(&(b.kind, b.reason, &b.message, a.ends_in_ms))
            });
            rows.dedup_by(|a, b| a.message == b.message);
            omitted += rows.len().saturating_sub(ROWS_MAX);
            rows.truncate(ROWS_MAX);
        }
        Self {
            safe_to_stop: blockers.is_empty(),
            confirmed,
            blockers,
            unconfirmed,
            omitted,
            caller_cache: None,
        }
    }

    /// Combines the verdicts for several services.
    pub fn of_all(verdicts: impl IntoIterator<Item = Self>) -> Self {
        let mut all = Self::default();
        for one in verdicts {
            all.confirmed += one.confirmed;
            all.omitted += one.omitted;
            all.blockers.extend(one.blockers);
            all.unconfirmed.extend(one.unconfirmed);
        }
        let mut combined = Self::new(all.confirmed, all.blockers, all.unconfirmed);
        combined.omitted += all.omitted;
        combined
    }

    /// Removes what clients say about themselves, for a caller who may change the service but not read it.
    pub fn hide_clients(&mut self) {
        let all = self.blockers.iter_mut().chain(&mut self.unconfirmed);
        all.filter(|it| it.kind != Kind::Member).for_each(|it| it.detail = None);
    }
}
