//! How long the approval of a gray version lasts.
//!
//! Its reviewer has compared it with one main content. If it spread after that content has changed, it would take the change from its new
//! clients. A new share keeps an approval only while that holds, so it is enough to look back to the last write of the gray version.

use crate::{Entry, Review, Version};

/// Returns the review of `gray`, unless that is an approval beside another main content than `main`.
pub(crate) fn lasting_review(history: &[Version], gray: &Entry, main: Option<&Entry>) -> Option<Review> {
    let is_approved = matches!(gray.review, Some(Review::Approved { .. }));
    // A deletion of the main content ends all gray versions. So if there is none now, the reviewer saw none either.
    if is_approved && main.is_some_and(|main| has_changed_since(history, main, gray.version)) {
        return None;
    }
    gray.review.clone()
}

fn has_changed_since(history: &[Version], main: &Entry, number: u64) -> bool {
    let mut earlier = main;
    // Newest first, so one pass follows the replacements back.
    for version in history {
        if earlier.version > number && version.entry.version == earlier.replaces {
            earlier = &version.entry;
        }
    }
    // It was created later, or the history has dropped a step.
    let is_unknown = earlier.version > number;
    is_unknown || earlier.md5 != main.md5
}
