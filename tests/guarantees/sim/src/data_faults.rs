//! Faults that change the data of a member behind its back. They are for clusters of three.
//!
//! Each has two steps with writes between them, and one runs at a time. They begin only in a cluster that has healed, because no
//! system survives the loss of all copies of a write.

use crate::random::Random;
use crate::world::Field;
use muster_storage::Disk;
use muster_storage::testing::FaultyDisk;
use std::path::Path;

const LOG_FOLDER: &str = "/data/raft/log";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DataFault {
    /// A member is down. Then the two others stop, and one of them finds the end of its log cut off or damaged.
    DamageLog,
    /// The same, but the whole disk goes back in time, as after the restore of a virtual machine. Nothing shows the loss.
    RevertDisk,
    /// A running member forgets what it has applied lately, as a program with a defect might.
    ForgetEntries,
}

/// What the second step of a fault needs.
pub(crate) enum Pending {
    Stop {
        victim: usize,
        behind: usize,
        /// The disk that replaces that of the victim. Without one, its log is damaged.
        earlier_disk: Option<FaultyDisk>,
    },
    Forget {
        victim: usize,
        earlier_state: Vec<u8>,
    },
}

/// Carries out the first step. Returns `None` if the cluster has not healed yet.
pub(crate) fn begin(fault: DataFault, field: &mut Field, random: &mut Random) -> Option<Pending> {
    if !has_healed(field) {
        return None;
    }
    let victim = random.below(3) as usize;
    let behind = (victim + 1 + random.below(2) as usize) % 3;
    if fault == DataFault::ForgetEntries {
        let mut earlier_state = Vec::new();
        let frozen = field.nodes[victim].moves()?.parts()?.core.machine.freeze();
        frozen.write_to(&mut earlier_state).expect("memory can be written");
        return Some(Pending::Forget { victim, earlier_state });
    }
    field.kill(behind);
    Some(Pending::Stop {
        victim,
        behind,
        earlier_disk: (fault == DataFault::RevertDisk).then(|| field.nodes[victim].disk.copy()),
    })
}

/// Whether all members serve, vote, and have the same state at the same index.
fn has_healed(field: &Field) -> bool {
    let states = field.nodes.iter().map(|node| {
        let running = node.serves()?;
        let status = running.within(|parts| parts.core.consensus.status())?;
        let voters = status.members.iter().filter(|member| member.voter).count();
        running.state().filter(|_| voters == 3 && status.leader.is_some())
    });
    let states: Vec<_> = states.collect();
    states.iter().all(|state| state.is_some() && *state == states[0])
}

/// Carries out the second step. Returns the node that is still down: the only one that certainly has all writes.
pub(crate) fn finish(pending: Pending, field: &mut Field, random: &mut Random) -> Option<usize> {
    match pending {
        Pending::Forget { victim, earlier_state } => {
            let running = field.nodes[victim].moves()?;
            running.within(|parts| {
                let applied = parts
                    .core
                    .machine
                    .applied()
                    .expect("a member that has served has a state");
                let restored = parts.core.machine.restore(&mut earlier_state.as_slice(), applied);
                restored.expect("the member has written this state itself");
            });
            field.disturb(&format!("{} forgets entries", field.nodes[victim].id()));
            None
        }
        Pending::Stop {
            victim,
            behind,
            earlier_disk,
        } => {
            let holder = 3 - victim - behind;
            [holder, victim, behind].into_iter().for_each(|index| field.kill(index));
            let what = match earlier_disk {
                Some(disk) => {
                    field.nodes[victim].disk = disk;
                    "goes back in time".to_owned()
                }
                None => damage_log(&field.nodes[victim].disk.mount(), random),
            };
            field.disturb(&format!("disk of {} {what}", field.nodes[victim].id()));
            field.start(victim);
            field.start(behind);
            Some(holder)
        }
    }
}

/// Flips a bit in the last records of the log, or cuts some of them off.
fn damage_log(disk: &FaultyDisk, random: &mut Random) -> String {
    let folder = Path::new(LOG_FOLDER);
    let names = disk.list(folder).expect("the disk works");
    let last = names.iter().rfind(|name| name.ends_with(".log"));
    let path = folder.join(last.expect("a member that has served has a log"));
    let length = disk.read(&path).len();
    let reach = *random.pick(&[100, 2_000]);
    let at = length - 1 - random.below(reach.min(length as u64)) as usize;
    if random.one_in(2) {
        disk.flip(&path, at, 1 << random.below(8));
        return format!("has a flipped bit at byte {at} of {length}");
    }
    disk.edit(&path, |bytes| bytes.truncate(at));
    format!("has a log that is cut at byte {at} of {length}")
}
