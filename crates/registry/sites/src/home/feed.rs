//! Answers the requests of other sites, with what their user may read.

use super::drains::{Drains, exported};
use super::{configs, readers};
use crate::protocol::{Answer, FORMAT, Instances, Query, Request, ServiceList, Versioned, WAIT, digest};
use crate::{Error, Parts, records};
use bytes::Bytes;
use muster_model::Resource;
use muster_naming::journal::{Cursor, Journal};
use muster_naming::{ChangedServices, Context};
use muster_runtime::long_work;
use parking_lot::Mutex;
use serde::Serialize;
use std::time::{Duration, Instant};

/// Writers do not know of the feed, so it costs them nothing.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The journal is dropped if nobody has asked for this time.
pub(crate) const UNUSED_AFTER: Duration = Duration::from_secs(600);

struct Export {
    journal: Journal,
    changed: ChangedServices,
    used: Instant,
}

#[derive(Default)]
pub(crate) struct Feed {
    /// Locked before `drains`.
    export: Mutex<Option<Export>>,
    pub(crate) drains: Mutex<Drains>,
}

impl Feed {
    pub(crate) async fn answer(&self, parts: &Parts, context: &Context, request: &str) -> Result<Bytes, Error> {
        let invalid = |_| Error::Invalid("this is no request of a site".to_owned());
        let Versioned { format } = serde_json::from_str(request).map_err(invalid)?;
        if format != FORMAT {
            return Err(Error::Invalid(format!(
                "it knows only format {FORMAT} of the feed: upgrade the older site"
            )));
        }
        let request: Request<Query> = serde_json::from_str(request).map_err(invalid)?;
        let site = records::own_id(parts).await?;
        if site == request.site {
            return Err(Error::Invalid(
                "it is a node of this cluster, not of another site".to_owned(),
            ));
        }
        let may_read = parts.naming.visible(context).shows(Resource::Anything);
        if may_read && matches!(request.query, Query::Hello | Query::Instances { .. }) {
            readers::check_admitted(parts, context, request.key)?;
        }
        let answer = Reply { parts, context, site };
        match &request.query {
            Query::Hello => answer.with(may_read),
            Query::MayRead(names) => answer.with(names.iter().all(|name| configs::is_shown(parts, context, &[], name))),
            Query::Leave => answer.with(readers::forget(parts, request.key).await.is_ok()),
            Query::Contents(names) => answer.with(configs::contents(parts, context, names).await?),
            Query::Configs { patterns, since, after } => {
                answer.with(configs::listing(parts, context, patterns, *since, after).await?)
            }
            Query::Instances {
                cursor,
                is_complete,
                drains,
                notes,
            } => {
                if may_read {
                    readers::remember(parts, context, &request).await?;
                    let mut known = self.drains.lock();
                    known.heard(request.key, request.has_quorum, parts.now());
                    known.answered(request.key, drains, notes);
                }
                let found = self.instances(parts, context.clone(), &request, *cursor).await?;
                // The epoch changes with the permissions, so the reader has the new ones.
                if *is_complete && found.page.next.epoch == cursor.epoch {
                    readers::note_rights(parts, context, request.key).await;
                }
                answer.with(found)
            }
        }
    }

    /// Waits for a change or a drain.
    async fn instances(
        &self,
        parts: &Parts,
        mut context: Context,
        request: &Request<Query>,
        mut cursor: Cursor,
    ) -> Result<Instances, Error> {
        let mut has_waited = false;
        loop {
            if !parts.naming.conduct().authorizes || !(parts.members().has_quorum() || request.takes_minority) {
                return Err(Error::failed("it is cut off from the majority of its site"));
            }
            configs::renew(parts, &mut context)?;
            let found = self.look(parts, &context, request.key, cursor);
            let is_news = !found.page.services.is_empty() || found.page.next.epoch != cursor.epoch;
            if is_news || has_waited && !found.drains.is_empty() || parts.now() >= context.received + WAIT {
                return Ok(found);
            }
            (cursor, has_waited) = (found.page.next, true);
            parts.clock.tick(LOOK_EVERY).await;
        }
    }

    fn look(&self, parts: &Parts, context: &Context, reader: u64, mut cursor: Cursor) -> Instances {
        let mut export = self.export.lock();
        let export = export.get_or_insert_with(|| Export {
            journal: Journal::new(|_, _| ()),
            changed: parts.naming.changed_services(),
            used: parts.now(),
        });
        export.used = parts.now();
        self.update(export);
        // Other permissions make another epoch, so that the reader gets everything again and drops the rest.
        let (visible, rights) = (
            parts.naming.visible(context),
            digest(&context.caller.permissions.readable()),
        );
        cursor.epoch ^= rights;
        let mut page = export.journal.page(cursor, |service, list| {
            visible.contains(service).then(|| ServiceList::new(service, list))
        });
        page.next.epoch ^= rights;
        let drains =
            self.drains
                .lock()
                .open_for(reader, |service| page.is_last && visible.contains(service), parts.now());
        Instances {
            page,
            drains,
            may_read: visible.shows(Resource::Anything),
            names_pollers: true,
        }
    }

    fn update(&self, export: &mut Export) {
        if !export.changed.is_empty() {
            long_work(|| {
                for snapshot in export.changed.take(|| export.journal.services()) {
                    let list = exported(&snapshot);
                    self.drains.lock().forget_listed(&snapshot.key, &list);
                    export.journal.set(&snapshot.key, list);
                }
            });
        }
    }

    /// Ends the drains of instances that are usable again, also if the sites read another node by now.
    pub(crate) fn check_drains(&self, now: Instant) {
        let has_questions = self.drains.lock().has_questions(now);
        if has_questions && let Some(export) = &mut *self.export.lock() {
            self.update(export);
        }
    }

    pub(crate) fn drop_unused(&self, now: Instant) {
        self.export.lock().take_if(|export| now > export.used + UNUSED_AFTER);
    }
}

struct Reply<'a> {
    parts: &'a Parts,
    context: &'a Context,
    site: u64,
}

impl Reply<'_> {
    fn with(&self, body: impl Serialize) -> Result<Bytes, Error> {
        let waited_ms = (self.parts.now() - self.context.received).as_millis() as u64;
        serde_json::to_vec(&Answer {
            format: FORMAT,
            site: self.site,
            waited_ms,
            body,
        })
        .map(Bytes::from)
        .map_err(Error::failed)
    }
}
