//! Opens the files of this member. If its log is damaged or missing, or if the state before the log is, the member sets the log
//! aside and gets its data from the others.
//!
//! Such a member no longer knows its votes, as if it had lost its disk. So it rejoins in the same way (`bootstrap`): the leader
//! removes it and adds it again as a learner, and it votes when it has caught up. Unlike a member with an empty disk, it knows
//! that a group exists. So members whose logs are all damaged do not start a new group without the data.
//!
//! A member that has left the group also sets its log aside when it starts again.

use crate::config::{Config, StartError};
use crate::fatal::FatalError;
use crate::level_guard::check_folder;
use muster_storage::{
    Disk, DryRunDisk, Identity, IdentityError, LogConfig, LogError, Position, RaftLog, Snapshots, Sync,
};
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
    /// See [`Identity::note_growth`].
    pub(crate) has_grown: bool,
    pub(crate) fatal: FatalError,
    /// Why this start has set the log aside.
    damage: Option<String>,
}

/// What the next start of a member would find; see [`Files::dry_run`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Findings {
    /// The identity as it is before the start.
    pub identity: Option<Identity>,
    /// Why the start would set the log aside.
    pub damage: Option<String>,
    /// The last entry that the log has certainly lost at its end.
    pub lost_entry: Option<Position>,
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

/// Returns the position of the checkpoint of the state machine; `None` if it has none that can be read. Blocks.
type Checkpoint<'a> = &'a dyn Fn() -> io::Result<Option<Position>>;

/// What a start needs to know to open the files.
struct Opening<'a> {
    disk: Arc<dyn Disk>,
    folder: &'a Path,
    member: u64,
    /// Whether there are other members that can send the data.
    has_peers: bool,
    sync: Sync,
    checkpoint: Option<Checkpoint<'a>>,
    fatal: FatalError,
}

/// Why the log and the snapshots cannot be used.
enum Unusable {
    /// Other members can replace them.
    Damaged(String),
    Failed(StartError),
}

impl From<StartError> for Unusable {
    fn from(error: StartError) -> Self {
        Self::Failed(error)
    }
}

impl Files {
    /// Opens the files below `config.data_dir`, and creates missing ones.
    ///
    /// # Errors
    /// The data folder belongs to another member, the disk fails, or the log is damaged and there is no other member.
    pub async fn open(disk: Arc<dyn Disk>, config: &Config) -> Result<Self, StartError> {
        let config = config.clone();
        let opening = muster_runtime::blocking(move || Opening::new(disk, &config, None).open());
        opening.await.map_err(refused)?
    }

    /// As [`Files::open`], and also checks that the log continues the snapshot or the checkpoint of the state machine.
    /// `checkpoint` returns the position of that, and may block. It is called only if the other files leave the question open.
    ///
    /// # Errors
    /// As [`Files::open`].
    pub async fn open_with_checkpoint(
        disk: Arc<dyn Disk>,
        config: &Config,
        checkpoint: impl Fn() -> io::Result<Option<Position>> + Send + 'static,
    ) -> Result<Self, StartError> {
        let config = config.clone();
        let opening = muster_runtime::blocking(move || Opening::new(disk, &config, Some(&checkpoint)).open());
        opening.await.map_err(refused)?
    }

    /// Opens the files of a stopped member as its next start would, but changes nothing. Assumes that there are other members.
    /// `checkpoint` is the position of the checkpoint of the state machine. Blocks.
    ///
    /// # Errors
    /// What the start would fail with. A missing identity is a finding, and no error.
    pub fn dry_run(disk: Arc<dyn Disk>, folder: &Path, checkpoint: Option<Position>) -> Result<Findings, StartError> {
        let identity = Identity::load(&*disk, folder).map_err(identity_error(folder))?;
        let opening = Opening {
            disk: Arc::new(DryRunDisk::new(disk)),
            folder,
            member: identity.map_or(0, |identity| identity.member),
            has_peers: true,
            sync: Sync::Always,
            checkpoint: Some(&|| Ok(checkpoint)),
            fatal: FatalError::default(),
        };
        // Without an identity a start is refused in any case. The state of the log still matters to whoever repairs the folder.
        if identity.is_none() {
            check_folder(&*opening.disk, folder)?;
            let damage = match opening.open_replicated(None) {
                Ok(_) => None,
                Err(Unusable::Damaged(error)) => Some(error),
                Err(Unusable::Failed(error)) => return Err(error),
            };
            return Ok(Findings {
                identity,
                lost_entry: None,
                damage,
            });
        }
        let files = opening.open()?;
        let lost = files.log.doubt().and_then(|doubt| doubt.lost);
        Ok(Findings {
            identity,
            lost_entry: lost.filter(|lost| Some(*lost) > files.log.state().last),
            damage: files.damage,
        })
    }

    /// Checks that this member may change its folder with this program, and returns its identity. Returns `None` if the
    /// folder belongs to nobody. Blocks.
    ///
    /// # Errors
    /// The folder belongs to another member, needs a newer program, or cannot be read.
    pub fn check_owner(disk: Arc<dyn Disk>, config: &Config) -> Result<Option<Identity>, StartError> {
        Opening::new(disk, config, None).check_owner()
    }

    /// Whether the log was set aside, and the other members have not sent their data yet. A state that this member still has
    /// is old, and must not be used.
    pub fn lost_log(&self) -> bool {
        self.identity.lost_log && self.log.state().is_pristine()
    }
}

impl<'a> Opening<'a> {
    fn new(disk: Arc<dyn Disk>, config: &'a Config, checkpoint: Option<Checkpoint<'a>>) -> Self {
        Self {
            disk,
            folder: &config.data_dir,
            member: config.local.id.0,
            has_peers: config.founders.len() > 1,
            sync: config.sync,
            checkpoint,
            fatal: FatalError::default(),
        }
    }

    fn check_owner(&self) -> Result<Option<Identity>, StartError> {
        let identity = Identity::load(&*self.disk, self.folder).map_err(identity_error(self.folder))?;
        check_folder(&*self.disk, self.folder)?;
        match identity {
            Some(other) if other.member != self.member && self.is_unused(other) => Ok(None),
            Some(other) if other.member != self.member => Err(refused(IdentityError::OtherMember {
                found: other.member,
                asked: self.member,
            })),
            _ => Ok(identity),
        }
    }

    /// Whether the member of `identity` has certainly neither voted nor stored an entry with this folder. Changes nothing.
    fn is_unused(&self, identity: Identity) -> bool {
        // A node that only waits to be added has recorded the cluster too.
        let has_entered = identity.cluster.is_some() && !identity.incomplete;
        if has_entered || identity.rejoining || identity.lost_log || identity.discards_log {
            return false;
        }
        let trial = Opening {
            disk: Arc::new(DryRunDisk::new(self.disk.clone())),
            fatal: FatalError::default(),
            ..*self
        };
        let Ok((log, snapshots)) = trial.open_replicated(Some(identity)) else {
            return false;
        };
        log.state().is_pristine() && log.doubt().is_none() && snapshots.newest().is_none()
    }

    fn open(self) -> Result<Files, StartError> {
        let (disk, folder) = (&*self.disk, self.folder);
        disk.create_folder(folder).map_err(io_error(folder))?;
        // A killed process may have replaced the identity without syncing its name.
        disk.sync_folder(folder).map_err(io_error(folder))?;
        let mut identity = self.check_owner()?;
        if let Some(own) = identity.filter(|own| own.discards_log) {
            identity = Some(discard_log(disk, folder, own).map_err(io_error(folder))?);
        }
        let mut opened = self.open_replicated(identity);
        let mut damage = None;
        if let (Err(Unusable::Damaged(error)), Some(own)) = (&opened, identity)
            && self.has_peers
        {
            tracing::error!(
                error,
                "the damaged log is set aside; this member gets all data from the others, and votes again afterwards"
            );
            damage = Some(error.clone());
            identity = Some(discard_log(disk, folder, own).map_err(io_error(folder))?);
            opened = self.open_replicated(identity);
        }
        let (log, snapshots) = opened.map_err(|error| match error {
            Unusable::Failed(error) => error,
            Unusable::Damaged(error) => refused(format!(
                "{error}; if the cluster has other nodes, name them in the setting members. Otherwise keep the data folder, \
                 start the node with an empty one, and restore the newest backup"
            )),
        })?;
        let identity = Identity::claim(disk, folder, self.member, identity, log.state().is_pristine());
        Ok(Files {
            log: Arc::new(log),
            snapshots: Arc::new(snapshots),
            identity: identity.map_err(identity_error(folder))?,
            has_grown: Identity::has_grown(disk, folder).map_err(io_error(folder))?,
            damage,
            disk: self.disk,
            fatal: self.fatal,
        })
    }

    /// Opens the log and the snapshots, and checks that the state can be rebuilt from them and the checkpoint.
    fn open_replicated(&self, identity: Option<Identity>) -> Result<(RaftLog, Snapshots), Unusable> {
        let log_folder = log_folder(self.folder);
        let snapshot_folder = self.folder.join(SNAPSHOTS);
        let had_log = identity.is_some_and(|identity| !identity.lost_log);
        // Before the log is opened, which creates a missing one.
        let names = self.disk.list(&log_folder).map_err(io_error(&log_folder))?;
        if had_log && !names.iter().any(|name| name.ends_with(".log")) {
            return Err(self.log_missing());
        }
        let config = LogConfig {
            sync: self.sync,
            ..LogConfig::new(log_folder.clone())
        };
        let fatal = self.fatal.clone();
        let log = RaftLog::open(config, self.disk.clone(), Box::new(move |reason| fatal.set(reason)));
        let log = log.map_err(|error| match error {
            LogError::Io(source) => io_error(&log_folder)(source).into(),
            error => Unusable::Damaged(error.to_string()),
        })?;
        let snapshots = Snapshots::open(self.disk.clone(), snapshot_folder.clone());
        let snapshots = snapshots.map_err(io_error(&snapshot_folder))?;

        self.check_no_gap(&log, &snapshots, had_log)?;
        Ok((log, snapshots))
    }

    /// Checks that the log continues a snapshot or the checkpoint. The checkpoint is read only if the other files leave a doubt.
    fn check_no_gap(&self, log: &RaftLog, snapshots: &Snapshots, had_log: bool) -> Result<(), Unusable> {
        let Some(checkpoint) = self.checkpoint else {
            return Ok(());
        };
        let checkpoint = || checkpoint().map_err(io_error(self.folder));
        let state = log.state();
        // A member can stop before its first entry. But a checkpoint proves that the empty log once had entries.
        if had_log && state.is_pristine() && checkpoint()?.is_some() {
            return Err(self.log_missing());
        }
        let Some(purged) = state.purged else { return Ok(()) };
        let snapshot = snapshots.newest().and_then(|file| file.meta.position);
        if snapshot >= Some(purged) || checkpoint()? >= Some(purged) {
            return Ok(());
        }
        Err(Unusable::Damaged(format!(
            "the raft log starts after entry {}, and neither a snapshot nor the checkpoint has the entries before",
            purged.index
        )))
    }

    fn log_missing(&self) -> Unusable {
        Unusable::Damaged(IdentityError::LogMissing { member: self.member }.to_string())
    }
}

fn log_folder(folder: &Path) -> PathBuf {
    folder.join(LOG)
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
    disk.create_folder(from)?;
    disk.create_folder(to)?;
    for name in disk.list(from)? {
        disk.rename(&from.join(&name), &to.join(&name))?;
    }
    disk.sync_folder(to)?;
    disk.sync_folder(from)
}
