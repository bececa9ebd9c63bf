//! How a member with an empty data folder joins: it bootstraps the group, or the leader adds it again.
//!
//! Such a member is new, or it has lost its disk. A member that lost its disk no longer knows its votes and the entries
//! that it has acknowledged. If it took part under its old id, it could vote twice in a term, or help a shorter log to
//! a majority. So it serves no call of Raft until it knows which case it is. It asks all founders, and then:
//!
//! - **Every founder has reported that it knows of no group**: bootstrap the group, as the others do. A majority is not
//!   enough: two members that lost their disks would start a second group while the third still holds the data. If
//!   another majority of founders has started the group in the meantime, this member has given no vote there, and
//!   simply takes its place. With [`Config::joins`](crate::Config::joins), it asks the leader instead: its list may be
//!   longer than that of the members that started the group, and a majority of it may be new members.
//! - **A group exists, and this member belongs to it**: the leader removes it and adds it again as a learner, and then
//!   as a voter. The removal needs a majority without this member.
//! - **A group exists without this member**: wait until somebody adds it. With [`Config::joins`](crate::Config::joins), the
//!   leader adds it as in the case before: first as a learner, and as a voter only when it has caught up.
//!
//! In both cases the leader names a committed entry. Until the member has it, it helps nobody who lacks it (`votes.rs`).
//!
//! The founders agree on the id of the cluster before they write the first entry (`founding.rs`). Every other member takes the id of the
//! members that admit it (`cluster_id.rs`).
//!
//! The same task then goes on in `own_record.rs`.

use crate::cluster_id::{ClusterId, Proposal};
use crate::joining::founding::{
    Agreement, Answers, Next, PeerAnswers, agree, choose, cluster_of, decide, derive_id, repeat_proposal,
};
use crate::joining::own_record::{CHANGE_WITHIN, Stopped, keep_record, record_cluster, save};
use crate::level::too_old;
use crate::node::Node;
use crate::protocol::raft_server::RaftServer;
use crate::requests::hello::say_hello;
use crate::start_mode::StartMode;
use crate::types::Peer;
use crate::wire::{self, Operation, Outcome, Readmit};
use muster_model::MemberId;
use muster_storage::{Identity, Position, Snapshots};
use openraft::errors::{InitializeError, RaftError};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Pause between two rounds of questions, for each other founder. So a member answers at most 20 in a second, however many there are.
const PAUSE_PER_FOUNDER: Duration = Duration::from_millis(50);
/// Interval between log lines about missing founders.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// How a member with an empty folder gets into the group.
enum Entrance {
    /// It writes the first entry, as the other founders do.
    Founder(ClusterId),
    /// It gets its log from the leader, which has named this committed entry.
    Learner(ClusterId, Option<Position>),
}

/// What a member with an empty folder asks of the leader.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Request {
    /// To be added again, if the group knows it.
    Readmit,
    /// To be added in any case, because an earlier request of this process may have removed it.
    Repeat,
    /// To be added as a new member.
    Add,
}

/// Joins the group, and then keeps the record of this member up to date until the end.
pub(crate) async fn run(node: Arc<Node>, snapshots: Arc<Snapshots>, mut identity: Identity, mode: StartMode) {
    let server = RaftServer::new(&node, snapshots);
    let taking_part = async {
        if mode == StartMode::Join {
            join(&node, &mut identity, server).await?;
        } else {
            server.serve(&*node.transport);
        }
        keep_record(&node, &mut identity).await
    };
    tokio::select! {
        biased;
        _ = taking_part => {}
        () = node.departing() => {}
    }
}

/// Serves the calls of Raft as soon as this member may take part.
async fn join(node: &Node, identity: &mut Identity, server: RaftServer) -> Result<(), Stopped> {
    match find_entrance(node, identity).await? {
        Entrance::Founder(cluster) => {
            if let Some(level) = node.level_of_founders() {
                node.founding.level.get_or_init(|| level);
            }
            require(node, None).await?;
            record_cluster(node, identity, cluster)?;
            server.serve(&*node.transport);
            initialize(node).await;
        }
        Entrance::Learner(cluster, committed) => {
            require(node, committed).await?;
            record_cluster(node, identity, cluster)?;
            node.participation.catches_up.store(true, Ordering::Release);
            node.raft.runtime_config().elect(false);
            server.serve(&*node.transport);
        }
    }
    Ok(())
}

/// Stores the committed entry that this member requires of candidates and leaders. A failure is fatal.
async fn require(node: &Node, committed: Option<Position>) -> Result<(), Stopped> {
    if node.log.lacked_commit() != committed
        && let Err(error) = node.store_lacked_commit(committed).await
    {
        node.fatal.set(format!("cannot write the raft log: {error}"));
        return Err(Stopped);
    }
    node.votes.enter(committed);
    Ok(())
}

/// Asks the other founders in rounds, until this member may found the group or the leader has answered.
async fn find_entrance(node: &Node, identity: &mut Identity) -> Result<Entrance, Stopped> {
    let founders = node.config.founders.iter().map(|member| member.id);
    let others: Vec<MemberId> = founders.filter(|id| *id != node.local()).collect();
    // Also with `identity.rejoining`: an operator may have removed this member while it was down.
    let mut request = Request::Readmit;
    let mut logged_at = node.clock.now();
    loop {
        let answers = say_hello(node, &others, node.config.founders_hash()).await;
        let known = gather(node, identity, &answers);
        let (next, derived) = (decide(&known, &answers), derive_id(&known, node.folder.marker));
        match next {
            Next::Bootstrap => match agree(&known, &answers, node.cluster_id(), derived) {
                Agreement::Propose(proposal) => propose(node, proposal),
                Agreement::Take(cluster) => return Ok(Entrance::Founder(cluster)),
                Agreement::Wait => {}
            },
            Next::OnlyPropose => propose(node, choose(&answers, derived).proposal()),
            Next::AskFounders if known.is_founder => propose(node, repeat_proposal(&answers)),
            Next::ListsDiffer(other) if !identity.rejoining => {
                node.fatal.set(format!(
                    "member {other} was started with another setting members than this node; use the same list on all nodes of a new cluster"
                ));
                return Err(Stopped);
            }
            Next::AskLeader => {
                if let Some(entrance) = ask_for_admission(node, identity, &answers, &mut request).await? {
                    return Ok(entrance);
                }
            }
            Next::ListsDiffer(_) | Next::ClustersDiffer | Next::AskFounders => {}
        }
        if node.waited(logged_at) >= LOG_EVERY {
            logged_at = node.clock.now();
            log_waiting(next, &others, &answers);
        }
        tokio::time::sleep(PAUSE_PER_FOUNDER * others.len().max(2) as u32).await;
    }
}

fn gather(node: &Node, identity: &Identity, answers: &Answers) -> PeerAnswers {
    let founders = &node.config.founders;
    PeerAnswers {
        is_founder: founders.iter().any(|member| member.id == node.local()),
        joins: node.config.joins,
        has_met_group: identity.rejoining || identity.lost_log,
        founders_hash: node.config.founders_hash(),
        founders: founders.len(),
        uninitialized: record_uninitialized(node, answers),
    }
}

fn propose(node: &Node, proposal: Proposal) {
    node.set_cluster_id(node.cluster_id().proposing(proposal));
}

fn log_waiting(next: Next, others: &[MemberId], answers: &Answers) {
    if next == Next::ClustersDiffer {
        tracing::error!("the nodes in the setting members belong to different clusters; correct it");
        return;
    }
    let others = others.iter().map(|id| id.0);
    let silent: Vec<_> = others
        .filter(|id| answers.iter().all(|(answered, _)| answered != id))
        .collect();
    match (silent.is_empty(), next) {
        (true, Next::AskLeader) => tracing::warn!("waiting for the leader of the cluster to admit this member"),
        (true, _) => tracing::warn!(
            "all nodes answer, but have not agreed on a cluster; check that they reach each other, and have the same addresses \
             in the setting members"
        ),
        (false, _) => tracing::warn!(
            members = ?silent,
            "waiting for these members; start them, or correct their entries in the setting members. In a new cluster you can also \
             remove a node from the list on all members, and add it later. Never do that in an existing cluster: it may \
             hold the only copy of the data"
        ),
    }
}

/// Sends `request` to the leader of the members that have answered. Returns `None` if it must be sent again.
async fn ask_for_admission(
    node: &Node,
    identity: &mut Identity,
    answers: &Answers,
    request: &mut Request,
) -> Result<Option<Entrance>, Stopped> {
    // Save this before the leader acts. After a crash this member must found no group, and must ask for its vote again.
    if !identity.rejoining {
        identity.rejoining = true;
        save(node, identity)?;
    }
    let theirs = cluster_of(answers);
    // A member that has not answered, or has no id, can belong to another cluster.
    let asked = answers.iter().filter(|(_, answer)| answer.cluster_id == theirs.id());
    let asked: Vec<_> = asked.map(|(id, _)| MemberId(*id)).collect();
    let committed = match readmit(node, &asked, *request != Request::Readmit).await {
        Readmitted::Yes(committed) if *request == Request::Add => {
            tracing::info!("the cluster has added this member");
            committed
        }
        Readmitted::Yes(committed) => {
            tracing::warn!("this member had no log, but the cluster knows it; the leader has added it again");
            committed
        }
        Readmitted::NotAMember(_) if node.config.joins => {
            tracing::info!("this member does not belong to the cluster, and asks to be added");
            *request = Request::Add;
            return Ok(None);
        }
        Readmitted::NotAMember(committed) => {
            identity.incomplete = true;
            identity.rejoining = false;
            save(node, identity)?;
            tracing::info!("this member does not belong to the cluster; waiting until it is added");
            committed
        }
        Readmitted::Taken(address) => {
            node.withdraw(address);
            // With corrected settings, this node may found a cluster.
            identity.rejoining = false;
            save(node, identity)?;
            return Err(Stopped);
        }
        Readmitted::ByOldLeader => {
            node.fatal.set(too_old("the cluster"));
            return Err(Stopped);
        }
        Readmitted::Unknown if *request == Request::Readmit => {
            *request = Request::Repeat;
            return Ok(None);
        }
        Readmitted::Unknown | Readmitted::NotYet => return Ok(None),
    };
    let cluster = node.cluster_id().admitted_by(theirs);
    Ok(Some(Entrance::Learner(cluster, committed)))
}

/// Records the founders that answered that they know of no group. Returns all that did so since this member started,
/// including those that asked this member themselves.
fn record_uninitialized(node: &Node, answers: &Answers) -> BTreeMap<u64, u64> {
    let hash = node.config.founders_hash();
    let mut uninitialized = node.founding.uninitialized.lock();
    let without_group = answers
        .iter()
        .filter(|(_, answer)| !answer.has_history && answer.founders_hash == hash);
    uninitialized.extend(without_group.map(|(id, answer)| (*id, answer.marker)));
    uninitialized.clone()
}

/// Writes the first entry of the log, which names the founders as voters.
async fn initialize(node: &Node) {
    let founders = &node.config.founders;
    let voters: BTreeMap<u64, Peer> = founders.iter().map(|member| (member.id.0, member.into())).collect();
    match node.raft.initialize(voters).await {
        Ok(()) => tracing::info!(members = founders.len(), "the members have formed a new cluster"),
        // A leader was faster.
        Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
        Err(error) => node.fatal.set(format!("cannot initialize the raft group: {error}")),
    }
}

/// The first two have the committed entry of the admission.
enum Readmitted {
    Yes(Option<Position>),
    NotAMember(Option<Position>),
    /// Another process answers as this member, at this address.
    Taken(String),
    /// The leader names no committed entry, so the votes of this member would not be safe.
    ByOldLeader,
    /// Certainly nothing was changed.
    NotYet,
    Unknown,
}

/// Asks the founders to add this member again. It does not know the leader, so a founder forwards the request.
async fn readmit(node: &Node, others: &[MemberId], again: bool) -> Readmitted {
    for other in others {
        let deadline = node.clock.now() + CHANGE_WITHIN;
        let operation = Operation::Readmit(Readmit {
            node: Some(node.as_message()),
            again,
            forwarded: false,
            process: node.process,
            known_level: node.levels.known().0,
            knows_admission: true,
        });
        match node.ask_member(*other, operation, deadline).await {
            Outcome::Admission(admission) => {
                let committed = admission.committed.map(|id| wire::position(&id.into()));
                return match admission.is_member {
                    true => Readmitted::Yes(committed),
                    false => Readmitted::NotAMember(committed),
                };
            }
            Outcome::Member(_) | Outcome::NotAMember(()) => return Readmitted::ByOldLeader,
            Outcome::Taken(address) => return Readmitted::Taken(address),
            Outcome::NotDone(()) => {}
            Outcome::Refused(reason) => {
                tracing::warn!(
                    asked = other.0,
                    reason,
                    "the cluster has not added this member again yet"
                );
                return Readmitted::Unknown;
            }
            _ => return Readmitted::Unknown,
        }
    }
    Readmitted::NotYet
}
