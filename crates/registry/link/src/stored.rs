//! What both sides store of a service. Persistent instances are copied in both directions, and each side checks their health itself.
//! Settings are copied from Nacos whenever they change there.

use crate::merge::{MergeBase, Step, VANISHED};
use crate::nacos::configs::md5;
use crate::nacos::instances::NacosInstance;
use crate::reader::Connection;
use crate::{Error, metrics};
use hyper::Method;
use muster_admin_model::migration::Side;
use muster_model::{Instance, InstanceEdit, Kind, MetadataEdit, ServiceKey, ServiceSettings};
use serde_json::json;
use std::collections::BTreeMap;

/// `namespace/group@@name`.
pub(crate) fn name_of(service: &ServiceKey) -> String {
    format!("{}/{}@@{}", service.namespace(), service.group(), service.name())
}

pub(crate) async fn settings(
    link: Connection<'_>,
    service: &ServiceKey,
    at_nacos: Option<&Result<ServiceSettings, String>>,
) -> Result<(), Error> {
    let Some(settings) = at_nacos else { return Ok(()) };
    let (parts, context) = (&link.node.parts, link.node.context());
    let settings = settings.as_ref().map_err(Error::failed)?;
    let name = format!("settings/{}", name_of(service));
    // If a later release writes them differently, they are copied once more.
    let digest = (*settings != ServiceSettings::default()).then(|| md5(&format!("{settings:?}")));
    if MergeBase::read(&parts.persistent, &name).digest == digest {
        return Ok(());
    }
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
    MergeBase::of(digest.as_deref())
        .write(&parts.persistent, &name, context.deadline)
        .await
}

fn digest(instance: &Instance) -> String {
    let pairs: Vec<_> = instance.metadata.iter().collect();
    md5(&json!([
        instance.cluster.as_str(),
        instance.weight.get(),
        instance.enabled,
        pairs
    ])
    .to_string())
}

/// Compares the persistent instances of a service. The error says what still differs.
pub(crate) async fn instances(
    link: Connection<'_>,
    service: &ServiceKey,
    at_nacos: Vec<Instance>,
) -> Result<(), Error> {
    let persistent = &link.node.parts.persistent;
    let start = format!("instance/{} ", name_of(service));
    let names = MergeBase::names(persistent, &start).into_iter();
    let mut sides: BTreeMap<String, [Option<Instance>; 2]> = names.map(|address| (address, [None, None])).collect();
    if let Some(stored) = persistent.service(service) {
        for instance in stored.instances.values() {
            sides.entry(instance.key.to_string()).or_default()[0] = Some((**instance).clone());
        }
    }
    for instance in at_nacos {
        let address = instance.key.to_string();
        sides.entry(address).or_default()[1] = Some(instance);
    }
    link.reader.with_service(service, |state| {
        state.pending_writes.retain(|address, _| sides.contains_key(address))
    });
    let mut outcome = Ok(());
    for (address, sides) in sides {
        let compared = instance(link, service, &format!("{start}{address}"), &address, sides).await;
        match compared {
            Ok(()) => {}
            Err(Error::Behind(why)) => outcome = outcome.and(Err(Error::Behind(format!("{address}: {why}")))),
            Err(error) => outcome = Err(Error::Failed(format!("{address}: {error}"))),
        }
    }
    outcome
}

async fn instance(
    link: Connection<'_>,
    service: &ServiceKey,
    name: &str,
    address: &str,
    [muster, nacos]: [Option<Instance>; 2],
) -> Result<(), Error> {
    let persistent = &link.node.parts.persistent;
    let base = MergeBase::read(persistent, name).digest;
    let (own, other) = (muster.as_ref().map(digest), nacos.as_ref().map(digest));
    let step = link.reader.with_service(service, |state| {
        let pending = state.pending_writes.entry(address.to_owned()).or_default();
        pending.step(base.as_deref(), own.as_deref(), other.as_deref())
    });
    match step {
        Step::Equal if base == other => return Ok(()),
        Step::Equal => {}
        Step::Vanished => return Err(Error::failed(VANISHED)),
        Step::ToNacos => {
            let sent = to_nacos(link, service, muster, nacos).await;
            link.reader.with_service(service, |state| {
                state
                    .pending_writes
                    .entry(address.to_owned())
                    .or_default()
                    .sent(own.as_deref(), &sent);
            });
            return Err(Error::behind(sent));
        }
        Step::ToMuster | Step::Conflict => {
            to_muster(link, service, muster, nacos).await.map_err(Error::failed)?;
            metrics::written(Side::Muster);
            if step == Step::Conflict {
                metrics::CONFLICTS.inc();
                tracing::warn!(%service, address, "both sides have changed a persistent instance, and Nacos wins");
            }
        }
    }
    MergeBase::of(other.as_deref())
        .write(persistent, name, link.node.deadline())
        .await
}

async fn to_nacos(
    link: Connection<'_>,
    service: &ServiceKey,
    new: Option<Instance>,
    old: Option<Instance>,
) -> Result<(), Error> {
    let nacos = link.nacos;
    if let Some(old) = old
        .as_ref()
        .filter(|old| new.as_ref().is_none_or(|new| new.cluster != old.cluster))
    {
        nacos
            .write_instance(Method::DELETE, service, &NacosInstance::of(old))
            .await?;
    }
    if let Some(new) = new.as_ref().map(NacosInstance::of) {
        nacos.write_instance(Method::POST, service, &new).await?;
        if old.is_some() {
            // An earlier edit would override the registration.
            nacos.write_instance(Method::PUT, service, &new).await?;
        }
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
