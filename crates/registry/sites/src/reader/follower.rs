//! Copies the followed configurations of one site into the Raft group of this one.
//!
//! A copy changes only by a write or a removal that the home has recorded since, and not by many removals at once (`rules`). Every other
//! difference stays until a person runs `muster site follow` again (G17).

use super::catalog::Catalog;
use super::remote::Remote;
use super::rules::{self, REMOVALS_WITHIN, State, Step};
use super::site::Site;
use crate::protocol::{Head, Removal, SILENT_AFTER};
use crate::records::{self, Progress, SOURCES, Source};
use crate::{Error, Parts};
use futures_util::future::join_all;
use muster_admin_model::sites::{FollowedConfigs, HeldConfig, ROWS_MAX};
use muster_config::{ConfigPattern, Expect, Follow, Store};
use muster_model::{ConfigKey, ErrorMessage, MemberId};
use muster_naming::copying;
use muster_persistent::KeyValues;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The shortest time between two requests. For each, the home reads all its names.
const PAUSE: Duration = Duration::from_millis(100);
/// How often all copies are compared with the catalog, and refused ones are tried again.
const COMPARE_EVERY: Duration = Duration::from_secs(30);

pub(crate) const NOT_COMPARED: &str = "they are still being compared and copied";

/// Why a copy differs.
enum Held {
    Undecided(&'static str),
    /// The home has just removed it.
    Removed(Removal),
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
}

/// Follows the configurations of `site` whenever this member is the reader of its cluster. Never returns.
pub(crate) async fn run(parts: &Parts, site: &Site, source: &Source) {
    parts.members().follow(&mut Home { parts, site, source }).await;
}

/// The site whose configurations are followed. Each command of an operator begins a new [`Follower`] of it.
struct Home<'a> {
    parts: &'a Parts,
    site: &'a Site,
    source: &'a Source,
}

impl copying::Source for Home<'_> {
    /// Raft brings the reader's copies to this member, so there is nothing to fetch.
    async fn mirror(&mut self, _reader: MemberId) -> bool {
        self.rest(self.follower()).await;
        true
    }

    async fn read(&mut self) {
        let mut follower = self.follower();
        if follower.follows.is_empty() {
            return self.rest(follower).await;
        }
        follower.report(Some(NOT_COMPARED.to_owned()));
        let commanded = follower.commanded;
        tokio::select! {
            () = self.next_command(commanded) => {}
            () = follower.run() => {}
        }
    }
}

impl Home<'_> {
    /// Returns a follower for what operators have asked for until now.
    fn follower(&self) -> Follower<'_> {
        let Self { parts, site, source } = *self;
        // Before the patterns, so that a command between the two reads is noticed.
        let commanded = self.last_command();
        let own = Follow::all(&parts.persistent)
            .into_iter()
            .filter(|follow| follow.site == site.name);
        let follows: Vec<_> = own
            .filter_map(|follow| records::read(parts, &follow.key()).map(|progress| (follow, progress)))
            .collect();
        Follower {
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
        }
    }

    /// Shows in the status that this member has seen the last command, and waits for the next one.
    async fn rest(&self, follower: Follower<'_>) {
        follower.report(None);
        self.next_command(follower.commanded).await;
    }

    fn last_command(&self) -> Option<u64> {
        self.parts.persistent.value(SOURCES).map(|it| it.revision)
    }

    async fn next_command(&self, after: Option<u64>) {
        while self.last_command() == after {
            self.parts.clock.tick(LOOK_EVERY).await;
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
        let catalog = self.read().await?;
        let (read, applied) = (self.parts.now(), self.apply(&catalog, &before).await);
        self.known = Some((catalog, read));
        applied
    }

    /// Returns all that the home has now.
    async fn read(&mut self) -> Result<Catalog, Error> {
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
            let waited = self.parts.now() - *read;
            known.removals.values_mut().for_each(|it| it.age += waited);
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
                news.removals = std::mem::take(&mut known.removals);
                return Ok(news);
            }
        }
        self.compared = None;
        self.known = None;
        self.remote.catalog(&self.patterns, None).await
    }

    async fn apply(&mut self, catalog: &Catalog, before: &KeyValues) -> Result<(), Error> {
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
            self.remove(catalog, before).await?;
            self.advance(catalog).await?;
            self.due = self.removed().into_iter().map(|(name, _)| name).collect();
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
        let Some(progress) = self.progress(catalog, name) else {
            return false;
        };
        let removal = catalog.removals.get(name).copied();
        let home = catalog
            .heads
            .get(name)
            .copied()
            .map(State::Present)
            .or(removal.map(State::Removed));
        let own = table.config(name).as_ref().map(Head::of);
        let held = match rules::compare(
            name,
            own,
            table.has_history(name),
            home.unwrap_or(State::Unknown),
            progress,
        ) {
            Step::Copy => return true,
            Step::Equal => None,
            Step::Remove => removal.map(Held::Removed),
            Step::Hold(reason) => Some(Held::Undecided(reason)),
        };
        self.held.extend(held.map(|held| (name.to_owned(), held)));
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
                    Err(
                        muster_config::Error::Invalid(ErrorMessage { text: why, .. }) | muster_config::Error::Full(why),
                    ) => {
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
            let names = self.due.iter().filter(|name| follow.pattern.matches(name));
            let written = names.clone().filter_map(|name| Some(catalog.heads.get(name)?.revision));
            let removed = names.filter_map(|name| Some(catalog.removals.get(name)?.revision));
            let newest = match progress.seen {
                // The operator has not agreed to earlier writes that only a new permission shows.
                0 => Some(catalog.position.index),
                _ => written.chain(removed).max(),
            };
            // If its log has got shorter, the next writes have numbers that were seen before.
            let seen = newest.unwrap_or(0).max(progress.seen).min(catalog.position.index);
            // A removal that waits must still count as new, also for the next reader.
            let waiting = self
                .removed()
                .into_iter()
                .filter(|(name, _)| follow.pattern.matches(name));
            let seen = waiting.fold(seen, |seen, (_, it)| seen.min(it.revision - 1));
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

    /// The copies whose removal is not decided yet.
    fn removed(&self) -> Vec<(String, Removal)> {
        let removed = self.held.iter().filter_map(|(name, held)| match held {
            Held::Removed(removal) => Some((name.clone(), *removal)),
            _ => None,
        });
        removed.collect()
    }

    /// Removes the copies that the home has just removed, or holds all of them for a person if [`rules::removals`] finds them too many.
    /// `before` is the table from before `catalog` was read.
    async fn remove(&mut self, catalog: &Catalog, before: &KeyValues) -> Result<(), Error> {
        let pending = self.removed();
        let Some(newest_age) = pending.iter().map(|(_, it)| it.age).min() else {
            return Ok(());
        };
        let count = pending.len() + self.recent_removals(catalog);
        let left = self.fewest_left(catalog, &pending);
        match rules::removals(count, left, newest_age) {
            Some(Step::Remove) => {
                for (name, _) in pending {
                    self.remove_copy(&name, before).await?;
                }
            }
            Some(Step::Hold(reason)) => {
                for (name, _) in pending {
                    self.held.insert(name, Held::Undecided(reason));
                }
            }
            // More removals may follow. The next step decides again.
            _ => {}
        }
        Ok(())
    }

    /// Counts the recent removals that are carried out or wait for a person. Without them, a mass removal would pass in small parts.
    fn recent_removals(&self, catalog: &Catalog) -> usize {
        let is_recent = |it: &Removal| it.age < REMOVALS_WITHIN;
        let is_followed = |name: &str| self.patterns.iter().any(|it| it.matches(name));
        let table = self.parts.persistent.table();
        let done = Removal::all(&table, self.parts.clock.wall_ms(), is_followed).into_iter();
        // An operator's command begins a new count.
        let done = done.filter(|(_, it)| is_recent(it) && Some(it.revision) > self.commanded);
        let undecided = self.held.iter().filter(|(_, held)| matches!(held, Held::Undecided(_)));
        let waiting = undecided.filter(|(name, _)| catalog.removals.get(*name).is_some_and(is_recent));
        done.count() + waiting.count()
    }

    /// Returns how many configurations the home still has for the emptiest pattern that a pending removal matches.
    fn fewest_left(&self, catalog: &Catalog, pending: &[(String, Removal)]) -> usize {
        let is_affected = |pattern: &&ConfigPattern| pending.iter().any(|(name, _)| pattern.matches(name));
        let left = |pattern: &ConfigPattern| catalog.heads.keys().filter(|name| pattern.matches(name)).count();
        self.patterns.iter().filter(is_affected).map(left).min().unwrap_or(0)
    }

    /// Removes a copy only in the revision that `before` has. A later revision may come from a reader that knows more of the home.
    async fn remove_copy(&mut self, name: &str, before: &KeyValues) -> Result<(), Error> {
        let (Some(key), Some(own)) = (ConfigKey::from_name(name), before.config(name)) else {
            return Ok(());
        };
        let context = self.parts.context();
        let removed = self
            .store
            .remove_if(&context, &key, Expect::Revision(own.revision))
            .await;
        removed.map_err(Error::failed)?;
        self.held.remove(name);
        Ok(())
    }

    fn report(&self, error: Option<String>) {
        let row = |(name, held): (&String, &Held)| HeldConfig {
            name: name.clone(),
            reason: match held {
                Held::Undecided(reason) => (*reason).to_owned(),
                Held::Removed(_) => "the home has just removed it".to_owned(),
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
