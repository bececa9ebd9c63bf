//! Notices that the threads for the other members are stuck while those for clients run.
//!
//! Such a node would accept heartbeats that reach no other member. If the threads for clients are stuck, the node answers no probe anyway.

use muster_naming::Naming;
use muster_runtime::{Clock, Pauses, TaskKind, Tasks};
use std::time::Duration;

/// Clients beat every 5 s, and their instances are hidden after 15 s. So a refusal after this time leaves them a beat at another node.
const STUCK_AFTER: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Watches the runtime of `peer_tasks` from that of `tasks`.
pub(crate) fn watch(naming: Naming, clock: Clock, tasks: &Tasks, peer_tasks: &Tasks) {
    let [own, peers] = [tasks, peer_tasks].map(|tasks| Pauses::watch(clock.clone(), tasks, LOOK_EVERY));
    tasks.spawn_until_shutdown("stuck threads", TaskKind::Contained, async move {
        let mut were_stuck = false;
        loop {
            clock.tick(LOOK_EVERY).await;
            let Some(since) = clock.now().checked_sub(STUCK_AFTER) else {
                continue;
            };
            let has_others = naming.membership().view().members.len() > 1;
            let are_stuck = has_others && are_stuck(peers.away_since(since), own.away_since(since), were_stuck);
            match (were_stuck, are_stuck) {
                (false, true) => tracing::error!("the threads for the other members are stuck; restart this node"),
                (true, false) => tracing::info!("the threads for the other members run again"),
                _ => continue,
            }
            naming.standing().note_stuck(are_stuck);
            were_stuck = are_stuck;
        }
    });
}

/// The arguments are the parts of the last [`STUCK_AFTER`] in which each runtime did not run.
fn are_stuck(peers_away: Duration, own_away: Duration, were_stuck: bool) -> bool {
    // After the whole process was suspended, its threads wake in any order.
    let was_suspended = own_away > STUCK_AFTER / 2;
    peers_away >= STUCK_AFTER && (were_stuck || !was_suspended)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_that_run_now_and_then_or_were_suspended_with_the_process_are_not_stuck() {
        for (peers_ms, own_ms, before, expected) in [
            (5_000, 0, false, true),
            (4_900, 0, false, false),
            (4_900, 0, true, false),
            (5_000, 5_000, false, false),
            (5_000, 5_000, true, true),
        ] {
            let (peers, own) = (Duration::from_millis(peers_ms), Duration::from_millis(own_ms));
            assert_eq!(are_stuck(peers, own, before), expected, "{peers:?} {own:?} {before}");
        }
    }
}
