//! Finds the instances that an operator names.

use crate::error::Error;
use muster_model::{Instance, InstanceEdit, InstanceKey, ServiceKey, ServiceSnapshot};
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
    let Some(mut missing) = addresses else {
        return Ok(InstanceSelection::default());
    };
    let instances = snapshot.instances.iter();
    let named = instances
        .filter(|instance| missing.remove(&instance.key))
        .map(|instance| (instance.kind, instance.key.clone()))
        .collect();
    match missing.first() {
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
    let edited = |instance: &Arc<Instance>| match selection.contains(instance) {
        true => naming.edited(instance, edit).map(Arc::new),
        false => Ok(instance.clone()),
    };
    before.instances.iter().map(edited).collect()
}

/// Returns the instances at `host` or `host:port` in all namespaces, [`FOUND_MAX`] at most. Reads many services.
pub fn at_host(naming: &Naming, context: &Context, text: &str) -> Result<Vec<(ServiceKey, Arc<Instance>)>, Error> {
    // `2001:db8::10` can be read as a host, and as a host with the port 10.
    let (host, address) = (parse_host(text)?, parse_address(text).ok());
    let is_wanted = |key: &InstanceKey| key.host == host || address.as_ref() == Some(key);
    Ok(naming.instances_at(context, is_wanted, FOUND_MAX)?)
}
