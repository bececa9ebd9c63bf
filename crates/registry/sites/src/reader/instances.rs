//! Keeps the copies of a site's instances up to date. The first member that serves clients reads the site, and the others mirror it.
//! While that member has no news, each of the others tries for itself.

use super::confirmations::{Answers, answer};
use super::remote::Remote;
use super::site::Site;
use crate::peers::PeerRequest;
use crate::protocol::{Answer, Drain, Instances, LIST_BYTES_MAX, Query, ServiceList};
use crate::records::Source;
use crate::{Error, Parts};
use muster_model::{MemberId, ServiceKey};
use muster_naming::copying;
use muster_naming::journal::{Cursor, Journal, List, Mirror, Page, bytes_of};
use muster_operations::Operations;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::sync::{OnceLock, Weak};
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

/// What one site may take on each node.
const COPIES_MAX: usize = 1_000_000;
const BYTES_MAX: usize = 512 << 20;
/// Large lists that change all the time are fetched at this rate (ADR 021).
const BYTES_PER_MS: usize = 2_000;
/// The rate while more pages follow, as in the first copy.
const FIRST_BYTES_PER_MS: usize = 100_000;
/// The clients of a site that has lost its data have this time to register again.
const HOLD: Duration = Duration::from_secs(30);
/// How long a member waits for a change of the copies before it answers that there is none.
const MIRROR_WAIT: Duration = Duration::from_secs(1);
/// Copies of this age have missed two answers.
const STALE_AFTER: Duration = Duration::from_secs(9);
/// After this time there may be room for refused instances.
const REREAD_AFTER: Duration = Duration::from_secs(600);
/// Each node of a site has its own pages, so a reader begins again when another one answers.
const RESTARTS_MAX: usize = 3;
/// The pause after each further one, because a first page is large.
const RESTART_PAUSE: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The copies of one member, for another one.
#[derive(Deserialize, Serialize)]
pub(crate) struct Copies {
    /// With their age. `None` if the member has never had all, or if the caller has newer ones.
    page: Option<(Page<ServiceList>, Duration)>,
    /// Whether the caller can rely on this member.
    is_current: bool,
    /// The id of the site, and the rest of its [`HOLD`].
    home: (u64, Duration),
}

/// Answers a member whose own copies have the age `theirs`.
pub(crate) async fn copies(parts: &Parts, site: &Site, cursor: Cursor, theirs: Option<Duration>) -> Copies {
    let age = site.silence(parts.now());
    let is_current = site.state.lock().error.is_none() && age.map_or(theirs.is_none(), |age| age < STALE_AFTER);
    // A member that was cut off must not lead the caller back. Ages that have crossed the network are not exact.
    let lead = if is_current { Duration::ZERO } else { MIRROR_WAIT };
    let is_wanted = age.is_some_and(|age| {
        cursor.epoch == site.journal.latest().epoch || theirs.is_none_or(|theirs| theirs >= age + lead)
    });
    if is_wanted && is_current {
        let _ = timeout(MIRROR_WAIT, site.journal.changed(cursor)).await;
    }
    let page = |age| {
        (
            site.journal
                .page(cursor, |service, list| Some(ServiceList::new(service, list))),
            age,
        )
    };
    let (id, held_until) = *site.home.lock();
    Copies {
        page: site.silence(parts.now()).filter(|_| is_wanted).map(page),
        is_current,
        home: (id, held_until - parts.now()),
    }
}

struct Reader<'a> {
    parts: &'a Parts,
    site: &'a Site,
    key: u64,
    operations: &'a OnceLock<Weak<Operations>>,
    remote: Remote<'a>,
    begun: Instant,
    /// Its cursor belongs to the node that has sent the last page, at either site. Any other node starts from the beginning.
    mirror: Mirror,
    /// Whether it has had the last page of this epoch.
    is_complete: bool,
    /// How often it has begun again at the site since it has had a last page.
    restarts: usize,
    /// When to read everything again, because some lists are not as the site has sent them.
    reread_at: Option<Instant>,
    refused: HashSet<ServiceKey>,
    /// Those that the site has asked about in its last answer.
    drains: Vec<(u64, Drain)>,
}

/// Never returns.
pub(crate) async fn run(parts: &Parts, site: &Site, source: &Source, operations: &OnceLock<Weak<Operations>>) {
    let mut reader = Reader {
        parts,
        site,
        key: source.key,
        operations,
        remote: Remote::new(parts, source),
        begun: parts.now(),
        mirror: Mirror::default(),
        is_complete: false,
        restarts: 0,
        reread_at: None,
        refused: HashSet::new(),
        drains: Vec::new(),
    };
    reader.load().await;
    parts.members().follow(&mut reader).await;
}

impl copying::Source for Reader<'_> {
    async fn mirror(&mut self, member: MemberId) -> bool {
        let age = |reader: &Self| {
            reader
                .site
                .silence(reader.parts.now())
                .unwrap_or(reader.parts.now() - reader.begun)
        };
        let goes_on = match self.fetch(member).await {
            Ok((Some(is_last), is_current)) => return is_current || !is_last,
            Ok((None, is_current)) => is_current,
            Err(_) => age(self) < STALE_AFTER,
        };
        if goes_on {
            sleep(RETRY_AFTER).await;
        }
        goes_on
    }

    async fn read(&mut self) {
        if let Err(error) = self.read_page().await {
            if self.site.is_expired(self.begun, self.parts.now()) && self.site.journal.size().services > 0 {
                self.site.journal.clear();
                self.mirror = Mirror::default();
            }
            self.note(&error);
            sleep(self.remote.pause(&error)).await;
        }
    }
}

impl Reader<'_> {
    /// Fetches the copies of any member that has some. A node that has just started does not know yet which members serve.
    async fn load(&mut self) {
        let view = self.parts.naming.membership().view();
        let mut others: Vec<_> = view
            .members
            .iter()
            .filter(|seen| seen.member.id != view.local)
            .collect();
        others.sort_by_key(|seen| (!seen.alive, !seen.ready));
        for seen in others {
            while self.site.silence(self.parts.now()).is_none()
                && matches!(self.fetch(seen.member.id).await, Ok((Some(false), _)))
            {}
        }
        self.site.is_loaded.send_replace(true);
    }

    /// Returns the cursor for the next request.
    fn cursor(&mut self) -> Cursor {
        if self.reread_at.take_if(|time| *time <= self.parts.now()).is_some() {
            self.mirror = Mirror::default();
        }
        self.mirror.cursor
    }

    /// Fetches a page from another member. Returns whether it is the last one, if there is any, and whether the member is current.
    async fn fetch(&mut self, member: MemberId) -> Result<(Option<bool>, bool), String> {
        let (parts, site) = (self.parts, self.site);
        let request = PeerRequest::Copies(self.key, self.cursor(), site.silence(parts.now()));
        let (Copies { page, is_current, home }, now) = (parts.members().ask(member, &request).await?, parts.now());
        let Some((page, age)) = page else {
            return Ok((None, is_current));
        };
        site.state.lock().lacks_rights = false;
        *site.home.lock() = (home.0, now + home.1);
        if is_current {
            site.state.lock().error = None;
        }
        Ok((
            Some(self.apply(page, false, now.checked_sub(age).unwrap_or(now))),
            is_current,
        ))
    }

    /// Fetches a page from the site.
    async fn read_page(&mut self) -> Result<(), Error> {
        let Answers { results, notes } = match self.operations.get().and_then(Weak::upgrade) {
            Some(operations) => answer(self.parts, self.site, &operations, &std::mem::take(&mut self.drains)).await,
            None => Answers::default(),
        };
        let query = Query::Instances {
            cursor: self.cursor(),
            is_complete: self.is_complete && self.site.home.lock().1 <= self.parts.now(),
            drains: results,
            notes,
        };
        // Any other home would hide the pollers that a confirmation names.
        let is_supported = |body: &Instances| body.names_pollers;
        let Answer {
            site: id,
            body: Instances {
                page, drains, may_read, ..
            },
            ..
        } = self.remote.ask_supported(&query, is_supported).await?;
        self.restarts = match page.is_last {
            true => 0,
            false => self.restarts + usize::from(page.next.epoch != self.mirror.cursor.epoch),
        };
        let (now, (known, until)) = (self.parts.now(), *self.site.home.lock());
        let held_until = if id == known { until } else { now + HOLD };
        *self.site.home.lock() = (id, held_until);
        if now < held_until {
            self.reread_at = Some(held_until);
        }
        let is_last = self.apply(page, now < held_until, now);
        self.site.state.lock().lacks_rights = !may_read;
        self.drains = drains;
        self.site.state.lock().round_trip = self.remote.round_trip;
        if self.restarts > RESTARTS_MAX {
            sleep(RESTART_PAUSE).await;
            return Err(Error::failed(
                "another node answers each request: give `muster site add` the addresses of the nodes, not of a load balancer",
            ));
        }
        if self.site.state.lock().error.take().is_some() {
            tracing::info!(site = self.site.name, "the site answers again");
        }
        let pause_ms = self.remote.bytes / if is_last { BYTES_PER_MS } else { FIRST_BYTES_PER_MS };
        sleep(Duration::from_millis(pause_ms.clamp(10, 500) as u64)).await;
        Ok(())
    }

    /// Returns whether it was the last page.
    fn apply(&mut self, mut page: Page<ServiceList>, only_adds: bool, heard: Instant) -> bool {
        let (site, services_max, is_last) = (self.site, self.parts.naming.services_max(), page.is_last);
        if page.next.epoch != self.mirror.cursor.epoch {
            self.refused.clear();
            self.is_complete = false;
        }
        page.is_last &= !only_adds;
        self.mirror.apply(&page, &site.journal, |sent| {
            let (service, (mut list, is_whole)) = (sent.service.parse()?, sent.copies(&site.name));
            if only_adds {
                list.extend(site.journal.list(&service));
                list.sort_by(|a, b| a.key.cmp(&b.key));
                list.dedup_by(|a, b| a.key == b.key);
            }
            if limit(&site.journal, &service, &mut list, services_max) && is_whole {
                self.refused.remove(&service);
            } else if self.refused.len() < services_max {
                self.refused.insert(service.clone());
                self.reread_at.get_or_insert(heard + REREAD_AFTER);
            }
            Some((service, list))
        });
        self.is_complete |= is_last;
        let mut state = site.state.lock();
        state.refused = self.refused.len();
        if self.is_complete {
            (state.heard, state.has_new_source) = (Some(heard), false);
        }
        is_last
    }

    /// The failure of one node is none of the site.
    fn note(&self, error: &Error) {
        let is_final =
            self.remote.is_exhausted() || matches!(error, Error::Denied(_)) || self.site.is_silent(self.parts.now());
        if is_final && self.site.state.lock().error.replace(error.to_string()).is_none() {
            tracing::warn!(site = self.site.name, %error, "cannot read a site; its copies stay for an hour");
        }
    }
}

/// Shortens a list until the site is within its limits. Returns whether it is still whole.
fn limit(journal: &Journal, service: &ServiceKey, list: &mut List, services_max: usize) -> bool {
    let (others, count) = (journal.size_without(service), list.len());
    list.truncate(if others.services < services_max {
        COPIES_MAX - others.instances
    } else {
        0
    });
    // A copy is larger than its original.
    let (room, mut bytes) = ((BYTES_MAX - others.bytes).min(LIST_BYTES_MAX * 3 / 2), 0);
    list.retain(|it| {
        bytes += bytes_of(it);
        bytes <= room
    });
    list.len() == count
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::{instance, service};

    #[test]
    fn a_full_site_keeps_a_part_of_a_growing_list_and_gets_no_further_service() {
        let (journal, one) = (
            Journal::new(|_, _| ()),
            std::sync::Arc::new(instance("h:1", muster_model::Kind::Ephemeral)),
        );
        journal.set(&service("large"), vec![one.clone(); COPIES_MAX - 2]);
        journal.set(&service("small"), vec![one.clone()]);
        for (name, sent, kept) in [("small", 2, 2), ("small", 3, 2), ("new", 1, 0)] {
            let mut list = vec![one.clone(); sent];
            assert_eq!(
                (limit(&journal, &service(name), &mut list, 2), list.len()),
                (sent == kept, kept)
            );
        }
    }
}
