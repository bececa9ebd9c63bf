//! Withholds instances from lists because of their pods (docs/adr/036-pods.md). The rule is in `muster_pods`.

use muster_model::{ChangeCause, ChangeId, Instance, InstanceChange, InstanceEvent, InstanceKey};
use muster_model::{Kind, MemberId, NamespaceId, Origin, ServiceKey, Stamp, Withheld};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::sync::Arc;

/// No member has made the changes that pods cause. They have this origin.
pub(crate) const ORIGIN: MemberId = MemberId(u32::MAX as u64);

/// What this node knows about pods. No method may call [`Naming`](crate::Naming).
pub trait Pods: Send + Sync + 'static {
    /// Whether the instances of a namespace run in the watched Kubernetes. Another one can have pods with the same addresses.
    fn follows(&self, namespace: &NamespaceId) -> bool;

    /// Judges the instances of one service. Returns the positions of those whose pods take no calls, in ascending order.
    fn judge(&self, instances: &[Arc<Instance>]) -> Vec<(usize, PodVerdict)>;

    /// Notes a new registration at an address. Returns whether that changes the verdicts there.
    fn registered(&self, address: IpAddr) -> bool;

    /// Returns the running pod that has an address, as `NAMESPACE/NAME`.
    fn pod_at(&self, address: IpAddr) -> Option<Arc<str>>;

    fn status(&self) -> PodWatches;
}

/// The state of the watches of this node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PodWatches {
    pub only_observes: bool,
    pub pods: usize,
    /// Each watched namespace with the number of its pods. Empty if all are watched.
    pub namespaces: Vec<(String, usize)>,
    /// The namespaces of services whose instances follow pods. Empty if all do.
    pub service_namespaces: Vec<NamespaceId>,
    /// The lowest ids of the watched pods. Members that watch the same pods have some in common.
    pub sample: Vec<u64>,
    /// A sentence for each watch that fails.
    pub problems: Vec<String>,
}

/// Why a pod takes no calls.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum PodState {
    NotReady,
    Terminating,
    Gone,
}

impl PodState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotReady => "not ready",
            Self::Terminating => "terminating",
            Self::Gone => "gone",
        }
    }
}

/// What follows for an instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PodEffect {
    Withheld,
    /// It would be withheld, but the node only observes.
    Observed,
    /// It stays listed, because the service has no better instance.
    Kept,
}

impl PodEffect {
    pub const ALL: [Self; 3] = [Self::Withheld, Self::Observed, Self::Kept];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Withheld => "withheld",
            Self::Observed => "observed",
            Self::Kept => "kept",
        }
    }
}

/// The pod of an instance takes no calls.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PodVerdict {
    /// `NAMESPACE/NAME`.
    pub pod: Arc<str>,
    pub state: PodState,
    pub effect: PodEffect,
    /// Whether a kept instance gives way to those of other sites. Its pod is about to end, so callers should leave while it still serves.
    pub yields_to_sites: bool,
    /// Identifies this period of the state. It is the same on all members.
    pub period: u64,
}

impl PodVerdict {
    /// Takes away each effect on the list.
    pub fn only_observe(&mut self) {
        self.yields_to_sites = false;
        if self.effect == PodEffect::Withheld {
            self.effect = PodEffect::Observed;
        }
    }
}

impl fmt::Display for PodVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pod {} is {}", self.pod, self.state.as_str())
    }
}

/// Sorted by address and kind, as a list is.
pub(crate) type Verdicts = Vec<((InstanceKey, Kind), PodVerdict)>;

pub(crate) fn find<'a>(verdicts: &'a Verdicts, instance: &Instance) -> Option<&'a PodVerdict> {
    let at = verdicts.binary_search_by(|((key, kind), _)| (key, *kind).cmp(&(&instance.key, instance.kind)));
    at.ok().map(|at| &verdicts[at].1)
}

/// Whether an instance spares its service the instances of another site.
pub(crate) fn covers(verdicts: &Verdicts, instance: &Instance) -> bool {
    let stays = |verdict: &PodVerdict| verdict.effect != PodEffect::Withheld && !verdict.yields_to_sites;
    instance.is_usable() && find(verdicts, instance).is_none_or(stays)
}

/// Withholds the instances that yield to other sites, if the list gets a running instance of their cluster from there.
pub(crate) fn yield_to(copies: &[Arc<Instance>], local: &[Arc<Instance>], verdicts: &mut Verdicts) {
    for ((key, kind), verdict) in verdicts.iter_mut().filter(|(_, it)| it.yields_to_sites) {
        let Ok(at) = local.binary_search_by(|it| (&it.key, it.kind).cmp(&(key, *kind))) else {
            continue;
        };
        let replaces =
            |copy: &Arc<Instance>| copy.cluster == local[at].cluster && !matches!(copy.origin(), Origin::SilentSite(_));
        if copies.iter().any(replaces) {
            verdict.effect = PodEffect::Withheld;
        }
    }
}

fn withholding<'a>(verdicts: &'a Verdicts, instance: &Instance) -> Option<&'a PodVerdict> {
    find(verdicts, instance).filter(|verdict| verdict.effect == PodEffect::Withheld)
}

#[derive(Default)]
struct Index {
    /// The sorted addresses of each service.
    addresses: HashMap<ServiceKey, Vec<IpAddr>>,
    services: HashMap<IpAddr, Vec<ServiceKey>>,
}

impl Index {
    fn set(&mut self, service: &ServiceKey, addresses: Vec<IpAddr>) {
        let before = self.addresses.remove(service).unwrap_or_default();
        for left in before.iter().filter(|it| addresses.binary_search(it).is_err()) {
            let services = self.services.entry(*left).or_default();
            services.retain(|it| it != service);
            if services.is_empty() {
                self.services.remove(left);
            }
        }
        for new in addresses.iter().filter(|it| before.binary_search(it).is_err()) {
            self.services.entry(*new).or_default().push(service.clone());
        }
        if !addresses.is_empty() {
            self.addresses.insert(service.clone(), addresses);
        }
    }
}

pub(crate) struct PodGate {
    pub(crate) pods: Arc<dyn Pods>,
    index: Mutex<Index>,
    /// As of the last fold of each service.
    pub(crate) verdicts: Mutex<HashMap<ServiceKey, Arc<Verdicts>>>,
}

impl PodGate {
    pub(crate) fn new(pods: Arc<dyn Pods>) -> Self {
        Self {
            pods,
            index: Mutex::default(),
            verdicts: Mutex::default(),
        }
    }

    pub(crate) fn services_at(&self, address: IpAddr) -> Vec<ServiceKey> {
        self.index.lock().services.get(&address).cloned().unwrap_or_default()
    }

    /// Returns the addresses that have instances in several namespaces, in ascending order.
    pub(crate) fn addresses_in_several_namespaces(&self) -> Vec<IpAddr> {
        let is_shared = |services: &[ServiceKey]| services.iter().any(|it| it.namespace() != services[0].namespace());
        let index = self.index.lock();
        let shared = index.services.iter().filter(|(_, services)| is_shared(services));
        let mut addresses: Vec<_> = shared.map(|(address, _)| *address).collect();
        drop(index);
        addresses.sort_unstable();
        addresses
    }

    /// Judges the local instances of the next list of a service.
    pub(crate) fn judge(&self, service: &ServiceKey, list: &[Arc<Instance>]) -> Verdicts {
        if !self.pods.follows(service.namespace()) {
            return Verdicts::new();
        }
        let addresses = list.iter().filter_map(|it| Some(it.key.host.ip()?.to_canonical()));
        let mut addresses: Vec<_> = addresses.collect();
        addresses.sort_unstable();
        addresses.dedup();
        // The index comes first. Then a pod that changes after the judgement marks this service again.
        self.index.lock().set(service, addresses);
        let named = |(at, verdict): (usize, PodVerdict)| ((list[at].key.clone(), list[at].kind), verdict);
        self.pods.judge(list).into_iter().map(named).collect()
    }

    /// Stores the final verdicts on `list`. Returns what it withholds, and what has changed for clients since the last list.
    pub(crate) fn record(
        &self,
        service: &ServiceKey,
        list: &[Arc<Instance>],
        verdicts: Verdicts,
        now_ms: u64,
    ) -> (Withheld, Vec<InstanceChange>) {
        let after = Arc::new(verdicts);
        let before = match after.is_empty() {
            true => self.verdicts.lock().remove(service),
            false => self.verdicts.lock().insert(service.clone(), after.clone()),
        };
        let before = before.unwrap_or_default();
        let mut withheld = Vec::new();
        let mut changes = Vec::new();
        for instance in list.iter().filter(|it| it.enabled) {
            let new = withholding(&after, instance);
            match (withholding(&before, instance), new) {
                (None, Some(new)) => changes.push(change(service, instance, new, true, now_ms)),
                (Some(old), None) => changes.push(change(service, instance, old, false, now_ms)),
                _ => {}
            }
            withheld.extend(new.map(|verdict| (instance.key.clone(), instance.kind, verdict.to_string())));
        }
        (withheld.into_iter().collect(), changes)
    }
}

/// Each member makes this change by itself. The id is the same on all of them, so that operators see it once.
fn change(service: &ServiceKey, of: &Instance, verdict: &PodVerdict, withholds: bool, now_ms: u64) -> InstanceChange {
    let identity = (
        service.to_string(),
        &of.key,
        of.kind,
        &verdict.pod,
        verdict.period,
        withholds,
    );
    let stamp = Stamp(BuildHasherDefault::<DefaultHasher>::default().hash_one(identity));
    let (event, editor) = match withholds {
        true => (
            InstanceEvent::Disabled,
            format!("{} ({})", verdict.pod, verdict.state.as_str()).into(),
        ),
        false => (InstanceEvent::Enabled, verdict.pod.clone()),
    };
    InstanceChange {
        id: ChangeId::Ephemeral { stamp, origin: ORIGIN },
        stamp: Stamp::from_millis(now_ms),
        service: service.clone(),
        instance: of.key.clone(),
        event,
        cause: ChangeCause::HealthCheck,
        editor: Some(editor),
        replaced: None,
    }
}

/// Whether a pod has caused a change.
pub fn is_by_pod(change: ChangeId) -> bool {
    matches!(change, ChangeId::Ephemeral { origin: ORIGIN, .. })
}
