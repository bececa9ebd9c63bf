//! Responses to naming requests, except for lists of instances.

use super::config::{CONFIG_QUERY_RESPONSE, failed_config_query};
use super::naming_request::{BATCH_REGISTER, REGISTER};
use super::response::{Codes, NoMembers, Response};
use bytes::Bytes;
use serde::Serialize;
use std::sync::LazyLock;

pub const INSTANCE_RESPONSE: &str = "InstanceResponse";
pub const BATCH_INSTANCE_RESPONSE: &str = "BatchInstanceResponse";
pub const QUERY_SERVICE_RESPONSE: &str = "QueryServiceResponse";
pub const SERVICE_LIST_RESPONSE: &str = "ServiceListResponse";
pub const SUBSCRIBE_SERVICE_RESPONSE: &str = "SubscribeServiceResponse";

#[derive(Serialize)]
struct Typed<'a> {
    r#type: &'a str,
}

/// Encodes an `InstanceResponse`. `type_name` is the `type` of the request.
pub fn instance_response(type_name: &str) -> Bytes {
    /// Encoded once, because it answers the most frequent request.
    static REGISTERED: LazyLock<Bytes> = LazyLock::new(|| done(REGISTER));
    match type_name {
        REGISTER => REGISTERED.clone(),
        _ => done(type_name),
    }
}

fn done(type_name: &str) -> Bytes {
    Response::of(Codes::OK, None, Typed { r#type: type_name })
}

/// Encodes a `BatchInstanceResponse`.
pub fn batch_instance_response() -> Bytes {
    instance_response(BATCH_REGISTER)
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Names<'a> {
    count: usize,
    service_names: &'a [&'a str],
}

/// Encodes a `ServiceListResponse`: one page of bare names, and the number of all names.
pub fn service_list_response(count: usize, names: &[&str]) -> Bytes {
    let names = Names {
        count,
        service_names: names,
    };
    Response::of(Codes::OK, None, names)
}

/// Encodes a failure as a response of the expected type. Clients report it to their caller and do not repeat the
/// request. Code 0 becomes 500, because Python takes 0 for success.
pub fn failed_response(type_name: &str, code: i32, message: &str) -> Bytes {
    let codes = Codes::failed(code);
    if type_name == SERVICE_LIST_RESPONSE {
        // Python and Rust require both fields.
        let none = Names {
            count: 0,
            service_names: &[],
        };
        return Response::of(codes, Some(message), none);
    }
    if type_name == CONFIG_QUERY_RESPONSE {
        return failed_config_query(code, message);
    }
    Response::of(codes, Some(message), NoMembers {})
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(bytes: &Bytes) -> &str {
        std::str::from_utf8(bytes).unwrap()
    }

    #[test]
    fn responses_equal_the_recorded_ones() {
        assert_eq!(
            text(&instance_response("registerInstance")),
            r#"{"resultCode":200,"errorCode":0,"type":"registerInstance","success":true}"#
        );
        assert_eq!(
            text(&batch_instance_response()),
            r#"{"resultCode":200,"errorCode":0,"type":"batchRegisterInstance","success":true}"#
        );
        assert_eq!(
            text(&service_list_response(1, &["s"])),
            r#"{"resultCode":200,"errorCode":0,"count":1,"serviceNames":["s"],"success":true}"#
        );
        assert_eq!(
            text(&failed_response(INSTANCE_RESPONSE, 403, "...")),
            r#"{"resultCode":500,"errorCode":403,"message":"...","success":false}"#
        );
        assert_eq!(
            text(&failed_response(SERVICE_LIST_RESPONSE, 0, "x")),
            r#"{"resultCode":500,"errorCode":500,"message":"x","count":0,"serviceNames":[],"success":false}"#
        );
    }
}
