//! Reads text files in the encodings that editors and other tools use. Every command and setting reads its files through this crate.
//!
//! - [`read`] reads a file or standard input, and [`decode`] takes bytes that came another way. A text is UTF-8, or has a byte order
//!   mark, or the user has named its [`Encoding`]. Both keep line ends; [`read_lines`] unifies them.
//! - [`open`] reads a long text line by line.
//! - [`read_secret`] reads a password. [`decode_keys`] is for files of keys and certificates.
//! - [`tables`] reads the rows of SQL dumps and CSV files.
//!
//! Every read has a size limit and takes linear time. An error names the file and the cause, and never quotes the content.

mod encoding;
mod error;
mod source;
pub mod tables;

pub use encoding::{Encoding, UnknownLabel, decode, decode_keys, unify_line_ends, utf8};
pub use error::{Cause, Error};
pub use source::{
    SMALL_BYTES_MAX, Source, open, read, read_bytes, read_lines, read_secret, read_secret_line, read_small,
};
