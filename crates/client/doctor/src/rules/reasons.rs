//! Tells the reasons that a node gives for not being ready from those that only follow from another problem.

use muster_admin_model::sentences::mentions;
use muster_model::ErrorKind;

const CONSEQUENCES: [ErrorKind; 7] = [
    ErrorKind::Starting,
    ErrorKind::NoLeader,
    ErrorKind::EphemeralNotLoaded,
    ErrorKind::CallsFail,
    ErrorKind::CallsDoNotArrive,
    ErrorKind::MemberUnusable,
    ErrorKind::WritesNotApplied,
];

/// Whether `reason` says nothing new while its cause is known. A reason that offers `--force-open` would be bad advice then.
pub(super) fn is_consequence(reason: &str) -> bool {
    reason.contains("--force-open") || CONSEQUENCES.iter().any(|kind| mentions(reason, *kind))
}

/// Returns the reasons of a node that is not ready, without those that each start has.
pub(super) fn of_start(reasons: &str) -> String {
    let mut telling = Vec::new();
    for part in reasons.split("; ") {
        // These two introduce further reasons.
        let part = part.rsplit("no raft group yet: ").next().unwrap_or(part);
        let part = part.trim_start_matches("this node is starting: ");
        let part = part.trim_start_matches("this node is down: ");
        let is_usual = [ErrorKind::Starting, ErrorKind::NoLeader, ErrorKind::EphemeralNotLoaded];
        let is_filler = part.starts_with("no answer from") || part.ends_with("this node takes part in no cluster");
        // The other members run, so that way out is the wrong one.
        if !is_filler && !part.contains("--force-open") && !is_usual.iter().any(|kind| mentions(part, *kind)) {
            telling.push(part);
        }
    }
    match telling.is_empty() {
        true => "it waits for the other members".to_owned(),
        false => telling.join("; "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_reasons_that_tell_something_are_kept_of_a_start() {
        let reasons = "this node is starting: ephemeral instances are not loaded: this node waits to join its cluster; this node belongs \
                       to no raft group yet: member 3 is unreachable; no raft leader: persistent writes are refused";
        assert_eq!(of_start(reasons), "member 3 is unreachable");
        assert_eq!(of_start("the node is starting"), "it waits for the other members");
    }
}
