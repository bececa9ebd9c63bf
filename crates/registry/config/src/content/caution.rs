//! The effects of a change that its difference does not show.

use crate::content::entry::effective_format;
use muster_config_files::{SyntaxError, check_masks, check_replacement, mask};
use muster_model::{ConfigKey, Consent, ErrorKind, ErrorMessage};
use std::fmt;

/// Something that a writer or a reviewer must know. It quotes no content, which can be secret.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Caution {
    SyntaxError {
        format: String,
        error: SyntaxError,
    },
    /// In a masked difference, it looks like any new secret.
    PastedMask {
        line: usize,
    },
    DropsEncryption,
    /// The content may be the file of another configuration, or only a part.
    LosesKeys,
    /// The name is new, and may be a slip for this one.
    SimilarName {
        name: String,
    },
    /// All clients would get a change that this gray version is still trying.
    SkipsGray {
        gray: String,
    },
    /// This gray version has all clients.
    ReachesNobody {
        gray: String,
    },
    ExceedsHistory {
        bytes: u64,
    },
    OtherNamespace,
    Unreadable {
        count: usize,
    },
    /// Somebody else has taken values of this content from their clients: by a rollback, a deletion, or by stopping a gray release.
    TakenBack {
        version: u64,
        by: String,
    },
    /// This gray version has a content of somebody else.
    ReplacesGray {
        gray: String,
        by: String,
    },
    /// The writer has begun a gray release, but this one is somebody else's.
    ContinuesOtherGray {
        gray: String,
        by: String,
    },
    /// More clients would get a gray version, and lose what the main content has got since.
    HidesChange {
        version: u64,
    },
    /// The content lacks a change of somebody else, which the writer may not know.
    UndoesChange {
        version: u64,
        by: String,
    },
    /// A mask does not know the format, and in doubt hides too much. So it can hide a further setting.
    MaskedChange {
        line: usize,
    },
    TestAddress {
        line: usize,
    },
    OverriddenBy {
        gray: String,
    },
    PriorityChanges {
        from: i32,
        to: i32,
    },
    FreePromotion,
    /// A pipeline proposes its change again in each run, also after a rejection.
    RejectedBefore {
        proposal: String,
        by: String,
    },
}

impl Caution {
    /// The error of a write that lacks the consent. It names the option.
    pub fn refusal(&self, key: Option<&ConfigKey>) -> ErrorMessage {
        let subject = key.map(|key| format!("{key}: ")).unwrap_or_default();
        let Some(consent) = self.consent() else {
            return ErrorKind::Conflict.with(format!("{subject}{self}"));
        };
        let (option, parameter) = (consent.option(), consent.parameter());
        consent
            .refusal()
            .with(format!("{subject}{self}; {option} or {parameter}=true allows that"))
    }

    /// What a writer must say to go ahead. `None` if the caution only informs the reviewer of a proposal.
    pub fn consent(&self) -> Option<Consent> {
        match self {
            Self::SyntaxError { .. } | Self::LosesKeys | Self::SimilarName { .. } => Some(Consent::SyntaxError),
            Self::PastedMask { .. } => Some(Consent::Mask),
            Self::DropsEncryption => Some(Consent::PlainText),
            Self::ReachesNobody { .. } | Self::SkipsGray { .. } => Some(Consent::KeepGray),
            Self::ExceedsHistory { .. } => Some(Consent::ExceedHistory),
            Self::OtherNamespace => Some(Consent::AllNamespaces),
            Self::Unreadable { .. } => Some(Consent::SkipUnreadable),
            Self::TakenBack { .. }
            | Self::ReplacesGray { .. }
            | Self::ContinuesOtherGray { .. }
            | Self::HidesChange { .. }
            | Self::UndoesChange { .. } => Some(Consent::Overrule),
            Self::MaskedChange { .. }
            | Self::TestAddress { .. }
            | Self::OverriddenBy { .. }
            | Self::PriorityChanges { .. }
            | Self::FreePromotion
            | Self::RejectedBefore { .. } => None,
        }
    }
}

/// Checks a content that replaces `old`. The mask comes first, because its stars are often the syntax error.
pub(crate) fn content_cautions(key: &ConfigKey, format: Option<&str>, old: &str, new: &str) -> Vec<Caution> {
    let format = effective_format(key.id.as_str(), format);
    let mask = check_masks(old, new)
        .err()
        .map(|it| Caution::PastedMask { line: it.line });
    let syntax = check_replacement(format, old, new)
        .err()
        .map(|error| Caution::SyntaxError {
            format: format.to_owned(),
            error,
        });
    mask.into_iter().chain(syntax).collect()
}

impl fmt::Display for Caution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SyntaxError { format, error } => write!(f, "the content is not valid {format}: {error}"),
            Self::PastedMask { line } => write!(f, "line {line} has the mask ****** in place of a secret"),
            Self::DropsEncryption => f.write_str("it is encrypted, and this would replace it by plain text"),
            Self::LosesKeys => {
                f.write_str("the content replaces all, and lacks most of the present keys, so it may be the wrong file")
            }
            Self::SimilarName { name } => write!(f, "this creates a configuration, and you may mean {name}"),
            Self::SkipsGray { gray } => write!(
                f,
                "all clients would get a change of what the gray version {gray} is trying (name its clients, as with --percent, to \
                 change only it, or add --end-gray)"
            ),
            Self::HidesChange { version } => write!(
                f,
                "more clients would lose what the main content has got in version {version} (publish the gray version again with that change, \
                 or promote it, which merges both)"
            ),
            Self::ReachesNobody { gray } => write!(
                f,
                "no client would get this, because the gray version {gray} has a share of 100 % (--end-gray ends it)"
            ),
            Self::ExceedsHistory { bytes } => write!(
                f,
                "{bytes} bytes would have to stay in the history, more than it keeps (config_store.history_bytes_max), so not all of \
                 them could be got back; export them first"
            ),
            Self::OtherNamespace => f.write_str("the source would also replace this, outside the named namespace"),
            Self::Unreadable { count } => write!(f, "configurations of the source that cannot be imported: {count}"),
            Self::TakenBack { version, by } => {
                write!(
                    f,
                    "this brings back what {by} has taken from clients in version {version}"
                )
            }
            Self::ReplacesGray { gray, by } => {
                write!(f, "this replaces the gray version {gray}, which {by} is running")
            }
            Self::ContinuesOtherGray { gray, by } => {
                write!(
                    f,
                    "the gray version {gray} is not the one that you have published, but that of {by}"
                )
            }
            Self::UndoesChange { version, by } => write!(f, "this undoes what {by} has changed in version {version}"),
            Self::MaskedChange { line } => write!(
                f,
                "a mask hides a part of the change, first in line {line}; --show-secrets shows it"
            ),
            Self::TestAddress { line } => {
                write!(f, "line {line} has a new address, which may be that of a test system")
            }
            Self::OverriddenBy { gray } => write!(f, "the clients of the gray version {gray} do not get this change"),
            Self::PriorityChanges { from, to } => write!(f, "the priority changes from {from} to {to}"),
            Self::FreePromotion => f.write_str("once it is approved, any writer can give this content to all clients"),
            Self::RejectedBefore { proposal, by } => {
                write!(f, "{by} has rejected the same content in proposal {proposal}")
            }
        }
    }
}

/// Returns the number of the first masked line of `after` that differs from its counterpart in `before`.
pub(crate) fn first_masked_change(before: &str, after: &str) -> Option<usize> {
    let mut earlier = masked_lines(before).into_iter().map(|(_, line)| line);
    for (number, line) in masked_lines(after) {
        if earlier.next() != Some(line) {
            return Some(number);
        }
    }
    None
}

/// Returns the lines of which the mask hides something, with their numbers.
fn masked_lines(content: &str) -> Vec<(usize, &str)> {
    let masked = mask(content);
    let pairs = (1..).zip(content.lines()).zip(masked.lines());
    pairs
        .filter(|((_, line), shown)| line != shown)
        .map(|(numbered, _)| numbered)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reviewer_learns_of_each_change_behind_a_mask() {
        for (after, line) in [
            ("url: b\npwd: x", None),
            ("url: a\nnew: 1\npwd: x\n", None),
            ("url: a\npwd: y", Some(2)),
            ("url: a\npwd: x\u{2028}url: b", Some(2)),
            ("url: a\npwd: x\n  url=b", Some(3)),
            ("url: &u b\npwd: x\n# key: *u", Some(1)),
        ] {
            assert_eq!(first_masked_change("url: a\npwd: x", after), line, "{after}");
        }
    }
}
