//! Remembers which versions equalled the files of a checkout after its imports.
//!
//! An import that finds a copied hotfix unchanged writes no version, so it leaves no mark in the cluster. The receipts are in the home
//! folder, with one file for each path of a checkout. Without them, an import only has less evidence.

use super::seen::{Commit, Receipt};
use muster_config_files::{BASELINE_FILE, Baseline, md5_of_parts};
use muster_model::ConfigKey;
use muster_runtime::files::{self, Existing, Readers};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use std::{fs, io};

const FOLDER: &str = ".muster/imports";
const FORMAT: u32 = 1;
/// Some pipelines have a new path for each job. The files that were written longest ago are removed.
const FILES_MAX: usize = 200;

pub(crate) struct Receipts {
    path: PathBuf,
    /// When the baseline was created or last written. A new clone at the same path has another time.
    copy_ns: u64,
    content: Content,
}

#[derive(Default, Deserialize, Serialize)]
struct Content {
    format: u32,
    configs: BTreeMap<String, Entry>,
}

#[derive(Deserialize, Serialize)]
struct Entry {
    /// With the time, because the count of versions can start again after a deletion.
    version: u64,
    modified_ms: u64,
    commit: Option<Commit>,
    copy_ns: u64,
}

impl Receipts {
    /// Returns `None` without a home folder.
    pub(crate) fn load(export: &Path, baseline: &Baseline) -> Option<Self> {
        let name = md5_of_parts([
            baseline.cluster.as_ref()?.as_bytes(),
            baseline.folder.as_bytes(),
            export.canonicalize().ok()?.as_os_str().as_encoded_bytes(),
        ]);
        let path = std::env::home_dir()?.join(FOLDER).join(format!("{name}.json"));
        let metadata = export.join(BASELINE_FILE).metadata().ok()?;
        let copied = metadata.created().ok().max(metadata.modified().ok())?;
        Some(Self::read(
            path,
            copied.duration_since(UNIX_EPOCH).ok()?.as_nanos() as u64,
        ))
    }

    /// A damaged or newer file has no receipts.
    fn read(path: PathBuf, copy_ns: u64) -> Self {
        let parsed = fs::read(&path)
            .ok()
            .and_then(|bytes| serde_json::from_slice::<Content>(&bytes).ok());
        let content = parsed.filter(|it| it.format == FORMAT).unwrap_or_default();
        Self { path, copy_ns, content }
    }

    /// `history` has the `version` and the `modified_ms` of each version, oldest first.
    pub(crate) fn get(&self, key: &ConfigKey, history: impl IntoIterator<Item = (u64, u64)>) -> Option<Receipt> {
        let entry = self.content.configs.get(&key.to_string())?;
        let (number, _) = (1..)
            .zip(history)
            .find(|(_, it)| *it == (entry.version, entry.modified_ms))?;
        Some(Receipt {
            number,
            commit: entry.commit,
            is_of_this_copy: entry.copy_ns == self.copy_ns,
        })
    }

    pub(crate) fn put(&mut self, key: &ConfigKey, version: u64, modified_ms: u64, commit: Option<Commit>) {
        let entry = Entry {
            version,
            modified_ms,
            commit,
            copy_ns: self.copy_ns,
        };
        self.content.configs.insert(key.to_string(), entry);
    }

    pub(crate) fn write(mut self) -> io::Result<()> {
        self.content.format = FORMAT;
        let folder = self.path.parent().ok_or(io::ErrorKind::NotFound)?;
        fs::create_dir_all(folder)?;
        files::write(
            &self.path,
            &serde_json::to_vec(&self.content)?,
            Existing::Discard,
            Readers::Owner,
        )?;

        let mut all: Vec<_> = fs::read_dir(folder)?.flatten().collect();
        all.sort_by_cached_key(|file| file.metadata().and_then(|it| it.modified()).ok());
        all.iter()
            .rev()
            .skip(FILES_MAX)
            .try_for_each(|file| fs::remove_file(file.path()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMAT_1: &str = r#"{"format":1,"configs":{"public/G/a":{"version":5,"modified_ms":6,"commit":{"id":171,"time_s":7},"copy_ns":9}}}"#;

    #[test]
    fn the_first_format_is_read_and_written_and_other_files_have_no_receipts() {
        let folder = tempfile::tempdir().unwrap();
        let (path, key) = (
            folder.path().join("a.json"),
            ConfigKey::parse("public", "G", "a").unwrap(),
        );
        let found = |copy_ns| {
            Receipts::read(path.clone(), copy_ns)
                .get(&key, [(4, 6), (5, 6)])
                .map(|it| (it.number, it.is_of_this_copy))
        };
        let mut receipts = Receipts::read(path.clone(), 9);
        receipts.put(&key, 5, 6, Some(Commit { id: 171, time_s: 7 }));
        receipts.write().unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), FORMAT_1);
        assert_eq!([found(9), found(10)], [Some((2, true)), Some((2, false))]);
        for other in ["{", &FORMAT_1.replacen('1', "2", 1)] {
            fs::write(&path, other).unwrap();
            assert_eq!(found(9), None);
        }
    }

    #[test]
    fn a_new_path_for_each_job_does_not_fill_the_home_folder() {
        let folder = tempfile::tempdir().unwrap();
        for job in 0..FILES_MAX {
            fs::write(folder.path().join(format!("{job}.json")), FORMAT_1).unwrap();
        }
        Receipts::read(folder.path().join("new.json"), 0).write().unwrap();
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), FILES_MAX);
    }
}
