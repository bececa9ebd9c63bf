//! Runs the clients on the reference deployment of `tests/testkit/reference.py`, through its nginx.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::accounts;
use crate::folders::folder;
use crate::nodes::operate;
use crate::scene::Scene;

/// The scenarios that neither stop nor configure a node.
pub(crate) const SCENARIOS: [&str; 3] = ["steps", "config", "mixed"];

/// The nodes' own addresses, for steps that need a particular node.
const MEMBERS: &str = "node-1.muster.test:8848,node-2.muster.test:8848,node-3.muster.test:8848";

/// Starts the deployment, and runs this command again on its machine for clients. Returns only if that is impossible.
pub(crate) fn enter(args: &[String], bin: &Path) -> Result<()> {
    let own = std::env::current_exe().context("cannot find this program")?;
    let mut deployment = Command::new("python3");
    deployment.arg("-B").arg(folder().join("../testkit/reference.py"));
    deployment.arg(bin).arg(own).args(args).arg("--inside").arg(bin);
    Err(deployment.exec()).context("cannot run python3")
}

/// Creates the accounts as the administrator, who is logged in. Where a program expects three nodes, it gets nginx three times.
pub(crate) fn scene(bin: &Path) -> Result<Scene> {
    let nginx = std::env::var("MUSTER_SERVER").context("the reference deployment names nginx in MUSTER_SERVER")?;
    let mut variables = accounts::create_by(|arguments, input| operate(Command::new(bin), arguments, input))?;
    variables.push(("COMPAT_MEMBERS".to_owned(), MEMBERS.to_owned()));
    Scene::new(vec![nginx.replace("http://", ""); 3], variables)
}
