//! What one node has told about itself.

use muster_admin_model::answers::{ClusterStatus, MemberReport};
use muster_admin_model::details::{FailedCall, NodeDetails};
use muster_admin_model::sentences::mentions;
use muster_model::ErrorKind;
use std::collections::BTreeMap;

const YOUNG_MS: u64 = 15_000;

/// The answer of a node.
#[derive(Clone)]
pub struct NodeReport {
    pub(crate) status: ClusterStatus,
    /// By name with labels.
    pub(crate) metrics: BTreeMap<String, f64>,
    /// Why a write at this member has failed.
    pub(crate) write_error: Option<String>,
    /// `None` if the node has told only its status and its metrics.
    pub(crate) details: Option<NodeDetails>,
    /// Whether the node has told only its status and its metrics in time.
    pub(crate) is_partial: bool,
}

impl From<MemberReport> for NodeReport {
    fn from(report: MemberReport) -> Self {
        Self {
            status: report.status,
            metrics: parse(&report.metrics),
            write_error: report.write_error,
            details: report.details,
            is_partial: false,
        }
    }
}

impl NodeReport {
    /// For the status and the metrics of a node whose report has failed with `error`.
    pub(crate) fn partial(self, error: String) -> Self {
        Self {
            write_error: Some(error),
            is_partial: true,
            ..self
        }
    }

    /// Whether the node has started so lately that the members may not have noticed each other yet.
    pub(crate) fn is_young(&self) -> bool {
        self.details
            .as_ref()
            .is_some_and(|details| details.uptime_ms < YOUNG_MS)
    }

    pub(crate) fn id(&self) -> u64 {
        self.status.local
    }

    /// Returns 0 for a metric that the node does not have.
    pub(crate) fn metric(&self, name: &str) -> f64 {
        self.metrics.get(name).copied().unwrap_or(0.0)
    }

    /// Returns the labels of each series of the metric `name` that is above 0, without the last quote.
    pub(crate) fn raised(&self, name: &'static str) -> impl Iterator<Item = &str> {
        let raised = self.metrics.iter().filter(|(_, value)| **value > 0.0);
        raised.filter_map(move |(series, _)| series.strip_prefix(name)?.strip_prefix('{')?.strip_suffix("\"}"))
    }

    /// `None` until the node belongs to a cluster with an id.
    pub(crate) fn cluster_id(&self) -> Option<&str> {
        cluster_id_in(&self.metrics)
    }

    pub(crate) fn setting(&self, key: &str) -> Option<&str> {
        self.details.as_ref()?.settings.get(key).map(String::as_str)
    }

    /// Such a node also fails to read its files and to look up names, although nothing is wrong with them.
    pub(crate) fn is_out_of_files(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.is_out_of_files)
    }

    /// Whether the port for members takes calls without TLS.
    pub(crate) fn accepts_plain_members(&self) -> bool {
        self.setting("peer.proof") == Some("none") || self.setting("peer.plaintext_too") == Some("true")
    }

    pub(crate) fn failed_call(&self, member: u64) -> Option<&FailedCall> {
        let calls = &self.details.as_ref()?.failed_calls;
        calls.iter().find(|call| call.member == member)
    }

    pub(crate) fn has_fault(&self, cause: &str) -> bool {
        self.status.faults.iter().any(|fault| fault.cause == cause)
    }

    pub(crate) fn has_reason(&self, kind: ErrorKind) -> bool {
        self.status.reasons.iter().any(|reason| mentions(reason, kind))
    }

    /// Whether the node knows that its cluster has removed or replaced it.
    pub(crate) fn is_retired(&self) -> bool {
        self.has_reason(ErrorKind::MemberRemoved)
    }

    /// Orders the views of the members: the greatest is the one to go by.
    pub(crate) fn authority(&self) -> impl Ord + use<> {
        let status = &self.status;
        let takes_part = !self.is_retired() && !self.has_fault("duplicate");
        let is_no_stray = status.members.len() > 1;
        let is_current = status.quorum && status.leader.is_some();
        (takes_part, is_no_stray, is_current, status.applied_index)
    }
}

pub(crate) fn cluster_id_in(metrics: &BTreeMap<String, f64>) -> Option<&str> {
    let mut raised = metrics.iter().filter(|(_, value)| **value > 0.0);
    raised.find_map(|(series, _)| {
        series
            .strip_prefix("muster_raft_cluster_info{id=\"")?
            .strip_suffix("\"}")
    })
}

pub(crate) fn parse(text: &str) -> BTreeMap<String, f64> {
    let value = |line: &str| {
        // A label can contain spaces.
        let (name, value) = line.rsplit_once(' ')?;
        Some((name.to_owned(), value.parse().ok()?))
    };
    text.lines().filter_map(value).collect()
}
