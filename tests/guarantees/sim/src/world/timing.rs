//! The public timing settings that the nodes of a world have.

use anyhow::ensure;
use muster_server::settings::Settings;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Timing {
    Default,
    /// About a third of the default times.
    Quick,
    /// Two to three times the default times, as for members that are far apart.
    Patient,
}

impl Timing {
    /// Returns the longest time in which a node notices that a member is gone. One second is for an answer that is still on its way.
    pub fn death_noticed_ms(self) -> u64 {
        let (ping_every_ms, dead_after_ms) = self.detector_ms();
        ping_every_ms + dead_after_ms + 1_000
    }

    fn detector_ms(self) -> (u64, u64) {
        match self {
            Timing::Default => (500, 3_000),
            Timing::Quick => (200, 1_000),
            Timing::Patient => (1_500, 8_000),
        }
    }

    pub(super) fn apply(self, settings: &mut Settings) -> anyhow::Result<()> {
        let (election, replication) = match self {
            Timing::Default => return Ok(()),
            Timing::Quick => ((50, 200, 400), (400, 700)),
            Timing::Patient => ((250, 1_250, 2_500), (2_000, 4_000)),
        };
        let warnings = settings.warnings();
        let Settings {
            raft,
            membership,
            ephemeral,
            ..
        } = settings;
        (raft.heartbeat_ms, raft.election_min_ms, raft.election_max_ms) = election;
        (membership.ping_every_ms, membership.dead_after_ms) = self.detector_ms();
        (ephemeral.seen_every_ms, ephemeral.digest_every_ms) = replication;
        let is_sound = settings.check().is_empty() && settings.warnings() == warnings;
        ensure!(is_sound, "a node objects to the times of {self:?}");
        Ok(())
    }
}
