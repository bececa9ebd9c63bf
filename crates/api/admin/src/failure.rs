//! The errors of the admin API: `{"error":…,"error_code":…,"message":…}`.

use hyper::StatusCode;
use muster_consensus::ProposeError;
use muster_http::dialect::{Dialect, FailureBody, Rejection, RequestHead};
use muster_http::failure::{Failure, general_kind};
use muster_http::nacos_error::{self, PANICKED};
use muster_http::reply::Reply;
use muster_model::ErrorKind;
use muster_naming::Error;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Serialize;

const BODY: FailureBody = FailureBody {
    name: "Operator",
    schema: Some("OperatorError"),
};

pub(crate) const DIALECT: Dialect = Dialect {
    refuse: |failure, _| refuse(failure),
    reject,
    deny: |reason, _| refuse(Failure::Denied(reason.clone())),
    refusal: BODY,
    rejection: BODY,
};

#[derive(Serialize, JsonSchema)]
pub(crate) struct ErrorBody<'a> {
    #[schemars(extend("enum" = [
        "bad_request", "not_found", "method_not_allowed", "refused", "too_large", "internal", "not_ready", "no_leader", "full",
        "overloaded", "outcome_unknown", "disk_full", "upgrade_needed",
    ]))]
    error: &'a str,
    /// What has gone wrong, more exactly than `error`. The manual lists the codes, and later versions can add some.
    error_code: &'a str,
    message: &'a str,
}

fn reply(status: StatusCode, class: &str, kind: ErrorKind, message: &str) -> Reply {
    // Kinds without a code belong to the console.
    let error_code = kind.code().unwrap_or("internal");
    Reply::json_with(
        status,
        &ErrorBody {
            error: class,
            error_code,
            message,
        },
    )
}

fn refuse(failure: Failure) -> Reply {
    let kind = failure.kind();
    let error = |status, class: &str, message: &str| reply(status, class, kind, message);
    let internal = |text: &str| error(StatusCode::INTERNAL_SERVER_ERROR, "internal", text);
    match failure {
        Failure::Refused(Refusal::IllegalName { why, .. }) => {
            error(StatusCode::BAD_REQUEST, "bad_request", &why.to_string())
        }
        Failure::Refused(Refusal::NotANumber(text)) => {
            let text = format!("{text:?} is not a valid number");
            error(StatusCode::BAD_REQUEST, "bad_request", &text)
        }
        Failure::Refused(refusal) => error(StatusCode::BAD_REQUEST, "bad_request", &refusal.to_string()),
        Failure::Naming(Error::Consensus(failed)) => {
            let (status, class) = match failed {
                ProposeError::NoLeader { .. } => (StatusCode::SERVICE_UNAVAILABLE, "no_leader"),
                ProposeError::OutcomeUnknown { .. } => (StatusCode::GATEWAY_TIMEOUT, "outcome_unknown"),
                ProposeError::Overloaded { .. } => (StatusCode::SERVICE_UNAVAILABLE, "overloaded"),
                ProposeError::Stopped(_) => (StatusCode::SERVICE_UNAVAILABLE, "not_ready"),
                ProposeError::DiskFull { .. } => (StatusCode::INSUFFICIENT_STORAGE, "disk_full"),
                ProposeError::UpgradeNeeded { .. } => (StatusCode::CONFLICT, "upgrade_needed"),
                ProposeError::TooLarge { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "too_large"),
            };
            error(status, class, &failed.to_string())
        }
        Failure::Denied(reason) => error(StatusCode::FORBIDDEN, "refused", &reason.text),
        Failure::Naming(refused @ (Error::NotEmpty { .. } | Error::Copy { .. })) => {
            error(StatusCode::CONFLICT, "refused", &refused.to_string())
        }
        Failure::Naming(full @ Error::Full(_)) => error(StatusCode::SERVICE_UNAVAILABLE, "full", &full.to_string()),
        Failure::Naming(wrong @ (Error::MetadataTooLong { .. } | Error::Timings | Error::Name(_))) => {
            error(StatusCode::BAD_REQUEST, "bad_request", &wrong.to_string())
        }
        Failure::Naming(missing @ (Error::ServiceNotFound(_) | Error::InstanceNotFound { .. })) => {
            error(StatusCode::NOT_FOUND, "not_found", &missing.to_string())
        }
        Failure::Naming(failed) => internal(&nacos_error::describe(&failed).2),
        Failure::Detailed { status, text, .. } if status == StatusCode::NOT_FOUND => error(status, "not_found", &text),
        Failure::Detailed { status, text, .. } if status == StatusCode::SERVICE_UNAVAILABLE => {
            error(status, "overloaded", &text)
        }
        Failure::Detailed { status, text, .. } => error(status, "refused", &text),
        Failure::Reply(reply) => *reply,
        Failure::Unavailable { status, reasons } => {
            let mut text = format!("this node is {}", status.to_lowercase());
            if !reasons.is_empty() {
                text = format!("{text}: {}", reasons.join("; "));
            }
            error(StatusCode::SERVICE_UNAVAILABLE, "not_ready", &text)
        }
        Failure::NotOffered(why) => error(StatusCode::NOT_IMPLEMENTED, "not_offered", why),
        Failure::TimedOut(limit) => {
            let text = nacos_error::timed_out(limit);
            error(StatusCode::GATEWAY_TIMEOUT, "outcome_unknown", &text)
        }
        Failure::Panicked => internal(PANICKED),
    }
}

fn reject(rejection: Rejection, head: &RequestHead<'_>) -> Reply {
    let (class, text) = match rejection {
        Rejection::NoSuchPath => ("not_found", "no such path".to_owned()),
        Rejection::MethodNotAllowed => ("method_not_allowed", format!("{} is not offered here", head.method)),
        Rejection::BodyTooLarge { .. } => ("too_large", rejection.text(head.method)),
        Rejection::BodyTooSlow { .. } | Rejection::BodyIncomplete => ("bad_request", rejection.text(head.method)),
    };
    reply(rejection.status(), class, general_kind(rejection.status()), &text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn only_an_unknown_outcome_is_504() {
        let waited = Duration::from_secs(1);
        let status = |error: ProposeError| refuse(Error::Consensus(error).into()).status.as_u16();
        assert_eq!(status(ProposeError::OutcomeUnknown { waited }), 504);
        assert_eq!(status(ProposeError::NoLeader { waited }), 503);
        assert_eq!(status(ProposeError::Stopped("x".to_owned())), 503);
    }

    #[test]
    fn errors_of_one_class_are_told_apart_by_their_codes() {
        use muster_auth::{AccountError, LoginError};
        for (failure, code) in [
            (Failure::from(muster_config::Error::Changed), "config_changed"),
            (AccountError::Denied.into(), "admin_only"),
            (LoginError::TokenExpired.into(), "token_expired"),
        ] {
            let body: serde_json::Value = serde_json::from_slice(&refuse(failure).body).unwrap();
            assert_eq!(body["error"], "refused");
            assert_eq!(body["error_code"], code);
        }
    }

    #[test]
    fn the_manual_lists_exactly_the_codes() {
        let page = include_str!("../../../../docs/reference/error-codes.md");
        let rows: Vec<_> = page.lines().filter(|line| line.starts_with("| `")).collect();
        for (code, meaning) in ErrorKind::CODES {
            let row = format!("| `{code}` | {meaning} |");
            assert!(rows.contains(&&*row), "docs/reference/error-codes.md lacks: {row}");
        }
        assert_eq!(rows.len(), ErrorKind::CODES.len());
    }

    #[test]
    fn a_full_cluster_is_no_internal_error() {
        assert_eq!(refuse(Error::Full("x".to_owned()).into()).status.as_u16(), 503);
    }
}
