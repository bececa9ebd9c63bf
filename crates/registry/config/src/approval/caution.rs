//! The effects of a proposed change that its difference does not show. The command line and the console both list them.

use muster_config_files::mask;
use std::fmt;

/// Something that a reviewer must know. It quotes no content, which can be secret.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Caution {
    SyntaxError {
        line: usize,
    },
    /// In a masked difference, it looks like any new secret.
    PastedMask {
        line: usize,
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

impl fmt::Display for Caution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SyntaxError { line } => write!(f, "line {line} has a syntax error"),
            Self::PastedMask { line } => write!(f, "line {line} has the stars of a mask in place of a secret"),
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
