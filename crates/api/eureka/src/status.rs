//! The status of an instance.

use serde::{Deserialize, Serialize};

/// The status of an instance, in the alphabetical order of its names: the hash of a registry has them in this order.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) enum Status {
    Down,
    OutOfService,
    Starting,
    Unknown,
    #[default]
    Up,
}

impl Status {
    pub(crate) const ALL: [Status; 5] = [
        Status::Down,
        Status::OutOfService,
        Status::Starting,
        Status::Unknown,
        Status::Up,
    ];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Status::Down => "DOWN",
            Status::OutOfService => "OUT_OF_SERVICE",
            Status::Starting => "STARTING",
            Status::Unknown => "UNKNOWN",
            Status::Up => "UP",
        }
    }

    /// Only upper case is known, as in the parameters of Eureka.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|status| status.as_str() == text)
    }
}

/// How many instances have each status.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Counts([usize; Status::ALL.len()]);

impl Counts {
    pub(crate) fn add(&mut self, status: Status) {
        self.0[status as usize] += 1;
    }

    pub(crate) fn remove(&mut self, status: Status) {
        self.0[status as usize] -= 1;
    }

    pub(crate) fn total(&self) -> usize {
        self.0.iter().sum()
    }

    /// The text by which clients find out that they have missed a change, such as `DOWN_1_UP_2_`.
    pub(crate) fn hash(&self) -> String {
        let counted = Status::ALL.into_iter().zip(self.0).filter(|(_, count)| *count > 0);
        counted
            .map(|(status, count)| format!("{}_{count}_", status.as_str()))
            .collect()
    }
}

impl FromIterator<Status> for Counts {
    fn from_iter<T: IntoIterator<Item = Status>>(statuses: T) -> Self {
        let mut counts = Self::default();
        statuses.into_iter().for_each(|status| counts.add(status));
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_counts_every_status_in_the_order_of_names() {
        let all = Status::ALL.into_iter().rev().chain([Status::Up]);
        let hash = Counts::from_iter(all).hash();
        assert_eq!(hash, "DOWN_1_OUT_OF_SERVICE_1_STARTING_1_UNKNOWN_1_UP_2_");
        assert_eq!(Counts::default().hash(), "");
    }
}
