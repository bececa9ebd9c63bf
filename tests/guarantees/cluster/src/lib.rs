//! Tests of clusters of real processes: they kill nodes, cut links, restart, add and remove members, and send bad input.
//!
//! `cargo xtask cluster` runs them. Each module in `tests` is a suite. `muster_testkit` starts the clusters and clients. This
//! library observes them all the time: [`Watch`] checks that lists are never too short, [`Clients`] that writes succeed.
//!
//! The tests print figures such as the time without a leader, and do not assert them: they depend on the machine. They assert
//! that nothing is lost.
//!
//! Tests that take minutes are ignored and have a shorter version that is not. `cargo xtask cluster --ignored` runs them.
//!
//! With `TEST_ACCESS_MODE=enforced` in the environment, all nodes enforce access control, and the clients log in.

mod beating;
mod clients;
mod damage;
mod holders;
mod hosts;
mod load;
mod metric;
mod waits;
mod watch;

pub use beating::Beating;
pub use clients::{Clients, Written};
pub use damage::{damage_something, paths_below};
pub use holders::Holders;
pub use hosts::cluster_on_hosts;
pub use load::{Load, was_busy};
pub use metric::metric;
pub use waits::{nothing_lost, written};
pub use watch::Watch;
