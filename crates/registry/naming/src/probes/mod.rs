//! Health probes of persistent instances.
//!
//! Each member probes the instances that it is responsible for. One task (`prober`) keeps the schedule and starts a short task
//! for each probe, at most [`Config::probes_max`](crate::Config) at once. When the results change the health of an instance,
//! the prober writes this through Raft, so that all members agree and a restart changes nothing. If the write fails, the next
//! probe tries again. Probes never remove an instance.
//!
//! Intervals and thresholds are Nacos's. Only during a mass import the first probes of new instances are spread further. The timeout is
//! longer than Nacos's, so it counts as part of the interval. Otherwise a dead machine would be noticed much later.

mod hosts;
mod pace;
mod probe;
mod prober;
mod report;
mod schedule;

pub(crate) use pace::Limits;
pub use pace::{FailedProbe, ProbeError};
pub(crate) use prober::{Prober, ProberHandle};

#[cfg(test)]
mod black_holes;
