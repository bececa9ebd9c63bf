//! Tests of clusters of real processes. Each module is a suite.

mod access;
mod balance;
mod bootstrap;
mod calls;
mod configurations;
mod connections;
mod convergence;
mod crowds;
mod cuts;
mod disks;
mod divergence;
mod encryption;
mod file_faults;
mod hand_over;
mod hostile;
mod kills;
mod late;
mod links;
mod mistakes;
mod moves;
mod nacos;
mod operators;
mod partial_failures;
mod pushes;
mod repairs;
mod restarts;
mod sdk;
mod silence;
mod sites;
mod slow_disks;
#[cfg(feature = "strangers")]
mod strangers;
mod survivors;
mod takeovers;
mod traces;
mod whole;
