//! Editing several instances at once.

use crate::{Context, Error, Naming};
use muster_model::{Instance, InstanceEdit, InstanceKey, Kind, ServiceKey};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Selects instances of a service. An instance must meet every condition that is set.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct InstanceSelection {
    /// Instances of this kind.
    pub kind: Option<Kind>,
    /// These instances. An empty list selects none. Those of other sites are selected only by name.
    pub named: Option<Vec<(Kind, InstanceKey)>>,
}

impl InstanceSelection {
    /// Returns the test for a selected instance. A name selects all spellings of its address.
    pub fn matcher(&self) -> impl Fn(&Instance) -> bool + Send + Sync + use<> {
        let canonical = |(kind, key): &(Kind, InstanceKey)| (*kind, key.canonical());
        let named: Option<BTreeSet<_>> = self.named.as_ref().map(|named| named.iter().map(canonical).collect());
        let wanted_kind = self.kind;
        move |instance: &Instance| {
            let is_named = match &named {
                Some(named) => named.contains(&(instance.kind, instance.key.canonical())),
                None => instance.site().is_none(),
            };
            is_named && wanted_kind.is_none_or(|kind| kind == instance.kind)
        }
    }
}

impl Naming {
    /// Edits the selected instances. Returns those that were edited, as they were before.
    ///
    /// # Errors
    /// Those of [`Naming::edit`] for the first instance that fails. The instances before it stay edited.
    pub async fn edit_selected(
        &self,
        context: &Context,
        service: &ServiceKey,
        selection: &InstanceSelection,
        edit: &InstanceEdit,
    ) -> Result<Vec<Arc<Instance>>, Error> {
        let snapshot = self.snapshot(context, service)?;
        for (_, key) in selection.named.iter().flatten() {
            self.refuse_copy(service, key)?;
        }
        let (mut edited, is_selected) = (Vec::new(), selection.matcher());
        for instance in &snapshot.instances {
            if !is_selected(instance) {
                continue;
            }
            let kind = Some(instance.kind);
            match self.edit(context, service, &instance.key, kind, edit.clone()).await {
                Ok(_) => edited.push(instance.clone()),
                // It has left meanwhile.
                Err(Error::InstanceNotFound { .. } | Error::ServiceNotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(edited)
    }
}
