//! Tasks, threads, shutdown, clocks and quotas. All other crates use these instead of tokio's and the standard library's.
//!
//! - [`Clock`] reads the time. Tests can advance it and give nodes different times.
//! - [`HybridClock`] issues [`Stamp`](muster_model::Stamp)s: wall time that never goes back and never falls behind a peer.
//! - [`Tasks`] spawns tasks, decides what a panic means, and lets the shutdown wait for them.
//! - [`Threads`] is a separate tokio runtime, for tasks that must not wait behind others.
//! - [`Pauses`] tells for how long the tasks of a runtime did not run. Each user has its own threshold.
//! - [`Quota`] limits the concurrent use of a resource, in total and for each source address.
//! - [`Locality`] says whether a connection comes from a program of this machine.
//! - [`Backoff`] gives the growing pauses between attempts.
//! - [`files`] writes the files that users name in commands.
//! - [`system`] has everything that differs between Linux, macOS and Windows.
//! - [`metric!`] defines a static metric.
//! - [`blocking`] and [`background`] run blocking work on other threads. [`long_work`] runs long work on the calling thread,
//!   while other threads take over its tasks. In a simulation, all three run the work in place.

mod backoff;
mod blocking;
mod clock;
pub mod files;
mod hybrid;
mod locality;
mod metric;
mod pauses;
mod quota;
pub mod system;
mod tasks;
mod threads;
mod trusted_time;

pub use backoff::Backoff;
pub use blocking::{
    WorkPanicked, background, blocking, catch_panic, keep_to_one_thread, keeps_to_one_thread, long_work,
    lower_priority, panic_text,
};
pub use clock::Clock;
pub use hybrid::HybridClock;
pub use locality::Locality;
pub use pauses::Pauses;
pub use quota::{Full, Permit, Quota, Source, SourceShare, Utilization};
pub use tasks::{Shutdown, TaskKind, Tasks};
pub use threads::Threads;
pub use trusted_time::CLOCK_ERROR_MS_MAX;
