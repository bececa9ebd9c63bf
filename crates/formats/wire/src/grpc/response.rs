//! The fields that all responses share, and the `ErrorResponse`.

use bytes::Bytes;
use serde::Serialize;

/// The type of a response to a request that has no response type of its own.
pub const ERROR_RESPONSE: &str = "ErrorResponse";

const OK: i32 = 200;
/// The `resultCode` of a failure. The reason is in `errorCode`.
const FAILED: i32 = 500;

/// Encodes a message as JSON. The keys of all maps in it must be strings.
pub(super) fn json(message: &impl Serialize) -> Bytes {
    Bytes::from(serde_json::to_vec(message).expect("the keys are strings, and writing to a Vec never fails"))
}

/// Removes the braces of a JSON object.
pub(super) fn members(object: Bytes) -> Bytes {
    object.slice(1..object.len() - 1)
}

/// The two codes of a response. In a failure both differ from 200 and 0, because Python checks only one and Rust only
/// the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Codes {
    pub(super) result: i32,
    pub(super) error: i32,
}

impl Codes {
    pub(super) const OK: Self = Self { result: OK, error: 0 };

    /// The codes of a failure: `resultCode` is 500 and `errorCode` is `code`.
    pub(super) fn failed(code: i32) -> Self {
        let error = if code == 0 { FAILED } else { code };
        Self { result: FAILED, error }
    }

    /// The codes that Nacos answers after an exception: both are `code`.
    pub(super) fn raised(code: i32) -> Self {
        if code == OK || code == 0 {
            return Self::failed(code);
        }
        Self {
            result: code,
            error: code,
        }
    }

    pub(super) fn success(self) -> bool {
        self.result == OK
    }
}

/// A response: codes, message, the fields of its type, and `success`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Response<'a, T> {
    result_code: i32,
    error_code: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
    #[serde(flatten)]
    members: T,
    success: bool,
}

/// No fields besides the common ones.
#[derive(Serialize)]
pub(super) struct NoMembers {}

impl<'a, T: Serialize> Response<'a, T> {
    pub(super) fn of(codes: Codes, message: Option<&'a str>, members: T) -> Bytes {
        json(&Response {
            result_code: codes.result,
            error_code: codes.error,
            message,
            members,
            success: codes.success(),
        })
    }
}

/// Encodes an `ErrorResponse` with `resultCode` 500 and `errorCode` `code`.
///
/// Use it only for failures of the connection or the server. Java, Go and Python repeat the request after it and then
/// check the connection. For a refused request use [`failed_response`](crate::grpc::failed_response).
pub fn error_response(code: i32, message: &str) -> Bytes {
    Response::of(Codes::failed(code), Some(message), NoMembers {})
}

/// Encodes an `ErrorResponse` as Nacos does after an exception: `resultCode` and `errorCode` are both `code`.
pub fn coded_error_response(code: i32, message: &str) -> Bytes {
    Response::of(Codes::raised(code), Some(message), NoMembers {})
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(bytes: &Bytes) -> &str {
        std::str::from_utf8(bytes).unwrap()
    }

    #[test]
    fn errors_equal_the_recorded_ones() {
        assert_eq!(
            text(&error_response(301, "Connection is unregistered.")),
            r#"{"resultCode":500,"errorCode":301,"message":"Connection is unregistered.","success":false}"#
        );
        assert_eq!(
            text(&coded_error_response(-401, "no")),
            r#"{"resultCode":-401,"errorCode":-401,"message":"no","success":false}"#
        );
    }

    #[test]
    fn no_code_makes_a_failure_look_like_a_success() {
        for code in [0, 200] {
            for body in [error_response(code, "x"), coded_error_response(code, "x")] {
                let read: serde_json::Value = serde_json::from_slice(&body).unwrap();
                assert_ne!(read["resultCode"], 200);
                assert_ne!(read["errorCode"], 0);
                assert_eq!(read["success"], false);
            }
        }
    }
}
