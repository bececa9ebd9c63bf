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
