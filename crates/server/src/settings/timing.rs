//! Warnings about times that are allowed, but break a guarantee together with the other settings.

use super::tree::Settings;
use muster_consensus::Timing;
use muster_ephemeral::TimingLimits;
use std::time::Duration;

impl Settings {
    pub(super) fn timing_warnings(&self) -> Vec<String> {
        let limits = TimingLimits::new(&self.ephemeral());
        let mut warnings = Vec::new();
        for (key, value_ms, limit, harm) in [
            (
                "membership.dead_after_ms",
                self.membership.dead_after_ms,
                limits.dead_after,
                "the majority can remove the instances of gRPC clients before a node that is cut off has asked them to move",
            ),
            (
                "ephemeral.seen_every_ms",
                self.ephemeral.seen_every_ms,
                limits.seen_every,
                "when a member dies, living instances that have sent their heartbeats to it can be marked unhealthy",
            ),
            (
                "ephemeral.digest_every_ms",
                self.ephemeral.digest_every_ms,
                limits.digest_every,
                "members can forget a removal before all have it, so that the instance comes back; see `ephemeral.tombstone_kept_ms`",
            ),
        ] {
            if Duration::from_millis(value_ms) > limit {
                warnings.push(format!("{key} is above {}: {harm}", limit.as_millis()));
            }
        }
        let election = Timing::new(Duration::from_millis(self.raft.election_max_ms)).leader_replaced_within;
        if Duration::from_millis(self.leader_wait_ms) < election {
            warnings.push(format!(
                "leader_wait_ms is below {}: a node that starts during an election can serve old data; see `raft.election_max_ms`",
                election.as_millis()
            ));
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_that_cannot_work_gets_a_warning_with_its_limit_and_no_refusal() {
        type Change = fn(&mut Settings);
        let rows: [(Change, &str); 6] = [
            (|it| it.membership.dead_after_ms = 10_000, ""),
            (
                |it| it.membership.dead_after_ms = 10_001,
                "membership.dead_after_ms is above 10000",
            ),
            (
                |it| it.ephemeral.seen_every_ms = 7_001,
                "ephemeral.seen_every_ms is above 7000",
            ),
            (
                |it| it.ephemeral.digest_every_ms = 300_000,
                "ephemeral.digest_every_ms is above 299500",
            ),
            (|it| it.raft.election_max_ms = 2_500, ""),
            (
                |it| (it.raft.election_max_ms, it.leader_wait_ms) = (2_500, 5_000),
                "leader_wait_ms is below 6000",
            ),
        ];
        for (change, expected) in rows {
            let mut settings = Settings::default();
            change(&mut settings);
            assert_eq!(settings.check(), []);
            assert_eq!(settings.warnings().concat().split(':').next(), Some(expected));
        }
    }
}
