//! What the pages say about the ephemeral instances of another member.

/// Younger differences between nodes are usually changes that are still on their way.
pub(crate) const TRAVELLING_MS: u64 = 10_000;
/// A member that has just been added can get its timer shortly after the change of the members.
const TIMER_LATE_MS: u64 = 500;

/// The worst case comes last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Comparison {
    Equal,
    /// No comparison has found the instances equal since the members have changed.
    Pending,
    Differs {
        ms: u64,
    },
}

impl Comparison {
    /// `divergence_ms` is the timer of the ephemeral store. It starts again when a comparison finds the instances equal, and while the
    /// member is down. So only a start after the last change of the living members, `epoch_ms` ago, proves a comparison.
    pub(crate) fn of(divergence_ms: u64, epoch_ms: u64) -> Self {
        if divergence_ms >= TRAVELLING_MS {
            return Self::Differs { ms: divergence_ms };
        }
        if divergence_ms + TIMER_LATE_MS > epoch_ms {
            return Self::Pending;
        }
        Self::Equal
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_has_come_back_is_equal_only_after_a_comparison() {
        // The timer has last started while the member was down, or when it was added.
        assert_eq!(Comparison::of(3_400, 3_000), Comparison::Pending);
        assert_eq!(Comparison::of(2_990, 3_000), Comparison::Pending);
        assert_eq!(Comparison::of(1_000, 3_000), Comparison::Equal);
        assert_eq!(Comparison::of(10_400, 10_000), Comparison::Differs { ms: 10_400 });
    }
}
