//! Gathers and stores the facts for the rules in `votes.rs`.

use crate::disk_io::{blocking, flushed};
use crate::joining::own_record::has_caught_up;
use crate::node::Node;
use crate::raft::current;
use crate::requests::hello::say_hello;
use crate::votes::{Required, Survey, later_voters, missing, required};
use crate::wire::LogEnd;
use muster_model::MemberId;
use muster_storage::{Doubt, Position};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The interval while the log is in doubt, which delays an election.
const ASK_EVERY: Duration = Duration::from_millis(200);
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// This member waits for missing voters for this many of the longest election timeouts, 10 s by default. The time begins when
/// it hears another member, because it cannot take part in an election before.
const WAIT_ELECTIONS: u32 = 10;
/// Missing writes are reported after this many of those timeouts without a leader. Earlier, a member that has them may just be starting.
const REPORT_ELECTIONS: u32 = 3;
/// Interval between log lines about missing voters.
const LOG_EVERY: Duration = Duration::from_secs(10);

pub(crate) async fn run(node: Arc<Node>) {
    tokio::select! {
        biased;
        () = node.ending.begun() => {}
        Err(error) = resolve_doubt(&node) => node.fatal.set(format!("cannot write the raft log: {error}")),
        () = keep_lacked_commit(&node) => {}
        () = find_missing_writes(&node) => {}
    }
}

/// Never returns. A full disk is a common reason to lag, and must not stop the node: the rules hold without the file until a restart.
async fn keep_lacked_commit(node: &Node) {
    let mut has_failed = false;
    loop {
        let lacked_before = node.votes.lacked_commit();
        tokio::time::sleep(LOOK_EVERY).await;
        let updated = update_lacked_commit(node, lacked_before).await;
        if let Err(error) = &updated
            && !has_failed
        {
            tracing::warn!(%error, "cannot store which committed writes this member lacks");
        }
        has_failed = updated.is_err();
    }
}

/// Stores a committed entry that the log has lacked for a whole interval. Shorter lags are normal, and must cost no sync.
async fn update_lacked_commit(node: &Node, lacked_before: Option<Position>) -> io::Result<()> {
    let (lacked, stored) = (node.votes.lacked_commit(), node.log.lacked_commit());
    let last = node.log.state().last;
    if lacked_before > last && lacked > stored {
        return node.store_lacked_commit(lacked).await;
    }
    if stored.is_some() && stored <= last {
        flushed(|done| node.log.flush(done)).await?;
        return node.store_lacked_commit(None).await;
    }
    Ok(())
}

/// Looks for the reason while there is no leader. Never returns.
async fn find_missing_writes(node: &Node) {
    let mut led_at = node.clock.now();
    let mut later = BTreeSet::new();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        if node.leader.leader().is_some() || node.log.state().is_pristine() {
            led_at = node.clock.now();
            later.clear();
        }
        if node.waited(led_at) < node.config.election_max * REPORT_ELECTIONS {
            node.votes.set_missing(None);
            continue;
        }
        let (mut ends, others) = ask_for_ends(node, &mut later).await;
        ends.extend(
            node.votes
                .log_end(&current(&node.raft))
                .map(|own| (node.local().0, own)),
        );
        // A voter that was only just found counts as absent, although nobody has asked it.
        if others == other_voters(node, &later) {
            node.votes.set_missing(missing(&ends));
        }
    }
}

/// Asks the other voters for the ends of their logs, and adds the voters of longer logs to `later`. Also returns who was asked.
async fn ask_for_ends(node: &Node, later: &mut BTreeSet<u64>) -> (BTreeMap<u64, LogEnd>, BTreeSet<MemberId>) {
    let others = other_voters(node, later);
    // With the hash of the founders, this member would say that it knows of no group.
    let answers = say_hello(node, &Vec::from_iter(others.clone()), 0).await;
    let recorded = current(&node.raft).membership_config;
    let mut ends = BTreeMap::new();
    for (id, answer) in answers {
        let peer = recorded.membership().get_node(&id);
        // The folder that has the entries may only be unmounted. So a node on an empty or replaced folder counts as absent.
        if !answer.is_empty && peer.is_none_or(|peer| peer.has_folder(answer.marker)) {
            ends.extend(answer.log_end.map(|end| (id, end)));
        }
    }
    later.extend(later_voters(&ends, node.log.state().last));
    (ends, others)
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

/// Asks the other voters while the end of the log is in doubt, and ends the doubt when this member has caught up with a leader.
async fn resolve_doubt(node: &Node) -> io::Result<()> {
    let Some(doubt) = node.log.doubt() else { return Ok(()) };
    tracing::warn!(
        last = ?node.log.state().last,
        lost = ?doubt.lost,
        "the end of the raft log is in doubt; this member votes only for a member that has what it may have lost"
    );
    tokio::select! {
        biased;
        () = relax_doubt(node, doubt) => {}
        ended = end_doubt(node) => ended?,
    }
    tracing::info!("the end of the raft log is no longer in doubt");
    Ok(())
}

/// Never returns.
async fn relax_doubt(node: &Node, doubt: Doubt) {
    let mut heard_at = None;
    let mut logged_at = node.clock.now();
    let mut later = BTreeSet::new();
    loop {
        let (answers, mut others) = ask_for_ends(node, &mut later).await;
        if !answers.is_empty() || node.votes.is_asked() {
            heard_at.get_or_insert(node.clock.now());
        }
        // Those that were not asked yet count as missing.
        others.extend(other_voters(node, &later));
        // So does a voter that this member no longer knows.
        let has_lost_voters = others.is_empty() && node.participation.catches_up.load(Ordering::Acquire);
        let survey = Survey {
            asked: others.len() + usize::from(has_lost_voters),
            answers,
            has_waited: heard_at.is_some_and(|at| node.waited(at) >= node.config.election_max * WAIT_ELECTIONS),
        };
        let (now, lost) = (required(doubt, &survey), Required::Entry(doubt.lost));
        let before = node.votes.relax(now);
        if now < lost && before >= lost {
            tracing::error!(
                lost = ?doubt.lost,
                "no member has the last entries of this raft log; acknowledged writes may be lost: check the disk"
            );
        }
        if node.waited(logged_at) >= LOG_EVERY && node.leader.leader().is_none() {
            logged_at = node.clock.now();
            others.retain(|id| !survey.answers.contains_key(&id.0));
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

async fn end_doubt(node: &Node) -> io::Result<()> {
    // The leader may still count a lost entry that is not committed yet.
    while !has_caught_up(node).await || node.votes.is_short() {
        tokio::time::sleep(ASK_EVERY).await;
    }
    flushed(|done| node.log.flush(done)).await?;
    let log = node.log.clone();
    blocking(move || log.end_doubt()).await
}
