//! Listeners whose copies may be newer than what the node has.

use super::*;
use crate::content::digest::digest;

const NOT_CONFIRMED: ProposeError = ProposeError::NoLeader { waited: Duration::ZERO };

fn md5(content: &str) -> String {
    format!("{:032x}", digest(content))
}

/// Starts a node that has had these contents of `a`.
async fn node_with(contents: &[&str]) -> Rig {
    let rig = Rig::start(Limits::default());
    for content in contents {
        rig.publish("a", content, None).await.unwrap();
    }
    rig
}

async fn is_reported(rig: &Rig, listener: &Listener, id: &str, copy: &str) -> bool {
    listen(rig, listener, &key(id), &md5(copy)).await.unwrap()
}

async fn is_told(listener: &Listener) -> bool {
    let told = tokio::time::timeout(Duration::from_secs(60), listener.changed());
    told.await.is_ok()
}

/// Lets a node without barriers apply a write. The test bed completes it without a pause in which a barrier could succeed.
async fn apply(rig: &Rig, content: &str) {
    rig.bed.refuse_writes(None);
    rig.publish("a", content, None).await.unwrap();
    rig.bed.refuse_writes(Some(NOT_CONFIRMED));
}

#[tokio::test(start_paused = true)]
async fn a_node_without_a_barrier_reports_no_copy_because_each_may_be_that_of_a_rollback() {
    let rig = node_with(&["one", "two"]).await;
    rig.publish("removed", "one", None).await.unwrap();
    rig.remove("removed").await.unwrap();
    for knows_a_leader in [true, false] {
        rig.bed.set_leader(knows_a_leader);
        rig.bed.refuse_writes(Some(NOT_CONFIRMED));
        let reported = async |id, copy| is_reported(&rig, &rig.store.listener(), id, copy).await;
        assert!(!reported("a", "one").await);
        assert!(!reported("removed", "one").await);
        assert!(!reported("a", "three").await);
        assert!(!reported("created-elsewhere", "one").await);
        let starts = listen(&rig, &rig.store.listener(), &key("a"), "").await;
        assert_eq!(starts, Ok(true));
    }
}

#[tokio::test(start_paused = true)]
async fn a_held_listener_is_not_told_of_the_versions_on_the_way_to_its_copy() {
    let rig = node_with(&["one"]).await;
    let listener = rig.store.listener();
    rig.bed.set_leader(false);
    for _ in 0..2 {
        assert!(!is_reported(&rig, &listener, "a", "three").await);
    }
    for content in ["two", "three"] {
        apply(&rig, content).await;
        assert!(!is_told(&listener).await, "{content}");
    }
    apply(&rig, "four").await;
    rig.bed.set_leader(true);
    assert!(is_told(&listener).await);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_missed_a_change_and_its_rollback_reports_neither_while_it_catches_up() {
    for knows_a_leader in [true, false] {
        let rig = node_with(&["good"]).await;
        let listener = rig.store.listener();
        rig.bed.set_leader(knows_a_leader);
        rig.bed.refuse_writes(Some(NOT_CONFIRMED));
        assert!(!is_reported(&rig, &listener, "a", "good").await);
        for content in ["bad", "good"] {
            apply(&rig, content).await;
            assert!(!is_told(&listener).await, "{content}");
        }
        apply(&rig, "better").await;
        rig.bed.set_leader(true);
        assert!(is_told(&listener).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_hold_does_not_end_when_the_node_passes_through_the_copy_on_its_way_to_a_rollback() {
    for names_it_again in [false, true] {
        let rig = node_with(&["old"]).await;
        let listener = rig.store.listener();
        rig.bed.set_leader(false);
        assert!(!is_reported(&rig, &listener, "a", "good").await);
        rig.bed.set_leader(true);
        for content in ["good", "bad", "good"] {
            apply(&rig, content).await;
            if names_it_again {
                assert!(!is_reported(&rig, &listener, "a", "good").await, "{content}");
            }
            assert!(!is_told(&listener).await, "{content}");
        }
        rig.bed.refuse_writes(None);
        assert!(!is_told(&listener).await, "the barrier confirms the copy");
        apply(&rig, "better").await;
        assert!(is_told(&listener).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_held_listener_is_told_when_a_barrier_succeeds() {
    let rig = node_with(&["one"]).await;
    let listener = rig.store.listener();
    rig.bed.set_leader(false);
    assert!(!is_reported(&rig, &listener, "a", "of another cluster").await);
    assert!(!is_told(&listener).await);
    rig.bed.set_leader(true);
    assert!(is_told(&listener).await);
    rig.bed.set_leader(false);
    assert!(is_reported(&rig, &listener, "a", "of another cluster").await);
    let other = is_reported(&rig, &rig.store.listener(), "a", "two").await;
    assert!(!other, "a barrier does not count for later requests");
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_cancelled_leaves_no_listener_held() {
    let rig = node_with(&["one"]).await;
    let listener = rig.store.listener();
    rig.bed.refuse_writes(Some(NOT_CONFIRMED));
    let request = is_reported(&rig, &listener, "a", "other");
    assert!(tokio::time::timeout(Duration::from_millis(1), request).await.is_err());
    rig.bed.refuse_writes(None);
    assert!(is_told(&listener).await);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_catches_up_with_a_rollback_in_time_reports_nothing() {
    let rig = node_with(&["one", "two"]).await;
    let listener = rig.store.listener();
    rig.bed.refuse_writes(Some(NOT_CONFIRMED));
    let catching_up = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        apply(&rig, "one").await;
        rig.bed.refuse_writes(None);
    };
    let (reported, ()) = tokio::join!(is_reported(&rig, &listener, "a", "one"), catching_up);
    assert!(!reported && !is_told(&listener).await);
}

#[tokio::test(start_paused = true)]
async fn the_content_of_a_rollout_that_may_have_grown_is_not_taken_away() {
    let rig = node_with(&["main"]).await;
    let (context, a, new) = (rig.bed.context(), key("a"), draft("new"));
    for address in ["192.0.2.1", "192.0.2.1,192.0.2.2"] {
        let gray = Gray::beta(address).unwrap();
        let published = rig.store.publish_gray(&context, &a, &gray, &new, Expect::Any);
        published.await.unwrap();
    }
    rig.bed.set_leader(false);
    assert!(!is_reported(&rig, &rig.store.listener(), "a", "new").await);
}

#[tokio::test(start_paused = true)]
async fn barriers_are_shared_and_run_only_while_a_copy_is_in_doubt() {
    let rig = node_with(&["one"]).await;
    let (listener, other) = (rig.store.listener(), rig.store.listener());
    assert!(!is_reported(&rig, &listener, "a", "one").await);
    assert!(!is_told(&listener).await);
    assert_eq!(rig.store.barriers_begun(), 0);
    rig.publish("a", "two", None).await.unwrap();
    assert!(is_told(&listener).await);
    assert!(is_reported(&rig, &listener, "a", "one").await);
    assert_eq!(rig.store.barriers_begun(), 1, "the first change needs one");

    let both = tokio::join!(
        is_reported(&rig, &listener, "a", "x"),
        is_reported(&rig, &other, "a", "y")
    );
    assert_eq!(both, (true, true));
    assert!(!is_told(&listener).await, "the answer has told it");
    assert_eq!(rig.store.barriers_begun(), 2);

    rig.bed.set_leader(false);
    assert!(!is_reported(&rig, &other, "a", "z").await && !is_told(&other).await);
    drop(other);
    let begun = rig.store.barriers_begun();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(rig.store.barriers_begun(), begun);
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_has_lost_its_data_announces_no_deletion_until_it_has_had_the_configuration() {
    let rig = node_with(&["other"]).await;
    let listener = rig.store.listener();
    for _ in 0..2 {
        assert!(!is_reported(&rig, &listener, "lost", "one").await);
        assert!(!is_told(&listener).await);
    }
    rig.publish("lost", "one", None).await.unwrap();
    assert!(!is_told(&listener).await, "the restored content is the client's");
    rig.remove("lost").await.unwrap();
    assert!(is_told(&listener).await);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_was_away_learns_of_a_deletion_that_the_history_has_dropped() {
    let rig = Rig::start(Limits {
        history_bytes_max: 0,
        ..Limits::default()
    });
    rig.bed.group.log.set_members(Vec::new());
    rig.bed
        .persistent
        .finish_upgrade(rig.bed.context().deadline)
        .await
        .unwrap();
    rig.publish("removed", "one", None).await.unwrap();
    rig.remove("removed").await.unwrap();
    assert!(!rig.bed.persistent.table().has_history(&key("removed").to_string()));
    assert!(is_reported(&rig, &rig.store.listener(), "removed", "one").await);
}
