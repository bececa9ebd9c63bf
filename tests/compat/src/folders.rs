//! Where the runner finds and writes its files.

use std::path::{Path, PathBuf};

/// The folder with the client programs.
pub(crate) fn folder() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The folder with installed clients, data and logs.
pub(crate) fn cache() -> PathBuf {
    folder().join(".cache")
}
