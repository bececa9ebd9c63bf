//! Records what concurrent clients did and which answers they got, and checks it.
//!
//! A [`History`] is a list of [`Event`]s in a file of JSON lines. A test with real processes or a simulation writes it.
//! Times are microseconds since the start, from a clock that never goes back. This crate reads no clock.
//!
//! | question | checker |
//! | --- | --- |
//! | Does one order of all writes and strong reads explain every answer? | [`linearizable`] |
//! | Do the final lists contain everything acknowledged and nothing refused? | [`sets`] |
//! | Does no living instance leave a list, and no dead one stay? | [`lives`] |
//! | Does a node never show a client an older list after a newer one? | [`forward`] |
//! | Do all nodes agree in the end? | [`agreement`] |
//!
//! The outcome of a call is *done*, *refused* or [`Outcome::Unknown`]. An unknown one may take effect at any later time
//! or never. A checker returns a [`Verdict`]: the history is correct, or it is broken and why, or this could not be
//! decided within the limits.

pub mod agreement;
mod event;
pub mod forward;
mod journal;
pub mod linearizable;
pub mod lives;
pub mod sets;
mod verdict;

pub use event::{Call, Edit, Event, Heard, List, Operation, Outcome, Time, Value};
pub use journal::History;
pub use verdict::{Checked, Report, Verdict};
