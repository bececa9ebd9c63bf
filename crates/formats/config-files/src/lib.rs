//! Configurations as files, for the command line, the console and Nacos's routes. Nothing here calls a server.
//!
//! - [`read`] and [`read_folder`] turn Nacos's zip exports, SQL dumps and folders into a [`Bundle`], within [`Limits`].
//!   [`write_zip`] and [`write_folder`] write configurations as a zip export or a folder.
//! - A [`Baseline`] has the versions that were exported to a folder, and [`has_stamp`] shows that a zip is unedited.
//! - [`check_syntax`] finds the first syntax error in the content of a configuration.
//! - [`diff`] and [`unified_diff`] compare two contents, and [`mask`] hides their secrets. [`check_masks`] finds a mask that was copied back.
//! - A [`KeyComparison`] lists the keys of two contents in YAML or properties, and brings chosen keys from one into the other.
//!   [`Profiles`] pairs files such as `pay-dev.yml` and `pay-prod.yml`.
//! - [`Settings`] are the keys and values of a content in any format.
//! - [`merge`] combines two edits of the same content (a three-way merge).

mod archive;
mod baseline;
mod bundle;
mod changed_keys;
mod checksum;
mod difference;
mod dump;
mod folder;
mod hosts;
mod keys;
mod merge;
mod metadata;
mod neighbours;
mod partners;
mod pasted_mask;
mod paths;
mod profiles;
mod secrets;
mod stages;
mod stamp;
mod syntax;

pub use archive::{ZipFormat, has_baseline, read_zip, write_zip};
pub use baseline::{BASELINE_FILE, Baseline, Fingerprint};
pub use bundle::{Bundle, CONTENT_BYTES_MAX, Error, Item, Limits, Namespace, Skipped};
pub use changed_keys::changed_keys;
pub use checksum::{md5_of, md5_of_parts};
pub use difference::{Change, Diff, Line, Secrets, diff, unified_diff};
pub use folder::{ReplacedFile, read_folder, replaced_files, write_folder};
pub use hosts::lines_with_test_addresses;
pub use keys::{
    Exemption, FileComparison, KeyAction, KeyComparison, KeyError, KeyFormat, KeyPattern, KeyProblem, KeyRow, KeyRules,
    KeyState, PossibleSideEffect, Purpose, Remark, Settings, Side, SideEffect, TypedValues, is_dubbo_group,
    is_written_by_dubbo,
};
pub use merge::{MergeError, merge, merge_keeping_additions, merge_preferring_theirs, merge_value};
pub use metadata::NEW_FILE as METADATA_FILE;
pub use muster_text::Encoding;
pub use muster_text::tables::Dialect;
pub use neighbours::{Layer, Neighbours};
pub use partners::{Partner, likely_partners};
pub use pasted_mask::{PastedMask, check_masks};
pub use profiles::{ProfileError, Profiles};
pub use secrets::mask;
pub use stamp::{has_stamp, stamped, stamped_namespace};
pub use syntax::{SyntaxError, SyntaxFault, check_replacement, check_syntax, format_of, repeated_keys};

/// What the user has said about a file, because the file does not show it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Hints {
    pub dialect: Option<Dialect>,
    pub encoding: Option<Encoding>,
}

/// Reads a zip export or an SQL dump of Nacos. The bytes decide which it is.
///
/// # Errors
/// Fails if the file is damaged, exceeds the limits, or contains no configuration.
pub fn read(file: &[u8], limits: Limits) -> Result<Bundle, Error> {
    read_as(file, limits, Hints::default())
}

/// As [`read`], with hints.
///
/// # Errors
/// Those of [`read`].
pub fn read_as(file: &[u8], limits: Limits, hints: Hints) -> Result<Bundle, Error> {
    match file.starts_with(b"PK") {
        true => read_zip(file, limits, hints.encoding),
        false => dump::read(file, limits, hints.dialect, hints.encoding),
    }
}
