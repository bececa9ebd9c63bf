//! Applies commands to the state. The result depends on nothing but the state and the command.

use crate::command::{Action, Command};
use crate::key_values::NotWritten;
use crate::level;
use crate::old_logs::OldRules;
use crate::outcome::Outcome;
use crate::state::ReplicatedState;
use crate::window::RecordedResponse;
use muster_model::{
    ChangeCause, ChangeId, ClusterName, ClusterSettings, Instance, InstanceChange, InstanceEdit, InstanceEvent,
    InstanceKey, Kind, Replaced, ServiceKey, ServiceSettings, Stamp,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What a batch of commands has changed.
#[derive(Debug, Default)]
pub(crate) struct BatchChanges {
    /// Each service with the last command that changed it.
    pub(crate) services: BTreeMap<ServiceKey, Touch>,
    /// The services that recorded requests have changed, with the contexts of their traces.
    pub(crate) traced: Vec<(ServiceKey, String)>,
    /// Services that have changed in more than their instances, including created and deleted ones.
    pub(crate) heads: Vec<ServiceKey>,
    pub(crate) instances: Vec<(ServiceKey, InstanceKey)>,
    /// Services that were deleted explicitly, including those without a record.
    pub(crate) deleted: Vec<ServiceKey>,
    pub(crate) switches: bool,
    /// Keys of the key-value table.
    pub(crate) keys: Vec<Arc<str>>,
    /// What has happened to instances, in the order of the commands.
    pub(crate) changes: Vec<InstanceChange>,
    /// The command that is being applied.
    now: Touch,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Touch {
    pub(crate) index: u64,
    pub(crate) stamp: Stamp,
}

/// Pushes of this member are added to the trace of a request only if its command is younger than this. The clocks of members can
/// differ by some seconds.
const TRACED_MS: u64 = 30_000;

impl BatchChanges {
    /// Returns the entries of `traced` whose requests are recent. After a start, this member also applies old commands of the log
    /// again. The pushes that follow do not belong to their requests.
    pub(crate) fn traced_recently(&self, now_ms: u64) -> impl Iterator<Item = &(ServiceKey, String)> {
        self.traced.iter().filter(move |(service, _)| {
            let touch = self.services.get(service);
            touch.is_some_and(|touch| touch.stamp.millis() + TRACED_MS > now_ms)
        })
    }

    fn instance(&mut self, service: &ServiceKey, key: &InstanceKey, event: InstanceEvent, cause: ChangeCause) {
        self.instances.push((service.clone(), key.clone()));
        self.changes.push(InstanceChange {
            id: ChangeId::Raft { index: self.now.index },
            stamp: self.now.stamp,
            service: service.clone(),
            instance: key.clone(),
            event,
            cause,
            editor: None,
            replaced: None,
        });
    }

    /// Adds what the change of an instance has replaced. Call it after [`BatchChanges::instance`].
    fn replaced(&mut self, replaced: Option<Arc<Replaced>>) {
        if let Some(change) = self.changes.last_mut() {
            change.replaced = replaced;
        }
    }

    fn head(&mut self, service: &ServiceKey) {
        self.heads.push(service.clone());
    }
}

impl ReplicatedState {
    /// Applies a command. A retry gets the answer of its first copy and changes nothing.
    pub(crate) fn apply(&mut self, index: u64, command: Command, touched: &mut BatchChanges) -> (u64, Outcome) {
        if let Some(earlier) = self.window.find(command.id) {
            return earlier;
        }
        let service = command.action.service().map(|key| self.held_key(key));
        touched.now = Touch {
            index,
            stamp: command.stamp,
        };
        let outcome = self.apply_action(index, command.action, touched);
        self.stamp = self.stamp.max(command.stamp);
        Arc::make_mut(&mut self.window).remember(RecordedResponse {
            id: command.id,
            index,
            outcome,
        });
        if let (Outcome::Changed, Some(service)) = (outcome, service) {
            let mut stamp = command.stamp;
            if let Some(earlier) = touched.services.get(&service) {
                stamp = stamp.max(earlier.stamp);
            }
            if let Some(trace) = command.trace {
                touched.traced.push((service.clone(), trace));
            }
            touched.services.insert(service, Touch { index, stamp });
        }
        (index, outcome)
    }

    fn apply_action(&mut self, index: u64, action: Action, touched: &mut BatchChanges) -> Outcome {
        match action {
            Action::Register(service, instance) => self.register(&service, instance, touched),
            Action::Deregister(service, key) => self.deregister(&service, &key, touched),
            Action::Edit(service, key, edit) => self.edit(&service, &key, &edit, touched),
            Action::CreateService(service, settings) => self.create_service(&service, settings, touched),
            Action::UpdateService {
                service,
                settings,
                or_create,
            } => self.update_service(&service, settings, or_create, touched),
            Action::DeleteService(service) => self.delete_service(&service, touched),
            Action::SetCluster(service, cluster, settings) => self.set_cluster(&service, cluster, settings, touched),
            Action::SetSwitch(entry, value) => self.set_switch(entry, value, touched),
            Action::Transact(transaction) => {
                let counts_configs = OldRules::at(level::recorded(&self.key_values)).counts_configs;
                written(self.key_values.apply(transaction, index, counts_configs), touched)
            }
            Action::Configure(write) => {
                let level = level::recorded(&self.key_values);
                written(self.key_values.configure(&write, index, level), touched)
            }
            Action::RestoreConfigs(restore) => written(Ok(self.key_values.restore(restore.records, index)), touched),
            Action::CopyConfigs(copy) => {
                let level = level::recorded(&self.key_values);
                written(self.key_values.copy_configs(copy, index, level), touched)
            }
            Action::KeepExisting(action) if self.is_replaced_by(&action) => Outcome::ConditionFailed,
            Action::KeepExisting(action) => self.apply_action(index, *action, touched),
        }
    }

    /// Whether `action` would give another value to an instance, a switch, or settings that are not the default. Adding what is
    /// missing replaces nothing, and neither does writing the same value again.
    fn is_replaced_by(&self, action: &Action) -> bool {
        if let Action::SetSwitch(entry, value) = action {
            return self
                .switches
                .get(entry)
                .is_some_and(|stored| Some(stored) != value.as_ref());
        }
        let Some(stored) = action.service().and_then(|service| self.service(service)) else {
            return false;
        };
        match action {
            Action::Register(_, new) => stored.instances.get(&new.key).is_some_and(|old| **old != *new),
            Action::CreateService(_, new) | Action::UpdateService { settings: new, .. } => {
                replaces_settings(&stored.settings, new)
            }
            Action::SetCluster(_, name, new) => replaces_cluster(&stored.settings, name, new),
            _ => false,
        }
    }

    fn register(&mut self, service: &ServiceKey, mut instance: Instance, touched: &mut BatchChanges) -> Outcome {
        instance.kind = Kind::Persistent;
        let known = self.service(service);
        if known.is_none() {
            touched.head(service);
        }
        let (mut event, mut replaced) = (InstanceEvent::Joined, None);
        if let Some(held) = known.and_then(|it| it.instances.get(&instance.key)) {
            instance = instance.with_edits_of(held).unwrap_or(instance);
            if **held == instance {
                return Outcome::Unchanged;
            }
            event = InstanceEvent::between(held, &instance);
            replaced = Replaced::between(held, &instance);
        }
        touched.instance(service, &instance.key, event, ChangeCause::Request);
        touched.replaced(replaced);
        self.change(service, |it| it.instances.insert(Arc::new(instance)));
        Outcome::Changed
    }

    fn deregister(&mut self, service: &ServiceKey, key: &InstanceKey, touched: &mut BatchChanges) -> Outcome {
        if self.service(service).is_none_or(|it| !it.instances.contains_key(key)) {
            return Outcome::Unchanged;
        }
        self.change(service, |it| it.instances.remove(key));
        touched.instance(service, key, InstanceEvent::Left, ChangeCause::Request);
        if self.service(service).is_none() {
            touched.head(service);
        }
        Outcome::Changed
    }

    fn edit(
        &mut self,
        service: &ServiceKey,
        key: &InstanceKey,
        edit: &InstanceEdit,
        touched: &mut BatchChanges,
    ) -> Outcome {
        let Some(held) = self.service(service).and_then(|it| it.instances.get(key)) else {
            return Outcome::InstanceNotFound;
        };
        let edited = edit.apply(held);
        if **held == edited {
            return Outcome::Unchanged;
        }
        // Health checks set only `healthy`. Operators also set `by`, except at feature level 1.
        let cause = match (&edit.by, edit.healthy) {
            (None, Some(_)) => ChangeCause::HealthCheck,
            _ => ChangeCause::Edit,
        };
        touched.instance(service, key, InstanceEvent::between(held, &edited), cause);
        touched.replaced(Replaced::between(held, &edited));
        if let (Some(by), Some(change)) = (&edit.by, touched.changes.last_mut()) {
            change.editor = Some(by.name.clone());
        }
        self.change(service, |it| it.instances.insert(Arc::new(edited)));
        Outcome::Changed
    }

    fn create_service(
        &mut self,
        service: &ServiceKey,
        settings: ServiceSettings,
        touched: &mut BatchChanges,
    ) -> Outcome {
        if self.service(service).is_some_and(|it| it.created) {
            return Outcome::ServiceExists;
        }
        touched.head(service);
        self.change(service, |it| {
            it.created = true;
            let mut clusters = it.settings.clusters.clone();
            clusters.extend(settings.clusters);
            it.settings = Arc::new(ServiceSettings { clusters, ..settings });
        });
        Outcome::Changed
    }

    fn update_service(
        &mut self,
        service: &ServiceKey,
        settings: ServiceSettings,
        or_create: bool,
        touched: &mut BatchChanges,
    ) -> Outcome {
        let held = self.service(service).map(|it| &*it.settings);
        if held.is_none() && !or_create {
            return Outcome::ServiceNotFound;
        }
        let clusters = held.map(|it| it.clusters.clone()).unwrap_or_default();
        let settings = ServiceSettings { clusters, ..settings };
        // Default settings need no record.
        if *held.unwrap_or(&ServiceSettings::default()) == settings {
            return Outcome::Unchanged;
        }
        touched.head(service);
        self.change(service, |it| it.settings = Arc::new(settings));
        Outcome::Changed
    }

    fn delete_service(&mut self, service: &ServiceKey, touched: &mut BatchChanges) -> Outcome {
        let known = self.service(service);
        if known.is_some_and(|it| !it.instances.is_empty()) {
            return Outcome::ServiceNotEmpty;
        }
        touched.deleted.push(service.clone());
        if known.is_none() {
            return Outcome::ServiceNotFound;
        }
        touched.head(service);
        self.remove(service);
        Outcome::Changed
    }

    fn set_cluster(
        &mut self,
        service: &ServiceKey,
        cluster: ClusterName,
        settings: ClusterSettings,
        touched: &mut BatchChanges,
    ) -> Outcome {
        let held = self.service(service).and_then(|it| it.settings.clusters.get(&cluster));
        if held == Some(&settings) {
            return Outcome::Unchanged;
        }
        touched.head(service);
        self.change(service, |it| {
            Arc::make_mut(&mut it.settings).clusters.insert(cluster, settings);
        });
        Outcome::Changed
    }

    fn set_switch(&mut self, entry: String, value: Option<String>, touched: &mut BatchChanges) -> Outcome {
        if self.switches.get(&entry) == value.as_ref() {
            return Outcome::Unchanged;
        }
        touched.switches = true;
        let switches = Arc::make_mut(&mut self.switches);
        match value {
            Some(value) => switches.insert(entry, value),
            None => switches.remove(&entry),
        };
        Outcome::Changed
    }
}

/// The outcome of a write to the key-value table.
fn written(keys: Result<Vec<Arc<str>>, NotWritten>, touched: &mut BatchChanges) -> Outcome {
    match keys {
        Ok(keys) if keys.is_empty() => Outcome::Unchanged,
        Ok(keys) => {
            touched.keys.extend(keys);
            Outcome::Changed
        }
        Err(NotWritten::ConditionFailed) => Outcome::ConditionFailed,
        Err(NotWritten::TableFull) => Outcome::TableFull,
        Err(NotWritten::TooManyGrays) => Outcome::TooManyGrays,
        Err(NotWritten::GuardFailed) => Outcome::GuardFailed,
    }
}

/// Whether `new` changes the service's own settings, or those of a cluster that both name.
fn replaces_settings(stored: &ServiceSettings, new: &ServiceSettings) -> bool {
    let without_clusters = |settings: &ServiceSettings| ServiceSettings {
        clusters: BTreeMap::new(),
        ..settings.clone()
    };
    let own = without_clusters(stored);
    // A registration creates its service with the defaults. Nobody has chosen those.
    let is_chosen = own != ServiceSettings::default();
    if is_chosen && own != without_clusters(new) {
        return true;
    }
    new.clusters
        .iter()
        .any(|(name, cluster)| replaces_cluster(stored, name, cluster))
}

fn replaces_cluster(stored: &ServiceSettings, name: &ClusterName, new: &ClusterSettings) -> bool {
    stored.clusters.get(name).is_some_and(|old| old != new)
}
