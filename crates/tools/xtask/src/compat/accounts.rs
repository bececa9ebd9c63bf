//! Accounts for a run with access control: an administrator for this command, and a user for the client programs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use super::nodes::Nodes;
use anyhow::{Context, Result, ensure};
use serde_json::Value;

/// The password of the administrator.
const TOP: &str = "top";
const USER: &str = "compat";
const PASSWORD: &str = "p w+1&%";
const OFFERED_WITHIN: Duration = Duration::from_secs(10);
/// What the user has a permission for.
const ALL: &str = "*:*:*";

/// Returns the settings of nodes that enforce access control.
pub(super) fn settings(bin: &Path, cache: &Path) -> Result<[String; 2]> {
    let key = cluster_key(bin, cache)?;
    Ok([
        "access.mode=enforced".to_owned(),
        format!("peer.cluster_key={}", key.display()),
    ])
}

/// Creates the key that members with access control need, and returns its file.
fn cluster_key(bin: &Path, cache: &Path) -> Result<PathBuf> {
    let output = Command::new(bin).args(["key", "new"]).output();
    let output = output.with_context(|| format!("cannot start {}", bin.display()))?;
    ensure!(output.status.success(), "muster key new: {}", output.status);
    let path = cache.join("cluster.key");
    fs::write(&path, output.stdout).context("cannot write the cluster's key")?;
    Ok(path)
}

/// Creates the accounts. Returns the environment that lets the programs log in.
pub(super) fn create(nodes: &Nodes) -> Result<Vec<(String, String)>> {
    let token = nodes.data_file("bootstrap-token");
    // A node writes it a moment after it is ready.
    let begun = Instant::now();
    while fs::read_to_string(&token).unwrap_or_default().is_empty() && begun.elapsed() < OFFERED_WITHIN {
        thread::sleep(Duration::from_millis(50));
    }
    let token = token.to_str().context("the path of the nodes is text")?;
    nodes.operate(&["user", "first-admin", "--bootstrap-token", token], TOP)?;
    nodes.operate(&["login", "nacos"], TOP)?;
    nodes.operate(&["user", "create", USER], PASSWORD)?;
    nodes.operate(&["role", "add", "services", USER], "")?;
    nodes.operate(&["permission", "add", "services", ALL, "rw"], "")?;
    // For the maintainer client of Java, which also lists members and changes namespaces.
    nodes.operate(&["permission", "add", "services", "cluster", "rw"], "")?;
    let created = nodes.operate(
        &["client", "create", USER, "--role", "services", "--output", "json"],
        "",
    )?;
    let created: Value = serde_json::from_str(&created).context("the command prints JSON")?;
    let secret = created["client_secret"].as_str().context("the client has a secret")?;
    let variables = [
        ("COMPAT_USER", USER),
        ("COMPAT_PASSWORD", PASSWORD),
        ("COMPAT_CLIENT_SECRET", secret),
        ("SPRING_CLOUD_NACOS_USERNAME", USER),
        ("SPRING_CLOUD_NACOS_PASSWORD", PASSWORD),
    ];
    Ok(variables
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .to_vec())
}

/// Gives the user of the programs another permission for all services.
pub(super) fn replace_permission(nodes: &Nodes, old: &str, new: &str) -> Result<()> {
    nodes.operate(&["login", "nacos"], TOP)?;
    nodes.operate(&["permission", "add", "services", ALL, new], "")?;
    nodes.operate(&["permission", "remove", "services", ALL, old], "")?;
    Ok(())
}

/// Lets new keys sign all logins from 10 s later.
pub(super) fn rotate_key(nodes: &Nodes) -> Result<()> {
    nodes.operate(&["login", "nacos"], TOP)?;
    nodes.operate(&["access", "rotate-key"], "")?;
    Ok(())
}
