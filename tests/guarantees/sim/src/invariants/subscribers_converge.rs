//! G7: "If a UDP push is lost or arrives out of order, the subscriber has the newest list within 3 s."
//!
//! A subscriber that its server has answered, over a sound link and from a node that answers, holds a list no older than
//! the one that the node had a while ago:
//!
//! | case | the while | G7 says |
//! | --- | --- | --- |
//! | nothing is lost | 2 s | |
//! | one UDP push has no ack | 3 s | 3 s |
//! | two in a row | 4 s, and 0.5 s each for merging the changes and for the network | the repair takes 4 s |
//! | more, or UDP was blocked, or the node has restarted or lost its majority | 10 s, and 0.5 s for the network | the next poll, within 10 s |
//! | a connection whose link was bad, or whose node has restarted | 12 s | no time, because TCP and the client decide it |
//!
//! From 15 s after the calm began it holds that very list, whatever its stamp. The exception is a list whose time was still in the
//! future at the subscription. No node knows that time after all have restarted with their clocks set back.

use super::{Invariant, Violation};
use crate::clients::{Held, PATIENCE_MS};
use crate::listeners::listed_by;
use crate::names::Service;
use crate::network::Place;
use crate::requests::List;
use crate::world::{WALL_START_MS, World};
use muster_model::MemberId;
use std::collections::{BTreeMap, VecDeque};

/// Changes of a storm merge for half a second, and a busy stream is tried again within a second.
const PROMPT_MS: u64 = 2_000;
const ONE_LOST_MS: u64 = 3_000;
const TWO_LOST_MS: u64 = MERGED_MS + 4_000 + NETWORK_MS;
const NEXT_POLL_MS: u64 = 10_000 + NETWORK_MS;
const RECONNECTED_MS: u64 = 12_000;
/// By then a node that has its majority back has caught up, and each subscriber has polled it since.
const POLLED_AGAIN_MS: u64 = 12_000;
/// From a change to its first push.
const MERGED_MS: u64 = 500;
/// The simulated network delays a datagram by up to 440 ms. One that comes later is repeated, like a lost one.
const NETWORK_MS: u64 = 500;
const CALM_MS: u64 = 15_000;
const REMEMBERED: usize = 700;

#[derive(Default)]
pub(super) struct SubscribersConverge {
    /// Stamps of a node's lists and when they were first seen, oldest first.
    stamps: BTreeMap<(MemberId, u32, Service), VecDeque<(u64, u64)>>,
    differ_since_ms: BTreeMap<usize, u64>,
}

/// What may delay a list on its way to a subscriber.
struct Path {
    by_datagram: bool,
    unacked_pushes: u32,
    /// Since when the link has worked. 0 if it always has.
    sound_ms: u64,
    /// The node has started after it answered the subscriber, and so does not know it.
    is_forgotten: bool,
    was_without_majority: bool,
}

impl Path {
    /// Returns the while of the table above.
    fn allowed_ms(&self, held: &Held, now_ms: u64) -> u64 {
        let was_bad = self.sound_ms > 0;
        if !self.by_datagram {
            let is_resending = was_bad && now_ms < self.sound_ms + RECONNECTED_MS;
            return match is_resending || self.is_forgotten {
                true => RECONNECTED_MS,
                false => PROMPT_MS,
            };
        }
        // The last poll may have begun while the link was bad.
        let was_blocked = was_bad && held.since_ms < self.sound_ms + PATIENCE_MS;
        if was_blocked || self.is_forgotten || self.was_without_majority {
            return NEXT_POLL_MS;
        }
        match self.unacked_pushes {
            0 => PROMPT_MS,
            1 => ONE_LOST_MS,
            2 => TWO_LOST_MS,
            _ => NEXT_POLL_MS,
        }
    }
}

impl SubscribersConverge {
    /// The stamp of the list that the node had `ago_ms` ago.
    fn had(&self, place: (MemberId, u32, Service), at_ms: u64) -> Option<u64> {
        let stamps = self.stamps.get(&place)?;
        let before = stamps.iter().rev().find(|(seen_ms, _)| *seen_ms <= at_ms);
        before.map(|(_, stamp_ms)| *stamp_ms)
    }

    /// Whether the time of `list` is after `subscribed_ms`, and all nodes have restarted since it was made.
    fn is_from_the_future(&self, world: &World, list: &List, subscribed_ms: u64) -> bool {
        let running = world.field.nodes.iter().filter_map(|node| node.running.as_ref());
        let first_ms = running.map(|it| it.started_ms).min().unwrap_or(0);
        let is_older = |(seen_ms, stamp_ms): &(u64, u64)| *stamp_ms == list.stamp_ms && *seen_ms <= first_ms;
        list.stamp_ms > WALL_START_MS + subscribed_ms && self.stamps.values().flatten().any(is_older)
    }
}

impl Invariant for SubscribersConverge {
    fn look(&mut self, world: &World) -> Result<(), Violation> {
        let now_ms = world.now_ms();
        let mut lists: BTreeMap<(MemberId, Service), List> = BTreeMap::new();
        for (index, client) in world.clients().iter().enumerate() {
            let Some(held) = client.holds() else { continue };
            let Some(node) = world.field.node(held.server) else {
                continue;
            };
            let Some(running) = node.serves() else { continue };
            let service = held.list.service;
            let list = lists.entry((held.server, service)).or_insert_with(|| {
                let list = running.within(|parts| listed_by(&parts.core.naming, service));
                list.expect("one that answers has its parts")
            });
            let place = (held.server, running.run.number, service);
            let stamps = self.stamps.entry(place).or_default();
            if stamps.back().is_none_or(|(_, stamp_ms)| *stamp_ms != list.stamp_ms) {
                stamps.push_back((now_ms, list.stamp_ms));
                if stamps.len() > REMEMBERED {
                    stamps.pop_front();
                }
            }
            let sound = world
                .field
                .links
                .sound_since(Place::Member(held.server), Place::Client(index));
            let Some(sound_ms) = sound else { continue };
            let since_ms = sound_ms
                .max(held.since_ms)
                .max(node.changed_ms)
                .max(running.opened_ms.unwrap_or(now_ms));
            let lately_ms = now_ms.saturating_sub(POLLED_AGAIN_MS);
            let path = Path {
                by_datagram: client.name().starts_with("subscriber"),
                unacked_pushes: world.unacked_pushes(running.run, index),
                sound_ms,
                is_forgotten: running.opened_ms.is_none_or(|opened_ms| held.since_ms < opened_ms),
                was_without_majority: !world.field.with_a_majority_since(node, lately_ms),
            };
            let limit_ms = path.allowed_ms(&held, now_ms);
            let violation = |what: String| Violation {
                promise: "G7 a subscriber converges on the newest list",
                what,
            };
            if now_ms >= since_ms + limit_ms
                && let Some(stamp_ms) = self.had(place, now_ms - limit_ms)
                && held.list.stamp_ms < stamp_ms
            {
                return Err(violation(format!(
                    "{} holds {:?} of member {}, which had the list of {stamp_ms} for {limit_ms} ms",
                    client.name(),
                    held.list,
                    held.server
                )));
            }
            let calm = world
                .calm_ms
                .is_some_and(|calm_ms| now_ms >= calm_ms.max(since_ms) + CALM_MS);
            if !calm
                || held.list.instances == list.instances
                || self.is_from_the_future(world, &held.list, held.since_ms)
            {
                self.differ_since_ms.remove(&index);
                continue;
            }
            let differ_ms = *self.differ_since_ms.entry(index).or_insert(now_ms);
            if now_ms >= differ_ms + limit_ms {
                return Err(violation(format!(
                    "in the calm {} holds {:?}, and member {} has {list:?}",
                    client.name(),
                    held.list,
                    held.server
                )));
            }
        }
        Ok(())
    }
}
