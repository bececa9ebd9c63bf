//! Draws the small bar with the instances of a service. Also makes short ids for rows.

use maud::{Html, html};
use muster_model::InstanceCounts;
use std::hash::{DefaultHasher, Hash, Hasher};

/// With up to this many instances, each one is a block.
const BLOCKS_MAX: usize = 12;
const WIDTH: usize = 84;

/// Draws the serving instances, those that are healthy and disabled, and the unhealthy ones next to each other.
pub(crate) fn bar(counts: InstanceCounts) -> Html {
    let has_blocks = counts.total <= BLOCKS_MAX;
    let scale = |part: usize| {
        if has_blocks {
            part * 7
        } else {
            part * WIDTH / counts.total
        }
    };
    let parts = [
        ("well", 0, counts.serving),
        ("off", counts.serving, counts.healthy),
        ("ill", counts.healthy, counts.total),
    ];
    html! {
        svg.bar .all[!has_blocks] width=(WIDTH) height="10" aria-hidden="true" {
            @for (tone, from, to) in parts.into_iter().filter(|(_, from, to)| from < to) {
                path.(tone) d={ "M" (scale(from)) " 5H" (scale(to).max(scale(from) + 1)) } {}
            }
        }
    }
}

/// A short id of an element, made from what the element shows.
pub(crate) fn short_id(kind: char, of: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    of.hash(&mut hasher);
    format!("{kind}{:012x}", hasher.finish() >> 16)
}
