//! `cargo xtask layers`: checks that each crate uses only crates of lower layers.

use crate::cargo::metadata;
use crate::root;
use anyhow::{Context, ensure};
use serde_json::Value;
use std::collections::BTreeMap;

const PACKAGE_PREFIX: &str = "muster-";

const LAYERS: &[(&str, u8)] = &[
    ("server", 12),
    ("console", 11),
    ("nacos-http", 10),
    ("admin", 10),
    ("oauth", 10),
    ("eureka", 10),
    ("collector", 10),
    ("http", 9),
    ("dns", 9),
    ("link", 8),
    ("operations", 8),
    ("grpc", 8),
    ("udp", 8),
    ("net", 7),
    ("config", 7),
    ("naming", 6),
    ("auth", 6),
    ("ephemeral", 5),
    ("persistent", 5),
    ("cli", 5),
    ("consensus", 4),
    ("membership", 4),
    ("sdk", 4),
    ("calls", 3),
    ("sdk-macros", 3),
    ("config-files", 3),
    ("push", 3),
    ("transport", 3),
    ("wire", 3),
    ("storage", 3),
    ("outbound", 3),
    ("admin-model", 2),
    ("certificates", 2),
    ("runtime", 2),
    ("telemetry", 2),
    ("model", 1),
    ("text", 1),
];

/// Each crate with the crates that it uses, without the prefix of the package names.
type Dependencies = BTreeMap<String, Vec<String>>;

/// Prints the crates of each layer, the top one first.
///
/// # Errors
/// Names the dependencies that do not point to a lower layer.
pub(crate) fn run() -> anyhow::Result<()> {
    let dependencies = dependencies(&metadata(&["--no-deps"])?)?;
    for layer in (1..=12).rev() {
        let on_it = dependencies.keys().filter(|name| layer_of(name) == Some(layer));
        println!("{layer}  {}", on_it.cloned().collect::<Vec<_>>().join("  "));
    }
    let wrong = violations(&dependencies);
    ensure!(wrong.is_empty(), "{}", wrong.join("; "));
    Ok(())
}

fn layer_of(name: &str) -> Option<u8> {
    LAYERS.iter().find(|(known, _)| *known == name).map(|(_, layer)| *layer)
}

fn violations(dependencies: &Dependencies) -> Vec<String> {
    let mut wrong = Vec::new();
    for (user, used) in dependencies {
        let Some(from) = layer_of(user) else {
            wrong.push(format!(
                "{user} has no layer; add it to crates/tools/xtask/src/layers.rs"
            ));
            continue;
        };
        for name in used {
            match layer_of(name) {
                Some(to) if to < from => {}
                Some(to) => wrong.push(format!("{user} (layer {from}) uses {name} (layer {to})")),
                None => wrong.push(format!("{user} uses {name}, which has no layer")),
            }
        }
    }
    wrong
}

/// Returns the dependencies between the crates in `crates/`, without those of tests.
fn dependencies(metadata: &Value) -> anyhow::Result<Dependencies> {
    let crates = root().join("crates");
    let packages = metadata["packages"]
        .as_array()
        .context("cargo metadata lists packages")?;
    let mut dependencies = Dependencies::new();
    for package in packages {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        if !std::path::Path::new(&text(&package["manifest_path"])).starts_with(&crates)
            || text(&package["manifest_path"]).contains("crates/tools/")
        {
            continue;
        }
        let short = |name: String| name.strip_prefix(PACKAGE_PREFIX).map(str::to_owned);
        let name = text(&package["name"]);
        let name = short(name.clone()).with_context(|| format!("package {name} is not called {PACKAGE_PREFIX}..."))?;
        let used = package["dependencies"].as_array().map_or(&[][..], Vec::as_slice);
        let used = used
            .iter()
            .filter(|dependency| dependency["kind"].as_str() != Some("dev"))
            .filter_map(|dependency| short(text(&dependency["name"])));
        dependencies.insert(name, used.collect());
    }
    Ok(dependencies)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dependencies_of(of: &[(&str, &[&str])]) -> Dependencies {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        of.iter()
            .map(|(user, used)| ((*user).to_owned(), owned(used)))
            .collect()
    }

    #[test]
    fn crates_of_this_workspace_use_lower_layers_only() {
        let dependencies = dependencies(&metadata(&["--no-deps"]).unwrap()).unwrap();
        assert!(dependencies.len() >= 15, "{dependencies:?}");
        assert_eq!(violations(&dependencies), [""; 0]);
    }

    /// CI builds only for Linux.
    #[test]
    fn only_the_module_system_uses_calls_of_one_operating_system() {
        let (mut left, mut users) = (vec![root().join("crates")], Vec::new());
        while let Some(path) = left.pop() {
            if path.file_stem().is_some_and(|name| name == "tests" || name == "tools") {
                continue;
            }
            if path.is_dir() {
                left.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = std::fs::read_to_string(&path).unwrap();
                let code = text.split("#[cfg(test)]\nmod tests").next().unwrap();
                let calls = ["std::os::", "rustix", "libc::", "signal::unix", "\"/dev/"];
                if calls.iter().any(|call| code.contains(call)) {
                    users.push(path.strip_prefix(root()).unwrap().display().to_string());
                }
            }
        }
        users.sort();
        let system = ["unix", "windows"].map(|name| format!("crates/base/runtime/src/system/{name}.rs"));
        assert_eq!(users, system);
    }

    #[test]
    fn a_dependency_on_the_same_or_a_higher_layer_is_named() {
        let found = violations(&dependencies_of(&[
            ("server", &["http", "model"]),
            ("push", &["naming"]),
            ("ephemeral", &["persistent"]),
        ]));
        assert_eq!(
            found,
            [
                "ephemeral (layer 5) uses persistent (layer 5)",
                "push (layer 3) uses naming (layer 6)"
            ]
        );
    }

    #[test]
    fn a_crate_without_a_layer_is_named() {
        let found = violations(&dependencies_of(&[("http", &["util"]), ("util", &[])]));
        assert_eq!(
            found,
            [
                "http uses util, which has no layer",
                "util has no layer; add it to crates/tools/xtask/src/layers.rs"
            ]
        );
    }
}
