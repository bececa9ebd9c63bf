//! The public items of `muster-sdk`, from its source code.
//!
//! A test that only compiles would not do: in a workspace, each crate gets the features that any other crate asks for.
//! `cargo-semver-checks` does not follow the items that the SDK exports from other crates.

mod exhaustive;
mod mentions;
mod modules;
mod parts;
#[cfg(test)]
mod tests;

use super::Interfaces;
use anyhow::ensure;
use modules::{ItemPath, Modules, segments};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use syn::ItemImpl;

/// The folders of the SDK and of the crates whose items it exports or uses in signatures.
const CRATES: [&str; 5] = ["sdk", "admin-model", "calls", "model", "outbound"];
const SDK: &str = "muster_sdk";
/// It exports only macros.
const MACROS: &str = "muster_sdk_macros";

/// Returns the folder of a crate. Releases before 0.3.0 have no groups.
fn crate_folder(source: &Path, name: &str) -> PathBuf {
    let crates = source.join("crates");
    let in_groups = ["base", "formats", "client"].map(|group| crates.join(group).join(name));
    let found = in_groups.into_iter().find(|folder| folder.exists());
    found.unwrap_or_else(|| crates.join(name))
}

/// Returns the interfaces of the workspace in `source` that have these kinds:
///
/// - `sdk`: each item that programs can reach, with the parts that it must keep.
/// - `exhaustive`: each struct, enum, variant and trait that must gain no member, with its members.
///
/// # Errors
/// Fails if the source code cannot be read, or if an item would go unchecked.
pub fn of_sdk(source: &Path) -> anyhow::Result<Interfaces> {
    let (mut modules, mut roots) = (Modules::default(), Vec::new());
    for name in CRATES {
        let folder = crate_folder(source, name).join("src");
        if folder.exists() {
            let root = vec![format!("muster_{}", name.replace('-', "_"))];
            modules.load(root.clone(), &folder.join("lib.rs"), &folder)?;
            roots.push(root);
        }
    }
    let mut recorder = Recorder {
        modules: &modules,
        implementations: modules.implementations(),
        nameable: nameable(&modules, roots)?,
        recorded: BTreeSet::new(),
        mentioned: Vec::new(),
        all: Interfaces::default(),
    };
    recorder.add_exports(SDK, &[SDK.to_owned()], true)?;
    recorder.add_mentioned()?;
    let mut all = recorder.all;
    let manifest = fs::read_to_string(crate_folder(source, "sdk").join("Cargo.toml"))?;
    let features = manifest.lines().skip_while(|line| *line != "[features]").skip(1);
    let features = features
        .take_while(|line| !line.starts_with('['))
        .filter(|line| !line.starts_with('#'));
    all.add(
        "sdk features".to_owned(),
        features.filter_map(|line| Some(line.split_once(" = ")?.0.to_owned())),
    );
    Ok(all)
}

/// Returns the definitions that have a public path from the root of a crate.
fn nameable(modules: &Modules, mut open: Vec<ItemPath>) -> anyhow::Result<BTreeSet<ItemPath>> {
    let mut found = BTreeSet::new();
    while let Some(definition) = open.pop() {
        if found.insert(definition.clone()) {
            open.extend(
                modules
                    .exports(&definition)?
                    .into_iter()
                    .map(|export| export.definition),
            );
        }
    }
    Ok(found)
}

struct Recorder<'m> {
    modules: &'m Modules,
    implementations: BTreeMap<ItemPath, Vec<(&'m ItemPath, &'m ItemImpl)>>,
    nameable: BTreeSet<ItemPath>,
    recorded: BTreeSet<ItemPath>,
    /// The definitions that recorded items have in their fields and signatures.
    mentioned: Vec<ItemPath>,
    all: Interfaces,
}

impl Recorder<'_> {
    fn add_exports(&mut self, prefix: &str, module: &[String], is_default: bool) -> anyhow::Result<()> {
        for export in self.modules.exports(module)? {
            let (name, is_default) = (
                format!("{prefix}::{}", export.name),
                is_default && export.needs_no_feature,
            );
            self.check_crate(&export.definition)?;
            self.add_item(&name, &export.definition);
            self.all
                .add(format!("sdk {name}"), is_default.then(|| "needs no feature".to_owned()));
            self.add_exports(&name, &export.definition, is_default)?;
        }
        Ok(())
    }

    /// Adds the types in the interface of the SDK that only other crates export, each as `CRATE::NAME`.
    fn add_mentioned(&mut self) -> anyhow::Result<()> {
        while let Some(definition) = self.mentioned.pop() {
            self.check_crate(&definition)?;
            if let [root, .., name] = definition.as_slice()
                && !self.recorded.contains(&definition)
                && self.nameable.contains(&definition)
                && !self.modules.declarations(&definition).is_empty()
            {
                self.add_item(&format!("{root}::{name}"), &definition);
            }
        }
        Ok(())
    }

    fn check_crate(&self, definition: &[String]) -> anyhow::Result<()> {
        ensure!(
            self.modules.contains(&definition[..1]) || definition[0] == MACROS,
            "programs can reach {}: add its crate to CRATES",
            definition.join("::")
        );
        Ok(())
    }

    fn add_item(&mut self, name: &str, definition: &[String]) {
        let (modules, module) = (self.modules, &definition[..definition.len() - 1]);
        // A trait of another library has no declaration here.
        let is_nameable = |path: &syn::Path| {
            let supertrait = modules.resolve(module, &segments(path));
            self.nameable.contains(&supertrait) || modules.declarations(&supertrait).is_empty()
        };
        let mut all_parts = Vec::new();
        for item in modules.declarations(definition) {
            all_parts.extend(parts::declared(item));
            for (owner, members) in exhaustive::lists(name, item, is_nameable) {
                self.all.add(format!("exhaustive {owner}"), members);
            }
            let paths = mentions::in_declaration(item);
            self.mentioned
                .extend(paths.iter().map(|path| modules.resolve(module, path)));
        }
        for (module, block) in self.implementations.get(definition).into_iter().flatten() {
            all_parts.extend(parts::implemented(block));
            let paths = mentions::in_implementation(block);
            self.mentioned
                .extend(paths.iter().map(|path| modules.resolve(module, path)));
        }
        self.all.add(format!("sdk {name}"), all_parts);
        self.recorded.insert(definition.to_vec());
    }
}
