//! Watchers and listeners on a real stream. The test decides when they acknowledge.

use super::fuzzy_watches::{ok, register, watch};
use super::*;
use crate::connection::Limits;
use crate::outbox::Outbox;
use muster_sessions::Setup;
use muster_wire::grpc::{Ack, ConnectionSetup, Payload};
use prost::Message;
use serde_json::json;
use std::future::poll_fn;
use std::time::Duration;

struct Client {
    connection: Arc<Connection>,
    outbox: Arc<Outbox>,
}

impl Client {
    fn connect(rig: &Rig) -> Self {
        let connection = Connection::new(
            ConnectionId(1),
            peer(),
            None,
            1,
            Limits::alone(peer().ip()),
            rig.bed.clock.clone(),
        );
        let (number, outbox) = connection.open_stream().expect("the first stream");
        let said = ConnectionSetup::decode(br#"{"labels":{"module":"naming"}}"#).expect("a setup");
        connection.set_up(number, Setup::new(said, ""));
        Self {
            connection: Arc::new(connection),
            outbox,
        }
    }

    /// Returns the next message on the stream, if one arrives in time.
    async fn told(&self, rig: &Rig, within: Duration) -> Option<Value> {
        let next = poll_fn(|context| self.outbox.poll_take(context, rig.bed.clock.now()));
        let bytes = tokio::time::timeout(within, next).await.ok()?.expect("an open stream");
        let payload = Payload::decode(bytes.shared).unwrap();
        Some(serde_json::from_slice(&payload.body.unwrap().value).unwrap())
    }

    async fn listen(&self, rig: &Rig, id: &str, listen: bool) {
        let request = json!({ "listen": listen, "configListenContexts": [{ "dataId": id, "group": "G", "md5": "" }] });
        rig.ask(&self.connection, "ConfigBatchListenRequest", &request.to_string())
            .await;
    }

    async fn publish(&self, rig: &Rig, id: &str, content: &str) {
        let request = json!({ "dataId": id, "group": "G", "content": content });
        rig.ask(&self.connection, "ConfigPublishRequest", &request.to_string())
            .await;
    }

    fn ack(&self, request: &Value) {
        let id = request["requestId"].as_str().unwrap();
        let text = format!(r#"{{"resultCode":200,"errorCode":0,"requestId":"{id}"}}"#);
        self.connection.acked(&Ack::decode(text.as_bytes()).unwrap());
    }
}

const LONG: Duration = Duration::from_secs(60);

#[tokio::test(start_paused = true)]
async fn a_slow_client_gets_the_changes_of_lost_events_from_a_comparison() {
    let rig = Rig::start();
    let client = Client::connect(&rig);
    ok(&rig, &client.connection, &watch("public>>g>>*", &[], true)).await;
    let finish = client.told(&rig, LONG).await.unwrap();
    assert_eq!(
        (&finish["headers"], &finish["syncType"]),
        (&json!({}), &json!("FINISH_FUZZY_WATCH_INIT_NOTIFY"))
    );
    // More events than are kept for a watcher while it waits for the ack.
    register(&rig, "g", "a").await;
    for n in 0..5_000 {
        register(&rig, "other", &format!("s{n}")).await;
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    client.ack(&finish);
    let diff = client.told(&rig, LONG).await.unwrap();
    assert_eq!(
        diff["syncType"], "FUZZY_WATCH_DIFF_SYNC_NOTIFY",
        "the event was lost, so the change comes from a comparison"
    );
    assert_eq!(
        diff["contexts"],
        json!([{"serviceKey":"public@@g@@a","changedType":"ADD_SERVICE"}])
    );
}

#[tokio::test(start_paused = true)]
async fn a_message_that_is_never_acknowledged_is_sent_three_times_and_then_the_next_one_follows() {
    let rig = Rig::start();
    rig.bed.disable_expiry();
    let client = Client::connect(&rig);
    for n in 0..25 {
        register(&rig, "g", &format!("s{n}")).await;
    }
    ok(&rig, &client.connection, &watch("public>>g>>*", &[], true)).await;
    let mut ids = Vec::new();
    for _ in 0..3 {
        let batch = client.told(&rig, LONG).await.unwrap();
        assert_eq!((&batch["currentBatch"], &batch["totalBatch"]), (&json!(1), &json!(3)));
        ids.push(batch["requestId"].as_str().unwrap().to_owned());
    }
    ids.dedup();
    assert_eq!(ids.len(), 3, "each attempt has its own request id");
    assert_eq!(
        client.told(&rig, LONG).await,
        None,
        "after a failed batch, the end of the list is not sent either"
    );
    register(&rig, "g", "new").await;
    let change = client.told(&rig, LONG).await.unwrap();
    assert_eq!(change["serviceKey"], "public@@g@@new");
    client.ack(&change);
    assert_eq!(
        client.told(&rig, LONG).await,
        None,
        "an acknowledged change is not sent again"
    );
}

#[tokio::test(start_paused = true)]
async fn a_change_of_names_without_an_ack_holds_up_no_other_and_is_repeated_as_it_is_now() {
    let rig = Rig::start();
    let client = Client::connect(&rig);
    let watch = json!({ "groupKeyPattern": "public>>G>>*", "watchType": "WATCH", "initializing": true });
    rig.ask(&client.connection, "ConfigFuzzyWatchRequest", &watch.to_string())
        .await;
    client.ack(&client.told(&rig, LONG).await.unwrap());
    let next = async |id: &str, change: &str| {
        let told = client.told(&rig, LONG).await.unwrap();
        assert_eq!(
            [&told["groupKey"], &told["changeType"]],
            [&format!("{id}+G+public"), change]
        );
        told
    };
    client.publish(&rig, "a", "one").await;
    next("a", "CONFIG_CHANGED").await;
    client.publish(&rig, "b", "one").await;
    client.ack(&next("b", "CONFIG_CHANGED").await);
    rig.ask(
        &client.connection,
        "ConfigRemoveRequest",
        r#"{"dataId":"a","group":"G"}"#,
    )
    .await;
    next("a", "DELETE_CONFIG").await;
    client.ack(&next("a", "DELETE_CONFIG").await);
    assert_eq!(client.told(&rig, LONG).await, None);
}

#[tokio::test(start_paused = true)]
async fn changed_configurations_without_an_ack_hold_up_no_other() {
    let rig = Rig::start();
    let client = Client::connect(&rig);
    // More than the queue of a stream holds.
    let ids: Vec<_> = (0..300).map(|n| format!("c{n:03}")).collect();
    for id in &ids {
        client.listen(&rig, id, true).await;
        client.publish(&rig, id, "one").await;
    }
    // The clock is paused, and this is shorter than any wait for an ack.
    let at_once = Duration::from_secs(2);
    for id in &ids {
        assert_eq!(client.told(&rig, at_once).await.unwrap()["dataId"], **id);
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_is_not_read_is_repeated_for_minutes_and_the_connection_stays() {
    let rig = Rig::start();
    let client = Client::connect(&rig);
    for id in ["acknowledged", "read", "forgotten", "ignored"] {
        client.listen(&rig, id, true).await;
        client.publish(&rig, id, "one").await;
        let told = client.told(&rig, LONG).await.unwrap();
        if id == "acknowledged" {
            client.ack(&told);
        }
    }
    client.listen(&rig, "forgotten", false).await;
    rig.ask(
        &client.connection,
        "ConfigQueryRequest",
        r#"{"dataId":"read","group":"G"}"#,
    )
    .await;
    let mut repeated = Vec::new();
    while let Some(told) = client.told(&rig, 10 * LONG).await {
        repeated.push(told["dataId"].clone());
    }
    assert_eq!(repeated, ["acknowledged", "ignored"].repeat(7));
    assert!(!client.connection.is_closing());
    assert!(!(0..30).any(|id| client.connection.is_unacked(id)), "nothing is left");
    client.publish(&rig, "ignored", "two").await;
    assert_eq!(client.told(&rig, LONG).await.unwrap()["dataId"], "ignored");
}

#[tokio::test(start_paused = true)]
async fn a_watcher_of_configurations_that_knows_other_names_is_told_nothing_until_a_barrier_succeeds() {
    let rig = Rig::start();
    let client = Client::connect(&rig);
    client.publish(&rig, "b", "one").await;
    rig.ask(
        &client.connection,
        "ConfigRemoveRequest",
        r#"{"dataId":"b","group":"G"}"#,
    )
    .await;
    rig.bed.set_leader(false);
    let known = ["a+G+public", "b+G+public", "never-here+G+public"];
    let moved = json!({ "groupKeyPattern": "public>>G>>*", "watchType": "WATCH", "receivedGroupKeys": known });
    let starts = json!({ "groupKeyPattern": "public>>H>>*", "watchType": "WATCH", "initializing": true });
    for watch in [moved, starts] {
        rig.ask(&client.connection, "ConfigFuzzyWatchRequest", &watch.to_string())
            .await;
    }
    let finish = client.told(&rig, LONG).await.unwrap();
    assert_eq!(finish["syncType"], "FINISH_FUZZY_WATCH_INIT_NOTIFY");
    client.ack(&finish);
    assert_eq!(client.told(&rig, LONG).await, None);
    rig.bed.set_leader(true);
    client.publish(&rig, "a", "one").await;
    assert_eq!(
        client.told(&rig, LONG).await.unwrap()["contexts"],
        json!([{ "groupKey": "b+G+public", "changedType": "DELETE_CONFIG" }])
    );
}
