//! The rule, and its effect on the lists of a node. tests/integrations/pods has the tests with a real API server.

mod kubeconfig;
mod lists;
mod rule;
mod watch;

use muster_pods::{PodObject, Table};
use serde_json::json;
use std::net::IpAddr;

/// What is true of a pod.
#[derive(Clone, Copy, Default, Debug)]
struct Truth {
    /// Later pods have higher numbers.
    number: u8,
    host: u8,
    is_ready: bool,
    was_ready: bool,
    is_deleted: bool,
    is_finished: bool,
    is_exempt: bool,
    has_host_network: bool,
    is_given_up: bool,
}

impl Truth {
    fn object(&self) -> PodObject {
        let (start, later) = ("2026-01-01T10:00:00Z", "2026-01-01T10:05:00Z");
        let ready = json!({
            "type": "Ready", "status": if self.is_ready { "True" } else { "False" },
            "lastTransitionTime": if self.was_ready { later } else { start },
        });
        let reason = if self.is_given_up {
            "DeletionByTaintManager"
        } else {
            "EvictionByEvictionAPI"
        };
        let object = json!({
            "metadata": {
                "uid": self.number.to_string(), "namespace": "shop", "name": format!("p{}", self.number),
                "creationTimestamp": format!("2026-01-01T09:{:02}:{:02}Z", self.number / 60, self.number % 60),
                "deletionTimestamp": self.is_deleted.then_some(later),
                "annotations": { "muster/follow": (!self.is_exempt).to_string() },
            },
            "spec": { "hostNetwork": self.has_host_network },
            "status": {
                "phase": if self.is_finished { "Failed" } else { "Running" }, "startTime": start,
                "podIPs": [{ "ip": format!("10.0.0.{}", self.host) }, { "ip": format!("fd00::{}", self.host) }],
                "conditions": [ready, { "type": "DisruptionTarget", "status": "True", "reason": reason }],
            },
        });
        serde_json::from_value(object).unwrap()
    }

    /// Applies the event that reports this state.
    fn report(&self, table: &mut Table) -> Vec<IpAddr> {
        table.set(0, self.object().id(), self.object().pod(), now())
    }
}

fn ready(number: u8) -> Truth {
    Truth {
        number,
        host: number,
        is_ready: true,
        was_ready: true,
        ..Truth::default()
    }
}

fn starting(number: u8) -> Truth {
    Truth {
        number,
        host: number,
        ..Truth::default()
    }
}

fn now() -> std::time::Instant {
    muster_runtime::Clock::system().now()
}
