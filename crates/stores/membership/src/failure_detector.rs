//! The rules that decide which members are alive. Pure: the time is an argument.

use crate::ping::Ping;
use crate::report::{MemberInfo, Refusal};
use crate::view::{MemberView, View};
use muster_model::{Member, MemberId};
use muster_runtime::CLOCK_ERROR_MS_MAX;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// How long a refusal counts after the last refused ping. It outlasts pings that time out, and a restart of the member.
const REFUSAL_KEPT: Duration = Duration::from_secs(10);

/// What this node knows about one other member.
#[derive(Default)]
struct PeerHealth {
    /// When it last answered a ping of this node.
    answered: Option<Instant>,
    /// When it last sent a ping to this node.
    called: Option<Instant>,
    /// When another living member last reported that it still hears this one.
    indirect_ack: Option<Instant>,
    alive: bool,
    ready: bool,
    /// What its last ping says, and what the current epoch has of it.
    says_behind: bool,
    is_behind: bool,
    skew_ms: i64,
    /// The members that call it, as its last ping says.
    heard: Vec<u64>,
    known: MemberInfo,
    /// Its last refusal since it has answered a ping.
    refused: Option<(Refusal, Instant)>,
}

impl PeerHealth {
    /// Whether the member has answered this node *and* called it, each within `dead_after`, and its clock is about
    /// right.
    ///
    /// The other members ignore writes whose time lies in the future. So a member with a wrong clock must not be
    /// responsible for clients.
    ///
    /// For a member that is alive already, an indirect ack replaces missing calls for another `dead_after`, so that a
    /// few lost pings do not make it dead. Nothing replaces missing answers.
    fn is_alive(&self, now: Instant, dead_after: Duration) -> bool {
        let within =
            |at: Option<Instant>, limit: Duration| at.is_some_and(|at| now.saturating_duration_since(at) < limit);
        self.has_same_time()
            && within(self.answered, dead_after)
            && (within(self.called, dead_after)
                || (self.alive && within(self.indirect_ack, dead_after) && within(self.called, dead_after * 2)))
    }

    /// Whether its clock and that of this node can both be right.
    fn has_same_time(&self) -> bool {
        self.skew_ms.unsigned_abs() <= CLOCK_ERROR_MS_MAX
    }

    fn last_seen(&self) -> Option<Instant> {
        self.answered.max(self.called)
    }
}

/// The list of members and what this node knows about each of them.
pub(crate) struct FailureDetector {
    local: MemberId,
    dead_after: Duration,
    members: BTreeMap<MemberId, Member>,
    /// Whether `members` is the list that the group stores. Until then it is the configured one.
    from_group: bool,
    peers: BTreeMap<MemberId, PeerHealth>,
    ready: bool,
    /// Whether a majority has gone on without this node.
    is_behind: bool,
    /// Whether this node has reached a majority since its start.
    has_had_quorum: bool,
    epoch: u64,
    since: Instant,
}

impl FailureDetector {
    pub(crate) fn new(local: MemberId, members: Vec<Member>, dead_after: Duration, now: Instant) -> Self {
        let mut detector = Self {
            local,
            dead_after,
            members: BTreeMap::new(),
            from_group: false,
            peers: BTreeMap::new(),
            ready: false,
            has_had_quorum: false,
            is_behind: false,
            epoch: 0,
            since: now,
        };
        detector.replace_members(members, now);
        detector
    }

    /// Replaces the list of members by the one that the group stores.
    pub(crate) fn set_members(&mut self, members: Vec<Member>, now: Instant) {
        if !self.from_group {
            self.from_group = true;
            self.begin_epoch(now);
        }
        self.replace_members(members, now);
    }

    fn replace_members(&mut self, members: Vec<Member>, now: Instant) {
        let before: Vec<_> = self.members.keys().copied().collect();
        self.members = members.into_iter().map(|member| (member.id, member)).collect();
        let local = self.local;
        self.peers.retain(|id, _| self.members.contains_key(id));
        for id in self.members.keys().filter(|id| **id != local) {
            // A new member is dead until it answers: it must not become responsible for clients before its process
            // runs.
            self.peers.entry(*id).or_default();
        }
        if !self.members.keys().eq(&before) {
            self.begin_epoch(now);
        }
    }

    pub(crate) fn set_ready(&mut self, ready: bool) {
        self.ready = ready;
    }

    pub(crate) fn set_behind(&mut self, is_behind: bool) {
        self.is_behind = is_behind;
    }

    pub(crate) fn is_behind(&self) -> bool {
        self.is_behind
    }

    /// Whether this node may tell another one that it is no member. A node that is not ready cannot take over its clients, and one that
    /// has started alone has only the list on its disk, which can be older than that of the caller.
    pub(crate) fn knows_members(&self) -> bool {
        self.is_ready() && self.has_had_quorum
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ready && !self.is_behind
    }

    pub(crate) fn peers(&self) -> impl Iterator<Item = &Member> {
        self.members.values().filter(|member| member.id != self.local)
    }

    /// Records that `from` has answered a ping of this node. Ignored if `from` is not a member.
    pub(crate) fn record_answer(&mut self, from: MemberId, ping: &Ping, skew_ms: i64, now: Instant) {
        self.record(from, ping, Some(skew_ms), now, |peer| {
            peer.answered = Some(now);
            peer.known.ping_error = None;
            peer.refused = None;
        });
    }

    /// Records why a ping to `member` has failed.
    pub(crate) fn record_failure(&mut self, member: MemberId, error: String) {
        if let Some(peer) = self.peers.get_mut(&member) {
            peer.known.ping_error = Some(error);
        }
    }

    pub(crate) fn record_refusal(&mut self, member: MemberId, refusal: Refusal, now: Instant) {
        if let Some(peer) = self.peers.get_mut(&member) {
            peer.refused = Some((refusal, now));
        }
    }

    pub(crate) fn refusals(&self, now: Instant) -> Vec<(Member, Refusal)> {
        let refusal_of = |member: &Member| {
            let (refusal, at) = self.peers.get(&member.id)?.refused.as_ref()?;
            (now < *at + REFUSAL_KEPT).then(|| (member.clone(), refusal.clone()))
        };
        self.peers().filter_map(refusal_of).collect()
    }

    /// What this node knows about each other member, for operators.
    pub(crate) fn known(&self) -> BTreeMap<MemberId, MemberInfo> {
        self.peers.iter().map(|(id, peer)| (*id, peer.known.clone())).collect()
    }

    /// Records that `from` has sent a ping to this node. Ignored if `from` is not a member. Without `skew_ms`, the last known
    /// difference between the clocks stays.
    pub(crate) fn record_call(&mut self, from: MemberId, ping: &Ping, skew_ms: Option<i64>, now: Instant) {
        self.record(from, ping, skew_ms, now, |peer| peer.called = Some(now));
    }

    fn record(
        &mut self,
        from: MemberId,
        ping: &Ping,
        skew_ms: Option<i64>,
        now: Instant,
        set: impl Fn(&mut PeerHealth),
    ) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        set(peer);
        peer.ready = ping.ready;
        peer.says_behind = ping.behind;
        peer.skew_ms = skew_ms.unwrap_or(peer.skew_ms);
        peer.heard.clone_from(&ping.heard);
        peer.known.report.clone_from(&ping.report);
        if peer.alive {
            for (id, other) in self.peers.iter_mut().filter(|(id, _)| **id != from) {
                if ping.has_heard(*id) {
                    other.indirect_ack = Some(now);
                }
            }
        }
    }

    /// Returns the members that have called this node within `dead_after`.
    pub(crate) fn heard(&self, now: Instant) -> Vec<u64> {
        self.peers
            .iter()
            .filter(|(_, peer)| {
                peer.called
                    .is_some_and(|at| now.saturating_duration_since(at) < self.dead_after)
            })
            .map(|(id, _)| id.0)
            .collect()
    }

    /// Returns how far the clock of this node is ahead of the others (negative: behind), in milliseconds, if it is
    /// wrong: another member that is not behind has another time, and shares it with more members than this node does.
    ///
    /// So a node gives way only to one with more support, and the clocks never stop all nodes.
    pub(crate) fn clock_error_ms(&self, now: Instant) -> Option<i64> {
        let reachable = self.peers.iter().filter(|(_, peer)| {
            peer.last_seen()
                .is_some_and(|at| now.saturating_duration_since(at) < self.dead_after)
        });
        let own_support = reachable.clone().filter(|(_, peer)| peer.has_same_time()).count();
        // Only members that it hears count. Otherwise it could give way to this node at the same time.
        let support = |peer: &PeerHealth| {
            let heard = reachable.clone().filter(|(id, _)| peer.heard.contains(&id.0));
            heard
                .filter(|(_, other)| other.skew_ms.abs_diff(peer.skew_ms) <= CLOCK_ERROR_MS_MAX)
                .count()
        };
        let peers = reachable.clone().map(|(_, peer)| peer);
        let better = peers.filter(|peer| !peer.has_same_time() && !peer.says_behind && support(peer) > own_support);
        better.map(|peer| -peer.skew_ms).min_by_key(|ms| ms.abs())
    }

    /// Returns the view at `now`. Begins a new epoch if a member has died, fallen behind or returned since the last call.
    pub(crate) fn view(&mut self, now: Instant) -> View {
        let mut changed = false;
        for peer in self.peers.values_mut() {
            let alive = peer.is_alive(now, self.dead_after);
            let is_behind = alive && peer.says_behind;
            changed |= alive != peer.alive || is_behind != peer.is_behind;
            (peer.alive, peer.is_behind) = (alive, is_behind);
        }
        if changed {
            self.begin_epoch(now);
        }
        let members: Vec<_> = self
            .members
            .values()
            .map(|member| match self.peers.get(&member.id) {
                Some(peer) => MemberView {
                    member: member.clone(),
                    alive: peer.alive,
                    ready: peer.ready && peer.alive,
                    is_behind: peer.is_behind,
                    last_seen: peer.last_seen(),
                    skew_ms: peer.skew_ms,
                },
                None => MemberView {
                    member: member.clone(),
                    alive: true,
                    ready: self.is_ready(),
                    is_behind: self.is_behind,
                    last_seen: Some(now),
                    skew_ms: 0,
                },
            })
            .collect();
        let alive = members.iter().filter(|seen| seen.alive).count();
        let belongs = self.from_group && self.members.contains_key(&self.local);
        // A node that is not on the list has no quorum, however many members it sees.
        let quorum = belongs && alive * 2 > members.len();
        self.has_had_quorum |= quorum;
        View {
            local: self.local,
            belongs,
            quorum,
            members,
            epoch: self.epoch,
            since: self.since,
        }
    }

    fn begin_epoch(&mut self, now: Instant) {
        self.epoch += 1;
        self.since = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEAD_AFTER: Duration = Duration::from_secs(3);

    fn member(id: u64) -> Member {
        Member {
            id: MemberId(id),
            client_address: format!("10.0.0.{id}:8848"),
            peer_address: format!("10.0.0.{id}:9849"),
        }
    }

    #[allow(clippy::disallowed_methods, reason = "any instant does as the start")]
    fn detector(count: u64) -> (FailureDetector, Instant) {
        let start = Instant::now();
        let members = (1..=count).map(member).collect();
        (FailureDetector::new(MemberId(1), members, DEAD_AFTER, start), start)
    }

    fn ping(heard: &[u64]) -> Ping {
        Ping {
            heard: heard.to_vec(),
            ready: true,
            ..Ping::default()
        }
    }

    fn alive(view: &View) -> Vec<u64> {
        view.living_peers().map(|member| member.id.0).collect()
    }

    #[test]
    fn the_others_take_over_the_clients_of_a_member_that_is_behind() {
        let (mut detector, start) = detector(2);
        detector.set_members(vec![member(1), member(2)], start);
        let mut view_after = |behind| {
            let ping = Ping { behind, ..ping(&[1]) };
            detector.record_answer(MemberId(2), &ping, 0, start);
            detector.record_call(MemberId(2), &ping, None, start);
            detector.view(start)
        };
        let has_all = |view: &View| (0..64).all(|hash| view.responsible_for_hash(hash) == crate::Responsibility::Here);
        let views = [false, true, false].map(&mut view_after);
        assert_eq!(views.each_ref().map(has_all), [false, true, false]);
        assert!(views[0].epoch < views[1].epoch && views[1].epoch < views[2].epoch);
    }

    #[test]
    fn a_peer_that_answers_but_never_calls_is_not_alive() {
        let (mut detector, start) = detector(3);
        detector.record_answer(MemberId(2), &ping(&[1]), 0, start);
        detector.record_call(MemberId(3), &ping(&[1]), None, start);
        assert_eq!(alive(&detector.view(start)), [0u64; 0]);
        detector.record_call(MemberId(2), &ping(&[1]), None, start);
        assert_eq!(alive(&detector.view(start)), [2]);
    }

    #[test]
    fn an_indirect_ack_does_not_replace_a_missing_answer() {
        let (mut detector, start) = detector(3);
        for id in [2, 3] {
            detector.record_answer(MemberId(id), &ping(&[]), 0, start);
            detector.record_call(MemberId(id), &ping(&[]), None, start);
        }
        assert_eq!(alive(&detector.view(start)), [2, 3]);
        let later = start + DEAD_AFTER;
        detector.record_answer(MemberId(3), &ping(&[2]), 0, later);
        detector.record_call(MemberId(3), &ping(&[2]), None, later);
        assert_eq!(alive(&detector.view(later)), [3]);
    }

    #[test]
    fn an_indirect_ack_replaces_missing_calls_for_another_dead_after() {
        let (mut detector, start) = detector(3);
        for id in [2, 3] {
            detector.record_answer(MemberId(id), &ping(&[]), 0, start);
            detector.record_call(MemberId(id), &ping(&[]), None, start);
        }
        detector.view(start);
        for (after, expected) in [(DEAD_AFTER, vec![2, 3]), (DEAD_AFTER * 2, vec![3])] {
            let later = start + after;
            detector.record_answer(MemberId(2), &ping(&[]), 0, later);
            detector.record_answer(MemberId(3), &ping(&[2]), 0, later);
            detector.record_call(MemberId(3), &ping(&[2]), None, later);
            assert_eq!(alive(&detector.view(later)), expected);
        }
    }

    #[test]
    fn a_clock_is_wrong_if_more_members_share_another_time() {
        let (mut detector, start) = detector(5);
        let off = 2 * CLOCK_ERROR_MS_MAX as i64;
        for (id, skew_ms, heard) in [(2, 0, [1, 3, 4]), (3, off, [1, 2, 4]), (4, off + 1_000, [1, 2, 3])] {
            detector.record_answer(MemberId(id), &ping(&heard), skew_ms, start);
        }
        assert_eq!(detector.clock_error_ms(start), None, "two members agree and two differ");
        detector.record_answer(MemberId(5), &ping(&[1, 2, 3, 4]), off, start);
        assert_eq!(detector.clock_error_ms(start), Some(-off));
        assert_eq!(detector.clock_error_ms(start + DEAD_AFTER), None, "no member answers");
    }

    /// Returns the members that are neither behind nor have a wrong clock. The arguments take the index of a member.
    fn serving(
        minutes: &[i64],
        is_linked: impl Fn(usize, usize) -> bool,
        is_behind: impl Fn(usize) -> bool,
    ) -> Vec<usize> {
        let id = |index: usize| index as u64 + 1;
        let neighbours = |of: usize| -> Vec<_> {
            let others = (0..minutes.len()).filter(|other| *other != of);
            others
                .filter(|other| is_linked(of.min(*other), of.max(*other)))
                .collect()
        };
        let serves = |own: &usize| {
            let (mut detector, now) = detector(minutes.len() as u64);
            detector.local = MemberId(id(*own));
            detector.peers.clear();
            detector.set_members((1..=minutes.len() as u64).map(member).collect(), now);
            for other in neighbours(*own) {
                let ping = Ping {
                    heard: neighbours(other).into_iter().map(id).collect(),
                    behind: is_behind(other),
                    ..ping(&[])
                };
                let skew_ms = (minutes[other] - minutes[*own]) * 60_000;
                detector.record_answer(MemberId(id(other)), &ping, skew_ms, now);
            }
            !is_behind(*own) && detector.clock_error_ms(now).is_none()
        };
        (0..minutes.len()).filter(serves).collect()
    }

    #[test]
    fn the_members_with_the_most_common_time_serve() {
        let serving = |minutes| serving(minutes, |_, _| true, |_| false);
        assert_eq!(serving(&[-10, 0, 0]), [1, 2]);
        assert_eq!(serving(&[-10, -20, 0]), [0, 1, 2]);
        assert_eq!(serving(&[-10, -20, 10, 0, 0]), [3, 4]);
        assert_eq!(serving(&[-4, 0, 4]), [0, 1, 2]);
    }

    #[test]
    fn no_clocks_stop_all_members_whichever_links_are_broken_and_whoever_is_behind() {
        for (clocks, links) in (0..4_usize.pow(4)).flat_map(|clocks| (0..1 << 6).map(move |links| (clocks, links))) {
            let minutes = [0, 1, 2, 3].map(|index| [0, 4, 8, 20][clocks >> (2 * index) & 3]);
            let is_linked = |low: usize, high: usize| links >> (high * (high - 1) / 2 + low) & 1 == 1;
            // All orders of the clocks are tried, so it does not matter which two members are behind.
            for behind in [0, 2] {
                let serving = serving(&minutes, is_linked, |index| index < behind);
                assert!(!serving.is_empty(), "{minutes:?}, links {links:06b}, {behind} behind");
            }
        }
    }

    #[test]
    fn an_epoch_begins_when_members_change_or_when_one_dies_or_returns() {
        let (mut detector, start) = detector(2);
        let first = detector.view(start).epoch;
        detector.set_ready(true);
        assert_eq!(detector.view(start).epoch, first);
        detector.record_answer(MemberId(2), &ping(&[]), 0, start);
        detector.record_call(MemberId(2), &ping(&[]), None, start);
        let second = detector.view(start).epoch;
        assert!(second > first);
        assert_eq!(detector.view(start + Duration::from_secs(1)).epoch, second);
        let view = detector.view(start + DEAD_AFTER);
        assert!(view.epoch > second && view.since == start + DEAD_AFTER);
        detector.set_members(vec![member(1)], start + DEAD_AFTER);
        assert!(detector.view(start + DEAD_AFTER).epoch > view.epoch);
    }

    #[test]
    fn a_node_that_is_only_configured_belongs_to_no_group_and_has_no_quorum() {
        let (mut detector, start) = detector(2);
        detector.record_answer(MemberId(2), &ping(&[]), 0, start);
        detector.record_call(MemberId(2), &ping(&[]), None, start);
        let view = detector.view(start);
        assert_eq!(alive(&view), [2]);
        assert!(!view.belongs && !view.quorum);
        detector.set_members(vec![member(1), member(2)], start);
        let named = detector.view(start);
        assert!(named.belongs && named.quorum && named.epoch > view.epoch);
        detector.set_members(vec![member(2), member(3)], start);
        assert!(!detector.view(start).belongs);
    }

    #[test]
    fn a_quorum_counts_all_members_of_the_group() {
        let (mut detector, start) = detector(4);
        detector.set_members((1..=4).map(member).collect(), start);
        detector.record_answer(MemberId(2), &ping(&[]), 0, start);
        detector.record_call(MemberId(2), &ping(&[]), None, start);
        assert!(!detector.view(start).quorum, "two of four");
        detector.set_members(vec![member(1), member(2), member(3)], start);
        assert!(detector.view(start).quorum, "two of three");
        detector.set_members(vec![member(2)], start);
        assert!(!detector.view(start).quorum, "this node is no longer a member");
    }
}
