//! Whether a node serves, and whether its clients should leave.
//!
//! ```text
//! Facts ──Standing::of──► Standing ──Standing::conduct──► Conduct ──► each API, in its protocol
//! ```
//!
//! `standing.rs` has both steps, which are pure. `muster_naming` gathers the [`Facts`], because it holds both stores. Other code reads a
//! field of [`Conduct`], and never asks for a standing by name. So a change of behaviour is a change of the table.
//!
//! `lone_start.rs` decides what a node may do that has found no majority since its start.

mod cache;
mod facts;
mod lone_start;
pub mod metrics;
mod mistake;
mod standing;

pub use cache::Cache;
pub use facts::{Defect, Facts, Progress, Warning};
pub use lone_start::{Exclusion, LoneStart, Verdict};
pub use mistake::Mistake;
pub use standing::{Clients, Conduct, Probes, Requests, Standing};
