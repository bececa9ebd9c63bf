//! Decides whether the silence of clients says something about them, or about this node and its network.

use crate::session::{Session, UNANSWERED_AFTER};
use muster_ephemeral::Ending;
use muster_membership::Contact;
use muster_runtime::Pauses;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// A node that was away for this long is overloaded or was suspended, and messages of its clients may wait to be read.
const LATE: Duration = Duration::from_secs(1);

/// The time that each client has after that, as if it had just sent something.
const FULL_PERIOD: Duration = UNANSWERED_AFTER;

/// A mark is older than a cut if the node has still heard its majority this long after it. The links of a node do not all fail in the
/// same moment.
const CONFIRMED_AFTER: Duration = Duration::from_secs(3);

/// If this many clients, and this percentage of all, are silent together, the cause is more likely the network or this node than
/// the clients.
const TOGETHER: usize = 10;
const TOGETHER_PERCENT: usize = 30;

/// Whether so many of `all` clients are silent that the cause is probably not theirs. `silent` has their addresses.
///
/// A machine that dies silences all its clients. So those of a single machine do not count while others answer.
pub fn are_many(silent: &[IpAddr], all: usize) -> bool {
    let is_one_machine = silent.len() < all && silent.iter().all(|address| *address == silent[0]);
    !is_one_machine && silent.len() >= TOGETHER && silent.len() * 100 >= all * TOGETHER_PERCENT
}

/// Whether this node was late itself, and clients still have time to answer. Short pauses do not add up, or a busy node would
/// never mark a hung client.
fn was_late(pauses: &Pauses, now: Instant) -> bool {
    pauses.last_of(LATE).is_some_and(|ended| now < ended + FULL_PERIOD)
}

/// The silent clients whose instances the node may mark as unhealthy now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Marking {
    /// This node may be the one that is cut off, and can have marked clients for that before it has noticed. Older marks stay, or a
    /// dead instance would return to the lists.
    TakeBack {
        /// When the node last heard a majority.
        last_contact: Option<Instant>,
    },
    Nobody,
    /// This node was late itself. But the kernels answer each other, however late it is.
    SilentMachines,
    All,
}

impl Marking {
    /// Returns whether the client counts as answering, if that changes now.
    pub fn apply(self, session: &mut Session, now: Instant) -> Option<bool> {
        let may_mark = match self {
            Marking::TakeBack { last_contact } if !is_confirmed(session, last_contact) => {
                return session.take_mark_back().then_some(true);
            }
            Marking::TakeBack { .. } | Marking::Nobody => false,
            Marking::SilentMachines => session.is_machine_silent(),
            Marking::All => true,
        };
        session.answering_changed(may_mark, now)
    }
}

/// Whether the client was marked while this node's own network still worked.
fn is_confirmed(session: &Session, last_contact: Option<Instant>) -> bool {
    let times = session.marked().zip(last_contact);
    times.is_some_and(|(marked, last_contact)| marked + CONFIRMED_AFTER <= last_contact)
}

/// The state of the node that looks at silent clients.
#[derive(Clone, Copy, Debug)]
pub struct OwnState {
    pub contact: Contact,
    /// See [`judges_silence`](muster_ephemeral::Ephemeral::judges_silence).
    pub judges_silence: bool,
}

/// Keeps a node from blaming its clients for its own faults and for those of the network.
#[derive(Default)]
pub struct SilenceGuard {
    /// When many clients were last silent together.
    together: Option<Instant>,
    /// When the node's contact with a majority was last fresh.
    last_contact: Option<Instant>,
}

impl SilenceGuard {
    /// Notes the addresses of the clients that do not answer, out of `all` clients.
    pub fn count(&mut self, silent: &[IpAddr], all: usize, now: Instant) {
        if are_many(silent, all) {
            self.together = Some(now);
        }
    }

    /// Returns whose instances may be marked.
    pub fn marking(&mut self, node: OwnState, pauses: &Pauses, now: Instant) -> Marking {
        if node.contact == Contact::Fresh {
            self.last_contact = Some(now);
        }
        if matches!(node.contact, Contact::Lost | Contact::CutOff) {
            Marking::TakeBack {
                last_contact: self.last_contact,
            }
        } else if !node.judges_silence || self.are_silent_together(now) {
            Marking::Nobody
        } else if was_late(pauses, now) {
            Marking::SilentMachines
        } else {
            Marking::All
        }
    }

    /// Returns what the end of a connection means, given what [`Session::ending`] knows of that connection alone.
    pub fn ending(&self, alone: Ending, now: Instant) -> Ending {
        match alone {
            Ending::Silent if self.are_silent_together(now) => Ending::SilentTogether,
            ending => ending,
        }
    }

    /// Whether many clients are silent together, or were until a moment ago.
    fn are_silent_together(&self, now: Instant) -> bool {
        self.together.is_some_and(|at| now < at + FULL_PERIOD)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::{Clock, Shutdown, Tasks};
    use tokio::time::{advance, sleep};

    #[tokio::test(start_paused = true)]
    async fn after_a_pause_clients_have_a_full_new_period_to_answer() {
        let clock = Clock::manual(0);
        let pauses = Pauses::watch(clock.clone(), &Tasks::new(Shutdown::new()), Duration::from_secs(1));
        advance(Duration::from_millis(1_900)).await;
        assert!(!was_late(&pauses, clock.now()));
        advance(Duration::from_secs(30)).await;
        assert!(was_late(&pauses, clock.now()));
        sleep(Duration::from_millis(9_999)).await;
        assert!(was_late(&pauses, clock.now()));
        sleep(Duration::from_millis(1)).await;
        assert!(!was_late(&pauses, clock.now()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_whose_checks_are_all_a_little_late_still_judges_its_clients() {
        let clock = Clock::manual(0);
        let pauses = Pauses::watch(clock.clone(), &Tasks::new(Shutdown::new()), Duration::from_secs(1));
        for _ in 0..20 {
            sleep(Duration::from_millis(700)).await;
            advance(Duration::from_millis(600)).await;
            assert!(!was_late(&pauses, clock.now()));
        }
    }

    #[test]
    fn many_clients_that_are_silent_together_are_not_blamed_until_ten_seconds_after_the_last_of_them() {
        let (start, mut guard) = (Clock::system().now(), SilenceGuard::default());
        guard.count(&machines(9), 9, start);
        guard.count(&machines(29), 100, start);
        assert!(
            !guard.are_silent_together(start),
            "9 clients are too few, and 29 of 100 are too small a share"
        );
        guard.count(&machines(30), 100, start);
        guard.count(&[], 70, start + Duration::from_secs(5));
        assert!(guard.are_silent_together(start + Duration::from_secs(9)));
        assert!(!guard.are_silent_together(start + Duration::from_secs(10)));
    }

    #[test]
    fn all_clients_of_one_machine_can_be_marked_as_silent_while_others_answer() {
        let machine = [IpAddr::from([10, 0, 0, 1]); 60];
        assert!(!are_many(&machine, 100));
        assert!(are_many(&machine, 60), "nobody answers");
        assert!(are_many(&machines(60), 100));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_marks_only_clients_that_are_the_likely_cause_of_their_silence() {
        let clock = Clock::manual(0);
        let pauses = Pauses::watch(clock.clone(), &Tasks::new(Shutdown::new()), Duration::from_secs(1));
        let mut guard = SilenceGuard::default();
        assert_eq!(guard.marking(SERVING, &pauses, clock.now()), Marking::All);
        assert_eq!(guard.marking(STOPPING, &pauses, clock.now()), Marking::Nobody);
        advance(Duration::from_secs(30)).await;
        assert_eq!(guard.marking(SERVING, &pauses, clock.now()), Marking::SilentMachines);
        assert_eq!(guard.ending(Ending::Silent, clock.now()), Ending::Silent);
        guard.count(&machines(30), 100, clock.now());
        assert_eq!(guard.marking(SERVING, &pauses, clock.now()), Marking::Nobody);
        assert_eq!(guard.ending(Ending::Silent, clock.now()), Ending::SilentTogether);
        assert_eq!(guard.ending(Ending::Closed, clock.now()), Ending::Closed);
    }

    #[tokio::test]
    async fn a_node_that_loses_the_majority_takes_its_marks_back_and_one_that_stops_keeps_them() {
        let clock = Clock::manual(0);
        let pauses = Pauses::watch(clock.clone(), &Tasks::new(Shutdown::new()), Duration::from_secs(1));
        let (mut session, now) = (Session::new(clock.now()), clock.now());
        for _ in 0..3 {
            session.look(true);
        }
        let mut guard = SilenceGuard::default();
        let mut look = |node| guard.marking(node, &pauses, now).apply(&mut session, now);
        assert_eq!([SERVING, STOPPING].map(&mut look), [Some(false), None]);
        assert_eq!([CUT_OFF, CUT_OFF, SERVING].map(&mut look), [Some(true), None, None]);
    }

    /// Each character is one second, in which the node's contact is fresh (`=`), fading (`~`) or lost (`-`). The client's machine is
    /// silent until the second `answers_at`. The result has `x` while the client is marked.
    fn marks(contacts: &str, answers_at: u64) -> String {
        let clock = Clock::manual(0);
        let pauses = Pauses::watch(clock.clone(), &Tasks::new(Shutdown::new()), Duration::from_secs(1));
        let (start, mut guard) = (clock.now(), SilenceGuard::default());
        let mut session = Session::new(start);
        let second = |(second, contact)| {
            let now = start + Duration::from_secs(second);
            for _ in 0..3 {
                session.look(second < answers_at);
            }
            let node = match contact {
                '=' => SERVING,
                '~' => FADING,
                _ => CUT_OFF,
            };
            guard.marking(node, &pauses, now).apply(&mut session, now);
            if session.marked().is_some() { 'x' } else { '.' }
        };
        (0..).zip(contacts.chars()).map(second).collect()
    }

    #[tokio::test]
    async fn a_mark_that_is_older_than_a_cut_stays_until_the_client_answers() {
        assert_eq!(marks("====~~----", 10), "xxxxxxxxxx");
        assert_eq!(marks("====~~----", 8), "xxxxxxxx..");
        assert_eq!(marks("===~~~----", 10), "xxxxxx....");
        assert_eq!(marks("~~~~~~----", 10), "xxxxxx....");
    }

    #[test]
    fn a_connection_whose_client_has_come_again_keeps_its_mark_without_a_majority() {
        let now = Clock::system().now();
        let mut session = Session::new(now);
        for _ in 0..3 {
            session.look(true);
        }
        assert_eq!(Marking::All.apply(&mut session, now), Some(false));
        assert!(session.suspect(now).is_some());
        let take_back = Marking::TakeBack { last_contact: None };
        assert_eq!(take_back.apply(&mut session, now), None);
        assert!(session.heard(now));
        assert_eq!(take_back.apply(&mut session, now), Some(true));
    }

    const SERVING: OwnState = OwnState {
        contact: Contact::Fresh,
        judges_silence: true,
    };
    const FADING: OwnState = OwnState {
        contact: Contact::Fading,
        judges_silence: true,
    };
    const STOPPING: OwnState = OwnState {
        contact: Contact::Fresh,
        judges_silence: false,
    };
    const CUT_OFF: OwnState = OwnState {
        contact: Contact::Lost,
        judges_silence: false,
    };

    /// Returns the addresses of `count` machines.
    fn machines(count: u8) -> Vec<IpAddr> {
        (0..count).map(|last| IpAddr::from([10, 0, 0, last])).collect()
    }
}
