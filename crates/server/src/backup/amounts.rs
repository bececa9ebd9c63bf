//! Decides when a backup is due before its time.
//!
//! The first data, a restore and an import all make the newest backup nearly worthless. What they have in common is that one kind of
//! data at least doubles. New keys for tokens count too, because the restore of an earlier backup would bring leaked ones back.

use muster_persistent::{Persistent, Summary};

/// The starts of the keys. They are part of the stored format.
const USERS: &str = "auth/user/";
const CONFIGS: &str = "config/";

/// How much a state has of each kind of data.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct Amounts {
    counts: [u64; 4],
    keys_revision: u64,
}

impl Amounts {
    /// For the data of the running node. [`Persistent::saved`] would be too slow for a look each second.
    pub(super) fn current(persistent: &Persistent) -> Self {
        let table = persistent.table();
        let count = |prefix| table.starting_with(prefix).count() as u64;
        let (services, instances) = persistent.services_and_instances();
        Self {
            counts: [count(USERS), count(CONFIGS), services, instances],
            keys_revision: table.keys_revision(),
        }
    }

    pub(super) fn in_summary(summary: &Summary) -> Self {
        let count = |prefix: &str| {
            summary
                .records
                .get(prefix.trim_end_matches('/'))
                .map_or(0, |count| *count as u64)
        };
        Self {
            counts: [count(USERS), count(CONFIGS), summary.services, summary.instances],
            keys_revision: summary.keys_revision,
        }
    }

    pub(super) fn items(self) -> u64 {
        self.counts.iter().sum()
    }

    pub(super) fn outgrow(self, saved: Self) -> bool {
        let has_doubled = |(now, saved): (u64, u64)| now > 0 && now >= 2 * saved;
        self.counts.into_iter().zip(saved.counts).any(has_doubled) || self.keys_revision > saved.keys_revision
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(counts: [u64; 4]) -> Amounts {
        Amounts {
            counts,
            keys_revision: 0,
        }
    }

    #[test]
    fn the_first_item_of_a_kind_and_twice_as_many_outgrow_a_backup() {
        for (saved, now, expected) in [
            ([0, 0, 0, 0], [0, 0, 0, 0], false),
            ([0, 0, 0, 0], [1, 0, 0, 0], true),
            ([9, 0, 9, 9], [9, 1, 9, 9], true),
            ([1, 50, 0, 0], [1, 99, 0, 0], false),
            ([1, 50, 0, 0], [1, 100, 0, 0], true),
            ([1, 50, 0, 0], [0, 0, 0, 0], false),
        ] {
            assert_eq!(of(now).outgrow(of(saved)), expected, "{saved:?} to {now:?}");
        }
    }

    #[test]
    fn a_summary_counts_users_and_configurations_without_their_neighbours() {
        let records = [
            ("auth/user", 1),
            ("auth/key", 20),
            ("config", 2),
            ("config-history", 30),
        ];
        let summary = Summary {
            stamp: muster_model::Stamp::default(),
            services: 3,
            instances: 4,
            switches: 5,
            records: records.map(|(kind, count)| (kind.to_owned(), count)).into(),
            keys_revision: 0,
        };
        assert_eq!(Amounts::in_summary(&summary), of([1, 2, 3, 4]));
    }
}
