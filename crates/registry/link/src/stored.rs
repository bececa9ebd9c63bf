//! What both sides store of a service. Persistent instances are copied in both directions, and each side checks their health itself.
//! Settings are copied from Nacos whenever they change there.

use crate::admission::Admission;
use crate::decisions::{self, Finding, permitted};
use crate::merge::{LossRisk, MergeBase, Step, StoredBase};
use crate::nacos::configs::md5;
use crate::nacos::instances::NacosInstance;
use crate::node::Node;
use crate::reader::Connection;
use crate::{Error, metrics};
use hyper::Method;
use muster_admin_model::migration::Side;
use muster_model::{
    ClusterSettings, Instance, InstanceEdit, InstanceKey, Kind, MetadataEdit, ServiceKey, ServiceSettings,
};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Display;

pub(crate) const INSTANCES: &str = "instance/";
pub(crate) const SETTINGS: &str = "settings/";

/// `namespace/group@@name`.
pub(crate) fn name_of(service: &ServiceKey) -> String {
    format!("{}/{}@@{}", service.namespace(), service.group(), service.name())
}

/// Returns the service that the name of a merge base belongs to.
pub(crate) fn service_of(name: &str) -> Option<ServiceKey> {
    let of_instance = || Some(name.strip_prefix(INSTANCES)?.rsplit_once(' ')?.0);
    ServiceKey::from_name(name.strip_prefix(SETTINGS).or_else(of_instance)?)
}

/// Returns the name of the merge base of a persistent instance.
pub(crate) fn base_name(service: &ServiceKey, address: impl Display) -> String {
    format!("{INSTANCES}{} {address}", name_of(service))
}

/// Whether muster has a persistent instance, or both sides had it at the last comparison.
pub(crate) fn is_known(node: &Node, service: &ServiceKey, key: &InstanceKey) -> bool {
    let persistent = &node.parts.persistent;
    let is_stored = persistent
        .service(service)
        .is_some_and(|own| own.instances.contains_key(key));
    is_stored
        || StoredBase::read(persistent, base_name(service, key))
            .base
            .digest
            .is_some()
}

/// `None` for the default settings. If a later release writes them differently, they are copied once more.
pub(crate) fn settings_digest(settings: &ServiceSettings) -> Option<String> {
    let mut settings = settings.clone();
    settings
        .clusters
        .retain(|_, cluster| *cluster != ClusterSettings::default());
    (settings != ServiceSettings::default()).then(|| md5(&format!("{settings:?}")))
}

pub(crate) async fn settings(
    link: Connection<'_>,
    service: &ServiceKey,
    at_nacos: Option<&Result<ServiceSettings, String>>,
) -> Result<(), Error> {
    let persistent = &link.node.parts.persistent;
    let stored = StoredBase::read(persistent, format!("{SETTINGS}{}", name_of(service)));
    let base = stored.base.digest.as_deref();
    let Some(settings) = at_nacos else {
        // There is nothing to decide without the service.
        return stored
            .replace(MergeBase::of(base), persistent, link.node.deadline())
            .await;
    };
    let settings = Admission::of(link.node).settings(settings).map_err(Error::Failed)?;
    let digest = settings_digest(settings);
    let digest = digest.as_deref();
    let is_watched = link.reader.with_service(service, |state| state.are_settings_watched);
    let doubt = (base.is_some() && !is_watched).then_some(LossRisk::Unwatched);
    let own = persistent
        .service(service)
        .and_then(|own| settings_digest(&own.settings));
    if decisions::may_take(link.node, &stored, own.as_deref(), digest, doubt).await? {
        copy_settings(link, service, settings).await?;
    }
    stored
        .replace(MergeBase::of(digest), persistent, link.node.deadline())
        .await?;
    link.reader
        .with_service(service, |state| state.are_settings_watched = true);
    Ok(())
}

async fn copy_settings(link: Connection<'_>, service: &ServiceKey, settings: &ServiceSettings) -> Result<(), Error> {
    let (parts, context) = (&link.node.parts, link.node.context());
    let naming = &parts.naming;
    let written = match naming.update_service(&context, service, settings.clone()).await {
        Err(muster_naming::Error::ServiceNotFound(_)) => {
            naming.create_service(&context, service, settings.clone()).await
        }
        written => written,
    };
    written.map_err(Error::failed)?;
    let stored = parts.persistent.service(service);
    let stored = stored.iter().flat_map(|stored| stored.settings.clusters.keys());
    let mut clusters: BTreeMap<_, _> = stored.map(|name| (name.clone(), Default::default())).collect();
    clusters.extend(settings.clusters.clone());
    for (cluster, settings) in clusters {
        naming
            .set_cluster(&context, service, &cluster, settings)
            .await
            .map_err(Error::failed)?;
    }
    metrics::written(Side::Muster);
    Ok(())
}

pub(crate) fn digest(instance: &Instance) -> String {
    let pairs: Vec<_> = instance.metadata.iter().collect();
    md5(&json!([
        instance.cluster.as_str(),
        instance.weight.get(),
        instance.enabled,
        pairs
    ])
    .to_string())
}

/// An address that either side has, or both had.
#[derive(Default)]
struct Sides {
    key: Option<InstanceKey>,
    nacos: Option<Instance>,
}

/// Compares the persistent instances of a service. The error says what still differs.
pub(crate) async fn instances(
    link: Connection<'_>,
    service: &ServiceKey,
    at_nacos: Vec<Instance>,
) -> Result<(), Error> {
    let persistent = &link.node.parts.persistent;
    let start = base_name(service, "");
    let addresses = StoredBase::all(persistent, &start).map(|stored| stored.name[start.len()..].to_owned());
    // The name of another service can begin with this one and a space.
    let addresses = addresses.filter(|address| !address.contains(' '));
    let mut sides: BTreeMap<String, Sides> = addresses.map(|address| (address, Sides::default())).collect();
    for own in persistent
        .service(service)
        .iter()
        .flat_map(|stored| stored.instances.values())
    {
        sides.entry(own.key.to_string()).or_default().key = Some(own.key.clone());
    }
    for instance in at_nacos {
        let (key, nacos) = (instance.key.clone(), Some(instance));
        sides.insert(key.to_string(), Sides { key: Some(key), nacos });
    }
    link.reader.with_service(service, |state| {
        state.pending_writes.retain(|address, _| sides.contains_key(address))
    });
    let mut outcome = Ok(());
    for (address, sides) in sides {
        let compared = instance(link, service, &address, sides).await;
        match compared {
            Ok(()) => {}
            Err(Error::Behind(why)) => outcome = outcome.and(Err(Error::Behind(format!("{address}: {why}")))),
            Err(Error::Undecided(why)) if !outcome.as_ref().is_err_and(Error::is_loss) => {
                outcome = Err(Error::Undecided(format!("{address}: {why}")));
            }
            Err(Error::Undecided(_)) => {}
            Err(error) => outcome = Err(Error::Failed(format!("{address}: {error}"))),
        }
    }
    outcome
}

async fn instance(
    link: Connection<'_>,
    service: &ServiceKey,
    address: &str,
    Sides { key, nacos }: Sides,
) -> Result<(), Error> {
    let Connection { reader, node, .. } = link;
    let persistent = &node.parts.persistent;
    let read = || Some((**persistent.service(service)?.instances.get(key.as_ref()?)?).clone());
    let muster = read();
    let is_restoring = node.is_restoring();
    let stored = StoredBase::read(persistent, base_name(service, address));
    let (own, other) = (muster.as_ref().map(digest), nacos.as_ref().map(digest));
    let (base, own, other) = (stored.base.digest.as_deref(), own.as_deref(), other.as_deref());
    let mut pending = reader
        .with_service(service, |state| state.pending_writes.remove(address))
        .unwrap_or_default();
    let (step, was_removed) = (
        pending.step(base, own, other),
        base.is_none() && stored.base.history.is_some(),
    );
    // A service without instances is forgotten, so its first comparison can come long after the link has connected.
    let may_be_lost = base.is_some() || was_removed && !reader.health.lock().has_read_services;
    let doubt = match step {
        Step::ToNacos if is_restoring => Some(LossRisk::Restored),
        Step::ToMuster if may_be_lost && !pending.is_watched => Some(LossRisk::Unwatched),
        // Somebody has changed it before the link could read it back.
        Step::Conflict if pending.has_accepted(own) => None,
        // Neither side keeps a history of instances.
        Step::Conflict => Some(LossRisk::BothChanged),
        _ => None,
    };
    let digests = [base, own, other];
    let copying = async {
        match permitted(node, &stored, Finding { step, digests, doubt }, || {
            read().as_ref().map(digest)
        })
        .await?
        {
            Step::Equal => {}
            Step::ToNacos => {
                let is_known = stored.base != MergeBase::default();
                let sent = to_nacos(link, service, muster, nacos, is_known).await;
                pending.sent(own, &sent);
                // If Nacos shows other values then, they can be those of an edit from before the link.
                pending.is_accepted &= is_known || other.is_some();
                return Err(Error::behind(sent));
            }
            Step::ToMuster | Step::Conflict => {
                if let Some(new) = &nacos {
                    Admission::of(node).instance(service, new).map_err(Error::Failed)?;
                }
                to_muster(link, service, muster, nacos).await.map_err(Error::failed)?;
                metrics::written(Side::Muster);
                pending.taken();
            }
        }
        let next = MergeBase {
            history: Some(0),
            ..MergeBase::of(other)
        };
        stored.replace(next, persistent, node.deadline()).await
    };
    let outcome = copying.await;
    reader.with_service(service, |state| {
        state.pending_writes.insert(address.to_owned(), pending)
    });
    outcome
}

/// `is_known`: Nacos has had an instance at this address. Then it may have an edit for it, which overrides a registration.
async fn to_nacos(
    link: Connection<'_>,
    service: &ServiceKey,
    new: Option<Instance>,
    mut old: Option<Instance>,
    is_known: bool,
) -> Result<(), Error> {
    let write = async |method, instance: &Instance| {
        let instance = NacosInstance::of(instance);
        link.nacos.write_instance(method, service, &instance).await
    };
    if let Some(old) = old.take_if(|old| new.as_ref().is_none_or(|new| new.cluster != old.cluster)) {
        write(Method::DELETE, &old).await?;
    }
    let Some(new) = &new else { return Ok(()) };
    if old.is_some() {
        write(Method::PUT, new).await?;
    }
    write(Method::POST, new).await?;
    if old.is_none() && is_known {
        write(Method::PUT, new).await?;
    }
    Ok(())
}

async fn to_muster(
    link: Connection<'_>,
    service: &ServiceKey,
    old: Option<Instance>,
    new: Option<Instance>,
) -> Result<(), muster_naming::Error> {
    let (naming, context) = (&link.node.parts.naming, link.node.context());
    let written = match (old, new) {
        (Some(old), Some(new)) if old.cluster == new.cluster => {
            let edit = InstanceEdit {
                weight: Some(new.weight),
                enabled: Some(new.enabled),
                metadata: Some(MetadataEdit::Replace(new.metadata)),
                ..InstanceEdit::default()
            };
            naming
                .edit(&context, service, &new.key, Some(Kind::Persistent), edit)
                .await
        }
        (_, Some(new)) => naming.register(&context, service, new).await,
        (Some(old), None) => naming.deregister(&context, service, &old.key, Kind::Persistent).await,
        (None, None) => Ok(None),
    };
    written.map(drop)
}
