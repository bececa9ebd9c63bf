//! The adapter for errors that arrive as a sentence without a code. They come from:
//!
//! - Nacos's calls;
//! - the status of members, sites and the link, whose formats have only sentences.
//!
//! A new refusal of the admin API needs no row here. A new sentence of a status does.

use muster_model::ErrorKind;

/// Parts of sentences. A sentence can quote another one, so the more specific parts come first.
const PARTS: &[(&str, ErrorKind)] = &[
    ("no memory for more long requests", ErrorKind::NoRequestMemory),
    ("must not be . or ..", ErrorKind::DotsAsName),
    ("the content is blank", ErrorKind::Empty),
    ("bytes, more than", ErrorKind::TooLarge),
    ("the encrypted data key", ErrorKind::InvalidDataKey),
    ("has reached its limit of", ErrorKind::LimitReached),
    ("would replace it by plain text", ErrorKind::ConfigEncrypted),
    ("is a copy: its client uses", ErrorKind::InstanceIsCopy),
    ("change it at its home", ErrorKind::ConfigReadOnly),
    ("leads to muster", ErrorKind::NacosIsMuster),
    ("cannot reach Nacos", ErrorKind::NacosUnreachable),
    ("refuses the login of", ErrorKind::NacosDenied),
    ("Nacos does not list", ErrorKind::CopyMissingAtNacos),
    ("Nacos still lists a copy", ErrorKind::CopyLeftAtNacos),
    ("Nacos does not show the change yet", ErrorKind::NacosBehind),
    ("Nacos's history lacks this change", ErrorKind::NotInNacosHistory),
    (
        "it has changed at Nacos while the link was down",
        ErrorKind::ChangedWhileUnlinked,
    ),
    ("both sides have changed it", ErrorKind::ChangedOnBothSides),
    ("a backup was restored in muster", ErrorKind::BackupRestored),
    (
        "Nacos has one content in the default namespace",
        ErrorKind::DefaultNamespacesDiffer,
    ),
    ("another content than its database has", ErrorKind::NacosCacheStale),
    ("Nacos still serves a beta release", ErrorKind::BetaLeftAtNacos),
    ("muster refuses", ErrorKind::CopyRefused),
    ("migrate resolve", ErrorKind::Undecided),
    ("unknown user or wrong password", ErrorKind::WrongPassword),
    ("too many failed logins", ErrorKind::TooManyLogins),
    ("has no role; an administrator gives it one", ErrorKind::NoRole),
    ("the LDAP directory cannot check passwords", ErrorKind::LdapUnavailable),
    ("has no permission", ErrorKind::NoPermission),
    ("only administrators may do this", ErrorKind::AdminOnly),
    ("log in first", ErrorKind::LoginRequired),
    ("the token has expired", ErrorKind::TokenExpired),
    ("log in again", ErrorKind::TokenInvalid),
    ("is the last administrator", ErrorKind::LastAdmin),
    ("must not contain", ErrorKind::IllegalCharacter),
    ("should not exceed", ErrorKind::TooLong),
    ("For input string", ErrorKind::NotANumber),
    ("is required", ErrorKind::Required),
    ("the configuration has changed", ErrorKind::ConfigChanged),
    ("still has instances", ErrorKind::ServiceNotEmpty),
    ("already exists", ErrorKind::AlreadyExists),
    ("did not find the Leader node", ErrorKind::NoLeader),
    ("outcome unknown", ErrorKind::OutcomeUnknown),
    ("disk almost full", ErrorKind::DiskFull),
    ("this node is full", ErrorKind::NodeFull),
    ("too many", ErrorKind::Busy),
    ("node is starting", ErrorKind::Starting),
    ("the node is stopping", ErrorKind::Stopping),
    ("its status is", ErrorKind::NotReady),
    ("ephemeral instances are not loaded", ErrorKind::EphemeralNotLoaded),
    ("persistent instances are not loaded", ErrorKind::PersistentNotLoaded),
    ("the clock of this node is", ErrorKind::ClockWrong),
    ("times from before the clock", ErrorKind::TimesWrong),
    ("belongs to no raft group yet", ErrorKind::NoRaftGroup),
    ("not a member of the cluster any more", ErrorKind::MemberRemoved),
    ("other members hold different data", ErrorKind::DataDisputed),
    ("had different data and has reloaded", ErrorKind::DataReloaded),
    ("a cluster of its own", ErrorKind::SecondCluster),
    ("a second node with the id of member", ErrorKind::DuplicateRefused),
    ("the id of this node already runs", ErrorKind::DuplicateMember),
    ("this node cannot use member", ErrorKind::MemberUnusable),
    ("this node is behind", ErrorKind::Behind),
    ("this node has caught up", ErrorKind::CaughtUp),
    ("the disk is almost full", ErrorKind::DiskFull),
    ("for a sync", ErrorKind::SlowDisk),
    ("too little CPU time", ErrorKind::CpuStarved),
    ("only small packets pass", ErrorKind::SmallPacketsOnly),
    ("for packet loss", ErrorKind::PacketLoss),
    ("a round trip to member", ErrorKind::LongRoundTrip),
    ("calls to member", ErrorKind::CallsFail),
    ("calls from member", ErrorKind::CallsDoNotArrive),
    ("raft has stopped", ErrorKind::RaftStopped),
    ("overriddenServerStatus is", ErrorKind::StatusOverridden),
    ("raft log is in doubt", ErrorKind::LogInDoubt),
    ("no raft leader", ErrorKind::NoLeader),
    ("are not applied yet", ErrorKind::WritesNotApplied),
    ("does not answer", ErrorKind::NoAnswer),
    ("not found", ErrorKind::NotFound),
    ("there are more than", ErrorKind::TooManyValues),
    ("has more than", ErrorKind::TooLong),
    ("must have at most", ErrorKind::NameTooLong),
    ("must not be empty", ErrorKind::NameEmpty),
    ("is empty", ErrorKind::Empty),
];

/// Returns the most specific kind that `sentence` names.
pub fn kind_of(sentence: &str) -> Option<ErrorKind> {
    let (_, kind) = PARTS.iter().find(|(part, _)| sentence.contains(part))?;
    Some(*kind)
}

/// Whether one of the reasons that `sentence` lists has this kind.
pub fn mentions(sentence: &str, kind: ErrorKind) -> bool {
    PARTS
        .iter()
        .any(|(part, its_kind)| *its_kind == kind && sentence.contains(part))
}

/// Returns the parts of `sentence` that refuse a member for its release, each with the step to take.
pub fn refusals_of_releases(sentence: &str) -> impl Iterator<Item = &str> {
    sentence.match_indices(" runs muster ").filter_map(|(middle, _)| {
        let refusal = &sentence[sentence[..middle].rfind("member ")?..];
        let last_words = "and start them";
        Some(&refusal[..refusal.find(last_words)? + last_words.len()])
    })
}

/// Whether `sentence` says that a node cannot use the member `id`.
pub fn mentions_unusable_member(sentence: &str, id: u64) -> bool {
    sentence.contains(&format!("cannot use member {id} "))
}

/// Whether a connection has failed because of TLS. `Unreachable` of the SDK has only a sentence for each server.
pub fn mentions_tls(sentence: &str) -> bool {
    sentence.contains("TLS") || sentence.contains("certificate")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_is_hidden_by_an_earlier_one() {
        for (part, kind) in PARTS {
            assert_eq!(kind_of(part), Some(*kind), "{part}");
        }
    }

    fn source_text(path: &std::path::Path) -> String {
        if ["sentences.rs", "tests", "tests.rs"]
            .iter()
            .any(|name| path.ends_with(name))
        {
            return String::new();
        }
        match std::fs::read_dir(path) {
            Ok(entries) => entries.map(|entry| source_text(&entry.unwrap().path())).collect(),
            Err(_) if path.extension().is_some_and(|it| it == "rs") => std::fs::read_to_string(path).unwrap(),
            Err(_) => String::new(),
        }
    }

    /// A status that is reworded would silently lose its translation, and its meaning for `doctor`.
    #[test]
    fn the_product_still_has_each_part() {
        let source = source_text(concat!(env!("CARGO_MANIFEST_DIR"), "/../..").as_ref());
        for (part, _) in PARTS {
            assert!(source.contains(part), "{part}");
        }
    }
}
