//! The user and the OAuth2 client of the programs in a run with access control.

use crate::nodes::Nodes;
use anyhow::{Context, Result};
use muster_testkit::login;
use serde_json::Value;

const USER: &str = "compat";
const PASSWORD: &str = "p w+1&%";
/// What the user has a permission for.
const ALL: &str = "*:*:*";

/// The setting of nodes that enforce access control.
pub(crate) const ENFORCED: &str = "access.mode=enforced";

/// Creates the accounts. Returns the environment that lets the programs log in.
pub(crate) fn create(nodes: &Nodes) -> Result<Vec<(String, String)>> {
    nodes.operate(&["login", login::ADMIN], login::PASSWORD)?;
    create_by(|arguments, input| nodes.operate(arguments, input))
}

/// Does what [`create`] does, with a function that runs a command as the administrator.
pub(crate) fn create_by(operate: impl Fn(&[&str], &str) -> Result<String>) -> Result<Vec<(String, String)>> {
    operate(&["user", "create", USER], PASSWORD)?;
    operate(&["role", "add", "services", USER], "")?;
    operate(&["permission", "add", "services", ALL, "rw"], "")?;
    // For the maintainer client of Java, which also lists members and changes namespaces.
    operate(&["permission", "add", "services", "cluster", "rw"], "")?;
    let created = operate(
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
pub(crate) fn replace_permission(nodes: &Nodes, old: &str, new: &str) -> Result<()> {
    nodes.operate(&["login", login::ADMIN], login::PASSWORD)?;
    nodes.operate(&["permission", "add", "services", ALL, new], "")?;
    nodes.operate(&["permission", "remove", "services", ALL, old], "")?;
    Ok(())
}

/// Lets new keys sign all logins from 10 s later.
pub(crate) fn rotate_key(nodes: &Nodes) -> Result<()> {
    nodes.operate(&["login", login::ADMIN], login::PASSWORD)?;
    nodes.operate(&["access", "rotate-key"], "")?;
    Ok(())
}
