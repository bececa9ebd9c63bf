//! Simulates power failures of real, unmodified processes.
//!
//! [`Disk::environment`] loads a library into a process (`tests/guarantees/power/shim`) that records which data has been synced. After the
//! process was killed, [`Disk::lose_power`] replaces its files with the synced data, and adds a part of the other data, chosen
//! by a seed.
//!
//! ```no_run
//! # fn main() -> anyhow::Result<()> {
//! let disk = muster_power::Disk::new("node-1.root".into())?;
//! let mut node = std::process::Command::new("muster").envs(disk.environment()?).spawn()?;
//! disk.tell(&muster_power::Faults { syncs_to_fail: 1, ..Default::default() })?;
//! node.kill()?;
//! node.wait()?;
//! let loss = disk.lose_power(&mut muster_power::Random::new(7))?;
//! # Ok(()) }
//! ```
//!
//! A kill without `lose_power` loses nothing, because the kernel keeps running. A later power failure can still lose that data.

mod disk;
mod layout;
mod loss;
mod shim;

pub use disk::{Disk, Faults, Seen};
pub use loss::Loss;
pub use muster_testkit::Random;
pub use shim::built;
