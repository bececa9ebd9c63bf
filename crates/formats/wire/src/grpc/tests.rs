//! Checks that all clients can parse the messages of this server. The tests of `service_info` check the lists.

use super::*;
use bytes::Bytes;
use muster_model::ServiceKey;
use proptest::prelude::*;
use serde_json::{Value, json};

fn responses(message: &str, code: i32) -> Vec<Bytes> {
    let foreign = ["LockOperationRequest"];
    let mut all = vec![
        error_response(code, message),
        coded_error_response(code, message),
        failed_response(INSTANCE_RESPONSE, code, message),
        failed_response(SERVICE_LIST_RESPONSE, code, message),
        server_check_response(message),
        health_check_response(),
        instance_response(message),
        batch_instance_response(),
        service_list_response(7, &[message]),
        fuzzy_watch_response(),
        config_query_response(&QueriedConfig {
            content: message,
            md5: message,
            ..QueriedConfig::default()
        }),
        failed_response(CONFIG_QUERY_RESPONSE, code, message),
        config_written_response(),
        config_listen_response([].iter()),
    ];
    all.extend(foreign.map(|name| foreign_response(name).expect("a known name").1));
    all
}

/// Returns the requests of the server, encoded as for a client.
fn requests(text: &str) -> Vec<Bytes> {
    let service = ServiceKey::parse("public", "DEFAULT_GROUP", "s").expect("a name");
    let pattern = FuzzyPattern::parse("public>>g>>*").expect("a pattern");
    let contexts = [FuzzyContext {
        key: text.to_owned(),
        exists: true,
    }];
    let asked = [
        fuzzy_sync_members::<ServiceKey>(&pattern, FuzzySync::Diff, &contexts, (1, 1)),
        service.change_members(false),
        connect_reset_members(None, text),
        CLIENT_DETECTION_MEMBERS.into(),
    ];
    let mut all = vec![Bytes::from(SETUP_ACK)];
    all.extend(asked.map(|members| {
        let members = std::str::from_utf8(&members).expect("text");
        Bytes::from(format!(r#"{{"headers":{{}},"requestId":"1",{members}}}"#))
    }));
    all
}

fn has_null(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(values) => values.iter().any(has_null),
        Value::Object(members) => members.values().any(has_null),
        _ => false,
    }
}

proptest! {
    #[test]
    fn every_message_has_the_fields_that_all_clients_require(text in ".{0,30}", code: i32) {
        for body in responses(&text, code) {
            let read: Value = serde_json::from_slice(&body).unwrap();
            prop_assert!(!has_null(&read), "{}", read);
            let ok = read["success"] == true;
            prop_assert!(read["success"].is_boolean() && read["resultCode"].is_i64() && read["errorCode"].is_i64());
            prop_assert_eq!(read["resultCode"] == 200, ok);
            prop_assert_eq!(read["errorCode"] == 0, ok);
            prop_assert!(ok || read["message"].is_string());
            prop_assert!(!body.starts_with(br#"{"resultCode":200,"#) ^ ok, "the metrics recognize a success by this beginning");
        }
        for body in requests(&text) {
            let read: Value = serde_json::from_slice(&body).unwrap();
            prop_assert!(!has_null(&read), "{}", read);
            prop_assert_eq!(&read["headers"], &json!({}));
            prop_assert!(read["module"].is_string());
            prop_assert!(read.get("requestId").is_none_or(Value::is_string));
        }
    }

    #[test]
    fn a_payload_decodes_to_the_same_payload(name in ".{0,30}", body in proptest::collection::vec(any::<u8>(), 0..100)) {
        use prost::Message;
        let sent = payload(&name, Bytes::from(body.clone()));
        let read = Payload::decode(Bytes::from(sent.encode_to_vec())).unwrap();
        prop_assert_eq!(read.metadata.unwrap().r#type, name);
        prop_assert_eq!(&read.body.unwrap().value[..], &body[..]);
    }
}
