//! The subscribers of services, on this node and on all members.
//!
//! A member answers [`Route::Subscribers`] with a [`Head`] and one [`Record`] for each subscriber. Each message has its length in
//! front, so that the reader can stop after too many.

use crate::ask_members::{Answers, NoResponse, ask_each};
use crate::drain_facts::Observation;
use crate::metrics::SUBSCRIBERS_MISSED;
use crate::operations::Operations;
use crate::proto::{PushRecord, SubscriberRecord as Record};
pub use crate::proto::{SubscribersHead as Head, SubscribersQuery as Query};
use crate::selection::address;
use bytes::{Bytes, BytesMut};
use muster_model::{GroupName, MemberId, NamespaceId, ServiceKey, ServiceName, is_same_host};
use muster_naming::{Error, Naming};
use muster_push::{LastPush, Push, SubscriptionStatus, Target};
use muster_transport::{Route, Rpc};
use prost::Message;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// The most subscribers in one response. Further ones are left out, and a metric counts the response.
const RECORDS_MAX: usize = 10_000;
/// Enough for 10,000 records of 400 bytes. Usually they have 120.
const RESPONSE_BYTES_MAX: usize = 4 << 20;
/// Enough for 3,000 addresses of instances. Namespace, group and service name have at most 1,000 bytes together.
const QUERY_BYTES_MAX: usize = 64 * 1_024;

pub(crate) const RPC: Rpc<Query, MemberSubscriptions> = Rpc {
    decode_request: Query::read,
    ..Rpc::with_response_format(
        Route::Subscribers,
        |subscribers| Ok(encode(subscribers)),
        |body, query| decode(body, query).map_err(|error| error.to_string()),
    )
};

/// Identifies a subscriber. Lists are sorted by it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SubscriberKey {
    pub service: ServiceKey,
    /// The target of pushes by UDP, or the peer of the gRPC connection.
    pub target: SocketAddr,
    pub clusters: Box<str>,
}

/// What a subscriber reports about itself, and what it has received.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SubscriberInfo {
    /// See [`SubscriptionStatus::shown_address`].
    pub shown: SocketAddr,
    pub agent: Box<str>,
    pub app: Box<str>,
    /// Whether it is connected by gRPC. Others get datagrams, and poll.
    pub connected: bool,
    /// The time of the newest list that it has acknowledged.
    pub acked_ms: Option<u64>,
    /// Pushes in a row that it has not acknowledged.
    pub failures: u32,
    /// The newest list is too large to push it to this subscriber.
    pub is_too_large: bool,
    /// It acknowledges small datagrams, but no large ones.
    pub loses_fragments: bool,
    pub last_push: Option<LastPush>,
}

pub type Subscribers = BTreeMap<SubscriberKey, SubscriberInfo>;

/// The subscribers of one service on one member.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct MemberSubscriptions {
    pub subscribers: Subscribers,
    pub head: Head,
}

/// Milliseconds, rounded up because most pushes take less than one.
pub fn whole_ms(time: Duration) -> u64 {
    time.as_micros().div_ceil(1_000) as u64
}

impl From<LastPush> for PushRecord {
    fn from(push: LastPush) -> Self {
        let us = |time: Duration| time.as_micros() as u64;
        Self {
            list_ms: push.list_ms,
            attempts: push.attempts,
            sent_after_us: push.sent_after.map(us),
            acked_after_us: push.acked_after.map(us),
        }
    }
}

impl From<PushRecord> for LastPush {
    fn from(record: PushRecord) -> Self {
        Self {
            list_ms: record.list_ms,
            attempts: record.attempts,
            sent_after: record.sent_after_us.map(Duration::from_micros),
            acked_after: record.acked_after_us.map(Duration::from_micros),
        }
    }
}

/// Why the response of a member is not valid.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("more than {RESPONSE_BYTES_MAX} bytes")]
    TooLong,
    #[error("more than {RECORDS_MAX} subscribers")]
    TooMany,
    #[error("not decodable: {0}")]
    Undecodable(String),
    #[error("{0} is not usable")]
    Unusable(&'static str),
    #[error("a service that was not asked for")]
    NotAsked,
}

impl Query {
    pub fn of(service: &ServiceKey) -> Self {
        Self {
            namespace: service.namespace().to_string(),
            group: service.group().to_string(),
            name: service.name().to_string(),
            ..Self::default()
        }
    }

    /// Selects all services of a namespace.
    pub fn of_namespace(namespace: &NamespaceId) -> Self {
        Self {
            namespace: namespace.to_string(),
            ..Self::default()
        }
    }

    /// Selects one service, and asks whether clients still see one of its instances at `addresses`.
    pub fn exactly(service: &ServiceKey, addresses: Vec<String>) -> Self {
        Self {
            exact: true,
            addresses,
            ..Self::of(service)
        }
    }

    /// Selects the subscribers at an IP address, of all services of a namespace.
    pub fn at_host(namespace: &NamespaceId, ip: IpAddr) -> Self {
        Self {
            ip: ip.to_canonical().to_string(),
            ..Self::of_namespace(namespace)
        }
    }

    fn read(body: Bytes) -> Result<Self, String> {
        if body.len() > QUERY_BYTES_MAX {
            return Err("the query is too long".to_owned());
        }
        Self::decode(body).map_err(|error| error.to_string())
    }

    /// The service of an exact query. `None` for other queries.
    fn service(&self) -> Option<ServiceKey> {
        if !self.exact {
            return None;
        }
        ServiceKey::parse(&self.namespace, &self.group, &self.name).ok()
    }

    fn is_about(&self, subscriber: SocketAddr) -> bool {
        self.ip.is_empty() || is_same_host(&self.ip, &subscriber.ip().to_string())
    }

    fn matches(&self, service: &ServiceKey) -> bool {
        let fits = |text: &str, asked: &str| match self.exact {
            true => text == asked,
            false => text.contains(asked),
        };
        service.namespace().as_str() == self.namespace
            && fits(service.group().as_str(), &self.group)
            && fits(service.name().as_str(), &self.name)
    }
}

/// The subscribers on this node.
pub fn local(push: &Push, query: &Query) -> Subscribers {
    let entry = |listed: SubscriptionStatus| {
        let key = SubscriberKey {
            service: listed.key.service.clone(),
            target: listed.key.target.address(),
            clusters: listed.key.clusters.clone(),
        };
        let info = SubscriberInfo {
            shown: listed.shown_address(),
            agent: listed.info.agent.clone(),
            app: listed.info.app.clone(),
            connected: matches!(listed.key.target, Target::Connection { .. }),
            acked_ms: listed.acked_ms,
            failures: listed.failures_in_a_row,
            is_too_large: listed.is_too_large,
            loses_fragments: listed.loses_fragments,
            last_push: listed.last_push,
        };
        (key, info)
    };
    let found = match query.service() {
        Some(service) => push.subscriptions_to(&service),
        None => push.subscriptions(&|service| query.matches(service)),
    };
    let found = found
        .into_iter()
        .filter(|listed| query.is_about(listed.key.target.address()) || query.is_about(listed.shown_address()));
    found.map(entry).collect()
}

/// The subscribers on this node, and for an exact query what its newest list shows.
fn local_state(operations: &Operations, naming: &Naming, query: &Query) -> Result<MemberSubscriptions, Error> {
    let (mut head, service) = (Head::default(), query.service());
    if let Some(service) = &service {
        let addresses: Vec<_> = query.addresses.iter().filter_map(|it| address(it)).collect();
        // The list first: what a subscriber has acknowledged can then only look older than it is.
        let mut seen = Observation::of_list(operations, service, &addresses)?;
        if query.drain {
            seen.add_clients(operations, service, &addresses);
            head.drain = Some(seen.facts);
            let subscribers = Subscribers::new();
            return Ok(MemberSubscriptions { subscribers, head });
        }
        head.newest_ms = seen.list.newest_ms;
        head.shows = seen.facts.is_listed || seen.facts.cached_for_ms > 0 || seen.facts.is_moving;
    }
    let subscribers = local(naming.push(), query);
    Ok(MemberSubscriptions { subscribers, head })
}

/// The subscribers of one service on each member, or why a member does not tell them.
pub async fn by_member(
    operations: &Operations,
    naming: &Naming,
    query: &Query,
) -> Result<Answers<MemberSubscriptions>, Error> {
    let local = local_state(operations, naming, query)?;
    let mut all = ask(operations, naming, query).await;
    all.insert(naming.membership().view().local, Ok(local));
    Ok(all)
}

/// The subscribers on other members, and whether these are all: a member can fail to respond, or have too many.
pub async fn of_peers(operations: &Operations, naming: &Naming, query: &Query) -> (Subscribers, bool) {
    let (mut all, mut is_complete) = (Subscribers::new(), true);
    for response in ask(operations, naming, query).await.into_values() {
        let Ok(response) = response else {
            is_complete = false;
            continue;
        };
        is_complete &= !response.head.cut;
        for (key, info) in response.subscribers {
            all.entry(key).or_insert(info);
        }
    }
    (all, is_complete)
}

/// Asks the other members, as [`by_member`].
pub async fn ask(operations: &Operations, naming: &Naming, query: &Query) -> Answers<MemberSubscriptions> {
    let responses = ask_each(operations, naming, &RPC, query).await;
    let responses = responses.into_iter();
    responses
        .map(|(member, response)| (member, counted(member, response)))
        .collect()
}

/// Counts the answer of a member in a metric if it is missing or not complete.
fn counted(member: MemberId, response: Result<MemberSubscriptions, NoResponse>) -> Result<MemberSubscriptions, String> {
    let missed = |reason: &str| SUBSCRIBERS_MISSED.with_label_values(&[reason]).inc();
    match response {
        Err(NoResponse::Unreachable(error)) => {
            missed("unreachable");
            tracing::debug!(peer = member.0, %error, "a member does not list its subscribers");
            Err(error)
        }
        Err(NoResponse::Invalid(error)) => {
            missed("refused");
            tracing::warn!(peer = member.0, %error, "a member lists its subscribers in an invalid form");
            Err(error)
        }
        Ok(response) => {
            if response.head.cut {
                missed("cut");
            }
            Ok(response)
        }
    }
}

fn encode(MemberSubscriptions { subscribers, head }: &MemberSubscriptions) -> Bytes {
    let mut records = BytesMut::new();
    let mut count = 0;
    for (key, info) in subscribers.iter().take(RECORDS_MAX) {
        let record = Record {
            group: key.service.group().to_string(),
            name: key.service.name().to_string(),
            target: key.target.to_string(),
            clusters: key.clusters.to_string(),
            agent: info.agent.to_string(),
            app: info.app.to_string(),
            connected: info.connected,
            acked_ms: info.acked_ms,
            failures: info.failures,
            last_push: info.last_push.map(PushRecord::from),
            is_too_large: info.is_too_large,
            loses_fragments: info.loses_fragments,
            shown: (info.shown != key.target).then(|| info.shown.to_string()),
        }
        .encode_length_delimited_to_vec();
        // The head needs some bytes, too.
        if records.len() + record.len() > RESPONSE_BYTES_MAX - 32 {
            break;
        }
        records.extend_from_slice(&record);
        count += 1;
    }
    let head = Head {
        cut: count < subscribers.len(),
        ..head.clone()
    };
    let mut answer = BytesMut::from(&*head.encode_length_delimited_to_vec());
    answer.extend_from_slice(&records);
    answer.freeze()
}

fn decode(mut answer: Bytes, query: &Query) -> Result<MemberSubscriptions, DecodeError> {
    if answer.len() > RESPONSE_BYTES_MAX {
        return Err(DecodeError::TooLong);
    }
    let undecodable = |error: prost::DecodeError| DecodeError::Undecodable(error.to_string());
    let namespace = NamespaceId::parse(&query.namespace).map_err(|_| DecodeError::Unusable("namespace"))?;
    let head = Head::decode_length_delimited(&mut answer).map_err(undecodable)?;
    let mut subscribers = Subscribers::new();
    let mut count = 0;
    while !answer.is_empty() {
        count += 1;
        if count > RECORDS_MAX {
            return Err(DecodeError::TooMany);
        }
        let record = Record::decode_length_delimited(&mut answer).map_err(undecodable)?;
        let (key, info) = record.checked(&namespace)?;
        if !query.matches(&key.service) {
            return Err(DecodeError::NotAsked);
        }
        subscribers.insert(key, info);
    }
    Ok(MemberSubscriptions { subscribers, head })
}

impl Record {
    fn checked(self, namespace: &NamespaceId) -> Result<(SubscriberKey, SubscriberInfo), DecodeError> {
        let group = GroupName::parse(&self.group).map_err(|_| DecodeError::Unusable("group"))?;
        let name = ServiceName::parse(&self.name).map_err(|_| DecodeError::Unusable("name"))?;
        let key = SubscriberKey {
            service: ServiceKey::new(namespace.clone(), group, name),
            target: self.target.parse().map_err(|_| DecodeError::Unusable("address"))?,
            clusters: self.clusters.into(),
        };
        let shown = self.shown.map_or(Ok(key.target), |shown| shown.parse());
        let info = SubscriberInfo {
            shown: shown.map_err(|_| DecodeError::Unusable("address"))?,
            agent: self.agent.into(),
            app: self.app.into(),
            connected: self.connected,
            acked_ms: self.acked_ms,
            failures: self.failures,
            is_too_large: self.is_too_large,
            loses_fragments: self.loses_fragments,
            last_push: self.last_push.map(LastPush::from),
        };
        Ok((key, info))
    }
}

/// Answers another member that asks for the subscribers of this node.
pub(crate) fn respond(operations: &Operations, naming: &Naming, query: &Query) -> Result<MemberSubscriptions, String> {
    local_state(operations, naming, query).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{ConnectionId, Principal};
    use muster_naming::testing::{Parts, Testbed};
    use muster_push::{SubscriptionInfo, SubscriptionKey};
    use std::sync::Arc;

    struct NoPolling;

    impl crate::Polling for NoPolling {
        fn lag_of(&self, _: &ServiceKey, _: std::time::Instant) -> Option<Duration> {
            None
        }

        fn may_cache(&self, _: std::time::Instant) -> bool {
            false
        }

        fn show_changes_of(&self, _: &ServiceKey) {}
    }

    fn service(name: &str) -> ServiceKey {
        muster_naming::testing::service(name)
    }

    fn subscribers(count: usize) -> Subscribers {
        let entry = |place: usize| {
            let key = SubscriberKey {
                service: service("svc"),
                target: format!("10.0.{}.{}:80", place / 256, place % 256).parse().unwrap(),
                clusters: "".into(),
            };
            let info = SubscriberInfo {
                shown: if place == 2 {
                    "10.9.0.1:80".parse().unwrap()
                } else {
                    key.target
                },
                agent: "a".into(),
                app: "b".into(),
                connected: place.is_multiple_of(2),
                acked_ms: (place > 0).then_some(place as u64),
                failures: place as u32,
                is_too_large: place == 1,
                loses_fragments: place == 2,
                last_push: (place > 0).then_some(LastPush {
                    list_ms: 7,
                    attempts: 2,
                    sent_after: None,
                    acked_after: Some(Duration::from_micros(place as u64)),
                }),
            };
            (key, info)
        };
        (0..count).map(entry).collect()
    }

    fn of_member(subscribers: Subscribers) -> MemberSubscriptions {
        let head = Head {
            cut: false,
            newest_ms: 7,
            shows: true,
            drain: None,
        };
        MemberSubscriptions { subscribers, head }
    }

    fn record(change: impl FnOnce(&mut Record)) -> Bytes {
        let mut record = Record {
            group: "DEFAULT_GROUP".to_owned(),
            name: "svc".to_owned(),
            target: "10.0.0.1:80".to_owned(),
            ..Record::default()
        };
        change(&mut record);
        let mut answer = Head::default().encode_length_delimited_to_vec();
        answer.extend(record.encode_length_delimited_to_vec());
        answer.into()
    }

    struct Nowhere;

    impl muster_push::Sink for Nowhere {
        fn deliver(&self, _: &muster_push::Delivery) -> muster_push::SendOutcome {
            muster_push::SendOutcome::sent(0)
        }
    }

    #[tokio::test]
    async fn a_subscriber_on_a_connection_is_listed_with_the_address_of_its_peer() {
        let clock = muster_runtime::Clock::system();
        let bed = Testbed::start_with(Parts {
            clock: clock.clone(),
            push: Some(Box::new(move |changes, tasks| {
                let config = muster_push::Config::default();
                Push::start(config, Arc::new(changes), Arc::new(Nowhere), clock, tasks)
            })),
            ..Parts::default()
        });
        let peers = ["10.0.0.1:50001", "10.0.0.1:50002"];
        for (number, peer) in (1..).zip(peers) {
            let key = SubscriptionKey {
                service: service("svc"),
                clusters: "east".into(),
                target: Target::Connection {
                    id: ConnectionId(number),
                    peer: peer.parse().unwrap(),
                },
            };
            let info = SubscriptionInfo {
                agent: "Nacos-Rust-Client:0.5.1".into(),
                app: "shop".into(),
                principal: Principal::Anonymous,
                datagram_bytes_max: 0,
                reads_answer_first: false,
                delays_beat_after_change: false,
                fetches_gzip: false,
                takes_deltas: false,
                keeps_own_list: false,
                earliest_ms: 0,
                reported_ip: None,
                source: std::net::Ipv4Addr::LOCALHOST.into(),
            };
            bed.naming.subscribe(&bed.context(), key, info).unwrap();
        }
        let query = Query::of(&service("svc"));
        let operations = Operations::new(crate::Parts {
            clock: bed.clock.clone(),
            version: String::new(),
            transport: muster_transport::memory::Network::new().join(MemberId(1)),
            naming: bed.naming.clone(),
            configs: muster_config::testing::store(bed.naming.rights(), &bed.persistent, &bed.clock, &bed.tasks),
            polling: Arc::new(NoPolling),
            dns: None,
            balancer: None,
            caller_cache: Duration::ZERO,
        });
        let told = decode(encode(&local_state(&operations, &bed.naming, &query).unwrap()), &query).unwrap();
        let (told, head) = (told.subscribers, told.head);
        let targets: Vec<_> = told.keys().map(|key| key.target.to_string()).collect();
        assert_eq!((targets, head.cut), (peers.map(str::to_owned).to_vec(), false));
        assert!(told.values().all(|info| &*info.agent == "Nacos-Rust-Client:0.5.1"));
        assert!(told.keys().all(|key| &*key.clusters == "east"));
        bed.naming.push().end(ConnectionId(1));
        assert_eq!(local(bed.naming.push(), &query).len(), 1);
    }

    #[test]
    fn a_response_is_decoded_and_too_many_subscribers_are_cut() {
        let query = Query::of(&service("svc"));
        let few = of_member(subscribers(3));
        assert_eq!(decode(encode(&few), &query), Ok(few));
        let told = decode(encode(&of_member(subscribers(RECORDS_MAX + 1))), &query).unwrap();
        assert_eq!((told.subscribers.len(), told.head.cut), (RECORDS_MAX, true));
    }

    #[test]
    fn invalid_responses_are_refused() {
        let query = Query::of(&service("svc"));
        let refused = |answer: Bytes| decode(answer, &query).unwrap_err();
        assert_eq!(refused(vec![0; RESPONSE_BYTES_MAX + 1].into()), DecodeError::TooLong);
        // Empty records of one byte each.
        let unusable = refused(vec![0; RESPONSE_BYTES_MAX].into());
        assert_eq!(unusable, DecodeError::Unusable("group"));
        let mut many = Head::default().encode_length_delimited_to_vec();
        let one = record(|_| {}).slice(1..);
        many.extend(one.repeat(RECORDS_MAX + 1));
        assert_eq!(refused(many.into()), DecodeError::TooMany);
        assert!(matches!(
            refused(Bytes::from_static(&[0xff; 20])),
            DecodeError::Undecodable(_)
        ));
        assert!(matches!(refused(Bytes::new()), DecodeError::Undecodable(_)));
        assert_eq!(
            refused(record(|r| r.target = "host:80".to_owned())),
            DecodeError::Unusable("address")
        );
        assert_eq!(
            refused(record(|r| r.name = "a@@b".to_owned())),
            DecodeError::Unusable("name")
        );
        assert_eq!(refused(record(|r| r.name = "other".to_owned())), DecodeError::NotAsked);
        assert!(decode(record(|_| {}), &query).is_ok());
    }

    #[test]
    fn invalid_queries_are_refused() {
        for body in [vec![0; QUERY_BYTES_MAX + 1], vec![0xff; 9]] {
            assert!(Query::read(body.into()).is_err());
        }
    }
}
