//! Decides for each client whether it has a list without the instances, from what all members know of it. Pure.
//!
//! All times are milliseconds before now, so the smaller one is the later one.

use crate::drain_times::{ANSWER, POLL, RECONNECT};
use crate::proto::{DrainClient, DrainClientKind as ClientKind, DrainFacts};
use muster_admin_model::drains::{Blocker, Kind, Reason, WATCH_APP};
use muster_model::MemberId;
use std::cmp::Reverse;
use std::collections::BTreeMap;

const ANSWER_MS: u64 = ANSWER.as_millis() as u64;
pub(super) const POLL_MS: u64 = POLL.as_millis() as u64;

#[derive(Clone, Copy)]
pub(super) struct Times {
    /// When the first member has withdrawn the instances. `None` if none has ever offered them.
    pub(super) begun_ago: Option<u64>,
    /// When the last one has.
    pub(super) changed_ago: u64,
    /// When the records of a member were last lost.
    pub(super) lost_ago: Option<u64>,
}

pub(super) enum Standing {
    /// This number of clients has the list.
    Confirmed(usize),
    /// With the time after which the client counts as gone. `None` while it is connected.
    Awaited(Blocker, Option<u64>),
}

/// A client as one member knows it.
#[derive(Clone, Copy)]
struct Record<'a> {
    member: MemberId,
    facts: &'a DrainFacts,
    client: &'a DrainClient,
}

impl Record<'_> {
    fn asked_ago(&self) -> u64 {
        self.client
            .asked_ms_ago
            .first()
            .copied()
            .unwrap_or(self.client.seen_ms_ago)
    }

    fn awaited(&self, kind: Kind, reason: Reason, text: String, ms: Option<u64>) -> Standing {
        let mut blocker = Blocker::new(kind, reason, &self.client.address, text);
        blocker.detail = detail(self.client);
        Standing::Awaited(blocker, ms)
    }

    fn not_confirmed(&self, ms: Option<u64>) -> Standing {
        let text = format!(
            "subscriber {} at member {} has not confirmed",
            self.client.address, self.member
        );
        self.awaited(Kind::Subscriber, Reason::NotConfirmed, text, ms)
    }
}

/// What stays the same when a client connects again: its host, its user agent and its application.
pub(super) fn program(client: &DrainClient) -> (&str, &str, &str) {
    let host = client
        .address
        .rsplit_once(':')
        .map_or(&*client.address, |(host, _)| host);
    (host, &client.agent, &client.app)
}

/// What a client says about itself.
pub(super) fn detail(client: &DrainClient) -> Option<String> {
    match (client.agent.as_str(), client.app.as_str()) {
        ("", "") => None,
        (agent, "") => Some(agent.to_owned()),
        (agent, app) => Some(format!("{agent}, app {app}")),
    }
}

fn records<'a>(members: &[(MemberId, &'a DrainFacts)], kind: ClientKind) -> Vec<Record<'a>> {
    let mut records = Vec::new();
    for &(member, facts) in members {
        let of_kind = facts.clients.iter().filter(|client| client.kind() == kind);
        records.extend(of_kind.map(|client| Record { member, facts, client }));
    }
    records
}

/// Leaves out the connected subscribers that have confirmed, because the members count those.
pub(super) fn standings(members: &[(MemberId, &DrainFacts)], times: Times) -> Vec<Standing> {
    let connected = records(members, ClientKind::Connected);
    let mut all = departed(&records(members, ClientKind::Left), &connected, times);
    let silent = connected.iter().filter(|it| !it.client.has_acked);
    all.extend(silent.map(|it| it.not_confirmed(None)));

    let mut subscribers = BTreeMap::<_, Vec<_>>::new();
    for record in records(members, ClientKind::Datagrams) {
        let key = (&record.client.address, &record.client.clusters);
        subscribers.entry(key).or_default().push(record);
    }
    all.extend(subscribers.values().map(|records| subscriber(records, times)));
    all.extend(last_polls(members, times).iter().map(|last| poller(last, times)));
    all
}

/// The clients that only poll, and that the drain waits for.
pub(super) fn pollers<'a>(members: &[(MemberId, &'a DrainFacts)], times: Times) -> Vec<&'a DrainClient> {
    last_polls(members, times).iter().map(|it| it.client).collect()
}

/// For each of the [`pollers`], the record of the member that it has asked last.
fn last_polls<'a>(members: &[(MemberId, &'a DrainFacts)], times: Times) -> Vec<Record<'a>> {
    let mut by_client = BTreeMap::<_, Vec<_>>::new();
    for record in records(members, ClientKind::Polls) {
        let key = (&record.client.address, &record.client.clusters, &record.client.agent);
        by_client.entry(key).or_default().push(record);
    }
    let last_poll = |records: Vec<Record<'a>>| {
        let last = *records.iter().min_by_key(|it| it.asked_ago())?;
        is_polling(&records, last.asked_ago(), times).then_some(last)
    };
    by_client.into_values().filter_map(last_poll).collect()
}

/// The subscribers that have lost their connections with an old list, and are not back.
///
/// A client has another port when it is back. So each new subscription of the same program stands for one subscriber that has left.
fn departed<'a>(left: &[Record<'a>], connected: &[Record<'a>], times: Times) -> Vec<Standing> {
    let Some(begun_ago) = times.begun_ago else {
        return Vec::new();
    };
    let reconnect_ms = RECONNECT.as_millis() as u64;
    // A program that has left earlier has probably ended.
    let recent_ago = begun_ago.saturating_add(reconnect_ms);
    let mut left: Vec<_> = left.iter().filter(|it| it.client.seen_ms_ago <= recent_ago).collect();
    // The latest departure chooses first, because it has the fewest subscriptions that can be its return.
    left.sort_by_key(|it| it.client.seen_ms_ago);

    let mut subscriptions = Subscriptions::of(connected);
    let mut missing = Vec::new();
    for record in left {
        let left_ago = record.client.seen_ms_ago;
        // A subscription from before the drain cannot be the return of a subscriber that has left during it.
        let oldest_return_ago = if left_ago <= begun_ago { begun_ago } else { recent_ago };
        if !subscriptions.take_latest(record.client, oldest_return_ago) {
            let text = format!("subscriber {} has left without confirming", record.client.address);
            let back_in = reconnect_ms.saturating_sub(left_ago);
            missing.push(record.awaited(Kind::Subscriber, Reason::Left, text, Some(back_in)));
        }
    }
    missing
}

/// The ages of the subscriptions of each [`program`], the latest one last.
struct Subscriptions<'a>(BTreeMap<(&'a str, &'a str, &'a str), Vec<u64>>);

impl<'a> Subscriptions<'a> {
    fn of(connected: &[Record<'a>]) -> Self {
        let mut by_program = BTreeMap::<_, Vec<u64>>::new();
        for record in connected {
            let age = record.client.asked_ms_ago.first();
            by_program.entry(program(record.client)).or_default().extend(age);
        }
        for ages in by_program.values_mut() {
            ages.sort_unstable_by_key(|ago| Reverse(*ago));
        }
        Self(by_program)
    }

    /// Removes the latest subscription of this client's program, unless it is older than `oldest_ago`. Returns whether there was one.
    fn take_latest(&mut self, client: &'a DrainClient, oldest_ago: u64) -> bool {
        let ages = self.0.entry(program(client)).or_default();
        ages.pop_if(|ago| *ago <= oldest_ago).is_some()
    }
}

/// A subscriber that polls any member, and gets datagrams from each that it has polled. The ack or the answer of one member is enough.
fn subscriber(records: &[Record<'_>], times: Times) -> Standing {
    if has_new_list(records) {
        return Standing::Confirmed(1);
    }
    let latest = records
        .iter()
        .min_by_key(|it| it.client.seen_ms_ago)
        .expect("a client has a record");
    let overdue_in = match latest.client.app.as_str() {
        // `muster instance watch` sends no requests to instances, and does not unsubscribe when it is interrupted.
        WATCH_APP => 0,
        _ => overdue_after(latest.facts.poll_every_ms).saturating_sub(latest.client.seen_ms_ago),
    };
    // One that polls rarely still acknowledges. A lost datagram is repeated after a second.
    let repeat_acked_in = (3 * ANSWER_MS).saturating_sub(times.changed_ago);
    latest.not_confirmed(Some(overdue_in.max(repeat_acked_in)))
}

/// Whether a subscriber with datagrams certainly uses a list without the instances.
///
/// Such a client applies the list that arrives last. So a new list of one member counts only if every old list of the other members had
/// arrived before it.
fn has_new_list(records: &[Record<'_>]) -> bool {
    let old_list_ago = last_old_list_ago(records);
    let came_last = |ago: u64| old_list_ago.is_none_or(|old_ago| ago.saturating_add(ANSWER_MS) < old_ago);

    let has_last_push = records
        .iter()
        .any(|it| it.client.has_acked && came_last(it.client.seen_ms_ago));
    if has_last_push {
        return true;
    }
    if ignores_last_answer(records) {
        return false;
    }
    records.iter().any(|it| {
        let has_arrived = it.asked_ago() >= ANSWER_MS;
        it.client.was_answered && has_arrived && came_last(it.asked_ago())
    })
}

/// The records of the members from which the subscriber has no new list.
fn without_new_list<'r, 'a>(records: &'r [Record<'a>]) -> impl Iterator<Item = &'r Record<'a>> {
    records
        .iter()
        .filter(|it| !it.client.has_acked && !it.client.was_answered)
}

/// When a member has last sent the subscriber a list with the instances, at the latest.
fn last_old_list_ago(records: &[Record<'_>]) -> Option<u64> {
    // That was before the member has withdrawn them, and not after its last contact with the subscriber.
    without_new_list(records)
        .filter_map(|it| Some(it.facts.withdrawn_ms_ago?.max(it.client.seen_ms_ago)))
        .min()
}

/// Java ignores the first answer after a push. Only the member that has pushed knows that, so the others count their answers wrongly.
///
/// For example, member 1 pushes an old list, and member 2 answers the next poll with a new one. Java keeps the old list. A record has only
/// the last poll, so two polls at one member count as one here; the drain then waits for a further poll.
fn ignores_last_answer(records: &[Record<'_>]) -> bool {
    without_new_list(records).any(|pushed| {
        let acked_ago = pushed.client.seen_ms_ago;
        let has_acked_since_poll = acked_ago < pushed.asked_ago();
        let members_asked_since = records.iter().filter(|it| it.asked_ago() < acked_ago).count();
        has_acked_since_poll && members_asked_since < 2
    })
}

/// The time without a request after which a client with this interval counts as gone.
fn overdue_after(interval_ms: u64) -> u64 {
    interval_ms.saturating_add(interval_ms / 2 + ANSWER_MS)
}

/// The clients at one address that only poll.
///
/// Any number of processes can share an address, and their requests look alike. So no request confirms anything, and the drain waits
/// until even the slowest process must have asked again.
fn poller(latest: &Record<'_>, times: Times) -> Standing {
    let round_ends_in = POLL_MS.saturating_sub(times.changed_ago);
    let has_asked_again = latest.asked_ago() < times.changed_ago;
    let text = match (round_ends_in, has_asked_again) {
        (0, true) => return Standing::Confirmed(1),
        (0, false) => "polls, and has not asked again",
        _ => "polls, and its processes may not all have asked again",
    };
    let text = format!("client {} {text}", latest.client.address);
    latest.awaited(Kind::Poller, Reason::NotAsked, text, Some(round_ends_in))
}

/// Whether a client asks repeatedly, and had not stopped before the drain. `last_ago` is its last request at any member.
fn is_polling(records: &[Record<'_>], last_ago: u64, times: Times) -> bool {
    let had_stopped = last_ago > times.changed_ago.saturating_add(POLL_MS);
    if had_stopped {
        return false;
    }
    let round_began_ago = last_ago.saturating_add(POLL_MS);
    // Its earlier requests may have gone to the member whose records are lost.
    if times.lost_ago.is_some_and(|lost_ago| lost_ago <= round_began_ago) {
        return true;
    }
    // A client can ask another member each time. Requests within one second are one look, as those of a script are.
    let of_last_round = records.iter().filter(|it| it.asked_ago() <= round_began_ago);
    let first_ago = of_last_round.map(|it| it.asked_ago().max(it.client.since_ms_ago)).max();
    first_ago.is_some_and(|first_ago| first_ago - last_ago >= 2 * ANSWER_MS)
}
