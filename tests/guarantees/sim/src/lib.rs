//! Simulates a whole cluster in one thread, from one seed.
//!
//! The consensus, replicated state, ephemeral store, membership, naming and push of the product run here as several
//! nodes. Each node has its own runtime, whose time only the world advances. Disks, network, clients and clocks are
//! simulated, and all randomness comes from the seed. So a seed that finds a bug finds it again.
//!
//! - [`world`]: time, the order of events, the nodes, and the kind of world that a seed draws
//! - [`network`]: links and messages on their way
//! - [`listeners`]: replaces the HTTP, gRPC and UDP servers
//! - [`clients`]: publishers, connections, subscribers, writers, listeners, an operator
//! - [`nemesis`]: causes faults
//! - [`partial`]: faults that leave a node or a link half working
//! - [`facts`] and [`invariants`]: what happened, and what must hold
//! - [`link`]: a world of its own, with a fake Nacos
//! - [`sites`]: another one, with three clusters
//! - [`twins`]: another one, with two clusters that must stay apart
//! - [`repairs`]: another one, with an operator who replaces machines and disks
//!
//! `README.md` describes the commands and the limits of the simulation.

pub mod clients;
mod data_faults;
pub mod facts;
mod hosts;
pub mod invariants;
pub mod link;
pub mod listeners;
pub mod names;
pub mod nemesis;
pub mod network;
pub mod partial;
pub mod random;
pub mod repairs;
pub mod requests;
pub mod sites;
pub mod trace;
pub mod twins;
pub mod world;
