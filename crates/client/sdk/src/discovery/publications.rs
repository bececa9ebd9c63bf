//! What this client registers, and what the server knows of it.
//!
//! A server keeps one list of instances for each connection and service. So all registrations of a service are sent together,
//! and each request replaces the one before. After a reconnect the server knows nothing, and everything is sent again.

use super::due::Due;
use super::instance::Instance;
use super::service::Service;
use super::session::Failure;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The pause after a request without an answer.
const AFTER_FAILURE: Duration = Duration::from_secs(1);
/// The pause after a refusal of something that was accepted before, for example because a permission was taken away.
const AFTER_REFUSAL: Duration = Duration::from_secs(5);

/// Tells a caller that the server has confirmed its change, or why not.
pub(super) type Outcome = oneshot::Receiver<Result<(), Failure>>;

/// A request that makes `instances` all that the connection registers in the service.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Publish {
    pub(super) service: Service,
    pub(super) instances: Vec<Instance>,
    /// What the server may have now.
    pub(super) before: Vec<Instance>,
    /// Changes with a smaller number are part of the request.
    change: u64,
}

#[derive(Debug)]
struct PendingChange {
    change: u64,
    /// The registration that ends if the server refuses the change, because it never was accepted.
    is_new: Option<u64>,
    tell: oneshot::Sender<Result<(), Failure>>,
}

#[derive(Debug)]
struct Publication {
    /// The instances of each registration.
    wanted: BTreeMap<u64, Vec<Instance>>,
    /// What the server of this connection has, or `None` if a request had no answer.
    known: Option<Vec<Instance>>,
    /// What was sent last.
    sent: Vec<Instance>,
    is_in_flight: bool,
    waiting: Vec<PendingChange>,
}

impl Publication {
    /// Returns the publication of a service for which the server has nothing.
    fn new() -> Self {
        Self {
            wanted: BTreeMap::new(),
            known: Some(Vec::new()),
            sent: Vec::new(),
            is_in_flight: false,
            waiting: Vec::new(),
        }
    }

    /// Tells those whose change is older than `before`.
    fn tell(&mut self, before: u64, outcome: &Result<(), Failure>) -> Vec<u64> {
        let mut new = Vec::new();
        for waiting in std::mem::take(&mut self.waiting) {
            if waiting.change >= before {
                self.waiting.push(waiting);
                continue;
            }
            new.extend(waiting.is_new);
            // The caller may have given up.
            let _ = waiting.tell.send(outcome.clone());
        }
        new
    }
}

/// All registrations of a client.
#[derive(Debug, Default)]
pub(super) struct Publications {
    services: BTreeMap<Service, Publication>,
    due: Due,
    /// Numbers registrations and changes.
    count: u64,
}

impl Publications {
    /// Adds a registration. Returns its number. If the server refuses it, it ends, unless it is `lasting`: then it is tried
    /// again.
    pub(super) fn add(&mut self, service: &Service, instances: Vec<Instance>, lasting: bool) -> (u64, Outcome) {
        let id = self.count;
        (id, self.change(service, id, Some(instances), !lasting))
    }

    /// Replaces the instances of a registration.
    pub(super) fn replace(&mut self, service: &Service, id: u64, instances: Vec<Instance>) -> Outcome {
        self.change(service, id, Some(instances), false)
    }

    /// Ends a registration. Does nothing if it has ended.
    pub(super) fn remove(&mut self, service: &Service, id: u64) -> Outcome {
        self.change(service, id, None, false)
    }

    fn change(&mut self, service: &Service, id: u64, instances: Option<Vec<Instance>>, is_new: bool) -> Outcome {
        let publication = self.services.entry(service.clone()).or_insert_with(Publication::new);
        match instances {
            Some(instances) => publication.wanted.insert(id, instances),
            None => publication.wanted.remove(&id),
        };
        let (tell, outcome) = oneshot::channel();
        // Without a server, nobody is told. Those who have given up must not pile up.
        if publication.waiting.len() == publication.waiting.capacity() {
            publication.waiting.retain(|waiting| !waiting.tell.is_closed());
        }
        publication.waiting.push(PendingChange {
            change: self.count,
            is_new: is_new.then_some(id),
            tell,
        });
        self.count += 1;
        self.due.add(service.clone());
        outcome
    }

    /// Begins with a new connection, whose server knows nothing yet. Requests over the one before are forgotten.
    pub(super) fn begin(&mut self) {
        for (service, publication) in &mut self.services {
            publication.known = Some(Vec::new());
            publication.is_in_flight = false;
            self.due.add(service.clone());
        }
    }

    /// Returns the next request, if the server does not have what it should.
    pub(super) fn next(&mut self, now: Instant) -> Option<Publish> {
        while let Some(service) = self.due.next(now) {
            let change = self.count;
            let Some(publication) = self.services.get_mut(&service) else {
                continue;
            };
            if publication.is_in_flight {
                // Its answer makes the service due again.
                continue;
            }
            let instances: Vec<_> = publication.wanted.values().flatten().cloned().collect();
            if publication.known.as_ref() == Some(&instances) {
                publication.tell(change, &Ok(()));
                if instances.is_empty() {
                    self.services.remove(&service);
                }
                continue;
            }
            publication.is_in_flight = true;
            let before = std::mem::replace(&mut publication.sent, instances.clone());
            return Some(Publish {
                service,
                instances,
                before,
                change,
            });
        }
        None
    }

    /// Notes the answer to a request.
    pub(super) fn settle(&mut self, request: Publish, answer: Result<(), Failure>, now: Instant) {
        let Some(publication) = self.services.get_mut(&request.service) else {
            return;
        };
        publication.is_in_flight = false;
        match answer {
            Ok(()) => {
                publication.known = Some(request.instances);
                publication.tell(request.change, &Ok(()));
                self.due.add(request.service);
            }
            Err(Failure::Refused { code, message }) => {
                // The server keeps what it had.
                publication.sent = request.before;
                let refused = publication.tell(request.change, &Err(Failure::Refused { code, message }));
                for id in &refused {
                    publication.wanted.remove(id);
                }
                match refused.is_empty() {
                    true => self.due.add_at(now + AFTER_REFUSAL, request.service),
                    false => self.due.add(request.service),
                }
            }
            Err(Failure::NoAnswer(_) | Failure::Unregistered(_) | Failure::Busy(_)) => {
                publication.known = None;
                if request.instances.is_empty() {
                    publication.sent = request.before;
                }
                self.due.add_at(now + AFTER_FAILURE, request.service);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instance(port: u16) -> Instance {
        Instance::new("10.0.0.1", port)
    }

    fn refusal() -> Failure {
        Failure::Refused {
            code: 400,
            message: "no".to_owned(),
        }
    }

    /// Publications of a client that is connected.
    fn connected() -> (Publications, Service, Instant) {
        let mut publications = Publications::default();
        publications.begin();
        (publications, Service::new("s"), Instant::now())
    }

    fn ports(request: &Publish) -> Vec<u16> {
        request.instances.iter().map(|one| one.address("").1).collect()
    }

    #[test]
    fn registrations_of_one_service_are_sent_together_and_one_after_the_other() {
        let (mut all, service, now) = connected();
        let (_, mut first) = all.add(&service, vec![instance(1)], false);
        let request = all.next(now).unwrap();
        let (_, mut second) = all.add(&service, vec![instance(2)], false);
        assert_eq!((ports(&request), all.next(now)), (vec![1], None));
        all.settle(request, Ok(()), now);
        assert!(first.try_recv().unwrap().is_ok());
        assert!(second.try_recv().is_err(), "its request has not been sent");
        let request = all.next(now).unwrap();
        assert_eq!(ports(&request), [1, 2]);
        all.settle(request, Ok(()), now);
        assert!(second.try_recv().unwrap().is_ok());
        assert_eq!(all.next(now), None);
    }

    #[test]
    fn a_refused_registration_ends_and_the_others_stay() {
        let (mut all, service, now) = connected();
        let (id, _outcome) = all.add(&service, vec![instance(1)], false);
        let request = all.next(now).unwrap();
        all.settle(request, Ok(()), now);
        let (_, mut outcome) = all.add(&service, vec![instance(2)], false);
        let request = all.next(now).unwrap();
        all.settle(request, Err(refusal()), now);
        assert!(matches!(
            outcome.try_recv().unwrap(),
            Err(Failure::Refused { code: 400, .. })
        ));
        assert_eq!(all.next(now), None, "the server still has the first");
        let mut outcome = all.remove(&service, id);
        let request = all.next(now).unwrap();
        assert_eq!((ports(&request), request.before.len()), (vec![], 1));
        all.settle(request, Ok(()), now);
        assert!(outcome.try_recv().unwrap().is_ok());
        assert_eq!(all.next(now), None);
        assert!(all.services.is_empty());
    }

    #[test]
    fn a_lasting_registration_is_tried_again_after_a_refusal() {
        let (mut all, service, now) = connected();
        let _registration = all.add(&service, vec![instance(1)], true);
        let request = all.next(now).unwrap();
        all.settle(request, Err(refusal()), now);
        assert_eq!(all.next(now), None);
        assert_eq!(ports(&all.next(now + AFTER_REFUSAL).unwrap()), [1]);
    }

    #[test]
    fn callers_that_have_given_up_leave_nothing_behind() {
        let (mut all, service) = (Publications::default(), Service::new("s"));
        for _ in 0..1_000 {
            let (id, outcome) = all.add(&service, vec![instance(1)], false);
            drop(outcome);
            drop(all.remove(&service, id));
        }
        assert!(all.services[&service].waiting.len() < 10);
    }

    #[test]
    fn everything_is_sent_again_over_a_new_connection() {
        let (mut all, service, now) = connected();
        let (id, _outcome) = all.add(&service, vec![instance(1)], false);
        let request = all.next(now).unwrap();
        all.begin();
        let again = all.next(now).unwrap();
        assert_eq!(ports(&again), ports(&request));
        all.settle(again, Ok(()), now);
        all.begin();
        let mut gone = all.remove(&service, id);
        assert_eq!(all.next(now), None, "the new server never got the registration");
        assert!(gone.try_recv().unwrap().is_ok());
    }

    #[test]
    fn a_request_without_an_answer_is_repeated_and_so_is_one_that_is_refused_later() {
        let (mut all, service, now) = connected();
        let (id, mut outcome) = all.add(&service, vec![instance(1)], false);
        let request = all.next(now).unwrap();
        all.settle(request, Err(Failure::NoAnswer("late".to_owned())), now);
        assert_eq!(all.next(now), None);
        let now = now + AFTER_FAILURE;
        let request = all.next(now).unwrap();
        all.settle(request, Ok(()), now);
        assert!(outcome.try_recv().unwrap().is_ok());
        all.begin();
        let request = all.next(now).unwrap();
        all.settle(request, Err(refusal()), now);
        assert_eq!(all.next(now), None);
        assert_eq!(ports(&all.next(now + AFTER_REFUSAL).unwrap()), [1]);
        // It may have arrived, so the end of the registration must be sent.
        all.settle(
            Publish {
                service: service.clone(),
                instances: vec![instance(1)],
                before: vec![],
                change: 0,
            },
            Err(Failure::NoAnswer("late".to_owned())),
            now,
        );
        let _outcome = all.remove(&service, id);
        let request = all.next(now).unwrap();
        assert_eq!((ports(&request), request.before.len()), (vec![], 1));
    }
}
