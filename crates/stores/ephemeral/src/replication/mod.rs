//! Keeps the stores of all members equal.
//!
//! - [`sender`] sends every change to every member within milliseconds.
//! - [`anti_entropy`] compares the stores every two seconds and repairs what differs: a batch was lost, or a member was
//!   away.
//! - [`differences`] shows operators what differs.
//! - [`beats`] reports every second which instances have sent a beat. Beats change no state, so they do not go through
//!   `sender`.
//! - [`renewals`] renews the leases of open connections, with one digest for many instances.
//! - [`initial_sync`] loads the state of the other members when this node starts. Until then it serves no clients.
//! - [`snapshot_file`] writes the store to a file, mainly for the case that all members start at the same time.
//! - [`wrong_versions`] corrects writes that were made while the clock of this node was wrong.
//!
//! [`node`] is the state that all of them share, [`peers`] what they know about each other member, and [`messages`]
//! and [`batch`] what they send.

pub(crate) mod anti_entropy;
pub(crate) mod batch;
pub(crate) mod batch_file;
pub(crate) mod beats;
pub(crate) mod differences;
pub(crate) mod initial_sync;
pub(crate) mod messages;
pub(crate) mod node;
pub(crate) mod peers;
pub(crate) mod renewals;
pub(crate) mod sender;
pub(crate) mod snapshot_file;
pub(crate) mod wrong_versions;
