//! Requests that the server sends to clients.

use super::rig::{Rig, StillTime};
use crate::connection::AskError;
use bytes::Bytes;
use futures_util::future::join;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(3);
const MEMBERS: Bytes = Bytes::from_static(br#""syncType":"X""#);

#[tokio::test]
async fn a_response_is_matched_only_by_its_request_id() {
    let rig = Rig::open().await;
    let (_client, mut stream, info) = rig.java().await;
    let connection = rig.connections.0.get(info.id).unwrap();
    let both = join(
        connection.ask("naming", "FirstRequest", MEMBERS, WITHIN),
        connection.ask("naming", "SecondRequest", MEMBERS, WITHIN),
    );
    let answering = async {
        let first = stream.next().await.unwrap();
        let second = stream.next().await.unwrap();
        assert_eq!((first.0.as_str(), second.0.as_str()), ("FirstRequest", "SecondRequest"));
        assert_eq!(first.1["headers"], serde_json::json!({}));
        assert_eq!(first.1["syncType"], "X");
        let id = |asked: &serde_json::Value| asked["requestId"].as_str().unwrap().to_owned();
        // The responses come in another order and with another type. One of them is an error.
        let refusal = format!(
            r#"{{"resultCode":500,"errorCode":1,"message":"no","requestId":"{}"}}"#,
            id(&second.1)
        );
        stream.say("ErrorResponse", &refusal).await;
        let success = format!(r#"{{"resultCode":200,"success":false,"requestId":"{}"}}"#, id(&first.1));
        stream.say("ConfigFuzzyWatchSyncResponse", &success).await;
    };
    let ((first, second), ()) = join(both, answering).await;
    assert!(first.is_ok(), "{first:?}");
    assert!(
        matches!(&second, Err(AskError::Refused(text)) if text == "no"),
        "{second:?}"
    );
}

#[tokio::test]
async fn a_request_of_the_server_times_out_and_a_late_response_is_ignored() {
    let rig = Rig::open().await;
    let (_client, mut stream, info) = rig.java().await;
    let connection = rig.connections.0.get(info.id).unwrap();
    let time = StillTime::begin();
    let asking = connection.ask("naming", "FirstRequest", MEMBERS, WITHIN);
    let passing = async {
        let asked = stream.next().await.unwrap();
        time.pass(WITHIN + Duration::from_millis(10)).await;
        asked
    };
    let (answer, asked) = join(asking, passing).await;
    assert!(matches!(answer, Err(AskError::Silent(WITHIN))), "{answer:?}");
    stream.ack(&asked).await;
    drop(time);
    rig.serves().await;
}

#[tokio::test]
async fn waiting_requests_of_the_server_fail_when_the_connection_ends() {
    let rig = Rig::open().await;
    let (client, mut stream, info) = rig.java().await;
    let connection = rig.connections.0.get(info.id).unwrap();
    let asking = connection.ask("naming", "FirstRequest", MEMBERS, Duration::from_secs(600));
    let going = async {
        stream.next().await.unwrap();
        drop((client, stream));
    };
    let (answer, ()) = join(asking, going).await;
    assert!(matches!(answer, Err(AskError::Gone)), "{answer:?}");
    let answer = connection.ask("naming", "FirstRequest", MEMBERS, WITHIN).await;
    assert!(matches!(answer, Err(AskError::Gone)), "{answer:?}");
}

#[tokio::test]
async fn waiting_requests_to_one_client_are_limited() {
    let rig = Rig::open().await;
    let (_client, _stream, info) = rig.java().await;
    let connection = rig.connections.0.get(info.id).unwrap();
    let many = (0..100).map(|_| connection.ask("naming", "FirstRequest", MEMBERS, Duration::from_millis(50)));
    let answers = futures_util::future::join_all(many).await;
    let busy = answers
        .iter()
        .filter(|answer| matches!(answer, Err(AskError::Busy)))
        .count();
    assert!((30..50).contains(&busy), "{busy} of 100 found no room");
}
