//! Keeps the changes of operators when an address passes to another connection.

use super::record::InstanceState;
use muster_model::{Instance, InstanceEdit, MetadataEdit};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns what is listed when a connection gets the lease of `known` without a new registration: `published`, with what operators
/// have changed. The connection may belong to a replica with other values, so each change is made again.
pub(super) fn published_over(published: Arc<Instance>, known: &InstanceState) -> Arc<Instance> {
    // A process that has drained itself has not drained its replicas.
    let Some(known) = known.edited().map(|known| known.as_restarted()) else {
        return published;
    };
    let Some(mark) = &known.edited else {
        return published;
    };
    if let Some(kept) = published.with_edits_of(&known) {
        return Arc::new(kept);
    }
    let registered = &mark.registered;
    let before: BTreeMap<_, _> = registered.metadata.iter().collect();
    let changed = known
        .metadata
        .iter()
        .filter(|(key, value)| before.get(key) != Some(value));
    let changed = changed.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let removed = registered.metadata.without_keys_of(&known.metadata);
    let metadata = published.metadata.without_keys_of(&removed).merged(&changed);
    let edit = InstanceEdit {
        weight: (known.weight != registered.weight).then_some(known.weight),
        enabled: (known.enabled != registered.enabled).then_some(known.enabled),
        metadata: Some(MetadataEdit::Replace(metadata)),
        by: Some(mark.by.clone()),
        ..InstanceEdit::default()
    };
    Arc::new(edit.apply(&published))
}
