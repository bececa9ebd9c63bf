//! The services that this client watches, and their newest lists.
//!
//! A service is subscribed once, however many watch it. The subscription stays for a minute after the last one has stopped, so
//! that repeated questions are answered from memory.

use super::delta::Delta;
use super::due::Due;
use super::publications::Outcome;
use super::service::Service;
use super::session::Failure;
use muster_calls::Endpoint;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

/// The pause after a request without an answer.
const AFTER_FAILURE: Duration = Duration::from_secs(1);
/// The pause after a refusal.
const AFTER_REFUSAL: Duration = Duration::from_secs(5);
/// The time that a new server has to receive the newest changes from the others. Members of a cluster need milliseconds.
const CATCH_UP: Duration = Duration::from_secs(1);
/// How long a service stays subscribed that nobody watches.
const IDLE: Duration = Duration::from_secs(60);

/// The instances of a service.
pub(super) type List = Arc<[Endpoint]>;

/// A request that begins or ends the subscription of a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Subscribe {
    pub(super) service: Service,
    pub(super) begins: bool,
}

/// A list from a server.
#[derive(Clone, Debug)]
pub(super) struct Received {
    pub(super) list: List,
    /// Later lists of the same server are never older.
    pub(super) stamp_ms: u64,
    /// The connection that it came over.
    pub(super) session: u64,
}

#[derive(Debug)]
struct Subscription {
    shown: watch::Sender<List>,
    /// Whether `shown` is a real list, and not the empty one from before the first answer.
    is_known: bool,
    newest: Option<Received>,
    /// The session and the time of a list that was older than the newest one, so that the server is asked again.
    suspect: Option<(u64, u64)>,
    is_subscribed: bool,
    is_in_flight: bool,
    idle_since: Option<Instant>,
    waiting: Vec<oneshot::Sender<Result<(), Failure>>>,
}

/// What to do with a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verdict {
    Take,
    Ignore,
    AskAgain,
}

impl Subscription {
    fn new() -> Self {
        Self {
            shown: watch::Sender::new(Arc::new([])),
            is_known: false,
            newest: None,
            suspect: None,
            is_subscribed: false,
            is_in_flight: false,
            idle_since: None,
            waiting: Vec::new(),
        }
    }

    /// Decides about a list. `is_answer` is false for pushes.
    ///
    /// Stamps of one server never go back. Those of two servers can differ although they have the same list, and the new server
    /// may not have the newest changes yet. So if its first list is older, it is asked again after a moment.
    fn judge(&mut self, received: &Received, is_answer: bool) -> Verdict {
        let Received {
            list,
            stamp_ms,
            session,
        } = received;
        let Some(newest) = &self.newest else {
            return Verdict::Take;
        };
        if *stamp_ms >= newest.stamp_ms || (newest.session != *session && newest.list == *list) {
            return Verdict::Take;
        }
        if newest.session == *session {
            return Verdict::Ignore;
        }
        match self.suspect {
            Some((suspected, seen_ms)) if suspected == *session => match is_answer || *stamp_ms > seen_ms {
                true => Verdict::Take,
                false => Verdict::Ignore,
            },
            _ => {
                self.suspect = Some((*session, *stamp_ms));
                Verdict::AskAgain
            }
        }
    }

    fn show(&mut self, list: &List) {
        let is_first = !std::mem::replace(&mut self.is_known, true);
        self.shown.send_if_modified(|shown| {
            let is_new = is_first || shown != list;
            *shown = list.clone();
            is_new
        });
        self.tell(&Ok(()));
    }

    fn tell(&mut self, outcome: &Result<(), Failure>) {
        for waiting in self.waiting.drain(..) {
            // The caller may have given up.
            let _ = waiting.send(outcome.clone());
        }
    }
}

/// All services that a client watches.
#[derive(Debug, Default)]
pub(super) struct Subscriptions {
    services: BTreeMap<Service, Subscription>,
    due: Due,
    /// Whether an empty list does not replace another one.
    keeps_last: bool,
    /// Whether the lists on disk replace those of the servers.
    is_failed_over: bool,
    changed: BTreeSet<Service>,
}

impl Subscriptions {
    pub(super) fn new(keeps_last: bool) -> Self {
        Self {
            keeps_last,
            ..Self::default()
        }
    }

    /// Watches a service. The outcome tells when its first list is there.
    pub(super) fn watch(&mut self, service: &Service) -> (watch::Receiver<List>, Outcome) {
        let subscription = self.services.entry(service.clone()).or_insert_with(Subscription::new);
        subscription.idle_since = None;
        let (tell, outcome) = oneshot::channel();
        match subscription.is_known {
            true => drop(tell.send(Ok(()))),
            false => {
                // Without a server, nobody is told. Those who have given up must not pile up.
                if subscription.waiting.len() == subscription.waiting.capacity() {
                    subscription.waiting.retain(|waiting| !waiting.is_closed());
                }
                subscription.waiting.push(tell);
            }
        }
        self.due.add(service.clone());
        (subscription.shown.subscribe(), outcome)
    }

    /// Whether somebody watches a service.
    pub(super) fn is_watched(&self) -> bool {
        self.services.values().any(|one| one.shown.receiver_count() > 0)
    }

    /// Begins with a new connection, whose server knows no subscriptions yet.
    pub(super) fn begin(&mut self) {
        for (service, subscription) in &mut self.services {
            subscription.is_subscribed = false;
            subscription.is_in_flight = false;
            self.due.add(service.clone());
        }
    }

    /// Ends subscriptions that nobody has used for a minute.
    pub(super) fn prune(&mut self, now: Instant) {
        for (service, subscription) in &mut self.services {
            if subscription.shown.receiver_count() > 0 {
                subscription.idle_since = None;
            } else if now - *subscription.idle_since.get_or_insert(now) >= IDLE {
                self.due.add(service.clone());
            }
        }
    }

    /// Returns the next request.
    pub(super) fn next(&mut self, now: Instant) -> Option<Subscribe> {
        while let Some(service) = self.due.next(now) {
            let Some(subscription) = self.services.get_mut(&service) else {
                continue;
            };
            let is_idle = subscription.idle_since.is_some_and(|since| now - since >= IDLE);
            if subscription.is_in_flight || subscription.is_subscribed != is_idle {
                if is_idle && !subscription.is_in_flight {
                    self.services.remove(&service);
                }
                continue;
            }
            subscription.is_in_flight = true;
            return Some(Subscribe {
                service,
                begins: !is_idle,
            });
        }
        None
    }

    /// Notes the answer to a request.
    pub(super) fn settle(&mut self, request: Subscribe, answer: Result<Received, Failure>, now: Instant) {
        let Some(subscription) = self.services.get_mut(&request.service) else {
            return;
        };
        subscription.is_in_flight = false;
        match answer {
            Ok(_) if !request.begins => {
                subscription.is_subscribed = false;
                self.due.add(request.service);
            }
            Ok(received) => {
                subscription.is_subscribed = true;
                self.receive(&request.service, received, true, now);
            }
            Err(Failure::Refused { code, message }) => {
                subscription.tell(&Err(Failure::Refused { code, message }));
                self.due.add_at(now + AFTER_REFUSAL, request.service);
            }
            Err(_) => self.due.add_at(now + AFTER_FAILURE, request.service),
        }
    }

    /// Takes a list, unless it is older than the newest one.
    pub(super) fn receive(&mut self, service: &Service, received: Received, is_answer: bool, now: Instant) {
        let Some(subscription) = self.services.get_mut(service) else {
            return;
        };
        match subscription.judge(&received, is_answer) {
            Verdict::Ignore => {}
            Verdict::AskAgain => {
                subscription.is_subscribed = false;
                self.due.add_at(now + CATCH_UP, service.clone());
            }
            Verdict::Take => {
                let is_protected = self.keeps_last && received.list.is_empty() && subscription.is_known;
                if !is_protected && !self.is_failed_over {
                    subscription.show(&received.list);
                    self.changed.insert(service.clone());
                }
                subscription.suspect = None;
                subscription.newest = Some(received);
            }
        }
    }

    /// Applies a delta to the newest list. Returns `false` if it does not fit, so that the whole list is needed.
    pub(super) fn receive_delta(&mut self, delta: Delta, session: u64, now: Instant) -> bool {
        let (service, stamp_ms) = (delta.service(), delta.last_ref_time);
        let Some(subscription) = self.services.get(&service) else {
            return true;
        };
        let Some(newest) = &subscription.newest else {
            return false;
        };
        // The answer to a request can be ahead of the pushes.
        if newest.session == session && newest.stamp_ms > stamp_ms {
            return true;
        }
        let Some(list) = delta.apply(&newest.list) else {
            return false;
        };
        self.receive(
            &service,
            Received {
                list,
                stamp_ms,
                session,
            },
            false,
            now,
        );
        true
    }

    /// Returns the services that have had no list yet, or all of them if the lists on disk replace those of the servers.
    pub(super) fn lacking(&self) -> Vec<Service> {
        let lacks = |subscription: &Subscription| self.is_failed_over || !subscription.is_known;
        let lacking = self.services.iter().filter(|(_, subscription)| lacks(subscription));
        lacking.map(|(service, _)| service.clone()).collect()
    }

    /// Shows a list from the disk. Any list of a server replaces it.
    pub(super) fn restore(&mut self, service: &Service, list: &List) {
        if let Some(subscription) = self.services.get_mut(service)
            && (self.is_failed_over || !subscription.is_known)
        {
            subscription.show(list);
        }
    }

    /// Says whether the lists on disk replace those of the servers. When they no longer do, the newest lists are shown.
    pub(super) fn fail_over(&mut self, is_failed_over: bool) {
        if std::mem::replace(&mut self.is_failed_over, is_failed_over) && !is_failed_over {
            for (service, subscription) in &mut self.services {
                let newest = subscription.newest.as_ref().map(|newest| newest.list.clone());
                if let Some(list) = newest.filter(|list| !(self.keeps_last && list.is_empty())) {
                    subscription.show(&list);
                    self.changed.insert(service.clone());
                }
            }
        }
    }

    /// Returns the lists that have changed since the last call, to store them.
    pub(super) fn take_changed(&mut self) -> Vec<(Service, List)> {
        let changed = std::mem::take(&mut self.changed);
        let list = |service: Service| {
            let list = self.services.get(&service)?.shown.borrow().clone();
            Some((service, list))
        };
        changed.into_iter().filter_map(list).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn received(session: u64, stamp_ms: u64, ports: &[u16]) -> Received {
        Received {
            list: ports.iter().map(|port| Endpoint::new("10.0.0.1", *port)).collect(),
            stamp_ms,
            session,
        }
    }

    fn ports(shown: &watch::Receiver<List>) -> Vec<u16> {
        shown.borrow().iter().map(|one| one.port).collect()
    }

    /// Subscriptions to one service whose first list was `first`.
    fn subscribed(keeps_last: bool, first: Received) -> (Subscriptions, Service, watch::Receiver<List>, Instant) {
        let (mut all, service, now) = (Subscriptions::new(keeps_last), Service::new("s"), Instant::now());
        let (shown, mut outcome) = all.watch(&service);
        let request = all.next(now).unwrap();
        assert!(request.begins && outcome.try_recv().is_err());
        all.settle(request, Ok(first), now);
        assert!(outcome.try_recv().unwrap().is_ok());
        assert_eq!(all.next(now), None);
        (all, service, shown, now)
    }

    #[test]
    fn one_request_serves_all_who_ask_for_the_same_service() {
        let (mut all, service, now) = (Subscriptions::default(), Service::new("s"), Instant::now());
        let (first, _outcome) = all.watch(&service);
        let request = all.next(now).unwrap();
        let (second, _outcome) = all.watch(&service);
        assert_eq!(all.next(now), None);
        all.settle(request, Ok(received(1, 5, &[80])), now);
        let (third, mut outcome) = all.watch(&service);
        assert!(outcome.try_recv().unwrap().is_ok());
        assert_eq!(all.next(now), None);
        assert_eq!([ports(&first), ports(&second), ports(&third)], [[80], [80], [80]]);
    }

    #[test]
    fn an_older_list_of_the_same_server_is_ignored() {
        let (mut all, service, mut shown, now) = subscribed(false, received(1, 5, &[80]));
        all.receive(&service, received(1, 7, &[81]), false, now);
        all.receive(&service, received(1, 6, &[80]), false, now);
        assert_eq!(ports(&shown), [81]);
        shown.mark_unchanged();
        all.receive(&service, received(1, 8, &[81]), false, now);
        assert!(!shown.has_changed().unwrap(), "the same list is not a change");
    }

    #[test]
    fn a_new_server_with_an_older_list_has_a_second_to_catch_up() {
        let (mut all, service, shown, now) = subscribed(false, received(1, 5, &[80, 81]));
        all.begin();
        let request = all.next(now).unwrap();
        all.settle(request, Ok(received(2, 3, &[80])), now);
        all.receive(&service, received(2, 3, &[80]), false, now);
        assert_eq!((ports(&shown), all.next(now)), (vec![80, 81], None));
        let now = now + CATCH_UP;
        let request = all.next(now).unwrap();
        all.settle(request, Ok(received(2, 3, &[80])), now);
        assert_eq!(
            ports(&shown),
            [80],
            "the clock of the new server is behind, but its list is correct"
        );
        all.receive(&service, received(2, 4, &[82]), false, now);
        assert_eq!(ports(&shown), [82]);
    }

    #[test]
    fn an_empty_list_replaces_another_one_unless_the_last_one_is_kept() {
        for (keeps_last, expected) in [(false, vec![]), (true, vec![80])] {
            let (mut all, service, shown, now) = subscribed(keeps_last, received(1, 5, &[80]));
            all.receive(&service, received(1, 6, &[]), false, now);
            assert_eq!(ports(&shown), expected);
            all.receive(&service, received(1, 7, &[81]), false, now);
            assert_eq!(ports(&shown), [81]);
        }
    }

    #[test]
    fn a_subscription_ends_a_minute_after_its_last_watcher() {
        let (mut all, service, shown, now) = subscribed(false, received(1, 5, &[80]));
        all.prune(now + IDLE);
        assert_eq!(all.next(now + IDLE), None);
        drop(shown);
        all.prune(now);
        assert_eq!((all.next(now), all.is_watched()), (None, false));
        let now = now + IDLE;
        all.prune(now);
        let request = all.next(now).unwrap();
        assert!(!request.begins);
        let (shown, _outcome) = all.watch(&service);
        all.settle(request, Ok(received(1, 6, &[])), now);
        assert!(all.next(now).unwrap().begins, "there is a watcher again");
        assert_eq!(ports(&shown), [80]);
    }

    #[test]
    fn callers_that_have_given_up_leave_nothing_behind() {
        let (mut all, service) = (Subscriptions::default(), Service::new("s"));
        for _ in 0..1_000 {
            drop(all.watch(&service));
        }
        assert!(all.services[&service].waiting.len() < 10);
    }

    #[test]
    fn the_newest_list_is_shown_and_stored_when_the_stored_ones_are_switched_off() {
        for (keeps_last, expected) in [(false, vec![]), (true, vec![70])] {
            let (mut all, service, shown, now) = subscribed(keeps_last, received(1, 5, &[80]));
            assert_eq!(all.take_changed().len(), 1);
            all.fail_over(true);
            all.restore(&service, &received(0, 0, &[70]).list);
            all.receive(&service, received(1, 6, &[]), false, now);
            assert_eq!(all.take_changed().len(), 0);
            all.fail_over(false);
            assert_eq!(ports(&shown), expected);
            assert_eq!(all.take_changed().len(), usize::from(!keeps_last));
        }
    }

    #[test]
    fn a_stored_list_is_shown_until_a_server_answers_or_while_it_is_switched_on() {
        let (mut all, service, now) = (Subscriptions::default(), Service::new("s"), Instant::now());
        let (shown, mut outcome) = all.watch(&service);
        assert_eq!(all.lacking(), std::slice::from_ref(&service));
        all.restore(&service, &received(0, 0, &[70]).list);
        assert!(outcome.try_recv().unwrap().is_ok());
        assert_eq!((ports(&shown), all.lacking()), (vec![70], vec![]));
        all.receive(&service, received(1, 1, &[80]), false, now);
        all.restore(&service, &received(0, 0, &[70]).list);
        assert_eq!(ports(&shown), [80]);
        all.fail_over(true);
        all.restore(&service, &received(0, 0, &[70]).list);
        all.receive(&service, received(1, 2, &[81]), false, now);
        assert_eq!(ports(&shown), [70]);
        all.fail_over(false);
        assert_eq!(ports(&shown), [81]);
    }
}
