//! The members, as Raft and the failure detector of this node see them.

use crate::operations::Operations;
use muster_admin_model::answers;
use muster_consensus::{RaftMember, Role, Status};
use muster_membership::{BackupReport, MemberInfo, MemberView, Report, StorageReport, View};
use muster_model::{Member, MemberId};
use muster_naming::Naming;
use std::collections::BTreeMap;
use std::time::Instant;

/// A member, and what it tells about itself.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct MemberStatus {
    pub id: u64,
    pub client_address: String,
    pub peer_address: String,
    pub role: &'static str,
    pub voter: bool,
    pub alive: bool,
    pub ready: bool,
    pub last_seen_ms: Option<u64>,
    pub skew_ms: i64,
    pub matched_index: Option<u64>,
    pub version: Option<String>,
    /// Why it does not serve clients, or only in part.
    pub reasons: Vec<String>,
    pub applied_index: Option<u64>,
    /// The committed entries of the Raft log that it has not applied yet.
    pub lag: Option<u64>,
    /// Why it does not answer.
    pub ping_error: Option<String>,
    pub storage: Option<StorageReport>,
    pub connections: Option<u64>,
    /// These are only for the console.
    pub ephemeral_instances: Option<u64>,
    pub subscriptions: Option<u64>,
    pub backup: Option<BackupReport>,
}

impl From<MemberStatus> for answers::MemberStatus {
    fn from(member: MemberStatus) -> Self {
        Self {
            id: member.id,
            client_address: member.client_address,
            peer_address: member.peer_address,
            role: member.role.to_owned(),
            voter: member.voter,
            alive: member.alive,
            ready: member.ready,
            last_seen_ms: member.last_seen_ms,
            skew_ms: Some(member.skew_ms),
            matched_index: member.matched_index,
            version: member.version,
            reasons: member.reasons,
            applied_index: member.applied_index,
            lag: member.lag,
            connections: member.connections,
            ping_error: member.ping_error,
            storage_key: member.storage.as_ref().map(|it| it.key.clone()),
            storage_warnings: member.storage.map(|it| it.warnings).unwrap_or_default(),
        }
    }
}

pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Learner => "learner",
        Role::Stopped => "stopped",
    }
}

/// The role of a member, as far as this node knows.
fn role_of(id: MemberId, local: MemberId, status: &Status, raft: Option<&RaftMember>) -> &'static str {
    if id == local {
        return role_name(status.role);
    }
    match raft {
        None => "unknown",
        Some(_) if status.leader == Some(id) => "leader",
        Some(member) if member.voter => "follower",
        Some(_) => "learner",
    }
}

/// All members. This node adds its own report, with the `reasons` why it is not ready.
pub fn of_cluster(
    operations: &Operations,
    naming: &Naming,
    reasons: Vec<String>,
    status: &Status,
    view: &View,
) -> Vec<MemberStatus> {
    let mut known = naming.membership().known();
    known.entry(view.local).or_default().report = Some(Report {
        version: operations.parts.version.clone(),
        reasons,
        applied_index: Some(status.applied_index),
        ephemeral_instances: Some(naming.ephemeral().counts().instances as u64),
        subscriptions: Some(naming.push().subscriptions_count() as u64),
        ..naming.membership().own_report().unwrap_or_default()
    });
    members(status, view, &known, operations.parts.clock.now())
}

/// Lists each member once: those of the failure detector, and then those that only Raft knows so far.
fn members(status: &Status, view: &View, known: &BTreeMap<MemberId, MemberInfo>, now: Instant) -> Vec<MemberStatus> {
    let watched = view.members.iter().map(|seen| (&seen.member, Some(seen)));
    let is_watched = |id| view.members.iter().any(|seen| seen.member.id == id);
    let unwatched = status.members.iter().filter(|raft| !is_watched(raft.member.id));
    let mut rows = Vec::new();
    for (member, seen) in watched.chain(unwatched.map(|raft| (&raft.member, None))) {
        let mut row = MemberStatus::in_raft(member, view.local, status);
        if let Some(seen) = seen {
            row.add_liveness(seen, now);
        }
        if let Some(info) = known.get(&member.id) {
            row.add_report(info, status.committed_index);
        }
        rows.push(row);
    }
    rows
}

impl MemberStatus {
    /// What Raft knows of a member. It counts as dead until [`Self::add_liveness`] says otherwise.
    fn in_raft(member: &Member, local: MemberId, status: &Status) -> Self {
        let raft = status.members.iter().find(|raft| raft.member.id == member.id);
        Self {
            id: member.id.0,
            client_address: member.client_address.clone(),
            peer_address: member.peer_address.clone(),
            role: role_of(member.id, local, status, raft),
            voter: raft.is_some_and(|raft| raft.voter),
            matched_index: raft.and_then(|raft| raft.matched_index),
            ..Self::default()
        }
    }

    fn add_liveness(&mut self, seen: &MemberView, now: Instant) {
        self.alive = seen.alive;
        self.ready = seen.ready;
        self.skew_ms = seen.skew_ms;
        self.last_seen_ms = seen
            .last_seen
            .map(|at| now.saturating_duration_since(at).as_millis() as u64);
    }

    /// Adds what the member has last reported. `alive` must be set before.
    fn add_report(&mut self, info: &MemberInfo, committed_index: u64) {
        self.ping_error.clone_from(&info.ping_error);
        let Some(report) = &info.report else { return };
        self.version = Some(report.version.clone());
        self.applied_index = report.applied_index;
        // The rest describes a running process. For a dead member, old values would look like current ones.
        if !self.alive {
            return;
        }
        self.reasons.clone_from(&report.reasons);
        self.lag = report
            .applied_index
            .map(|applied| committed_index.saturating_sub(applied));
        self.ephemeral_instances = report.ephemeral_instances;
        self.subscriptions = report.subscriptions;
        self.storage.clone_from(&report.storage);
        self.connections = report.connections.map(|connections| connections.open.into());
        self.backup = report.backup;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use std::time::Duration;

    fn member(id: u64) -> Member {
        Member {
            id: MemberId(id),
            client_address: format!("10.0.0.{id}:8848"),
            peer_address: format!("10.0.0.{id}:9849"),
        }
    }

    fn raft(id: u64, voter: bool) -> RaftMember {
        RaftMember {
            member: member(id),
            voter,
            matched_index: None,
        }
    }

    fn follower_of_2() -> Status {
        Status {
            role: Role::Follower,
            term: 3,
            leader: Some(MemberId(2)),
            last_log_index: 9,
            committed_index: 8,
            applied_index: 7,
            snapshot_index: 6,
            purged_index: 0,
            quorum_silent: None,
            members: vec![raft(1, true), raft(2, true), raft(3, false)],
            initialized: true,
            disputed: false,
            in_doubt: false,
            diverged_states: 0,
            levels: muster_consensus::LevelStatus::default(),
            health: muster_consensus::Health::default(),
            fatal: None,
        }
    }

    #[test]
    fn a_node_reports_the_state_of_each_member_in_raft_and_in_the_membership() {
        let now = muster_runtime::Clock::system().now();
        let seen = |id, alive, last_seen| MemberView {
            member: member(id),
            alive,
            ready: alive,
            is_behind: false,
            last_seen,
            skew_ms: 0,
        };
        let view = View {
            local: MemberId(1),
            members: vec![seen(1, true, None), seen(2, true, Some(now)), seen(4, false, None)],
            belongs: true,
            quorum: true,
            epoch: 4,
            since: now,
        };
        let report = |reason: &str| MemberInfo {
            report: Some(Report {
                version: "9".to_owned(),
                reasons: vec![reason.to_owned()],
                applied_index: Some(5),
                ephemeral_instances: Some(7),
                subscriptions: None,
                backup: None,
                storage: None,
                connections: None,
            }),
            ping_error: None,
        };
        let mut known = BTreeMap::from([(MemberId(2), report("loading")), (MemberId(4), report("old"))]);
        known.get_mut(&MemberId(4)).unwrap().ping_error = Some("refused".to_owned());
        let shown = members(&follower_of_2(), &view, &known, now + Duration::from_millis(12));
        let of = |field: &str| -> Vec<Value> {
            let members = shown
                .iter()
                .map(|member| json!(answers::MemberStatus::from(member.clone())));
            members.map(|member| member[field].clone()).collect()
        };
        assert_eq!(of("id"), [1, 2, 4, 3]);
        assert_eq!(of("role"), ["follower", "leader", "unknown", "learner"]);
        assert_eq!(of("alive"), [true, true, false, false]);
        assert_eq!(of("last_seen_ms"), [json!(null), json!(12), json!(null), json!(null)]);
        assert_eq!(of("version"), [json!(null), json!("9"), json!("9"), json!(null)]);
        assert_eq!(of("reasons"), [json!([]), json!(["loading"]), json!([]), json!([])]);
        assert_eq!(of("lag"), [json!(null), json!(3), json!(null), json!(null)]);
        let instances: Vec<_> = shown.iter().map(|member| member.ephemeral_instances).collect();
        assert_eq!(instances, [None, Some(7), None, None]);
        assert_eq!(
            of("ping_error"),
            [json!(null), json!(null), json!("refused"), json!(null)]
        );
    }
}
