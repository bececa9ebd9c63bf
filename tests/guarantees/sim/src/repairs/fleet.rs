//! The machines, their disks and their processes.

use super::links::Links;
use crate::hosts::{Host, Network, Port, Server, member};
use crate::random::Random;
use crate::world::assembly::settings;
use anyhow::{Result, ensure};
use muster_consensus::{Level, Role};
use muster_runtime::Clock;
use muster_storage::Disk;
use muster_storage::testing::FaultyDisk;
use parking_lot::{Mutex, MutexGuard};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tracing::Instrument;

const LOOK_EVERY: Duration = Duration::from_millis(50);
/// The supervisor starts a process again after this time, as systemd does.
const RESTART_AFTER: Duration = Duration::from_secs(1);

pub(super) struct Machine {
    pub(super) host: Host,
    pub(super) id: u64,
    /// The setting `join`.
    pub(super) joins: bool,
    /// The setting `members`.
    members: RefCell<BTreeMap<u64, Host>>,
    pub(super) disk: RefCell<FaultyDisk>,
    /// An earlier state of its disk.
    pub(super) old_copy: RefCell<Option<FaultyDisk>>,
    /// The highest commit index that it has known for long enough to have it on this disk.
    pub(super) known_index: Cell<u64>,
    /// The operator has replaced or removed it.
    pub(super) is_retired: Cell<bool>,
    /// For a retired machine: its removal has at least this index.
    pub(super) removal_index: Cell<u64>,
    /// When the supervisor starts the process. `None` while the machine is off.
    starts_at: Cell<Option<Instant>>,
    process: RefCell<Option<Rc<Server>>>,
}

impl Machine {
    pub(super) fn is_installed(&self) -> bool {
        !self.members.borrow().is_empty()
    }

    pub(super) fn process(&self) -> Option<Rc<Server>> {
        self.process.borrow().clone()
    }

    /// Does nothing before the machine has its settings.
    pub(super) fn switch_on(&self) {
        if self.is_installed() {
            self.starts_at.set(self.starts_at.get().or(Some(Instant::now())));
        }
    }

    /// Kills the process. The kernel keeps its pages.
    pub(super) fn switch_off(&self) {
        self.starts_at.set(None);
        if let Some(process) = self.process.take() {
            #[allow(clippy::disallowed_methods, reason = "the tasks of that process have ended")]
            tokio::spawn(process.kill());
        }
    }

    pub(super) fn lose_power(&self) {
        self.switch_off();
        self.disk.borrow().lose_power();
    }

    /// Starts the machine with another disk.
    pub(super) fn change_disk(&self, disk: FaultyDisk) {
        self.switch_off();
        self.disk.replace(disk);
        self.known_index.set(0);
        self.switch_on();
    }
}

pub(super) struct Fleet {
    pub(super) clock: Clock,
    seed: u64,
    snapshot_every_entries: u64,
    links: Arc<Mutex<Links>>,
    network: Arc<Network>,
    machines: RefCell<Vec<Rc<Machine>>>,
}

impl Fleet {
    /// Returns the founders, switched on.
    pub(super) fn new(seed: u64, random: &mut Random) -> Self {
        let links = Arc::new(Mutex::new(Links::default()));
        let deciding = links.clone();
        let fleet = Self {
            clock: Clock::manual(1_700_000_000_000),
            seed,
            // With frequent snapshots, a member catches up in several steps.
            snapshot_every_entries: *random.pick(&[20, 60, 100_000]),
            links,
            network: Network::new(move |call| deciding.lock().passes(call)),
            machines: RefCell::default(),
        };
        let founders = *random.pick(&[1, 3, 3, 3, 3, 3, 3, 5]);
        let founders: Vec<_> = (1..=founders).map(|id| fleet.buy(id, false)).collect();
        for founder in founders {
            fleet.update_settings(&founder);
            founder.switch_on();
        }
        fleet
    }

    /// Adds a machine that is switched off.
    pub(super) fn buy(&self, id: u64, joins: bool) -> Rc<Machine> {
        let host = self.all().len() as Host + 1;
        let machine = Rc::new(Machine {
            host,
            id,
            joins,
            members: RefCell::default(),
            disk: RefCell::new(FaultyDisk::new(self.seed << 8 | host)),
            old_copy: RefCell::default(),
            known_index: Cell::new(0),
            is_retired: Cell::new(false),
            removal_index: Cell::new(0),
            starts_at: Cell::new(None),
            process: RefCell::default(),
        });
        self.machines.borrow_mut().push(machine.clone());
        machine
    }

    /// Names the current machines in the setting `members` of `machine`.
    pub(super) fn update_settings(&self, machine: &Machine) {
        let members = self.current().iter().map(|it| (it.id, it.host)).collect();
        machine.members.replace(members);
    }

    pub(super) fn links(&self) -> MutexGuard<'_, Links> {
        self.links.lock()
    }

    pub(super) fn all(&self) -> Vec<Rc<Machine>> {
        self.machines.borrow().clone()
    }

    /// The machines that are meant to be the cluster.
    pub(super) fn current(&self) -> Vec<Rc<Machine>> {
        self.all().into_iter().filter(|it| !it.is_retired.get()).collect()
    }

    pub(super) fn retired(&self) -> Vec<Rc<Machine>> {
        self.all().into_iter().filter(|it| it.is_retired.get()).collect()
    }

    pub(super) fn running(&self) -> Vec<(Rc<Machine>, Rc<Server>)> {
        let with_process = |machine: Rc<Machine>| Some((machine.clone(), machine.process()?));
        self.all().into_iter().filter_map(with_process).collect()
    }

    /// Starts the process of each machine that is on, and starts it again after it has ended by itself.
    pub(super) async fn supervise(&self) -> Result<()> {
        loop {
            for machine in self.all() {
                let is_due = machine.starts_at.get().is_some_and(|at| at <= Instant::now());
                match machine.process() {
                    Some(process) => self.end_if_failed(&machine, &process).await,
                    None if is_due => self.start(&machine).await?,
                    None => {}
                }
            }
            sleep(LOOK_EVERY).await;
        }
    }

    async fn end_if_failed(&self, machine: &Machine, process: &Server) {
        let consensus = &process.core.consensus;
        let status = consensus.status();
        if status.role != Role::Stopped {
            return;
        }
        tracing::info!(machine.host, status.fatal, "the process ends");
        if consensus.reloads() {
            // After an error, the next start notices the same.
            let _ = consensus.prepare_reload().await;
        }
        machine.switch_off();
        machine.starts_at.set(Some(Instant::now() + RESTART_AFTER));
    }

    async fn start(&self, machine: &Machine) -> Result<()> {
        let own = member(machine.id, machine.host);
        let members: Vec<_> = (machine.members.borrow().iter())
            .map(|(id, host)| member(*id, *host))
            .collect();
        let mut settings = settings(&own, &members)?;
        settings.join = machine.joins;
        settings.raft.snapshot_every_entries = self.snapshot_every_entries;
        let port = Port::open(&self.network, own.id, own.peer_address);
        let disk = machine.disk.borrow().clone();
        let (logs_aside, losses) = (has_log_aside(&disk)?, disk.losses());
        let starting = Server::start(&settings, port, &disk, &self.clock, Level::NEWEST);
        let started = starting.instrument(tracing::info_span!("host", machine.host)).await;
        let process = match started {
            Ok(process) => Rc::new(process),
            Err(error) => {
                tracing::info!(machine.host, "the start fails: {error:#}");
                let is_of_disk = error.chain().any(|cause| cause.is::<std::io::Error>());
                ensure!(is_of_disk, "host {} refuses to start: {error:#}", machine.host);
                let again = machine.starts_at.get().map(|_| Instant::now() + RESTART_AFTER);
                machine.starts_at.set(again);
                return Ok(());
            }
        };
        // A start takes time, in which the operator goes on.
        let is_same_disk = machine.disk.borrow().is_same(&disk) && disk.losses() == losses;
        let is_wanted = machine.starts_at.get().is_some() && is_same_disk;
        let has_diverged = process.core.consensus.status().diverged_states > 0;
        ensure!(
            logs_aside || has_diverged || !has_log_aside(&disk)?,
            "host {} has found its log damaged",
            machine.host
        );
        if is_wanted {
            machine.process.replace(Some(process));
        } else {
            process.kill().await;
        }
        Ok(())
    }
}

fn has_log_aside(disk: &FaultyDisk) -> Result<bool> {
    Ok(!disk.list(Path::new("/data/raft/log.damaged"))?.is_empty())
}
