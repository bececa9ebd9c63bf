//! Spreads the gRPC connections evenly over the members (`docs/adr/029-balancing-connections.md`).
//!
//! Members learn each other's counts from their pings. Each one asks only its own clients to move, and closes no connection.

mod balancer;
mod drain_guard;
mod rules;

pub use balancer::Balancer;
pub(crate) use rules::Order;
