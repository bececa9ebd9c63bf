//! Collects what the probes have shown, and says what this member reports in its own probes.

use super::hand_over::{HandOver, Leader};
use super::lag::Lag;
use super::link::Link;
use super::machine::{STARVED_TIMERS, is_starved, late_timers};
use super::stray::Strays;
use crate::disk_space::Free;
use crate::fault::{Fault, Health, LinkFault};
use crate::proto::{Complaint, Probe};
use crate::status::{Role, Status};
use crate::timing::Timing;
use muster_model::MemberId;
use muster_runtime::Pauses;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A link without a fault is probed in one of this many rounds, unless it leads to the leader.
const QUIET_ROUNDS: u64 = 4;
/// A leader does not work if entries wait and it has applied none for this time.
const STALLED_AFTER: Duration = Duration::from_millis(1_500);
/// How long the report of a follower counts for a change of the leader. A follower sends two in a second.
const REPORT_KEPT: Duration = Duration::from_millis(1_500);
/// How long a follower calls a leader slow that has not served it. A leader that loses packets fails its followers in turns.
const COMPLAINT_KEPT: Duration = Duration::from_secs(30);
/// A leader that has not served a follower for this time is more than slow.
const STUCK_AFTER: Duration = Duration::from_secs(60);

/// The size of a probe.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Size {
    /// Several packets, like a write of a configuration.
    Large,
    /// Sent beside a large one while these fail.
    Small,
}

/// This member and its group at one moment.
pub(crate) struct Group {
    pub(crate) local: MemberId,
    pub(crate) status: Status,
    /// Whether it leads, and Raft accepts its writes because a majority has answered lately.
    pub(crate) has_lease: bool,
    /// How long an answered heartbeat lets a leader accept writes.
    pub(crate) lease: Duration,
    pub(crate) free_space: Free,
    pub(crate) is_disk_slow: bool,
    pub(crate) now: Instant,
}

impl Group {
    /// Returns the other members and their addresses. There are none for a member that the group has removed.
    fn others(&self) -> impl Iterator<Item = (MemberId, &str)> {
        let members = self.status.members.iter().map(|known| &known.member);
        let belongs = members.clone().any(|member| member.id == self.local);
        let others = members.filter(move |member| belongs && member.id != self.local);
        others.map(|member| (member.id, &*member.peer_address))
    }

    fn is_disk_full(&self) -> bool {
        self.free_space != Free::Enough
    }

    fn timing(&self) -> Timing {
        Timing::new(self.lease)
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = MemberId> {
        let voters = self.status.members.iter().filter(|known| known.voter);
        voters.map(|known| known.member.id)
    }
}

#[derive(Default)]
struct Peer {
    link: Link,
    /// Its last report, without the padding.
    report: Option<(Probe, Instant)>,
    /// Whether a probe of an examination is under way. The next one waits for it, so that one lost packet delays only one of them.
    is_examined: bool,
}

pub(crate) struct Monitor {
    lag: Lag,
    /// Whether this member has caught up since its start.
    has_loaded: bool,
    pub(crate) foreign: Strays,
    peers: BTreeMap<MemberId, Peer>,
    pub(crate) pauses: Pauses,
    /// The leader of the last round, if this member has followed one.
    followed: Option<MemberId>,
    /// The term in which this member has led in the last round, unless it hands over.
    led_term: Option<u64>,
    rounds: u64,
    /// The current term, and when it began here or its leader last served this member.
    served: (u64, Instant),
    /// The last term whose leader has not served this member, and when.
    unserved: Option<(u64, Instant)>,
    /// The last round in which this member was slow itself.
    slow_at: Option<Instant>,
    /// The applied index, and when it last grew or no entry waited.
    progress: (u64, Instant),
    /// The last term in which this member has handed over, and when.
    handed_over: Option<(u64, Instant)>,
    faults: Vec<Fault>,
}

impl Monitor {
    pub(crate) fn new(pauses: Pauses, now: Instant) -> Self {
        Self {
            lag: Lag::new(now),
            has_loaded: false,
            foreign: Strays::default(),
            peers: BTreeMap::new(),
            pauses,
            followed: None,
            led_term: None,
            rounds: 0,
            served: (0, now),
            unserved: None,
            slow_at: None,
            progress: (0, now),
            handed_over: None,
            faults: Vec::new(),
        }
    }

    pub(crate) fn health(&self, now: Instant) -> Health {
        Health {
            is_behind: self.is_behind(),
            is_returning: self.lag.is_behind() && self.lag.is_in_step(now),
            is_out_of_step: !self.lag.is_in_step(now),
            faults: self.faults.clone(),
        }
    }

    pub(crate) fn is_behind(&self) -> bool {
        self.lag.is_behind() || self.foreign.fault().is_some()
    }

    /// Begins a round. Returns the probes to send.
    pub(crate) fn begin_round(&mut self, group: &Group) -> Vec<(MemberId, Size)> {
        self.rounds += 1;
        self.note_last_pause();
        self.followed = group.status.leader.filter(|_| group.status.role == Role::Follower);
        let leads = group.status.role == Role::Leader && !self.is_handing_over(group);
        self.led_term = leads.then_some(group.status.term);
        self.peers.retain(|id, _| group.others().any(|(other, _)| other == *id));
        if self.leads_well(group) {
            self.lag.leads(group.now);
        }
        if self.is_slow(group) {
            self.slow_at = Some(group.now);
        }
        self.update_lag(group);
        self.update_faults(group);
        let probes_all = self.rounds.is_multiple_of(QUIET_ROUNDS) || !self.lag.is_in_step(group.now);
        let mut probes = Vec::new();
        for (id, _) in group.others() {
            let link = &self.peers.entry(id).or_default().link;
            if probes_all || group.status.leader == Some(id) || link.is_suspect(group.now) {
                probes.push((id, Size::Large));
            }
            if link.is_failing() {
                probes.push((id, Size::Small));
            }
        }
        probes
    }

    fn update_lag(&mut self, group: &Group) {
        self.lag.refuses_entries = group.free_space == Free::Critical;
        let leader_report = self.followed.and_then(|leader| self.recent_report(leader, group.now));
        // The leader may commit nothing for lack of this member. It still serves the writes that this member has missed, unless it has
        // restarted meanwhile.
        if self.lag.refuses_entries && leader_report.is_some_and(|report| report.has_loaded) {
            self.lag.leader_works();
        }
        self.lag.update(group.timing(), group.now);
    }

    /// Tells the links of the last pause of this process, which explains late probes.
    pub(crate) fn note_last_pause(&mut self) {
        let Some(ended) = self.pauses.last_of(Pauses::SHORTEST) else {
            return;
        };
        for peer in self.peers.values_mut() {
            peer.link.paused(ended);
        }
    }

    /// Returns the link to the leader, if further probes can show whether it loses packets.
    fn undecided_link_to_leader(&self) -> Option<&Link> {
        // The probes of a starved process are late anyway, and would only add to its load.
        if is_starved(&self.pauses) {
            return None;
        }
        let link = &self.peers.get(&self.followed?)?.link;
        link.is_undecided().then_some(link)
    }

    /// Whether this member probes its links as often as they answer.
    ///
    /// With two probes a second, it would take over 10 s to tell packet loss from chance. A hand-over needs a majority of the
    /// followers, so all begin when one of them has seen a late probe.
    pub(crate) fn is_examining(&self, now: Instant) -> bool {
        let Some(link) = self.undecided_link_to_leader() else {
            return false;
        };
        let mut reports = self.peers.values().filter_map(|peer| peer.report.as_ref());
        link.has_late_probes() || reports.any(|(report, at)| report.examines_leader && now < *at + REPORT_KEPT)
    }

    /// Returns the members that get the next probe of an examination. Call [`Monitor::examined`] when it has ended.
    ///
    /// All links take part, because that to the leader is compared with the others. One that fails does not: quick refusals would make it
    /// count as broken within milliseconds.
    pub(crate) fn examine(&mut self, now: Instant) -> Vec<MemberId> {
        let mut members = Vec::new();
        if !self.is_examining(now) {
            return members;
        }
        for (id, peer) in &mut self.peers {
            if peer.link.works() && !peer.is_examined {
                peer.is_examined = true;
                members.push(*id);
            }
        }
        members
    }

    pub(crate) fn examined(&mut self, member: MemberId) {
        if let Some(peer) = self.peers.get_mut(&member) {
            peer.is_examined = false;
        }
    }

    /// Returns what this member tells the others.
    pub(crate) fn report(&mut self, group: &Group) -> Probe {
        if self.served.0 < group.status.term {
            // A new leader begins with no time against it.
            self.served = (group.status.term, group.now);
        }
        self.lag.heard_of_term(group.status.term, group.now);
        let leads_well = self.leads_well(group);
        // Only the leader passes on here what it has heard. Otherwise a report could circle and never get old.
        let worked_at = match group.status.role {
            Role::Leader => self.lag.majority_worked_at().filter(|_| leads_well),
            _ => self.lag.in_step_at().filter(|_| !self.lag.is_behind()),
        };
        // A follower in step has a leader that serves, also while the follower itself still waits to come back.
        let followed_at = self.lag.in_step_at().filter(|_| group.status.role == Role::Follower);
        let ms_ago = |at: Instant| group.now.saturating_duration_since(at).as_millis() as u64;
        Probe {
            term: group.status.term,
            committed: leads_well.then_some(group.status.committed_index),
            in_step_ms_ago: worked_at.map(ms_ago),
            majority_worked_ms_ago: self.lag.majority_worked_at().max(followed_at).map(ms_ago),
            talks_with_majority: self.talks_with_majority(group),
            complaint: self.complaint(group).into(),
            can_take_over: self.can_take_over(group),
            late_timers: late_timers(&self.pauses),
            paused_ms_ago: self.pauses.last_of(Pauses::SHORTEST).map(ms_ago),
            examines_leader: self.undecided_link_to_leader().is_some_and(Link::has_late_probes),
            has_loaded: self.has_loaded,
            padding: bytes::Bytes::new(),
            is_for_voter: false,
        }
    }

    /// Records a probe that member `from` has sent.
    pub(crate) fn called(&mut self, from: MemberId, report: Probe, now: Instant) {
        if let Some(peer) = self.peers.get_mut(&from) {
            peer.link.called(now);
        }
        self.learn(from, report, now);
    }

    /// Records a probe of this member that was sent at `sent`, and has ended `now`.
    pub(crate) fn probed(&mut self, to: MemberId, size: Size, sent: Instant, now: Instant, is_answered: bool) {
        match (self.peers.get_mut(&to), size) {
            (Some(peer), Size::Large) => peer.link.probed(sent, now, is_answered),
            (Some(peer), Size::Small) => peer.link.probed_small(is_answered.then(|| now - sent)),
            (None, _) => {}
        }
    }

    /// Records the answer to a probe that was sent at `sent`.
    pub(crate) fn answered(&mut self, from: MemberId, report: Probe, sent: Instant, now: Instant) {
        if let Some(peer) = self.peers.get_mut(&from) {
            peer.link.expect_call(now);
            // Counted from `sent`, the news gets older with each member that passes it on. So it may circle.
            let age = report.majority_worked_ms_ago.map(Duration::from_millis);
            if let Some(at) = age.and_then(|age| sent.checked_sub(age)) {
                self.lag.majority_worked(at);
            }
        }
        self.learn(from, report, now);
    }

    /// Records that the leader of `term` has answered a large probe, and works.
    pub(crate) fn was_served(&mut self, term: u64, now: Instant) {
        self.served = self.served.max((term, now));
    }

    /// See [`Lag::was_in_step`].
    pub(crate) fn was_in_step(&mut self, at: Instant) {
        // A member that has started without a majority may never make the read that ends a start.
        self.has_loaded = true;
        self.lag.was_in_step(at);
    }

    /// See [`Lag::has_loaded`].
    pub(crate) fn has_loaded(&mut self, at: Instant) {
        self.has_loaded = true;
        self.lag.has_loaded(at);
    }

    /// Returns whom this member must hand over to, if it leads, and records that the hand-over begins. [`Leader::hand_over`] decides.
    pub(crate) fn hand_over(&mut self, group: &Group) -> Option<HandOver> {
        if group.status.role != Role::Leader || self.is_handing_over(group) {
            return None;
        }
        let now = group.now;
        let leader = Leader {
            term: group.status.term,
            voters: group.voters().count(),
            talks_with_majority: self.talks_with_majority(group),
            has_lease: group.has_lease,
            is_starved: is_starved(&self.pauses),
            handed_over_at: self.handed_over.map(|(_, at)| at),
        };
        let mut reports: Vec<_> = group
            .voters()
            .filter_map(|id| Some((id.0, self.recent_report(id, now)?)))
            .collect();
        if !leader.talks_with_majority {
            // A hand-over stops the heartbeats, and a successor that lacks entries cannot win. Another candidate would win, and
            // begin a long snapshot again.
            reports.retain(|(id, _)| !self.is_catching_up(MemberId(*id), group));
        }
        let hand_over = leader.hand_over(&reports, now)?;

        self.handed_over = Some((leader.term, now));
        self.led_term = None;
        if hand_over.reason == Complaint::Unserved {
            // The followers have waited this long before they complained.
            let unserved_since = now.checked_sub(group.timing().leader_replaced_within).unwrap_or(now);
            self.lag.was_out_of_step_since(unserved_since);
        }
        Some(hand_over)
    }

    /// Returns the time in which a majority of the voters answers this member. If fewer answer, it is that of the slowest one.
    pub(crate) fn round_trip_to_majority(&self, group: &Group) -> Duration {
        let links = group.voters().filter_map(|id| Some(&self.peers.get(&id)?.link));
        let mut round_trips: Vec<_> = links.filter(|link| link.works()).filter_map(Link::round_trip).collect();
        round_trips.sort_unstable();
        // This member is a part of the majority.
        round_trips.truncate(group.voters().count() / 2);
        round_trips.pop().unwrap_or_default()
    }

    /// Whether `member` has reported lately that it can take over.
    pub(crate) fn offers_to_take_over(&self, member: MemberId, now: Instant) -> bool {
        self.recent_report(member, now)
            .is_some_and(|report| report.can_take_over)
    }

    fn recent_report(&self, member: MemberId, now: Instant) -> Option<&Probe> {
        let (report, at) = self.peers.get(&member)?.report.as_ref()?;
        (now < *at + REPORT_KEPT).then_some(report)
    }

    /// Whether a follower lacks entries of this leader, and can get them.
    fn is_catching_up(&self, follower: MemberId, group: &Group) -> bool {
        let last = Some(group.status.last_log_index);
        let mut members = group.status.members.iter();
        let lacks_entries = members.any(|it| it.member.id == follower && it.matched_index < last);
        lacks_entries && self.talks_with(follower, group.now)
    }

    fn is_handing_over(&self, group: &Group) -> bool {
        self.handed_over.is_some_and(|(term, at)| {
            term == group.status.term && group.now < at + group.timing().majority_works_within
        })
    }

    fn learn(&mut self, from: MemberId, mut report: Probe, now: Instant) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let age = report.in_step_ms_ago.map(Duration::from_millis);
        if let Some(at) = age.and_then(|age| now.checked_sub(age)) {
            self.lag.majority_worked(at);
            // A leader is not behind a follower that it has served. A starved leader can lack its lease at the start of each round.
            if self.led_term == Some(report.term) {
                // The follower may have been in step with the process that has led this term before a restart.
                self.has_loaded |= at >= self.lag.started;
                self.lag.was_in_step(at);
            }
        }
        match report.committed {
            // The other followers can be too slow to be in step, and still store what this member lacks.
            Some(committed) if committed > self.progress.0 => self.lag.majority_worked(now),
            Some(_) => self.lag.leader_works(),
            None => {}
        }
        // After the news of the majority, whose age would otherwise count against the time to catch up.
        self.lag.heard_of_term(report.term, now);
        let paused_ago = report.paused_ms_ago.map(Duration::from_millis);
        if let Some(at) = paused_ago.and_then(|age| now.checked_sub(age)) {
            peer.link.paused(at);
        }
        report.padding = bytes::Bytes::new();
        peer.report = Some((report, now));
    }

    /// Whether this member leads, and commits its entries.
    fn leads_well(&mut self, group: &Group) -> bool {
        let (status, (applied, since)) = (&group.status, self.progress);
        if status.applied_index != applied || status.applied_index >= status.last_log_index {
            self.progress = (status.applied_index, group.now);
        } else if group.now >= since + STALLED_AFTER {
            return false;
        }
        group.has_lease && !self.is_handing_over(group)
    }

    fn complaint(&mut self, group: &Group) -> Complaint {
        let (term, served_at) = self.served;
        if group.status.role != Role::Follower {
            return Complaint::None;
        }
        // A process that does not run sends no probes, which is not the leader's fault.
        if group.now >= served_at + group.timing().leader_replaced_within + self.pauses.away_since(served_at) {
            // A slow member cannot tell whose fault it is. It must not replace the leader when both have recovered.
            self.unserved = (!self.was_slow_lately(group)).then_some((term, group.now));
            return Complaint::Unserved;
        }
        let was_unserved = self
            .unserved
            .is_some_and(|(of, at)| of == term && group.now < at + COMPLAINT_KEPT);
        let to_leader = group.status.leader.and_then(|leader| self.peers.get(&leader));
        let is_lossy = to_leader.is_some_and(|peer| self.has_majority(group, |link| peer.link.is_worse_than(link)));
        if was_unserved || is_lossy {
            Complaint::Slow
        } else {
            Complaint::None
        }
    }

    /// Whether the disk, the CPU or the links of this member would make it a slow leader.
    fn is_slow(&self, group: &Group) -> bool {
        let has_peers = self.has_majority(group, |_| true);
        let is_far = has_peers && !self.has_majority(group, |link| link.is_quick(group.lease));
        group.is_disk_slow || is_starved(&self.pauses) || is_far
    }

    /// When all members recover at once, the leader needs a moment before it serves them again.
    fn was_slow_lately(&self, group: &Group) -> bool {
        self.is_slow(group)
            || self
                .slow_at
                .is_some_and(|at| group.now < at + group.timing().leader_replaced_within)
    }

    /// Whether this member offers to replace the leader.
    ///
    /// A slow member offers that only if the leader seems stuck. Otherwise the leadership would travel among equally slow members.
    fn can_take_over(&self, group: &Group) -> bool {
        let (_, served_at) = self.served;
        let is_leader_stuck = group.now >= served_at + STUCK_AFTER;
        let can_lead = !group.is_disk_full() && self.has_majority(group, Link::works);
        can_lead && (is_leader_stuck || !self.was_slow_lately(group))
    }

    /// Whether this member and the other followers to which it has a `good` link are a majority of the voters.
    fn has_majority(&self, group: &Group, good: impl Fn(&Link) -> bool) -> bool {
        let works = |id: &MemberId| match self.peers.get(id) {
            Some(peer) => good(&peer.link) && group.status.leader != Some(*id),
            None => *id == group.local,
        };
        group.status.initialized && group.voters().filter(works).count() * 2 > group.voters().count()
    }

    /// Whether calls to another member and its calls both work.
    pub(crate) fn talks_with(&self, id: MemberId, now: Instant) -> bool {
        self.peers.get(&id).is_some_and(|peer| peer.link.works_both_ways(now))
    }

    /// Whether the calls to another member keep failing.
    pub(crate) fn cannot_call(&self, id: MemberId) -> bool {
        self.peers.get(&id).is_some_and(|peer| peer.link.is_broken())
    }

    /// Returns the members whose Raft calls this one ignores, as if their links were cut in both directions.
    ///
    /// These are the members that talk with no majority and that this one cannot call, while it belongs to a connected majority. As
    /// leaders they could not serve it, and their heartbeats would keep it from voting for a member that can.
    pub(crate) fn ignored(&self, group: &Group) -> Vec<MemberId> {
        let has_majority = |peer: &Peer| peer.report.as_ref().map(|(report, _)| report.talks_with_majority);
        let is_hub = |peer: &Peer| peer.link.works_both_ways(group.now) && has_majority(peer) == Some(true);
        if !self.talks_with_majority(group) && !self.peers.values().any(is_hub) {
            return Vec::new();
        }
        let ignored = (self.peers.iter())
            .filter(|(_, peer)| peer.link.only_receives(group.now) && has_majority(peer) == Some(false));
        ignored.map(|(id, _)| *id).collect()
    }

    /// Whether this member and those with which calls work in both directions are a majority of the voters.
    fn talks_with_majority(&self, group: &Group) -> bool {
        // A member with an empty folder answers probes, but is in no term and stores nothing.
        let takes_part = |peer: &Peer| peer.report.as_ref().is_some_and(|(report, _)| report.term > 0);
        let talks = |id: &MemberId| match self.peers.get(id) {
            Some(peer) => peer.link.works_both_ways(group.now) && takes_part(peer),
            None => *id == group.local,
        };
        group.status.initialized && group.voters().filter(talks).count() * 2 > group.voters().count()
    }

    /// Names the faults again.
    pub(crate) fn update_faults(&mut self, group: &Group) {
        let is_starved = is_starved(&self.pauses);
        let of_machine = [
            group.is_disk_full().then_some(Fault::DiskFull),
            group.is_disk_slow.then_some(Fault::SlowDisk),
            is_starved.then_some(Fault::Starved),
            self.foreign.fault(),
            self.foreign.duplicate(),
        ];
        let local = group.status.members.iter().find(|known| known.member.id == group.local);
        let of_link = |(member, address): (MemberId, &str)| {
            let peer = self.peers.get(&member)?;
            let is_waiting_for_cpu = is_starved
                || peer
                    .report
                    .as_ref()
                    .is_some_and(|(report, _)| report.late_timers >= STARVED_TIMERS);
            let (fault, address) = match peer.link.fault()? {
                LinkFault::Lossy | LinkFault::Far { .. } if is_waiting_for_cpu => return None,
                LinkFault::NoCalls => (LinkFault::NoCalls, local?.member.peer_address.clone()),
                fault => (fault, address.to_owned()),
            };
            self.foreign.link_fault(member, address, fault)
        };
        let faults = of_machine
            .into_iter()
            .flatten()
            .chain(group.others().filter_map(of_link));
        self.faults = faults.collect();
    }
}

#[cfg(test)]
mod tests;
