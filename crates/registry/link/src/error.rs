//! Errors of the link.

use serde::{Deserialize, Serialize};

const NO_CONNECTION: &str = "cannot reach Nacos at";
/// How the HTTP client reports a timeout.
const TIMED_OUT: &str = "no answer within";

/// Why a request to the link, or one of the link to Nacos, has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Deserialize, Serialize)]
pub enum Error {
    /// A parameter is wrong.
    #[error("{0}")]
    Invalid(String),
    #[error("there is no link with Nacos; `muster migrate start` creates one")]
    NoLink,
    /// Nacos has not answered, or not as Nacos does.
    #[error("{0}")]
    Unreachable(String),
    #[error("{0} leads to muster; name addresses that stay with the Nacos servers")]
    IsMuster(String),
    /// Nacos has refused the login, or the user lacks a permission.
    #[error("{0}")]
    Denied(String),
    /// Nacos has refused the request.
    #[error("Nacos answers {status}: {text}")]
    Refused { status: u16, text: String },
    /// muster has a change that Nacos lacks. Nothing is lost if Nacos is switched off.
    #[error("{0}")]
    Behind(String),
    /// A difference waits for a person.
    #[error("{0}; decide with `muster migrate resolve`")]
    Undecided(String),
    /// This cluster refuses it, or cannot do it now.
    #[error("{0}")]
    Failed(String),
}

impl Error {
    /// The difference that is left after a write to Nacos, until it is read back.
    pub(crate) fn behind(written: Result<(), Error>) -> Self {
        Self::Behind(match written {
            Ok(()) => "Nacos does not show the change yet".to_owned(),
            Err(error) => error.to_string(),
        })
    }

    pub(crate) fn no_connection(url: &str, reason: &str) -> Self {
        Self::Unreachable(format!("{NO_CONNECTION} {url}: {reason}"))
    }

    /// Whether there is no Nacos at the address.
    pub(crate) fn is_absence(&self) -> bool {
        matches!(self, Self::IsMuster(_))
            || matches!(self, Self::Unreachable(text) if text.starts_with(NO_CONNECTION) && !text.contains(TIMED_OUT))
    }

    /// Whether muster may lack something that Nacos has.
    pub(crate) fn is_loss(&self) -> bool {
        !matches!(self, Self::Behind(_))
    }

    pub(crate) fn failed(error: impl ToString) -> Self {
        Self::Failed(error.to_string())
    }
}
