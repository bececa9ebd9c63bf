//! Why the directory gives no answer.

use ldap3::{LdapError, LdapResult};
use muster_resolver::ConnectError;
use std::io;

/// The most characters of a server's message that are repeated.
const MESSAGE_CHARS_MAX: usize = 200;

/// Displayed as a sentence for the operator, which contains no password.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// A server has refused the password of the account for searches.
    #[error("{0}")]
    SearchPassword(String),
    /// A server cannot evaluate the filter of a search for a group.
    #[error("{0}")]
    UnsupportedFilter(String),
    #[error("{0}")]
    Other(String),
}

impl Error {
    /// The server has answered an operation with a failure (RFC 4511, appendix A).
    pub(crate) fn refused(what: &str, result: &LdapResult) -> Self {
        let meaning = match result.rc {
            8 | 13 => ", the server requires TLS",
            10 => ", a referral, which is not followed",
            12 => ", the server does not support a part of the request",
            32 => ", no such entry, or no right to read it",
            34 => ", not a DN",
            49 => ", wrong DN or password",
            1 | 48 | 50 => ", not allowed",
            51 | 52 => ", the server is busy or stops",
            _ => "",
        };
        let message = result.text.replace(char::is_control, "");
        let separator = if message.is_empty() { "" } else { ": " };
        Self::Other(format!(
            "{what} has failed with result {}{meaning}{separator}{message:.MESSAGE_CHARS_MAX$}",
            result.rc
        ))
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Other(muster_certificates::explain(&error))
    }
}

impl From<ConnectError<Self>> for Error {
    fn from(error: ConnectError<Self>) -> Self {
        match error {
            ConnectError::Lookup(error) => Self::Other(error.to_string()),
            ConnectError::Connect(error) => error.into(),
            ConnectError::Handshake(error) => error,
        }
    }
}

impl From<LdapError> for Error {
    fn from(error: LdapError) -> Self {
        match error {
            LdapError::Io { source } => source.into(),
            // The results of all other operations are values.
            LdapError::LdapResult { result } => Self::Other(format!(
                "{}; use ldaps://, or set ldap.plaintext = true to send passwords without TLS",
                Self::refused("StartTLS", &result)
            )),
            LdapError::OpSend { .. } | LdapError::ResultRecv { .. } | LdapError::EndOfStream => Self::Other(
                "the server has closed the connection; ldaps:// and ldap:// need different ports".to_owned(),
            ),
            other => Self::Other(muster_certificates::explain(&other)),
        }
    }
}
