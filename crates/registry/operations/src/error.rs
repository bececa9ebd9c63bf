//! Why an operation was not done.

use muster_wire::Refusal;

#[derive(Debug)]
pub enum Error {
    /// A parameter is missing or wrong.
    Refused(Refusal),
    Naming(muster_naming::Error),
    /// The text names the service or instance that does not exist.
    NotFound(String),
    /// The text says why the cluster cannot be changed in this way now.
    Conflict(String),
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Error::Refused(refusal)
    }
}

impl From<muster_naming::Error> for Error {
    fn from(error: muster_naming::Error) -> Self {
        Error::Naming(error)
    }
}
