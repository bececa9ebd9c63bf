//! Decides which traces begin at this node.

use std::collections::HashMap;

/// The most kinds that are counted. muster has few: endpoints, types of messages, tasks. Users of the client library choose the names.
const KINDS_MAX: usize = 1_000;

/// Limits the new traces of each kind of operation. Beats are most of all requests, and with one limit for all they would leave no
/// room for the others.
#[derive(Debug, Default)]
pub(crate) struct Sampler {
    kinds: HashMap<String, Window>,
}

/// The new traces of one kind in the last second that had any.
#[derive(Debug, Default)]
struct Window {
    second: u64,
    count: u32,
    /// The traces of each source. There are never more sources than traces.
    by_source: HashMap<String, u32>,
}

impl Sampler {
    /// Whether a trace of this kind may begin now. Counts it if so. One source can have half of the traces, and `""` all of them.
    pub(crate) fn admits(&mut self, kind: &str, source: &str, per_second: u32, now_us: u64) -> bool {
        let second = now_us / 1_000_000;
        if !self.kinds.contains_key(kind) {
            if self.kinds.len() >= KINDS_MAX {
                // The others can begin anew in this second.
                self.kinds.retain(|_, admitted| admitted.second == second);
            }
            if self.kinds.len() >= KINDS_MAX {
                return false;
            }
            self.kinds.insert(kind.to_owned(), Window::default());
        }
        let Some(admitted) = self.kinds.get_mut(kind) else {
            return false;
        };
        if admitted.second != second {
            *admitted = Window {
                second,
                ..Window::default()
            };
        }
        let of_source = admitted.by_source.get(source).copied().unwrap_or(0);
        let has_share = source.is_empty() || of_source < per_second.div_ceil(2);
        let is_admitted = has_share && admitted.count < per_second;
        if is_admitted {
            admitted.count += 1;
            admitted.by_source.insert(source.to_owned(), of_source + 1);
        }
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_own_limit_in_each_second() {
        let mut sampler = Sampler::default();
        let mut admitted = |kind, now_us| (0..100).filter(|_| sampler.admits(kind, "", 3, now_us)).count();
        assert_eq!(admitted("beat", 1_500_000), 3);
        assert_eq!(admitted("beat", 1_999_999), 0);
        assert_eq!(admitted("register", 1_999_999), 3);
        assert_eq!(admitted("beat", 2_000_000), 3);
        // The clock may go back.
        assert_eq!(admitted("beat", 1_000_000), 3);
    }

    #[test]
    fn one_source_leaves_half_of_the_traces_to_others() {
        let mut sampler = Sampler::default();
        let admitted = |source| (0..100).filter(|_| sampler.admits("beat", source, 10, 0)).count();
        let sources = ["10.0.0.1", "10.0.0.1", "10.0.0.2", "10.0.0.3"];
        assert_eq!(sources.map(admitted), [5, 0, 5, 0]);
    }

    #[test]
    fn the_number_of_kinds_is_limited_in_each_second() {
        let mut sampler = Sampler::default();
        for now_us in [1_000_000, 2_000_000] {
            let admitted = (0..2 * KINDS_MAX).filter(|kind| sampler.admits(&kind.to_string(), "", 1, now_us));
            assert_eq!(admitted.count(), KINDS_MAX);
        }
        assert_eq!(sampler.kinds.len(), KINDS_MAX);
    }
}
