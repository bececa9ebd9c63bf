//! Connects pushes with the requests that caused them.
//!
//! Requests and pushes run in different tasks, and one push can carry the changes of many requests. Zipkin has no links between
//! traces. So each request gets a copy of the push in its own trace, with the other traces in the tag `also_in`.

use crate::context::{Sampling, TraceContext};
use crate::ids::{SpanId, TraceId};
use crate::zipkin::{Annotation, Endpoint, Kind, Span};
use std::collections::hash_map::DefaultHasher;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::hash::{Hash, Hasher};

/// How long after a change its pushes begin, and how long a push waits for its ack. Subscribers get a lost datagram again after 1, 3 and 10 s.
const KEPT_US: u64 = 15_000_000;
/// The most changes that are followed. Older ones are forgotten.
const CHANGES_MAX: usize = 1_024;
/// The most subscribers that are followed for one change. A service can have thousands.
const FOLLOWED_PER_CHANGE_MAX: usize = 256;
/// The most pushes with an ack that are shown for one change, and the most without.
const PUSHES_PER_CHANGE_MAX: usize = 16;
/// The most pushes that wait for their acks. Further ones are not shown.
const PUSHES_MAX: usize = 4_096;
/// The tag of a push with the other traces that have it, separated by commas. Its span has the same id in all of them.
pub(crate) const ALSO_IN: &str = "also_in";
/// The most other traces that the span of a push names.
const ALSO_IN_MAX: usize = 100;

/// The span of the request that made a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cause {
    pub(crate) trace: TraceId,
    pub(crate) span: SpanId,
    pub(crate) debug: bool,
}

impl Cause {
    /// Returns the span that a context names, if it is recorded.
    pub(crate) fn of(context: &TraceContext) -> Option<Self> {
        let (trace, span) = context.ids?;
        let debug = match context.sampling {
            Sampling::Undecided | Sampling::Denied => return None,
            Sampling::Accepted => false,
            Sampling::Debug => true,
        };
        Some(Self { trace, span, debug })
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Service {
    pub(crate) namespace: String,
    pub(crate) group: String,
    pub(crate) name: String,
}

/// One attempt to push a list.
#[derive(Debug, Clone, Default)]
pub(crate) struct Attempt {
    pub(crate) service: Service,
    /// The address of the subscriber.
    pub(crate) target: String,
    /// Identifies the subscriber in acks.
    pub(crate) recipient: String,
    /// Comes back in the ack.
    pub(crate) token: String,
    pub(crate) sent_us: u64,
}

#[derive(Debug)]
struct Change {
    number: u64,
    cause: Cause,
    at_us: u64,
    /// The subscribers that have been sent this change, as hashes, which need less memory than their names.
    told: HashSet<u64>,
    /// The number of its pushes that are shown: without an ack, and with one.
    shown: [usize; 2],
}

type Changes = HashMap<Service, VecDeque<Change>>;

#[derive(Debug)]
struct Push {
    id: SpanId,
    attempt: Attempt,
    /// The token of the newest list that the subscriber was sent since. It contains the changes, too.
    newest_token: String,
    acked_us: Option<u64>,
    /// The numbers of the changes that it tells its subscriber for the first time.
    changes: Vec<u64>,
}

/// The changes of recorded requests, and their pushes that are not finished.
#[derive(Debug, Default)]
pub(crate) struct Pushes {
    /// The changes of each service, the oldest first.
    changes: Changes,
    /// The pushes to each recipient.
    pushes: HashMap<String, Vec<Push>>,
    pushes_count: usize,
    next: u64,
}

impl Pushes {
    /// A recorded request has changed a service.
    pub(crate) fn changed(&mut self, service: Service, cause: Cause, now_us: u64) {
        if self.changes.values().map(VecDeque::len).sum::<usize>() >= CHANGES_MAX {
            self.forget_oldest_change();
        }
        self.next += 1;
        self.changes.entry(service).or_default().push_back(Change {
            number: self.next,
            cause,
            at_us: now_us,
            told: HashSet::new(),
            shown: [0; 2],
        });
    }

    fn forget_oldest_change(&mut self) {
        let services = self.changes.values_mut();
        if let Some(changes) = services.min_by_key(|changes| changes.front().map(|change| change.number)) {
            changes.pop_front();
        }
        self.changes.retain(|_, changes| !changes.is_empty());
    }

    /// A list is sent to a subscriber.
    pub(crate) fn sending(&mut self, attempt: Attempt) {
        let earlier = self.pushes.get_mut(&attempt.recipient).into_iter().flatten();
        for push in earlier.filter(|push| push.acked_us.is_none() && push.attempt.service == attempt.service) {
            push.newest_token.clone_from(&attempt.token);
        }
        if self.pushes_count >= PUSHES_MAX {
            return;
        }
        let (mut changes, recipient) = (Vec::new(), hash(&attempt.recipient));
        for change in self.changes.get_mut(&attempt.service).into_iter().flatten() {
            let is_new = change.told.len() < FOLLOWED_PER_CHANGE_MAX
                && attempt.sent_us <= change.at_us.saturating_add(KEPT_US)
                && change.told.insert(recipient);
            if is_new {
                changes.push(change.number);
            }
        }
        if !changes.is_empty() {
            self.pushes_count += 1;
            self.pushes.entry(attempt.recipient.clone()).or_default().push(Push {
                id: SpanId::random(),
                newest_token: attempt.token.clone(),
                attempt,
                acked_us: None,
                changes,
            });
        }
    }

    /// The list could not be sent. There will be another attempt.
    pub(crate) fn not_sent(&mut self, recipient: &str, token: &str) {
        let Some(pushes) = self.pushes.get_mut(recipient) else {
            return;
        };
        if let Some(position) = pushes.iter().position(|push| push.attempt.token == token) {
            let push = pushes.swap_remove(position);
            self.pushes_count -= 1;
            let changes = self.changes.get_mut(&push.attempt.service).into_iter().flatten();
            for change in changes.filter(|change| push.changes.contains(&change.number)) {
                change.told.remove(&hash(recipient));
            }
        }
    }

    /// A subscriber has acknowledged a list.
    pub(crate) fn acked(&mut self, recipient: &str, token: &str, now_us: u64) {
        let Some(pushes) = self.pushes.get_mut(recipient) else {
            return;
        };
        let before = pushes.len();
        pushes.retain_mut(|push| {
            if push.acked_us.is_none() && (push.attempt.token == token || push.newest_token == token) {
                push.acked_us = Some(now_us);
                push.finish(&mut self.changes);
            }
            !push.changes.is_empty()
        });
        self.pushes_count -= before - pushes.len();
    }

    /// Returns the spans of the pushes that are finished, and forgets what is too old. At `u64::MAX` that is everything.
    pub(crate) fn finished(&mut self, now_us: u64, local: &Endpoint) -> Vec<Span> {
        let oldest_us = now_us.saturating_sub(KEPT_US);
        let changes = &mut self.changes;
        let mut spans = Vec::new();
        let mut is_waiting = |push: &mut Push| {
            if push.acked_us.is_none() {
                if push.attempt.sent_us >= oldest_us {
                    return true;
                }
                push.finish(changes);
            }
            let of_service = changes.get(&push.attempt.service).into_iter().flatten();
            let told = of_service.filter(|change| push.changes.binary_search(&change.number).is_ok());
            let mut causes: Vec<Cause> = told.map(|change| change.cause).collect();
            // The ids of the spans of a trace differ, so it gets the push once.
            let mut traces = HashSet::new();
            causes.retain(|cause| traces.insert(cause.trace));
            spans.extend(causes.iter().map(|cause| push.span(*cause, &causes, local)));
            false
        };
        self.pushes.retain(|_, pushes| {
            pushes.retain_mut(&mut is_waiting);
            !pushes.is_empty()
        });
        self.pushes_count = self.pushes.values().map(Vec::len).sum();
        // The last push of a change can begin `KEPT_US` after it, and then waits as long for its ack.
        let oldest_change_us = oldest_us.saturating_sub(KEPT_US);
        changes.retain(|_, changes| {
            changes.retain(|change| change.at_us >= oldest_change_us);
            !changes.is_empty()
        });
        spans
    }
}

fn hash(recipient: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    recipient.hash(&mut hasher);
    hasher.finish()
}

impl Push {
    /// Called when there is an ack, or will be none. Keeps only the changes that still have room to show this push.
    fn finish(&mut self, changes: &mut Changes) {
        let is_acked = usize::from(self.acked_us.is_some());
        let of_service = changes.get_mut(&self.attempt.service).into_iter().flatten();
        let told = of_service.filter(|change| self.changes.binary_search(&change.number).is_ok());
        let mut shown = Vec::new();
        for change in told.filter(|change| change.shown[is_acked] < PUSHES_PER_CHANGE_MAX) {
            change.shown[is_acked] += 1;
            shown.push(change.number);
        }
        self.changes = shown;
    }

    fn span(&self, cause: Cause, causes: &[Cause], local: &Endpoint) -> Span {
        let Attempt { service, sent_us, .. } = &self.attempt;
        let mut tags = BTreeMap::from([
            ("namespace".to_owned(), service.namespace.clone()),
            ("group".to_owned(), service.group.clone()),
            ("service".to_owned(), service.name.clone()),
            ("target".to_owned(), self.attempt.target.clone()),
        ]);
        let others = causes.iter().filter(|other| other.trace != cause.trace);
        let others: Vec<String> = others.take(ALSO_IN_MAX).map(|other| other.trace.to_string()).collect();
        if !others.is_empty() {
            tags.insert(ALSO_IN.to_owned(), others.join(","));
        }
        if self.acked_us.is_none() {
            tags.insert("error".to_owned(), "not acknowledged".to_owned());
        }
        let acked = |timestamp_us| Annotation {
            timestamp_us,
            value: "acknowledged".to_owned(),
        };
        Span {
            trace_id: cause.trace,
            parent_id: Some(cause.span),
            id: self.id,
            kind: Some(Kind::Producer),
            name: Some("push".to_owned()),
            timestamp_us: Some(*sent_us),
            duration_us: self.acked_us.map(|acked_us| acked_us.saturating_sub(*sent_us).max(1)),
            local_endpoint: Some(local.clone()),
            remote_endpoint: self.attempt.target.parse().ok().map(Endpoint::at),
            annotations: self.acked_us.map(acked).into_iter().collect(),
            tags,
            debug: cause.debug,
            shared: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;

    fn cause(id: u64) -> Cause {
        Cause {
            trace: TraceId::new(id.into()).unwrap(),
            span: SpanId::new(id).unwrap(),
            debug: false,
        }
    }

    fn service(name: &str) -> Service {
        Service {
            name: name.to_owned(),
            ..Service::default()
        }
    }

    fn sent(service_name: &str, port: u16, sent_us: u64) -> Attempt {
        Attempt {
            service: service(service_name),
            target: format!("10.0.0.1:{port}"),
            recipient: port.to_string(),
            token: "7".to_owned(),
            sent_us,
        }
    }

    fn finished(pushes: &mut Pushes, now_us: u64) -> Vec<Span> {
        pushes.finished(now_us, &Endpoint::default())
    }

    fn traces(spans: &[Span]) -> Vec<u64> {
        spans.iter().map(|span| span.trace_id.low()).collect()
    }

    #[test]
    fn a_push_is_a_child_of_the_request_that_caused_it() {
        let mut pushes = Pushes::default();
        pushes.changed(service("a"), cause(1), SECOND);
        pushes.sending(sent("b", 1, SECOND + 10));
        pushes.sending(sent("a", 1, SECOND + 10));
        assert!(finished(&mut pushes, SECOND + 20).is_empty(), "it is not acknowledged");
        pushes.acked("2", "7", SECOND + 20);
        pushes.acked("1", "7", SECOND + 30);
        let spans = finished(&mut pushes, SECOND + 40);
        assert_eq!(traces(&spans), [1]);
        let span = &spans[0];
        assert_eq!((span.parent_id, span.kind), (SpanId::new(1), Some(Kind::Producer)));
        assert_eq!((span.timestamp_us, span.duration_us), (Some(SECOND + 10), Some(20)));
        assert_eq!(span.annotations[0].value, "acknowledged");
        assert_eq!(span.remote_endpoint.as_ref().unwrap().port, Some(1));
        assert!(finished(&mut pushes, SECOND + 50).is_empty());
    }

    #[test]
    fn a_push_with_many_changes_is_in_the_trace_of_each() {
        let mut pushes = Pushes::default();
        for id in 1..=3 {
            pushes.changed(service("a"), cause(id), SECOND);
        }
        pushes.sending(sent("a", 1, SECOND));
        pushes.acked("1", "7", SECOND);
        let spans = finished(&mut pushes, SECOND);
        assert_eq!(traces(&spans), [1, 2, 3]);
        assert_eq!(spans[0].tags["also_in"], "0000000000000002,0000000000000003");
        assert!(spans.iter().all(|span| span.id == spans[0].id));
        // The next push to this subscriber contains none of the changes.
        pushes.sending(sent("a", 1, SECOND));
        pushes.acked("1", "7", SECOND);
        assert!(finished(&mut pushes, SECOND).is_empty());
    }

    #[test]
    fn a_trace_with_two_changes_has_their_push_once() {
        let mut pushes = Pushes::default();
        for id in [1, 1, 2] {
            pushes.changed(service("a"), cause(id), SECOND);
        }
        pushes.sending(sent("a", 1, SECOND));
        pushes.acked("1", "7", SECOND);
        assert_eq!(traces(&finished(&mut pushes, SECOND)), [1, 2]);
    }

    #[test]
    fn only_the_context_of_a_recorded_span_is_a_cause() {
        let of = |text: &str| Cause::of(&text.parse().unwrap());
        let ids = "0000000000000001-0000000000000001";
        assert_eq!(of(&format!("{ids}-1")), Some(cause(1)));
        assert_eq!(of(&format!("{ids}-d")).map(|cause| cause.debug), Some(true));
        for unrecorded in [ids, "1", &format!("{ids}-0")] {
            assert_eq!(of(unrecorded), None, "{unrecorded}");
        }
    }

    #[test]
    fn a_push_without_an_ack_is_an_error() {
        let mut pushes = Pushes::default();
        pushes.changed(service("a"), cause(1), SECOND);
        pushes.sending(sent("a", 1, 2 * SECOND));
        assert!(finished(&mut pushes, SECOND + KEPT_US + 1).is_empty());
        let spans = finished(&mut pushes, 2 * SECOND + KEPT_US + 1);
        assert_eq!(spans[0].tags["error"], "not acknowledged");
        assert_eq!(spans[0].duration_us, None);
        // This push is too late to belong to the change.
        pushes.sending(sent("a", 2, 2 * SECOND + KEPT_US));
        assert!(finished(&mut pushes, SECOND + 2 * KEPT_US + 1).is_empty());
        assert!(pushes.changes.is_empty() && pushes.pushes.is_empty());
    }

    #[test]
    fn each_of_100_changes_names_the_one_of_200_subscribers_that_does_not_acknowledge() {
        let mut pushes = Pushes::default();
        for id in 1..=100 {
            pushes.changed(service("a"), cause(id), id);
            for port in 1..=200 {
                let token = id.to_string();
                pushes.sending(Attempt {
                    token: token.clone(),
                    ..sent("a", port, id)
                });
                if port != 150 {
                    pushes.acked(&port.to_string(), &token, id + 1);
                }
            }
        }
        let spans = finished(&mut pushes, KEPT_US + 101);
        for id in 1..=100 {
            let trace: Vec<&Span> = spans.iter().filter(|span| span.trace_id.low() == id).collect();
            let late = trace.iter().filter(|span| span.tags.contains_key("error"));
            let late: Vec<&str> = late.map(|span| span.tags["target"].as_str()).collect();
            assert_eq!((late, trace.len()), (vec!["10.0.0.1:150"], PUSHES_PER_CHANGE_MAX + 1));
        }
        assert!(pushes.pushes.is_empty());
    }

    #[test]
    fn a_lost_push_is_acknowledged_with_a_newer_list() {
        let mut pushes = Pushes::default();
        let newer = |name, sent_us| Attempt {
            token: "8".to_owned(),
            ..sent(name, 1, sent_us)
        };
        pushes.changed(service("a"), cause(1), SECOND);
        pushes.sending(sent("a", 1, SECOND));
        pushes.sending(newer("b", SECOND + 1));
        pushes.acked("1", "8", SECOND + 2);
        assert!(finished(&mut pushes, SECOND + 3).is_empty(), "that is another service");
        // The request that changed the list again was not recorded.
        pushes.sending(newer("a", SECOND + 4));
        pushes.acked("1", "8", SECOND + 5);
        let spans = finished(&mut pushes, SECOND + 6);
        assert_eq!((spans.len(), spans[0].duration_us), (1, Some(5)));
    }

    #[test]
    fn a_list_that_could_not_be_sent_is_forgotten() {
        let mut pushes = Pushes::default();
        pushes.changed(service("a"), cause(1), SECOND);
        pushes.sending(sent("a", 1, SECOND));
        pushes.not_sent("1", "7");
        pushes.sending(sent("a", 1, SECOND + 5));
        pushes.acked("1", "7", SECOND + 6);
        let spans = finished(&mut pushes, SECOND + 7);
        assert_eq!(spans.len(), 1);
        assert_eq!(spans[0].timestamp_us, Some(SECOND + 5));
    }

    #[test]
    fn memory_is_bounded() {
        let mut pushes = Pushes::default();
        let recorded = |pushes: &Pushes, name| pushes.changes.get(&service(name)).map(VecDeque::len);
        pushes.changed(service("oldest"), cause(1), SECOND);
        pushes.changed(service("b"), cause(1), SECOND);
        for id in 2..=CHANGES_MAX as u64 {
            pushes.changed(service("a"), cause(id), SECOND);
        }
        assert_eq!(recorded(&pushes, "oldest"), None);
        assert_eq!(recorded(&pushes, "b"), Some(1));
        assert_eq!(recorded(&pushes, "a"), Some(CHANGES_MAX - 1));
        for port in 1..=300 {
            pushes.sending(sent("a", port, SECOND));
        }
        assert_eq!(pushes.pushes.len(), FOLLOWED_PER_CHANGE_MAX);
    }
}
