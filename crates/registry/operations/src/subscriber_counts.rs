//! How many subscribers each service of a namespace has on all members, and when they have seen it change.
//!
//! A list of services needs these numbers whenever somebody looks at it, so the answers of other members are kept for a moment. A
//! member answers [`Route::SubscriberCounts`] with one [`Record`] for each service that has subscribers or a time there.

use crate::ask_members::ask_members;
use crate::operations::Operations;
use crate::peer_counts::PeerCounts;
use crate::proto::{CountRecord as Record, CountsQuery as Query};
use bytes::{Bytes, BytesMut};
use muster_model::{GroupName, MemberId, NamespaceId, ServiceKey, ServiceName};
use muster_naming::{ChangeTimes, MemberFacts, Naming, SubscriptionCounts};
use muster_transport::{Route, Rpc};
use prost::Message;
use std::sync::Arc;

/// Enough for 100,000 services.
const ANSWER_BYTES_MAX: usize = 8 << 20;

pub(crate) const RPC: Rpc<Query, MemberFacts> =
    Rpc::with_response_format(Route::SubscriberCounts, encode, |body, query| {
        decode(body, query).ok_or_else(|| "the counts are not valid".to_owned())
    });

/// Returns the facts for an overview of a namespace, and the members whose subscribers are missing in it.
pub async fn of_all_members(
    operations: &Operations,
    naming: &Naming,
    namespace: &NamespaceId,
) -> (MemberFacts, Vec<MemberId>) {
    let query = Query {
        namespace: namespace.to_string(),
        with_times: true,
    };
    let response = cached_peer_counts(operations, naming, &query).await;
    let mut facts = (*response.facts).clone();
    add_local(naming, namespace, &mut facts.subscribers);
    (facts, response.silent)
}

/// Returns the number of subscribers of one service, and the members whose subscribers are missing in it.
pub async fn of_service(operations: &Operations, naming: &Naming, service: &ServiceKey) -> (usize, Vec<MemberId>) {
    let query = Query {
        namespace: service.namespace().to_string(),
        with_times: false,
    };
    let response = cached_peer_counts(operations, naming, &query).await;
    let elsewhere = response.facts.subscribers.get(service).copied().unwrap_or(0);
    (naming.push().reach(service, 0).subscribers + elsewhere, response.silent)
}

/// Adds the subscribers of this node to those of others.
fn add_local(naming: &Naming, namespace: &NamespaceId, counts: &mut SubscriptionCounts) {
    let is_asked = |service: &ServiceKey| service.namespace() == namespace;
    naming.push().count_subscriptions(&is_asked, counts);
}

async fn cached_peer_counts(operations: &Operations, naming: &Naming, query: &Query) -> PeerCounts {
    let answers = operations.peer_counts.about(query, operations.parts.clock.now());
    // The members are asked once for all who wait.
    let ask = || async {
        let response = ask_peers(operations, naming, query).await;
        (operations.parts.clock.now(), response)
    };
    let (_, response) = answers.get_or_init(ask).await;
    response.clone()
}

async fn ask_peers(operations: &Operations, naming: &Naming, query: &Query) -> PeerCounts {
    let responses = ask_members(operations, naming, &RPC, query).await;
    let view = naming.membership().view();
    let (mut all, mut silent) = (MemberFacts::default(), Vec::new());
    for (member, response) in responses {
        match response {
            Ok(response) => join(&mut all, response),
            // The clients of a dead member have gone to others.
            Err(_) if view.is_living_peer(member) => silent.push(member),
            Err(_) => {}
        }
    }
    PeerCounts {
        facts: Arc::new(all),
        silent,
    }
}

fn join(all: &mut MemberFacts, of_member: MemberFacts) {
    for (service, subscribers) in of_member.subscribers {
        *all.subscribers.entry(service).or_default() += subscribers;
    }
    let times = Arc::make_mut(&mut all.changed_ms);
    for (service, changed_ms) in Arc::unwrap_or_clone(of_member.changed_ms) {
        let latest_ms = times.entry(service).or_default();
        *latest_ms = changed_ms.max(*latest_ms);
    }
}

fn encode(facts: &MemberFacts) -> Result<Bytes, String> {
    let mut answer = BytesMut::new();
    let MemberFacts {
        subscribers,
        changed_ms,
    } = facts;
    let only_changed = changed_ms.keys().filter(|service| !subscribers.contains_key(*service));
    for service in subscribers.keys().chain(only_changed) {
        let record = Record {
            group: service.group().to_string(),
            name: service.name().to_string(),
            subscribers: subscribers.get(service).map_or(0, |count| *count as u64),
            changed_ms: changed_ms.get(service).copied(),
        };
        let record = record.encode_length_delimited_to_vec();
        answer.extend_from_slice(&record);
    }
    if answer.len() > ANSWER_BYTES_MAX {
        return Err("the namespace has too many services".to_owned());
    }
    Ok(answer.freeze())
}

/// Returns `None` if the answer is not valid.
fn decode(mut answer: Bytes, query: &Query) -> Option<MemberFacts> {
    if answer.len() > ANSWER_BYTES_MAX {
        return None;
    }
    let namespace = NamespaceId::parse(&query.namespace).ok()?;
    let (mut subscribers, mut changed_ms) = (SubscriptionCounts::new(), ChangeTimes::new());
    while !answer.is_empty() {
        let record = Record::decode_length_delimited(&mut answer).ok()?;
        let (group, name) = (
            GroupName::parse(&record.group).ok()?,
            ServiceName::parse(&record.name).ok()?,
        );
        let service = ServiceKey::new(namespace.clone(), group, name);
        changed_ms.extend(record.changed_ms.map(|at_ms| (service.clone(), at_ms)));
        if record.subscribers > 0 {
            subscribers.insert(service, usize::try_from(record.subscribers).ok()?);
        }
    }
    Some(MemberFacts {
        subscribers,
        changed_ms: Arc::new(changed_ms),
    })
}

/// Answers another member that asks for the numbers of this node. It can read every service of the namespace.
pub(crate) fn respond(naming: &Naming, query: &Query) -> Result<MemberFacts, String> {
    let namespace = NamespaceId::parse(&query.namespace).map_err(|error| error.to_string())?;
    let mut facts = MemberFacts::default();
    add_local(naming, &namespace, &mut facts.subscribers);
    if query.with_times {
        facts.changed_ms = Arc::new(naming.change_times(&namespace));
    }
    Ok(facts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::{service, service_in};

    #[test]
    fn encoded_counts_decode_to_the_same_counts_and_invalid_answers_are_refused() {
        let counts = MemberFacts {
            subscribers: SubscriptionCounts::from([(service("a"), 3), (service_in("public", "g", "a"), 1)]),
            changed_ms: Arc::new(ChangeTimes::from([(service("a"), 7), (service("b"), 8)])),
        };
        let public = Query {
            namespace: "public".to_owned(),
            with_times: true,
        };
        assert_eq!(decode(encode(&counts).unwrap(), &public), Some(counts));
        assert_eq!(decode(Bytes::from_static(&[0xff; 9]), &public), None);
        // A record without a name.
        assert_eq!(decode(Bytes::from_static(&[0]), &public), None);
    }
}
