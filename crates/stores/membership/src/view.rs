//! The state of all members at one moment, and which of them is responsible for a client.

use muster_model::{ClientId, Member, MemberId};
use std::time::{Duration, Instant};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Whether this node reaches a majority of the members: [`View::quorum`] with its age.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Contact {
    /// A majority is alive, and was heard since the last ping was due: by default, in the last second.
    Fresh,
    /// A majority still counts as alive, but this node's network may just have failed.
    Fading,
    /// No majority is alive.
    Lost,
    /// No majority has been alive for [`Contact::CUT_OFF_AFTER`].
    CutOff,
}

impl Contact {
    /// The time from [`Contact::Lost`] to [`Contact::CutOff`]. The failure detector has taken 3 s before that.
    pub const CUT_OFF_AFTER: Duration = Duration::from_secs(7);
}

/// The member that may end a client's lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Responsibility {
    Here,
    At(MemberId),
    /// This node sees no majority of the members. It must not mark or remove any instance.
    Unknown,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MemberView {
    pub member: Member,
    pub alive: bool,
    /// Whether it has loaded its state and serves clients, as it says itself.
    pub ready: bool,
    /// Whether a majority has gone on without it, as it says itself.
    pub is_behind: bool,
    pub last_seen: Option<Instant>,
    /// Its wall clock minus this node's, measured with the last ping.
    pub skew_ms: i64,
}

/// The state of all members at one moment. Immutable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct View {
    pub local: MemberId,
    /// All members, including this node, sorted by id.
    pub members: Vec<MemberView>,
    /// Whether this node is on the list of members that the group stores.
    pub belongs: bool,
    /// Whether this node belongs to the group and sees a majority of its members alive, including itself.
    pub quorum: bool,
    /// Grows when a member joins, leaves, dies, falls behind or returns. Responsibilities can only move then.
    pub epoch: u64,
    /// When the current epoch began on this node.
    pub since: Instant,
}

impl View {
    /// Returns the member that is responsible for `client`.
    pub fn responsible_for(&self, client: &ClientId) -> Responsibility {
        self.responsible_for_hash(Self::hash_of(client.as_str()))
    }

    /// Returns the hash of a client's id for [`View::responsible_for_hash`]. Callers that ask often store it.
    pub fn hash_of(client_id: &str) -> u64 {
        xxh3_64(client_id.as_bytes())
    }

    /// Returns the member that is responsible for the client with this hash.
    ///
    /// Uses rendezvous hashing: each living member gets a weight, the hash of client and member together, and the
    /// highest weight wins. When a member dies, only its own clients move.
    ///
    /// The others also take over from a member that is behind, because it may lack instances or get no answers. It keeps its clients
    /// nevertheless, because the others take over only when its ping has told them. Until then, nobody else would end these leases.
    pub fn responsible_for_hash(&self, client_hash: u64) -> Responsibility {
        if !self.quorum {
            return Responsibility::Unknown;
        }
        let weight = |member: MemberId| xxh3_64_with_seed(&client_hash.to_le_bytes(), member.0);
        let highest = self
            .members
            .iter()
            .filter(|seen| seen.alive && (!seen.is_behind || seen.member.id == self.local))
            .map(|seen| seen.member.id)
            .max_by_key(|id| (weight(*id), *id));
        match highest {
            Some(id) if id == self.local => Responsibility::Here,
            Some(id) => Responsibility::At(id),
            None => Responsibility::Unknown,
        }
    }

    /// The other members that are alive.
    pub fn living_peers(&self) -> impl Iterator<Item = &Member> {
        self.members
            .iter()
            .filter(|seen| seen.alive && seen.member.id != self.local)
            .map(|seen| &seen.member)
    }

    /// Whether `id` is another member, and alive.
    pub fn is_living_peer(&self, id: MemberId) -> bool {
        self.living_peers().any(|member| member.id == id)
    }

    /// The other members, alive or not.
    pub fn peers(&self) -> impl Iterator<Item = &Member> {
        self.members
            .iter()
            .filter(|seen| seen.member.id != self.local)
            .map(|seen| &seen.member)
    }

    /// Returns whether this node reaches a majority, and for how long it has not.
    pub(crate) fn contact(&self, fresh_within: Duration, now: Instant) -> Contact {
        let unchanged_for = now.saturating_duration_since(self.since);
        // A member of the minority that comes and goes begins the epoch again. The wait before that counts is for a node that was
        // suspended: it has heard nobody, and its next pings find the majority.
        let has_long_heard_few =
            unchanged_for >= fresh_within && !self.has_heard_majority(now, Contact::CUT_OFF_AFTER * 2);
        match self.quorum {
            true if self.has_heard_majority(now, fresh_within) => Contact::Fresh,
            true => Contact::Fading,
            false if unchanged_for >= Contact::CUT_OFF_AFTER || has_long_heard_few => Contact::CutOff,
            false => Contact::Lost,
        }
    }

    /// Whether this node has heard from a majority of the members within this time before `now`. It counts itself.
    fn has_heard_majority(&self, now: Instant, within: Duration) -> bool {
        let is_recent = |at: Instant| now.saturating_duration_since(at) <= within;
        let heard = self
            .members
            .iter()
            .filter(|seen| seen.member.id == self.local || seen.last_seen.is_some_and(is_recent));
        heard.count() >= self.majority()
    }

    /// Whether this node does the tasks that only one member must do. That is the living member with the lowest id that
    /// serves clients.
    pub fn is_first_serving(&self) -> bool {
        let mut serving = self.members.iter().filter(|seen| seen.alive && seen.ready);
        serving.next().is_some_and(|first| first.member.id == self.local)
    }

    /// As [`View::is_first_serving`], for tasks that write to other registries. Both sides of a partition have a first member, and the
    /// one of the minority would write old data.
    pub fn is_first_of_majority(&self) -> bool {
        self.quorum && self.is_first_serving()
    }

    /// Returns how many members are a majority. Dead members count, too.
    pub fn majority(&self) -> usize {
        self.members.len() / 2 + 1
    }

    /// Whether `other` has the same members with the same life and readiness. Ignores `last_seen` and the clock skew.
    pub(crate) fn equals_except_last_seen(&self, other: &View) -> bool {
        self.epoch == other.epoch
            && self.quorum == other.quorum
            && self.members.len() == other.members.len()
            && self
                .members
                .iter()
                .zip(&other.members)
                .all(|(a, b)| a.member == b.member && a.alive == b.alive && a.ready == b.ready)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use muster_model::{Host, InstanceKey};

    #[allow(clippy::disallowed_methods, reason = "any instant does")]
    fn view(alive: &[(u64, bool)]) -> View {
        let members: Vec<_> = alive
            .iter()
            .map(|(id, alive)| MemberView {
                member: Member {
                    id: MemberId(*id),
                    client_address: String::new(),
                    peer_address: String::new(),
                },
                alive: *alive,
                ready: true,
                is_behind: false,
                last_seen: None,
                skew_ms: 0,
            })
            .collect();
        View {
            local: MemberId(1),
            belongs: true,
            quorum: alive.iter().filter(|(_, alive)| *alive).count() > alive.len() / 2,
            members,
            epoch: 1,
            since: Instant::now(),
        }
    }

    #[test]
    fn the_contact_follows_the_quorum_and_the_length_of_the_silence() {
        for (is_alive, silent_s, unchanged_s, contact) in [
            (true, 1, 60, Contact::Fresh),
            (true, 2, 60, Contact::Fading),
            (false, 9, 6, Contact::Lost),
            (false, 10, 7, Contact::CutOff),
            // Pings arrive, but those of this node get no answer.
            (false, 0, 7, Contact::CutOff),
            // This node was suspended.
            (false, 60, 0, Contact::Lost),
            // A member of the minority comes and goes.
            (false, 15, 1, Contact::CutOff),
        ] {
            let mut view = view(&[(1, true), (2, is_alive), (3, false)]);
            let start = view.since;
            let ago = |seconds: u64| start + Duration::from_secs(60 - seconds);
            view.members[1].last_seen = Some(ago(silent_s));
            view.since = ago(unchanged_s);
            assert_eq!(
                view.contact(Config::default().fresh_within(), ago(0)),
                contact,
                "{silent_s} s, {unchanged_s} s"
            );
        }
    }

    #[test]
    fn the_contact_is_fresh_between_two_pings_of_any_interval() {
        assert_eq!(Config::default().fresh_within(), Duration::from_secs(1));
        let ping_every = Duration::from_secs(2);
        let slow = Config {
            ping_every,
            ..Config::default()
        };
        let mut view = view(&[(1, true), (2, true), (3, false)]);
        view.members[1].last_seen = Some(view.since);
        assert_eq!(
            view.contact(slow.fresh_within(), view.since + ping_every),
            Contact::Fresh
        );
        assert_eq!(
            view.contact(slow.fresh_within(), view.since + 2 * ping_every),
            Contact::Fading
        );
    }

    fn clients() -> impl Iterator<Item = ClientId> {
        (1..=3_000).map(|port| ClientId::of_address(&InstanceKey::new(Host::parse("10.0.0.1").unwrap(), port)))
    }

    fn owner(view: &View, client: &ClientId) -> MemberId {
        match view.responsible_for(client) {
            Responsibility::Here => view.local,
            Responsibility::At(id) => id,
            Responsibility::Unknown => panic!("a node with a quorum knows the responsible member"),
        }
    }

    #[test]
    fn clients_are_spread_evenly() {
        let view = view(&[(1, true), (2, true), (3, true)]);
        let here = clients().filter(|client| owner(&view, client) == MemberId(1)).count();
        assert!((850..1_150).contains(&here), "{here} of 3000");
    }

    #[test]
    fn only_the_clients_of_a_lost_member_move() {
        let all = view(&[(1, true), (2, true), (3, true)]);
        let two = view(&[(1, true), (2, true), (3, false)]);
        for client in clients() {
            let (before, after) = (owner(&all, &client), owner(&two, &client));
            assert!(before == after || before == MemberId(3));
            assert_ne!(after, MemberId(3));
        }
    }

    #[test]
    fn without_a_majority_nobody_is_responsible() {
        let alone = view(&[(1, true), (2, false), (3, false)]);
        assert!(clients().all(|client| alone.responsible_for(&client) == Responsibility::Unknown));
    }

    #[test]
    fn a_single_member_is_responsible_for_all() {
        let alone = view(&[(1, true)]);
        assert!(clients().all(|client| alone.responsible_for(&client) == Responsibility::Here));
    }
}
