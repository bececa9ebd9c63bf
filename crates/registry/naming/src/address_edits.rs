//! Edits of the instances at an address, in whatever spelling the request has it.

use crate::metrics::REQUESTS;
use crate::{Context, Error, Naming};
use muster_model::{ChangeId, Instance, InstanceEdit, InstanceKey, Kind, Resource, ServiceKey};
use std::sync::Arc;

impl Naming {
    /// As [`Naming::edit`], for all instances at an address.
    ///
    /// # Errors
    /// Those of [`Naming::edit`].
    pub async fn edit_at(
        &self,
        context: &Context,
        service: &ServiceKey,
        address: &InstanceKey,
        edit: InstanceEdit,
    ) -> Result<Option<ChangeId>, Error> {
        let answer = self.patch_at(context, service, address, None, edit, false).await;
        REQUESTS.edit.count(answer)
    }

    /// As [`Naming::edit_at`], for a request that sends all metadata that its caller wants to add. With
    /// [`update_replaces_metadata`](crate::Config::update_replaces_metadata), it ends the earlier edits of the metadata.
    ///
    /// # Errors
    /// Those of [`Naming::edit`].
    pub async fn update_at(
        &self,
        context: &Context,
        service: &ServiceKey,
        address: &InstanceKey,
        edit: InstanceEdit,
    ) -> Result<Option<ChangeId>, Error> {
        let replaces = self.config().update_replaces_metadata;
        let answer = self.patch_at(context, service, address, None, edit, replaces).await;
        REQUESTS.edit.count(answer)
    }

    /// As [`Naming::update_at`]. If the service has no instance at the address of `instance`, registers `instance`.
    ///
    /// # Errors
    /// Those of [`Naming::register`].
    pub async fn edit_or_register(
        &self,
        context: &Context,
        service: &ServiceKey,
        instance: Instance,
        edit: InstanceEdit,
    ) -> Result<Option<ChangeId>, Error> {
        let answer = self.patch_or_register(context, service, instance, edit).await;
        REQUESTS.edit.count(answer)
    }

    /// Sets the health of a persistent instance. This is only allowed if the health checker of its cluster is `None`.
    ///
    /// # Errors
    /// [`Error::CheckerWorks`], [`Error::InstanceNotFound`], [`Error::Consensus`].
    pub async fn set_health(
        &self,
        context: &Context,
        service: &ServiceKey,
        address: &InstanceKey,
        healthy: bool,
    ) -> Result<(), Error> {
        let edit = InstanceEdit {
            healthy: Some(healthy),
            ..InstanceEdit::default()
        };
        let answer = self.patch_at(context, service, address, Some(Kind::Persistent), edit, false);
        REQUESTS.set_health.count(answer.await.map(|_change| ()))
    }

    async fn patch_at(
        &self,
        context: &Context,
        service: &ServiceKey,
        address: &InstanceKey,
        kind: Option<Kind>,
        edit: InstanceEdit,
        replaces_metadata: bool,
    ) -> Result<Option<ChangeId>, Error> {
        self.check_write(context, Resource::Service(service))?;
        self.refuse_copy(service, address)?;
        let mut found = self.find_at(service, address, kind);
        if found.is_empty() {
            // Another member may just have acknowledged the registration.
            self.read_barrier(context).await?;
            found = self.find_at(service, address, kind);
        }
        if found.is_empty() {
            return Err(self.not_found(service, address));
        }
        self.patch_each(context, service, found, edit, replaces_metadata).await
    }

    async fn patch_or_register(
        &self,
        context: &Context,
        service: &ServiceKey,
        instance: Instance,
        edit: InstanceEdit,
    ) -> Result<Option<ChangeId>, Error> {
        self.check_write(context, Resource::Service(service))?;
        self.refuse_copy(service, &instance.key)?;
        let mut found = self.find_at(service, &instance.key, None);
        // Registering an ephemeral instance needs no leader, so looking for it must not either.
        if found.is_empty() && instance.kind == Kind::Persistent {
            self.read_barrier(context).await?;
            found = self.find_at(service, &instance.key, None);
        }
        if found.is_empty() {
            return self.register_either(context, service, instance).await;
        }
        let replaces = self.config().update_replaces_metadata;
        self.patch_each(context, service, found, edit, replaces).await
    }

    async fn patch_each(
        &self,
        context: &Context,
        service: &ServiceKey,
        found: Vec<Arc<Instance>>,
        edit: InstanceEdit,
        replaces_metadata: bool,
    ) -> Result<Option<ChangeId>, Error> {
        let mut last = None;
        for known in found {
            let edit = match replaces_metadata {
                true => edit.clone().replacing_edited_metadata(&known),
                false => edit.clone(),
            };
            let changed = self.patch_found(context, service, (known.kind, known), edit).await?;
            last = changed.or(last);
        }
        Ok(last)
    }
}
