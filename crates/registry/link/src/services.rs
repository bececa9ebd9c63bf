//! Compares one service of both sides, and makes them equal.

use crate::admission::Admission;
use crate::copies::COPIES_MAX;
use crate::edits::{Step, edit_of};
use crate::merge::StoredBase;
use crate::nacos::instances::NacosInstance;
use crate::reader::Connection;
use crate::{Error, beats, blank, metrics, stored};
use hyper::Method;
use muster_admin_model::migration::Side;
use muster_model::{Instance, InstanceKey, Kind, Origin, ServiceKey};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The time in which Nacos lists a change: it waits 500 ms, and its servers tell each other after a second.
const QUIET_AFTER: Duration = Duration::from_secs(3);

/// The instances that Nacos lists for a service.
#[derive(Default)]
struct NacosInstances {
    originals: Vec<Instance>,
    copies: BTreeMap<InstanceKey, Vec<Instance>>,
    persistent: Vec<Instance>,
    over_http: BTreeSet<InstanceKey>,
    /// Why muster refuses one of them.
    refusal: Option<String>,
}

pub(crate) async fn compare(link: Connection<'_>, service: ServiceKey) {
    let compared = try_to_compare(link, &service).await;
    let now = link.node.now();
    let is_unused = link.reader.with_service(&service, |state| {
        let (exists, difference) = compared.unwrap_or_else(|error| {
            state.lack.set(Some(&error));
            (true, Some(error))
        });
        let is_used = exists || difference.is_some() || state.holds.holds_any() || !state.written.is_empty();
        state.outcome.set(difference.as_ref(), now);
        !is_used && state.own.is_empty()
    });
    if is_unused {
        link.reader.services.lock().remove(&service);
        if let Some(grpc) = link.grpc {
            // A subscription that stays does no harm.
            let _ = grpc.subscribe(&service, false).await;
        }
    }
}

/// Returns whether Nacos has the service, and what differs.
async fn try_to_compare(link: Connection<'_>, service: &ServiceKey) -> Result<(bool, Option<Error>), Error> {
    let Connection {
        reader, node, nacos, ..
    } = link;
    if let Some(grpc) = link.grpc
        && !reader.with_service(service, |state| state.is_subscribed)
    {
        grpc.subscribe(service, true).await?;
        reader.with_service(service, |state| state.is_subscribed = true);
    }
    let mut unwritten = None;
    if !nacos.has_batches() {
        unwritten = beats::write(link, service).await.err();
    }
    let read = nacos.service(service).await?;
    let mut listed = blank::originals(link, service).await?;
    // Of several at one address the last one counts, and only the main servers know the latest edits.
    listed.extend(reader.stranded.lock().get(service).into_iter().flatten().cloned());
    let exists = read.is_some() || !listed.is_empty() || blank::is_named(link, service);
    listed.extend(read.iter().flat_map(|read| read.instances.iter().cloned()));
    let sorted = sort(link, service, &listed);
    let NacosInstances {
        mut originals,
        copies,
        mut persistent,
        over_http,
        mut refusal,
    } = sorted;
    reader.with_service(service, |state| {
        let room = COPIES_MAX.saturating_sub(node.copies.len()) + state.holds.listed().count();
        if originals.len() > room {
            originals.truncate(room);
            refusal = Some(format!("the limit of {COPIES_MAX} copies is reached"));
        }
        state.holds.read(originals, node.now());
        state.over_http = over_http;
        state.copied = copies.keys().cloned().collect();
        reader.show(service, &mut state.holds);
    });
    let unequal = match node.may_write() {
        true => {
            let settings = stored::settings(link, service, read.as_ref().map(|read| &read.settings)).await;
            if settings.is_err() {
                // Without the health check of Nacos, muster could find a broken instance healthy.
                persistent.retain(|it| it.healthy || stored::is_known(node, service, &it.key));
            }
            settings.and(stored::instances(link, service, persistent).await).err()
        }
        false => Some(Error::failed("the cluster is not ready for writes")),
    };
    let unequal = refusal.map(Error::Failed).or(unequal);
    reader.with_service(service, |state| state.lack.set(unequal.as_ref()));
    let of_copies = compare_copies(link, service, &copies).await;
    let of_copies = of_copies.map_or_else(Some, |difference| difference.map(Error::Behind));
    Ok((exists, unequal.or(unwritten).or(of_copies)))
}

/// Separates what Nacos lists into persistent instances, the link's own copies, and the originals of Nacos's clients.
///
/// A copy must never count as an original: it would be copied back to muster, and outlive its instance.
fn sort(link: Connection<'_>, service: &ServiceKey, all: &[NacosInstance]) -> NacosInstances {
    let link_id = link.reader.source.record().id;
    let written = link.reader.with_service(service, |state| state.written.clone());
    let mut persistent = known_as_persistent(link, service, all);
    // The link registers only ephemeral copies.
    persistent.retain(|key| !written.contains_key(key));

    let mut sorted = NacosInstances::default();
    for listed in all {
        let instance = match accepted(link, service, listed, &persistent) {
            Ok(instance) => instance,
            Err(why) => {
                sorted.refusal = Some(why);
                continue;
            }
        };
        // Nacos 1 has one record for an address, and an edit removes the mark.
        let may_be_copy = listed.is_marked() || !link.nacos.has_grpc();
        let is_http_copy = may_be_copy && written.contains_key(&instance.key);
        if instance.kind == Kind::Persistent {
            sorted.persistent.push(instance);
        } else if listed.is_copy_by(&link_id) || is_http_copy {
            sorted.copies.entry(instance.key.clone()).or_default().push(instance);
        } else {
            // Before Nacos 2.2, only the id shows that a client uses HTTP.
            if !link.nacos.lists_clients() && listed.has_generated_id() {
                sorted.over_http.insert(instance.key.clone());
            }
            sorted.originals.push(instance);
        }
    }
    sorted
}

/// Parses an instance of Nacos. The error says why muster would not register it.
fn accepted(
    link: Connection<'_>,
    service: &ServiceKey,
    listed: &NacosInstance,
    persistent: &BTreeSet<InstanceKey>,
) -> Result<Instance, String> {
    let mut instance = listed.parse()?;
    if persistent.contains(&instance.key) {
        instance.kind = Kind::Persistent;
    }
    // A persistent instance that is left out here would look deleted at Nacos. It is checked when it is written.
    if instance.kind == Kind::Ephemeral {
        Admission::of(link.node).instance(service, &instance)?;
    }
    Ok(instance)
}

/// Returns the addresses whose instances are persistent, although Nacos may not say so. A service has one kind.
fn known_as_persistent(link: Connection<'_>, service: &ServiceKey, listed: &[NacosInstance]) -> BTreeSet<InstanceKey> {
    if !link.nacos.forgets_kinds() {
        return BTreeSet::new();
    }
    let persistent = &link.node.parts.persistent;
    let mut keys: BTreeSet<_> = listed.iter().filter_map(|it| Some(it.parse().ok()?.key)).collect();
    let is_shared = |key| {
        StoredBase::read(persistent, stored::base_name(service, key))
            .base
            .digest
            .is_some()
    };
    if !keys.iter().any(is_shared) {
        let own = persistent.service(service);
        keys.retain(|key| own.as_ref().is_some_and(|own| own.instances.get(key).is_some()));
    }
    keys
}

/// Exchanges the edits of muster's instances. Returns how their copies differ.
async fn compare_copies(
    link: Connection<'_>,
    service: &ServiceKey,
    copies: &BTreeMap<InstanceKey, Vec<Instance>>,
) -> Result<Option<String>, Error> {
    let Connection {
        reader, node, nacos, ..
    } = link;
    let wanted = beats::wanted(link, service);
    let is_wanted = |key: &InstanceKey| wanted.binary_search_by(|it| it.key.cmp(key)).is_ok();
    let is_quiet = reader.with_service(service, |state| {
        state.edits.retain(|key, _| is_wanted(key));
        let is_known = state.own.iter().filter(|it| is_wanted(&it.key)).eq(&wanted);
        is_known && state.changed_at.is_some_and(|at| node.now() >= at + QUIET_AFTER)
    });
    let stale = copies.keys().find(|key| !is_wanted(key));
    let mut difference = stale.map(|key| format!("Nacos still lists a copy of {key}, which has left muster"));
    for original in &wanted {
        let (key, listed) = (&original.key, copies.get(&original.key).map_or(&[][..], Vec::as_slice));
        if !listed.iter().any(|copy| is_same(original, copy)) {
            difference = Some(match (listed.is_empty(), node.refusals.lock().get(service)) {
                (true, Some(refusal)) => format!("Nacos does not list {key}. {refusal}"),
                (true, None) => format!("Nacos does not list {key}"),
                (false, _) => format!("Nacos lists {key} with other values"),
            });
        }
        if listed.is_empty() {
            beats::missing(link, service, key);
        }
        if original.is_copy() || !node.may_write() {
            continue;
        }
        let step = reader.with_service(service, |state| {
            state
                .edits
                .entry(key.clone())
                .or_default()
                .step(original, listed, is_quiet, node.now())
        });
        let edited = match step {
            Step::Wait => continue,
            Step::EditAtNacos => {
                let edit = match nacos.has_grpc() {
                    true => NacosInstance::of(&edit_of(original)),
                    false => NacosInstance::copy(original, &reader.source.record().id),
                };
                nacos.write_instance(Method::PUT, service, &edit).await?;
                (**original).clone()
            }
            Step::EditInMuster(copy) => {
                let taken = node.parts.naming.take_edit_of_copy(&node.context(), service, &copy);
                taken.map_err(Error::failed)?;
                metrics::written(Side::Muster);
                copy
            }
        };
        reader.with_service(service, |state| {
            state.edits.entry(key.clone()).or_default().edited(&edited, node.now());
            state.changed_at = Some(node.now());
        });
    }
    Ok(difference)
}

fn is_same(original: &Arc<Instance>, copy: &Instance) -> bool {
    original.with_origin(Origin::Nacos) == copy.with_origin(Origin::Nacos)
}
