//! Writes and linearizable reads.

use crate::cluster::{Cluster, SOON, command, eventually};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use muster_consensus::{ProposeError, Role};
use muster_model::MemberId;
use muster_transport::{HandlerError, Route, Transport};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Proposes the command `busy` each millisecond, whether or not the earlier ones are answered.
async fn keep_busy(cluster: &Cluster, at: u64) {
    let (mut ticks, mut open) = (tokio::time::interval(Duration::from_millis(1)), FuturesUnordered::new());
    loop {
        tokio::select! {
            _ = ticks.tick() => open.push(cluster.propose(at, "busy")),
            Some(_) = open.next() => {}
        }
    }
}

#[tokio::test(start_paused = true)]
async fn proposals_at_any_member_are_applied_in_one_order_on_all() {
    let cluster = Cluster::started(3).await;
    for (at, text) in [(1, "a"), (2, "b"), (3, "c")] {
        let committed = cluster.propose(at, text).await.unwrap();
        assert_eq!(committed.response, command(&format!("{}:{}", committed.index, at - 1)));
    }
    for id in 1..=3 {
        cluster.holds(id, &["a", "b", "c"]).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_has_applied_what_it_acknowledges() {
    let cluster = Cluster::started(3).await;
    let follower = cluster.follower().await;
    for number in 0..100 {
        cluster.propose(follower, &number.to_string()).await.unwrap();
        assert_eq!(cluster.nodes[&follower].journal.commands().len(), number + 1);
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_of_a_busy_leader_learns_of_a_commit_with_the_next_request() {
    const ONE_WAY: Duration = Duration::from_millis(10);
    let mut cluster = Cluster::started(3).await;
    let (_, leader) = cluster.remove_crashed_follower().await;
    let follower = cluster.follower_of(leader);
    cluster.network.delay(MemberId(leader), MemberId(follower), ONE_WAY);
    cluster.network.delay(MemberId(follower), MemberId(leader), ONE_WAY);
    let writes = async {
        let mut prompt = 0;
        for text in (0..60).map(|number| number.to_string()) {
            cluster.propose(leader, &text).await.unwrap();
            sleep(ONE_WAY * 3 / 2).await;
            let applied = cluster.nodes[&follower].journal.commands();
            prompt += usize::from(applied.contains(&command(&text)));
        }
        // Not all, because the simulated disk of the leader sometimes takes longer than a round trip.
        assert!(prompt > 30, "{prompt} of 60");
    };
    tokio::select! {
        () = writes => {}
        () = keep_busy(&cluster, leader) => {}
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_collects_commands_while_the_leader_has_not_answered_but_only_for_a_moment() {
    let cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    // A founder that has written its first entry last may not have heard the leader yet.
    cluster
        .node(cluster.follower_of(leader))
        .read_barrier(cluster.soon())
        .await
        .unwrap();
    let (begun, calls) = (Instant::now(), Arc::new(Mutex::new(Vec::new())));
    let noted = calls.clone();
    let silent = move |_: MemberId, body: Bytes| {
        if body.windows(4).any(|bytes| bytes == b"busy") {
            noted.lock().push(begun.elapsed().as_millis());
        }
        std::future::pending::<Result<Bytes, HandlerError>>()
    };
    let transport = &cluster.nodes[&leader].transport;
    transport.serve(Route::RaftForward, Arc::new(silent));
    let busy = keep_busy(&cluster, cluster.follower_of(leader));
    let _ = tokio::time::timeout(Duration::from_millis(35), busy).await;
    assert_eq!(*calls.lock(), [0, 10, 20, 30]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_read_barrier_shows_all_earlier_acknowledged_writes() {
    let cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower_of(leader);
    for number in 0..20 {
        let committed = cluster.propose(leader, &number.to_string()).await.unwrap();
        let index = cluster.node(follower).read_barrier(cluster.soon()).await.unwrap();
        assert!(index >= committed.index);
        assert_eq!(cluster.nodes[&follower].journal.commands().len(), number + 1);
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_without_a_majority_refuses_writes_within_the_deadline() {
    let mut cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower_of(leader);
    for id in 1..=3 {
        if id != follower {
            cluster.crash(id).await;
        }
    }
    // The remaining member may have become the leader just before the last crash. Then its lease has to expire first.
    let mut attempt = 0;
    let refused = eventually("a refusal", || {
        attempt += 1;
        let (text, cluster) = (format!("refused {attempt}"), &cluster);
        async move {
            let deadline = cluster.clock.now() + Duration::from_millis(200);
            match cluster.node(follower).propose(command(&text), deadline).await {
                Ok(_) => panic!("acknowledged without a majority"),
                Err(refused @ ProposeError::NoLeader { .. }) => Some((text, refused)),
                Err(_) => None,
            }
        }
    });
    let (text, refused) = refused.await;
    assert!(refused.to_string().contains("did not find the Leader node"));
    cluster.start(leader).await;
    cluster.leader().await;
    cluster.propose(follower, "after").await.unwrap();
    let commands = cluster.nodes[&leader].journal.commands();
    assert!(!commands.contains(&command(&text)), "{text} was applied");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn proposals_above_the_limit_are_refused_and_the_others_committed() {
    let mut cluster = Cluster::new(1);
    cluster.start(1).await;
    cluster.leader().await;
    let calls = (0..15_000).map(|number| cluster.propose(1, if number % 2 == 0 { "even" } else { "odd" }));
    let results = futures_util::future::join_all(calls).await;
    let refused = results
        .iter()
        .filter(|result| matches!(result, Err(ProposeError::Overloaded { .. })))
        .count();
    let committed = results.iter().filter(|result| result.is_ok()).count();
    assert!(refused > 0, "none refused although 15,000 came at once");
    assert_eq!(refused + committed, 15_000);
    assert_eq!(cluster.nodes[&1].journal.commands().len(), committed);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_state_machine_stops_the_member_and_the_status_has_the_reason() {
    let cluster = Cluster::started(1).await;
    let mut watch = cluster.node(1).watch();
    cluster.nodes[&1].journal.fail();
    let failed = cluster.propose(1, "a").await;
    assert!(failed.is_err());
    let stopped = tokio::time::timeout(SOON, watch.wait_for(|status| status.fatal.is_some())).await;
    let status = stopped.expect("watchers are told").unwrap().clone();
    assert_eq!(status.role, Role::Stopped);
    assert!(status.fatal.as_ref().unwrap().contains("journal is torn"), "{status:?}");
    assert!(matches!(
        cluster.propose(1, "b").await,
        Err(ProposeError::Stopped(_) | ProposeError::NoLeader { .. })
    ));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_write_whose_deadline_passes_while_the_leader_waits_for_its_lease_is_refused() {
    let cluster = Cluster::started(3).await;
    let leader = cluster.leader().await;
    cluster.propose(leader, "before").await.unwrap();
    cluster.network.isolate(MemberId(leader));
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    let deadline = cluster.clock.now() + Duration::from_millis(400);
    let late = cluster.node(leader).propose(command("late"), deadline).await;
    assert!(matches!(late, Err(ProposeError::NoLeader { .. })), "{late:?}");
    cluster.stop().await;
}
