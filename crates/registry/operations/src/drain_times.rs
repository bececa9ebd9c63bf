//! What drains assume about the timing of clients. G13 states these limits.

use std::time::Duration;

/// A client has applied the answer to its poll after this time. `muster_push` assumes the same.
pub const ANSWER: Duration = Duration::from_millis(500);
/// Who has lost its connection is back after this time: a subscriber, a site, or the caller of a drain.
pub const RECONNECT: Duration = Duration::from_secs(10);
/// Every client that polls has asked after this time. Eureka's clients and APISIX ask every 30 s, and an answer takes a moment.
pub const POLL: Duration = Duration::from_secs(32);
