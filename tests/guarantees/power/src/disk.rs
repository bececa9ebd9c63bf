//! The simulated disk of one process: faults and counts.

use crate::layout::{COMPLETE, CONTROL, DISK, FILES, FOLDERS, LIVE, ROOT, WORDS, Word};
use crate::loss::{self, Loss};
use crate::shim;
use anyhow::{Context, ensure};
use muster_testkit::Random;
use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The faults to inject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Faults {
    /// Every sync takes longer by this time.
    pub sync_delay: Duration,
    /// This many of the next syncs, of files or folders, fail with EIO and lose their data. As on Linux, the next sync succeeds
    /// without that data. `u64::MAX` means all.
    pub syncs_to_fail: u64,
    /// This many bytes can be written before the disk is full. `u64::MAX` means no limit.
    pub room_bytes: u64,
}

impl Default for Faults {
    /// No faults.
    fn default() -> Self {
        Self {
            sync_delay: Duration::ZERO,
            syncs_to_fail: 0,
            room_bytes: u64::MAX,
        }
    }
}

/// Counters of the shim. A power failure does not reset them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Seen {
    pub writes: u64,
    pub written_bytes: u64,
    /// Successful syncs of files.
    pub syncs: u64,
    /// Successful syncs of folders.
    pub folder_syncs: u64,
    /// Calls that failed because of an injected fault.
    pub failures: u64,
    /// Calls of `sync_file_range`, which has no effect.
    pub half_syncs: u64,
    /// Processes that the shim has tracked.
    pub starts: u64,
}

/// A folder for which the shim records what a power failure would leave.
#[derive(Clone, Debug)]
pub struct Disk {
    root: PathBuf,
    kept: PathBuf,
}

impl Disk {
    /// Creates `root` if it does not exist. The synced data is kept beside it, in `<root>.disk`.
    ///
    /// # Errors
    /// Fails if a folder or file cannot be created.
    pub fn new(root: PathBuf) -> anyhow::Result<Self> {
        fs::create_dir_all(&root).with_context(|| root.display().to_string())?;
        let mut name = root.file_name().context("the root has a name")?.to_owned();
        name.push(".disk");
        let kept = root.with_file_name(name);
        fs::create_dir_all(&kept)?;
        let disk = Self { root, kept };
        if fs::metadata(disk.kept.join(CONTROL)).map_or(0, |it| it.len()) != 8 * WORDS as u64 {
            fs::write(disk.kept.join(CONTROL), [0; 8 * WORDS])?;
            disk.tell(&Faults::default())?;
        }
        Ok(disk)
    }

    /// The folder that the process works in.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The environment variables for a process. Its program must be linked to libc dynamically.
    ///
    /// # Errors
    /// Fails if the shim does not build.
    pub fn environment(&self) -> anyhow::Result<Vec<(String, String)>> {
        let text = |path: &Path| path.to_str().map(str::to_owned).context("the path is not UTF-8");
        Ok(vec![
            ("LD_PRELOAD".to_owned(), text(shim::built()?)?),
            (ROOT.to_owned(), text(&self.root)?),
            (DISK.to_owned(), text(&self.kept)?),
        ])
    }

    fn control(&self) -> anyhow::Result<File> {
        let path = self.kept.join(CONTROL);
        let opened = OpenOptions::new().read(true).write(true).open(&path);
        opened.with_context(|| path.display().to_string())
    }

    /// Replaces the injected faults. Takes effect immediately, also in a running process.
    ///
    /// # Errors
    /// Fails if the control file cannot be written.
    pub fn tell(&self, faults: &Faults) -> anyhow::Result<()> {
        let control = self.control()?;
        let told = [
            (Word::SyncDelayMicros, faults.sync_delay.as_micros() as u64),
            (Word::SyncsToFail, faults.syncs_to_fail),
            (Word::RoomBytes, faults.room_bytes),
        ];
        for (word, number) in told {
            control.write_all_at(&number.to_le_bytes(), 8 * word as u64)?;
        }
        Ok(())
    }

    /// Reads the counters.
    ///
    /// # Errors
    /// Fails if the control file cannot be read.
    pub fn seen(&self) -> anyhow::Result<Seen> {
        let control = self.control()?;
        let number = |word: Word| {
            let mut bytes = [0; 8];
            control.read_exact_at(&mut bytes, 8 * word as u64)?;
            anyhow::Ok(u64::from_le_bytes(bytes))
        };
        Ok(Seen {
            writes: number(Word::Writes)?,
            written_bytes: number(Word::WrittenBytes)?,
            syncs: number(Word::Syncs)?,
            folder_syncs: number(Word::FolderSyncs)?,
            failures: number(Word::Failures)?,
            half_syncs: number(Word::HalfSyncs)?,
            starts: number(Word::Starts)?,
        })
    }

    /// Deletes all data, like a new disk. The process must have ended.
    ///
    /// # Errors
    /// Fails if a file cannot be deleted.
    pub fn empty(&self) -> anyhow::Result<()> {
        fs::remove_dir_all(&self.root)?;
        fs::create_dir(&self.root)?;
        self.forget()
    }

    /// Deletes the records of the shim. The next process treats the files that it finds as synced.
    fn forget(&self) -> anyhow::Result<()> {
        for name in [COMPLETE, FILES, LIVE, FOLDERS] {
            let path = self.kept.join(name);
            if path.is_dir() {
                fs::remove_dir_all(path)?;
            } else if path.exists() {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Simulates a power failure: replaces the content of the root with the synced data and a random part of the other data. The
    /// process must have been killed.
    ///
    /// # Errors
    /// Fails if the shim never tracked a process, or if a file cannot be written.
    pub fn lose_power(&self, random: &mut Random) -> anyhow::Result<Loss> {
        ensure!(
            self.seen()?.starts > 0,
            "{} was never tracked: is the program linked statically?",
            self.root.display()
        );
        if !self.kept.join(COMPLETE).exists() {
            // killed before it could write anything
            self.forget()?;
            return Ok(Loss::default());
        }
        let after = self.root.with_extension("after");
        let loss = loss::rebuild(&self.root, &self.kept, &after, random)?;
        fs::remove_dir_all(&self.root)?;
        fs::rename(&after, &self.root)?;
        self.forget()?;
        Ok(loss)
    }
}
