//! Clusters of real processes, clients that behave like real ones, and waiting for conditions.
//!
//! - [`cluster`] starts `muster server` processes on free ports with their own folders. [`Cluster`] kills, pauses, stops and
//!   restarts them, and prints their logs when a test fails.
//! - [`Http`] sends requests, [`V1`] makes the calls of 1.x clients, [`Subscriber`] receives and acknowledges pushes over UDP.
//! - [`GrpcClient`] is the connection of a 2.x or 3.x client. Tests control every frame, so that it can also misbehave.
//! - [`Publisher`] keeps instances alive and moves to another node when its own fails. [`Writer`] registers persistent
//!   instances and remembers which were acknowledged.
//! - [`Hosts`] puts nodes into their own network namespaces and cuts the links between them. It needs root.
//!   [`BadLink`] delays or loses the packets between two of them, and [`ClosedPort`] closes a port in one direction.
//! - [`SmallDisk`] gives a node a disk that a test can fill. It needs root. A disk with slow syncs is in `muster_power`.
//! - [`Starved`] gives a node only a small share of the time.
//! - [`nacos`] is a fake Nacos server in memory, in the form of each version that was recorded.
//! - [`login`] switches access control on, and says which user the clients act as.
//! - [`log_lines`] are the texts that tests look for in the log of a node.
//! - [`exit_code`] is that of a command, but does not count it as a failure if `doctor` finds the machine busy.
//! - [`Random`] makes a test repeatable that chooses at random.
//! - [`eventually`] waits until a condition holds. The deadline of a wait is [`PATIENCE`].
//!
//! A node reaches only loopback ([`confine`]), or else runs in a network namespace of the test. So a test may register any address.
//!
//! Two clusters run at a time in a process. Further tests wait, because the machine may be small. So a test drops its cluster
//! before it starts another one: two tests that hold one each would wait for each other.

mod bad_link;
mod binary;
mod closed_port;
mod cluster;
mod exit_code;
mod grpc;
mod http;
pub mod log_lines;
pub mod login;
pub mod nacos;
mod netns;
mod node;
mod ports;
mod publisher;
mod random;
mod small_disk;
mod starved;
mod subscriber;
mod v1;
mod wait;
mod writer;

pub use bad_link::{BadLink, LinkFault};
pub use binary::{build, is_debug_server, muster};
pub use closed_port::{Closed, ClosedPort};
pub use cluster::{Cluster, cluster, cluster_at, cluster_prepared, cluster_prepared_at, cluster_staggered};
pub use exit_code::exit_code;
pub use grpc::{Frames, GrpcClient, Heard, encode, encode_as, list_of, naming_setup};
pub use http::{Answer, Http};
pub use netns::Hosts;
pub use node::{Node, Place, Signal, confine};
pub use ports::{PEER_OFFSET, SDK_OFFSET, free_port};
pub use publisher::Publisher;
pub use random::Random;
pub use small_disk::SmallDisk;
pub use starved::Starved;
pub use subscriber::{Push, Subscriber};
pub use v1::{Listed, Spec, V1};
pub use wait::{PATIENCE, always, eventually};
pub use writer::Writer;
