//! The latest changes of instances, from all members.
//!
//! Every member remembers all changes, but only the member that has handled a request knows who has sent it. Therefore all members
//! are asked. A member answers [`Route::RecentChanges`] with a [`Head`] and one [`Record`] for each change. Each message has its
//! length in front, so that the reader can stop after too many.

use crate::ask_members::ask_members;
use crate::operations::Operations;
use crate::proto::ChangesHead as Head;
pub use crate::proto::{ChangeRecord as Record, ChangedValue, ChangesQuery as Query, IdRecord};
use bytes::{Bytes, BytesMut};
use muster_admin_model::answers;
use muster_model::{
    ChangeId, GroupName, InstanceChange, MemberId, NamespaceId, Replaced, ServiceKey, ServiceName, Stamp,
};
use muster_naming::{ChangeRequest, Context, Naming};
use muster_net::fair_queue::{FairQueue, QueueError};
use muster_transport::{Route, Rpc};
use prost::Message;
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

/// The most changes that a caller gets.
pub const CHANGES_MAX: usize = 1_000;
/// How many of the latest changes are searched for a caller that may not read all of them.
const SEARCHED_MAX: usize = 2_000;
/// Enough for 2,000 changes with the longest names. Usually they have 120 bytes.
const ANSWER_BYTES_MAX: usize = 8 << 20;
/// The most changed values that are reported for one change, and the most characters of each.
const VALUES_MAX: usize = 8;
const VALUE_CHARS_MAX: usize = 60;

pub(crate) const RPC: Rpc<Query, MemberChanges> = Rpc::with_response_format(
    Route::RecentChanges,
    |changes| Ok(encode(changes)),
    |body, query| decode(body, query).ok_or_else(|| "the changes are not valid".to_owned()),
);

impl From<ChangeId> for IdRecord {
    fn from(id: ChangeId) -> Self {
        let (number, origin) = match id {
            ChangeId::Raft { index } => (index, 0),
            ChangeId::Ephemeral { stamp, origin } => (stamp.0, origin.0),
        };
        Self { number, origin }
    }
}

impl From<IdRecord> for ChangeId {
    fn from(IdRecord { number, origin }: IdRecord) -> Self {
        match origin {
            0 => ChangeId::Raft { index: number },
            origin => ChangeId::Ephemeral {
                stamp: Stamp(number),
                origin: MemberId(origin),
            },
        }
    }
}

/// Keeps the start of a long text.
fn clipped(text: &str) -> String {
    match text.char_indices().nth(VALUE_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// A secret that somebody has removed from the metadata must not stay readable here.
fn shown(key: &str, value: &str) -> String {
    let line = format!("{key}={value}");
    match muster_config_files::mask(&line) == line {
        true => clipped(value),
        false => "******".to_owned(),
    }
}

impl ChangedValue {
    fn all(replaced: &Replaced) -> Vec<Self> {
        let (before, after) = replaced.weight;
        let weight = (before != after).then(|| Self {
            key: None,
            before: Some(before.get().to_string()),
            after: Some(after.get().to_string()),
        });
        let (before, after) = &replaced.metadata;
        let (old, new): (HashMap<_, _>, HashMap<_, _>) = (before.iter().collect(), after.iter().collect());
        let removed = before.iter().map(|(key, _)| key).filter(|key| !new.contains_key(key));
        let keys = removed.chain(after.iter().map(|(key, _)| key));
        let changed = keys.filter(|key| old.get(key) != new.get(key)).map(|key| Self {
            key: Some(clipped(key)),
            before: old.get(key).map(|value| shown(key, value)),
            after: new.get(key).map(|value| shown(key, value)),
        });
        weight.into_iter().chain(changed).take(VALUES_MAX).collect()
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct Change {
    pub service: ServiceKey,
    pub record: Record,
}

/// The changes that a member knows, newest first.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct MemberChanges {
    /// The time since which none is missing.
    complete_since_ms: u64,
    changes: Vec<Change>,
}

/// The latest changes that a caller may read.
pub struct LatestChanges {
    /// Since when each member remembers all changes, or why it does not answer.
    pub members: BTreeMap<MemberId, Result<u64, String>>,
    /// The newest one comes first.
    pub changes: Vec<Change>,
}

impl LatestChanges {
    /// The time since which no change is missing. One member that remembers a change is enough.
    pub fn known_since_ms(&self) -> Option<u64> {
        self.members.values().flatten().min().copied()
    }
}

impl Query {
    /// Selects the changes of one service.
    pub fn of(service: &ServiceKey) -> Self {
        Self {
            namespace: service.namespace().to_string(),
            group: service.group().to_string(),
            name: service.name().to_string(),
            ..Self::default()
        }
    }

    pub fn selects(&self, change: &InstanceChange) -> bool {
        let service = &change.service;
        change.stamp.millis() >= self.since_ms
            && service.namespace().as_str() == self.namespace
            && (self.group.is_empty() || service.group().as_str() == self.group)
            && (self.name.is_empty() || service.name().as_str() == self.name)
    }
}

impl Change {
    pub fn new(change: InstanceChange, request: Option<ChangeRequest>) -> Self {
        let cause = request.as_ref().map_or(change.cause, |request| request.cause);
        let source = request.as_ref().map(|request| request.source.to_string());
        let principal = request.and_then(|request| request.principal).or(change.editor);
        let record = Record {
            id: Some(change.id.into()),
            time_ms: change.stamp.millis(),
            group: change.service.group().to_string(),
            name: change.service.name().to_string(),
            address: change.instance.to_string(),
            event: change.event.as_str().to_owned(),
            cause: if muster_naming::is_by_pod(change.id) {
                "pod"
            } else {
                cause.as_str()
            }
            .to_owned(),
            by: principal.map(|name| name.to_string()).or_else(|| source.clone()),
            source,
            values: change.replaced.as_deref().map_or_else(Vec::new, ChangedValue::all),
        };
        Self {
            service: change.service,
            record,
        }
    }

    pub fn id(&self) -> ChangeId {
        self.record.id.unwrap_or_default().into()
    }
}

/// The changes that this node knows.
fn local(naming: &Naming, query: &Query) -> MemberChanges {
    let limit = usize::try_from(query.limit).unwrap_or(usize::MAX).min(SEARCHED_MAX);
    let found = naming.recent_changes(limit, |change| query.selects(change));
    let oldest = found.changes.last().filter(|_| found.changes.len() == limit);
    MemberChanges {
        complete_since_ms: oldest.map_or(found.complete_since_ms, |(oldest, _)| oldest.stamp.millis()),
        changes: found
            .changes
            .into_iter()
            .map(|(change, request)| Change::new(change, request))
            .collect(),
    }
}

/// Returns the latest changes that the caller may read, `count` at most.
///
/// Each member searches all that it remembers. This node does it first, in turn with long lists, so that no client can keep the
/// others busy.
pub async fn latest(
    operations: &Operations,
    naming: &Naming,
    context: &Context,
    fair_queue: &FairQueue,
    mut query: Query,
    count: usize,
) -> Result<LatestChanges, QueueError> {
    let is_filtered = query.name.is_empty() && !naming.visible(context).is_everything();
    query.limit = if is_filtered { SEARCHED_MAX } else { count } as u64;
    let search = || local(naming, &query);
    let own = fair_queue.run(context.source, search).await?;
    let mut responses = ask_members(operations, naming, &RPC, &query).await;
    responses.insert(naming.membership().view().local, Ok(own));
    let members = responses
        .iter()
        .map(|(id, response)| {
            (
                *id,
                response
                    .as_ref()
                    .map(|response| response.complete_since_ms)
                    .map_err(Clone::clone),
            )
        })
        .collect();
    let mut changes = merged(responses);
    let visible = naming.visible(context);
    changes.retain(|change| visible.contains(&change.service));
    changes.truncate(count);
    Ok(LatestChanges { members, changes })
}

/// A change as the admin API and the webhook send it.
pub fn row(change: &Change) -> answers::Change {
    let Change { service, record } = change;
    answers::Change {
        id: change.id().to_string(),
        time_ms: record.time_ms,
        namespace: service.namespace().to_string(),
        group: service.group().to_string(),
        name: service.name().to_string(),
        address: record.address.clone(),
        event: record.event.clone(),
        cause: record.cause.clone(),
        by: record.by.clone(),
        source: record.source.clone(),
        told: None,
    }
}

/// A change in a stream of events or in a post of the webhook. It is sent before subscribers can have confirmed it.
pub fn event(change: &Change) -> Value {
    let mut event = json!(row(change));
    if let Some(fields) = event.as_object_mut() {
        fields.remove("told");
    }
    event
}

/// Joins what the members know of each change. The newest one comes first.
fn merged(responses: BTreeMap<MemberId, Result<MemberChanges, String>>) -> Vec<Change> {
    let mut changes: HashMap<ChangeId, Change> = HashMap::new();
    for (member, response) in responses {
        for change in response.into_iter().flat_map(|response| response.changes) {
            let known = changes.entry(change.id()).or_insert_with(|| change.clone());
            // The member that has made a change has seen exactly that one. Others may have learned of several at once.
            let is_own = known.record.source.is_none() && change.record.id.is_some_and(|id| id.origin == member.0);
            if change.record.source.is_some() || is_own {
                *known = change;
            }
        }
    }
    let mut changes: Vec<_> = changes.into_values().collect();
    changes.sort_by_key(|change| Reverse((change.record.time_ms, change.record.id)));
    changes
}

fn encode(response: &MemberChanges) -> Bytes {
    let mut complete_since_ms = response.complete_since_ms;
    let mut records = BytesMut::new();
    for Change { record, .. } in &response.changes {
        let encoded = record.encode_length_delimited_to_vec();
        // The head needs some bytes, too.
        if records.len() + encoded.len() > ANSWER_BYTES_MAX - 32 {
            complete_since_ms = record.time_ms + 1;
            break;
        }
        records.extend_from_slice(&encoded);
    }
    let mut answer = BytesMut::from(&*Head { complete_since_ms }.encode_length_delimited_to_vec());
    answer.extend_from_slice(&records);
    answer.freeze()
}

/// Returns `None` if the answer is not valid.
fn decode(mut answer: Bytes, query: &Query) -> Option<MemberChanges> {
    if answer.len() > ANSWER_BYTES_MAX {
        return None;
    }
    let namespace = NamespaceId::parse(&query.namespace).ok()?;
    let head = Head::decode_length_delimited(&mut answer).ok()?;
    let mut changes = Vec::new();
    while !answer.is_empty() {
        if changes.len() == SEARCHED_MAX {
            return None;
        }
        let record = Record::decode_length_delimited(&mut answer).ok()?;
        let group = GroupName::parse(&record.group).ok()?;
        let name = ServiceName::parse(&record.name).ok()?;
        let service = ServiceKey::new(namespace.clone(), group, name);
        changes.push(Change { service, record });
    }
    Some(MemberChanges {
        complete_since_ms: head.complete_since_ms,
        changes,
    })
}

/// Answers another member that asks for the changes that this node remembers.
pub(crate) fn respond(_: &Operations, naming: &Naming, query: &Query) -> Result<MemberChanges, String> {
    Ok(local(naming, query))
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::service;

    fn change(number: u64, origin: u64, event: &str, source: Option<&str>) -> Change {
        Change {
            service: service("svc"),
            record: Record {
                id: Some(IdRecord { number, origin }),
                time_ms: number,
                group: "DEFAULT_GROUP".to_owned(),
                name: "svc".to_owned(),
                address: "10.0.0.1:80".to_owned(),
                event: event.to_owned(),
                source: source.map(str::to_owned),
                ..Record::default()
            },
        }
    }

    fn of_member(changes: Vec<Change>) -> MemberChanges {
        MemberChanges {
            complete_since_ms: 7,
            changes,
        }
    }

    #[test]
    fn encoded_changes_decode_to_the_same_changes_and_invalid_answers_are_refused() {
        let query = Query {
            namespace: "public".to_owned(),
            ..Query::default()
        };
        let told = |count| {
            of_member(
                (0..count as u64)
                    .map(|number| change(number, 1, "joined", None))
                    .collect(),
            )
        };
        assert_eq!(decode(encode(&told(3)), &query), Some(told(3)));
        assert!(decode(encode(&told(SEARCHED_MAX)), &query).is_some());
        assert_eq!(decode(encode(&told(SEARCHED_MAX + 1)), &query), None);
        assert_eq!(decode(Bytes::from_static(&[0xff; 9]), &query), None);
        // A head, and a record without a name.
        assert_eq!(decode(Bytes::from_static(&[0, 0]), &query), None);
        assert_eq!(decode(vec![0; ANSWER_BYTES_MAX + 1].into(), &query), None);
    }

    #[test]
    fn a_change_that_several_members_know_is_listed_once_with_the_best_details() {
        let told = [
            // Member 1 has received two changes by member 2 as one.
            (1, vec![change(5, 2, "joined", None), change(9, 0, "left", None)]),
            (
                2,
                vec![change(5, 2, "weight", None), change(9, 0, "left", Some("10.0.0.9"))],
            ),
            (3, vec![change(5, 2, "joined", None), change(9, 0, "left", None)]),
        ];
        let told = told.map(|(id, changes)| (MemberId(id), Ok(of_member(changes))));
        let expected = [change(9, 0, "left", Some("10.0.0.9")), change(5, 2, "weight", None)];
        assert_eq!(merged(told.into()), expected);
    }
}
