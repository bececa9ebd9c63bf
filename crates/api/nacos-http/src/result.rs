//! Nacos's `Result`, the form of answers in v2 and v3: `{"code":…,"message":…,"data":…}`.
//!
//! In a failure, `message` is the fixed text of the code, and `data` describes this failure.

use bytes::Bytes;
use hyper::StatusCode;
use muster_http::code::Code;
use muster_http::describe::schema_of;
use muster_http::reply::{Reply, start_of};
use muster_http::schema::described;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

/// The longest `data` of a failure. It can contain what the client sent.
const ECHO_BYTES_MAX: usize = 4_096;

#[derive(Serialize, JsonSchema)]
struct Wrapped<T> {
    code: u32,
    message: &'static str,
    data: T,
}

/// The schema of a failure, with the name by which the dialect refers to it.
pub(crate) fn schemas() -> Vec<(&'static str, Value)> {
    let about = "A failure in v2 and v3: the detail code, its fixed text, and a description of this failure.";
    vec![("Refusal", described(schema_of::<Wrapped<Option<String>>>(), about))]
}

/// A successful answer.
pub(crate) fn success(data: &impl Serialize) -> Reply {
    Reply::json(&Wrapped {
        code: 0,
        message: "success",
        data,
    })
}

/// A successful answer without data.
pub(crate) fn ok() -> Reply {
    success(&"ok")
}

/// A successful answer with data that is already encoded as JSON.
pub(crate) fn success_rendered(data: &[u8]) -> Reply {
    const HEAD: &[u8] = br#"{"code":0,"message":"success","data":"#;
    let mut body = Vec::with_capacity(HEAD.len() + data.len() + 1);
    body.extend_from_slice(HEAD);
    body.extend_from_slice(data);
    body.push(b'}');
    Reply::rendered_json(Bytes::from(body))
}

/// A failure. `detail` describes it.
pub(crate) fn refused(status: StatusCode, code: Code, detail: &str) -> Reply {
    let body = Wrapped {
        code: code as u32,
        message: code.text(),
        data: start_of(detail, ECHO_BYTES_MAX),
    };
    Reply::json_with(status, &body)
}

/// The answer to a light beat of an unknown instance. Its status is 200, so that the client registers the instance again and does
/// not try another server.
pub(crate) fn instance_not_found() -> Reply {
    let code = Code::InstanceNotFound;
    Reply::json(&Wrapped {
        code: code as u32,
        message: code.text(),
        data: (),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(reply: &Reply) -> &str {
        std::str::from_utf8(&reply.body).unwrap()
    }

    #[test]
    fn fields_are_in_the_order_of_nacos() {
        assert_eq!(text(&ok()), r#"{"code":0,"message":"success","data":"ok"}"#);
        assert_eq!(
            text(&success_rendered(b"[1]")),
            r#"{"code":0,"message":"success","data":[1]}"#
        );
        let refusal = refused(StatusCode::BAD_REQUEST, Code::Weight, "too heavy");
        assert_eq!(
            text(&refusal),
            r#"{"code":21001,"message":"weight error","data":"too heavy"}"#
        );
    }

    #[test]
    fn long_values_in_errors_are_truncated() {
        let refusal = refused(StatusCode::BAD_REQUEST, Code::ParameterIllegal, &"é".repeat(10_000));
        assert!(refusal.body.len() < ECHO_BYTES_MAX + 100);
    }
}
