//! What a cluster consists of. Only `muster cluster init` reads this record; a node reads its `muster.toml`.

use super::address::{Address, GRPC_PORT_OFFSET, HTTP_PORT, Host, stored_as_text};
use super::lookups::{Lookups, is_remote_name};
use anyhow::{bail, ensure};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

pub(super) const FILE: &str = "cluster.json";
/// The folders of the systemd unit.
pub(super) const SETTINGS_DIR: &str = "/etc/muster";
pub(super) const DATA_DIR: &str = "/var/lib/muster";
const WRITABLE_BACKUP_DIR: &str = "/var/backups/muster";
const NODES_MAX: usize = 9;
pub(super) const PROXY_TLS_PORT: u16 = 443;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Plan {
    pub(super) name: ClusterName,
    /// By their ids.
    pub(super) nodes: BTreeMap<u64, Address>,
    /// The highest id that a node has ever had. A new machine never gets the id of a removed one.
    last_id: u32,
    /// The addresses and names of nginx.
    pub(super) proxy: Vec<Host>,
    pub(super) backup_dir: Option<BackupDir>,
    #[serde(default)]
    pub(super) lookups: Lookups,
    /// Stored plans have it. It is the default of the setting.
    #[serde(default, skip_serializing)]
    put_replaces_metadata: serde::de::IgnoredAny,
    /// The setting `backup.await_restore`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) awaits_restore: bool,
}

impl Plan {
    pub(super) fn named(name: ClusterName) -> Self {
        Self {
            name,
            nodes: BTreeMap::new(),
            last_id: 0,
            proxy: Vec::new(),
            backup_dir: None,
            lookups: Lookups::default(),
            put_replaces_metadata: serde::de::IgnoredAny,
            awaits_restore: false,
        }
    }

    pub(super) fn add(&mut self, address: Address) {
        self.last_id = self.last_id.saturating_add(1);
        self.nodes.insert(self.last_id.into(), address);
    }

    pub(super) fn remove(&mut self, id: u64) -> anyhow::Result<()> {
        let members = self.members().join(", ");
        ensure!(
            self.nodes.remove(&id).is_some(),
            "the cluster has no node {id}, only {members}"
        );
        ensure!(
            !self.nodes.is_empty(),
            "node {id} is the only node; add another one first"
        );
        Ok(())
    }

    /// The nodes in the form of the setting `members`.
    pub(super) fn members(&self) -> Vec<String> {
        let member = |(id, address)| format!("{id}@{address}");
        self.nodes.iter().map(member).collect()
    }

    pub(super) fn proxy_ips(&self) -> Vec<IpAddr> {
        self.proxy.iter().filter_map(Host::ip).collect()
    }

    pub(super) fn uses_ipv6(&self) -> bool {
        let hosts = self.nodes.values().map(|address| &address.host);
        hosts.chain(&self.proxy).any(Host::is_ipv6)
    }

    /// Refuses a cluster that could not run.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        let nodes: Vec<_> = self.nodes.values().collect();
        ensure!(
            (1..=NODES_MAX).contains(&nodes.len()),
            "a cluster has from 1 to {NODES_MAX} nodes"
        );
        let on_loopback = nodes.iter().filter(|node| node.host.is_loopback()).count();
        ensure!(
            on_loopback == 0 || on_loopback == nodes.len(),
            "other machines cannot reach a node at a loopback address"
        );
        ensure!(
            self.proxy.is_empty() || !self.proxy_ips().is_empty(),
            "--proxy also needs the IP address of nginx, by which the nodes know it, as in `--proxy registry.example,10.0.0.9`"
        );
        let proxy_ports = [PROXY_TLS_PORT, HTTP_PORT, HTTP_PORT + GRPC_PORT_OFFSET];
        for (index, node) in nodes.iter().enumerate() {
            let shared_port = |ports: [u16; 3]| ports.into_iter().find(|port| node.ports().contains(port));
            let neighbours = nodes[..index].iter().filter(|other| other.host == node.host);
            if let Some(port) = neighbours.filter_map(|other| shared_port(other.ports())).next() {
                bail!("two nodes would need the port {port} of {}", node.host);
            }
            if let Some(port) = shared_port(proxy_ports).filter(|_| self.proxy.contains(&node.host)) {
                let host = &node.host;
                bail!(
                    "nginx and a node would both need the port {port} of {host}; give the node another port, as in {host}:8858"
                );
            }
        }
        Ok(())
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let count = self.nodes.len();
        let even = format!("{count} nodes tolerate no more failures than {} nodes do", count - 1);
        let mut warnings = Vec::from_iter(count.is_multiple_of(2).then_some(even));
        let hosts = self.nodes.values().map(|node| self.lookups.resolved(&node.host));
        let names: Vec<_> = hosts.filter(is_remote_name).map(|host| host.to_string()).collect();
        if !names.is_empty() && !self.proxy.is_empty() {
            warnings.push(format!(
                "this machine finds no private address for {}, so nginx will not start while DNS is down; to avoid that, \
                 add the names to /etc/hosts on the machine of nginx",
                names.join(", ")
            ));
        }
        warnings
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct ClusterName(String);

impl Default for ClusterName {
    fn default() -> Self {
        Self("muster".to_owned())
    }
}

impl FromStr for ClusterName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // The name becomes a part of common names in certificates, which have at most 64 characters.
        if !(1..=40).contains(&text.len()) || !text.chars().all(is_plain) {
            return Err("a name has from 1 to 40 letters, digits, dots, hyphens and underscores".to_owned());
        }
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Display for ClusterName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// An absolute path on the machines of the nodes, without a slash at its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct BackupDir(String);

impl BackupDir {
    /// Whether the systemd unit lets a node write there.
    pub(super) fn is_writable_in_unit(&self) -> bool {
        is_inside(&self.0, WRITABLE_BACKUP_DIR)
    }
}

impl FromStr for BackupDir {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let path = text.trim_end_matches('/');
        let is_name = |name: &str| !matches!(name, "" | "." | "..") && name.chars().all(is_plain);
        if !path
            .strip_prefix('/')
            .is_some_and(|names| names.split('/').all(is_name))
        {
            return Err(format!(
                "give an absolute path of letters, digits, dots, hyphens and underscores, such as {WRITABLE_BACKUP_DIR}"
            ));
        }
        let overlaps = |other: &&str| is_inside(path, other) || is_inside(other, path);
        if let Some(other) = [DATA_DIR, SETTINGS_DIR].into_iter().find(overlaps) {
            return Err(format!("backups must be kept apart from {other}"));
        }
        Ok(Self(path.to_owned()))
    }
}

impl fmt::Display for BackupDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

stored_as_text!(ClusterName, BackupDir);

/// Whether a character needs no quoting in TOML, YAML, a unit or a shell.
pub(super) fn is_plain(c: char) -> bool {
    c.is_ascii_alphanumeric() || ".-_".contains(c)
}

/// Compares text, because the paths are those of other machines.
fn is_inside(path: &str, folder: &str) -> bool {
    format!("{path}/").starts_with(&format!("{folder}/"))
}
