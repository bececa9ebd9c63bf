//! Compares two states of the cluster and describes what happened in between.

use muster_sdk::Error;
use muster_sdk::answers::ClusterStatus;
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Process {
    Running,
    /// Ended, with the exit status.
    Ended(String),
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Process::Running => f.write_str("running"),
            Process::Ended(how) => f.write_str(how),
        }
    }
}

/// The state of a node at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NodeState {
    pub(super) id: u64,
    /// The process that `muster dev` started. A node can be ready without it, if a developer started it again.
    pub(super) process: Process,
    pub(super) ready: bool,
    /// The node answers, but shows its state only to users.
    pub(super) needs_login: bool,
    pub(super) reasons: Vec<String>,
    pub(super) leader: Option<u64>,
    /// The members that this node considers dead.
    pub(super) dead: Vec<u64>,
}

impl NodeState {
    pub(super) fn starting(id: u64) -> Self {
        Self {
            id,
            process: Process::Running,
            ready: false,
            needs_login: false,
            reasons: Vec::new(),
            leader: None,
            dead: Vec::new(),
        }
    }

    pub(super) fn of(id: u64, process: Process, status: Result<ClusterStatus, Error>) -> Self {
        let starting = Self {
            process,
            ..Self::starting(id)
        };
        match status {
            Ok(status) => Self {
                ready: status.ready,
                reasons: status.reasons,
                leader: status.leader,
                dead: status
                    .members
                    .iter()
                    .filter(|member| !member.alive)
                    .map(|member| member.id)
                    .collect(),
                ..starting
            },
            // While a node starts, it answers 503 instead.
            Err(Error::Refused { status: 401 | 403, .. }) => Self {
                ready: true,
                needs_login: true,
                ..starting
            },
            Err(error) => Self {
                reasons: vec![error.to_string()],
                ..starting
            },
        }
    }

    /// Why the node is not ready.
    pub(super) fn why(&self) -> String {
        if self.reasons.is_empty() {
            "no reason given".to_owned()
        } else {
            self.reasons.join("; ")
        }
    }
}

/// Returns a line for each event between two states of the same nodes.
pub(super) fn events(before: &[NodeState], now: &[NodeState]) -> Vec<String> {
    let mut lines = Vec::new();
    for (old, new) in before.iter().zip(now) {
        if let (Process::Running, Process::Ended(how)) = (&old.process, &new.process) {
            lines.push(format!("node {} has ended ({how}) and will not be restarted", new.id));
        }
        match (old.ready, new.ready) {
            (true, false) if new.process == Process::Running => {
                lines.push(format!("node {} is not ready: {}", new.id, new.why()));
            }
            (false, true) => lines.push(format!("node {} is ready", new.id)),
            _ => {}
        }
    }
    let (old_leader, new_leader) = (leader(before), leader(now));
    if old_leader != new_leader {
        lines.push(match new_leader {
            Some(id) => format!("node {id} is the leader"),
            None => "no leader: persistent writes are refused".to_owned(),
        });
    }
    for (old, new) in before.iter().zip(now) {
        lines.extend(reachability_events(old, new));
    }
    lines
}

/// Returns a line for each member that one node has lost or found again.
fn reachability_events(old: &NodeState, new: &NodeState) -> Vec<String> {
    let mut lines = Vec::new();
    // A node that does not answer has an empty list of dead members, which says nothing.
    if !new.ready {
        return lines;
    }
    for id in new.dead.iter().filter(|id| !old.dead.contains(id)) {
        lines.push(format!("node {} considers node {id} dead", new.id));
    }
    // Only a ready node's losses were printed.
    if old.ready {
        for id in old.dead.iter().filter(|id| !new.dead.contains(id)) {
            lines.push(format!("node {} can reach node {id} again", new.id));
        }
    }
    lines
}

/// The leader that most nodes report.
fn leader(states: &[NodeState]) -> Option<u64> {
    let said: Vec<_> = states.iter().filter_map(|state| state.leader).collect();
    said.iter()
        .copied()
        .max_by_key(|id| said.iter().filter(|other| *other == id).count())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ready(id: u64, leader: u64) -> NodeState {
        NodeState {
            ready: true,
            leader: Some(leader),
            ..NodeState::starting(id)
        }
    }

    #[test]
    fn equal_states_have_no_events() {
        let states = [ready(1, 1), ready(2, 1)];
        assert!(events(&states, &states).is_empty());
    }

    #[test]
    fn the_end_of_a_leader_and_its_successor_are_reported() {
        let before = [ready(1, 1), ready(2, 1), ready(3, 1)];
        let gone = NodeState {
            process: Process::Ended("signal: 9".to_owned()),
            ..NodeState::starting(1)
        };
        let waiting = |id| NodeState {
            leader: None,
            ..ready(id, 0)
        };
        let between = [gone.clone(), waiting(2), waiting(3)];
        assert_eq!(
            events(&before, &between),
            [
                "node 1 has ended (signal: 9) and will not be restarted",
                "no leader: persistent writes are refused"
            ]
        );
        let seen_dead = |id| NodeState {
            dead: vec![1],
            ..ready(id, 2)
        };
        assert_eq!(
            events(&between, &[gone, seen_dead(2), seen_dead(3)]),
            [
                "node 2 is the leader",
                "node 2 considers node 1 dead",
                "node 3 considers node 1 dead"
            ]
        );
    }

    #[test]
    fn a_node_that_shows_its_state_only_to_users_is_ready() {
        let refused = |status| Error::Refused {
            server: "127.0.0.1:8848".to_owned(),
            status,
            code: None,
            message: String::new(),
        };
        assert!(NodeState::of(1, Process::Running, Err(refused(403))).ready);
        assert!(!NodeState::of(1, Process::Running, Err(refused(503))).ready);
    }

    #[test]
    fn a_node_started_again_by_hand_is_ready_again() {
        let gone = NodeState {
            process: Process::Ended("exit status: 0".to_owned()),
            ..NodeState::starting(1)
        };
        let back = NodeState {
            process: gone.process.clone(),
            ..ready(1, 2)
        };
        assert_eq!(events(&[gone, ready(2, 2)], &[back, ready(2, 2)]), ["node 1 is ready"]);
    }
}
