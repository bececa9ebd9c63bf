//! The services that this client watches, and their newest lists.
//!
//! A service is subscribed once, however many watch it. The subscription stays for a minute after the last one has stopped, so
//! that repeated questions are answered from memory.

use super::delta::Delta;
use super::due::Due;
use super::publications::Outcome;
use super::service::Service;
use super::session::Failure;
use muster_calls::{Endpoint, Endpoints, FirstList};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// The pause after a request without an answer.
const AFTER_FAILURE: Duration = Duration::from_secs(1);
/// The pause after a refusal.
const AFTER_REFUSAL: Duration = Duration::from_secs(5);
/// The time that a new server has to receive the newest changes from the others. Members of a cluster need milliseconds.
const CATCH_UP: Duration = Duration::from_secs(1);
/// How long a service stays subscribed that nobody watches.
const IDLE: Duration = Duration::from_secs(60);
/// After this many failed requests for the first list, calls no longer wait for it.
const FAILURES_MAX: u32 = 3;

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
    /// Tells calls whether to wait while the list is not known.
    first: watch::Sender<FirstList>,
    /// The number of failed requests.
    failures: u32,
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
            first: watch::Sender::new(FirstList::Expected),
            failures: 0,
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
        if is_first {
            self.first.send_replace(FirstList::Settled);
        }
        self.tell(&Ok(()));
    }

    /// Tells calls why the first list does not come, unless the next request may well bring it.
    fn note_failure(&mut self, failure: &Failure) {
        self.failures = self.failures.saturating_add(1);
        let first = match failure {
            _ if self.is_known => return,
            Failure::Refused { code, message } => FirstList::Refused(format!("it answered {code}: {message}")),
            _ if self.failures < FAILURES_MAX => return,
            Failure::Busy(reason) => FirstList::Refused(reason.clone()),
            Failure::NoAnswer(_) | Failure::Unregistered(_) => FirstList::Settled,
        };
        self.first.send_replace(first);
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

    /// Watches a service for calls, which do not wait for an outcome. The list is empty until the first one is there.
    pub(super) fn for_calls(&mut self, service: &Service) -> Endpoints {
        let (lists, _) = self.watch(service);
        Endpoints::new(lists).with_first_list(self.services[service].first.subscribe())
    }

    /// Whether calls wait for the first list of a service.
    pub(super) fn is_expected(&self, service: &Service) -> bool {
        let subscription = self.services.get(service);
        subscription.is_some_and(|one| *one.first.borrow() == FirstList::Expected)
    }

    /// Tells calls not to wait for first lists, because no server can be reached.
    pub(super) fn expect_nothing(&mut self) {
        for subscription in self.services.values() {
            if *subscription.first.borrow() == FirstList::Expected {
                subscription.first.send_replace(FirstList::Settled);
            }
        }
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
        if let Err(failure) = &answer {
            subscription.note_failure(failure);
        }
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
