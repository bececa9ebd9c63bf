//! A disk with faults, for tests and simulations.
//!
//! [`FaultyDisk`] is a file system in memory. It loses what was not synced, writes only a part, runs full, fails to
//! sync, and loses power during any operation. It also stores the tables of checkpoints ([`Tables`](crate::Tables)).
//! After a power loss such a table can be at an earlier checkpoint or damaged, as with sled.
//!
//! The faults depend only on the seed and on the calls, so a run can be repeated.

mod disk;
mod kept_table;
mod keys;
mod random;
mod table;

pub use disk::FaultyDisk;
pub use keys::{KeyFile, key};
pub use random::Random;
