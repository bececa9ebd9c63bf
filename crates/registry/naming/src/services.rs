//! Creating, changing and deleting services, and setting switches.

use crate::metrics::REQUESTS;
use crate::{Context, Error, Naming};
use muster_model::{AuditAction, ClusterName, ClusterSettings, HealthChecker, Resource, ServiceKey, ServiceSettings};
use muster_persistent::{Rejection, WriteError};

impl Naming {
    /// Creates a service. It accepts instances of either kind, unlike in Nacos.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::ServiceExists`], [`Error::MetadataTooLong`], [`Error::Full`], [`Error::Consensus`].
    pub async fn create_service(
        &self,
        context: &Context,
        service: &ServiceKey,
        settings: ServiceSettings,
    ) -> Result<(), Error> {
        let answer = self.create(context, service, settings).await;
        REQUESTS.create_service.count(answer)
    }

    /// Replaces the settings of a service, except those of its clusters.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::ServiceNotFound`], [`Error::MetadataTooLong`], [`Error::Consensus`].
    pub async fn update_service(
        &self,
        context: &Context,
        service: &ServiceKey,
        settings: ServiceSettings,
    ) -> Result<(), Error> {
        let answer = self.update(context, service, settings).await;
        REQUESTS.update_service.count(answer)
    }

    /// Deletes a service without instances.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::ServiceNotFound`], [`Error::ServiceNotEmpty`], [`Error::Consensus`].
    pub async fn delete_service(&self, context: &Context, service: &ServiceKey) -> Result<(), Error> {
        let answer = self.delete(context, service).await;
        REQUESTS.delete_service.count(answer)
    }

    /// Replaces the settings of one cluster of a service.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::ServiceNotFound`], [`Error::MetadataTooLong`], [`Error::Consensus`].
    pub async fn set_cluster(
        &self,
        context: &Context,
        service: &ServiceKey,
        cluster: &ClusterName,
        settings: ClusterSettings,
    ) -> Result<(), Error> {
        let answer = self.configure(context, service, cluster, settings).await;
        REQUESTS.set_cluster.count(answer)
    }

    /// Sets a switch on all members.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::BadSwitch`], [`Error::Consensus`].
    pub async fn set_switch(&self, context: &Context, entry: &str, value: &str) -> Result<(), Error> {
        let answer = match self.check_administration(context) {
            Ok(()) => {
                let mut change = self.audit(context, AuditAction::SetSwitch, format!("{entry} to {value}"));
                let set = self.switch_cache().set(entry, value, context.deadline).await;
                if set.is_ok() {
                    change.done();
                }
                set
            }
            Err(denied) => Err(denied),
        };
        REQUESTS.set_switch.count(answer)
    }

    /// Raises the feature level of the cluster to that of this binary, and returns it. Afterwards no member can go back.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Consensus`].
    pub async fn finish_upgrade(&self, context: &Context) -> Result<muster_consensus::Level, Error> {
        self.check_administration(context)?;
        let mut change = self.audit(context, AuditAction::FinishUpgrade, "");
        let level = self.persistent().finish_upgrade(context.deadline).await?;
        change.done();
        Ok(level)
    }

    /// Tries all that a persistent write at this node needs, with a write that changes nothing.
    ///
    /// # Errors
    /// [`Error::Denied`], and [`Error::Consensus`] with what another write would get.
    pub async fn try_write(&self, context: &Context) -> Result<(), Error> {
        self.check_cluster_read(context)?;
        // No switch has an empty name, and members of all releases know this command.
        let writing = self.persistent().set_switch("", None, context.deadline);
        let (written, ()) = tokio::join!(writing, self.consensus().check_disk(context.deadline));
        Ok(written.map(drop)?)
    }

    /// Checks the settings of a new service, with those of its clusters.
    ///
    /// # Errors
    /// [`Error::MetadataTooLong`], [`Error::BadSiteRule`].
    pub fn check_settings(&self, settings: &ServiceSettings) -> Result<(), Error> {
        self.config().check_settings(settings)?;
        self.check_site_rule(&settings.metadata)?;
        settings
            .clusters
            .values()
            .try_for_each(|cluster| self.config().check_cluster(cluster))
    }

    async fn create(&self, context: &Context, service: &ServiceKey, settings: ServiceSettings) -> Result<(), Error> {
        self.check_write(context, Resource::Service(service))?;
        let mut change = self.audit(context, AuditAction::CreateService, Resource::Service(service));
        self.check_settings(&settings)?;
        self.admit(service)?;
        let created = self.persistent().create_service(service, settings, context.deadline);
        created.await?;
        change.done();
        Ok(())
    }

    async fn update(&self, context: &Context, service: &ServiceKey, settings: ServiceSettings) -> Result<(), Error> {
        self.check_write(context, Resource::Service(service))?;
        let mut change = self.audit(context, AuditAction::ChangeService, Resource::Service(service));
        self.config().check_settings(&settings)?;
        self.check_site_rule(&settings.metadata)?;
        // The replicated state has no record of a service that only has ephemeral instances.
        let or_create = self.model().snapshot(service).exists;
        self.persistent()
            .update_service(service, settings, or_create, context.deadline)
            .await?;
        change.done();
        Ok(())
    }

    async fn delete(&self, context: &Context, service: &ServiceKey) -> Result<(), Error> {
        self.check_write(context, Resource::Service(service))?;
        let mut change = self.audit(context, AuditAction::DeleteService, Resource::Service(service));
        let snapshot = self.model().snapshot(service);
        if snapshot.instances.iter().any(|it| it.site().is_none()) {
            return Err(Error::ServiceNotEmpty(service.clone()));
        }
        match self.persistent().delete_service(service, context.deadline).await {
            // Only the instances of another site make it exist.
            Err(WriteError::Rejected(Rejection::ServiceNotFound(_))) if !snapshot.instances.is_empty() => {
                return Err(Error::ServiceNotEmpty(service.clone()));
            }
            // The service was listed because it had instances until recently. All members have removed it now.
            Err(WriteError::Rejected(Rejection::ServiceNotFound(_))) if snapshot.exists => {}
            Err(error) => return Err(error.into()),
            Ok(_) => {}
        }
        change.done();
        Ok(())
    }

    async fn configure(
        &self,
        context: &Context,
        service: &ServiceKey,
        cluster: &ClusterName,
        settings: ClusterSettings,
    ) -> Result<(), Error> {
        self.check_write(context, Resource::Service(service))?;
        let check = match &settings.checker {
            HealthChecker::Tcp => "TCP".to_owned(),
            // A query can have a secret.
            HealthChecker::Http { path, .. } => format!("HTTP {}", path.split('?').next().unwrap_or_default()),
            HealthChecker::None => "none".to_owned(),
        };
        let checked = format!("{cluster} of {} to {check}", Resource::Service(service));
        let mut change = self.audit(context, AuditAction::ChangeHealthCheck, checked);
        self.config().check_cluster(&settings)?;
        if !self.model().snapshot(service).exists {
            // Another member may just have acknowledged its creation.
            self.read_barrier(context).await?;
        }
        if !self.model().snapshot(service).exists {
            return Err(Error::ServiceNotFound(service.clone()));
        }
        self.persistent()
            .set_cluster(service, cluster, settings, context.deadline)
            .await?;
        change.done();
        Ok(())
    }
}
