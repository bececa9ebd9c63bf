//! Asks the other voters for the ends of their logs while that of this member is in doubt, and ends the doubt when this member
//! has caught up with a leader. `doubt.rs` has the rules.

use crate::disk_io::{blocking, flushed};
use crate::doubt::{Required, Survey, later_voters, required};
use crate::joining::bootstrap::{has_caught_up, say_hello};
use crate::node::Node;
use crate::raft::current;
use muster_model::MemberId;
use muster_storage::Doubt;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

const ASK_EVERY: Duration = Duration::from_millis(200);
/// This member waits for missing voters for this many of the longest election timeouts, 10 s by default. The time begins when
/// it hears another member, because it cannot take part in an election before.
const WAIT_ELECTIONS: u32 = 10;
/// Interval between log lines about missing voters.
const LOG_EVERY: Duration = Duration::from_secs(10);

pub(crate) async fn run(node: Arc<Node>) {
    let Some(doubt) = node.log.doubt() else { return };
    tracing::warn!(
        last = ?node.log.state().last,
        lost = ?doubt.lost,
        "the end of the raft log is in doubt; this member votes only for a member that has what it may have lost"
    );
    tokio::select! {
        biased;
        () = ask_voters(&node, doubt) => {}
        ended = end_doubt(&node) => match ended {
            Ok(()) => tracing::info!("the end of the raft log is no longer in doubt"),
            Err(error) => node.fatal.set(format!("cannot write the raft log: {error}")),
        },
        () = node.ending.begun() => {}
    }
}

/// Never returns.
async fn ask_voters(node: &Node, doubt: Doubt) {
    let mut heard_at = None;
    let mut logged_at = node.clock.now();
    let mut later = BTreeSet::new();
    loop {
        let mut others = other_voters(node, &later);
        // With the hash of the founders, this member would say that it knows of no group.
        let answers = say_hello(node, &Vec::from_iter(others.clone()), 0).await;
        if !answers.is_empty() || node.votes.is_asked() {
            heard_at.get_or_insert(node.clock.now());
        }
        let ends: Vec<_> = answers
            .iter()
            .filter_map(|(_, answer)| answer.log_end.clone())
            .collect();
        later.extend(later_voters(&ends, node.log.state().last));
        // Those that were not asked yet count as missing.
        others.extend(other_voters(node, &later));
        // So does a voter that this member no longer knows.
        let has_lost_voters = others.is_empty() && node.participation.catches_up.load(Ordering::Acquire);
        let survey = Survey {
            asked: others.len() + usize::from(has_lost_voters),
            answers: ends,
            has_waited: heard_at.is_some_and(|at| node.waited(at) >= node.config.election_max * WAIT_ELECTIONS),
        };
        let (now, lost) = (required(doubt, &survey), Required::Entry(doubt.lost));
        let before = node.votes.relax(now);
        if now < lost && before >= lost {
            tracing::error!(
                lost = ?doubt.lost,
                "no member that answers has the last entries of this raft log; acknowledged writes may be lost: check the disk"
            );
        }
        if node.waited(logged_at) >= LOG_EVERY && node.leader.leader().is_none() {
            logged_at = node.clock.now();
            others.retain(|id| answers.iter().all(|(answered, _)| *answered != id.0));
            match has_lost_voters {
                true => tracing::warn!(
                    "the end of the raft log is in doubt, and it may have added members; name them in the setting members, and \
                     start all nodes. If this is the only node, stop it and delete raft/log/doubt, which gives up the last writes"
                ),
                false => tracing::warn!(
                    members = ?others.iter().map(|id| id.0).collect::<Vec<_>>(),
                    "the end of the raft log is in doubt, and these members may have the only copy of it; start them"
                ),
            }
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// Returns the other voters of this log, and the `later` ones. The founders stand in if the log names no other voter.
fn other_voters(node: &Node, later: &BTreeSet<u64>) -> BTreeSet<MemberId> {
    let metrics = current(&node.raft);
    let mut voters: BTreeSet<_> = metrics.membership_config.voter_ids().map(MemberId).collect();
    if voters.iter().all(|id| *id == node.local()) {
        voters.extend(node.config.founders.iter().map(|member| member.id));
    }
    voters.extend(later.iter().copied().map(MemberId));
    voters.remove(&node.local());
    voters
}

async fn end_doubt(node: &Node) -> io::Result<()> {
    // The leader may still count a lost entry that is not committed yet.
    while !has_caught_up(node).await || node.votes.is_short() {
        tokio::time::sleep(ASK_EVERY).await;
    }
    flushed(|done| node.log.flush(done)).await?;
    let log = node.log.clone();
    blocking(move || log.end_doubt()).await
}
