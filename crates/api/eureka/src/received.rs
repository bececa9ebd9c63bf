//! What Eureka servers outside of this cluster send: the requests of their clients.

use crate::answer::{Answer, Format, Refusal};
use crate::batch::{self, ChangeResponse, Item, Verb};
use crate::body::{self, RequestBody};
use crate::calls::{Eureka, Request, unknown};
use crate::entry::Entry;
use crate::placing::{self, StatusChange};
use crate::registration::Registration;
use crate::snapshot::Snapshot;
use crate::status::Status;
use muster_model::{Access, Action, Resource};
use muster_naming::{Beat, Context, Error};
use muster_runtime::long_work;
use serde_json::Value;
use std::sync::Arc;

/// The most changes in a batch, four times as many as Eureka servers send. Each one can be answered with a whole instance.
const ITEMS_MAX: usize = 1_000;
/// The most values in a batch. Eureka servers send about 50 for each change.
const VALUES_MAX: usize = 100_000;

impl Eureka {
    /// `POST peerreplication/batch`. Each change has an answer of its own.
    ///
    /// `count` counts the memory of the decompressed and the parsed body until the answer is sent, and returns whether there is room.
    ///
    /// # Errors
    /// [`Refusal`].
    pub async fn replicate(
        &self,
        request: &Request<'_>,
        sent: &RequestBody<'_>,
        now_ms: u64,
        count: impl Fn(usize) -> bool,
    ) -> Result<Answer, Refusal> {
        request.check(Action::Write, Resource::Namespace(&placing::namespace()))?;
        let items = long_work(|| read(sent, count))?;
        if items.len() > ITEMS_MAX {
            let why = format!("a batch must not have more than {ITEMS_MAX} items");
            return Err(Refusal::Invalid(why));
        }
        let before = self.registry.current();
        let mut applied = Vec::with_capacity(items.len());
        for item in &items {
            applied.push(self.apply(request, item, &before, now_ms).await);
        }
        // To write is enough for this request. The instance is only for callers that may read it.
        let reading = Context {
            access: Access::Naming(Action::Read),
            ..request.context.clone()
        };
        let visible = request.naming.visible(&reading);
        let answers = applied.iter().map(|applied| match applied {
            Ok(None) => (200, None),
            Ok(Some(newer)) => (409, visible.contains(&newer.service).then(|| newer.full(true))),
            Err(refusal) => (status(refusal), None),
        });
        let answers = answers.map(|(status_code, response_entity)| ChangeResponse {
            status_code,
            response_entity,
        });
        Ok(Format::JSON.answer(batch::write_answers(answers.collect()).into()))
    }

    /// Applies a change. `before` is the registry before the first one. Returns the instance if this cluster knows a newer registration of
    /// it.
    async fn apply(
        &self,
        request: &Request<'_>,
        item: &Item<Value>,
        before: &Arc<Snapshot>,
        now_ms: u64,
    ) -> Result<Option<Arc<Entry>>, Refusal> {
        match item.action {
            Verb::Register => {
                let instance = item.instance_info.as_ref().unwrap_or(&Value::Null);
                let registration = Registration::of_server(instance, now_ms)?;
                self.copy(request, registration, before).await?;
            }
            Verb::Heartbeat => return self.heartbeat(request, item).await,
            Verb::Cancel => {
                let entry = self.find_own(request, item)?;
                self.remove(request, &entry).await?;
            }
            Verb::StatusUpdate => {
                let set = item.status.as_deref().and_then(Status::parse);
                let set = set.ok_or_else(|| Refusal::Invalid("status must be one such as UP".to_owned()))?;
                let entry = self.find(request, item)?;
                self.put_status(request, entry, StatusChange::Set(set)).await?;
            }
            Verb::DeleteStatusOverride => {
                let entry = self.find(request, item)?;
                self.put_status(request, entry, StatusChange::Remove(None)).await?;
            }
        }
        Ok(None)
    }

    async fn heartbeat(&self, request: &Request<'_>, item: &Item<Value>) -> Result<Option<Arc<Entry>>, Refusal> {
        let entry = self.find_own(request, item)?;
        let is_known = self.renew_lease(request, &entry, true).await?;
        let known_ms = entry.details.dirty_ms;
        match item.last_dirty_timestamp {
            // The server then sends the whole instance.
            _ if !is_known => Err(Refusal::NotFound),
            Some(sent_ms) if sent_ms > known_ms => Err(Refusal::NotFound),
            Some(sent_ms) if sent_ms < known_ms => Ok(Some(entry)),
            _ => Ok(None),
        }
    }

    fn find(&self, request: &Request<'_>, item: &Item<Value>) -> Result<Arc<Entry>, Refusal> {
        let (snapshot, app) = (self.registry.current(), item.app_name.to_uppercase());
        let entry = snapshot.find(&app, &item.id);
        let entry = entry.ok_or_else(|| unknown(request, &app, Action::Write))?;
        request.check(Action::Write, Resource::Service(&entry.service))?;
        Ok(entry.clone())
    }

    /// Finds the instance of an Eureka client. Instances of other protocols are not found, because only their own clients may
    /// change them.
    fn find_own(&self, request: &Request<'_>, item: &Item<Value>) -> Result<Arc<Entry>, Refusal> {
        let entry = self.find(request, item)?;
        Some(entry).filter(|entry| entry.is_own).ok_or(Refusal::NotFound)
    }

    /// Registers one of the many instances that a server outside of this cluster lists or sends. `before` is the registry before the first
    /// one.
    ///
    /// That is enough for an instance with a new address. The newest registry would contain the last registration, too, and the list
    /// of its application would be built again for each instance.
    pub(crate) async fn copy(
        &self,
        request: &Request<'_>,
        registration: Registration,
        before: &Arc<Snapshot>,
    ) -> Result<(), Refusal> {
        let (app, details) = (&registration.app, &registration.details);
        let (service, key) = (
            placing::service(app, details.texts.vip.as_deref())?,
            placing::address(details, &[]),
        );
        let lease = request.naming.lease(request.context, &service, &key)?;
        let is_new = lease.is_none() && before.find(app, &details.id).is_none();
        let snapshot = if is_new {
            before.clone()
        } else {
            self.registry.current()
        };
        self.accept(request, registration, &snapshot).await
    }

    /// Registers an instance as a server outside of this cluster has it, unless this cluster knows it better.
    async fn accept(
        &self,
        request: &Request<'_>,
        registration: Registration,
        snapshot: &Snapshot,
    ) -> Result<(), Refusal> {
        let Some(known) = snapshot.find(&registration.app, &registration.details.id) else {
            let app = snapshot.app(&registration.app);
            let key = placing::address(&registration.details, app);
            // An application with two clients. The one of the other protocol uses this cluster itself, so its registration stays.
            if let Some(other) = app
                .iter()
                .find(|other| !other.is_own && other.is_local() && other.instance.key == key)
            {
                return request.check(Action::Write, Resource::Service(&other.service));
            }
            return self.put(request, registration, snapshot).await;
        };
        if known.is_own && known.details.dirty_ms <= registration.details.dirty_ms {
            return self.put(request, registration, snapshot).await;
        }
        request.check(Action::Write, Resource::Service(&known.service))?;
        if known.is_own {
            let beat = Beat::Light(known.instance.key.clone());
            request.naming.beat(request.context, &known.service, beat)?;
        }
        Ok(())
    }
}

fn read(sent: &RequestBody<'_>, count: impl Fn(usize) -> bool) -> Result<Vec<Item<Value>>, Refusal> {
    let body = body::plain(sent, &count)?;
    if body::values(&body) > VALUES_MAX {
        let why = format!("a batch must not have more than {VALUES_MAX} values");
        return Err(Refusal::Invalid(why));
    }
    if !count(body::parsed_bytes(&body)) {
        return Err(body::no_room());
    }
    batch::read(&body)
}

fn status(refusal: &Refusal) -> u16 {
    match refusal {
        Refusal::NotFound | Refusal::Naming(Error::InstanceNotFound { .. } | Error::ServiceNotFound(_)) => 404,
        Refusal::Invalid(_) | Refusal::UnknownType => 400,
        Refusal::Naming(Error::Denied { .. }) => 401,
        Refusal::Naming(_) | Refusal::NotKnownYet => 503,
    }
}
