//! Tests of clusters of real processes. Each module is a suite.

mod access;
mod bootstrap;
mod calls;
mod configurations;
mod connections;
mod convergence;
mod crowds;
mod cuts;
mod disks;
mod divergence;
mod file_faults;
mod hostile;
mod kills;
mod late;
mod links;
mod nacos;
mod operators;
mod partial_failures;
mod pushes;
mod restarts;
mod sdk;
mod silence;
mod strangers;
mod takeovers;
mod traces;
mod whole;
