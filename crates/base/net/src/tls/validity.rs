//! When certificates end.

use crate::metrics::CERTIFICATE_END;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// When the certificates of each file that is in use end.
static ENDS: Mutex<BTreeMap<PathBuf, u64>> = Mutex::new(BTreeMap::new());

/// Records that the certificates of a file are in use until `end`. The metrics show the earliest end of all files.
pub(super) fn note(path: &Path, end: u64) {
    let mut ends = ENDS.lock();
    ends.insert(path.to_owned(), end);
    let first = ends.values().min().copied().unwrap_or_default();
    CERTIFICATE_END.set(i64::try_from(first).unwrap_or(i64::MAX));
}
