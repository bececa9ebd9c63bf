//! Settings of pushes.

use muster_runtime::SourceShare;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct Config {
    /// Shortest time between two pushes of a service. The first change after a quiet period is pushed at once.
    pub merge_min: Duration,
    /// Longest time between two pushes of a service that changes all the time. At most 1000 ms.
    pub merge_max: Duration,
    /// Bytes per second for all subscriptions of one client, before compression. Small lists have this budget a second time.
    pub client_bytes_per_second: u64,
    /// The same for all clients together, after compression.
    pub node_bytes_per_second: u64,
    /// Pauses before each repetition of an unacknowledged datagram.
    pub retries: Vec<Duration>,
    /// Pauses before each repetition of an unacknowledged message on a connection. The stream loses nothing, so they help
    /// a client that was busy or failed to handle the message. Further attempts follow with growing pauses.
    pub stream_retries: Vec<Duration>,
    /// Time in which a client is expected to receive and apply the answer to its poll. A push in this time is repeated at its end.
    pub answer_wait: Duration,
    /// Time that the subscription of an address is kept after its last poll or ack. At least 90 s. The subscription of a
    /// connection lives as long as the connection.
    pub subscription_kept: Duration,
    /// Subscriptions on connections. Further ones are refused.
    pub subscriptions_max: usize,
    /// Subscriptions of addresses. Anyone can create them with a poll, so they have a limit of their own. Further clients are
    /// told to poll more often.
    pub address_subscriptions_max: usize,
    /// The part of both limits that the requests from one address may use.
    pub source_share: SourceShare,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            merge_min: Duration::from_millis(10),
            merge_max: Duration::from_millis(500),
            // A list of 2,000 instances every 540 ms. Nacos 3.1 sends 1.6 MB/s then, a list every 600 ms.
            client_bytes_per_second: 1_250_000,
            // 4 Gbit/s.
            node_bytes_per_second: 500_000_000,
            retries: vec![Duration::from_secs(1), Duration::from_secs(3), Duration::from_secs(10)],
            // 5 s, Nacos's timeout for the ack of a push (`PushConstants`).
            stream_retries: vec![Duration::from_secs(5); 2],
            // Enough for one TCP retransmission. With a poll every 10 s, one push in 20 is repeated.
            answer_wait: Duration::from_millis(500),
            subscription_kept: Duration::from_secs(90),
            // The share of one proxy has room for 5,000 pods with 100 subscriptions each, also if one node gets them all.
            subscriptions_max: 1_500_000,
            address_subscriptions_max: 1_500_000,
            source_share: SourceShare::default(),
        }
    }
}

/// Nacos 1.4 merges changes for at most 1000 ms.
const MERGE_MAX: Duration = Duration::from_millis(1_000);

/// Time from a subscription on a connection to its first push, so that the answer to the request is written first. Much longer
/// than an answer takes from the handler to the socket.
pub(crate) const FIRST_PUSH_DELAY: Duration = Duration::from_millis(10);

/// Pauses between attempts on a connection whose client never acknowledges.
const UNRESPONSIVE_WAIT_MIN: Duration = Duration::from_secs(1);
const UNRESPONSIVE_WAIT_MAX: Duration = Duration::from_secs(30);

/// A Java 1.4 client whose list is empty polls every 60 s. Its subscription must not end before the next poll.
const KEPT_MIN: Duration = Duration::from_secs(90);

impl Config {
    /// The lowest budget. With it, a list of a megabyte is followed by a pause of 100 s.
    pub const BYTES_PER_SECOND_MIN: u64 = 10_000;

    /// Returns the configuration with every value inside its limits.
    pub(crate) fn bounded(mut self) -> Self {
        self.merge_max = self.merge_max.min(MERGE_MAX);
        self.merge_min = self.merge_min.min(self.merge_max);
        self.client_bytes_per_second = self.client_bytes_per_second.max(Self::BYTES_PER_SECOND_MIN);
        self.node_bytes_per_second = self.node_bytes_per_second.max(Self::BYTES_PER_SECOND_MIN);
        self.subscription_kept = self.subscription_kept.max(KEPT_MIN);
        self
    }
}

/// Time to wait for the ack of attempt number `attempts` (from 1) of a delivery.
pub(crate) fn ack_wait(waits: &[Duration], attempts: usize) -> Duration {
    let wait = waits.get(attempts.saturating_sub(1)).or(waits.last());
    wait.copied().unwrap_or(Duration::from_secs(1))
}

/// Pause after an attempt on a connection whose client has stopped acknowledging; `unanswered` counts the attempts since
/// then.
pub(crate) fn unresponsive_wait(unanswered: u32) -> Duration {
    UNRESPONSIVE_WAIT_MIN
        .saturating_mul(1 << unanswered.min(10))
        .min(UNRESPONSIVE_WAIT_MAX)
}
