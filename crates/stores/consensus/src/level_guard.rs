//! Keeps binaries away from data of a [`Level`] that they do not know.
//!
//! - The leader sends no entries and no snapshot to such a binary ([`LevelGuard::admit`]).
//! - Such a binary does not start with the data folder ([`LevelGuard::protect_folder`]).
//! - This member stops if it is such a binary itself ([`LevelGuard::halt`]).

use crate::config::{Config, StartError};
use crate::disk_io::blocking;
use crate::fatal::FatalError;
use crate::level::{Level, LevelStatus};
use crate::state_machine::StateMachine;
use crate::wire::{self, NodeMessage, Operation, Outcome, Request, Response};
use muster_model::MemberId;
use muster_storage::{Disk, Identity};
use muster_transport::{Route, Transport};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

/// Timeout for the question which level a member knows.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// A member does not get entries.
#[derive(Debug, thiserror::Error)]
#[error("member {member} is not known to understand feature level {level}")]
pub(crate) struct NotAdmitted {
    member: MemberId,
    level: Level,
}

/// Refuses a data folder of a higher level, before anything in it is taken for damage.
pub(crate) fn check_folder(disk: &dyn Disk, folder: &Path) -> Result<(), StartError> {
    let level = Identity::required_level(disk, folder).map_err(|error| StartError::Refused(error.to_string()))?;
    check_start(Level(level), Level::NEWEST)
}

fn check_start(level: Level, known: Level) -> Result<(), StartError> {
    if level <= known {
        return Ok(());
    }
    Err(StartError::Refused(format!(
        "the data folder has feature level {level}, and this program knows only level {known}: start a newer program"
    )))
}

pub(crate) struct LevelGuard {
    machine: Arc<dyn StateMachine>,
    transport: Arc<dyn Transport>,
    disk: Arc<dyn Disk>,
    data_dir: PathBuf,
    fatal: FatalError,
    /// The levels that the other members have reported.
    members: Mutex<BTreeMap<MemberId, Level>>,
    /// The level up to which the data folder is protected.
    protected: AtomicU32,
    is_halted: AtomicBool,
}

impl LevelGuard {
    pub(crate) fn new(
        machine: Arc<dyn StateMachine>,
        transport: Arc<dyn Transport>,
        disk: Arc<dyn Disk>,
        config: &Config,
        fatal: FatalError,
    ) -> Self {
        Self {
            machine,
            transport,
            disk,
            data_dir: config.data_dir.clone(),
            fatal,
            members: Mutex::default(),
            protected: AtomicU32::new(Level::FIRST.0),
            is_halted: AtomicBool::new(false),
        }
    }

    /// Checks the state that this member starts with, and protects its folder: a crash may have come in between.
    pub(crate) async fn start(&self) -> Result<(), StartError> {
        check_start(self.cluster(), self.known())?;
        self.protect_folder().await.map_err(|source| StartError::Io {
            path: self.data_dir.clone(),
            source,
        })
    }

    /// The level of the cluster, as far as this member has applied the log.
    pub(crate) fn cluster(&self) -> Level {
        self.machine.level()
    }

    /// The highest level that this member knows.
    pub(crate) fn known(&self) -> Level {
        self.machine.known_level()
    }

    /// See [`StateMachine::cluster_id`].
    pub(crate) fn cluster_id(&self) -> Option<u64> {
        self.machine.cluster_id()
    }

    /// `members` are those that this member sends entries to.
    pub(crate) fn status(&self, members: impl Iterator<Item = MemberId>) -> LevelStatus {
        LevelStatus {
            cluster: self.cluster(),
            known: self.known(),
            outdated: members.filter(|id| self.outdated(*id).is_some()).collect(),
            needs_upgrade: self.is_halted.load(Ordering::Acquire),
        }
    }

    /// Returns the level of `member` if it is known to be below that of the cluster.
    pub(crate) fn outdated(&self, member: MemberId) -> Option<Level> {
        self.reported(member).filter(|level| *level < self.cluster())
    }

    fn reported(&self, member: MemberId) -> Option<Level> {
        self.members.lock().get(&member).copied()
    }

    pub(crate) fn report(&self, member: MemberId, level: Level) {
        let before = self.members.lock().insert(member, level);
        if before != Some(level) && level < self.cluster() {
            tracing::error!(
                member = member.0,
                %level,
                cluster_level = %self.cluster(),
                "a member gets no entries, because it does not know the feature level of the cluster; upgrade it"
            );
        }
    }

    /// Forgets the level of a member after a failed call: it may come back with an older binary.
    pub(crate) fn distrust(&self, member: MemberId) {
        if self.outdated(member).is_none() {
            self.forget(member);
        }
    }

    pub(crate) fn forget(&self, member: MemberId) {
        self.members.lock().remove(&member);
    }

    /// Asks a member for its level. Returns `None` if it does not answer.
    ///
    /// The question is a request to move member 0, which never exists.
    pub(crate) async fn ask(&self, member: MemberId) -> Option<Level> {
        if member == self.transport.local() {
            return Some(self.known());
        }
        let request = Request {
            within_ms: 0,
            operation: Some(Operation::MoveMember(NodeMessage::default())),
        };
        let call = self
            .transport
            .call(member, Route::RaftForward, wire::encode(&request), ANSWER_WITHIN);
        match wire::decode::<Response>(call.await.ok()?).ok()?.into_outcome() {
            Outcome::Level(level) => Some(Level(level)),
            _ => None,
        }
    }

    /// Checks that `member` may get entries or a snapshot. Asks it unless it is known to understand them.
    pub(crate) async fn admit(&self, member: MemberId) -> Result<(), NotAdmitted> {
        let level = self.cluster();
        if level == Level::FIRST || self.reported(member) >= Some(level) {
            return Ok(());
        }
        let answer = self.ask(member).await;
        answer.inspect(|known| self.report(member, *known));
        match answer >= Some(level) {
            true => Ok(()),
            false => Err(NotAdmitted { member, level }),
        }
    }

    /// Makes binaries that do not know the level of the state refuse the data folder.
    pub(crate) async fn protect_folder(&self) -> io::Result<()> {
        let level = self.cluster();
        if self.protected.fetch_max(level.0, Ordering::AcqRel) >= level.0 {
            return Ok(());
        }
        tracing::info!(%level, "feature level of the cluster");
        let (disk, folder) = (self.disk.clone(), self.data_dir.clone());
        blocking(move || Identity::require_level(&*disk, &folder, level.0)).await
    }

    /// Stops this member for good, because only a newer binary understands what the cluster has sent.
    pub(crate) fn halt(&self, reason: &dyn std::fmt::Display) {
        if !self.is_halted.swap(true, Ordering::AcqRel) {
            tracing::error!(%reason, "this member stops applying the log; start it with a newer program");
            self.fatal
                .set(format!("{reason}: start this node with a newer program"));
        }
    }
}
