//! Failures in v1: a status and a text.

use hyper::StatusCode;
use muster_http::dialect::{Dialect, Rejection};
use muster_http::spring;
use muster_http::text_errors::DIALECT;

/// `/v1/ns`, where an unknown path or method is answered 501.
pub(crate) const NAMING_DIALECT: Dialect = Dialect {
    reject: |rejection, asked| match rejection {
        Rejection::NoSuchPath | Rejection::MethodNotAllowed => {
            let text = format!("no such api:{}:{}", asked.method, asked.path);
            spring::error(StatusCode::NOT_IMPLEMENTED, &text, asked)
        }
        _ => spring::reject(rejection, asked),
    },
    ..DIALECT
};
