//! Timeouts and limits that both ends of a connection use.

use std::time::Duration;

/// How often an idle connection sends an HTTP/2 ping.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(1_000);
/// How long a ping may take before the connection is closed.
pub const KEEPALIVE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long it may take to open a TCP connection, and then to make the handshake. Each is a round trip, and a second more if a packet is
/// lost. The lookup of the name does not count.
pub const CONNECT_TIMEOUT: Duration = Duration::from_millis(2_000);
/// The age at which a member replaces a connection by a new one. So both ends prove again that they are members, with
/// their current keys.
pub(super) const RENEW_AFTER: Duration = Duration::from_secs(10 * 60);
/// The time for one attempt to replace a connection, and so the pause between two attempts.
pub(super) const RENEW_EVERY: Duration = Duration::from_secs(15);
/// The age at which a member gives up a connection that it could not replace.
pub(super) const RENEW_LATEST: Duration = CONNECTION_AGE_MAX.saturating_sub(Duration::from_secs(60));
/// After a connection has reached the wrong node, calls fail for this time without a new connection. Otherwise each call would
/// ask the name server and make a handshake.
pub(super) const WRONG_PEER_PAUSE: Duration = Duration::from_millis(250);
/// How often a node warns that the address of a member leads to another node.
pub(super) const WRONG_PEER_WARN_EVERY: Duration = Duration::from_secs(30);
/// The age at which the called node closes a connection. No member gets there, because it replaces its connections
/// earlier. So nobody can keep using a key that was removed.
pub(super) const CONNECTION_AGE_MAX: Duration = Duration::from_secs(15 * 60);
/// Largest message in either direction. A larger one is refused by its length, before it is read. Most of our own
/// messages have at most 1 MiB; the largest is a Raft entry with one command of 15 MiB.
pub const BODY_BYTES_MAX: usize = 16 << 20;
/// Open calls on one connection; further calls wait at the caller. A call whose answer nobody reads uses about 1,300
/// bytes until its connection ends, so all unidentified connections together use at most 42 MiB. A member opens six
/// connections.
pub(super) const CALLS_PER_CONNECTION_MAX: u32 = 256;
