//! Decides where a registration goes: its service and the address that identifies it there.

use crate::address::{self, spare};
use crate::answer::Refusal;
use crate::details::Details;
use crate::entry::{Entry, LEASE_KEYS, SECURE};
use crate::registration::Registration;
use crate::service_names::{app_name, service_name};
use crate::snapshot::Snapshot;
use crate::status::Status;
use muster_model::{GroupName, Instance, InstanceEdit, InstanceKey, Kind, NameError, NamespaceId, ServiceKey, Weight};
use std::sync::Arc;

/// A lease lasts at least this many intervals. A client whose lease ends between two heartbeats would come and go.
const INTERVALS_MIN: u32 = 2;

/// An instance with its service.
pub(crate) struct PlacedInstance {
    pub(crate) service: ServiceKey,
    pub(crate) instance: Instance,
    /// Where the same client was registered before.
    pub(crate) left: Option<(ServiceKey, InstanceKey)>,
    /// The standby for the id that has had the address.
    pub(crate) displaced: Option<Instance>,
    /// Takes back edits of operators that the registry would keep, because it takes the registration for a repetition.
    pub(crate) reset: Option<InstanceEdit>,
}

/// The namespace of all Eureka clients. Their protocol has none.
pub(crate) fn namespace() -> NamespaceId {
    NamespaceId::public()
}

impl From<NameError> for Refusal {
    fn from(error: NameError) -> Self {
        Refusal::Invalid(error.to_string())
    }
}

/// The service of an application. Spring sends the name in its own case as the virtual host.
pub(crate) fn service(app: &str, vip: Option<&str>) -> Result<ServiceKey, Refusal> {
    let name = match vip {
        Some(vip) if vip.to_uppercase() == app => service_name(vip)?,
        _ => service_name(&app.to_lowercase())?,
    };
    Ok(ServiceKey::new(namespace(), GroupName::default_group(), name))
}

/// The other services whose clients would call an instance, because one of its virtual hosts has the name of the service.
pub(crate) fn other_services(registration: &Registration) -> impl Iterator<Item = ServiceKey> {
    let texts = &registration.details.texts;
    let lists = [&texts.vip, &texts.secure_vip].into_iter().flatten();
    let names = lists.flat_map(|names| names.split(',')).map(str::trim);
    // Texts that cannot be the name of a service are skipped.
    let services = names.filter_map(|name| service(&name.to_uppercase(), Some(name)).ok());
    services.filter(move |service| app_name(service.name()) != registration.app)
}

/// The instances of the other Eureka clients of an application.
fn others<'k>(details: &Details, known: &'k [Arc<Entry>]) -> impl Iterator<Item = &'k Arc<Entry>> {
    known
        .iter()
        .filter(|other| other.is_own && other.details.id != details.id)
}

fn is_secure(details: &Details, known: &[Arc<Entry>]) -> bool {
    address::uses_secure_port(details, others(details, known).map(|other| &other.details))
}

/// The address that an instance wants, among the `known` ones of its application.
pub(crate) fn address(details: &Details, known: &[Arc<Entry>]) -> InstanceKey {
    address::choose(details, is_secure(details, known), |key| {
        others(details, known).any(|other| other.instance.key == *key && other.details.host != details.host)
    })
}

/// Whether an instance can move to the address that it wants, because no instance has it.
pub(crate) fn can_move(entry: &Entry, known: &[Arc<Entry>]) -> bool {
    let wanted = address(&entry.details, known);
    known
        .iter()
        .all(|other| !other.is_local() || other.instance.key != wanted)
}

/// The registration that gives an instance as it is listed.
pub(crate) fn registration_of(entry: &Entry) -> Registration {
    let metadata = entry.metadata().into_iter();
    Registration {
        app: entry.app.to_string(),
        details: Details {
            overridden: entry.overridden(),
            ..entry.details.clone()
        },
        metadata: metadata
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect(),
    }
}

/// Eureka identifies an instance by its id, and the registry by its address. So of several ids with one address, the newest has the
/// address, and the others wait as disabled standbys at spare addresses.
pub(crate) fn place(mut registration: Registration, snapshot: &Snapshot) -> Result<PlacedInstance, Refusal> {
    let service = service(&registration.app, registration.details.texts.vip.as_deref())?;
    let known = snapshot.app(&registration.app);
    let before = snapshot.find(&registration.app, &registration.details.id);
    let before = before.map(Arc::as_ref).filter(|entry| entry.is_own);
    registration.details.overridden = status_override(&registration.details, before);

    let details = &registration.details;
    let (key, holder) = claim_address(details, &service, before, known);
    let (stayed, left) = match before {
        Some(before) if before.service == service && before.instance.key == key => (Some(before), None),
        Some(before) => (None, Some((before.service.clone(), before.instance.key.clone()))),
        None => (None, None),
    };

    let (instance, reset) = if key == spare(&details.id) {
        (standby(registration), None)
    } else {
        let is_secure = is_secure(details, known);
        at_address(registration, key, is_secure, holder.or(stayed))
    };
    Ok(PlacedInstance {
        service,
        instance,
        left,
        displaced: holder.map(|holder| standby(registration_of(holder))),
        reset,
    })
}

fn status_override(details: &Details, before: Option<&Entry>) -> Option<Status> {
    let existing = before.and_then(Entry::overridden);
    if details.is_elsewhere {
        // The server that the client uses has the newer override.
        details.overridden.or(existing)
    } else {
        // A client cannot replace what an operator has set.
        existing.or(details.overridden)
    }
}

/// Returns the address that a registration gets, and the other id that loses this address.
fn claim_address<'k>(
    details: &Details,
    service: &ServiceKey,
    before: Option<&Entry>,
    known: &'k [Arc<Entry>],
) -> (InstanceKey, Option<&'k Entry>) {
    let wanted = address(details, known);
    let holder = others(details, known).find(|other| other.instance.key == wanted && other.service == *service);
    let is_standby = before.is_some_and(|before| before.is_standby);
    match holder {
        // Otherwise two ids would take the address from each other with each registration.
        Some(_) if is_standby => (spare(&details.id), None),
        Some(holder) => (wanted, Some(holder)),
        None => (wanted, None),
    }
}

/// The instance that replaces the one at its address, and [`PlacedInstance::reset`].
fn at_address(
    registration: Registration,
    key: InstanceKey,
    is_secure: bool,
    replaced: Option<&Entry>,
) -> (Instance, Option<InstanceEdit>) {
    let details = &registration.details;
    let (says_up, is_up) = (details.status == Status::Up, details.resulting_status() == Status::Up);
    let is_same_id = replaced.is_some_and(|old| old.details.id == details.id);
    let is_changed =
        replaced.is_some_and(|old| (old.details.status, old.details.dirty_ms) != (details.status, details.dirty_ms));
    let mut instance = instance(registration, key, is_secure);
    let kept = |instance: &Instance| replaced.and_then(|old| instance.with_edits_of(&old.instance));
    // The registry keeps what an operator has changed if the client repeats its registration.
    instance.enabled = says_up;
    if kept(&instance).is_none() {
        instance.enabled = is_up;
    }
    let is_wrong = kept(&instance).is_some_and(|kept| !is_same_id || is_changed && kept.enabled && !is_up);
    let reset = is_wrong.then(|| InstanceEdit {
        reset: true,
        enabled: Some(is_up),
        ..InstanceEdit::default()
    });
    (instance, reset)
}

fn standby(registration: Registration) -> Instance {
    let key = spare(&registration.details.id);
    Instance {
        enabled: false,
        // It gets no calls even if somebody enables it.
        weight: Weight::new(0.0).expect("0 is a weight"),
        ..instance(registration, key, false)
    }
}

fn instance(registration: Registration, key: InstanceKey, is_secure: bool) -> Instance {
    let Registration {
        mut details, metadata, ..
    } = registration;
    details.adds_secure = is_secure && metadata.iter().all(|(key, _)| key != SECURE.0);
    let secure = details.adds_secure.then(|| (SECURE.0.to_owned(), SECURE.1.to_owned()));
    Instance {
        metadata: metadata.into_iter().chain(secure).chain(lease(&details)).collect(),
        attachment: Some(details.attachment().into()),
        ..Instance::new(key, Kind::Ephemeral)
    }
}

/// What an operator does with the status of an instance.
#[derive(Clone, Copy)]
pub(crate) enum StatusChange {
    Set(Status),
    /// The client decides again. Until its next registration, the instance has this status, if there is one.
    Remove(Option<Status>),
}

/// Only an instance with the status `UP` gets requests, whatever protocol the caller speaks.
pub(crate) fn change_status(entry: &Entry, change: StatusChange) -> InstanceEdit {
    let mut details = entry.details.clone();
    let was_set = entry.overridden().is_some();
    details.overridden = match change {
        // The client reports this status itself, so nothing has to be overridden.
        StatusChange::Set(status) if !was_set && status == details.status => None,
        StatusChange::Set(status) => Some(status),
        StatusChange::Remove(_) => None,
    };
    // The status that comes with a removal counts only if there was an override to remove, and only Eureka clients have a status to replace.
    if let StatusChange::Remove(Some(next)) = change
        && was_set
        && entry.is_own
        && next != Status::Unknown
    {
        details.status = next;
    }
    details.is_override_newer = details.overridden.is_some() && details.status != Status::Up;
    InstanceEdit {
        enabled: Some(details.resulting_status() == Status::Up && !entry.is_standby),
        attachment: entry.is_own.then(|| details.attachment().into()),
        ..InstanceEdit::default()
    }
}

/// The times of a lease. There is no time in which an instance is unhealthy and still listed.
fn lease(details: &Details) -> impl Iterator<Item = (String, String)> {
    let interval_ms = u64::from(details.interval_s) * 1_000;
    let duration_ms = (u64::from(details.duration_s) * 1_000).max(interval_ms * u64::from(INTERVALS_MIN));
    let times = LEASE_KEYS.into_iter().zip([interval_ms, duration_ms, duration_ms]);
    times.map(|(key, ms)| (key.to_owned(), ms.to_string()))
}
