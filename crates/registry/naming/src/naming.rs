//! The naming service: how it starts, and the queries that it answers from memory.

use crate::listing::PageStart;
use crate::maintenance;
use crate::metrics::{self, REQUESTS};
use crate::polls::Pollers;
use crate::probes::{self, FailedProbe, Prober, ProberHandle};
use crate::read_model::{Changes, ReadModel};
use crate::refusals::Refusals;
use crate::revocation;
use crate::standing::StandingTracker;
use crate::switches::{SwitchCache, Switches};
use crate::withdrawals::Withdrawal;
use crate::{Components, Config, Context, Counts, Error, Page, RaftGroup, Readiness, Rights, ServiceFilter};
use muster_access::ReadFilter;
use muster_consensus::Status;
use muster_ephemeral::Ephemeral;
use muster_membership::Membership;
use muster_model::{
    InstanceKey, NamePolicy, NamespaceId, ReadableServices, Resource, ServiceKey, ServiceName, ServiceSnapshot,
};
use muster_push::{Push, SubscribeOutcome, SubscriptionInfo, SubscriptionKey};
use muster_runtime::{Shutdown, Tasks};
use muster_standing::Conduct;
use std::sync::Arc;

/// The naming service of this node. Cheap to clone.
#[derive(Clone)]
pub struct Naming(Arc<Inner>);

struct Inner {
    model: Arc<ReadModel>,
    components: Components,
    switches: Arc<SwitchCache>,
    standing: Arc<StandingTracker>,
    prober: ProberHandle,
    refusals: Refusals,
    shutdown: Shutdown,
}

impl Naming {
    /// Joins the components and starts the background tasks, health probes included.
    pub fn start(changes: Changes, components: Components, tasks: &Tasks) -> Self {
        Self::start_with(changes, components, probes::Limits::default(), tasks)
    }

    pub(crate) fn start_with(changes: Changes, components: Components, limits: probes::Limits, tasks: &Tasks) -> Self {
        metrics::init();
        let model = changes.0;
        model.join(components.clone());
        let switches = Arc::new(SwitchCache::new(components.clone()));
        switches.refresh();
        let standing = Arc::new(StandingTracker::new(
            model.clone(),
            components.clone(),
            switches.clone(),
        ));
        standing.publish();
        maintenance::start(model.clone(), switches.clone(), standing.clone(), tasks);
        revocation::start(components.push.clone(), components.rights.clone(), tasks);
        let prober = Prober {
            model: model.clone(),
            persistent: components.persistent.clone(),
            membership: components.membership.clone(),
            switches: switches.clone(),
            limits,
        };
        Self(Arc::new(Inner {
            model,
            components,
            switches,
            standing,
            prober: prober.start(tasks),
            refusals: Refusals::default(),
            shutdown: tasks.shutdown().clone(),
        }))
    }

    /// Returns the current list of a service on this node. An unknown service has an empty list.
    ///
    /// # Errors
    /// [`Error::Denied`], and [`Error::Name`] for an unknown service that nobody could register.
    pub fn snapshot(&self, context: &Context, service: &ServiceKey) -> Result<Arc<ServiceSnapshot>, Error> {
        REQUESTS.query.count(self.checked_snapshot(context, service))
    }

    fn checked_snapshot(&self, context: &Context, service: &ServiceKey) -> Result<Arc<ServiceSnapshot>, Error> {
        self.check_read(context, Resource::Service(service))?;
        let snapshot = self.0.model.snapshot(service);
        if !snapshot.exists {
            // An empty list would hide the reason from the caller.
            self.check_name(service)?;
        }
        Ok(snapshot)
    }

    pub fn name_policy(&self) -> NamePolicy {
        NamePolicy {
            is_relaxed: self.config().relaxed_names,
        }
    }

    /// Checks that this node takes registrations for a service with this name.
    pub(crate) fn check_name(&self, service: &ServiceKey) -> Result<(), Error> {
        Ok(self.name_policy().check(service.check_plain())?)
    }

    /// Checks the name of a service that a write may create, and that there is room for the service.
    pub(crate) fn admit(&self, service: &ServiceKey) -> Result<(), Error> {
        self.check_name(service)?;
        self.model().room_for(service)
    }

    /// Notes that a client which gets no pushes was answered with `list`. If it asks repeatedly, drains wait for it.
    pub fn note_poll(&self, context: &Context, list: &ServiceSnapshot, agent: &str, clusters: &str) {
        // Otherwise requests for made-up names would fill the record.
        if list.exists {
            let source = context.source.to_canonical();
            self.0
                .model
                .drains
                .polls
                .note(&list.key, source, agent, clusters, context.received);
        }
    }

    /// Returns the clients of [`Naming::note_poll`].
    pub fn pollers(&self, service: &ServiceKey) -> Pollers {
        self.0.model.drains.polls.of(service)
    }

    /// Returns when the last of these addresses has left the lists of this node. `None` if it has never offered one of them. Only
    /// meaningful if the current list offers none.
    pub fn withdrawal(&self, service: &ServiceKey, addresses: &[InstanceKey]) -> Option<Withdrawal> {
        self.0.model.drains.withdrawals.last(service, addresses)
    }

    /// Returns the services from whose lists one of these addresses has left at a recent time, each with that address. Checks no
    /// permission, and can read the names of all services.
    pub fn withdrawn_lately<'a>(
        &self,
        addresses: impl Iterator<Item = &'a InstanceKey>,
        is_recent: impl Fn(std::time::Instant) -> bool,
    ) -> Vec<(ServiceKey, InstanceKey)> {
        let model = &self.0.model;
        model.fold_all();
        model
            .drains
            .withdrawals
            .lately(|| model.services_kept(), addresses, is_recent)
    }

    /// Returns the last health probe of a persistent instance if this member has run it and it has failed.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub async fn failed_probe(
        &self,
        context: &Context,
        service: &ServiceKey,
        key: &InstanceKey,
    ) -> Result<Option<FailedProbe>, Error> {
        self.check_read(context, Resource::Service(service))?;
        Ok(self.0.prober.failed(service, key).await)
    }

    /// Waits until this node has applied every persistent write that was acknowledged before the call
    /// (`consistency=strong`).
    ///
    /// # Errors
    /// [`Error::Consensus`].
    pub async fn read_barrier(&self, context: &Context) -> Result<(), Error> {
        let answer = self.persistent().request_barrier(context.deadline).await;
        let answer = answer.map(|_index| self.refresh_switches()).map_err(Error::from);
        REQUESTS.read_barrier.count(answer)
    }

    /// Subscribes to a service and returns its current list. The subscriber is pushed every change after that list.
    ///
    /// # Errors
    /// Those of [`Naming::snapshot`].
    pub fn subscribe(
        &self,
        context: &Context,
        key: SubscriptionKey,
        info: SubscriptionInfo,
    ) -> Result<(Arc<ServiceSnapshot>, SubscribeOutcome), Error> {
        let checked = self.checked_snapshot(context, &key.service);
        let answer = checked.map(|_| self.add_subscriber(key, info));
        REQUESTS.subscribe.count(answer)
    }

    fn add_subscriber(&self, key: SubscriptionKey, info: SubscriptionInfo) -> (Arc<ServiceSnapshot>, SubscribeOutcome) {
        let Some(seen) = self.0.model.snapshot_kept(&key.service) else {
            return (self.0.model.snapshot(&key.service), SubscribeOutcome::Refused);
        };
        let subscribed = self.subscribe_since(&seen, key, info);
        if subscribed == SubscribeOutcome::Refused && !self.push().has_subscribers(&seen.key) {
            // Otherwise refused subscriptions to unknown services would fill the model.
            self.0.model.drop_if_vacant(&seen.key);
        }
        (seen, subscribed)
    }

    /// Adds a subscriber that has got the list `seen`. If the service has changed since, the subscriber is pushed the newer
    /// list: `push` did not know the subscription yet when that change was reported.
    pub(crate) fn subscribe_since(
        &self,
        seen: &ServiceSnapshot,
        key: SubscriptionKey,
        info: SubscriptionInfo,
    ) -> SubscribeOutcome {
        let subscribed = self.push().subscribe(key, info, seen);
        if self.0.model.snapshot(&seen.key).revision != seen.revision {
            self.push().changed(&seen.key);
        }
        subscribed
    }

    /// Lists services that have an instance or were created explicitly, ordered by name and then by group. Pages do not
    /// overlap while nothing changes. Pages and total contain only what the caller may read.
    ///
    /// # Errors
    /// [`Error::Denied`] if the caller may read nothing in the namespace.
    pub fn services(
        &self,
        context: &Context,
        filter: &ServiceFilter,
        offset: usize,
        limit: usize,
    ) -> Result<Page, Error> {
        self.page(context, filter, PageStart::Offset(offset), limit)
    }

    /// As [`Naming::services`], but lists the services that follow `after`. It need not exist.
    ///
    /// # Errors
    /// Those of [`Naming::services`].
    pub fn services_after(
        &self,
        context: &Context,
        filter: &ServiceFilter,
        after: &ServiceKey,
        limit: usize,
    ) -> Result<Page, Error> {
        self.page(context, filter, PageStart::After(after), limit)
    }

    fn page(
        &self,
        context: &Context,
        filter: &ServiceFilter,
        start: PageStart<'_>,
        limit: usize,
    ) -> Result<Page, Error> {
        let answer = self
            .check_read(context, Resource::Namespace(&filter.namespace))
            .map(|()| {
                self.0.model.fold_all();
                self.visible_page(&self.visible(context), filter, start, limit)
            });
        REQUESTS.list_services.count(answer)
    }

    fn visible_page(
        &self,
        visible: &ReadFilter<'_>,
        filter: &ServiceFilter,
        start: PageStart<'_>,
        limit: usize,
    ) -> Page {
        let listing = &self.0.model.listing;
        match visible.services_in(&filter.namespace, filter.group.as_ref()) {
            ReadableServices::All => listing.page(filter, start, limit),
            ReadableServices::Among(prefixes) => {
                listing.page_among(filter, &prefixes, |it| visible.contains(it), start, limit)
            }
        }
    }

    /// Returns the services with this name in all groups of a namespace, as far as the caller may read them.
    ///
    /// # Errors
    /// Those of [`Naming::services`].
    pub fn services_named(
        &self,
        context: &Context,
        namespace: &NamespaceId,
        name: &ServiceName,
    ) -> Result<Vec<ServiceKey>, Error> {
        self.check_read(context, Resource::Namespace(namespace))?;
        self.0.model.fold_all();
        let (mut services, visible) = (self.0.model.listing.named(namespace, name), self.visible(context));
        services.retain(|service| visible.contains(service));
        Ok(services)
    }

    /// Returns the namespaces that contain a service, sorted, with the number of services in each. Only services that the
    /// caller may read count.
    ///
    /// # Errors
    /// [`Error::Denied`] if the caller may read nothing at all.
    pub fn namespaces(&self, context: &Context) -> Result<Vec<(NamespaceId, usize)>, Error> {
        self.check_read(context, Resource::Anything)?;
        self.0.model.fold_all();
        let visible = self.visible(context);
        let count = |namespace| {
            let all = ServiceFilter { namespace, group: None };
            let total = self.visible_page(&visible, &all, PageStart::Offset(0), 0).total;
            (total > 0).then_some((all.namespace, total))
        };
        Ok(self
            .0
            .model
            .listing
            .namespaces()
            .into_iter()
            .filter_map(count)
            .collect())
    }

    /// Returns the current lists of some services.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn snapshots<'k>(
        &self,
        context: &Context,
        services: impl IntoIterator<Item = &'k ServiceKey>,
    ) -> Result<Vec<Arc<ServiceSnapshot>>, Error> {
        services.into_iter().map(|key| self.snapshot(context, key)).collect()
    }

    pub fn counts(&self) -> Counts {
        self.0.model.fold_all();
        let (ephemeral_instances, persistent_instances) = self.0.model.instances();
        let ephemeral = self.ephemeral().counts();
        Counts {
            services: self.0.model.listing.len(),
            instances: ephemeral_instances + persistent_instances,
            ephemeral_instances,
            persistent_instances,
            subscriptions: self.push().counts().subscriptions,
            responsible_instances: ephemeral.responsible,
            held_instances: ephemeral.held,
        }
    }

    pub fn standing(&self) -> &StandingTracker {
        &self.0.standing
    }

    /// What this node does in its standing. Cheap enough for every request.
    pub fn conduct(&self) -> Conduct {
        self.0.standing.conduct()
    }

    /// Whether a majority of the members is alive, as far as this node knows.
    pub fn has_quorum(&self) -> bool {
        self.membership().view().quorum
    }

    pub fn readiness(&self) -> Readiness {
        self.0.standing.facts().into()
    }

    /// Returns the latest time that is before the stamps of all future lists. See [`SubscriptionInfo::earliest_ms`].
    ///
    /// [`SubscriptionInfo::earliest_ms`]: muster_push::SubscriptionInfo::earliest_ms
    pub fn before_next_list_ms(&self) -> u64 {
        self.0.model.hybrid.now_ms().saturating_sub(1)
    }

    pub fn switches(&self) -> Arc<Switches> {
        self.0.switches.current()
    }

    /// Makes the switches of the replicated state take effect at once. Otherwise that can take half a second.
    pub fn refresh_switches(&self) {
        self.0.switches.refresh();
    }

    /// Returns the status of the Raft group as this member knows it.
    pub fn raft_status(&self) -> Status {
        self.consensus().status()
    }

    pub fn refusals(&self) -> &Refusals {
        &self.0.refusals
    }

    pub fn push(&self) -> &Push {
        &self.0.components.push
    }

    pub fn consensus(&self) -> &dyn RaftGroup {
        &*self.0.components.consensus
    }

    pub fn membership(&self) -> &Membership {
        &self.0.components.membership
    }

    pub fn ephemeral(&self) -> &Ephemeral {
        &self.0.components.ephemeral
    }

    pub(crate) fn persistent(&self) -> &muster_persistent::Persistent {
        &self.0.components.persistent
    }

    pub fn rights(&self) -> &Arc<dyn Rights> {
        &self.0.components.rights
    }

    pub(crate) fn config(&self) -> &Config {
        self.0.model.config()
    }

    pub(crate) fn model(&self) -> &Arc<ReadModel> {
        &self.0.model
    }

    pub(crate) fn shutdown(&self) -> &Shutdown {
        &self.0.shutdown
    }

    pub(crate) fn switch_cache(&self) -> &SwitchCache {
        &self.0.switches
    }
}
