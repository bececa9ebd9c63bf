//! The contexts and logins that the command line of a release keeps in the home folder.

use crate::api::Api;
use crate::content;
use crate::program::Program;
use anyhow::{Context, ensure};
use serde_json::Value;
use std::fs;
use std::path::Path;
use tempfile::TempDir;

/// The file, in `~/.muster` and in the folder of a release.
pub const CONTEXTS: &str = "contexts.json";
/// The file of logins, in the same two folders. Before 0.5.0, the login of a context is in [`CONTEXTS`].
pub const TOKENS: &str = "tokens";
/// What the release has printed for [`LIST`].
const LISTED: &str = "contexts.listed.json";
const LIST: &str = "context list --output json";
/// Stands for the address of the node in all files, because each node of a test has another port.
const NODE: &str = "127.0.0.9:9";
/// Stands for the home folder in all files.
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
    program.run_at_home(home.path(), &format!("login log --server {}", api.address))?;
    for line in [ADD_FAR, &add_near, "context use near", "login nacos"] {
        program.run_at_home(home.path(), line)?;
    }
    let stored = fs::read_to_string(home.path().join(".muster").join(CONTEXTS))?;
    let listed = program.run_at_home(home.path(), LIST)?;
    let tokens = fs::read_to_string(home.path().join(".muster").join(TOKENS))?;
    for (name, text) in [(CONTEXTS, stored), (LISTED, listed), (TOKENS, tokens)] {
        let text = text.replace(&home.path().display().to_string(), HOME);
        fs::write(release.join(name), text.replace(&api.address, NODE))?;
    }
    Ok(())
}

fn recorded(api: &Api, release: &Path, name: &str) -> anyhow::Result<String> {
    Ok(fs::read_to_string(release.join(name))?.replace(NODE, &api.address))
}

/// Returns a home folder with the files of a release, for the node of `api`.
fn recorded_home(api: &Api, release: &Path) -> anyhow::Result<TempDir> {
    let home = tempfile::tempdir()?;
    fs::create_dir(home.path().join(".muster"))?;
    for name in [CONTEXTS, TOKENS]
        .into_iter()
        .filter(|name| release.join(name).exists())
    {
        fs::write(home.path().join(".muster").join(name), recorded(api, release, name)?)?;
    }
    Ok(home)
}

/// Checks that `program` reads the contexts of a release, uses the current one, and loses nothing when it writes the file. The node of
/// `api` has the data of the release.
///
/// # Errors
/// Names what differs.
pub fn check(program: &Program, api: &Api, release: &Path) -> anyhow::Result<()> {
    let home = recorded_home(api, release)?;
    let run = |line| program.run_at_home(home.path(), line);

    run("context use far")?;
    run("context use near")?;
    let expected: Value = serde_json::from_str(&recorded(api, release, LISTED)?)?;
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

/// Checks that `program` finds both logins in the [`TOKENS`] of a release: that of the context, and that for commands without one.
///
/// # Errors
/// Names the command that runs as another user.
pub async fn check_logins(program: &Program, api: &Api, release: &Path) -> anyhow::Result<()> {
    let home = recorded_home(api, release)?;
    // The recorded logins expire, so each line gets a new token and an end in the year 2100.
    let mut renewed = Vec::new();
    for line in recorded(api, release, TOKENS)?.lines() {
        let mut login = api.clone();
        login
            .log_in(if line.contains(" near ") { "nacos" } else { "log" })
            .await?;
        let mut words: Vec<_> = line.split(' ').collect();
        words.pop();
        words.push(login.token.as_deref().context("no token")?);
        if line.starts_with('@') {
            words[1] = "4102444800000";
        }
        renewed.push(words.join(" "));
    }
    fs::write(home.path().join(".muster").join(TOKENS), renewed.join("\n"))?;

    let in_context = program.run_at_home(home.path(), "whoami")?;
    ensure!(in_context.contains("user:nacos"), "in the context: {in_context}");
    program.run_at_home(home.path(), "context use --none")?;
    let without = program.run_at_home(home.path(), &format!("whoami --server {}", api.address))?;
    ensure!(without.contains("user:log"), "without a context: {without}");
    Ok(())
}
