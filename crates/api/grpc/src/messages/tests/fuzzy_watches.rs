use super::*;
use muster_model::Kind;
use muster_naming::testing::{instance, service_in};
use muster_sessions::StreamId;
use muster_wire::grpc::FuzzyPattern;
use serde_json::json;
use std::collections::HashSet;
use std::time::Duration;

const SYNC: &str = "NamingFuzzyWatchSyncRequest";
const CHANGE: &str = "NamingFuzzyWatchChangeNotifyRequest";

pub(super) fn watch(pattern: &str, received: &[&str], initializing: bool) -> String {
    json!({"headers":{},"namespace":"public","groupKeyPattern":pattern,"receivedGroupKeys":received,"watchType":"WATCH",
        "initializing":initializing,"module":"naming"})
    .to_string()
}

fn cancel(pattern: &str) -> String {
    json!({"groupKeyPattern":pattern,"watchType":"CANCEL_WATCH"}).to_string()
}

pub(super) async fn register(rig: &Rig, group: &str, name: &str) {
    let context = rig.bed.context();
    let one = instance("1.1.1.1:80", Kind::Ephemeral);
    let service = service_in("public", group, name);
    rig.bed.naming.register(&context, &service, one).await.unwrap();
}

/// Returns the next request to the client.
async fn next(asked: &mut ServerRequests) -> (&'static str, Value) {
    let asked = tokio::time::timeout(Duration::from_secs(30), asked.recv()).await;
    let (name, members) = asked
        .expect("the client gets a request in time")
        .expect("the client gets a request");
    (name, object(&members))
}

pub(super) async fn ok(rig: &Rig, one: &Arc<Connection>, body: &str) {
    let answer = rig.ask(one, "NamingFuzzyWatchRequest", body).await;
    assert_eq!(
        answer,
        (
            "NamingFuzzyWatchResponse",
            r#"{"resultCode":200,"errorCode":0,"success":true}"#.to_owned()
        )
    );
}

#[tokio::test(start_paused = true)]
async fn a_watch_gets_all_services_then_the_end_of_the_list_and_then_changes() {
    let rig = Rig::start();
    let (one, mut asked) = rig.connect(1);
    register(&rig, "g", "a").await;
    register(&rig, "other", "b").await;
    ok(&rig, &one, &watch("public>>g>>*", &[], true)).await;
    let (name, first) = next(&mut asked).await;
    assert_eq!(name, SYNC);
    assert_eq!(
        first,
        json!({"syncType":"FUZZY_WATCH_INIT_NOTIFY","groupKeyPattern":"public>>g>>*",
            "contexts":[{"serviceKey":"public@@g@@a","changedType":"ADD_SERVICE"}],
            "totalBatch":1,"currentBatch":1,"module":"naming"})
    );
    let (name, finish) = next(&mut asked).await;
    assert_eq!(
        (name, &finish["syncType"], &finish["contexts"]),
        (SYNC, &json!("FINISH_FUZZY_WATCH_INIT_NOTIFY"), &json!([]))
    );
    register(&rig, "other", "c").await;
    register(&rig, "g", "d").await;
    let (name, change) = next(&mut asked).await;
    assert_eq!(name, CHANGE);
    assert_eq!(
        change,
        json!({"syncType":"FUZZY_WATCH_RESOURCE_CHANGED","serviceKey":"public@@g@@d","changedType":"ADD_SERVICE","module":"naming"})
    );
    let gone = service_in("public", "g", "a");
    rig.bed.expire(&gone, &muster_naming::testing::key("1.1.1.1:80")).await;
    let (name, change) = next(&mut asked).await;
    assert_eq!(
        (name, &change["serviceKey"], &change["changedType"]),
        (CHANGE, &json!("public@@g@@a"), &json!("DELETE_SERVICE"))
    );
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_behind_tells_a_watch_nothing_until_it_knows_the_current_rights() {
    let rig = Rig::start();
    let (one, mut asked) = rig.connect(1);
    ok(&rig, &one, &watch("public>>g>>*", &[], true)).await;
    assert_eq!(next(&mut asked).await.0, SYNC);
    rig.bed.set_status(|status| status.health.is_behind = true);
    register(&rig, "g", "a").await;
    tokio::time::timeout(Duration::from_secs(10), asked.recv())
        .await
        .unwrap_err();
    rig.bed.set_status(|status| status.health.is_behind = false);
    assert_eq!(next(&mut asked).await.1["serviceKey"], "public@@g@@a");
}

#[tokio::test(start_paused = true)]
async fn a_renewed_watch_gets_the_difference_and_a_cancelled_one_nothing() {
    let rig = Rig::start();
    let (one, mut asked) = rig.connect(1);
    register(&rig, "g", "a").await;
    ok(&rig, &one, &watch("public>>g>>*", &["public@@g@@gone"], false)).await;
    let (_, diff) = next(&mut asked).await;
    assert_eq!(diff["syncType"], "FUZZY_WATCH_DIFF_SYNC_NOTIFY");
    assert_eq!(
        diff["contexts"],
        json!([{"serviceKey":"public@@g@@a","changedType":"ADD_SERVICE"},
            {"serviceKey":"public@@g@@gone","changedType":"DELETE_SERVICE"}])
    );
    ok(&rig, &one, &watch("public>>h>>*", &[], true)).await;
    assert_eq!(next(&mut asked).await.1["syncType"], "FINISH_FUZZY_WATCH_INIT_NOTIFY");
    ok(&rig, &one, &cancel("public>>g>>*")).await;
    ok(&rig, &one, &cancel("public>>nobody>>*")).await;
    register(&rig, "g", "b").await;
    register(&rig, "h", "c").await;
    assert_eq!(
        next(&mut asked).await.1["serviceKey"],
        "public@@h@@c",
        "nothing more is sent about g"
    );
    assert_eq!(rig.fuzzy_watches.len(), 1);
    ok(&rig, &one, &cancel("public>>h>>*")).await;
    assert_eq!(rig.fuzzy_watches.len(), 0, "the task ends with the last watch");
}

#[tokio::test(start_paused = true)]
async fn after_a_new_login_a_watch_shows_the_services_again_that_were_hidden_from_the_revoked_one() {
    let (logins, rig, context) = Logins::rig();
    let (one, mut asked) = rig.connect(1);
    register(&rig, "g", "a").await;
    let pattern = FuzzyPattern::parse("public>>g>>*").unwrap();
    rig.fuzzy_watches
        .watch(&rig.bed.naming, &context, &one, pattern, HashSet::new(), false)
        .unwrap();
    let told = |change: &str| json!([{ "serviceKey": "public@@g@@a", "changedType": change }]);
    assert_eq!(next(&mut asked).await.1["contexts"], told("ADD_SERVICE"));
    logins.0.send_replace(2);
    assert_eq!(next(&mut asked).await.1["contexts"], told("DELETE_SERVICE"));
    rig.fuzzy_watches.renew_login(one.id, &Logins::at(2));
    assert_eq!(next(&mut asked).await.1["contexts"], told("ADD_SERVICE"));
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_begins_after_the_end_of_its_login_shows_nothing() {
    let (logins, rig, context) = Logins::rig();
    let (one, mut asked) = rig.connect(1);
    register(&rig, "g", "a").await;
    let pattern = FuzzyPattern::parse("public>>g>>*").unwrap();
    rig.fuzzy_watches
        .watch(&rig.bed.naming, &context, &one, pattern, HashSet::new(), false)
        .unwrap();
    // The task of the watch has not run yet.
    logins.0.send_replace(2);
    let told = tokio::time::timeout(Duration::from_secs(5), asked.recv()).await;
    assert!(told.is_err(), "{told:?}");
}

#[tokio::test(start_paused = true)]
async fn a_watch_ends_with_its_connection() {
    let rig = Rig::start();
    let (one, mut asked) = rig.connect(1);
    ok(&rig, &one, &watch("public>>g>>*", &[], true)).await;
    next(&mut asked).await;
    rig.fuzzy_watches.ended(one.id);
    assert_eq!(rig.fuzzy_watches.len(), 0);
    drop(one);
    assert_eq!(asked.recv().await, None, "the task has dropped the connection");
}

#[tokio::test(start_paused = true)]
async fn a_session_whose_client_cannot_be_reached_ends_and_can_begin_again() {
    let rig = Rig::start();
    let (one, asked) = rig.connect(1);
    drop(asked);
    ok(&rig, &one, &watch("public>>g>>*", &[], true)).await;
    while Arc::weak_count(&one) > 0 {
        tokio::task::yield_now().await;
    }
    ok(&rig, &one, &watch("public>>h>>*", &[], true)).await;
    assert_eq!(rig.fuzzy_watches.len(), 1);
    assert!(Arc::weak_count(&one) > 0, "a new task is running");
}

#[tokio::test(start_paused = true)]
async fn the_twenty_first_pattern_is_refused_but_not_a_renewal() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let pattern = |n: usize| watch(&format!("public>>g{n}>>*"), &[], false);
    for n in 0..20 {
        ok(&rig, &one, &pattern(n)).await;
    }
    let answer = rig
        .json(
            &one,
            "NamingFuzzyWatchRequest",
            "NamingFuzzyWatchResponse",
            &pattern(20),
        )
        .await;
    assert_eq!(
        (&answer["resultCode"], &answer["errorCode"], &answer["success"]),
        (&json!(500), &json!(50_310), &json!(false))
    );
    ok(&rig, &one, &pattern(0)).await;
    let (other, _asked) = rig.connect(2);
    ok(&rig, &other, &pattern(20)).await;
}

#[tokio::test(start_paused = true)]
async fn more_than_500_matches_are_an_error_and_the_first_500_are_watched() {
    let rig = Rig::start();
    let (one, mut asked) = rig.connect(1);
    for n in 0..501 {
        register(&rig, "g", &format!("s{n:04}")).await;
    }
    let answer = rig
        .json(
            &one,
            "NamingFuzzyWatchRequest",
            "NamingFuzzyWatchResponse",
            &watch("public>>g>>*", &[], true),
        )
        .await;
    assert_eq!(
        (&answer["resultCode"], &answer["errorCode"]),
        (&json!(500), &json!(50_311))
    );
    for batch in 1..=50 {
        let (_, sync) = next(&mut asked).await;
        assert_eq!(
            (&sync["currentBatch"], &sync["totalBatch"]),
            (&json!(batch), &json!(50))
        );
    }
    assert_eq!(next(&mut asked).await.1["syncType"], "FINISH_FUZZY_WATCH_INIT_NOTIFY");
}

#[tokio::test]
async fn wrong_patterns_are_refused() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let answer = rig
        .json(
            &one,
            "NamingFuzzyWatchRequest",
            "NamingFuzzyWatchResponse",
            &watch("public@@g@@s", &[], true),
        )
        .await;
    assert_eq!(
        (&answer["resultCode"], &answer["errorCode"]),
        (&json!(500), &json!(400))
    );
    assert_eq!(rig.fuzzy_watches.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_watch_does_not_begin_if_the_stream_for_naming_ends_while_the_request_waits() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let turn = rig.fair_queue.take(peer().ip()).await.unwrap();
    let request = watch("public>>g>>*", &[], true);
    let ((name, answer), ()) = tokio::join!(rig.ask(&one, "NamingFuzzyWatchRequest", &request), async {
        one.stream_ended(StreamId(1));
        drop(turn);
    });
    assert_eq!(name, "ErrorResponse", "{answer}");
    assert_eq!(rig.fuzzy_watches.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn clients_cannot_fill_the_memory_with_the_services_that_they_know() {
    const MIB: usize = 1 << 20;
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let context = rig.bed.context();
    let watch = || {
        let pattern = FuzzyPattern::parse("public>>g>>*").unwrap();
        let received = HashSet::from(["x".repeat(10 * MIB)]);
        rig.fuzzy_watches
            .watch(&rig.bed.naming, &context, &one, pattern, received, false)
    };
    // The task of the watch does not run meanwhile.
    let accepted = (0..40).take_while(|_| watch().is_ok()).count();
    assert!(accepted * 10 * MIB <= 128 * MIB, "{accepted}");
}
