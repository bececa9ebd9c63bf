//! What the operator does, and what befalls the machines meanwhile.

use super::fleet::{Fleet, Machine};
use super::ledger::Ledger;
use super::links::{Trap, Zones};
use super::steps::{Habit, Step};
use crate::hosts::{Host, Server, member};
use crate::random::Random;
use crate::sites::within;
use anyhow::{Context, Result, bail, ensure};
use muster_consensus::{RaftMember, Role, Status};
use muster_model::{Member, MemberId};
use muster_storage::testing::FaultyDisk;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;
use tokio::time::sleep;

const STEPS: usize = 16;
const PAUSES_MS: [u64; 8] = [0, 100, 500, 1_500, 3_000, 3_000, 6_000, 12_000];
const MACHINES_MAX: usize = 5;
/// How long a careful operator waits for the end of the last repair.
const REPAIR_SECONDS: u64 = 20;
/// The time in which the cluster repairs itself after the last fault. Members in doubt and changes of the members take some of it.
const RECOVERY_SECONDS: u64 = 90;
/// A node waits 20 s for a leader that commits, and half as long again if its log is in doubt.
const READS_WITHIN_SECONDS: u64 = 45;
/// Far less than the reserve.
const ALMOST_FULL_BYTES: u64 = 4 << 20;
const COMMAND_WITHIN: Duration = Duration::from_secs(5);

/// A change of the members, which the operator repeats until it succeeds.
#[derive(Clone)]
enum Command {
    Remove(u64),
    Start(Rc<Machine>),
    Add(Rc<Machine>),
}

pub(super) struct Operator<'a> {
    fleet: &'a Fleet,
    ledger: &'a Ledger,
    habit: Habit,
    random: RefCell<Random>,
    commands: RefCell<VecDeque<Command>>,
    /// The machine that has last got another disk.
    repaired: Cell<Host>,
    /// A disk was taken while another one was not repaired yet.
    has_risked_majority: Cell<bool>,
    taken: RefCell<Vec<String>>,
}

impl<'a> Operator<'a> {
    pub(super) fn new(fleet: &'a Fleet, ledger: &'a Ledger, habit: Habit, random: Random) -> Self {
        Self {
            fleet,
            ledger,
            habit,
            random: RefCell::new(random),
            commands: RefCell::default(),
            repaired: Cell::new(1),
            has_risked_majority: Cell::new(false),
            taken: RefCell::default(),
        }
    }

    pub(super) fn summary(&self) -> String {
        self.taken.borrow().join(",")
    }

    fn below(&self, end: u64) -> u64 {
        self.random.borrow_mut().below(end)
    }

    fn one_in(&self, of: u64) -> bool {
        self.below(of) == 0
    }

    fn pick<T: Clone>(&self, of: &[T]) -> Option<T> {
        of.get(self.below(of.len() as u64) as usize).cloned()
    }

    /// Takes some of `steps`, ends all faults, and checks what has become of the cluster.
    pub(super) async fn work(&self, steps: &[Step]) -> Result<()> {
        within(REPAIR_SECONDS, async || self.whole_cluster().await.map(drop)).await?;
        self.fleet.all().iter().for_each(|machine| copy_disk(machine));
        while self.fleet.current().len() < 3 {
            self.add(self.new_id());
        }
        for _ in 0..STEPS {
            let step = self.pick(steps).context("no steps")?;
            let hit = match step {
                Step::Abandon => self.abandon().await?,
                Step::FillDisks => self.fill_disks().await?,
                _ => self.take(step).await,
            };
            if let Some(host) = hit {
                tracing::info!(?step, host, zones = ?self.fleet.links().zones, "the operator has taken a step");
                self.taken.borrow_mut().push(format!("{step:?} {host}"));
                sleep(Duration::from_millis(self.pick(&PAUSES_MS).unwrap_or_default())).await;
            }
            if self.ledger.has_forked.get() {
                break;
            }
        }
        self.finish().await
    }

    /// Returns the host that the step has hit. `None` if the step is not possible now.
    async fn take(&self, step: Step) -> Option<Host> {
        let machine = self.pick(&self.fleet.current()).filter(|it| it.is_installed())?;
        match step {
            Step::Wipe => {
                self.wait_for_repairs().await?;
                self.fleet.update_settings(&machine);
                machine.change_disk(FaultyDisk::new(self.below(u64::MAX)));
                self.disturb_repair(&machine);
            }
            Step::Replace => {
                self.wait_for_repairs().await?;
                self.replace(&machine);
            }
            Step::Remove => {
                self.wait_for_repairs().await?;
                self.retire(&machine);
                self.commands.borrow_mut().push_back(Command::Remove(machine.id));
            }
            Step::Add if self.fleet.current().len() < MACHINES_MAX => return Some(self.add(self.new_id()).host),
            Step::Add | Step::Abandon | Step::FillDisks => return None,
            Step::BootRetired => return self.boot_retired(),
            Step::Copy | Step::Restore if self.habit != Habit::Restores => return None,
            Step::Copy => copy_disk(&machine),
            Step::Restore => self.restore(&machine).await?,
            Step::Crash => self.crash(&machine),
            Step::Restart => {
                self.crash(&machine);
                machine.switch_on();
            }
            Step::FailSync => {
                let disk = machine.disk.borrow().clone();
                disk.fail_syncs();
                sleep(Duration::from_millis(300 + self.below(2_000))).await;
                disk.repair();
            }
            Step::Partition => self.fleet.links().zones = self.draw_zones(machine.host),
            Step::Lag => self.fleet.links().lagging = Some(machine.host),
            Step::Heal => self.heal(),
        }
        Some(machine.host)
    }

    /// Returns a machine of a whole cluster with at least three members.
    async fn one_of_whole_cluster(&self) -> Option<Rc<Machine>> {
        self.heal();
        let is_whole = within(REPAIR_SECONDS, async || self.whole_cluster().await.map(drop)).await;
        let current = self.fleet.current();
        self.pick(&current).filter(|_| is_whole.is_ok() && current.len() >= 3)
    }

    /// Invariant 5.
    async fn abandon(&self) -> Result<Option<Host>> {
        let machine = self.one_of_whole_cluster().await;
        let Some(machine) = machine.filter(|it| !it.joins) else {
            return Ok(None);
        };
        self.fleet.update_settings(&machine);
        machine.change_disk(FaultyDisk::new(self.below(u64::MAX)));
        sleep(Duration::from_millis(50 + self.below(200))).await;
        machine.switch_off();
        self.retire(&machine);
        self.commands.borrow_mut().push_back(Command::Remove(machine.id));
        within(RECOVERY_SECONDS, async || self.whole_cluster().await.map(drop)).await?;
        self.fleet.links().zones.remove(&machine.host);
        machine.switch_on();
        sleep(Duration::from_secs(10)).await;
        let is_whole = within(REPAIR_SECONDS, async || self.whole_cluster().await.map(drop)).await;
        machine.switch_off();
        is_whole.context("a removed machine has booted")?;
        Ok(Some(machine.host))
    }

    /// Invariant 6.
    async fn fill_disks(&self) -> Result<Option<Host>> {
        let Some(spared) = self.one_of_whole_cluster().await else {
            return Ok(None);
        };
        let (current, spares_one) = (self.fleet.current(), self.one_in(2));
        for machine in &current {
            machine.switch_off();
            if !spares_one || machine.host != spared.host {
                machine.disk.borrow().fill_up_after(ALMOST_FULL_BYTES);
            }
            machine.switch_on();
        }
        let all_serve = async || {
            let processes: Vec<_> = current.iter().filter_map(|it| it.process()).collect();
            let serving = processes.iter().filter(|it| it.serves()).count();
            // A full node that lacks committed writes sends its clients to the others (G16).
            let behind = processes.iter().filter(|it| it.core.consensus.is_behind()).count();
            ensure!(
                serving * 2 > current.len() && serving + behind >= current.len(),
                "with full disks, a node serves no reads"
            );
            Ok(())
        };
        within(READS_WITHIN_SECONDS, all_serve).await?;
        current.iter().for_each(|machine| machine.disk.borrow().repair());
        Ok(Some(spared.host))
    }

    fn crash(&self, machine: &Machine) {
        if self.one_in(2) {
            machine.lose_power();
        } else {
            machine.switch_off();
        }
    }

    /// Returns `None` if the operator does not dare to take a disk.
    async fn wait_for_repairs(&self) -> Option<()> {
        while self.fleet.current().len() < 3 {
            self.add(self.new_id());
        }
        if self.habit == Habit::Hasty && self.one_in(2) {
            self.has_risked_majority.set(true);
            return Some(());
        }
        self.heal();
        within(REPAIR_SECONDS, async || self.whole_cluster().await.map(drop))
            .await
            .ok()?;
        if self.one_in(4) {
            let host = self.pick(&self.fleet.current())?.host;
            self.fleet.links().zones = self.draw_zones(host);
        }
        Some(())
    }

    /// The machine is switched off, or runs on where nobody reaches it.
    fn retire(&self, machine: &Machine) {
        machine.is_retired.set(true);
        machine.removal_index.set(self.ledger.last_index() + 1);
        self.fleet.links().zones.insert(machine.host, 100 + machine.host);
        if self.one_in(2) {
            self.crash(machine);
        }
    }

    fn replace(&self, old: &Machine) {
        self.retire(old);
        let way = self.below(4);
        // As after a lost disk, the id is kept without a removal.
        if way == 0 {
            let new = self.fleet.buy(old.id, false);
            self.commands.borrow_mut().push_back(Command::Start(new.clone()));
            return self.disturb_repair(&new);
        }
        self.commands.borrow_mut().push_back(Command::Remove(old.id));
        self.add(if way == 1 { old.id } else { self.new_id() });
    }

    /// Returns an id that no current machine has. A retired one may have had it.
    fn new_id(&self) -> u64 {
        let current: Vec<_> = self.fleet.current().iter().map(|it| it.id).collect();
        let mut free: Vec<_> = self.fleet.retired().iter().map(|it| it.id).collect();
        free.retain(|id| !current.contains(id));
        let unused = self.fleet.all().len() as u64 + 1;
        self.pick(&free).filter(|_| self.one_in(3)).unwrap_or(unused)
    }

    fn add(&self, id: u64) -> Rc<Machine> {
        let joins = self.one_in(3);
        let new = self.fleet.buy(id, joins);
        self.commands.borrow_mut().push_back(Command::Start(new.clone()));
        if !joins {
            self.commands.borrow_mut().push_back(Command::Add(new.clone()));
        }
        self.disturb_repair(&new);
        new
    }

    async fn restore(&self, machine: &Machine) -> Option<()> {
        let old = machine.old_copy.borrow().as_ref()?.copy();
        // The worst case: its only partner lags, and may restart. The members that have the last writes are away.
        // A retired partner has had that time to learn of its removal.
        let retired = self.pick(&self.fleet.retired()).filter(|_| self.one_in(2));
        let partner = retired.or_else(|| self.pick(&self.fleet.current()).filter(|_| !self.one_in(3)));
        if let Some(partner) = &partner {
            self.fleet.links().lagging = Some(partner.host);
            if partner.is_retired.get() {
                self.fleet.links().zones.remove(&partner.host);
                partner.switch_on();
                sleep(Duration::from_secs(8)).await;
            }
            sleep(Duration::from_millis(self.below(6_000))).await;
            let mut links = self.fleet.links();
            links.lagging = None;
            links.zones.extend([(machine.host, 1), (partner.host, 1)]);
        }
        self.ledger.has_restored.set(true);
        machine.change_disk(old);
        if let Some(partner) = partner.filter(|_| self.one_in(2)) {
            self.crash(&partner);
            partner.switch_on();
        }
        if self.one_in(3) {
            sleep(Duration::from_secs(8)).await;
            self.give_up_writes(machine).await;
        }
        Some(())
    }

    /// Sends the command to `machine`, which refuses it unless writes are missing.
    async fn give_up_writes(&self, machine: &Machine) {
        let Some(process) = machine.process() else { return };
        let deadline = self.fleet.clock.now() + COMMAND_WITHIN;
        if process.core.consensus.give_up_writes(deadline).await.is_ok() {
            self.ledger.has_given_up.set(true);
            self.taken.borrow_mut().push("GiveUp".to_owned());
        }
    }

    /// In half of the cases, the machine is cut off while it catches up.
    fn disturb_repair(&self, machine: &Machine) {
        self.repaired.set(machine.host);
        if self.one_in(2) {
            let (host, after, zones) = (
                machine.host,
                self.below(5).checked_sub(2),
                self.draw_zones(machine.host),
            );
            let joined = self.fleet.retired().into_iter();
            joined
                .filter(|it| zones.get(&it.host) == Some(&1))
                .for_each(|it| it.switch_on());
            self.fleet.links().trap = Some(Trap { host, after, zones });
        }
    }

    /// Cuts off `host`, with most retired machines and a few current ones.
    fn draw_zones(&self, host: Host) -> Zones {
        let zone = |machine: &Rc<Machine>| match machine.is_retired.get() {
            _ if machine.host == host => 1,
            true if self.one_in(4) => 100 + machine.host,
            true => 1,
            false => u64::from(self.one_in(5)),
        };
        self.fleet.all().iter().map(|it| (it.host, zone(it))).collect()
    }

    fn boot_retired(&self) -> Option<Host> {
        let retired = self.pick(&self.fleet.retired())?;
        let other = self.pick(&self.fleet.current())?.host;
        let neighbour = if self.one_in(2) { self.repaired.get() } else { other };
        let mut links = self.fleet.links();
        let zone = links.zone(neighbour);
        links.zones.insert(retired.host, zone);
        retired.switch_on();
        Some(retired.host)
    }

    /// Starts and connects the current machines. The retired ones stay where they are.
    fn heal(&self) {
        let mut links = self.fleet.links();
        links.lagging = None;
        links.trap = None;
        for machine in self.fleet.current() {
            links.zones.remove(&machine.host);
            machine.switch_on();
        }
    }

    /// Carries out the commands, each at any running machine.
    pub(super) async fn change_members(&self) -> Result<()> {
        loop {
            sleep(Duration::from_millis(200)).await;
            self.fleet.current().iter().for_each(|it| self.stop_namesakes(it));
            self.cut_off_admitted();
            let Some(command) = self.commands.borrow().front().cloned() else {
                continue;
            };
            if self.carry_out(command).await.is_some() {
                self.commands.borrow_mut().pop_front();
            }
        }
    }

    fn cut_off_admitted(&self) {
        let mut links = self.fleet.links();
        let trap = links.trap.as_ref().filter(|trap| trap.after.is_none());
        let mut running = self.fleet.running().into_iter();
        let trapped = trap.and_then(|trap| running.find(|(machine, _)| machine.host == trap.host));
        if trapped.is_some_and(|(_, process)| self.ledger.belongs(&process)) {
            links.spring_trap();
        }
    }

    /// A machine is refused while a retired one answers with its id. The runbook says to stop that one, and to restart the new one.
    fn stop_namesakes(&self, machine: &Machine) {
        let faults = machine.process().map(|it| it.core.consensus.status().health.faults);
        if faults.iter().flatten().any(|fault| fault.cause() == "duplicate") {
            let retired = self.fleet.retired().into_iter();
            retired.filter(|it| it.id == machine.id).for_each(|it| it.switch_off());
            machine.switch_off();
            machine.switch_on();
        }
    }

    async fn carry_out(&self, command: Command) -> Option<()> {
        let asked = self.pick(&self.fleet.current())?.process();
        let consensus = asked.map(|process| process.core.consensus.clone());
        let deadline = self.fleet.clock.now() + COMMAND_WITHIN;
        match command {
            Command::Start(new) | Command::Add(new) if new.is_retired.get() => {}
            Command::Start(new) => {
                // As the manual says. The others read it at their next start.
                let installed = self.fleet.current().into_iter().filter(|it| it.is_installed());
                installed.for_each(|it| self.fleet.update_settings(&it));
                self.fleet.update_settings(&new);
                new.switch_on();
            }
            Command::Remove(id) => consensus?.remove_member(MemberId(id), deadline).await.ok()?,
            Command::Add(new) => consensus?.add_member(member(new.id, new.host), deadline).await.ok()?,
        }
        Some(())
    }

    /// Returns a leader that a majority confirms.
    async fn leader(&self) -> Result<Rc<Server>> {
        for (_, process) in self.fleet.running() {
            let consensus = &process.core.consensus;
            let deadline = self.fleet.clock.now() + Duration::from_millis(500);
            let leads = self.ledger.belongs(&process) && consensus.status().role == Role::Leader;
            if leads && consensus.read_barrier(deadline).await.is_ok() {
                return Ok(process);
            }
        }
        bail!("there is no leader")
    }

    /// Returns the leader, if exactly the current machines are its voters, and all of them serve.
    async fn whole_cluster(&self) -> Result<Rc<Server>> {
        let leader = self.leader().await?;
        let current = self.fleet.current();
        let wanted: BTreeSet<_> = current.iter().map(|it| member(it.id, it.host)).collect();
        check_voters(&leader, &wanted)?;
        ensure!(self.commands.borrow().is_empty(), "a command has not succeeded");
        for machine in current {
            let host = machine.host;
            let process = machine.process().with_context(|| format!("host {host} does not run"))?;
            let reasons = process.core.naming.readiness().reasons;
            ensure!(process.serves(), "host {host} does not serve: {reasons:?}");
            let deadline = self.fleet.clock.now() + Duration::from_millis(500);
            let caught_up = process.core.consensus.read_barrier(deadline).await;
            caught_up.with_context(|| format!("host {host} lags"))?;
            // The leader lists a new voter before any other disk has that entry.
            check_voters(&process, &wanted).with_context(|| format!("at host {host}"))?;
        }
        Ok(leader)
    }

    /// Checks that a cluster without a leader shows why: a machine has no data, or a member is a machine that is gone.
    fn check_lack_of_leader(&self) -> Result<()> {
        let current = self.fleet.current();
        let is_current = |known: &RaftMember| current.iter().any(|it| member(it.id, it.host) == known.member);
        let shows_why = |machine: &Rc<Machine>| {
            let Some(process) = machine.process() else { return true };
            let status = process.core.consensus.status();
            !status.initialized || !self.ledger.belongs(&process) || !status.members.iter().all(is_current)
        };
        ensure!(
            self.ledger.has_restored.get() || current.iter().any(shows_why),
            "there is no leader, although all members run with their data"
        );
        Ok(())
    }

    async fn finish(&self) -> Result<()> {
        // A trap or a command may still be under way.
        sleep(Duration::from_secs(5)).await;
        // Then a member with the lost writes gets a snapshot in place of entries.
        if self.ledger.has_forked.get() && self.one_in(2) {
            sleep(Duration::from_secs(30)).await;
        }
        let acknowledged = self.ledger.acknowledged();
        let mut held: Vec<_> = (self.fleet.running().into_iter())
            .map(|(machine, process)| {
                let keys = acknowledged.iter();
                let keys = keys.filter(|key| process.core.persistent.value(key).is_some());
                (
                    machine,
                    process.core.consensus.status(),
                    keys.cloned().collect::<Vec<_>>(),
                )
            })
            .collect();
        tracing::info!("the faults end");
        self.heal();
        let repaired = within(RECOVERY_SECONDS, async || self.whole_cluster().await.map(drop)).await;
        if !self.has_risked_majority.get() && !self.ledger.has_restored.get() {
            repaired.context("the cluster has not repaired itself")?;
        }
        if let Ok(leader) = self.leader().await {
            held.retain(|(holder, status, _)| {
                self.fleet.links().zone(holder.host) == 0 && can_compare(status, &leader)
            });
        }
        // After a power failure, a log shows what a sync has really written.
        self.fleet.all().iter().for_each(|machine| machine.lose_power());
        self.heal();
        let last = within(RECOVERY_SECONDS, async || self.whole_cluster().await.map(drop)).await;
        if !self.has_risked_majority.get() && !self.ledger.has_restored.get() {
            last.context("the cluster has not survived a power failure")?;
        }
        let Ok(leader) = self.leader().await else {
            return self.check_lack_of_leader();
        };
        let members = leader.core.consensus.status().members;
        // A node on a replaced folder keeps its data, and says that it is no member.
        let is_member = |machine: &Machine| {
            let is_listed =
                |members: &[RaftMember]| members.iter().any(|it| it.member == member(machine.id, machine.host));
            let own = machine.process().map(|it| it.core.consensus.status().members);
            is_listed(&members) && own.is_none_or(|own| own.is_empty() || is_listed(&own))
        };
        let of_members = held.into_iter().filter(|(holder, ..)| is_member(holder));
        let held = of_members.flat_map(|(.., keys)| keys).collect();
        self.ledger.check_writes(&leader, &acknowledged, &held)
    }
}

fn check_voters(process: &Server, wanted: &BTreeSet<Member>) -> Result<()> {
    let members = process.core.consensus.status().members.into_iter();
    let voters: BTreeSet<_> = members.filter(|known| known.voter).map(|known| known.member).collect();
    ensure!(voters == *wanted, "the voters are {voters:?}, and not {wanted:?}");
    Ok(())
}

/// The limit of G14: a snapshot replaces the writes of `holder` in silence, unless its sender answers with a hash for their time.
fn can_compare(holder: &Status, leader: &Server) -> bool {
    let (own, index) = (leader.core.consensus.status(), holder.applied_index);
    let address = |status: &Status| {
        let listed = status.members.iter().find(|it| Some(it.member.id) == own.leader);
        listed.map(|it| it.member.peer_address.clone())
    };
    own.applied_index < index || leader.core.machine.hash_at(index).is_some() && address(holder) == address(&own)
}

fn copy_disk(machine: &Machine) {
    machine.old_copy.replace(Some(machine.disk.borrow().copy()));
}
