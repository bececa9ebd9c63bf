//! Registers copies over HTTP, for Nacos before 2.1.1.
//!
//! Nacos 1 has one record for an address, and accepts the beats of a client that comes back for its copy. So a record counts as a copy
//! only while its client is heard in muster. After that the link leaves it alone: either the client keeps it alive, or it expires.

use crate::Error;
use crate::nacos::instances::NacosInstance;
use crate::node::exported;
use crate::queue::each;
use crate::reader::{Connection, HttpCopy};
use hyper::Method;
use muster_model::{Instance, InstanceKey, Kind, ServiceKey};
use std::sync::Arc;
use std::time::Duration;

/// The time in which Nacos shows a registration or a deregistration.
const SHOWN_WITHIN: Duration = Duration::from_secs(3);

/// Returns the instances of which Nacos should list a copy, sorted by key.
pub(crate) fn wanted(link: Connection<'_>, service: &ServiceKey) -> Vec<Arc<Instance>> {
    let naming = &link.node.parts.naming;
    let snapshot = naming.snapshot(&link.node.context(), service);
    let mut wanted = snapshot.map_or_else(|_| Vec::new(), |snapshot| exported(&snapshot));
    if !link.nacos.has_batches() {
        wanted.retain(|instance| !is_silent(link, service, instance));
    }
    wanted
}

/// Returns the time since the last beat of an instance. `None` if it needs none.
fn idle(link: Connection<'_>, service: &ServiceKey, instance: &Instance) -> Option<Duration> {
    let lease = link.node.parts.naming.ephemeral().lease(service, &instance.key)?;
    lease
        .connected_to
        .is_none()
        .then(|| Duration::from_millis(lease.idle_ms))
}

fn is_silent(link: Connection<'_>, service: &ServiceKey, instance: &Instance) -> bool {
    idle(link, service, instance).is_some_and(|idle| idle > instance.timings().timeout / 2)
}

/// Registers the copies of a service that have changed, and deregisters those whose instances have left.
pub(crate) async fn write(link: Connection<'_>, service: &ServiceKey) -> Result<(), Error> {
    let Connection {
        reader, node, nacos, ..
    } = link;
    let (wanted, id) = (wanted(link, service), reader.source.record().id);
    let before = reader.with_service(service, |state| state.written.clone());
    let remember = |instance: &Arc<Instance>, is_removed| {
        let written = HttpCopy {
            instance: instance.clone(),
            renewed_at: node.now(),
            is_removed,
        };
        reader.with_service(service, |state| state.written.insert(instance.key.clone(), written));
    };
    for (key, old) in &before {
        let new = wanted.iter().find(|it| it.key == *key);
        if new.is_some_and(|new| new.cluster == old.instance.cluster) {
            continue;
        }
        let is_silent = new.is_none() && node.parts.naming.ephemeral().instance(service, key).is_some();
        if is_silent || old.is_removed && node.now() >= old.renewed_at + SHOWN_WITHIN {
            reader.with_service(service, |state| state.written.remove(key));
        } else if !old.is_removed {
            let is_back = reader.with_service(service, |state| state.holds.listed().any(|it| it.key == *key));
            let has_left_muster = old.instance.is_copy();
            if nacos.has_grpc() && new.is_none() && (is_back || has_left_muster) {
                set_aside(link, service, &old.instance).await?;
            }
            nacos
                .write_instance(Method::DELETE, service, &NacosInstance::of(&old.instance))
                .await?;
            remember(&old.instance, true);
        }
    }
    let mut outcome = Ok(());
    for instance in &wanted {
        if before
            .get(&instance.key)
            .is_none_or(|old| old.is_removed || old.instance != *instance)
        {
            let written = nacos
                .write_instance(Method::POST, service, &NacosInstance::copy(instance, &id))
                .await;
            outcome = outcome.and(written.map(|()| remember(instance, false)));
        }
    }
    outcome
}

/// Replaces a copy by a disabled one in another cluster, before it is deregistered. A minute after a deregistration, Nacos 2 forgets
/// the edit for that address and cluster, even if the client is back.
async fn set_aside(link: Connection<'_>, service: &ServiceKey, instance: &Instance) -> Result<(), Error> {
    let aside = NacosInstance {
        cluster_name: Some("muster-leaving".to_owned()),
        enabled: false,
        ..NacosInstance::copy(instance, &link.reader.source.record().id)
    };
    link.nacos.write_instance(Method::POST, service, &aside).await
}

/// Has a copy registered again that Nacos has lost. The next beat would tell that, too, but a client can send them rarely.
pub(crate) fn missing(link: Connection<'_>, service: &ServiceKey, key: &InstanceKey) {
    let is_old = |written: &HttpCopy| link.node.now() >= written.renewed_at + SHOWN_WITHIN;
    link.reader.with_service(service, |state| {
        if state.written.get(key).is_some_and(is_old) {
            state.written.remove(key);
        }
    });
}

/// Sends the beats that are due, and notices clients that fall silent or are heard again.
pub(crate) async fn renew(link: Connection<'_>) {
    let now = link.node.now();
    let mut due = Vec::new();
    for (service, state) in link.reader.services.lock().iter_mut() {
        let own = state.own.iter().filter(|it| it.kind == Kind::Ephemeral);
        let heard = own.filter(|it| !is_silent(link, service, it)).map(|it| &it.key);
        if !heard.eq(state.written.keys()) {
            link.reader.due_services.add(service.clone(), now);
        }
        for written in state.written.values_mut().filter(|written| !written.is_removed) {
            let since = now - written.renewed_at;
            // Only beats of the client are passed on, so that a dead one is noticed at Nacos in time.
            let has_beaten =
                written.instance.is_copy() || idle(link, service, &written.instance).is_none_or(|idle| idle < since);
            if has_beaten && since >= written.instance.timings().interval / 2 {
                written.renewed_at = now;
                due.push(beat(link, service.clone(), written.instance.clone()));
            }
        }
    }
    each(due).await;
}

async fn beat(link: Connection<'_>, service: ServiceKey, instance: Arc<Instance>) {
    let copy = NacosInstance::copy(&instance, &link.reader.source.record().id);
    // A beat would make an unhealthy copy healthy. After a failure, the next beat follows in time.
    if !instance.healthy || link.nacos.beat(&service, &copy).await == Ok(false) {
        let _ = link.nacos.write_instance(Method::POST, &service, &copy).await;
    }
}
