//! The calls of Eureka's protocol. Each reads its request, makes one call to the naming service, and words the answer. Lists
//! are in [`crate::lists`].

use crate::answer::{Answer, Format, Refusal};
use crate::body::{self, RequestBody};
use crate::entry::Action::Deleted;
use crate::entry::Entry;
use crate::heartbeats::Heartbeats;
use crate::overview::{self, Cluster};
use crate::placing::{self, StatusChange};
use crate::progress::Progress;
use crate::registration::{Registration, time_ms};
use crate::registry::Registry;
use crate::render;
use crate::snapshot::Snapshot;
use crate::status::Status;
use muster_membership::View;
use muster_model::{Action, InstanceEdit, MetadataEdit, Resource, ServiceKey};
use muster_naming::{Context, Error, Naming};
use muster_runtime::blocking;
use muster_wire::Form;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

/// The pauses before a request about an unknown instance looks again. The instance may have been registered at another member a moment
/// ago. Its copy arrives within milliseconds, and after 600 ms if its packet is lost twice: TCP sends it again after 200 ms, and then
/// after 400 ms.
const LOOK_PAUSES_MS: [u64; 6] = [10, 20, 40, 80, 160, 320];
/// An instance that was cancelled a moment ago is among this many latest changes.
const CANCELLED_AMONG: usize = 1_000;
/// An instance is removed within this time after the end of its lease, unless something holds it.
const REMOVED_WITHIN_MS: u64 = 5_000;

/// A request, as far as all calls need it.
pub struct Request<'a> {
    pub naming: &'a Naming,
    pub context: &'a Context,
    /// The parameters of the path: `app`, `id` and `vip`; and of the query.
    pub form: &'a Form<'a>,
    pub format: Format,
    /// Empty if the client sends none.
    pub agent: &'a str,
}

impl Request<'_> {
    /// The name of an application in the path, which may have any case.
    pub(crate) fn app(&self) -> String {
        self.form.verbatim("app").unwrap_or_default().to_uppercase()
    }

    fn id(&self) -> &str {
        self.form.verbatim("id").unwrap_or_default()
    }

    pub(crate) fn check(&self, action: Action, resource: Resource<'_>) -> Result<(), Refusal> {
        let checked = match action {
            Action::Read => self.naming.check_read(self.context, resource),
            Action::Write => self.naming.check_write(self.context, resource),
        };
        checked.map_err(Refusal::Naming)
    }

    /// Checks that the caller may read something in the registry.
    pub(crate) fn check_read(&self) -> Result<(), Refusal> {
        self.check(Action::Read, Resource::Namespace(&placing::namespace()))
    }
}

/// Answers Eureka clients on this node.
pub struct Eureka {
    pub(crate) registry: Registry,
    pub(crate) encoded: render::EncodedApps,
    /// Held from the choice of an address until it is registered, so that two ids do not both take a free one.
    pub(crate) placing: tokio::sync::Mutex<()>,
    pub(crate) started: Instant,
    heartbeats: Heartbeats,
    /// The second after the start in which a client has last asked for a list. The first one is 1, and 0 means never.
    pub(crate) asked_s: AtomicU64,
    /// The same for the clients that may have the cache of a load balancer.
    pub(crate) asked_with_cache_s: AtomicU64,
    /// The Eureka servers that this cluster replaces. Not set if there are none.
    /// [`Eureka::follow`] sets them when their tasks run, which need this `Eureka`. Until then, batches of servers are not accepted.
    pub(crate) servers: OnceLock<Vec<Arc<Progress>>>,
}

impl Eureka {
    /// Reads all services. With very many, that takes a second, so it happens on another thread.
    pub async fn start(naming: &Naming, now: Instant) -> Arc<Self> {
        let eureka = Arc::new(Self {
            registry: Registry::new(naming),
            encoded: render::EncodedApps::default(),
            placing: tokio::sync::Mutex::default(),
            started: now,
            heartbeats: Heartbeats::default(),
            asked_s: AtomicU64::new(0),
            asked_with_cache_s: AtomicU64::new(0),
            servers: OnceLock::new(),
        });
        let (reading, naming) = (eureka.clone(), naming.clone());
        let context = Context::unrestricted(now, now);
        let changed_ms = move |entry: &Entry| {
            let lease = naming.lease(&context, &entry.service, &entry.instance.key);
            lease.ok().flatten().map(|lease| lease.changed_ms)
        };
        if let Err(error) = blocking(move || reading.registry.load(changed_ms)).await {
            tracing::error!(%error, "cannot read the services for Eureka clients");
        }
        eureka
    }

    /// Whether Eureka servers outside of this cluster may send what their clients do.
    pub fn has_servers(&self) -> bool {
        self.servers.get().is_some()
    }

    /// `POST apps/{app}`. `now_ms` is the time for registrations without one.
    pub async fn register(
        &self,
        request: &Request<'_>,
        sent: &RequestBody<'_>,
        now_ms: u64,
    ) -> Result<Answer, Refusal> {
        let app = request.app();
        // Checked first, so that a caller without permission learns nothing about the body.
        request.check(
            Action::Write,
            Resource::Namespace(placing::service(&app, None)?.namespace()),
        )?;
        // It is short, and gone before this thread takes the next request.
        let bytes = body::plain(sent, |_| true)?;
        let registration = Registration::read(sent.content_type, &bytes, &app, now_ms)?;
        drop(bytes);
        self.add(request, registration).await?;
        // Node's and Java's clients accept no other status.
        Ok(Answer::empty(204))
    }

    /// `PUT apps/{app}/{id}`: a heartbeat.
    ///
    /// # Errors
    /// [`Refusal::NotFound`] if the client has to register again.
    pub async fn renew(&self, request: &Request<'_>) -> Result<Answer, Refusal> {
        self.heartbeats.add(self.running(request));
        let changed_ms = request.form.optional("lastDirtyTimestamp").map_or(0, time_ms);
        let entry = match self.newest(request).filter(|entry| entry.is_own) {
            Some(entry) => entry,
            None if self.has_left(request, changed_ms) => return Err(unknown(request, &request.app(), Action::Write)),
            None => self.own(request).await?,
        };
        if self.renew_lease(request, &entry, false).await? && changed_ms <= entry.details.dirty_ms {
            return Ok(Answer::empty(200));
        }
        // The client has registered again at another member, or the request that did it was lost.
        let newer = self.copied(request, changed_ms).await?;
        if newer.is_own && self.renew_lease(request, &newer, false).await? {
            Ok(Answer::empty(200))
        } else {
            Err(Refusal::NotFound)
        }
    }

    /// `DELETE apps/{app}/{id}`.
    pub async fn cancel(&self, request: &Request<'_>) -> Result<Answer, Refusal> {
        let entry = self.own(request).await?;
        self.remove(request, &entry).await?;
        Ok(Answer::empty(200))
    }

    /// `PUT apps/{app}/{id}/status`: an operator takes an instance out of service, or puts it back.
    pub async fn set_status(&self, request: &Request<'_>) -> Result<Answer, Refusal> {
        let entry = self.any(request).await?;
        let value = status_value(request)?.ok_or_else(no_status)?;
        self.put_status(request, entry, StatusChange::Set(value)).await
    }

    /// `DELETE apps/{app}/{id}/status`: what the client says counts again.
    pub async fn remove_status(&self, request: &Request<'_>) -> Result<Answer, Refusal> {
        let entry = self.any(request).await?;
        self.put_status(request, entry, StatusChange::Remove(status_value(request)?))
            .await
    }

    /// Sets the status of an instance for an operator. If its client has registered again in the meantime, the status is set for
    /// that registration.
    pub(crate) async fn put_status(
        &self,
        request: &Request<'_>,
        mut entry: Arc<Entry>,
        change: StatusChange,
    ) -> Result<Answer, Refusal> {
        for pause_ms in LOOK_PAUSES_MS {
            match edited(request, &entry, placing::change_status(&entry, change)).await {
                Err(Refusal::Naming(Error::InstanceNotFound { .. })) => {}
                answer => return answer,
            }
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            let newer = self.registry.current().find(&entry.app, &entry.details.id).cloned();
            entry = newer.ok_or(Refusal::NotFound)?;
        }
        edited(request, &entry, placing::change_status(&entry, change)).await
    }

    /// `PUT apps/{app}/{id}/metadata`: adds the pairs of `query`.
    pub async fn add_metadata(&self, request: &Request<'_>, query: &str) -> Result<Answer, Refusal> {
        let entry = self.any(request).await?;
        let form = Form::parse(query.as_bytes(), b"");
        let pairs = form.iter().filter(|(key, _)| !key.is_empty());
        let edit = InstanceEdit {
            // The first value of a name counts in Eureka, and the last one in `Metadata`.
            metadata: Some(MetadataEdit::Merge(
                pairs
                    .rev()
                    .map(|(key, value)| (key.to_owned(), value.to_owned()))
                    .collect(),
            )),
            ..InstanceEdit::default()
        };
        edited(request, &entry, edit).await
    }

    /// `GET apps/{app}/{id}`.
    pub fn instance(&self, request: &Request<'_>) -> Result<Answer, Refusal> {
        let entry = self.newest(request);
        let entry = entry.ok_or_else(|| unknown(request, &request.app(), Action::Read))?;
        request.check(Action::Read, Resource::Service(&entry.service))?;
        Ok(request.format.answer(render::instance(&entry, request.format)))
    }

    /// `GET instances/{id}`: looks in all applications.
    pub fn instance_anywhere(&self, request: &Request<'_>) -> Result<Answer, Refusal> {
        let snapshot = self.readable(request)?;
        let visible = request.naming.visible(request.context);
        let found = snapshot
            .apps
            .keys()
            .filter_map(|app| snapshot.find_in_path(app, request.id()));
        let mut found = found.filter(|entry| visible.contains(&entry.service));
        let entry = found.next().ok_or(Refusal::NotFound)?;
        Ok(request.format.answer(render::instance(entry, request.format)))
    }

    /// `GET serverinfo/statusoverrides`: the status that an operator has set, by the id of the instance.
    pub fn overrides(&self, request: &Request<'_>) -> Result<Answer, Refusal> {
        let snapshot = self.readable(request)?;
        let visible = request.naming.visible(request.context);
        let shown = snapshot.entries().filter(|entry| visible.contains(&entry.service));
        let set = shown.filter_map(|entry| Some((&*entry.details.id, entry.overridden()?.as_str())));
        let body = serde_json::to_vec(&set.collect::<BTreeMap<_, _>>()).expect("ids are text");
        Ok(Format::JSON.answer(body.into()))
    }

    /// `GET status`: this node and the other members. `node_started` is when this node has started.
    pub fn status(&self, request: &Request<'_>, node_started: Instant) -> Result<Answer, Refusal> {
        request.check(Action::Read, Resource::Cluster)?;
        let view = request.naming.membership().view();
        let cluster = self.cluster(request, &view, node_started);
        Ok(request.format.answer(render::status(&cluster, request.format)))
    }

    /// `GET /eureka` and `GET lastn`: a page for people. `node_started` is when this node has started.
    pub fn page(&self, request: &Request<'_>, now_ms: u64, node_started: Instant) -> Result<Answer, Refusal> {
        let snapshot = self.readable(request)?;
        let (naming, context) = (request.naming, request.context);
        let (view, visible) = (naming.membership().view(), naming.visible(context));
        let is_visible = |entry: &Entry| visible.contains(&entry.service);
        let is_overdue = |entry: &&Arc<Entry>| {
            let lease = naming.lease(context, &entry.service, &entry.instance.key);
            matches!(lease, Ok(Some(lease)) if lease.connected_to.is_none() && lease.idle_ms > lease.delete_ms + REMOVED_WITHIN_MS)
        };
        let overdue = snapshot.entries().filter(|entry| is_visible(entry)).filter(is_overdue);
        let leases = overview::leases(&view, overdue.count());
        let shows_cluster = naming.visible(context).shows(Resource::Cluster);
        let cluster = shows_cluster.then(|| self.cluster(request, &view, node_started));
        let page = overview::page(&snapshot, cluster.as_ref(), &leases, now_ms, &is_visible);
        Ok(Answer::page(page))
    }

    fn cluster<'a>(&'a self, request: &Request<'_>, view: &'a View, node_started: Instant) -> Cluster<'a> {
        Cluster {
            view,
            servers: self.servers.get().map_or(&[][..], Vec::as_slice),
            running: request.context.received.saturating_duration_since(node_started),
            cpus: available_parallelism().map_or(1, usize::from),
            memory_mib: overview::memory_mib(),
            heartbeats: self.heartbeats.last_minute(self.running(request)),
        }
    }

    /// How long Eureka clients had been answered when a request came.
    pub(crate) fn running(&self, request: &Request<'_>) -> Duration {
        request.context.received.saturating_duration_since(self.started)
    }

    /// The registry, for a caller that may read something in it.
    pub(crate) fn readable(&self, request: &Request<'_>) -> Result<Arc<Snapshot>, Refusal> {
        request.check_read()?;
        Ok(self.registry.current())
    }

    fn newest(&self, request: &Request<'_>) -> Option<Arc<Entry>> {
        let snapshot = self.registry.current();
        snapshot.find_in_path(&request.app(), request.id()).cloned()
    }

    /// Whether the registration that was changed at this time has left lately. Then no copy of it is on the way.
    fn has_left(&self, request: &Request<'_>, changed_ms: u64) -> bool {
        let (snapshot, app) = (self.registry.current(), request.app());
        let mut latest = snapshot.changes.iter().rev().take(CANCELLED_AMONG);
        let last = latest.find(|entry| *entry.app == *app && entry.details.id == request.id());
        last.is_some_and(|entry| entry.action == Deleted && entry.details.dirty_ms >= changed_ms)
    }

    /// Finds the instance that an Eureka client has registered.
    async fn own(&self, request: &Request<'_>) -> Result<Arc<Entry>, Refusal> {
        let entry = self.any(request).await?;
        Some(entry).filter(|entry| entry.is_own).ok_or(Refusal::NotFound)
    }

    /// Finds an instance of any protocol, for a caller that may change it.
    async fn any(&self, request: &Request<'_>) -> Result<Arc<Entry>, Refusal> {
        if self.newest(request).is_none()
            && let refusal @ Refusal::Naming(_) = unknown(request, &request.app(), Action::Write)
        {
            return Err(refusal);
        }
        let entry = self.copied(request, 0).await?;
        request.check(Action::Write, Resource::Service(&entry.service))?;
        Ok(entry)
    }

    /// Finds an instance whose registration was changed at this time or later. If there is none, its copy may be on the way from another
    /// member, so this waits for it.
    async fn copied(&self, request: &Request<'_>, changed_ms: u64) -> Result<Arc<Entry>, Refusal> {
        let find = || {
            let entry = self.newest(request);
            entry.filter(|entry| entry.details.dirty_ms >= changed_ms)
        };
        for pause_ms in LOOK_PAUSES_MS {
            if let Some(entry) = find() {
                return Ok(entry);
            }
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
        find().ok_or(Refusal::NotFound)
    }
}

/// Returns the error for something that does not exist. Callers that may not know whether it exists get the same error as for
/// something that exists.
///
/// The request names only the application, in upper case. A client that may write `OrderService` must get 404 for `ORDERSERVICE`,
/// because after another status it does not register again.
pub(crate) fn unknown(request: &Request<'_>, app: &str, action: Action) -> Refusal {
    let service: Result<ServiceKey, Refusal> = placing::service(app, None);
    let checked = service.and_then(|service| request.check(action, Resource::ServiceInAnyCase(&service)));
    match checked {
        Err(refusal @ Refusal::Naming(_)) => refusal,
        _ => Refusal::NotFound,
    }
}

/// Reads the status in the query.
fn status_value(request: &Request<'_>) -> Result<Option<Status>, Refusal> {
    let value = request.form.optional("value");
    value
        .map(|value| Status::parse(value).ok_or_else(no_status))
        .transpose()
}

fn no_status() -> Refusal {
    Refusal::Invalid("value must be a status such as UP".to_owned())
}

pub(crate) async fn edited(request: &Request<'_>, entry: &Entry, edit: InstanceEdit) -> Result<Answer, Refusal> {
    let edited = request
        .naming
        .edit_seen(request.context, &entry.service, &entry.instance, edit);
    edited.await.map_err(Refusal::of_content)?;
    Ok(Answer::empty(200))
}
