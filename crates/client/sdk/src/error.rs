//! The error of all requests.

use muster_admin_model::sentences;
use muster_model::{ErrorKind, Release};
use std::path::PathBuf;

/// Says what is wrong with an address, without a login that somebody has written into it.
fn bad_server(address: &str) -> String {
    let shown = match address.rsplit_once('@') {
        Some((_, host)) => format!("***@{host}"),
        None if address.is_empty() => return "there is no address of a server, such as 127.0.0.1:8848".to_owned(),
        None => address.to_owned(),
    };
    format!("{shown:?} is not a server address such as 127.0.0.1:8848")
}

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The configuration has no server, or one that is not `host:port`.
    #[error("{}", bad_server(.0))]
    BadServer(String),
    /// The address of a collector of traces is wrong.
    #[error("the collector of traces: {0}")]
    BadCollector(String),
    /// The token contains characters that no token has.
    #[error("the token is not one that a server has issued")]
    BadToken,
    /// A file of certificates or keys cannot be used.
    #[error("{path}: {reason}")]
    BadFile {
        /// The path of the file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// No server answered. Nothing was changed.
    #[error("no server answered: {}", tried.join("; "))]
    Unreachable {
        /// The address and the error of each server.
        tried: Vec<String>,
    },
    /// A server received the request and did not answer. It may have made the change, so the request was not repeated.
    #[error("{server} did not answer, so the change may or may not have been made: {reason}")]
    OutcomeUnknown {
        /// The server that received the request.
        server: String,
        /// What went wrong.
        reason: String,
    },
    /// A server refused the request.
    #[error("{server} answered {status}: {message}")]
    Refused {
        /// The server that answered.
        server: String,
        /// The HTTP status, or the code of Nacos's gRPC protocol, which has the same meaning.
        status: u16,
        /// The `error_code` of the admin API, such as `config_changed`. Nacos's calls have none.
        code: Option<String>,
        /// The server's error message.
        message: String,
    },
    /// A server has a release that is too old for the calls of operators. The call was not sent.
    #[error(
        "{server} runs muster {version}, which is too old for this program: upgrade the cluster to {} or later, or use the \
         command line or SDK of {version}",
        Release::PREVIOUS
    )]
    ServerTooOld {
        /// The server that answered.
        server: String,
        /// Its version.
        version: String,
    },
    /// This library does not understand the answer of a server.
    #[error("unexpected answer of {server}: {reason}")]
    BadAnswer {
        /// The server that answered.
        server: String,
        /// What is wrong.
        reason: String,
    },
    /// The content of a configuration does not fit the type that the program expects.
    #[error("the configuration {id}: {reason}")]
    BadConfig {
        /// The id of the configuration.
        id: String,
        /// The error of the parser.
        reason: String,
    },
    /// The UDP socket for pushes failed.
    #[error("UDP socket for pushes: {0}")]
    Socket(#[from] std::io::Error),
}

impl Error {
    /// The kind of a refusal. Only for muster's own programs: each version adds variants to the enum.
    #[doc(hidden)]
    pub fn kind(&self) -> Option<ErrorKind> {
        match self {
            Error::Refused { code: Some(code), .. } => ErrorKind::from_code(code),
            Error::Refused { message, .. } => sentences::kind_of(message),
            _ => None,
        }
    }

    /// Returns whether the request was refused because a login or a permission is missing.
    pub fn is_denied(&self) -> bool {
        matches!(self, Error::Refused { status: 401 | 403, .. })
    }

    /// Whether a server answered with status 404.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Error::Refused { status: 404, .. })
    }
}
