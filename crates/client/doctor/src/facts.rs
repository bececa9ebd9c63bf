//! All that was seen of a cluster. The rules read nothing else.

use crate::report::NodeReport;
use muster_admin_model::answers::{LdapServers, MemberStatus, UnfinishedRestore};
use muster_admin_model::approval::ConfigProtection;
use muster_admin_model::details::{FailedCall, Obstacle};
use muster_admin_model::logins::Logins;
use muster_admin_model::pods::PodsStatus;
use muster_admin_model::refusals::RefusedRegistration;
use muster_admin_model::sentences::{mentions, mentions_unusable_member};
use muster_admin_model::sites::{SiteReader, SiteStatus};
use muster_model::ErrorKind;
use muster_sdk::pushes::Oversize;
use serde_json::Value;
use std::collections::BTreeMap;

/// The input of [`judge`](crate::judge).
#[derive(Default)]
pub struct Facts {
    /// The clock of the machine that examines.
    pub now_ms: u64,
    pub survey: Survey,
    pub data: Data,
}

/// One round of questions to all nodes.
#[derive(Clone, Default)]
pub struct Survey {
    /// The members of the cluster. Empty if no address has led to it.
    pub(crate) nodes: Vec<Node>,
    /// The addresses that the operator has named.
    pub(crate) addresses: Vec<Address>,
}

/// A member, with the answer from its address or the reason why there is none.
#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) id: u64,
    pub(crate) address: String,
    /// The id of the cluster that lists this member. A stranger can answer at its address.
    pub(crate) cluster_id: Option<String>,
    /// Whether another member reaches it.
    pub(crate) is_alive: bool,
    pub(crate) told: Result<NodeReport, Failure>,
}

/// An address of a node or of a proxy.
#[derive(Clone)]
pub(crate) struct Address {
    /// As `host:port`.
    pub(crate) address: String,
    pub(crate) told: Result<NodeReport, Failure>,
}

/// What an application meets at an address that the operator has named.
#[derive(Clone)]
pub struct Entrance {
    pub(crate) address: String,
    /// `None` for a proxy, and for another name of a member.
    pub(crate) member: Option<u64>,
    pub(crate) grpc_address: String,
    pub(crate) grpc: Grpc,
    /// Whether some requests reach a node of another cluster.
    pub(crate) has_stranger: bool,
    /// For each request that was sent to a proxy, the member that has answered it. Only the check for production sends them.
    pub(crate) answered_by: Vec<Option<u64>>,
}

/// What becomes of a new connection to a port for gRPC.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Grpc {
    Answers,
    /// It is accepted, and then closed or refused in another protocol.
    Closes,
    Hangs,
    /// With the reason.
    Unreached(String),
}

/// Why there is no report.
#[derive(Clone, Debug)]
pub struct Failure {
    pub(crate) kind: FailureKind,
    pub(crate) reason: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FailureKind {
    /// The node runs without the data of a cluster.
    Empty,
    /// The node runs, but has not loaded its data yet.
    Starting,
    Stopping,
    /// The node refuses the login.
    Denied,
    /// A proxy answers that it reaches no node.
    NoUpstream,
    /// A node answers probes at the address, but sends no report.
    Unreported,
    /// Some program answers at the address.
    Unexpected,
    /// No program answers at the address.
    Silent(Obstacle),
}

/// What the cluster stores, and what it is connected to. A part that was not examined stays empty.
#[derive(Clone, Default)]
pub struct Data {
    pub switches: BTreeMap<String, Value>,
    pub protections: Vec<ConfigProtection>,
    pub restores: Vec<UnfinishedRestore>,
    /// `None` if the caller may not list the clients.
    pub logins: Option<Logins>,
    pub pods: Vec<(u64, PodsStatus)>,
    pub ldap: Vec<(u64, LdapServers)>,
    pub sites: Vec<SiteStatus>,
    pub site_readers: Vec<SiteReader>,
    pub namespaces: Vec<String>,
    pub disabled: Vec<DisabledService>,
    pub refusals: Vec<RefusedRegistration>,
    /// A subscription whose client answers no UDP pushes.
    pub polling_example: Option<String>,
    /// Subscriptions whose lists are too large for UDP pushes, one for each reason.
    pub oversize_examples: Vec<(Oversize, String)>,
    /// For each address of a proxy with TLS: when its certificate ends, in seconds since the epoch.
    pub proxy_certificates: Vec<(String, u64)>,
    pub entrances: Vec<Entrance>,
    /// What could not be examined, and why.
    pub unexamined: Vec<(String, String)>,
    /// Whether there are more services than could be read in time.
    pub has_unread_services: bool,
}

/// A service with instances that operators have disabled.
#[derive(Clone)]
pub struct DisabledService {
    /// As `NAMESPACE/GROUP/SERVICE`.
    pub name: String,
    pub since_ms: u64,
}

impl Data {
    /// Leaves out all that names services, configurations or users, for a person who may only read the state of the cluster.
    #[must_use]
    pub fn without_names(self) -> Self {
        let mut pods = self.pods;
        for (_, status) in &mut pods {
            status.instances.clear();
        }
        Self {
            switches: self.switches,
            restores: self.restores,
            ldap: self.ldap,
            unexamined: self.unexamined,
            pods,
            ..Self::default()
        }
    }
}

impl Survey {
    /// Joins the members that `guide` lists with what each of them has told.
    pub fn new(guide: &NodeReport, answers: Vec<Result<NodeReport, Failure>>) -> Self {
        let cluster_id = guide.cluster_id();
        let witnesses = answers.iter().flatten().filter(|told| told.cluster_id() == cluster_id);
        let witnesses: Vec<_> = witnesses.collect();
        let is_alive = |member: &MemberStatus| {
            let others = witnesses.iter().filter(|told| told.id() != member.id);
            let mut views = others.flat_map(|told| &told.status.members).peekable();
            match views.peek() {
                Some(_) => views.any(|seen| seen.id == member.id && seen.alive),
                None => member.alive,
            }
        };
        let alive: Vec<_> = guide.members().iter().map(is_alive).collect();
        let node = |((member, is_alive), told): ((&MemberStatus, _), _)| Node {
            id: member.id,
            address: member.client_address.clone(),
            cluster_id: cluster_id.map(str::to_owned),
            is_alive,
            told,
        };
        Self {
            nodes: guide.members().iter().zip(alive).zip(answers).map(node).collect(),
            addresses: Vec::new(),
        }
    }

    /// Adds the node that has collected the survey, if it is no member.
    #[must_use]
    pub fn seen_from(mut self, own: NodeReport) -> Self {
        if self.node(own.id()).is_none() {
            let address = "this address".to_owned();
            self.addresses.push(Address { address, told: Ok(own) });
        }
        self
    }

    /// Returns the reports of the members, without those of other nodes at their addresses.
    pub(crate) fn reports(&self) -> Vec<&NodeReport> {
        self.nodes.iter().filter_map(Node::report).collect()
    }

    /// Returns the ids of the members that answer all questions.
    pub fn ready_members(&self) -> Vec<u64> {
        let ready = self.reports().into_iter().filter(|told| told.status.ready);
        ready.map(NodeReport::id).collect()
    }

    pub(crate) fn node(&self, id: u64) -> Option<&Node> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Whether a member has running clients whose login is in this state: `old` or `ended`.
    pub fn has_logins(&self, state: &str) -> bool {
        let series = format!("muster_auth_clients{{login=\"{state}\"}}");
        self.reports().iter().any(|told| told.metric(&series) > 0.0)
    }

    /// Returns the number of subscriptions that get no UDP pushes for this reason.
    pub(crate) fn oversized_pushes(&self, oversize: Oversize) -> u64 {
        let name = match oversize {
            Oversize::Fragments => "muster_push_subscriptions_losing_fragments",
            _ => "muster_push_subscriptions_too_large",
        };
        self.reports().into_iter().map(|told| told.metric(name) as u64).sum()
    }

    /// Returns the number of subscriptions whose clients answer no UDP pushes.
    pub(crate) fn unanswered_pushes(&self) -> u64 {
        let of_member = |told: &NodeReport| told.metric("muster_push_subscriptions_unanswered") as u64;
        self.reports().into_iter().map(of_member).sum()
    }

    /// Whether a member that runs has needed more time than it got.
    pub(crate) fn has_slow_member(&self) -> bool {
        self.nodes.iter().any(|node| self.is_slow(node.id))
    }

    pub(crate) fn is_slow(&self, id: u64) -> bool {
        self.node(id).is_some_and(|node| match &node.told {
            Ok(told) => told.is_partial,
            Err(failure) => node.is_alive && failure.kind == FailureKind::Unreported,
        })
    }

    /// Returns how another node at the address of member `id` has refused a member.
    pub(crate) fn wrong_node_at(&self, id: u64) -> Option<&FailedCall> {
        let mut calls = self.reports().into_iter().filter_map(|told| told.failed_call(id));
        calls.find(|call| call.obstacle == Obstacle::WrongNode)
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.reports().iter().any(|told| told.status.leader.is_some())
    }
}

impl NodeReport {
    /// The members of the cluster, as this node knows them.
    pub fn members(&self) -> &[MemberStatus] {
        &self.status.members
    }
}

impl Node {
    /// Returns the report, if it is that of this member.
    pub(crate) fn report(&self) -> Option<&NodeReport> {
        let told = self.told.as_ref().ok()?;
        (told.id() == self.id && !self.is_foreign(told)).then_some(told)
    }

    /// Whether `told` is the report of another cluster than that of this member.
    pub(crate) fn is_foreign(&self, told: &NodeReport) -> bool {
        if !self.is_alive && told.has_fault("second_cluster") && told.members().len() == 1 {
            return self.cluster_id.is_none() || self.cluster_id.as_deref() != told.cluster_id();
        }
        match (self.cluster_id.as_deref(), told.cluster_id()) {
            (Some(own), Some(theirs)) => own != theirs,
            _ => false,
        }
    }

    /// Whether this node says why it cannot call member `id`.
    pub(crate) fn cannot_use(&self, id: u64) -> bool {
        match &self.told {
            Ok(told) => {
                let mut faults = told.status.faults.iter();
                faults.any(|fault| fault.cause == "refused" && fault.peer == Some(id))
            }
            Err(failure) => mentions_unusable_member(&failure.reason, id),
        }
    }
}

impl Failure {
    pub(crate) fn new(kind: FailureKind, reason: String) -> Self {
        Self { kind, reason }
    }

    /// For a node that has refused the question with these words, or that names them as its reasons.
    pub(crate) fn of_answer(reason: String) -> Self {
        let kinds = [
            (ErrorKind::NoRaftGroup, FailureKind::Empty),
            (ErrorKind::Starting, FailureKind::Starting),
            (ErrorKind::Stopping, FailureKind::Stopping),
        ];
        let named = kinds.into_iter().find(|(kind, _)| mentions(&reason, *kind));
        let kind = named.map_or(FailureKind::Unreported, |(_, kind)| kind);
        Self { kind, reason }
    }

    /// For a question that the node has not answered.
    pub fn unanswered(reason: String) -> Self {
        Self {
            kind: FailureKind::Silent(Obstacle::Other),
            reason,
        }
    }

    pub(crate) fn is_silence(&self) -> bool {
        matches!(self.kind, FailureKind::Silent(_))
    }
}
