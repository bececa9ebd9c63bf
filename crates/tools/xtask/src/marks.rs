//! `cargo xtask marked PART`: runs the Rust tests that have the mark of a part of CI.
//!
//! tests/README.md describes the marks.

use crate::cargo::{cargo, cluster_tests, output};
use crate::manual::{files, has_extension};
use crate::root;
use crate::steps::{Step, run_all};
use anyhow::{Context, bail, ensure};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

const GATE: &str = "gate";
const GATE_MARK: &str = "// In the gate.";
const CLUSTER_TESTS: &str = "tests/guarantees/cluster/tests";

/// The test executables that one call of cargo runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Targets {
    /// Those of `cargo test --workspace`.
    Default,
    Cluster,
}

impl Targets {
    fn test_command(self, is_release: bool) -> String {
        let selection = match self {
            Self::Default if is_release => "--release --workspace --tests",
            Self::Default => "--workspace --tests",
            Self::Cluster => cluster_tests(is_release),
        };
        format!("test --locked --no-fail-fast {selection} --")
    }
}

/// # Errors
/// Fails if no test has the mark, or if a test fails.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let (part, is_release) = match arguments {
        [part] => (part, false),
        [part, option] if option == "--release" => (part, true),
        _ => bail!("marked takes the name of a part, and optionally --release"),
    };
    if part == GATE {
        let command = format!("{} --exact --test-threads=2", Targets::Cluster.test_command(is_release));
        let tests = gate_tests()?;
        // The harness succeeds if a name selects nothing.
        let selected = |option| {
            harness(
                &command,
                ["--list", option].into_iter().chain(tests.iter().map(String::as_str)),
            )
        };
        let [all, ignored] = [selected("--include-ignored")?, selected("--ignored")?].map(|list| names(&list).count());
        ensure!(
            (all, ignored) == (tests.len(), 0),
            "one of these tests is ignored or has another name: {tests:?}"
        );
        return run_all(vec![Step::cargo("cluster", &command).with(&tests)], false);
    }
    let mut steps = Vec::new();
    for (_, targets) in marks()?.into_iter().filter(|(name, _)| name == part) {
        let command = targets.test_command(is_release);
        // Many of the cluster tests with a mark need the whole machine.
        let threads = if targets == Targets::Cluster {
            "--test-threads=1"
        } else {
            ""
        };
        let step = Step::cargo("tests", &format!("{command} --ignored --exact {threads}"));
        steps.push(step.with(&marked_tests(&command, part)?));
    }
    ensure!(!steps.is_empty(), "no test has the mark {part:?}");
    run_all(steps, false)
}

/// Returns the Rust files of the workspace with their content, except those of xtask, which quote marks.
fn sources() -> anyhow::Result<Vec<(PathBuf, String)>> {
    let is_wanted = |file: &PathBuf| has_extension(file, &["rs"]) && !file.starts_with(env!("CARGO_MANIFEST_DIR"));
    let read = |file: PathBuf| fs::read_to_string(&file).map(|text| (file, text));
    Ok(files(&root())?
        .into_iter()
        .filter(is_wanted)
        .map(read)
        .collect::<Result<_, _>>()?)
}

/// Returns the parts that `#[ignore]` attributes name, with the executables that contain these tests.
fn marks() -> anyhow::Result<BTreeSet<(String, Targets)>> {
    let mut marks = BTreeSet::new();
    for (file, text) in sources()? {
        let is_cluster = file.starts_with(root().join(CLUSTER_TESTS));
        let targets = if is_cluster { Targets::Cluster } else { Targets::Default };
        for attribute in text.split("#[ignore").skip(1) {
            let part = attribute.strip_prefix(" = \"").and_then(part_of);
            let wrong = || format!("{}: write #[ignore = \"PART: reason\"]", file.display());
            marks.insert((part.with_context(wrong)?.to_owned(), targets));
        }
    }
    Ok(marks)
}

/// Returns `PART` of `PART: reason`.
fn part_of(reason: &str) -> Option<&str> {
    let (part, _) = reason.split_once(": ")?;
    let is_name = part.chars().all(|letter| letter.is_ascii_lowercase() || letter == '-');
    is_name.then_some(part)
}

/// Asks the executables for the tests of a part, because macros write some of the tests.
fn marked_tests(test_command: &str, part: &str) -> anyhow::Result<Vec<String>> {
    let list = harness(test_command, ["--list", "--ignored"])?;
    // Without `--ignored`, the harness runs none of these tests and prints their reasons.
    let tests = tests_of(
        part,
        &harness(test_command, ["--exact"].into_iter().chain(names(&list)))?,
    );
    ensure!(!tests.is_empty(), "no executable has a test with the mark {part:?}");
    Ok(tests)
}

/// Returns what the test executables print for these arguments.
fn harness<'a>(test_command: &str, arguments: impl IntoIterator<Item = &'a str>) -> anyhow::Result<String> {
    output(cargo().args(test_command.split_whitespace()).args(arguments))
}

/// Returns the names in the output of `--list`.
fn names(list: &str) -> impl Iterator<Item = &str> {
    list.lines().filter_map(|line| line.strip_suffix(": test"))
}

fn tests_of(part: &str, report: &str) -> Vec<String> {
    let ignored = report
        .lines()
        .filter_map(|line| line.strip_prefix("test ")?.split_once(" ... ignored, "));
    let marked = ignored.filter(|(_, reason)| part_of(reason) == Some(part));
    marked.map(|(name, _)| name.to_owned()).collect()
}

/// Returns the names of the cluster tests that the gate runs.
fn gate_tests() -> anyhow::Result<Vec<String>> {
    let mut names = Vec::new();
    for (file, text) in sources()? {
        for marked in text.split(&format!("\n{GATE_MARK}\n")).skip(1) {
            let suite = file.strip_prefix(root().join(CLUSTER_TESTS))?.with_extension("");
            let name = marked.split_once("fn ").and_then(|(_, rest)| rest.split_once('('));
            let (name, _) = name.with_context(|| format!("{}: no test follows {GATE_MARK}", file.display()))?;
            names.push(format!("{}::{name}", suite.display()));
        }
    }
    ensure!(!names.is_empty(), "no cluster test has the mark {GATE_MARK:?}");
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_of_the_full_run_runs_every_ignored_test() {
        let parts = fs::read_to_string(root().join(".ci/parts.sh")).unwrap();
        let is_run = |part: &str| {
            let mut calls = parts.split("cargo xtask marked ").skip(1);
            calls.any(|call| call.split_whitespace().next() == Some(part))
        };
        let marks = marks().unwrap();
        assert!(marks.len() > 3, "{marks:?}");
        for (part, _) in marks {
            assert!(
                part == "manual" || is_run(&part),
                "no part runs the tests with the mark {part}"
            );
        }
    }

    #[test]
    fn the_gate_has_cluster_tests() {
        let names = gate_tests().unwrap();
        assert!(
            names.contains(&"kills::killing_the_leader_loses_nothing".to_owned()),
            "{names:?}"
        );
    }

    #[test]
    fn a_part_gets_only_the_tests_with_its_own_mark() {
        let report = "running 3 tests\ntest a::b ... ignored, slow: many seeds\ntest c ... ignored, slow-disk: x\ntest d ... ok\n";
        assert_eq!(tests_of("slow", report), ["a::b"]);
    }
}
