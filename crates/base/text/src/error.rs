//! Why a text cannot be read.

use muster_model::{ErrorKind, ErrorMessage, HasKind};
use std::io;

/// A file or standard input cannot be read. The message starts with its name.
#[derive(Debug, thiserror::Error)]
#[error("{name}: {cause}")]
pub struct Error {
    /// The path, or `standard input`.
    pub name: String,
    pub cause: Cause,
}

impl Error {
    /// Whether the file does not exist.
    pub fn is_not_found(&self) -> bool {
        matches!(&self.cause, Cause::Io(error) if error.kind() == io::ErrorKind::NotFound)
    }
}

/// What is wrong with a text, without its name.
#[derive(Debug, thiserror::Error)]
pub enum Cause {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("is larger than the limit of {bytes_max} bytes")]
    TooLarge { bytes_max: usize },
    #[error("line {line} is not valid UTF-8; save the file as UTF-8")]
    NotUnicode { line: usize },
    #[error(
        "line {line} is not valid UTF-8; save the file as UTF-8, or name its encoding, such as GBK (option --encoding)"
    )]
    UnknownEncoding { line: usize },
    #[error("is not valid {0}; name another encoding")]
    WrongEncoding(&'static str),
    #[error("starts as UTF-16, but is cut off or damaged")]
    DamagedUtf16,
    /// What the file is, and what helps.
    #[error("is {0}")]
    OtherFormat(ErrorMessage),
    #[error("is empty")]
    Empty,
    #[error("has several lines, but must have one")]
    SeveralLines,
    /// Examples of the expected first line.
    #[error("is neither an SQL dump nor a CSV file whose first line names the columns, such as {0}")]
    NoTable(String),
    /// With the first line whose values depend on the dialect.
    #[error(
        "has backslashes from line {0} on, which MySQL reads as escapes and other databases as text, and nothing shows which database \
         has written it; name it with --dialect mysql, postgresql or oracle"
    )]
    UnknownDialect(usize),
    #[error("has checksums that fit only another database than the one that --dialect names; leave that option out")]
    WrongDialect,
}

impl HasKind for Cause {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::TooLarge { .. } => ErrorKind::TooLarge,
            Self::NotUnicode { .. } | Self::UnknownEncoding { .. } | Self::WrongEncoding(_) => {
                ErrorKind::UnknownEncoding
            }
            Self::DamagedUtf16 => ErrorKind::DamagedUtf16,
            Self::OtherFormat(format) => format.kind,
            Self::Empty => ErrorKind::Empty,
            Self::NoTable(_) => ErrorKind::UnknownFileFormat,
            Self::Io(_) | Self::SeveralLines | Self::UnknownDialect(_) | Self::WrongDialect => {
                ErrorKind::FileUnreadable
            }
        }
    }
}
