//! The sites that read this cluster. They are in the replicated table, so that a drain also knows those that are cut off.

use crate::protocol::{DROPPED_AFTER, Query, Request, digest};
use crate::records::{self, READERS, Reader, Sources};
use crate::{Error, Parts};
use muster_auth::Mode;
use muster_model::{Action, Permissions, Principal, Resource};
use muster_naming::Context;
use muster_persistent::{Transaction, Write};
use std::time::Duration;

const RENEW_AFTER_MS: u64 = 600_000;
/// A known reader does not wait longer for that.
const RENEW_WITHIN: Duration = Duration::from_millis(200);
const READERS_MAX: usize = 64;
const OF_USER_MAX: usize = 16;

fn key_of(reader: u64) -> String {
    format!("{READERS}{reader}")
}

pub(super) fn digest_of(permissions: &Permissions) -> u64 {
    digest(&format!("{permissions:?}"))
}

pub(super) fn all(parts: &Parts) -> Vec<(u64, Reader)> {
    let stored = parts.persistent.values(READERS).into_iter();
    stored
        .filter_map(|(key, _)| Some((key[READERS.len()..].parse().ok()?, records::read(parts, &key)?)))
        .collect()
}

impl Reader {
    /// Whether it has dropped its copies by now.
    pub(super) fn is_gone(&self, parts: &Parts) -> bool {
        parts.clock.trusted_ms() > self.seen_ms + RENEW_AFTER_MS + DROPPED_AFTER.as_millis() as u64
    }

    /// A site keeps its copies until it has read with its new permissions, and for an hour if its user was deleted.
    pub(super) fn may_have(&self, parts: &Parts, resource: Resource<'_>) -> bool {
        let user = self.user.as_deref().filter(|_| parts.auth.mode() == Mode::Enforced);
        let rights = user.and_then(|user| parts.auth.permissions(&Principal::User(user.into())));
        rights.is_none_or(|rights| rights.allow(Action::Read, resource) || self.rights != Some(digest_of(&rights)))
    }

    /// It has a name only if this cluster reads it, too.
    pub(super) fn name(&self, parts: &Parts) -> String {
        let known = Sources::stored(parts)
            .into_iter()
            .flat_map(|sources| sources.all)
            .find(|source| source.id == self.site);
        let user = self
            .user
            .as_ref()
            .map_or(String::new(), |user| format!(" with the user {user}"));
        known.map_or_else(|| format!("at {}{user}", self.address), |source| source.name)
    }
}

/// Returns the names of the sites that may have a copy of this.
pub(crate) fn names(parts: &Parts, resource: Resource<'_>) -> Vec<String> {
    let readers = all(parts).into_iter().map(|(_, reader)| reader);
    let having = readers.filter(|it| !it.is_gone(parts) && it.may_have(parts, resource));
    having.map(|it| it.name(parts)).collect()
}

fn known(parts: &Parts, context: &Context, reader: u64) -> Option<Reader> {
    records::read(parts, &key_of(reader))
        .filter(|known: &Reader| known.user.as_deref() == context.caller.principal.user())
}

/// Notes that a reader has only the copies that the caller may read.
pub(super) async fn note_rights(parts: &Parts, context: &Context, reader: u64) {
    let rights = Some(digest_of(&context.caller.permissions));
    if let Some(known) = known(parts, context, reader).filter(|known| known.rights != rights) {
        let writing = parts.transact(Transaction {
            conditions: Vec::new(),
            writes: vec![records::put(key_of(reader), &Reader { rights, ..known })],
        });
        // The next request tries again.
        let _ = tokio::time::timeout(RENEW_WITHIN, writing).await;
    }
}

pub(super) async fn remember(parts: &Parts, context: &Context, request: &Request<Query>) -> Result<(), Error> {
    let known = known(parts, context, request.key);
    let new = Reader {
        site: request.site,
        address: context.source.to_string(),
        user: context.caller.principal.user().map(str::to_owned),
        seen_ms: parts.clock.trusted_ms(),
        rights: known.as_ref().and_then(|known| known.rights),
    };
    if known
        .as_ref()
        .is_some_and(|known| known.seen_ms.abs_diff(new.seen_ms) < RENEW_AFTER_MS)
    {
        return Ok(());
    }
    let (gone, others): (Vec<_>, Vec<_>) = all(parts).into_iter().partition(|(_, reader)| reader.is_gone(parts));
    let removals = gone.into_iter().map(|(key, _)| records::delete(key_of(key)));
    let writes = removals.chain([records::put(key_of(request.key), &new)]).collect();
    let writing = parts.transact(Transaction {
        conditions: Vec::new(),
        writes,
    });
    if known.is_some() {
        // Instances need no leader. The next request tries again.
        let _ = tokio::time::timeout(RENEW_WITHIN, writing).await;
        return Ok(());
    }
    if others.len() >= READERS_MAX || others.iter().filter(|(_, other)| other.user == new.user).count() >= OF_USER_MAX {
        return Err(Error::Failed(format!(
            "at most {READERS_MAX} sites can read it, and {OF_USER_MAX} with one user"
        )));
    }
    writing.await
}

pub(super) async fn forget(parts: &Parts, reader: u64) -> Result<(), Error> {
    if parts.persistent.value(&key_of(reader)).is_none() {
        return Ok(());
    }
    parts
        .transact(Transaction {
            conditions: Vec::new(),
            writes: vec![records::delete(key_of(reader))],
        })
        .await
}

/// Returns the writes that forget a cluster which a new one has replaced.
pub(crate) fn removals(parts: &Parts, site: u64) -> Vec<Write> {
    all(parts)
        .into_iter()
        .filter(|(_, reader)| reader.site == site)
        .map(|(key, _)| records::delete(key_of(key)))
        .collect()
}
