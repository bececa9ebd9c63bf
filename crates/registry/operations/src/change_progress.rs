//! How many subscribers have learned of a change, on all members.
//!
//! Only the newest change of a service can be followed: `push` knows which list each subscriber has, and not which lists it had
//! before. A member answers [`Route::ChangeProgress`] with one [`Progress`] for each change that it is asked about.

use crate::ask_members::ask_members;
use crate::operations::Operations;
pub use crate::proto::Progress;
use crate::proto::{ChangeRef, ProgressQuery as Query, ProgressResponse};
use crate::recent_changes::Change;
use crate::selection::address;
use muster_model::{ChangeId, InstanceKey, ServiceKey};
use muster_naming::{Context, Error, Naming};
use muster_transport::{Route, Rpc};
use prost::Message;
use std::collections::{HashMap, HashSet};
use std::time::Instant;

/// Enough for 1,000 services with the longest names.
const MESSAGE_BYTES_MAX: usize = 2 << 20;

pub(crate) const RPC: Rpc<Query, ProgressResponse> = Rpc {
    decode_request: |body| match body.len() {
        0..=MESSAGE_BYTES_MAX => Query::decode(body).map_err(|error| error.to_string()),
        _ => Err("the query is too long".to_owned()),
    },
    decode_response: |body, query| {
        let response = ProgressResponse::decode(body).ok();
        let response = response.filter(|response| response.progress.len() == query.changes.len());
        response.ok_or_else(|| "it does not fit the query".to_owned())
    },
    ..Rpc::new(Route::ChangeProgress)
};

impl Progress {
    pub fn slowest_ms(&self) -> Option<u64> {
        self.slowest_us.map(|us| us.div_ceil(1_000))
    }

    fn add(&mut self, other: &Self) {
        self.subscribers += other.subscribers;
        self.confirmed += other.confirmed;
        self.slowest_us = self.slowest_us.max(other.slowest_us);
    }
}

/// The newest change of a service.
struct NewestChange {
    service: ServiceKey,
    instance: InstanceKey,
    id: ChangeId,
}

impl NewestChange {
    /// Returns `None` if the address is not valid. Other members may have told it.
    fn of(change: &Change) -> Option<Self> {
        Some(Self {
            service: change.service.clone(),
            instance: address(&change.record.address)?,
            id: change.id(),
        })
    }
}

impl ChangeRef {
    fn new(newest: &NewestChange) -> Self {
        let NewestChange { service, instance, id } = newest;
        Self {
            namespace: service.namespace().to_string(),
            group: service.group().to_string(),
            name: service.name().to_string(),
            id: Some((*id).into()),
            address: instance.to_string(),
        }
    }

    fn read(&self) -> Option<NewestChange> {
        let service = ServiceKey::parse(&self.namespace, &self.group, &self.name).ok()?;
        Some(NewestChange {
            service,
            instance: address(&self.address)?,
            id: self.id.unwrap_or_default().into(),
        })
    }
}

/// Returns how far the newest change of each service has got. `changes` begins with the newest change.
pub async fn of_newest(
    operations: &Operations,
    naming: &Naming,
    changes: &[Change],
) -> Result<HashMap<ChangeId, Progress>, Error> {
    let mut seen = HashSet::new();
    let newest = changes.iter().filter(|change| seen.insert(&change.service));
    let newest: Vec<NewestChange> = newest.filter_map(NewestChange::of).collect();
    if newest.is_empty() {
        return Ok(HashMap::new());
    }
    let query = Query {
        changes: newest.iter().map(ChangeRef::new).collect(),
    };
    let responses = ask_members(operations, naming, &RPC, &query).await;
    let mut all = local(naming, &newest, operations.parts.clock.now())?;
    for of_member in responses.into_values().flatten() {
        all.iter_mut()
            .zip(&of_member.progress)
            .for_each(|(sum, more)| sum.add(more));
    }
    Ok(newest.iter().map(|newest| newest.id).zip(all).collect())
}

/// How far the changes have got on this node.
fn local(naming: &Naming, newest: &[NewestChange], now: Instant) -> Result<Vec<Progress>, Error> {
    let context = Context::unrestricted(now, now);
    let progress = |NewestChange { service, instance, id }: &NewestChange| -> Result<Progress, Error> {
        // The list first: what a subscriber has confirmed can then only look older than it is.
        let list = naming.snapshot(&context, service)?;
        let is_known = naming.contains_change(&list, instance, *id);
        // Nobody has confirmed a list that this node does not have yet.
        let reach = naming
            .push()
            .reach(service, if is_known { list.stamp_ms } else { u64::MAX });
        let is_latest = list.trace.is_some_and(|trace| trace.id == *id);
        Ok(Progress {
            subscribers: reach.subscribers as u64,
            confirmed: reach.confirmed as u64,
            slowest_us: reach
                .slowest
                .filter(|_| is_latest)
                .map(|taken| taken.as_micros() as u64),
        })
    };
    newest.iter().map(progress).collect()
}

/// Answers another member that asks about the subscribers of this node.
pub(crate) fn respond(operations: &Operations, naming: &Naming, query: &Query) -> Result<ProgressResponse, String> {
    let newest: Option<Vec<NewestChange>> = query.changes.iter().map(ChangeRef::read).collect();
    let newest = newest.ok_or("the query names no service or no instance")?;
    let progress = local(naming, &newest, operations.parts.clock.now()).map_err(|error| error.to_string())?;
    Ok(ProgressResponse { progress })
}
