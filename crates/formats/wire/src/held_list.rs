//! The rules by which a UDP subscriber keeps the newest list, although datagrams are late and nodes lag.
//!
//! The invariant: the held time is the latest one at which a node is known to have had the held list. After the lists A, B and A, a
//! late B then counts as older, however the second A was told.

/// What a subscriber knows about the list that it has.
#[derive(Clone, Debug, Default)]
pub struct HeldList {
    stamp_ms: u64,
    /// Only the answer to a poll has a checksum.
    checksum: Option<String>,
    /// The last poll has returned another list with an earlier time.
    was_older: bool,
}

/// A list that has arrived.
#[derive(Clone, Debug)]
pub struct ArrivedList {
    /// 0 if the server tells no time.
    pub stamp_ms: u64,
    pub checksum: Option<String>,
    /// Whether the subscriber has no list, or one with other instances.
    pub differs: bool,
}

impl HeldList {
    pub fn stamp_ms(&self) -> u64 {
        self.stamp_ms
    }

    /// Returns whether a pushed list replaces the held one.
    pub fn pushed(&mut self, list: ArrivedList) -> bool {
        if !list.differs {
            self.stamp_ms = self.stamp_ms.max(list.stamp_ms);
            self.checksum = list.checksum.or(self.checksum.take());
            return false;
        }
        let is_older = list.stamp_ms != 0 && list.stamp_ms < self.stamp_ms;
        if !is_older {
            (self.stamp_ms, self.checksum, self.was_older) = (list.stamp_ms, list.checksum, false);
        }
        !is_older
    }

    /// Returns whether the answer to a poll replaces the held list. The second older answer in a row does, because a node that lags, or
    /// whose clock is wrong, can have given the held list a late time.
    pub fn polled(&mut self, list: ArrivedList) -> bool {
        let differs = list.differs;
        if self.was_older && differs {
            self.stamp_ms = 0;
        }
        let replaces = self.pushed(list);
        self.was_older = differs && !replaces;
        replaces
    }

    /// Handles a notice. Returns whether the subscriber has its list, or a newer one.
    pub fn announced(&mut self, stamp_ms: u64, checksum: &str) -> bool {
        if self.checksum.as_deref() == Some(checksum) {
            self.stamp_ms = self.stamp_ms.max(stamp_ms);
        }
        stamp_ms <= self.stamp_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn other(stamp_ms: u64) -> ArrivedList {
        ArrivedList {
            stamp_ms,
            checksum: Some(format!("list of {stamp_ms}")),
            differs: true,
        }
    }

    fn same(stamp_ms: u64) -> ArrivedList {
        ArrivedList {
            stamp_ms,
            checksum: None,
            differs: false,
        }
    }

    fn holding(stamp_ms: u64) -> HeldList {
        let mut held = HeldList::default();
        assert!(held.polled(other(stamp_ms)));
        held
    }

    #[test]
    fn only_another_list_that_is_not_older_replaces_the_held_one() {
        let mut held = holding(10);
        assert!(!held.pushed(other(9)) && !held.pushed(same(10)) && held.pushed(other(11)));
    }

    #[test]
    fn a_list_that_looks_older_counts_when_a_second_poll_returns_it() {
        let mut held = holding(10);
        assert!(!held.polled(other(9)) && !held.polled(same(10)));
        assert!(!held.polled(other(9)) && held.polled(other(9)));
    }

    #[test]
    fn a_late_list_is_ignored_after_the_held_one_has_come_back_in_any_way() {
        let ways: [fn(&mut HeldList) -> bool; 3] = [
            |held| held.announced(30, "list of 10"),
            |held| !held.pushed(same(30)),
            |held| !held.polled(same(30)),
        ];
        for comes_back in ways {
            let mut held = holding(10);
            assert!(comes_back(&mut held) && !held.pushed(other(20)));
        }
        assert!(!holding(10).announced(30, "list of 30"));
    }
}
