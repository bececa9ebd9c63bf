//! The configurations in the feed. Each answer has all writes that were acknowledged before its request.

use crate::protocol::{Content, Head, Listing, PATTERNS_MAX, Position, Removal, WAIT, digest};
use crate::{Error, Parts};
use muster_config::{ConfigPattern, Follow};
use muster_model::{ConfigKey, Resource};
use muster_naming::Context;
use muster_persistent::{KeysChanged, config_name};
use muster_runtime::long_work;
use std::cmp::Reverse;

const HEADS_MAX: usize = 5_000;
/// The size after which an answer takes no further content.
const CONTENT_BYTES: usize = 1 << 20;

/// Takes the permissions that the caller has now. A login that has ended is an error, because an empty answer would remove copies.
pub(super) fn renew(parts: &Parts, context: &mut Context) -> Result<(), Error> {
    let before = context.caller.clone();
    parts.naming.renew_rights(context);
    match context.caller.principal == before.principal {
        true => Ok(()),
        false => Err(Error::failed("the login has ended")),
    }
}

/// Whether it is an original that the caller may read.
pub(super) fn is_shown(parts: &Parts, context: &Context, follows: &[Follow], name: &str) -> bool {
    !follows.iter().any(|follow| follow.pattern.matches(name))
        && ConfigKey::from_name(name).is_some_and(|key| parts.configs.shows(context, &key))
}

pub(super) async fn listing(
    parts: &Parts,
    context: &Context,
    patterns: &[String],
    since: Option<Position>,
    after: &str,
) -> Result<Listing, Error> {
    let patterns: Option<Vec<_>> = patterns.iter().map(|text| ConfigPattern::parse(text)).collect();
    let patterns = patterns
        .filter(|all| all.len() <= PATTERNS_MAX)
        .ok_or_else(|| Error::Invalid("the patterns are not valid".to_owned()))?;
    let mut keys = parts.persistent.watch_keys();
    let found = look(parts, context, &patterns, since, after).await?;
    let is_same = |since: Position| (since.count, since.scope) == (found.position.count, found.position.scope);
    if !(found.heads.is_empty() && after.is_empty() && since.is_some_and(is_same)) {
        return Ok(found);
    }
    let is_wanted = |name: &str| patterns.iter().any(|pattern| pattern.matches(name));
    let written = async {
        while matches!(keys.recv().await, Ok(KeysChanged::These(keys)) if !keys.iter().filter_map(|key| config_name(key)).any(is_wanted))
        {
        }
    };
    match tokio::time::timeout(WAIT, written).await {
        Ok(()) => look(parts, context, &patterns, since, after).await,
        Err(_) => Ok(found),
    }
}

async fn look(
    parts: &Parts,
    context: &Context,
    patterns: &[ConfigPattern],
    since: Option<Position>,
    after: &str,
) -> Result<Listing, Error> {
    let (index, mut context) = (parts.catch_up().await?, context.clone());
    renew(parts, &mut context)?;
    let (table, mut follows) = (parts.persistent.table(), Follow::all(&parts.persistent));
    follows.retain(|follow| patterns.iter().any(|pattern| pattern.overlaps(&follow.pattern)));
    let scope = digest(&format!(
        "{:?} {:?} {follows:?}",
        parts.auth.mode(),
        context.caller.permissions
    ));
    let mut listing = Listing {
        position: Position { index, count: 0, scope },
        heads: Vec::new(),
        is_last: true,
        overlaps: !follows.is_empty(),
        removals: since.is_none().then(Vec::new),
    };
    if let Some(position) = since.filter(|since| (since.index, since.scope) == (index, scope)) {
        return Ok(Listing { position, ..listing });
    }
    if !parts.naming.visible(&context).shows(Resource::Anything) {
        return Ok(listing);
    }
    let is_listed =
        |name: &str| patterns.iter().any(|it| it.matches(name)) && is_shown(parts, &context, &follows, name);
    long_work(|| {
        for (name, revision) in table.config_revisions().filter(|(name, _)| is_listed(name)) {
            listing.position.count += 1;
            if name > after && since.is_none_or(|since| revision > since.index) {
                listing.is_last = listing.heads.len() < HEADS_MAX;
                if listing.is_last {
                    listing
                        .heads
                        .extend(table.config(name).map(|stored| (name.to_owned(), Head::of(&stored))));
                }
            }
        }
        if since.is_none() && listing.is_last {
            let mut removals = Removal::all(&table, parts.clock.wall_ms(), is_listed);
            removals.sort_by_key(|(_, removal)| Reverse(removal.revision));
            removals.truncate(HEADS_MAX);
            listing.removals = Some(removals);
        }
    });
    Ok(listing)
}

pub(super) async fn contents(
    parts: &Parts,
    context: &Context,
    names: &[String],
) -> Result<Vec<Option<Content>>, Error> {
    parts.catch_up().await?;
    let (table, follows) = (parts.persistent.table(), Follow::all(&parts.persistent));
    let (mut contents, mut bytes) = (Vec::new(), 0);
    for name in names.iter().take(HEADS_MAX) {
        let content = table
            .config(name)
            .filter(|_| is_shown(parts, context, &follows, name))
            .as_ref()
            .map(Content::of);
        bytes += content.as_ref().map_or(0, Content::bytes);
        contents.push(content);
        if bytes >= CONTENT_BYTES {
            break;
        }
    }
    Ok(contents)
}
