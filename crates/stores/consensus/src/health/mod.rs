//! Finds partial failures: a member that runs, but is slow, far away or half cut off (docs/adr/027-partial-failures.md).
//!
//! Raft notices only a leader that is silent. So each follower also probes the leader twice a second, and tries what a write
//! needs: it calls the leader with a message of several packets, the leader must be committing, and the follower must apply what
//! the leader has committed. A member that succeeds is *in step*. The other links are probed less often.
//!
//! - A member that is out of step while others are in step is behind, and does not serve (`lag.rs`).
//! - A leader that does not talk with a majority, or does not serve it, hands over the leadership (`hand_over.rs`).
//! - After a late probe to the leader, the followers *examine* their links with many probes, to find packet loss within seconds.
//! - Each member names the faults of its links (`link.rs`) and of its machine (`machine.rs`).
//!
//! The rules are pure. `health_task.rs` sends the probes.

mod hand_over;
mod lag;
mod link;
mod machine;
mod monitor;
mod stray;
mod tally;

pub(crate) use machine::SyncTimer;
pub(crate) use monitor::{Group, Monitor, Size};
