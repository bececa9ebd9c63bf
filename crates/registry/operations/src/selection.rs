//! Finds the instances that an operator names.

use crate::error::Error;
use muster_model::{AddressSet, Instance, InstanceEdit, InstanceKey, ServiceKey, ServiceSnapshot};
use muster_naming::{Context, InstanceSelection, Naming};
use muster_wire::{Refusal, parse_host};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The most instances in one answer.
pub const FOUND_MAX: usize = 1_000;

/// Parses `host:port`.
pub fn address(text: &str) -> Option<InstanceKey> {
    let (host, port) = text.rsplit_once(':')?;
    Some(InstanceKey::new(parse_host(host).ok()?, port.parse().ok()?))
}

pub fn parse_addresses(text: &str) -> Result<BTreeSet<InstanceKey>, Refusal> {
    text.split(',').map(|one| parse_address(one.trim())).collect()
}

/// As [`address`], with an error for the sender.
pub fn parse_address(text: &str) -> Result<InstanceKey, Refusal> {
    address(text).ok_or_else(|| Refusal::Text(format!("an address is host:port, not {text:?}")))
}

/// Selects the instances with these addresses. Fails if one of them does not exist, so that nothing is changed then.
pub fn select(
    snapshot: &ServiceSnapshot,
    addresses: Option<BTreeSet<InstanceKey>>,
) -> Result<InstanceSelection, Error> {
    if !snapshot.exists {
        return Err(Error::NotFound(format!("service {} not found", snapshot.key)));
    }
    let Some(addresses) = addresses else {
        return Ok(InstanceSelection::default());
    };
    let wanted = AddressSet::from_iter(&addresses);
    let instances = snapshot.instances.iter();
    let named: Vec<_> = instances
        .filter(|instance| wanted.contains(&instance.key))
        .map(|instance| (instance.kind, instance.key.clone()))
        .collect();
    let found: AddressSet = named.iter().map(|(_, key)| key).collect();
    match addresses.iter().find(|address| !found.contains(address)) {
        None => Ok(InstanceSelection {
            kind: None,
            named: Some(named),
        }),
        Some(address) => Err(Error::NotFound(format!(
            "service {} has no instance {address}",
            snapshot.key
        ))),
    }
}

/// Returns the instances of a service as they would be after a change of some of them. Fails if a new value is not allowed.
pub fn preview(
    naming: &Naming,
    before: &ServiceSnapshot,
    selection: &InstanceSelection,
    edit: &InstanceEdit,
) -> Result<Vec<Arc<Instance>>, muster_naming::Error> {
    let is_selected = selection.matcher();
    let edited = |instance: &Arc<Instance>| match is_selected(instance) {
        true => naming.edited(instance, edit).map(Arc::new),
        false => Ok(instance.clone()),
    };
    before.instances.iter().map(edited).collect()
}

/// Returns the instances at `host` or `host:port` in all namespaces, [`FOUND_MAX`] at most.
pub fn at_host(naming: &Naming, context: &Context, text: &str) -> Result<Vec<(ServiceKey, Arc<Instance>)>, Error> {
    let host = parse_host(text)?;
    let is_wanted = |key: &InstanceKey| key.is_named_by(host.as_str());
    let without_port = host.as_str().rsplit_once(':').map(|(host, _)| host);
    let hosts = std::iter::once(host.as_str()).chain(without_port);
    Ok(naming.instances_at(context, hosts, is_wanted, FOUND_MAX)?)
}
