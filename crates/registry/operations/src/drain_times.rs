//! What drains assume about the timing of clients. G13 states these limits.

pub use muster_naming::POLL;
use std::time::Duration;

/// A client has applied the answer to its poll after this time. `muster_push` assumes the same.
pub const ANSWER: Duration = Duration::from_millis(500);
/// Who has lost its connection is back after this time: a subscriber, a site, or the caller of a drain.
pub const RECONNECT: Duration = Duration::from_secs(10);
/// A caller that has lost its connection this long before a drain may still come back, as after an outage of a proxy.
pub(crate) const OUTAGE: Duration = Duration::from_secs(120);
/// A cache is filled a moment after its list was read, and a call starts a moment after its instance was chosen.
pub(crate) const CACHE_MARGIN: Duration = Duration::from_secs(1);
/// The longest cache of callers that a setting or a request can name.
pub const CALLER_CACHE_MAX: Duration = Duration::from_secs(600);
