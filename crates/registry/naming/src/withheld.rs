//! How a list shows an instance that is withheld because of its pod: disabled, and with metadata that names the pod.
//!
//! The stores never have this form. Code that writes what it has read from a list, or that asks what operators have set, calls
//! [`as_stored`] first.

use muster_model::{Instance, InstanceEdit, Metadata, MetadataEdit};
use std::borrow::Cow;

const KEY: &str = "muster.withheld";

fn mark(reason: &str) -> Metadata {
    Metadata::from_iter([(KEY.to_owned(), reason.to_owned())])
}

/// Returns an enabled instance as lists show it while it is withheld.
pub fn withhold(instance: &Instance, reason: &str) -> Instance {
    Instance {
        enabled: false,
        metadata: instance.metadata.merged(&mark(reason)),
        ..instance.clone()
    }
}

/// Returns why an instance of a list is withheld, such as "pod shop/orders-1 is not ready".
pub fn reason(instance: &Instance) -> Option<&str> {
    if instance.enabled {
        None
    } else {
        instance.metadata.get(KEY)
    }
}

/// Returns an instance of a list as its client and operators have set it.
pub fn as_stored(instance: &Instance) -> Cow<'_, Instance> {
    match reason(instance) {
        None => Cow::Borrowed(instance),
        Some(_) => Cow::Owned(Instance {
            enabled: true,
            metadata: instance.metadata.without_keys_of(&mark("")),
            ..instance.clone()
        }),
    }
}

/// Removes from a registration what its caller has copied from a withheld instance.
pub(crate) fn remove_echo(instance: &mut Instance) {
    if instance.metadata.get(KEY).is_some() {
        instance.enabled = true;
        instance.metadata = instance.metadata.without_keys_of(&mark(""));
    }
}

/// Removes from an edit what its caller has copied from a withheld instance. Otherwise that would outlast the state of the pod.
pub(crate) fn without_echo(mut edit: InstanceEdit) -> InstanceEdit {
    if let Some(MetadataEdit::Replace(pairs) | MetadataEdit::Merge(pairs)) = &mut edit.metadata
        && pairs.get(KEY).is_some()
    {
        *pairs = pairs.without_keys_of(&mark(""));
        edit.enabled = edit.enabled.filter(|enabled| *enabled);
    }
    edit
}
