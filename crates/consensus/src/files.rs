//! Opens the files of this member. If its log is damaged, the member sets it aside and gets its data from the others.
//!
//! Such a member no longer knows its votes, as if it had lost its disk. So it rejoins in the same way (`bootstrap`): the leader
//! removes it and adds it again as a learner, and it votes when it has caught up. Unlike a member with an empty disk, it knows
//! that a group exists. So members whose logs are all damaged do not start a new group without the data.
//!
//! A member that has left the group also sets its log aside when it starts again.

use crate::config::{Config, StartError};
use crate::fatal::FatalError;
use crate::level_guard::check_folder;
use muster_storage::{Disk, Identity, IdentityError, LogConfig, LogError, RaftLog, Snapshots};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const LOG: &str = "log";
const SNAPSHOTS: &str = "snapshots";

/// The open files of this member.
pub struct Files {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) log: Arc<RaftLog>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) identity: Identity,
    pub(crate) fatal: FatalError,
}

pub(crate) fn refused(error: impl ToString) -> StartError {
    StartError::Refused(error.to_string())
}

fn io_error(path: &Path) -> impl FnOnce(io::Error) -> StartError {
    let path = path.to_owned();
    move |source| StartError::Io { path, source }
}

fn identity_error(folder: &Path) -> impl FnOnce(IdentityError) -> StartError {
    let folder = folder.to_owned();
    move |error| match error {
        IdentityError::Io(source) => io_error(&folder)(source),
        error => refused(error),
    }
}

impl Files {
    /// Opens the files below `config.data_dir`, and creates missing ones.
    ///
    /// # Errors
    /// The data folder belongs to another member, the disk fails, or the log is damaged and there is no other member.
    pub async fn open(disk: Arc<dyn Disk>, config: &Config) -> Result<Self, StartError> {
        let config = config.clone();
        let opening = muster_runtime::blocking(move || Self::open_blocking(disk, &config));
        opening.await.map_err(refused)?
    }

    /// Whether the log was set aside, and the other members have not sent their data yet. A state that this member still has
    /// is old, and must not be used.
    pub fn lost_log(&self) -> bool {
        self.identity.lost_log && self.log.state().is_pristine()
    }

    fn open_blocking(disk: Arc<dyn Disk>, config: &Config) -> Result<Self, StartError> {
        let folder = &config.data_dir;
        disk.create_folder(folder).map_err(io_error(folder))?;
        let mut identity = Identity::load(&*disk, folder).map_err(identity_error(folder))?;
        check_folder(&*disk, folder)?;
        if let Some(own) = identity {
            check_identity(&*disk, own, config)?;
            if own.discards_log {
                identity = Some(discard_log(&*disk, folder, own).map_err(io_error(folder))?);
            }
        }
        let fatal = FatalError::default();
        let mut log = open_log(&disk, config, &fatal);
        if let (Err(error @ LogError::Damaged { .. }), Some(own)) = (&log, identity)
            && config.founders.len() > 1
        {
            tracing::error!(
                %error,
                "the damaged log is set aside; this member gets all data from the others, and votes again afterwards"
            );
            identity = Some(discard_log(&*disk, folder, own).map_err(io_error(folder))?);
            log = open_log(&disk, config, &fatal);
        }
        let log = log.map_err(|error| match error {
            LogError::Io(source) => io_error(&log_folder(folder))(source),
            error => refused(format!(
                "{error}; keep the data folder, start the node with an empty one, and restore the newest backup"
            )),
        })?;
        let snapshot_folder = folder.join(SNAPSHOTS);
        let snapshots = Snapshots::open(disk.clone(), snapshot_folder.clone()).map_err(io_error(&snapshot_folder))?;
        let identity = Identity::claim(&*disk, folder, config.local.id.0, identity, log.state().is_pristine());
        Ok(Self {
            log: Arc::new(log),
            snapshots: Arc::new(snapshots),
            identity: identity.map_err(identity_error(folder))?,
            disk,
            fatal,
        })
    }
}

/// Called before the log is opened, which creates a missing one.
fn check_identity(disk: &dyn Disk, identity: Identity, config: &Config) -> Result<(), StartError> {
    let log_folder = log_folder(&config.data_dir);
    let names = disk.list(&log_folder).map_err(io_error(&log_folder))?;
    let error = if !names.iter().any(|name| name.ends_with(".log")) && !identity.lost_log && !identity.discards_log {
        IdentityError::LogMissing {
            member: identity.member,
        }
    } else if identity.member != config.local.id.0 {
        IdentityError::OtherMember {
            found: identity.member,
            asked: config.local.id.0,
        }
    } else {
        return Ok(());
    };
    Err(refused(error))
}

fn log_folder(folder: &Path) -> PathBuf {
    folder.join(LOG)
}

fn open_log(disk: &Arc<dyn Disk>, config: &Config, fatal: &FatalError) -> Result<RaftLog, LogError> {
    let log_config = LogConfig {
        sync: config.sync,
        ..LogConfig::new(log_folder(&config.data_dir))
    };
    let fatal = fatal.clone();
    RaftLog::open(log_config, disk.clone(), Box::new(move |reason| fatal.set(reason)))
}

/// Makes the next start set the log aside, because this member has left the group or has diverged from it.
pub(crate) fn discard_log_later(disk: &dyn Disk, folder: &Path) -> io::Result<()> {
    let Some(identity) = Identity::load(disk, folder).map_err(io::Error::other)? else {
        return Ok(());
    };
    let gone = Identity {
        rejoining: false,
        ..identity
    };
    begin_to_discard(disk, folder, gone)
}

/// Moves the log and the snapshots aside. Without its log, a snapshot would count as the state of a member that has never voted.
/// If the process ends in between, the next start continues.
fn discard_log(disk: &dyn Disk, folder: &Path, identity: Identity) -> io::Result<Identity> {
    if !identity.discards_log {
        begin_to_discard(disk, folder, identity)?;
    }
    for folder in replicated_folders(folder) {
        move_files(disk, &folder, &aside(&folder))?;
    }
    let discarded = Identity {
        discards_log: false,
        lost_log: true,
        ..identity
    };
    discarded.store(disk, folder)?;
    Ok(discarded)
}

fn begin_to_discard(disk: &dyn Disk, folder: &Path, identity: Identity) -> io::Result<()> {
    // Only the last log that was set aside is kept.
    for aside in replicated_folders(folder).iter().map(|folder| aside(folder)) {
        for name in disk.list(&aside)? {
            disk.remove(&aside.join(name))?;
        }
    }
    let discarding = Identity {
        discards_log: true,
        ..identity
    };
    discarding.store(disk, folder)
}

fn replicated_folders(folder: &Path) -> [PathBuf; 2] {
    [log_folder(folder), folder.join(SNAPSHOTS)]
}

fn aside(folder: &Path) -> PathBuf {
    folder.with_extension("damaged")
}

fn move_files(disk: &dyn Disk, from: &Path, to: &Path) -> io::Result<()> {
    disk.create_folder(to)?;
    for name in disk.list(from)? {
        disk.rename(&from.join(&name), &to.join(&name))?;
    }
    disk.sync_folder(to)?;
    disk.sync_folder(from)
}
