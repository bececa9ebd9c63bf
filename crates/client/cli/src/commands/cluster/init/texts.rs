//! The settings of a node, and those of Prometheus.

use super::address::{Address, Host};
use super::plan::Plan;
use std::fmt::Display;

pub(super) const ALERT_RULES: &str = include_str!("../../../../../../../deploy/prometheus/rules.yaml");

/// Returns `muster.toml`.
pub(super) fn node_settings(plan: &Plan, id: u64) -> String {
    let mut text = format!(
        include_str!("templates/muster.toml"),
        id = id,
        name = plan.name,
        listen = listen(plan, &plan.nodes[&id]),
        members = list(plan.members()),
    );
    if !plan.proxy.is_empty() {
        let proxies = list(plan.proxy_ips());
        text += &format!("\n[sources]\n# nginx, which reports the addresses of its clients.\nproxies = {proxies}\n");
    }
    if plan.backup_dir.is_some() || plan.awaits_restore {
        text += "\n[backup]\n";
    }
    if let Some(dir) = &plan.backup_dir {
        text += &format!(
            "# An encrypted backup every hour. The folder must exist, and the node must be allowed to write there.\n\
             dir = \"{dir}\"\nkey_file = \"${{config_dir}}/backup.key\"\n"
        );
    }
    if plan.awaits_restore {
        text += "# While the cluster is empty, it refuses applications, and waits for `muster snapshot restore`.\nawait_restore = true\n";
    }
    text
}

/// A node does not listen at its name: DNS may be down at its start, and Debian resolves a machine's own name to 127.0.1.1.
fn listen(plan: &Plan, address: &Address) -> String {
    let port = address.port;
    match &address.host {
        Host::Ip(_) => address.to_string(),
        name if name.is_loopback() => format!("127.0.0.1:{port}"),
        _ if plan.uses_ipv6() => format!("[::]:{port}"),
        _ => format!("0.0.0.0:{port}"),
    }
}

/// Returns `prometheus.yml`.
pub(super) fn prometheus(plan: &Plan) -> String {
    format!(
        include_str!("templates/prometheus.yml"),
        name = plan.name,
        targets = list(plan.nodes.values()),
    )
}

/// Returns a list of strings for TOML and YAML. The items need no escaping.
fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    let quoted: Vec<_> = items.into_iter().map(|item| format!("\"{item}\"")).collect();
    format!("[{}]", quoted.join(", "))
}
