//! The processes of both clusters, their clients, and the invariants.

use crate::hosts::{Host, Network, Port, Server, member};
use crate::random::Random;
use crate::sites::within;
use crate::world::assembly::settings;
use anyhow::{Context as _, Result, ensure};
use futures_util::future::join_all;
use muster_consensus::Level;
use muster_model::Kind;
use muster_naming::Context;
use muster_naming::testing::{instance, service};
use muster_persistent::Transaction;
use muster_runtime::Clock;
use muster_storage::Identity;
use muster_storage::testing::FaultyDisk;
use muster_transport::Transport;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

pub(super) const NAMES: [&str; 2] = ["production", "test"];
const TICK: Duration = Duration::from_millis(200);

/// A cluster, and the id of a member.
pub(super) type Seat = (usize, u64);

/// How a process is started.
#[derive(Clone)]
pub(super) struct Launch {
    /// The cluster whose data it may have.
    pub(super) cluster: Option<usize>,
    pub(super) id: u64,
    pub(super) host: Host,
    /// The setting `members`. It can name another host for this process than the one that it runs on.
    pub(super) members: BTreeMap<u64, Host>,
    pub(super) disk: FaultyDisk,
}

pub(super) struct Process {
    pub(super) launch: Launch,
    server: Server,
    /// Whether it is a member in good standing, which nobody may displace.
    is_settled: Cell<bool>,
}

impl Deref for Process {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

impl Process {
    pub(super) fn has_fault(&self, cause: &str) -> Result<()> {
        let faults = self.core.consensus.status().health.faults;
        ensure!(
            faults.iter().any(|fault| fault.cause() == cause),
            "no fault {cause}, but {faults:?}"
        );
        Ok(())
    }

    /// Checks that `other` counts this process as a voter at its address.
    fn is_voter_at(&self, other: &Process) -> Result<()> {
        let (own, members) = (
            member(self.launch.id, self.launch.host),
            other.core.consensus.status().members,
        );
        let is_voter = members.iter().any(|known| known.voter && known.member == own);
        ensure!(
            is_voter,
            "{own:?} is no voter at host {}: {members:?}",
            other.launch.host
        );
        Ok(())
    }
}

pub(super) struct Stage {
    clock: Clock,
    network: Arc<Network>,
    random: RefCell<Random>,
    level: Cell<Level>,
    last_host: Cell<Host>,
    /// Where each member runs, or has last run.
    hosts: RefCell<BTreeMap<Seat, Host>>,
    processes: RefCell<BTreeMap<Host, Rc<Process>>>,
    /// The keys of the acknowledged writes of each cluster.
    written: RefCell<[Vec<String>; 2]>,
}

impl Stage {
    pub(super) fn new(random: Random) -> Self {
        Self {
            clock: Clock::manual(1_700_000_000_000),
            network: Network::new(|_| true),
            random: RefCell::new(random),
            level: Cell::new(Level::NEWEST),
            last_host: Cell::new(0),
            hosts: RefCell::default(),
            processes: RefCell::default(),
            written: RefCell::default(),
        }
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        self.random.borrow_mut().below(end)
    }

    pub(super) fn new_host(&self) -> Host {
        self.last_host.replace(self.last_host.get() + 1) + 1
    }

    pub(super) fn acknowledged(&self) -> usize {
        self.written.borrow().iter().map(Vec::len).sum()
    }

    pub(super) fn at(&self, seat: Seat) -> Rc<Process> {
        self.processes.borrow()[&self.hosts.borrow()[&seat]].clone()
    }

    fn all(&self) -> Vec<Rc<Process>> {
        self.processes.borrow().values().cloned().collect()
    }

    /// Returns how an operator starts the member of `seat` on `host`, with the current addresses of the others.
    pub(super) fn launch(&self, (cluster, id): Seat, host: Host, disk: FaultyDisk) -> Launch {
        let hosts = self.hosts.borrow();
        let members = (1..=3).map(|other| (other, if other == id { host } else { hosts[&(cluster, other)] }));
        Launch {
            cluster: Some(cluster),
            id,
            host,
            members: members.collect(),
            disk,
        }
    }

    /// Starts the process that is meant to be the member of `seat` from now on.
    pub(super) async fn seat(&self, seat: Seat, host: Host, disk: FaultyDisk) -> Result<Rc<Process>> {
        self.hosts.borrow_mut().insert(seat, host);
        self.start(self.launch(seat, host, disk)).await
    }

    pub(super) async fn start(&self, launch: Launch) -> Result<Rc<Process>> {
        let members: Vec<_> = launch.members.iter().map(|(id, host)| member(*id, *host)).collect();
        let listed = launch.members.get(&launch.id).unwrap_or(&launch.host);
        let mut settings = settings(&member(launch.id, *listed), &members)?;
        // A copy of a disk has no tables, so its log must be whole.
        settings.raft.snapshot_every_entries = 100_000;
        let own = member(launch.id, launch.host);
        let port = Port::open(&self.network, own.id, own.peer_address);
        let process = Rc::new(Process {
            server: Server::start(&settings, port, &launch.disk, &self.clock, self.level.get()).await?,
            launch,
            is_settled: Cell::new(false),
        });
        self.processes.borrow_mut().insert(process.launch.host, process.clone());
        Ok(process)
    }

    pub(super) async fn kill(&self, process: &Process) -> Launch {
        self.processes.borrow_mut().remove(&process.launch.host);
        process.server.kill().await;
        process.launch.clone()
    }

    pub(super) async fn set_up(&self, is_upgraded: bool) -> Result<()> {
        let seats: Vec<Seat> = (0..2)
            .flat_map(|cluster| (1..=3).map(move |id| (cluster, id)))
            .collect();
        *self.hosts.borrow_mut() = seats.iter().map(|seat| (*seat, self.new_host())).collect();
        self.level.set(if is_upgraded { Level(4) } else { Level::NEWEST });
        for (seat, host) in self.hosts.clone().into_inner() {
            self.seat(seat, host, FaultyDisk::new(host)).await?;
        }
        self.settle().await?;
        if is_upgraded {
            self.upgrade(&seats).await?;
        }
        let is_strict = |process: &Rc<Process>| process.port.gate().affiliation().is_strict();
        within(5, async || {
            self.all()
                .iter()
                .all(is_strict)
                .then_some(())
                .context("a member has no id")
        })
        .await
    }

    /// Stops all nodes, takes the ids out of their folders, and starts them with the newest program.
    async fn upgrade(&self, seats: &[Seat]) -> Result<()> {
        self.level.set(Level::NEWEST);
        let mut stopped = BTreeMap::new();
        for seat in seats {
            let process = self.at(*seat);
            ensure!(
                process.core.consensus.status().levels.cluster == Level::FIRST,
                "an old program has raised the level"
            );
            let launch = self.kill(&process).await;
            let (disk, folder) = (launch.disk.mount(), Path::new("/data/raft"));
            let mut identity = Identity::load(&disk, folder)?.context("a member has no identity")?;
            (identity.cluster, identity.is_strict) = (None, false);
            identity.store(&disk, folder)?;
            stopped.insert(*seat, launch);
        }
        // These members miss the id at first, and must not be taken for strangers.
        let late = [0, 1].map(|cluster| stopped.remove(&(cluster, 2 + self.below(2))));
        for launch in stopped.into_values() {
            self.start(launch).await?;
        }
        let has_level = |process: &Rc<Process>| process.core.consensus.status().levels.cluster == Level::PREVIOUS;
        within(30, async || {
            self.all()
                .iter()
                .all(has_level)
                .then_some(())
                .context("a majority has not raised the level")
        })
        .await?;
        for launch in late.into_iter().flatten() {
            self.start(launch).await?;
        }
        self.settle().await
    }

    /// Waits until all members serve, vote, and have all writes that were acknowledged before this call.
    pub(super) async fn settle(&self) -> Result<()> {
        let (seats, written) = (self.hosts.borrow().clone(), self.written.borrow().clone());
        let has_settled = async || {
            for &(cluster, id) in seats.keys() {
                let process = self.at((cluster, id));
                let (name, reasons) = (NAMES[cluster], process.core.naming.readiness().reasons);
                ensure!(process.serves(), "member {id} of {name} does not serve: {reasons:?}");
                (1..=3).try_for_each(|other| process.is_voter_at(&self.at((cluster, other))))?;
                let lost = written[cluster]
                    .iter()
                    .find(|key| process.core.persistent.value(key).is_none());
                ensure!(lost.is_none(), "member {id} lacks the acknowledged write {lost:?}");
            }
            Ok(())
        };
        within(30, has_settled).await?;
        seats.keys().for_each(|seat| self.at(*seat).is_settled.set(true));
        Ok(())
    }

    /// Writes at every process that serves, as the clients of its cluster do.
    pub(super) async fn write(&self) -> Result<()> {
        for round in 0.. {
            let write = async |process: Rc<Process>| {
                let cluster = process.launch.cluster.filter(|_| process.serves())?;
                let context = Context::unrestricted(self.clock.now(), self.clock.now() + 5 * TICK);
                let (name, instance) = (service(NAMES[cluster]), instance("127.0.0.1:80", Kind::Ephemeral));
                let _ = process.core.naming.register(&context, &name, instance).await;
                let key = format!("{}/{round}/{}", NAMES[cluster], process.launch.host);
                let put = Transaction::put_if(key.clone(), None, "1".into());
                process.core.persistent.transact(put, context.deadline).await.ok()?;
                self.written.borrow_mut()[cluster].push(key);
                Some(())
            };
            join_all(self.all().into_iter().map(write)).await;
            sleep(3 * TICK).await;
        }
        Ok(())
    }

    /// Checks the invariants until one is broken.
    pub(super) async fn watch(&self) -> Result<()> {
        loop {
            sleep(TICK).await;
            let all = self.all();
            for process in &all {
                let (Launch { cluster, host, .. }, core) = (&process.launch, &process.core);
                for name in (0..2)
                    .filter(|other| Some(*other) != *cluster)
                    .map(|other| NAMES[other])
                {
                    ensure!(core.persistent.count(name) == 0, "host {host} has records of {name}");
                    let instances = core.ephemeral.instances(&service(name));
                    ensure!(instances.is_empty(), "host {host} has instances of {name}");
                }
                if process.is_settled.get() {
                    ensure!(
                        process.serves(),
                        "host {host} has stopped serving: {:?}",
                        core.naming.readiness().reasons
                    );
                    let mut fellows = all
                        .iter()
                        .filter(|it| it.is_settled.get() && it.launch.cluster == *cluster);
                    fellows.try_for_each(|fellow| process.is_voter_at(fellow))?;
                }
            }
        }
    }
}
