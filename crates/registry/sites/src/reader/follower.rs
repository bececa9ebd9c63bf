//! Copies the followed configurations of one site into the Raft group of this one.
//!
//! A copy is replaced only by a write that the home has made since, and removed only if this node has seen the home remove it, and
//! few others. Every other difference stays until a person runs `muster site follow` again (G17).

use super::catalog::Catalog;
use super::remote::Remote;
use super::site::Site;
use crate::protocol::{Head, SILENT_AFTER};
use crate::records::{self, Progress, SOURCES, Source};
use crate::{Error, Parts};
use futures_util::future::join_all;
use muster_admin_model::sites::{FollowedConfigs, HeldConfig, ROWS_MAX};
use muster_config::{ConfigPattern, Expect, Follow, Store};
use muster_model::ConfigKey;
use muster_persistent::KeyValues;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The shortest time between two requests. For each, the home reads all its names.
const PAUSE: Duration = Duration::from_millis(100);
/// How often all copies are compared with the catalog, and refused ones are tried again.
const COMPARE_EVERY: Duration = Duration::from_secs(30);
/// Removals wait until there was none for this time, because a script removes one after the other.
const REMOVED_AFTER: Duration = Duration::from_secs(3);
/// The removals of this time count together.
const REMOVALS_WITHIN: Duration = Duration::from_secs(600);
const REMOVALS_MAX: usize = 20;

pub(crate) const NOT_COMPARED: &str = "they are still being compared and copied";

/// Why a copy differs.
enum Held {
    Missing,
    Removed,
    Older,
    Refused(String),
}

struct Follower<'a> {
    parts: &'a Parts,
    site: &'a Site,
    remote: Remote<'a>,
    store: Store,
    /// The revision of the last command.
    commanded: Option<u64>,
    follows: Vec<(Follow, Progress)>,
    patterns: Vec<ConfigPattern>,
    /// What the home had, and when.
    known: Option<(Catalog, Instant)>,
    /// The names to compare.
    due: BTreeSet<String>,
    compared: Option<Instant>,
    held: BTreeMap<String, Held>,
    /// What the home has removed, with the revision of the copy, and when it last did so.
    removed: (BTreeMap<String, u64>, Instant),
    /// How many it has removed lately, and since when.
    removals: (usize, Instant),
}

/// Never returns.
pub(crate) async fn run(parts: &Parts, site: &Site, source: &Source) {
    let role = || {
        (
            parts.persistent.value(SOURCES).map(|it| it.revision),
            parts.other_reader().is_none(),
        )
    };
    loop {
        let (commanded, is_reader) = role();
        let replaced = async {
            while role() == (commanded, is_reader) {
                parts.clock.tick(LOOK_EVERY).await;
            }
        };
        let own = Follow::all(&parts.persistent)
            .into_iter()
            .filter(|follow| follow.site == site.name);
        let follows: Vec<_> = own
            .filter_map(|follow| records::read(parts, &follow.key()).map(|progress| (follow, progress)))
            .collect();
        let (now, works) = (parts.now(), is_reader && !follows.is_empty());
        let mut follower = Follower {
            parts,
            site,
            remote: Remote::new(parts, source),
            store: parts.configs.for_site(&site.name),
            commanded,
            patterns: follows.iter().map(|(follow, _)| follow.pattern.clone()).collect(),
            follows,
            known: None,
            due: BTreeSet::new(),
            compared: None,
            held: BTreeMap::new(),
            removed: (BTreeMap::new(), now),
            removals: (0, now),
        };
        follower.report(works.then(|| NOT_COMPARED.to_owned()));
        tokio::select! {
            () = replaced => {}
            () = follower.run(), if works => {}
        }
    }
}

impl Follower<'_> {
    async fn run(&mut self) {
        loop {
            let error = self.step().await.err();
            self.report(error.as_ref().map(Error::to_string));
            sleep(error.map_or(PAUSE, |error| self.remote.pause(&error).max(Duration::from_secs(1)))).await;
        }
    }

    async fn step(&mut self) -> Result<(), Error> {
        // Before the home is read, so that a node which was paused cannot remove what another reader has copied since.
        let before = self.parts.persistent.table();
        let catalog = self.read(&before).await?;
        let (read, applied) = (self.parts.now(), self.apply(&catalog).await);
        self.known = Some((catalog, read));
        applied
    }

    /// Returns all that the home has now.
    async fn read(&mut self, table: &KeyValues) -> Result<Catalog, Error> {
        // After any failure, the home may have restarted with other data.
        let is_fresh = |remote: &Remote<'_>, read: Instant| {
            remote.failed_at < Some(read) && self.parts.now() < read + SILENT_AFTER
        };
        let continues = |old: &Catalog, new: &Catalog| {
            (old.home, old.position.scope) == (new.home, new.position.scope) && old.position.index <= new.position.index
        };
        if let Some((known, read)) = &mut self.known
            && is_fresh(&self.remote, *read)
        {
            let mut news = self.remote.catalog(&self.patterns, Some(known.position)).await?;
            let added = news
                .heads
                .keys()
                .filter(|name| !known.heads.contains_key(*name))
                .count();
            if is_fresh(&self.remote, *read)
                && continues(known, &news)
                && known.heads.len() + added == news.position.count
            {
                self.due.extend(news.heads.keys().cloned());
                known.heads.extend(news.heads);
                news.heads = std::mem::take(&mut known.heads);
                return Ok(news);
            }
        }
        let all = self.remote.catalog(&self.patterns, None).await?;
        match self
            .known
            .take()
            .filter(|(known, read)| is_fresh(&self.remote, *read) && continues(known, &all))
        {
            Some((known, _)) => {
                for name in known.heads.into_keys().filter(|name| !all.heads.contains_key(name)) {
                    self.removed
                        .0
                        .extend(table.config(&name).map(|copy| (name, copy.revision)));
                    self.removed.1 = self.parts.now();
                }
            }
            None => self.removed.0.clear(),
        }
        self.compared = None;
        Ok(all)
    }

    async fn apply(&mut self, catalog: &Catalog) -> Result<(), Error> {
        self.remove(catalog).await?;
        if self.compared.is_none_or(|then| self.parts.now() > then + COMPARE_EVERY) {
            self.compared = Some(self.parts.now());
            let table = self.parts.persistent.table();
            let own = table
                .config_revisions()
                .map(|(name, _)| name)
                .filter(|name| self.patterns.iter().any(|it| it.matches(name)));
            self.due.extend(
                own.map(str::to_owned)
                    .chain(catalog.heads.keys().chain(self.held.keys()).cloned()),
            );
        }
        if !self.due.is_empty() {
            self.parts.catch_up().await?;
            let table = self.parts.persistent.table();
            let mut wanted: Vec<_> = self.due.iter().cloned().collect();
            muster_runtime::long_work(|| wanted.retain(|name| self.compare(catalog, &table, name)));
            self.copy(catalog, &table, &wanted).await?;
            self.advance(catalog).await?;
            self.due.clear();
        }
        match self.follows.iter().find(|(_, progress)| progress.home != catalog.home) {
            Some((Follow { site, pattern }, _)) => Err(Error::Failed(format!(
                "the home is a new cluster, so it may have lost data; `muster site follow {site} '{pattern}'` shows the \
                 differences, and `muster site unfollow {site}` keeps what is here"
            ))),
            None if catalog.overlaps => Err(Error::failed(
                "the home follows some of them itself; unfollow them at one site",
            )),
            None => Ok(()),
        }
    }

    /// How far the writes of a configuration are dealt with. `None` if nobody has agreed to follow this cluster.
    fn progress(&self, catalog: &Catalog, name: &str) -> Option<&Progress> {
        let matching = self
            .follows
            .iter()
            .find(|(follow, it)| it.home == catalog.home && follow.pattern.matches(name));
        matching.map(|(_, progress)| progress)
    }

    /// Returns whether to copy it.
    fn compare(&mut self, catalog: &Catalog, table: &KeyValues, name: &str) -> bool {
        self.held.remove(name);
        let Some(Progress { seen, refused, .. }) = self.progress(catalog, name) else {
            return false;
        };
        let held = match (table.config(name).as_ref().map(Head::of), catalog.heads.get(name)) {
            (None, None) => return false,
            (Some(own), Some(head)) if own.digest == head.digest => return false,
            (_, Some(head)) if head.revision > *seen || refused.get(name) == Some(&head.revision) => return true,
            // A new permission shows old writes. With a history here, it is one that was removed since.
            (None, Some(_)) if table.config_history(name).is_empty() => return true,
            (_, Some(_)) => Held::Older,
            (Some(_), None) if self.removed.0.contains_key(name) => Held::Removed,
            (Some(_), None) => Held::Missing,
        };
        self.held.insert(name.to_owned(), held);
        false
    }

    /// `table` is older than the contents, and each write expects it. So a copy never goes back, also if two members follow.
    async fn copy(&mut self, catalog: &Catalog, table: &KeyValues, mut names: &[String]) -> Result<(), Error> {
        while !names.is_empty() {
            let contents = self.remote.contents(catalog.home, names).await?;
            let (fetched, rest) = names.split_at(contents.len());
            let (context, store, mut writes) = (&self.parts.context(), &self.store, Vec::new());
            for (name, content) in fetched.iter().zip(contents) {
                let Some((key, content)) = ConfigKey::from_name(name).zip(content) else {
                    continue;
                };
                let expect = table
                    .config(name)
                    .map_or(Expect::Absent, |own| Expect::Revision(own.revision));
                let draft = content.into_draft(&self.site.name);
                writes.push(async move { (name, store.publish(context, &key, &draft, expect).await) });
            }
            for (name, written) in join_all(writes).await {
                match written {
                    Ok(_) => {}
                    Err(muster_config::Error::Invalid(why) | muster_config::Error::Full(why)) => {
                        self.held.insert(name.clone(), Held::Refused(why));
                    }
                    Err(error) => return Err(Error::failed(error)),
                }
            }
            // One request is the normal delay. The status must not succeed during a longer copy.
            if !rest.is_empty() {
                self.site.state.lock().configs.error = Some(NOT_COMPARED.to_owned());
            }
            names = rest;
        }
        Ok(())
    }

    /// Stores how far it has got. Only a new write counts: two sites that follow each other would otherwise never rest.
    async fn advance(&mut self, catalog: &Catalog) -> Result<(), Error> {
        let (mut follows, mut writes) = (self.follows.clone(), Vec::new());
        for (follow, progress) in follows.iter_mut().filter(|(_, progress)| progress.home == catalog.home) {
            let heads = self
                .due
                .iter()
                .filter(|name| follow.pattern.matches(name))
                .filter_map(|name| catalog.heads.get(name));
            let newest = match progress.seen {
                // The operator has not agreed to earlier writes that only a new permission shows.
                0 => Some(catalog.position.index),
                _ => heads.map(|head| head.revision).max(),
            };
            // If its log has got shorter, the next writes have numbers that were seen before.
            let seen = newest.unwrap_or(0).max(progress.seen).min(catalog.position.index);
            let refused = self
                .held
                .iter()
                .filter(|(name, held)| matches!(held, Held::Refused(_)) && follow.pattern.matches(name));
            let refused = refused.filter_map(|(name, _)| Some((name.clone(), catalog.heads.get(name)?.revision)));
            let refused = refused.take(ROWS_MAX).collect();
            if seen != progress.seen || refused != progress.refused {
                (progress.seen, progress.refused) = (seen, refused);
                writes.push(records::put(follow.key(), progress));
            }
        }
        if !writes.is_empty() {
            self.parts
                .transact(records::unless_commanded(self.commanded, writes))
                .await?;
        }
        self.follows = follows;
        Ok(())
    }

    async fn remove(&mut self, catalog: &Catalog) -> Result<(), Error> {
        let now = self.parts.now();
        self.removed.0.retain(|name, _| !catalog.heads.contains_key(name));
        if self.removed.0.is_empty() || now < self.removed.1 + REMOVED_AFTER {
            return Ok(());
        }
        if now > self.removals.1 + REMOVALS_WITHIN || self.removals.0 == 0 {
            self.removals = (0, now);
        }
        let removed = std::mem::take(&mut self.removed.0);
        self.due.extend(removed.keys().cloned());
        self.removals.0 += removed.len();
        let hit = self
            .patterns
            .iter()
            .filter(|it| removed.keys().any(|name| it.matches(name)));
        let left = hit.map(|it| catalog.heads.keys().filter(|name| it.matches(name)).count());
        if self.removals.0 > left.fold(REMOVALS_MAX, usize::min) {
            tracing::warn!(
                site = self.site.name,
                count = removed.len(),
                "the home has removed many configurations; their copies stay"
            );
            return Ok(());
        }
        for (name, revision) in removed {
            if let Some(key) = self.progress(catalog, &name).and(ConfigKey::from_name(&name)) {
                self.store
                    .remove_if(&self.parts.context(), &key, Expect::Revision(revision))
                    .await
                    .map_err(Error::failed)?;
            }
        }
        Ok(())
    }

    fn report(&self, error: Option<String>) {
        let row = |(name, held): (&String, &Held)| HeldConfig {
            name: name.clone(),
            reason: match held {
                Held::Missing => "the home lacks it, or its user may not read it".to_owned(),
                Held::Removed => "the home has just removed it".to_owned(),
                Held::Older => "the home has another state, which may be older".to_owned(),
                Held::Refused(why) => format!("this site refuses it: {why}"),
            },
        };
        let count = match &self.known {
            _ if self.patterns.is_empty() => 0,
            Some((known, _)) if error.is_none() && self.held.is_empty() => known.heads.len(),
            _ => self
                .parts
                .persistent
                .table()
                .config_revisions()
                .filter(|(name, _)| self.patterns.iter().any(|it| it.matches(name)))
                .count(),
        };
        let mut state = self.site.state.lock();
        state.commanded = self.commanded;
        state.configs = FollowedConfigs {
            patterns: self.patterns.iter().map(ToString::to_string).collect(),
            count,
            error,
            differing: self.held.len(),
            differences: self.held.iter().take(ROWS_MAX).map(row).collect(),
        };
    }
}
