//! What the members of a cluster have answered. `nodes.rs` asks, and `diagnosis.rs` judges.

use crate::next_start::Cause;
use muster_model::ErrorKind;
use muster_sdk::answers::{ClusterStatus, MemberReport};
use muster_sdk::sentences::{mentions, mentions_unusable_member};
use std::collections::BTreeMap;

/// A member, with the answer from its address or the reason why there is none.
pub(super) struct Node {
    pub(super) id: u64,
    pub(super) address: String,
    /// The id of the cluster that lists this member. It comes from the node that the command names, because a stranger can answer at
    /// the address of any member.
    pub(super) cluster_id: Option<String>,
    /// Whether the other members reach it.
    pub(super) is_alive: bool,
    pub(super) told: Result<NodeReport, Failure>,
}

pub(super) struct NodeReport {
    pub(super) status: ClusterStatus,
    /// The metrics, by name with labels.
    pub(super) metrics: BTreeMap<String, f64>,
    /// Why a write at this member has failed.
    pub(super) write_error: Option<String>,
}

/// Why a node has sent no report.
pub(super) struct Failure {
    pub(super) kind: FailureKind,
    pub(super) reason: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FailureKind {
    /// The node runs without the data of a cluster.
    Empty,
    /// The node runs, but has not loaded its data yet.
    Starting,
    Other,
}

impl From<MemberReport> for NodeReport {
    fn from(report: MemberReport) -> Self {
        Self {
            status: report.status,
            metrics: parse(&report.metrics),
            write_error: report.write_error,
        }
    }
}

impl NodeReport {
    /// Returns 0 for a metric that the node does not have.
    pub(super) fn metric(&self, name: &str) -> f64 {
        self.metrics.get(name).copied().unwrap_or(0.0)
    }

    pub(super) fn cluster_id(&self) -> Option<&str> {
        cluster_id(&self.metrics)
    }

    /// Names the standing of a member, unless all is well. Nodes before version 0.6.0 do not tell it.
    pub(super) fn standing_note(&self) -> Option<String> {
        let labels = raised(&self.metrics, "muster_node_standing").next()?;
        let word = labels.strip_prefix("standing=\"")?;
        let is_well = word == "serving";
        (!is_well).then(|| format!("the standing of member {} is {word}", self.status.local))
    }

    /// Returns the files that the node has refused, or that its next start could not use.
    pub(super) fn unusable_files(&self) -> Vec<(String, Cause)> {
        let file = |labels: &str| {
            let (cause, file) = labels.strip_prefix("cause=\"")?.split_once("\",file=\"")?;
            let cause = Cause::ALL.into_iter().find(|known| known.label() == cause);
            let file = file.replace("\\\\", "\\").replace("\\\"", "\"");
            Some((file, cause.unwrap_or(Cause::WrongContent)))
        };
        raised(&self.metrics, "muster_unusable_files")
            .filter_map(file)
            .collect()
    }

    pub(super) fn has_fault(&self, cause: &str) -> bool {
        self.status.faults.iter().any(|fault| fault.cause == cause)
    }
}

/// Returns the labels of each series of the metric `name` that is above 0.
fn raised<'a>(metrics: &'a BTreeMap<String, f64>, name: &'static str) -> impl Iterator<Item = &'a str> {
    let raised = metrics.iter().filter(|(_, value)| **value > 0.0);
    raised.filter_map(move |(series, _)| series.strip_prefix(name)?.strip_prefix('{')?.strip_suffix("\"}"))
}

/// Returns the id of the cluster of the node that has these metrics. Nodes before version 0.5.0 do not tell it.
pub(super) fn cluster_id(metrics: &BTreeMap<String, f64>) -> Option<&str> {
    raised(metrics, "muster_raft_cluster_info")
        .next()?
        .strip_prefix("id=\"")
}

pub(super) fn parse(text: &str) -> BTreeMap<String, f64> {
    let value = |line: &str| {
        // A label can contain spaces.
        let (name, value) = line.rsplit_once(' ')?;
        Some((name.to_owned(), value.parse().ok()?))
    };
    text.lines().filter_map(value).collect()
}

impl From<&str> for Failure {
    fn from(reason: &str) -> Self {
        let kind = if mentions(reason, ErrorKind::NoRaftGroup) {
            FailureKind::Empty
        } else if mentions(reason, ErrorKind::Starting) {
            FailureKind::Starting
        } else {
            FailureKind::Other
        };
        let reason = reason.to_owned();
        Self { kind, reason }
    }
}

impl Node {
    /// Whether this node says why it cannot call member `id`.
    pub(super) fn cannot_use(&self, id: u64) -> bool {
        match &self.told {
            Ok(told) => {
                let mut faults = told.status.faults.iter();
                faults.any(|fault| fault.cause == "refused" && fault.peer == Some(id))
            }
            Err(failure) => mentions_unusable_member(&failure.reason, id),
        }
    }
}

impl NodeReport {
    /// Whether the node may have lost the end of its log.
    pub(super) fn is_in_doubt(&self) -> bool {
        let mut reasons = self.status.reasons.iter();
        reasons.any(|reason| mentions(reason, ErrorKind::LogInDoubt))
    }
}
