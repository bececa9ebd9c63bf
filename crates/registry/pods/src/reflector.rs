//! Keeps the pods of one watch current, as the reflector of client-go does. ADR 036 lists the differences.
//!
//! ```text
//! first page ──┬──> further pages ──> forget the missing pods ──> a probe every 15 s ──┬──> again
//!              └──> watch, resumed after each end or failure ──────────────────────────┘
//! ```

use crate::api::{ApiServer, Error, Event, Page};
use crate::contact::{Contact, Request};
use crate::known::Known;
use crate::pod::Pod;
use crate::table::BATCH_PODS;
use muster_naming::Naming;
use muster_runtime::Backoff;
use parking_lot::Mutex;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::yield_now;
use tokio::time::sleep;

/// As in client-go.
const PAGE_PODS: usize = 500;
const PROBE_EVERY: Duration = Duration::from_secs(15);
const RETRY: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(8));
/// Lists are expensive for the server, so their pauses grow longer than those of other requests.
const RELIST: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(30));
/// After a list that has lasted this long, the pauses between lists start anew.
const SETTLED_AFTER: Duration = Duration::from_secs(120);
/// The shortest time from one watch to the next, in case a proxy ends each at once.
const WATCH_EVERY: Duration = Duration::from_secs(1);

/// The known version is of no use any more.
struct NeedsList;

pub(crate) struct Reflector<A> {
    pub(crate) server: Arc<A>,
    pub(crate) known: Arc<Known>,
    pub(crate) naming: Naming,
    pub(crate) watch: usize,
}

impl<A: ApiServer> Reflector<A> {
    pub(crate) async fn run(self) {
        let mut relist = RELIST;
        loop {
            let begun = self.known.clock.now();
            let Err(NeedsList) = self.list_and_watch().await;
            if self.known.clock.now() >= begun + SETTLED_AFTER {
                relist = RELIST;
            }
            sleep(relist.next_pause()).await;
        }
    }

    async fn list_and_watch(&self) -> Result<Infallible, NeedsList> {
        self.note(|contact, _| contact.list_begun());
        self.known.table.write().begin_list(self.watch);
        let first = self.page(PAGE_PODS, None).await?;
        let version = Mutex::new(first.version.clone());
        // The watch begins with the first page, so that a long list delays no change and its version does not expire meanwhile.
        let mut watching = pin!(self.watch(&version));
        let mut listing = pin!(self.list(first));
        tokio::select! {
            listed = &mut listing => listed?,
            ended = &mut watching => {
                // Otherwise a watch that always expires would keep the last pages from being read.
                listing.await?;
                return ended;
            }
        }
        tokio::select! {
            ended = watching => ended,
            ended = self.probe(&version) => ended,
        }
    }

    async fn list(&self, mut page: Page) -> Result<(), NeedsList> {
        loop {
            self.add_listed(page.pods).await;
            let Some(token) = page.next else { break };
            page = self.page(PAGE_PODS, Some(&token)).await?;
        }
        loop {
            let forgotten = self
                .known
                .table
                .write()
                .forget_missing(self.watch, self.known.clock.now());
            let Some(addresses) = forgotten else { break };
            self.naming.pods_changed(&addresses);
            yield_now().await;
        }
        self.note(Contact::list_completed);
        tracing::info!(namespace = self.namespace(), "listed the pods");
        Ok(())
    }

    /// A server may ignore the limit of a page.
    async fn add_listed(&self, pods: Vec<Pod>) {
        let mut pods = pods.into_iter();
        while pods.len() > 0 {
            let batch = pods.by_ref().take(BATCH_PODS);
            self.known
                .change(&self.naming, |table, now| table.add_listed(self.watch, batch, now));
            yield_now().await;
        }
    }

    /// Repeats the request until the server answers.
    async fn page(&self, limit: usize, token: Option<&str>) -> Result<Page, NeedsList> {
        let mut retry = RETRY;
        loop {
            match self.server.page(self.namespace(), limit, token).await {
                Ok(page) => {
                    self.note(Contact::list_answered);
                    return Ok(page);
                }
                Err(error) => self.back_off(Request::List, error, &mut retry).await?,
            }
        }
    }

    /// Checks that the server reaches its etcd, and that etcd has not gone back behind `version`. A watch tells neither, because it is
    /// served from a cache.
    async fn probe(&self, version: &Mutex<String>) -> Result<Infallible, NeedsList> {
        loop {
            sleep(PROBE_EVERY).await;
            // Before the request, because the watch can overtake its answer.
            let known = version.lock().parse::<u64>();
            let current = self.page(1, None).await?.version.parse::<u64>();
            if matches!((current, known), (Ok(current), Ok(known)) if current < known) {
                self.failed(Request::List, "etcd has gone back to an earlier state".to_owned());
                return Err(NeedsList);
            }
        }
    }

    async fn watch(&self, version: &Mutex<String>) -> Result<Infallible, NeedsList> {
        let mut retry = RETRY;
        loop {
            match self.watch_once(version).await {
                Ok(()) => retry = RETRY,
                Err(error) => self.back_off(Request::Watch, error, &mut retry).await?,
            }
        }
    }

    async fn watch_once(&self, version: &Mutex<String>) -> Result<(), Error> {
        let from = version.lock().clone();
        let earliest_next = self.known.clock.now() + WATCH_EVERY;
        self.server
            .watch(self.namespace(), &from, |event| self.apply(event, version))
            .await?;
        if self.known.clock.now() < earliest_next && *version.lock() == from {
            return Err(Error::unavailable("the watch has ended at once"));
        }
        tokio::time::sleep_until(earliest_next.into()).await;
        Ok(())
    }

    fn apply(&self, event: Event, last: &Mutex<String>) {
        match event {
            Event::Opened => self.note(|contact, _| contact.watch_answered()),
            Event::Bookmark { version } => *last.lock() = version,
            Event::Changed { version, id, pod } => {
                self.known
                    .change(&self.naming, |table, now| table.set(self.watch, id, pod, now));
                self.note(Contact::pod_changed);
                *last.lock() = version;
            }
        }
    }

    /// Waits until a failed request may be repeated, unless repeating it is of no use.
    async fn back_off(&self, request: Request, error: Error, retry: &mut Backoff) -> Result<(), NeedsList> {
        match error {
            Error::Unavailable { text, pause } => {
                self.failed(request, text);
                sleep(pause.max(retry.next_pause())).await;
                return Ok(());
            }
            Error::Unusable(text) => self.failed(request, text),
            // A server that answers has not failed.
            Error::Expired if request == Request::Watch => self.note(|contact, _| contact.watch_answered()),
            Error::Expired => {}
        }
        Err(NeedsList)
    }

    fn failed(&self, request: Request, text: String) {
        self.note(|contact, _| contact.failed(request, text));
    }

    /// Updates the contact, and with it the trust in the known pods.
    fn note(&self, change: impl FnOnce(&mut Contact, Instant)) {
        let namespace = self.namespace();
        self.known.contacts.send_modify(|contacts| {
            let contact = &mut contacts[self.watch];
            let before = contact.error().map(str::to_owned);
            change(contact, self.known.clock.now());
            match contact.error() {
                same if same == before.as_deref() => {}
                Some(error) => tracing::warn!(namespace, error, "cannot watch pods"),
                None => tracing::info!(namespace, "watching pods again"),
            }
        });
        self.known.update_trust(&self.naming, self.watch);
    }

    fn namespace(&self) -> Option<&str> {
        self.known.namespace(self.watch)
    }
}
