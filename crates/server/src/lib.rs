//! The server: it loads the settings, starts the parts of a node, connects them and stops them in order.
//!
//! - [`settings`] reads the settings from defaults, a file, the environment and flags.
//! - [`node`] runs one node: the listeners for clients, and the [`core`] behind them.
//! - [`shutdown`] has the steps of a graceful stop.
//! - [`snapshot_command`] saves the data of a cluster and restores it. `backup` saves it at an interval.
//! - [`doctor`] examines a data folder, and collects the facts of `muster_doctor` for the console.
//! - [`dev`] runs a cluster of three nodes on this machine.
//!
//! This crate only connects the parts. The rules of the registry are in `naming` and the crates below it.

mod access;
mod addresses;
pub mod apis;
mod backup;
mod backup_file;
mod cgroup;
pub mod commands_page;
pub mod core;
pub mod dev;
pub mod doctor;
mod encryption;
mod first_admin;
pub mod help;
mod key_file;
mod last_stop;
mod limits;
mod listeners;
mod log_queue;
mod logging;
mod memory_limit;
mod metrics;
mod names;
mod next_start;
mod node;
mod relay;
mod reload;
pub mod saved_configs;
mod sealed;
pub mod secret_paths;
pub mod server_command;
pub mod settings;
mod shutdown;
mod signals;
mod sink_router;
pub mod snapshot_command;
mod stuck_threads;
mod systemd;
mod utilization;
