//! The times that follow from the settings of this store and of the failure detector.

use crate::config::Config;
use crate::time::ms;
use muster_membership::Contact;
use muster_model::BeatTimings;
use std::time::Duration;

/// The time between two checks for ended leases and for pauses. A lease of 15 s is found ended after 15.5 s at the latest.
pub(crate) const CHECK_EVERY: Duration = Duration::from_millis(500);

/// The time that a member has to acknowledge a report of beats.
pub(crate) const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// The longest time from the death of a client to the end of its connection. `muster-sessions` compiles only if its rules agree.
pub const SILENT_CONNECTION_ENDS_WITHIN: Duration = Duration::from_secs(27);

/// How long an instance that a connection published stays listed when nobody renews its lease. It is Nacos's delete timeout, and the
/// metadata cannot change it. The lease has no unhealthy phase: see `silent_clients` for connections whose clients do not answer.
pub(crate) const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// Clients wait this long for a response, and then try another node.
pub(crate) const CLIENT_TIMEOUT: Duration = Duration::from_secs(3);

/// The time from a node's decision to send its gRPC clients on until they have registered at the next one: it asks them within 3 s, and
/// Java registers again within 3 s.
const CLIENTS_ARRIVE_WITHIN: Duration = Duration::from_secs(6);

/// The usual time for one comparison of two stores, with the exchange of what differs.
const COMPARISON: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Timing {
    /// How long a lease outlives its end while a living member does not answer. This is longer than a dead member counts as living.
    /// With the defaults, an instance is still removed within 35 s: 30 s, this time and the interval of the checks.
    pub(crate) unanswered_ms: u64,
    /// If a member dies together with its clients, this node notices its death at most this long after their next beat was due.
    pub(crate) death_noticed_ms: u64,
    /// If a member dies together with clients of this node, their connections end at most this long after its death was noticed.
    pub(crate) connection_silent_ms: u64,
    /// A member counts as dead if calls work in one direction only, but its clients still send beats to it. So beats are also exchanged
    /// with a member that has called or answered within this time.
    pub(crate) heard_within: Duration,
    /// Reports of beats fail if no member has acknowledged one for this time.
    pub(crate) reports_fail_after_ms: u64,
    /// How long the report of a standby counts.
    pub(crate) standby_counts_ms: u64,
    /// After a node has found a majority again, it lacks instances for this time.
    pub(crate) caught_up_after: Duration,
    /// Within this time after a pause, the other members have sent their changes, and the stores were compared more than once.
    pub(crate) caught_up_after_pause_ms: u64,
    /// At a start, a member that does not answer may be the one that is ready. After this time it counts as dead.
    pub(crate) unreachable_wait_ms: u64,
    /// How long a starting node waits for a majority: until it counts as cut off, unless the failure detector needs longer.
    pub(crate) majority_wait_ms: u64,
    /// How long a loading member ignores renewals. It must not be longer, because other members ask this one before they end a lease.
    pub(crate) renewals_ignored_ms: u64,
}

/// The longest values of settings with which this store keeps its guarantees, given the other settings.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimingLimits {
    /// The beats that a member has not reported die with it. Its clients must reach the next member before their beat timeout.
    pub seen_every: Duration,
    /// A member that has missed a removal must catch up while the tombstone is kept.
    pub digest_every: Duration,
    /// The gRPC clients of a node that is cut off must reach the majority before it removes their instances.
    pub dead_after: Duration,
}

impl TimingLimits {
    pub fn new(config: &Config) -> Self {
        let beats = BeatTimings::default();
        let lease_left = CONNECTION_TIMEOUT.saturating_sub(renewal_gap(config));
        Self {
            seen_every: beats.timeout.saturating_sub(beats.interval + CLIENT_TIMEOUT),
            digest_every: config.tombstone_kept.saturating_sub(COMPARISON) / 2,
            dead_after: lease_left.saturating_sub(Contact::CUT_OFF_AFTER + CLIENTS_ARRIVE_WITHIN),
        }
    }
}

/// Returns the longest time between two renewals of a connection's lease, as another member sees them.
fn renewal_gap(config: &Config) -> Duration {
    BeatTimings::default().interval + config.seen_every + REPORT_TIMEOUT
}

impl Timing {
    pub(crate) fn new(config: &Config, detector: &muster_membership::Config) -> Self {
        let dead_after = detector.dead_after();
        // The last answer of a member can be one ping older than its death.
        let earliest_notice = dead_after - detector.ping_every;
        // Two comparisons, because the first one can come before the other member counts as living.
        let caught_up_after = 2 * config.digest_every + COMPARISON;
        // A gap can lie both before and after the ignored renewals, and a quick restart goes unnoticed.
        let unrenewed = 2 * renewal_gap(config) + dead_after + 2 * CHECK_EVERY;
        Self {
            unanswered_ms: ms(dead_after + CHECK_EVERY),
            // The last beats may not have been reported. The failure detector gets twice its time.
            death_noticed_ms: ms(config.seen_every + 2 * dead_after),
            connection_silent_ms: ms((SILENT_CONNECTION_ENDS_WITHIN + CHECK_EVERY).saturating_sub(earliest_notice)),
            heard_within: dead_after,
            // Three reports in a row have timed out.
            reports_fail_after_ms: ms(2 * config.seen_every + REPORT_TIMEOUT),
            // One report may be lost.
            standby_counts_ms: ms(2 * config.seen_every + CHECK_EVERY),
            caught_up_after,
            caught_up_after_pause_ms: ms(2 * caught_up_after),
            unreachable_wait_ms: ms(dead_after),
            majority_wait_ms: ms(Contact::CUT_OFF_AFTER.max(dead_after + CHECK_EVERY)),
            renewals_ignored_ms: ms(CONNECTION_TIMEOUT.saturating_sub(unrenewed)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_settings_give_the_times_of_the_guarantees() {
        let expected = Timing {
            unanswered_ms: 3_500,
            death_noticed_ms: 7_000,
            connection_silent_ms: 25_000,
            heard_within: Duration::from_secs(3),
            reports_fail_after_ms: 3_000,
            standby_counts_ms: 2_500,
            caught_up_after: Duration::from_secs(5),
            caught_up_after_pause_ms: 10_000,
            unreachable_wait_ms: 3_000,
            majority_wait_ms: 7_000,
            renewals_ignored_ms: 12_000,
        };
        assert_eq!(Timing::new(&Config::default(), &Default::default()), expected);
        let limits = TimingLimits {
            seen_every: Duration::from_secs(7),
            digest_every: Duration::from_millis(299_500),
            dead_after: Duration::from_secs(10),
        };
        assert_eq!(TimingLimits::new(&Config::default()), limits);
    }

    #[test]
    fn each_wait_outlasts_what_it_waits_for_with_other_settings() {
        for (ping_ms, dead_ms, seen_ms, digest_ms) in [
            (200, 1_000, 200, 500),
            (2_000, 10_000, 4_000, 20_000),
            (500, 60_000, 1_000, 2_000),
        ] {
            let detector = muster_membership::Config {
                ping_every: Duration::from_millis(ping_ms),
                dead_after: Duration::from_millis(dead_ms),
                ..Default::default()
            };
            let config = Config {
                seen_every: Duration::from_millis(seen_ms),
                digest_every: Duration::from_millis(digest_ms),
                ..Config::default()
            };
            let timing = Timing::new(&config, &detector);
            assert!(timing.unanswered_ms > dead_ms);
            assert!(timing.death_noticed_ms > seen_ms + dead_ms + ping_ms);
            assert!(dead_ms - ping_ms + timing.connection_silent_ms > ms(SILENT_CONNECTION_ENDS_WITHIN));
            assert!(timing.standby_counts_ms > 2 * seen_ms);
            assert!(ms(timing.caught_up_after) > 2 * digest_ms);
            assert!(timing.majority_wait_ms > dead_ms && timing.unreachable_wait_ms >= dead_ms);
            assert!(timing.renewals_ignored_ms <= 20_000_u64.saturating_sub(2 * seen_ms + dead_ms));
        }
    }
}
