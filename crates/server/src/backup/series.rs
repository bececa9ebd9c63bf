//! The backups of one data folder, and their rotation.
//!
//! Invariant: a backup is removed only when `keep` others of the same series stay on the disk, and the newest of them has just been read
//! back. They are all newer, unless the removal leaves no gap as long as the interval. No other file is touched. So nodes can share `backup.dir`, and a new cluster keeps the backups of a lost one.

use super::amounts::Amounts;
use super::name::{Name, checksum};
use crate::sealed::{SealKey, is_sealed};
use anyhow::{Context, ensure};
use muster_persistent::SavedState;
use muster_storage::{Disk, Space};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The name of a backup until it has been read back.
const DRAFT: &str = "next.part";

#[derive(Clone, Copy)]
pub(super) struct Policy {
    pub(super) interval_ms: u64,
    pub(super) keep: usize,
    /// Raft refuses writes below this free space, or below a quarter of a small disk.
    pub(super) reserve_bytes: u64,
}

impl Policy {
    /// Whether a file leaves twice the reserve, because the disk may also hold a data folder.
    pub(super) fn has_room(self, space: Space, bytes: u64) -> bool {
        // Some network file systems report no size. Only the write shows whether they have room.
        if space.total == 0 {
            return true;
        }
        let left = space.free.checked_sub(bytes).map(|free| Space { free, ..space });
        left.is_some_and(|left| !left.is_below(self.reserve_bytes.saturating_mul(2), 2))
    }

    /// Returns the backups to remove. Those in the middle of a burst of early backups go first, so that a burst does not displace the
    /// backups of earlier days.
    pub(super) fn surplus(self, names: &[Name]) -> Vec<Name> {
        let is_burst = |three: &[Name]| {
            three.is_sorted_by_key(|name| name.at_ms) && three[2].at_ms - three[0].at_ms < self.interval_ms
        };
        let (mut kept, mut surplus) = (names.to_vec(), Vec::new());
        while kept.len() > self.keep {
            let middle = kept.windows(3).position(is_burst).map(|first| first + 1);
            surplus.push(kept.remove(middle.unwrap_or(0)));
        }
        surplus
    }
}

#[derive(Clone)]
pub(super) struct Series {
    disk: Arc<dyn Disk>,
    policy: Policy,
    pub(super) folder: PathBuf,
    /// The time of the newest backup, if the last update could read it.
    pub(super) newest_ms: Option<u64>,
    /// What that backup contains.
    pub(super) saved: Amounts,
}

impl Series {
    /// `marker` is the random number of the data folder.
    pub(super) fn new(disk: Arc<dyn Disk>, dir: &Path, member: u64, marker: u64, policy: Policy) -> Self {
        let folder = dir.join(format!("node-{member}-{marker:016x}"));
        Self {
            disk,
            policy,
            folder,
            newest_ms: None,
            saved: Amounts::default(),
        }
    }

    /// Writes a backup if one is due, and removes old ones. Returns the milliseconds until the next update. Blocks.
    pub(super) fn update(&mut self, state: &SavedState, key: Option<&SealKey>, now_ms: u64) -> anyhow::Result<u64> {
        self.newest_ms = None;
        self.disk.create_folder(&self.folder)?;
        let listed = self.disk.list(&self.folder)?;
        let mut names: Vec<_> = listed.iter().filter_map(|name| Name::parse(name)).collect();
        names.sort_unstable();
        let number = names.last().map_or(Some(1), |last| last.number.checked_add(1));
        let newest = self.check_newest(&mut names, key)?;
        let saved_hash = newest.map(|(hash, _)| hash);
        self.saved = newest.map(|(_, amounts)| amounts).unwrap_or_default();
        let amounts = Amounts::in_summary(&state.summary());
        self.newest_ms = saved_hash.and(names.last()).map(|newest| newest.at_ms);
        // Otherwise a node that restarts often would soon have only backups of the last minutes.
        let age_ms = self.newest_ms.and_then(|at_ms| now_ms.checked_sub(at_ms));
        let early_ms = age_ms.filter(|age_ms| *age_ms < self.policy.interval_ms && !amounts.outgrow(self.saved));
        if early_ms.is_none() && saved_hash != Some(state.hash()) {
            let name = self.add(state, key, number.context("no number is left")?, now_ms)?;
            (self.newest_ms, self.saved) = (Some(name.at_ms), amounts);
            names.push(name);
        }
        self.remove_old(&names).context("cannot remove old backups")?;
        Ok(self.policy.interval_ms - early_ms.unwrap_or(0))
    }

    /// Counts the backups that are not encrypted, as far as they can be read. Blocks.
    pub(super) fn count_plain(&self) -> usize {
        let is_plain = |name: &&String| {
            let mut start = [0; 16];
            let read = self
                .disk
                .open(&self.folder.join(name))
                .and_then(|file| file.read_at(0, &mut start));
            read.is_ok() && !is_sealed(&start)
        };
        let names = self.disk.list(&self.folder).unwrap_or_default();
        names
            .iter()
            .filter(|name| Name::parse(name).is_some())
            .filter(is_plain)
            .count()
    }

    /// Returns the hash and the amounts of the state in the newest backup, if `key` opens it. Takes damaged files out of the series.
    fn check_newest(&self, names: &mut Vec<Name>, key: Option<&SealKey>) -> io::Result<Option<(u64, Amounts)>> {
        while let Some(name) = names.last() {
            let path = self.folder.join(name.to_string());
            match self.read(&path) {
                Ok(file) if checksum(&file) == name.checksum => {
                    let found = verify(file, key).ok();
                    if found.is_none() {
                        tracing::warn!("backup.key_file has changed; keep copies of the old and the new key");
                    }
                    return Ok(found);
                }
                Ok(_) => {
                    tracing::error!(file = %path.display(), "a backup is damaged; check its disk");
                    self.disk.rename(&path, &path.with_extension("damaged"))?;
                }
                Err(error) => {
                    tracing::warn!(file = %path.display(), %error, "cannot read a backup");
                    names.pop();
                    break;
                }
            }
            names.pop();
        }
        Ok(None)
    }

    fn add(&self, state: &SavedState, key: Option<&SealKey>, number: u64, now_ms: u64) -> anyhow::Result<Name> {
        let draft = self.folder.join(DRAFT);
        // If a crash has left one that cannot be removed, its creation fails.
        let _ = self.disk.remove(&draft);
        let written = self.write(&draft, state, key);
        let checksum = written.inspect_err(|_| drop(self.disk.remove(&draft)))?;
        let name = Name {
            number,
            at_ms: now_ms - now_ms % 1_000,
            checksum,
        };
        let path = self.folder.join(name.to_string());
        self.disk.rename(&draft, &path)?;
        self.disk.sync_folder(&self.folder)?;
        tracing::info!(file = %path.display(), key = key.and_then(SealKey::fingerprint), "backup written");
        Ok(name)
    }

    /// Writes a file and reads it back. Returns its checksum.
    fn write(&self, path: &Path, state: &SavedState, key: Option<&SealKey>) -> anyhow::Result<u32> {
        let content = match key {
            Some(key) => key.seal(state.write()?)?,
            None => state.write()?,
        };
        let (bytes, written) = (content.len() as u64, checksum(&content));
        // A volume that cannot be asked for its size may still take the file.
        let space = self.disk.space(&self.folder).ok();
        ensure!(
            space.is_none_or(|space| self.policy.has_room(space, bytes)),
            "the disk has no room for {bytes} bytes and twice raft.disk_reserve_bytes"
        );
        let file = self.disk.create(path)?;
        file.write_at(0, &content)?;
        file.sync()?;
        drop((file, content));
        let found = self.read(path)?;
        let is_same = checksum(&found) == written && verify(found, key)?.0 == state.hash();
        ensure!(is_same, "the file does not contain what was written");
        Ok(written)
    }

    fn remove_old(&self, names: &[Name]) -> io::Result<()> {
        // An earlier update may have failed before the name of the newest backup was synced.
        self.disk.sync_folder(&self.folder)?;
        for name in self.policy.surplus(names) {
            self.disk.remove(&self.folder.join(name.to_string()))?;
        }
        self.disk.sync_folder(&self.folder)
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.disk.open(path)?;
        let length = u32::try_from(file.length()?).map_err(|_| io::ErrorKind::FileTooLarge)?;
        let mut content = vec![0; length as usize];
        file.read_at(0, &mut content)?;
        Ok(content)
    }
}

/// Decodes a backup as a restore does, and returns the hash and the amounts of its state. With a key, a plain file is an error.
fn verify(mut file: Vec<u8>, key: Option<&SealKey>) -> anyhow::Result<(u64, Amounts)> {
    if let Some(key) = key {
        file = key.open(&file)?;
    }
    let (hash, summary) = SavedState::verify(&file)?;
    Ok((hash, Amounts::in_summary(&summary)))
}
