//! Editing several instances at once.

use crate::{Context, Error, Naming};
use muster_model::{Instance, InstanceEdit, InstanceKey, Kind, ServiceKey};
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
    pub fn contains(&self, instance: &Instance) -> bool {
        let is_named = |named: &Vec<(Kind, InstanceKey)>| {
            named
                .iter()
                .any(|(kind, key)| *kind == instance.kind && *key == instance.key)
        };
        self.kind.is_none_or(|kind| kind == instance.kind)
            && self.named.as_ref().map_or(instance.site().is_none(), is_named)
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
        let mut edited = Vec::new();
        for instance in snapshot
            .instances
            .iter()
            .filter(|instance| selection.contains(instance))
        {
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
