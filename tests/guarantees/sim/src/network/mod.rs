//! The simulated network: a [`Transport`](muster_transport::Transport) for each node, the state of every link, and the
//! messages on their way.
//!
//! The code of a node runs in its own runtime and can only add messages to the shared [`Wire`]. After each step the
//! world takes them, asks the [`Links`] what happens to them, and adds them to [`Travelling`]. So the world alone
//! decides the order of deliveries.

mod end;
mod links;
mod travelling;
mod wire;

pub use end::End;
pub use links::{Defect, Fate, Link, Links, Place};
pub use travelling::Travelling;
pub use wire::{Answer, Posted, Wire};
