//! The sites that read this cluster. They are in the replicated table, so that a drain also knows those that are cut off.

use crate::protocol::{DROPPED_AFTER, Query, Request, digest};
use crate::records::{self, READERS, Reader, Sources};
use crate::{Error, Parts};
use muster_admin_model::sites::SiteReader;
use muster_auth::Mode;
use muster_model::{Action, Permission, Permissions, Principal, Resource};
use muster_naming::Context;
use muster_persistent::{Transaction, Write};
use std::collections::BTreeSet;
use std::time::Duration;

const RENEW_AFTER_MS: u64 = 600_000;
/// A known reader does not wait longer for that.
const RENEW_WITHIN: Duration = Duration::from_millis(200);
const READERS_MAX: usize = 64;
const OF_USER_MAX: usize = 16;
/// A reader with longer patterns counts for everything.
const READABLE_BYTES_MAX: usize = 64 << 10;

fn key_of(reader: u64) -> String {
    format!("{READERS}{reader}")
}

/// What operators call a reader. Its key is a secret.
fn id_of(reader: u64) -> String {
    format!("{:08x}", digest(&reader) as u32)
}

/// The patterns of what the caller may read, together with those `before`. `None` stands for everything.
fn readable(parts: &Parts, context: &Context, before: Option<&BTreeSet<String>>) -> Option<BTreeSet<String>> {
    let mut patterns = before.filter(|_| parts.auth.mode() == Mode::Enforced)?.clone();
    patterns.extend(context.caller.permissions.readable());
    (patterns.iter().map(String::len).sum::<usize>() <= READABLE_BYTES_MAX).then_some(patterns)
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
        let Some(readable) = self.readable.as_ref().filter(|_| parts.auth.mode() == Mode::Enforced) else {
            return true;
        };
        let recorded = readable.iter().filter_map(|it| Permission::parse(it, "r").ok());
        // The record can lag behind a new permission.
        let user = self.user.as_deref().map(|user| Principal::User(user.into()));
        let current = user.and_then(|user| parts.auth.permissions(&user));
        Permissions::new(false, recorded.collect()).allow(Action::Read, resource)
            || current.is_some_and(|rights| rights.allow(Action::Read, resource))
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

/// Returns the readers that drains wait for. `reading` has the keys of those that a member has heard lately, if all members have told.
pub(crate) fn list(parts: &Parts, reading: Option<&[u64]>) -> Vec<SiteReader> {
    let row = |(key, reader): (u64, Reader)| {
        let mut row = SiteReader::default();
        (row.id, row.name) = (id_of(key), reader.name(parts));
        (row.address, row.user) = (reader.address, reader.user);
        row.resources = reader
            .readable
            .map_or(vec![Resource::Anything.to_string()], Vec::from_iter);
        row.is_silent = reading.is_some_and(|keys| !keys.contains(&key));
        row
    };
    all(parts)
        .into_iter()
        .filter(|(_, it)| !it.is_gone(parts) && it.may_have(parts, Resource::Anything))
        .map(row)
        .collect()
}

/// Forgets the reader with this id. It is known again with its next request.
pub(crate) async fn remove(parts: &Parts, id: &str) -> Result<(), Error> {
    parts.catch_up().await?;
    let found = all(parts).into_iter().find(|(key, _)| id_of(*key) == id);
    forget(parts, found.ok_or_else(|| Error::NoReader(id.to_owned()))?.0).await
}

fn known(parts: &Parts, context: &Context, reader: u64) -> Option<Reader> {
    records::read(parts, &key_of(reader))
        .filter(|known: &Reader| known.user.as_deref() == context.caller.principal.user())
}

/// Drains wait for each reader, so a new one needs more than a permission of an application.
pub(super) fn check_admitted(parts: &Parts, context: &Context, reader: u64) -> Result<(), Error> {
    let is_site =
        parts.auth.mode() != Mode::Enforced || context.caller.permissions.allow(Action::Read, Resource::Cluster);
    if is_site || known(parts, context, reader).is_some() {
        return Ok(());
    }
    Err(Error::Invalid(
        "the user of a site needs one more permission there: run `muster permission add ROLE cluster r`".to_owned(),
    ))
}

/// Notes that a reader has only the copies that the caller may read.
pub(super) async fn note_rights(parts: &Parts, context: &Context, reader: u64) {
    let readable = readable(parts, context, Some(&BTreeSet::new()));
    if let Some(known) = known(parts, context, reader).filter(|known| known.readable != readable) {
        let writing = parts.transact(Transaction {
            conditions: Vec::new(),
            writes: vec![records::put(key_of(reader), &Reader { readable, ..known })],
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
        readable: readable(
            parts,
            context,
            known.as_ref().map_or(Some(&BTreeSet::new()), |it| it.readable.as_ref()),
        ),
    };
    if known
        .as_ref()
        .is_some_and(|known| known.seen_ms.abs_diff(new.seen_ms) < RENEW_AFTER_MS && known.readable == new.readable)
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
