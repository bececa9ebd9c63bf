//! How a proposal has ended, and why a version was allowed in spite of a protection. The history and the events show both.

use muster_persistent::{ConfigGuard, ConfigReview};

/// How a proposal has ended. The numbers are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Decision {
    Approved = 1,
    Rejected = 2,
    Withdrawn = 3,
}

impl Decision {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Approved => "approved",
            Self::Rejected => "rejected",
            Self::Withdrawn => "withdrawn",
        }
    }
}

/// Why a write was allowed. An ordinary write of an unprotected configuration has none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Review {
    /// A reviewer has approved the content. A gray version keeps this when its share changes, and when it is promoted as it is,
    /// until the approval ends (`gray_approval`).
    Approved {
        proposal: String,
        by: String,
    },
    /// A writer has published a proposal that needed no reviewer.
    Draft {
        proposal: String,
        by: String,
    },
    Emergency {
        reason: String,
    },
    /// The writer has a role that the protection exempts.
    Exempt,
    /// It undoes the change before it.
    Undo,
    SiteCopy,
    NacosCopy,
}

impl Review {
    /// Its name in the admin API and in events.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Approved { .. } => "approved",
            Self::Draft { .. } => "draft",
            Self::Emergency { .. } => "emergency",
            Self::Exempt => "exempt",
            Self::Undo => "undo",
            Self::SiteCopy => "site_copy",
            Self::NacosCopy => "nacos_copy",
        }
    }

    /// The id of the proposal, and who has approved or published it.
    pub fn proposal(&self) -> Option<(&str, &str)> {
        match self {
            Self::Approved { proposal, by } | Self::Draft { proposal, by } => Some((proposal, by)),
            _ => None,
        }
    }

    pub fn emergency_reason(&self) -> Option<&str> {
        match self {
            Self::Emergency { reason } => Some(reason),
            _ => None,
        }
    }

    pub(crate) fn record(&self) -> ConfigReview {
        let (proposal, by) = self.proposal().unwrap_or_default();
        ConfigReview {
            kind: match self {
                Self::Approved { .. } => 1,
                Self::Draft { .. } => 2,
                Self::Emergency { .. } => 3,
                Self::Exempt => 4,
                Self::Undo => 5,
                Self::SiteCopy => 6,
                Self::NacosCopy => 7,
            },
            proposal: proposal.to_owned(),
            by: by.to_owned(),
            reason: self.emergency_reason().unwrap_or_default().to_owned(),
        }
    }

    pub(crate) fn read(record: ConfigReview) -> Option<Self> {
        let ConfigReview {
            kind,
            proposal,
            by,
            reason,
        } = record;
        Some(match kind {
            1 => Self::Approved { proposal, by },
            2 => Self::Draft { proposal, by },
            3 => Self::Emergency { reason },
            4 => Self::Exempt,
            5 => Self::Undo,
            6 => Self::SiteCopy,
            7 => Self::NacosCopy,
            _ => return None,
        })
    }
}

/// Allows one write, for as long as its guard holds.
#[derive(Default)]
pub(crate) struct Clearance {
    pub(crate) guard: Option<ConfigGuard>,
    pub(crate) review: Option<Review>,
}
