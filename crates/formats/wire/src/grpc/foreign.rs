//! Responses to requests for parts of Nacos that this server does not have. Clients send them over the same port. No
//! response claims that something was done, and all of them keep the client running.

use super::response::{Codes, Response};
use bytes::Bytes;
use serde::Serialize;

/// Nacos's code for a feature that is not supported.
const NOT_IMPLEMENTED: i32 = 501;

const NO_LOCKS: &str = "this server keeps no locks";

/// Returns type and JSON of the response to a request for another part of Nacos. `None` if the request is unknown.
///
/// The response has the type that the client expects. After an `ErrorResponse`, Java repeats the request four times and
/// checks the connection.
pub fn foreign_response(request: &str) -> Option<(&'static str, Bytes)> {
    Some(match request {
        "LockOperationRequest" => ("LockOperationResponse", no_lock()),
        _ => return None,
    })
}

fn no_lock() -> Bytes {
    #[derive(Serialize)]
    struct Lock {
        result: bool,
    }
    Response::of(Codes::failed(NOT_IMPLEMENTED), Some(NO_LOCKS), Lock { result: false })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answered(request: &str) -> (&'static str, String) {
        let (name, body) = foreign_response(request).unwrap();
        (name, String::from_utf8(body.to_vec()).unwrap())
    }

    #[test]
    fn unsupported_requests_are_answered_with_their_own_response_type() {
        let body = r#"{"resultCode":500,"errorCode":501,"message":"this server keeps no locks","result":false,"success":false}"#;
        assert_eq!(
            answered("LockOperationRequest"),
            ("LockOperationResponse", body.to_owned())
        );
    }

    #[test]
    fn unknown_requests_have_no_response() {
        for request in [
            "QueryMcpServerRequest",
            "NotifySubscriberRequest",
            "",
            "configqueryrequest",
        ] {
            assert_eq!(foreign_response(request), None, "{request}");
        }
    }
}
