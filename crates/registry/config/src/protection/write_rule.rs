//! Which writes of a protected configuration need no proposal.
//!
//! The invariant: a client gets a content that it has not had before only if a reviewer has approved that content, or if the version is
//! marked as an emergency, as a copy, or as the write of an exempt role.

use crate::Review;

/// What a change does to one version of a configuration. `content` is the review of the gray version, if it still lasts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Act {
    Nothing,
    EndGray,
    LowerShare {
        content: Option<Review>,
    },
    RaiseShare {
        content: Option<Review>,
    },
    /// Makes a gray version the main content, without a merge and without force.
    Promote {
        content: Option<Review>,
    },
    /// Publishes again what the last change has replaced.
    Undo(LastChange),
    /// Any other content, details or rule, and the deletion of the main content.
    Edit,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LastChange {
    Rollback,
    EndOfGray,
    Other,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// With the review that the new version gets.
    Allowed(Option<Review>),
    NeedsProposal,
}

/// `privilege` is the mark with which this writer may write anything. An ordinary writer has none.
pub(crate) fn judge(act: Act, privilege: Option<Review>) -> Verdict {
    let has_effect = act != Act::Nothing;
    match (for_any_writer(act), privilege) {
        // Also where any writer could do the same: the version must not carry an approval on.
        (_, Some(mark @ Review::Emergency { .. })) if has_effect => Verdict::Allowed(Some(mark)),
        (Verdict::NeedsProposal, Some(mark)) => Verdict::Allowed(Some(mark)),
        (verdict, _) => verdict,
    }
}

fn for_any_writer(act: Act) -> Verdict {
    let is_approval = |review: &Review| matches!(review, Review::Approved { .. });
    match act {
        // Applications publish the stored content again when they start.
        Act::Nothing => Verdict::Allowed(None),
        // An incident needs no second person.
        Act::EndGray => Verdict::Allowed(None),
        Act::LowerShare { content } => Verdict::Allowed(content),
        Act::Undo(LastChange::Other) => Verdict::Allowed(Some(Review::Undo)),
        // This would bring back a content that somebody has taken away as harmful.
        Act::Undo(LastChange::Rollback | LastChange::EndOfGray) => Verdict::NeedsProposal,
        Act::RaiseShare { content } | Act::Promote { content } => match content.filter(is_approval) {
            Some(approval) => Verdict::Allowed(Some(approval)),
            None => Verdict::NeedsProposal,
        },
        Act::Edit => Verdict::NeedsProposal,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verdict::{Allowed, NeedsProposal};

    #[test]
    fn only_a_way_back_or_an_approved_content_is_free_and_a_privilege_marks_the_rest() {
        let approved = || {
            Some(Review::Approved {
                proposal: "1".to_owned(),
                by: "bob".to_owned(),
            })
        };
        let draft = || {
            Some(Review::Draft {
                proposal: "1".to_owned(),
                by: "ann".to_owned(),
            })
        };
        for (act, expected) in [
            (Act::Nothing, Allowed(None)),
            (Act::EndGray, Allowed(None)),
            (Act::LowerShare { content: draft() }, Allowed(draft())),
            (Act::LowerShare { content: approved() }, Allowed(approved())),
            (Act::RaiseShare { content: approved() }, Allowed(approved())),
            (Act::RaiseShare { content: draft() }, NeedsProposal),
            (Act::RaiseShare { content: None }, NeedsProposal),
            (Act::Promote { content: approved() }, Allowed(approved())),
            (Act::Promote { content: draft() }, NeedsProposal),
            (Act::Promote { content: None }, NeedsProposal),
            (Act::Undo(LastChange::Other), Allowed(Some(Review::Undo))),
            (Act::Undo(LastChange::Rollback), NeedsProposal),
            (Act::Undo(LastChange::EndOfGray), NeedsProposal),
            (Act::Edit, NeedsProposal),
        ] {
            assert_eq!(judge(act.clone(), None), expected, "{act:?}");
            let of_exempt = match expected {
                NeedsProposal => Allowed(Some(Review::Exempt)),
                free @ Allowed(_) => free,
            };
            assert_eq!(judge(act.clone(), Some(Review::Exempt)), of_exempt, "{act:?}");
        }
    }
}
