//! What an exported folder and its cluster had when they last agreed. It shows which of them has changed a configuration since.
//!
//! Invariant: only [`ChangedSide::NotCluster`] lets an import write, and then the folder has had the version that is replaced.
//!
//! The file has no times and no version numbers, so a line changes only together with its configuration.

use crate::bundle::{Error, Limits};
use md5::{Digest, Md5};
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use muster_runtime::files::{self, Existing, Readers};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Hidden, so that older releases do not take it for a configuration.
pub const BASELINE_FILE: &str = ".baseline";
const HEADER: &str = "# Written by `muster config export` and `import`. Commit it with the other files.\nformat 1\n";

/// A hash of a content and of the details that a folder has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fingerprint(u128);

impl Fingerprint {
    pub fn of(draft: &ConfigDraft) -> Self {
        Self::with_md5(&format!("{:x}", Md5::digest(&draft.content)), draft)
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

/// The two differ if the folder leaves out a detail, because the cluster then keeps its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Agreed {
    file: Fingerprint,
    stored: Fingerprint,
}

/// Where a configuration has changed since the baseline.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChangedSide {
    NotCluster,
    OnlyCluster,
    Both,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Baseline {
    /// The id of the cluster. For any other cluster, the baseline means nothing.
    pub cluster: String,
    configs: BTreeMap<ConfigKey, Agreed>,
}

impl Baseline {
    pub fn new(cluster: String) -> Self {
        Self {
            cluster,
            configs: BTreeMap::new(),
        }
    }

    pub fn record(&mut self, key: ConfigKey, file: Fingerprint, stored: Fingerprint) {
        self.configs.insert(key, Agreed { file, stored });
    }

    pub fn namespaces(&self) -> BTreeSet<NamespaceId> {
        self.configs.keys().map(|key| key.namespace.clone()).collect()
    }

    pub fn is_unedited(&self, key: &ConfigKey, file: Fingerprint) -> bool {
        self.configs.get(key).is_some_and(|agreed| agreed.file == file)
    }

    /// `stored` is `None` if the cluster does not have the configuration.
    pub fn changed_side(&self, key: &ConfigKey, file: Fingerprint, stored: Option<Fingerprint>) -> ChangedSide {
        if stored == self.configs.get(key).map(|agreed| agreed.stored) {
            ChangedSide::NotCluster
        } else if self.is_unedited(key, file) {
            ChangedSide::OnlyCluster
        } else {
            ChangedSide::Both
        }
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
        let text =
            muster_text::read(&*path, Limits::LOCAL.bytes).map_err(|error| Error::Unreadable(error.to_string()))?;
        let parsed = Self::parse(&text).map_err(|reason| Error::Unreadable(format!("{}: {reason}", path.display())));
        parsed.map(Some)
    }

    fn parse(text: &str) -> Result<Self, String> {
        let (mut cluster, mut configs) = (None, BTreeMap::new());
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
                (fingerprints, name) => {
                    let (file, stored) = fingerprints.split_once(':').unwrap_or((fingerprints, fingerprints));
                    let file = Fingerprint::parse(file).ok_or_else(damaged)?;
                    let stored = Fingerprint::parse(stored).ok_or_else(damaged)?;
                    configs.insert(ConfigKey::from_name(name).ok_or_else(damaged)?, Agreed { file, stored });
                }
            }
        }
        let cluster = cluster.ok_or("it names no cluster")?;
        Ok(Self { cluster, configs })
    }

    fn text(&self) -> String {
        let mut text = format!("{HEADER}cluster {}\n", self.cluster);
        // The empty lines let git merge the changes of neighbours.
        for (key, Agreed { file, stored }) in &self.configs {
            text += &match file == stored {
                true => format!("\n{:032x} {key}\n", file.0),
                false => format!("\n{:032x}:{:032x} {key}\n", file.0, stored.0),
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
    fn the_baseline_shows_which_side_has_changed() {
        let mut baseline = Baseline::new("7".to_owned());
        baseline.record(key("exported"), Fingerprint(1), Fingerprint(1));
        for (id, file, stored, side) in [
            ("exported", 2, Some(1), ChangedSide::NotCluster),
            ("exported", 1, Some(2), ChangedSide::OnlyCluster),
            ("exported", 1, None, ChangedSide::OnlyCluster),
            ("exported", 2, Some(3), ChangedSide::Both),
            ("exported", 2, None, ChangedSide::Both),
            ("new", 1, None, ChangedSide::NotCluster),
            ("new", 1, Some(2), ChangedSide::Both),
        ] {
            assert_eq!(
                baseline.changed_side(&key(id), Fingerprint(file), stored.map(Fingerprint)),
                side
            );
        }
    }

    #[test]
    fn format_1_is_read_and_a_damaged_file_is_refused() {
        let text =
            "format 1\r\ncluster 7\r\n\r\n1af3ecfe716a8b8d53640ea84dd10a7b public/G/a\r\n\r\n01:02 public/G/b\r\n";
        let baseline = Baseline::parse(text).unwrap();
        let draft = ConfigDraft {
            content: "a: 1".to_owned(),
            format: Some("yaml".to_owned()),
            ..ConfigDraft::default()
        };
        assert!(baseline.is_unedited(&key("a"), Fingerprint::of(&draft)));
        assert_eq!(Baseline::parse(&baseline.text()), Ok(baseline));
        for damaged in ["", "format 2\ncluster 7", &format!("{text}<<<<<<< HEAD")] {
            assert!(Baseline::parse(damaged).is_err(), "{damaged}");
        }
    }
}
