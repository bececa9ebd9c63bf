//! The configuration store over HTTP: `/v1/cs`, `/v2/cs`, `/v3/client/cs` and `/v3/admin/cs`.

mod endpoints;
mod parameters;
mod v1;
mod v2_v3;

pub(crate) use endpoints::apis;

use crate::failure::Failure;
use crate::result::Code;
use hyper::StatusCode;
use muster_config::Error;

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let detailed = |status, code| Failure::detailed(status, code, error.to_string());
        match error {
            Error::Changed => detailed(StatusCode::CONFLICT, Code::ResourceConflict),
            Error::Invalid(_) => detailed(StatusCode::BAD_REQUEST, Code::ParameterIllegal),
            Error::Full(_) => detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server),
            Error::Denied(error) => Failure::Naming(error),
            Error::Consensus(error) => Failure::Naming(error.into()),
            Error::Internal(text) => Failure::Naming(muster_naming::Error::Internal(text)),
        }
    }
}
