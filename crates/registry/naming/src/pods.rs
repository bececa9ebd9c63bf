//! Requests of the part that watches pods, and the questions of operators about pods.

use crate::Naming;
use crate::pod_gate::{self, PodGate, PodVerdict, PodWatches, Pods};
use muster_model::{Instance, InstanceKey, ServiceKey};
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
