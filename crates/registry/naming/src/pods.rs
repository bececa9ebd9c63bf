//! Requests of the part that watches pods, and the questions of operators about pods.

use crate::Naming;
use crate::pod_gate::{self, PodGate, PodVerdict, PodWatches, Pods};
use muster_model::{Instance, InstanceKey, ServiceKey};
use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::Arc;

impl Naming {
    /// Lets the lists of this node follow `pods` from now on. Call it once.
    pub fn follow_pods(&self, pods: Arc<dyn Pods>) {
        let model = self.model();
        assert!(model.pods.set(PodGate::new(pods)).is_ok(), "follow_pods is called once");
        model
            .services_kept()
            .iter()
            .for_each(|service| model.mark(service, None));
    }

    /// Judges the instances at these addresses again.
    pub fn pods_changed(&self, addresses: &[IpAddr]) {
        addresses.iter().for_each(|address| self.model().mark_at(*address));
    }

    /// `None` if the lists do not follow pods.
    pub fn pod_watches(&self) -> Option<PodWatches> {
        Some(self.model().pods.get()?.pods.status())
    }

    /// Returns a watched pod, with its address, at which healthy instances of several namespaces are registered. Most applications use
    /// one namespace, so the others may run in another Kubernetes with the same pod network. Reads many services.
    pub fn pod_in_several_namespaces(&self) -> Option<(Arc<str>, IpAddr)> {
        let gate = self.model().pods.get()?;
        self.model().fold_all();
        gate.addresses_in_several_namespaces().into_iter().find_map(|address| {
            let pod = gate.pods.pod_at(address)?;
            let mut services = gate.services_at(address);
            services.retain(|service| self.runs_at(service, address));
            let namespaces: HashSet<_> = services.iter().map(ServiceKey::namespace).collect();
            (namespaces.len() > 1).then_some((pod, address))
        })
    }

    /// An unhealthy instance does not count, because an earlier pod with this address may have left it behind.
    fn runs_at(&self, service: &ServiceKey, address: IpAddr) -> bool {
        let is_there = |it: &Instance| it.key.host.ip().is_some_and(|ip| ip.to_canonical() == address);
        let list = self.model().snapshot(service);
        list.instances
            .iter()
            .any(|it| it.healthy && !it.is_copy() && is_there(it))
    }

    /// Returns the verdict on an instance of the newest list, if its pod takes no calls.
    pub fn pod_verdict(&self, service: &ServiceKey, instance: &Instance) -> Option<PodVerdict> {
        let verdicts = self.model().pods.get()?.verdicts.lock();
        pod_gate::find(verdicts.get(service)?, instance).cloned()
    }

    /// Visits all instances whose pods take no calls, in no order. Checks no permission.
    pub fn visit_pod_verdicts(&self, mut visit: impl FnMut(&ServiceKey, &InstanceKey, &PodVerdict)) {
        let all = self.model().pods.get().map(|gate| gate.verdicts.lock().clone());
        for (service, verdicts) in all.iter().flatten() {
            verdicts
                .iter()
                .for_each(|((key, _), verdict)| visit(service, key, verdict));
        }
    }
}
