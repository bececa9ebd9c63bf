//! Helpers to run the cores of three nodes in one process, on an in-memory network and without listeners for clients.

use muster_model::{Host, Instance, InstanceKey, Kind, ServiceKey};
use muster_naming::Context;
use muster_push::{Delivery, SendOutcome, Sink};
use muster_server::settings::Settings;
use std::path::Path;
use std::time::Duration;

/// A sink for nodes without subscribers.
pub(crate) struct NoClients;

impl Sink for NoClients {
    fn deliver(&self, _: &Delivery) -> SendOutcome {
        SendOutcome::Unreachable
    }
}

/// Returns the settings of a node, and restricts the process to loopback.
pub(crate) fn settings(id: u64, folder: &Path) -> Settings {
    muster_egress::restrict(muster_egress::Allowlist::loopback());
    Settings {
        id,
        data_dir: folder.join(id.to_string()),
        members: "1@10.0.0.1:8848,2@10.0.0.2:8848,3@10.0.0.3:8848".parse().unwrap(),
        ..Settings::default()
    }
}

pub(crate) fn service(name: &str) -> ServiceKey {
    ServiceKey::parse("public", "DEFAULT_GROUP", name).unwrap()
}

pub(crate) fn instance(port: u16, kind: Kind) -> Instance {
    Instance::new(InstanceKey::new(Host::parse("10.1.0.1").unwrap(), port), kind)
}

/// Returns the context of a call that starts now and may take `within`.
pub(crate) fn context(within: Duration) -> Context {
    let now = tokio::time::Instant::now().into_std();
    Context::unrestricted(now, now + within)
}
