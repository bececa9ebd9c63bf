//! Encrypts what a member stores (docs/adr/028-encrypted-data-folders.md).
//!
//! | what | form |
//! | --- | --- |
//! | a segment of the log | a header, and then a segment whose payloads are encrypted records |
//! | a file that is written once | a header, and blocks ([`file`]) |
//! | a value of a checkpoint | a header, and one record ([`table`]) |
//!
//! A start rewrites all files that have another key than the first one, before Raft opens them ([`folder`]).

mod file;
mod folder;
mod table;
#[cfg(test)]
mod tests;

pub use file::{decrypt_file, is_encrypted_file};
pub use folder::DataFolder;
