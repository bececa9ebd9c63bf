//! How many subscribers each service of a namespace has on all members.
//!
//! A list of services needs these numbers whenever somebody looks at it, so the answers of other members are kept for a moment. A
//! member answers [`Route::SubscriberCounts`] with one [`Record`] for each service that has subscribers there.

use crate::ask_members::ask_members;
use crate::operations::Operations;
use crate::peer_counts::PeerCounts;
use crate::proto::{CountRecord as Record, CountsQuery as Query};
use bytes::{Bytes, BytesMut};
use muster_model::{GroupName, MemberId, NamespaceId, ServiceKey, ServiceName};
use muster_naming::{Naming, SubscriptionCounts};
use muster_transport::{Route, Rpc};
use prost::Message;
use std::sync::Arc;

/// Enough for 100,000 services.
const ANSWER_BYTES_MAX: usize = 8 << 20;

pub(crate) const RPC: Rpc<Query, SubscriptionCounts> =
    Rpc::with_response_format(Route::SubscriberCounts, encode, |body, query| {
        decode(body, query).ok_or_else(|| "the counts are not valid".to_owned())
    });

/// Returns the number of subscribers of each service in a namespace, and the members whose subscribers are missing in it.
pub async fn of_all_members(
    operations: &Operations,
    naming: &Naming,
    namespace: &NamespaceId,
) -> (SubscriptionCounts, Vec<MemberId>) {
    let response = cached_peer_counts(operations, naming, namespace).await;
    (
        with_local(naming, namespace, (*response.counts).clone()),
        response.silent,
    )
}

/// Returns the number of subscribers of one service, and the members whose subscribers are missing in it.
pub async fn of_service(operations: &Operations, naming: &Naming, service: &ServiceKey) -> (usize, Vec<MemberId>) {
    let response = cached_peer_counts(operations, naming, service.namespace()).await;
    let elsewhere = response.counts.get(service).copied().unwrap_or(0);
    (naming.push().reach(service, 0).subscribers + elsewhere, response.silent)
}

/// Adds the subscribers of this node to those of others.
fn with_local(naming: &Naming, namespace: &NamespaceId, mut counts: SubscriptionCounts) -> SubscriptionCounts {
    let is_asked = |service: &ServiceKey| service.namespace() == namespace;
    naming.push().count_subscriptions(&is_asked, &mut counts);
    counts
}

async fn cached_peer_counts(operations: &Operations, naming: &Naming, namespace: &NamespaceId) -> PeerCounts {
    let answers = operations.peer_counts.about(namespace, operations.parts.clock.now());
    // The members are asked once for all who wait.
    let ask = || async {
        let response = ask_peers(operations, naming, namespace).await;
        (operations.parts.clock.now(), response)
    };
    let (_, response) = answers.get_or_init(ask).await;
    response.clone()
}

async fn ask_peers(operations: &Operations, naming: &Naming, namespace: &NamespaceId) -> PeerCounts {
    let query = Query {
        namespace: namespace.to_string(),
    };
    let responses = ask_members(operations, naming, &RPC, &query).await;
    let view = naming.membership().view();
    let (mut counts, mut silent) = (SubscriptionCounts::new(), Vec::new());
    for (member, response) in responses {
        match response {
            Ok(response) => response.into_iter().for_each(|(service, subscribers)| {
                *counts.entry(service).or_default() += subscribers;
            }),
            // The clients of a dead member have gone to others.
            Err(_) if view.is_living_peer(member) => silent.push(member),
            Err(_) => {}
        }
    }
    PeerCounts {
        counts: Arc::new(counts),
        silent,
    }
}

fn encode(counts: &SubscriptionCounts) -> Result<Bytes, String> {
    let mut answer = BytesMut::new();
    for (service, subscribers) in counts {
        let record = Record {
            group: service.group().to_string(),
            name: service.name().to_string(),
            subscribers: *subscribers as u64,
        };
        let record = record.encode_length_delimited_to_vec();
        answer.extend_from_slice(&record);
    }
    if answer.len() > ANSWER_BYTES_MAX {
        return Err("too many services have subscribers".to_owned());
    }
    Ok(answer.freeze())
}

/// Returns `None` if the answer is not valid.
fn decode(mut answer: Bytes, query: &Query) -> Option<SubscriptionCounts> {
    if answer.len() > ANSWER_BYTES_MAX {
        return None;
    }
    let namespace = NamespaceId::parse(&query.namespace).ok()?;
    let mut counts = SubscriptionCounts::new();
    while !answer.is_empty() {
        let record = Record::decode_length_delimited(&mut answer).ok()?;
        let (group, name) = (
            GroupName::parse(&record.group).ok()?,
            ServiceName::parse(&record.name).ok()?,
        );
        counts.insert(
            ServiceKey::new(namespace.clone(), group, name),
            usize::try_from(record.subscribers).ok()?,
        );
    }
    Some(counts)
}

/// Answers another member that asks for the numbers of this node.
pub(crate) fn respond(_: &Operations, naming: &Naming, query: &Query) -> Result<SubscriptionCounts, String> {
    let namespace = NamespaceId::parse(&query.namespace).map_err(|error| error.to_string())?;
    Ok(with_local(naming, &namespace, SubscriptionCounts::new()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::{service, service_in};

    #[test]
    fn encoded_counts_decode_to_the_same_counts_and_invalid_answers_are_refused() {
        let counts = SubscriptionCounts::from([(service("a"), 3), (service_in("public", "g", "a"), 1)]);
        let public = Query {
            namespace: "public".to_owned(),
        };
        assert_eq!(decode(encode(&counts).unwrap(), &public), Some(counts));
        assert_eq!(decode(Bytes::from_static(&[0xff; 9]), &public), None);
        // A record without a name.
        assert_eq!(decode(Bytes::from_static(&[0]), &public), None);
    }
}
