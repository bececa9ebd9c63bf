//! The file of `muster config watch --out`, and the command that makes its program read it.
//!
//! While the command checks a new content, a backup file has the previous one. So a watcher that is killed then loses nothing.

use anyhow::{Context, bail, ensure};
use muster_config_files::md5_of;
use muster_runtime::files::{self, Existing, Readers};
use muster_runtime::{Clock, system};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{fs, io};
use tokio::sync::Mutex;

/// How often a running command is checked.
const CHECK_EVERY: Duration = Duration::from_millis(10);

/// Where the path leads, the length of that file, and when it was last written.
pub(super) type FileStamp = (PathBuf, u64, SystemTime);

#[derive(Clone)]
pub(super) struct OutputFile {
    /// Absolute. Its symbolic links are resolved for each write, because a deployment can point them elsewhere.
    pub(super) path: PathBuf,
    pub(super) command: Option<String>,
    timeout: Duration,
    existing: Existing,
    /// Held from the change of the file until the command has ended.
    pub(super) turn: Arc<Mutex<()>>,
}

impl OutputFile {
    /// Fails if the file could never be written.
    pub(super) fn new(path: &Path, command: Option<String>, timeout: Duration, in_place: bool) -> anyhow::Result<Self> {
        let path = std::path::absolute(path)?;
        let file = files::check_writable(&path).and_then(|()| files::resolve(&path));
        let file = file.with_context(|| format!("cannot write {}", path.display()))?;
        ensure!(
            command.is_none() || backup_paths(&file).any(|backup| files::check_writable(&backup).is_ok()),
            "--exec needs a copy of the previous content, but neither the folder of {} nor the home folder is writable",
            file.display()
        );
        Ok(Self {
            path,
            command,
            timeout,
            existing: if in_place {
                Existing::Overwrite
            } else {
                Existing::Replace
            },
            turn: Arc::default(),
        })
    }

    pub(super) fn stamp(&self) -> Option<FileStamp> {
        stamp_of(files::resolve(&self.path).ok()?)
    }

    /// Puts the previous content back if a watcher was killed before its command had accepted the new one. Returns whether it has.
    pub(super) fn recover(&self) -> anyhow::Result<bool> {
        self.recover_at(&files::resolve(&self.path)?)
    }

    fn recover_at(&self, file: &Path) -> anyhow::Result<bool> {
        let Some(backup) = backup_paths(file).find(|backup| is_trusted(backup, file)) else {
            return Ok(false);
        };
        let kept = fs::read(&backup).with_context(|| format!("cannot read {}", backup.display()))?;
        // Somebody may have corrected the file by hand.
        let previous = kept.strip_prefix(header(&fs::read(file)?).as_bytes());
        previous.map(|previous| self.write(file, previous)).transpose()?;
        remove(&backup).map(|()| previous.is_some())
    }

    /// Writes the content and runs the command. If the command fails, the previous content comes back, so that the program can still be
    /// restarted. Returns the stamp of the file that it has written.
    pub(super) fn apply(&self, content: &[u8]) -> anyhow::Result<Option<FileStamp>> {
        let path = self.path.display();
        let file = files::resolve(&self.path).with_context(|| format!("cannot write {path}"))?;
        self.recover_at(&file)?;
        let previous = match fs::read(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            read => Some(read.with_context(|| format!("cannot read {path}"))?),
        };
        let previous = previous.filter(|previous| self.command.is_some() && previous != content);
        let kept = |previous: Vec<u8>| {
            let backup = back_up(&file, &[header(content).as_bytes(), &previous].concat())?;
            anyhow::Ok((backup, previous))
        };
        let kept = previous.map(kept).transpose()?;
        match (self.write(&file, content).and_then(|()| self.run_command()), kept) {
            (Err(error), Some((backup, previous))) => {
                let restored = self.write(&file, &previous).and_then(|()| remove(&backup));
                restored.with_context(|| format!("{error}, and the previous content of {path} cannot be restored"))?;
                return Err(error.context(format!("{path} keeps its previous content")));
            }
            (Ok(()), Some((backup, _))) => remove(&backup)?,
            (result, None) => result?,
        }
        Ok(stamp_of(file))
    }

    fn write(&self, file: &Path, content: &[u8]) -> anyhow::Result<()> {
        let written = files::write(file, content, self.existing, Readers::Owner);
        written.with_context(|| format!("cannot replace {}", self.path.display()))
    }

    fn run_command(&self) -> anyhow::Result<()> {
        let Some(command) = &self.command else {
            return Ok(());
        };
        let mut command = system::shell_command(command);
        system::detach_from_terminal(command.stdin(Stdio::null()));
        let mut child = command.spawn().context("cannot start the command")?;
        let deadline = Clock::system().now() + self.timeout;
        let status = loop {
            if let Some(status) = child.try_wait()? {
                break status;
            }
            if Clock::system().now() >= deadline {
                system::kill_detached(&mut child).and_then(|()| child.wait())?;
                bail!("the command has not ended within {:?} (--exec-timeout)", self.timeout);
            }
            std::thread::sleep(CHECK_EVERY);
        };
        ensure!(status.success(), "the command has failed ({status})");
        Ok(())
    }
}

fn stamp_of(file: PathBuf) -> Option<FileStamp> {
    let metadata = fs::metadata(&file).ok()?;
    Some((file, metadata.len(), metadata.modified().ok()?))
}

/// The places for the previous content: beside the file, or in the home folder if the folder of the file is not writable.
fn backup_paths(file: &Path) -> impl Iterator<Item = PathBuf> {
    let name = |of: &OsStr| format!(".muster-previous-{}", md5_of(of.as_encoded_bytes()));
    let beside = file.with_file_name(name(file.file_name().unwrap_or_default()));
    let at_home = std::env::home_dir().map(|home| home.join(name(file.as_os_str())));
    [beside].into_iter().chain(at_home)
}

/// The first line of a backup names the content that has replaced it.
fn header(unchecked: &[u8]) -> String {
    format!("replaced by {}\n", md5_of(unchecked))
}

/// In a shared folder, another user could leave a file or a link with the name of the backup.
fn is_trusted(backup: &Path, file: &Path) -> bool {
    let both = fs::symlink_metadata(backup).ok().zip(fs::metadata(file).ok());
    both.is_some_and(|(backup, file)| {
        backup.is_file() && (system::is_own(&backup) || system::have_one_owner(&backup, &file))
    })
}

fn back_up(file: &Path, content: &[u8]) -> anyhow::Result<PathBuf> {
    let mut failure = io::Error::from(io::ErrorKind::NotFound);
    for backup in backup_paths(file).filter(|backup| !backup.is_symlink()) {
        match files::write(&backup, content, Existing::Discard, Readers::Owner) {
            Ok(()) => return Ok(backup),
            Err(error) => failure = error,
        }
    }
    let places = "neither beside it nor in the home folder";
    Err(failure).with_context(|| format!("the previous content of {} can be kept {places}", file.display()))
}

fn remove(backup: &Path) -> anyhow::Result<()> {
    match fs::remove_file(backup).and_then(|()| system::sync_folder(backup.parent().unwrap_or(backup))) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("cannot remove {}", backup.display())),
    }
}
