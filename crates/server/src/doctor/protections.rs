//! Finds protections whose proposals nobody can approve.

use muster_sdk::approval::ConfigProtection;
use muster_sdk::{Client, Error};

/// Returns a sentence for each of them.
pub(super) async fn examine(client: &Client) -> Vec<String> {
    let sentence = |it: &ConfigProtection| {
        let ConfigProtection { pattern, reviewers, .. } = it;
        format!("nobody can approve changes of {pattern}: name a reviewer with `muster role add {reviewers} USER`")
    };
    match client.protections().await {
        Ok(list) => list
            .protections
            .iter()
            .filter(|it| it.lacks_reviewers)
            .map(sentence)
            .collect(),
        // An account for monitoring may read no configurations, and an earlier release has no protections.
        Err(Error::Refused {
            status: 403 | 404 | 501,
            ..
        }) => Vec::new(),
        Err(error) => vec![format!("the protections cannot be examined: {error}")],
    }
}
