//! What programs and scripts can depend on, as a list that can be compared between versions.

mod answers;
mod commands;
mod metrics;
mod requests;
pub mod statuses;

pub use answers::of_node;
pub use commands::of_program;

use crate::program::Program;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

const FILE: &str = "interfaces.json";
/// The settings of a release with their default values, as a file that the next release must accept.
pub const SETTINGS: &str = "muster.toml";

/// The parts of each interface. The first word of a key is its kind: `command instance list` has the part `--healthy-only`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Interfaces(BTreeMap<String, BTreeSet<String>>);

impl Interfaces {
    /// Reads those that are recorded in a folder.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn read(release: &Path) -> anyhow::Result<Self> {
        Ok(Self(serde_json::from_slice(&fs::read(release.join(FILE))?)?))
    }

    fn add(&mut self, key: String, parts: impl IntoIterator<Item = String>) {
        self.0.entry(key).or_default().extend(parts);
    }

    /// Returns the keys of one kind, without the kind.
    pub fn names<'i>(&'i self, kind: &'i str) -> impl Iterator<Item = &'i str> {
        self.0
            .keys()
            .filter_map(move |key| key.strip_prefix(kind)?.strip_prefix(' '))
    }

    /// Returns the interfaces of these kinds and their parts that `later` does not have.
    pub fn gone(&self, kinds: &[&str], later: &Self) -> Vec<String> {
        let mut gone = Vec::new();
        let is_wanted = |key: &str| key.split(' ').next().is_some_and(|kind| kinds.contains(&kind));
        for (key, parts) in self.0.iter().filter(|(key, _)| is_wanted(key)) {
            match later.0.get(key) {
                None => gone.push(key.clone()),
                Some(kept) => {
                    let missing = parts.iter().filter(|part| !is_kept(part, kept));
                    gone.extend(missing.map(|part| format!("{key}: {part}")));
                }
            }
        }
        gone
    }

    /// Writes one interface in each line.
    fn write(&self, release: &Path) -> anyhow::Result<()> {
        let line = |(key, parts)| format!("{}: {}", serde_json::json!(key), serde_json::json!(parts));
        let lines: Vec<String> = self.0.iter().map(line).collect();
        Ok(fs::write(
            release.join(FILE),
            format!("{{\n{}\n}}\n", lines.join(",\n")),
        )?)
    }
}

/// A field of an answer is `path is type`. The value `null` fits every type.
fn is_kept(part: &str, kept: &BTreeSet<String>) -> bool {
    if kept.contains(part) {
        return true;
    }
    let Some((path, kind)) = part.rsplit_once(" is ") else {
        return false;
    };
    let mut kinds = kept
        .iter()
        .filter_map(|other| other.strip_prefix(path)?.strip_prefix(" is "));
    kinds.any(|other| other == kind || other == "null" || kind == "null")
}

/// Writes the interfaces of a release into `folder`.
pub(crate) async fn record(program: &Program, source: &Path, folder: &Path) -> anyhow::Result<()> {
    // What differs between two nodes is not an interface: a port as the name of a field, for example.
    let mut all = of_node(program, source, None).await?;
    let again = of_node(program, source, None).await?;
    all.0.retain(|key, parts| {
        parts.retain(|part| again.0.get(key).is_some_and(|others| others.contains(part)));
        again.0.contains_key(key)
    });
    all.0.extend(of_program(program)?.0);
    all.write(folder)?;
    Ok(fs::write(
        folder.join(SETTINGS),
        program.run(&["server", "--print-config"])?,
    )?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn interfaces(json: Value) -> Interfaces {
        Interfaces(serde_json::from_value(json).unwrap())
    }

    #[test]
    fn what_is_gone_or_has_another_type_is_named_and_what_is_new_is_not() {
        let released = interfaces(json!({
            "command a": ["--x", "--y"], "command b": [], "answer c": [".p is null", ".q is number"], "metric m": [],
        }));
        let later = interfaces(json!({
            "command a": ["--x", "--z"], "command d": [], "answer c": [".p is string", ".q is string"],
        }));
        assert_eq!(
            released.gone(&["command", "answer"], &later),
            ["answer c: .q is number", "command a: --y", "command b"]
        );
    }
}
