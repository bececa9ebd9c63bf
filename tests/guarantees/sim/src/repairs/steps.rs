//! The steps that an operator can take, and which of them a seed gets.

use crate::random::Random;
use anyhow::{Context, Result};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Habit {
    /// Takes a disk only while all other members have their data.
    Careful,
    /// Takes disks at any time, so that a majority can be lost.
    Hasty,
    /// As `Careful`, but also restores old copies of disks.
    Restores,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step {
    /// A machine gets an empty disk, and keeps its id.
    Wipe,
    /// A machine dies or is cut off for good, and another one takes its place.
    Replace,
    Remove,
    Add,
    BootRetired,
    Copy,
    Restore,
    Crash,
    Restart,
    FailSync,
    Partition,
    Lag,
    Heal,
    /// A wiped machine is stopped and removed before it has rejoined, and boots later.
    Abandon,
    /// Most disks are almost full, and all machines restart.
    FillDisks,
}

impl Step {
    /// The common ones stand several times.
    const DRAWN: [Self; 22] = [
        Self::Wipe,
        Self::Wipe,
        Self::Wipe,
        Self::Replace,
        Self::Replace,
        Self::Replace,
        Self::Remove,
        Self::Add,
        Self::BootRetired,
        Self::BootRetired,
        Self::Copy,
        Self::Restore,
        Self::Restore,
        Self::Crash,
        Self::Restart,
        Self::Restart,
        Self::FailSync,
        Self::Partition,
        Self::Lag,
        Self::Heal,
        Self::Abandon,
        Self::FillDisks,
    ];

    /// Returns the steps with these names.
    pub(super) fn named(names: &[String]) -> Result<Vec<Self>> {
        let find = |name: &String| {
            let found = Self::DRAWN.into_iter().find(|step| format!("{step:?}") == *name);
            found.with_context(|| format!("no step {name}"))
        };
        names.iter().map(find).collect()
    }
}

/// Draws an operator. A long chain of one kind of repairs is rare among all steps, so half of the operators know only a few.
pub(super) fn draw(random: &mut Random) -> (Habit, &'static [Step]) {
    let habit = *random.pick(&[Habit::Careful, Habit::Careful, Habit::Hasty, Habit::Restores]);
    match (habit, random.below(2)) {
        (_, 0) => (habit, &Step::DRAWN),
        (Habit::Careful | Habit::Hasty, _) => (habit, &[Step::Wipe, Step::Replace]),
        (Habit::Restores, _) => (
            habit,
            &[Step::Copy, Step::Restore, Step::Restore, Step::Remove, Step::Heal],
        ),
    }
}
