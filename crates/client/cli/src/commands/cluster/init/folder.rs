//! The folder of `--out`. It collects changes in memory until [`Folder::write`].

use anyhow::Context;
use muster_runtime::files::{self, Existing, Readers};
use muster_runtime::system;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Whether an earlier run has written a secret.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Age {
    New,
    /// Machines may use it, so another secret cannot take its place.
    InUse,
}

struct Change {
    /// Relative to the folder, with `/`.
    name: String,
    content: String,
    existing: Existing,
    readers: Readers,
}

pub(super) struct Folder {
    path: PathBuf,
    changes: Vec<Change>,
    /// About files that were left as they are.
    pub(super) warnings: Vec<String>,
}

impl Folder {
    pub(super) fn new(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            changes: Vec::new(),
            warnings: Vec::new(),
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// The path of a file, for messages.
    pub(super) fn shown(&self, name: &str) -> String {
        self.path.join(name).display().to_string()
    }

    pub(super) fn is_empty(&self) -> anyhow::Result<bool> {
        match self.path.read_dir() {
            Ok(mut entries) => Ok(entries.next().is_none()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", self.path.display())),
        }
    }

    /// Returns what the disk has, or `None` if the file is missing.
    pub(super) fn read(&self, name: &str) -> anyhow::Result<Option<String>> {
        match std::fs::read_to_string(self.path.join(name)) {
            Ok(text) => Ok(Some(text)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", self.shown(name))),
        }
    }

    /// Creates or replaces a file that is no secret.
    pub(super) fn put(&mut self, name: &str, content: String) -> anyhow::Result<()> {
        if self.read(name)?.as_ref() != Some(&content) {
            self.changes.push(Change {
                name: name.to_owned(),
                content,
                existing: Existing::Replace,
                readers: Readers::Usual,
            });
        }
        Ok(())
    }

    /// Returns the secret in a file. Only a new secret that has no file yet comes from `make`.
    pub(super) fn secret(
        &mut self,
        name: &str,
        age: Age,
        make: impl FnOnce() -> anyhow::Result<String>,
    ) -> anyhow::Result<String> {
        if let Some(secret) = self.read(name)? {
            return Ok(secret);
        }
        anyhow::ensure!(
            age == Age::New,
            "{} is missing, and a new one would not fit the cluster; put the file back",
            self.shown(name)
        );
        let secret = make()?;
        self.changes.push(Change {
            name: name.to_owned(),
            content: secret.clone(),
            existing: Existing::Refuse,
            readers: Readers::Owner,
        });
        Ok(secret)
    }

    /// Brings a file that people may edit from the text of the old plan to that of the new plan. An edited file is never replaced.
    pub(super) fn update(&mut self, name: &str, old: Option<String>, new: String) -> anyhow::Result<()> {
        let found = self.read(name)?;
        let is_edited = found.is_some() && found != old && found.as_ref() != Some(&new);
        if !is_edited {
            return self.put(name, new);
        }
        if old.as_ref() == Some(&new) {
            return Ok(());
        }
        let shown = self.shown(name);
        self.warnings.push(format!(
            "{shown} has other changes, so it was not replaced; before you go on, merge {shown}.new into it"
        ));
        self.put(&format!("{name}.new"), new)
    }

    pub(super) fn changed_files(&self) -> Vec<String> {
        self.changes.iter().map(|change| change.name.clone()).collect()
    }

    /// Writes the changes in their order.
    pub(super) fn write(&self) -> anyhow::Result<()> {
        for change in &self.changes {
            let path = self.path.join(&change.name);
            create_folders(path.parent().unwrap_or(&self.path))
                .and_then(|()| files::write(&path, change.content.as_bytes(), change.existing, change.readers))
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        Ok(())
    }
}

/// Creates the missing folders of a path, for their owner only.
fn create_folders(path: &Path) -> std::io::Result<()> {
    let path = std::path::absolute(path)?;
    let missing: Vec<_> = path.ancestors().take_while(|folder| !folder.exists()).collect();
    missing.into_iter().rev().try_for_each(system::create_private_folder)
}
