//! The contexts that the command line of a release keeps in the home folder.

use crate::api::Api;
use crate::content;
use crate::program::Program;
use anyhow::ensure;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// The file, in `~/.muster` and in the folder of a release.
pub const CONTEXTS: &str = "contexts.json";
/// What the release has printed for [`LIST`].
const LISTED: &str = "contexts.listed.json";
const LIST: &str = "context list --output json";
/// Stands for the address of the node in both files, because each node of a test has another port.
const NODE: &str = "127.0.0.9:9";
/// Stands for the home folder in both files.
const HOME: &str = "/home/ann";
/// A context with all settings. No command uses it.
const ADD_FAR: &str = "context add far --server https://127.0.0.9:7,https://127.0.0.9:8 --server-prefix /registry/nacos \
    --ca ca.crt --client-certificate ann.crt --client-key ann.key --namespace far";

/// Lets a release store two contexts. The current one has a login at the node of `api`.
pub(crate) fn record(program: &Program, api: &Api, release: &Path) -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    for name in ["ca.crt", "ann.crt", "ann.key"] {
        fs::write(home.path().join(name), "")?;
    }
    let add_near = format!("context add near --server {} --namespace log", api.address);
    for line in [ADD_FAR, &add_near, "context use near", "login nacos"] {
        program.run_at_home(home.path(), line)?;
    }
    let stored = fs::read_to_string(home.path().join(".muster").join(CONTEXTS))?;
    let listed = program.run_at_home(home.path(), LIST)?;
    for (name, text) in [(CONTEXTS, stored), (LISTED, listed)] {
        let text = text.replace(&home.path().display().to_string(), HOME);
        fs::write(release.join(name), text.replace(&api.address, NODE))?;
    }
    Ok(())
}

/// Checks that `program` reads the contexts of a release, uses the current one, and loses nothing when it writes the file. The node of
/// `api` has the data of the release.
///
/// # Errors
/// Names what differs.
pub fn check(program: &Program, api: &Api, release: &Path) -> anyhow::Result<()> {
    let recorded = |name| fs::read_to_string(release.join(name)).map(|text| text.replace(NODE, &api.address));
    let home = tempfile::tempdir()?;
    fs::create_dir(home.path().join(".muster"))?;
    fs::write(home.path().join(".muster").join(CONTEXTS), recorded(CONTEXTS)?)?;
    let run = |line| program.run_at_home(home.path(), line);

    run("context use far")?;
    run("context use near")?;
    let expected: Value = serde_json::from_str(&recorded(LISTED)?)?;
    let mut differences = Vec::new();
    content::compare(LIST, &expected, &serde_json::from_str(&run(LIST)?)?, &mut differences);
    ensure!(differences.is_empty(), "{}", differences.join("\n"));

    // The recorded login expires.
    run("login nacos")?;
    // Only the namespaces of the parts have this configuration.
    let read = run("config get app.yaml --group SHOP")?;
    ensure!(read.contains("東京"), "the current context reads {read:?}");
    Ok(())
}
