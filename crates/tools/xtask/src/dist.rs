//! `cargo xtask dist`: builds the packages of a release.

use crate::cargo::{command, metadata};
use crate::root;
use anyhow::{Context, ensure};
use clap::Parser;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Builds the program for production, and packs it in target/dist-packages
#[derive(Parser)]
#[command(name = "cargo xtask dist", no_binary_name = true)]
struct Options {
    /// Link with musl, so that the program runs on every Linux. This needs musl-gcc, and the musl target of rustup
    #[arg(long = "static")]
    is_static: bool,
    /// Add link-time and profile-guided optimisation. This takes several times as long, and needs `rustup component add llvm-tools`
    #[arg(long)]
    profile_guided: bool,
    /// Leave out the image and the archives for Windows and ARM. Each needs another build, and is made if its tools are installed
    #[arg(long)]
    one_build: bool,
}

impl Options {
    fn profile(&self) -> &'static str {
        if self.profile_guided { "dist" } else { "release" }
    }

    /// Returns the scripts with their arguments. The last one writes the checksums.
    fn scripts(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        let build = ("deploy/build.sh", vec![]);
        if self.one_build {
            return vec![build, ("deploy/package.sh", vec!["target/muster/muster"])];
        }
        let cross = ("deploy/cross.sh", vec![self.profile(), "target/dist-packages"]);
        vec![build, cross, ("deploy/package.sh", vec![])]
    }
}

/// Writes the packages, the list of the crates in the program, and the checksums to `target/dist-packages`.
///
/// # Errors
/// Fails if the program cannot be built or packed.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let options = Options::parse_from(arguments);
    let musl = format!("{}-unknown-linux-musl", std::env::consts::ARCH);
    let folder = root().join("target/dist-packages");
    // The checksums would contain the packages of an earlier version.
    if folder.exists() {
        std::fs::remove_dir_all(&folder).context("target/dist-packages")?;
    }
    std::fs::create_dir_all(&folder).context("target/dist-packages")?;
    let bill = bill_of_materials(&metadata_of_program()?)?;
    std::fs::write(folder.join("muster.cdx.json"), format!("{bill:#}\n")).context("muster.cdx.json")?;
    for (script, arguments) in options.scripts() {
        let mut running = command(root().join(script));
        running.args(arguments).env("BUILD_PROFILE", options.profile());
        running.envs(options.is_static.then_some(("TARGET", &musl)));
        let status = running.status().context(script)?;
        ensure!(status.success(), "{script}: {status}");
    }
    Ok(())
}

/// The dependencies of the build for Linux.
fn metadata_of_program() -> anyhow::Result<Value> {
    let target = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    metadata(&["--filter-platform", &target])
}

/// Lists the crates that the program is built from, in the format of CycloneDX. The crates of this workspace are the program.
fn bill_of_materials(metadata: &Value) -> anyhow::Result<Value> {
    let packages = by_id(&metadata["packages"]);
    let nodes = by_id(&metadata["resolve"]["nodes"]);
    let (server, program) = packages
        .iter()
        .find(|(_, package)| package["name"] == "muster-server")
        .context("cargo metadata lists muster-server")?;
    let mut left = vec![*server];
    let mut used = BTreeSet::new();
    while let Some(id) = left.pop() {
        if !used.insert(id) {
            continue;
        }
        let dependencies = items(&nodes[id]["deps"]);
        let built = dependencies.filter(|dependency| items(&dependency["dep_kinds"]).any(|kind| kind["kind"] != "dev"));
        left.extend(built.filter_map(|dependency| dependency["pkg"].as_str()));
    }
    let others = used.into_iter().map(|id| packages[id]);
    let components: Vec<Value> = others
        .filter(|package| package["source"].is_string())
        .map(component)
        .collect();
    Ok(json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": { "component": { "type": "application", "name": "muster", "version": program["version"] } },
        "components": components,
    }))
}

fn component(package: &Value) -> Value {
    let text = |key: &str| package[key].as_str().unwrap_or_default();
    let (name, version) = (text("name"), text("version"));
    // Older crates separate licences by a slash, which is no valid expression.
    let license = text("license").replace(" / ", "/").replace('/', " OR ");
    json!({
        "type": "library",
        "name": name,
        "version": version,
        "purl": format!("pkg:cargo/{name}@{version}"),
        "licenses": [{ "expression": license }],
    })
}

fn by_id(list: &Value) -> BTreeMap<&str, &Value> {
    items(list)
        .filter_map(|item| Some((item["id"].as_str()?, item)))
        .collect()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "tools: needs the optional crates, which `cargo fetch` downloads"]
    fn the_bill_of_materials_has_the_crates_of_the_program_and_not_those_of_its_tests() {
        let bill = bill_of_materials(&metadata_of_program().unwrap()).unwrap();
        let has = |name: &str| items(&bill["components"]).any(|component| component["name"] == name);
        assert!(has("tokio") && has("mimalloc"), "{bill:#}");
        assert!(!has("divan") && !has("muster-http"), "{bill:#}");
    }
}
