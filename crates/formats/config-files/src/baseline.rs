//! What a folder and its cluster had at the export. Only an export writes this file, and a line changes only with its configuration.

use crate::bundle::{Error, Limits};
use crate::md5_of;
use md5::{Digest, Md5};
use muster_model::{ConfigDraft, ConfigKey, ErrorKind, NamespaceId};
use muster_runtime::files::{self, Existing, Readers};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Hidden, so that an import does not take it for a configuration.
pub const BASELINE_FILE: &str = ".baseline";
const FOLDER_ID_BYTES_MAX: usize = 32;
const HEADER: &str = "# Written by `muster config export`. Commit it with the other files.\nformat 1\n";

/// A hash of a content and of the details that a folder has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fingerprint(u128);

impl Fingerprint {
    pub fn of(draft: &ConfigDraft) -> Self {
        Self::with_md5(&md5_of(&draft.content), draft)
    }

    /// As [`Fingerprint::of`], for a row of a list, which has only the MD5 of its content.
    pub fn with_md5(md5: &str, details: &ConfigDraft) -> Self {
        let mut hash = Md5::new().chain_update(md5);
        for detail in [
            &details.format,
            &details.app,
            &details.description,
            &details.tags,
            &details.data_key,
        ] {
            hash.update([0]);
            hash.update(detail.as_deref().unwrap_or_default());
        }
        Self(u128::from_be_bytes(hash.finalize().into()))
    }

    fn parse(text: &str) -> Option<Self> {
        u128::from_str_radix(text, 16).ok().map(Self)
    }
}

/// The two differ only in a line that an import of version 0.5.0 has written, for a file that leaves out a detail.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Agreed {
    file: Fingerprint,
    stored: Fingerprint,
    /// That of the stored version.
    revision: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Baseline {
    /// The id of the cluster. For any other cluster, the baseline means nothing. `None` if the server was too old to tell it.
    pub cluster: Option<String>,
    /// A random id, which later exports keep and all copies of the folder share.
    pub folder: String,
    configs: BTreeMap<ConfigKey, Agreed>,
}

impl Baseline {
    pub fn new(cluster: Option<String>, folder: String) -> Self {
        Self {
            cluster,
            folder,
            configs: BTreeMap::new(),
        }
    }

    pub fn record(&mut self, key: ConfigKey, exported: Fingerprint, revision: u64) {
        let (file, stored) = (exported, exported);
        self.configs.insert(key, Agreed { file, stored, revision });
    }

    /// The revision of the version that was exported.
    pub fn revision_of(&self, key: &ConfigKey) -> Option<u64> {
        self.configs.get(key).map(|agreed| agreed.revision)
    }

    pub fn keys(&self) -> impl Iterator<Item = &ConfigKey> {
        self.configs.keys()
    }

    pub fn namespaces(&self) -> BTreeSet<NamespaceId> {
        self.configs.keys().map(|key| key.namespace.clone()).collect()
    }

    pub fn is_unedited(&self, key: &ConfigKey, file: Fingerprint) -> bool {
        self.configs.get(key).is_some_and(|agreed| agreed.file == file)
    }

    /// Reads the baseline of a folder, if it has one.
    ///
    /// # Errors
    /// Fails if the file is damaged, for example by a conflict in git.
    pub fn read(folder: &Path) -> Result<Option<Self>, Error> {
        let path = folder.join(BASELINE_FILE);
        if !path.is_file() {
            return Ok(None);
        }
        let text = muster_text::read(&*path, Limits::LOCAL.bytes, None)
            .map_err(|error| Error::Unreadable(ErrorKind::FileUnreadable.with(error.to_string())))?;
        let parsed = Self::parse(&text).map_err(|reason| {
            Error::Unreadable(ErrorKind::FileUnreadable.with(format!("{}: {reason}", path.display())))
        });
        parsed.map(Some)
    }

    fn parse(text: &str) -> Result<Self, String> {
        let (mut cluster, mut folder, mut configs) = (None, None, BTreeMap::new());
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let damaged = || format!("line {number} is damaged");
            let (word, rest) = line.split_once(char::is_whitespace).ok_or_else(damaged)?;
            match (word, rest.trim_start()) {
                ("format", "1") => {}
                ("format", _) => return Err("its format needs a newer release of muster".to_owned()),
                ("cluster", id) => cluster = Some(id.to_owned()),
                ("folder", id) if id.len() <= FOLDER_ID_BYTES_MAX => folder = Some(id.to_owned()),
                (version, name) => {
                    let (fingerprints, revision) = version.split_once('@').ok_or_else(damaged)?;
                    let revision = revision.parse().ok().ok_or_else(damaged)?;
                    let (file, stored) = fingerprints.split_once(':').unwrap_or((fingerprints, fingerprints));
                    let file = Fingerprint::parse(file).ok_or_else(damaged)?;
                    let stored = Fingerprint::parse(stored).ok_or_else(damaged)?;
                    configs.insert(
                        ConfigKey::from_name(name).ok_or_else(damaged)?,
                        Agreed { file, stored, revision },
                    );
                }
            }
        }
        let folder = folder.ok_or("it has no id of the folder")?;
        Ok(Self {
            cluster,
            folder,
            configs,
        })
    }

    fn text(&self) -> String {
        let mut text = format!("{HEADER}folder {}\n", self.folder);
        text.extend(self.cluster.iter().map(|id| format!("cluster {id}\n")));
        // The empty lines let git merge the changes of neighbours.
        for (key, Agreed { file, stored, revision }) in &self.configs {
            text += &match file == stored {
                true => format!("\n{:032x}@{revision} {key}\n", file.0),
                false => format!("\n{:032x}:{:032x}@{revision} {key}\n", file.0, stored.0),
            };
        }
        text
    }

    /// Writes the file, unless it says the same already.
    ///
    /// # Errors
    /// [`Error::Unwritable`].
    pub fn write(&self, folder: &Path) -> Result<(), Error> {
        if Self::read(folder).is_ok_and(|held| held.as_ref() == Some(self)) {
            return Ok(());
        }
        let path = folder.join(BASELINE_FILE);
        files::write(&path, self.text().as_bytes(), Existing::Replace, Readers::Usual)
            .map_err(|error| Error::Unwritable(format!("cannot write {}: {error}", path.display())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(id: &str) -> ConfigKey {
        ConfigKey::parse("public", "G", id).unwrap()
    }

    #[test]
    fn format_1_is_read_and_a_damaged_file_is_refused() {
        let text = "format 1\r\nfolder f\r\ncluster 7\r\n\r\n1af3ecfe716a8b8d53640ea84dd10a7b@5 public/G/a\r\n\r\n01:02@6 public/G/b\r\n";
        let baseline = Baseline::parse(text).unwrap();
        let draft = ConfigDraft {
            content: "a: 1".to_owned(),
            format: Some("yaml".to_owned()),
            ..ConfigDraft::default()
        };
        assert!(baseline.is_unedited(&key("a"), Fingerprint::of(&draft)));
        assert_eq!(Baseline::parse(&baseline.text()), Ok(baseline));
        for damaged in ["", "format 2\nfolder f", &format!("{text}<<<<<<< HEAD")] {
            assert!(Baseline::parse(damaged).is_err(), "{damaged}");
        }
    }
}
