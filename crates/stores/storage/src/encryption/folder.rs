//! Brings all files of a data folder under one key, or under none.
//!
//! Each file is replaced atomically by one with the same content. So after a crash at any step the folder holds the same data, and
//! the next start continues.
//!
//! `raft/keys` lists the keys that files can have, because sled cannot be asked without changing its files. A key is added before its
//! first use, and removed after its last file. The file has a fingerprint or `none` in each line, and then a CRC-32 of these lines.

use super::file::{BLOCK_BYTES, EncryptedDisk, read_header};
use super::table::EncryptedTables;
use crate::cipher::{Fingerprint, Keys};
use crate::disk::{Disk, replace_file};
use crate::identity::Identity;
use crate::log::{self, LogError};
use crate::tables::{TableConfig, TableError, Tables};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const RAFT: &str = "raft";
const LIST: &str = "keys";
const LIST_BYTES_MAX: u64 = 64 << 10;
const STATE: &str = "state";
const DAMAGED_STATE: &str = "state.damaged";
/// An empty file in [`DAMAGED_STATE`]: that table was set aside before the last change of the key.
const EARLIER_KEY: &str = "earlier-key";
/// The first bytes of a segment, a snapshot and the warm copy.
const PLAIN_MAGICS: [&[u8; 8]; 3] = [b"MUSTLOG1", b"MUSTSNP1", b"MUSTERW1"];
const CACHE_BYTES: u64 = 32 << 20;
const COPY_BYTES: usize = 16 * BLOCK_BYTES;

/// A folder, and the end of the names of its complete files.
type Kind = (&'static str, &'static str);
const LOG: Kind = ("raft/log", ".log");
const SNAPSHOTS: Kind = ("raft/snapshots", ".snap");
const WARM: Kind = ("warm", ".warm");
const AUDIT: Kind = ("audit.segments", ".audit");
const DIVERGED: Kind = ("raft/diverged", ".snapshot");
const REPLACED: Kind = ("raft/replaced", ".snapshot");
const DAMAGED_LOG: Kind = ("raft/log.damaged", ".log");
const DAMAGED_SNAPSHOTS: Kind = ("raft/snapshots.damaged", "");

/// `None` stands for plain files.
type KeySet = BTreeSet<Option<Fingerprint>>;

/// The data folder of a member, with its keys. All calls block.
#[derive(Clone)]
pub struct DataFolder {
    /// Encrypts and decrypts. Without keys, it is the disk itself.
    pub disk: Arc<dyn Disk>,
    pub tables: Arc<dyn Tables>,
    raw: Arc<dyn Disk>,
    path: PathBuf,
    keys: Keys,
}

impl DataFolder {
    pub fn new(mut disk: Arc<dyn Disk>, mut tables: Arc<dyn Tables>, path: &Path, keys: Keys) -> Self {
        let raw = disk.clone();
        if keys.all().next().is_some() {
            disk = Arc::new(EncryptedDisk {
                disk,
                keys: keys.clone(),
                exempt: [RAFT, LOG.0].map(|name| path.join(name)),
            });
            tables = Arc::new(EncryptedTables {
                tables,
                keys: keys.clone(),
            });
        }
        Self {
            disk,
            tables,
            raw,
            path: path.to_owned(),
            keys,
        }
    }

    /// Returns the keys that a start needs and lacks. Changes nothing.
    ///
    /// # Errors
    /// Disk errors.
    pub fn missing_keys(&self) -> io::Result<Vec<Fingerprint>> {
        let used = self.used_keys()?.into_iter().flatten();
        Ok(used.filter(|it| self.keys.find(*it).is_none()).collect())
    }

    /// Whether all files in use have the current key.
    ///
    /// # Errors
    /// Disk errors.
    pub fn is_converted(&self) -> io::Result<bool> {
        Ok(self.used_keys()? == [self.keys.fingerprint()].into())
    }

    /// Rewrites the files that have another key than the current one. Must be called before they are opened. Afterwards a start needs
    /// no other key.
    ///
    /// # Errors
    /// A key is missing, which changes nothing, or the disk fails.
    pub fn convert(&self) -> io::Result<()> {
        if let Some(missing) = self.missing_keys()?.first() {
            return Err(io::Error::other(format!(
                "the key with the fingerprint {missing} is missing"
            )));
        }
        if self.keys.all().next().is_none() {
            return Ok(());
        }
        let (raft, current, mut used) = (self.path.join(RAFT), self.keys.fingerprint(), self.used_keys()?);
        self.raw.create_folder(&raft)?;
        if used.insert(current) {
            self.check_space()?;
        }
        if used.len() > 1 {
            tracing::info!(key = name(current), "rewriting the data folder");
            self.store_list(&used)?;
            Identity::set_encrypted(&*self.raw, &raft, true)?;
            for kind in [LOG, SNAPSHOTS, WARM, AUDIT, DIVERGED, REPLACED] {
                self.convert_files(kind)?;
            }
            self.convert_table().map_err(io::Error::other)?;
            let aside = self.path.join(DAMAGED_STATE);
            if !self.raw.list(&aside)?.is_empty() {
                replace_file(&*self.raw, &aside, EARLIER_KEY, &[])?;
            }
            Identity::set_encrypted(&*self.raw, &raft, current.is_some())?;
            self.store_list(&[current].into())?;
        }
        // The last process may have been killed before it has synced the list.
        self.raw.sync_folder(&raft)
    }

    /// Returns the folders with files that were set aside, and that the current key does not protect.
    ///
    /// # Errors
    /// Disk errors.
    pub fn unprotected(&self) -> io::Result<Vec<&'static str>> {
        let (mut found, current) = (Vec::new(), self.keys.fingerprint());
        if current.is_none() {
            return Ok(found);
        }
        for kind in [DIVERGED, REPLACED, DAMAGED_LOG, DAMAGED_SNAPSHOTS] {
            found.extend(
                self.files(kind)?
                    .iter()
                    .any(|(_, key)| *key != current)
                    .then_some(kind.0),
            );
        }
        found.extend(self.files((DAMAGED_STATE, EARLIER_KEY))?.first().map(|_| DAMAGED_STATE));
        Ok(found)
    }

    /// The files count too, because the list can be lost or damaged.
    fn used_keys(&self) -> io::Result<KeySet> {
        let mut used = self.load_list()?.unwrap_or_else(|| [None].into());
        // A node also starts if it cannot read the warm copy.
        for (path, key) in [
            self.files(LOG)?,
            self.files(SNAPSHOTS)?,
            self.files(WARM).unwrap_or_default(),
        ]
        .concat()
        {
            // A crash can leave a segment without any header.
            if key.is_some() || self.is_plain(&path) {
                used.insert(key);
            }
        }
        Ok(used)
    }

    fn is_plain(&self, path: &Path) -> bool {
        let mut magic = [0; 8];
        self.raw.open(path).and_then(|file| file.read_at(0, &mut magic)).is_ok() && PLAIN_MAGICS.contains(&&magic)
    }

    /// Checks that a copy of the largest file fits, before the first change: the way back would need that space, too.
    fn check_space(&self) -> io::Result<()> {
        let mut bytes = 0;
        for kind in [LOG, SNAPSHOTS, WARM, AUDIT, DIVERGED, REPLACED, (STATE, "db")] {
            for (path, _) in self.files(kind)? {
                bytes = self.raw.open(&path)?.length()?.max(bytes);
            }
        }
        // Encrypted records are longer.
        let (bytes, space) = (2 * bytes, self.raw.space(&self.path)?);
        space.check_bulk(bytes).map_err(|error| {
            let text = format!(
                "it needs {} MiB, but {error}; free some space, or put the old key or `none` first again",
                bytes.div_ceil(1 << 20)
            );
            io::Error::new(error.kind(), text)
        })
    }

    fn files(&self, (folder, end): Kind) -> io::Result<Vec<(PathBuf, Option<Fingerprint>)>> {
        let folder = self.path.join(folder);
        let with_key = |name: &String| {
            let path = folder.join(name);
            match self.raw.open(&path).and_then(|file| read_header(&*file)) {
                Ok(header) => Ok((path, header.map(|header| header.fingerprint))),
                Err(error) => Err(at(&path, &error)),
            }
        };
        self.raw
            .list(&folder)?
            .iter()
            .filter(|name| name.ends_with(end))
            .map(with_key)
            .collect()
    }

    fn load_list(&self) -> io::Result<Option<KeySet>> {
        let file = match self.raw.open(&self.path.join(RAFT).join(LIST)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let mut bytes = vec![0; file.length()?.min(LIST_BYTES_MAX) as usize];
        file.read_at(0, &mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        let parse = |line| u64::from_str_radix(line, 16).ok().map(Fingerprint);
        let keys = text.lines().rev().skip(1).map(parse).collect();
        Ok((encode_list(&keys) == text).then_some(keys))
    }

    fn store_list(&self, keys: &KeySet) -> io::Result<()> {
        replace_file(&*self.raw, &self.path.join(RAFT), LIST, encode_list(keys).as_bytes()).map(drop)
    }

    /// Brings the files of one kind to the current key, or to plain text if there is no key. It can be repeated after a crash.
    fn convert_files(&self, kind: Kind) -> io::Result<()> {
        let folder = self.path.join(kind.0);
        let names = self.raw.list(&folder)?;
        if names.is_empty() {
            return Ok(());
        }
        // A crash leaves unfinished files. Nothing reads them, and they may hold data in plain text or under an old key.
        let is_unfinished = |name: &&String| name.ends_with("draft") || name.ends_with(".warm.new");
        for name in names.iter().filter(is_unfinished) {
            self.raw.remove(&folder.join(name))?;
        }
        if kind == LOG {
            match log::convert(&*self.disk, &folder) {
                // The start finds the damage again, and sets the log aside.
                Ok(()) | Err(LogError::Damaged { .. }) => {}
                Err(LogError::Io(error)) => return Err(at(&folder, &error)),
            }
        } else {
            for (path, key) in self.files(kind)? {
                self.convert_file(kind, &path, key)?;
            }
        }
        self.raw.sync_folder(&folder)
    }

    /// `key` is the key that the file has now, or `None` for plain text.
    fn convert_file(&self, kind: Kind, path: &Path, key: Option<Fingerprint>) -> io::Result<()> {
        let is_converted = key == self.keys.fingerprint();
        // Only a diverged state or the audit can lack its key here. Such a file is not damaged, so it stays as it is.
        let is_key_missing = key.is_some_and(|key| self.keys.find(key).is_none());
        if is_converted || is_key_missing {
            return Ok(());
        }
        match self.rewrite(path) {
            Ok(()) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => self.give_up(kind, path),
            Err(error) => Err(at(path, &error)),
        }
    }

    fn rewrite(&self, path: &Path) -> io::Result<()> {
        let (old, draft) = (self.disk.open(path)?, path.with_extension("draft"));
        let (length, new) = (old.length()?, self.disk.create(&draft)?);
        let copied = (0..=length).step_by(COPY_BYTES).try_for_each(|offset| {
            let mut bytes = vec![0; (length - offset).min(COPY_BYTES as u64) as usize];
            old.read_at(offset, &mut bytes)?;
            new.write_at(offset, &bytes)
        });
        match copied.and_then(|()| new.sync()) {
            Ok(()) => self.raw.rename(&draft, path),
            Err(error) => self.raw.remove(&draft).and(Err(error)),
        }
    }

    /// Takes a damaged file out of use, so that a start does not need its key.
    fn give_up(&self, kind: Kind, path: &Path) -> io::Result<()> {
        tracing::error!(file = %path.display(), "a file is damaged and ignored");
        match kind {
            WARM => self.raw.remove(path),
            SNAPSHOTS => {
                let aside = self.path.join(DAMAGED_SNAPSHOTS.0);
                self.raw.create_folder(&aside)?;
                self.raw
                    .rename(path, &aside.join(path.file_name().unwrap_or_default()))?;
                self.raw.sync_folder(&aside)
            }
            _ => Ok(()),
        }
    }

    /// The checkpoint is copied and not dropped: if the snapshot is damaged, no other file has the state.
    fn convert_table(&self) -> Result<(), TableError> {
        let config = TableConfig {
            dir: self.path.join(STATE),
            cache_bytes: CACHE_BYTES,
        };
        let mut records = Vec::new();
        let seal = self.tables.open(&config).and_then(|mut table| {
            table.load(&mut |key, value| {
                records.push((key.to_vec(), value));
                Ok(())
            })
        });
        match seal {
            Err(error @ TableError::Damaged { .. }) => {
                tracing::error!(%error, "the checkpoint is damaged and was moved aside");
                self.tables.start_over(&config).map(drop)
            }
            seal => self
                .tables
                .recreate(&config, &mut records.into_iter(), &seal?.unwrap_or_default()),
        }
    }
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn name(key: Option<Fingerprint>) -> String {
    key.map_or_else(|| "none".to_owned(), |key| key.to_string())
}

fn encode_list(keys: &KeySet) -> String {
    let lines: String = keys.iter().map(|key| name(*key) + "\n").collect();
    format!("{lines}{:08x}\n", crc32fast::hash(lines.as_bytes()))
}
