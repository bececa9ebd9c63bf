//! Builds the library that is loaded before libc.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// Returns the path of the shim. The first call builds it with the profile of this program.
///
/// # Errors
/// Fails if it does not build.
pub fn built() -> anyhow::Result<&'static Path> {
    static BUILT: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let built = BUILT.get_or_init(|| {
        let folder = muster_testkit::build(&["--package", "muster-power-shim"]);
        folder
            .map(|folder| folder.join("libmuster_power_shim.so"))
            .map_err(|error| format!("{error:#}"))
    });
    built.as_deref().map_err(|error| anyhow::anyhow!("{error}"))
}
