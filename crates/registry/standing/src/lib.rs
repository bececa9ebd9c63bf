//! Whether a node serves, and whether its clients should leave.
//!
//! ```text
//! Facts ──Standing::of──► Standing ──Standing::conduct──► Conduct ──► each API, in its protocol
//! ```
//!
//! `standing.rs` has both steps, which are pure. `muster_naming` gathers the [`Facts`], because it holds both stores. Other code reads a
//! field of [`Conduct`], and never asks for a standing by name. So a change of behaviour is a change of the table.

mod cache;
mod facts;
pub mod metrics;
mod standing;

pub use cache::Cache;
pub use facts::{Defect, Facts, Progress, Warning};
pub use standing::{Clients, Conduct, Probes, Requests, Standing};
