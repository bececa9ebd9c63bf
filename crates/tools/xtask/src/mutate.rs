//! `cargo xtask mutate [NAME ...]`: breaks one rule at a time in a copy of the workspace and checks that a test fails.
//!
//! Each file in `tests/guarantees/mutations` is a [`Mutation`]: a source file, the text to replace, the new text, and the test that must
//! fail. The mutation is caught if the code still compiles and this test fails. `--check` only checks that every mutation fits
//! the code and has its test. With `--sim` the simulation must fail within a hundred seeds. It cannot find mutations
//! of code that it does not run, such as the HTTP and gRPC servers.

use crate::cargo::{items, metadata, program};
use crate::{root, sim};
use anyhow::{Context, bail, ensure};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Instant;

const FOLDER: &str = "tests/guarantees/mutations";
const INSTEAD: &str = "--- instead of";
const SAYS: &str = "--- says";
const OPTIONS: [&str; 2] = ["--check", "--sim"];
/// `--shard=2/5` runs the second of five equal groups of the mutations.
const SHARD: &str = "--shard=";
/// How many simulations run for one mutation.
const SEEDS: u64 = 100;
/// The first build includes all dependencies.
const BUILD_SECONDS_MAX: &str = "1200";
const TEST_SECONDS_MAX: &str = "300";

/// A rule and the change that breaks it.
#[derive(Debug)]
struct Mutation {
    name: String,
    promise: String,
    rule: String,
    file: PathBuf,
    package: String,
    test: String,
    instead: String,
    says: String,
}

/// The result of one mutation.
enum Outcome {
    /// The test failed, as it should. Contains the violation that the simulation found.
    Caught(String),
    /// The test passed.
    Missed,
    /// The code does not compile, or the test does not exist.
    Invalid(String),
}

/// # Errors
/// Fails if a mutation does not fit the code or is not caught.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let has = |option: &str| arguments.iter().any(|argument| argument == option);
    let (check, simulated) = (has("--check"), has("--sim"));
    let names: Vec<_> = arguments
        .iter()
        .filter(|argument| !argument.starts_with("--"))
        .collect();
    let unknown = arguments.iter().find(|argument| {
        argument.starts_with("--") && !argument.starts_with(SHARD) && !OPTIONS.contains(&argument.as_str())
    });
    ensure!(
        unknown.is_none(),
        "no option {unknown:?}; there are {OPTIONS:?} and {SHARD}K/N"
    );
    let mut mutations = read_all()?;
    for name in &names {
        ensure!(
            mutations.iter().any(|it| it.name == **name),
            "no mutation is called {name}"
        );
    }
    mutations.retain(|it| names.is_empty() || names.contains(&&it.name));
    if let Some(wanted) = arguments.iter().find_map(|argument| argument.strip_prefix(SHARD)) {
        // Mutations of one crate share most of their builds.
        mutations.sort_by(|a, b| a.package.cmp(&b.package));
        mutations = shard(mutations, wanted).with_context(|| format!("{SHARD}{wanted} is not like {SHARD}2/5"))?;
    }
    let workspace = metadata(&["--no-deps"])?;
    for mutation in &mutations {
        mutation.fits(&root())?;
        mutation.test_target(&workspace)?;
    }
    if check {
        println!("{} mutations fit the code", mutations.len());
        return Ok(());
    }
    let tree = copy_of_the_workspace()?;
    let mut bad = Vec::new();
    println!("{:<9} {:>6}  {:<44} caught by", "", "s", "broken rule");
    for mutation in &mutations {
        #[allow(
            clippy::disallowed_methods,
            reason = "a program for the terminal prints how long it takes"
        )]
        let begun = Instant::now();
        let test = match simulated {
            true => "the simulation".to_owned(),
            false => format!("{}::{}", mutation.package, mutation.test),
        };
        let (word, by) = match mutation.play(&tree, &workspace, simulated)? {
            Outcome::Caught(violation) if violation.is_empty() => ("caught", test),
            Outcome::Caught(violation) => ("caught", violation),
            Outcome::Missed => ("MISSED", format!("{test} passed")),
            Outcome::Invalid(why) => ("INVALID", why),
        };
        let rule = format!("{} {}", mutation.promise, mutation.rule);
        println!("{word:<9} {:>6.1}  {rule:<44} {by}", begun.elapsed().as_secs_f64());
        if word != "caught" {
            bad.push(mutation.name.clone());
        }
    }
    if !bad.is_empty() {
        bail!(
            "not caught: {} (repeat: cargo xtask mutate {})",
            bad.join(", "),
            bad.join(" ")
        );
    }
    println!("all {} were caught", mutations.len());
    Ok(())
}

/// Returns group K of N consecutive groups, for the text `K/N`.
fn shard<T>(mut all: Vec<T>, wanted: &str) -> Option<Vec<T>> {
    let (number, count) = wanted.split_once('/')?;
    let (number, count): (usize, usize) = (number.parse().ok()?, count.parse().ok()?);
    let length = all.len();
    (1..=count).contains(&number).then(|| {
        all.drain(length * (number - 1) / count..length * number / count)
            .collect()
    })
}

fn read_all() -> anyhow::Result<Vec<Mutation>> {
    let folder = root().join(FOLDER);
    let mut files: Vec<_> = fs::read_dir(&folder)
        .with_context(|| folder.display().to_string())?
        .collect::<Result<Vec<_>, _>>()?
        .into_iter()
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "txt"))
        .collect();
    files.sort();
    files.iter().map(|file| Mutation::read(file)).collect()
}

impl Mutation {
    fn read(file: &Path) -> anyhow::Result<Self> {
        let text = fs::read_to_string(file)?;
        Self::parse(&text, file).with_context(|| file.display().to_string())
    }

    fn parse(text: &str, file: &Path) -> anyhow::Result<Self> {
        let (head, rest) = text
            .split_once(&format!("{INSTEAD}\n"))
            .context("no `--- instead of`")?;
        let (instead, says) = rest.split_once(&format!("{SAYS}\n")).context("no `--- says`")?;
        let mut lines = head.lines();
        let (promise, rule) = lines
            .next()
            .and_then(|line| line.split_once(": "))
            .context("no `G1: rule`")?;
        let mut line = |key: &str| {
            let line = lines.next().unwrap_or_default();
            line.strip_prefix(key)
                .map(str::trim)
                .with_context(|| format!("no `{key}`"))
        };
        let place = line("in:")?;
        let (package, test) = line("caught by:")?
            .split_once("::")
            .context("`caught by: crate::test`")?;
        Ok(Self {
            name: file.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
            promise: promise.to_owned(),
            rule: rule.to_owned(),
            file: place.into(),
            package: package.to_owned(),
            test: test.to_owned(),
            instead: instead.to_owned(),
            says: says.to_owned(),
        })
    }

    /// Returns the source file if it contains the text to replace exactly once.
    fn fits(&self, tree: &Path) -> anyhow::Result<String> {
        let file = tree.join(&self.file);
        let text = fs::read_to_string(&file).with_context(|| format!("{}: {}", self.name, file.display()))?;
        let times = text.matches(&self.instead).count();
        ensure!(
            times == 1,
            "{}: {} contains its text {times} times",
            self.name,
            self.file.display()
        );
        Ok(text)
    }

    /// Returns cargo's option for the executable that has the test. Fails if the test has been renamed, or moved to another crate.
    fn test_target(&self, workspace: &Value) -> anyhow::Result<String> {
        let name = format!("muster-{}", self.package);
        let package = items(&workspace["packages"])
            .find(|package| package["name"] == name)
            .with_context(|| format!("{}: no crate is called {name}", self.name))?;
        for target in items(&package["targets"]) {
            let option = match (target["kind"][0].as_str(), target["name"].as_str()) {
                (Some("lib"), _) => "--lib".to_owned(),
                (Some("test"), Some(name)) => format!("--test={name}"),
                _ => continue,
            };
            let mut sources = PathBuf::from(target["src_path"].as_str().context("a target without a file")?);
            if sources.ends_with("lib.rs") || sources.ends_with("main.rs") {
                sources.pop();
            }
            let found = Command::new("git")
                .args(["grep", "--quiet", "--untracked", &format!("fn {}", self.test), "--"])
                .arg(sources)
                .current_dir(root())
                .status()
                .context("cannot run git")?;
            if found.success() {
                return Ok(option);
            }
        }
        bail!("{}: {name} has no test {}", self.name, self.test)
    }

    /// Breaks the rule, runs the test or the simulation, and restores the file.
    fn play(&self, tree: &Path, workspace: &Value, simulated: bool) -> anyhow::Result<Outcome> {
        let whole = self.fits(tree)?;
        let file = tree.join(&self.file);
        fs::write(&file, whole.replacen(&self.instead, &self.says, 1))?;
        let outcome = if simulated {
            simulate(tree)
        } else {
            self.test(tree, workspace)
        };
        fs::write(&file, whole)?;
        outcome
    }

    fn test(&self, tree: &Path, workspace: &Value) -> anyhow::Result<Outcome> {
        let (package, target) = (
            format!("--package=muster-{}", self.package),
            self.test_target(workspace)?,
        );
        // With `workspace-hack`, the tests of all crates share one build of the libraries.
        let selection = ["test", &package, "--package=workspace-hack", &target];
        let test = |seconds_max, options: &[&str]| cargo(tree, seconds_max, &[&selection, options].concat());
        let built = test(BUILD_SECONDS_MAX, &["--no-run"])?;
        if !built.status.success() {
            return Ok(Outcome::Invalid(String::from_utf8_lossy(&built.stderr).into_owned()));
        }
        let ran = test(TEST_SECONDS_MAX, &["--", "--include-ignored", &self.test])?;
        Ok(outcome_of(&self.test, &String::from_utf8_lossy(&ran.stdout)))
    }
}

/// Reads the output of `cargo test`. A test that never ends has caught the mutation, but a slow one that passes has not.
fn outcome_of(test: &str, output: &str) -> Outcome {
    let count = |how: &str| {
        let lines = output.lines();
        lines.filter(|line| line.contains(test) && line.contains(how)).count()
    };
    match (count("... FAILED"), count("... ok"), count("has been running")) {
        (0, 0, 0) => Outcome::Invalid(format!("no test {test}, or it did not end:\n{output}")),
        (0, 1.., _) => Outcome::Missed,
        _ => Outcome::Caught(String::new()),
    }
}

fn simulate(tree: &Path) -> anyhow::Result<Outcome> {
    let built = cargo(
        tree,
        BUILD_SECONDS_MAX,
        &["build", "--profile", "sim", "--package", "muster-sim"],
    )?;
    if !built.status.success() {
        return Ok(Outcome::Invalid(String::from_utf8_lossy(&built.stderr).into_owned()));
    }
    let program = build_folder().join("sim/muster-sim");
    Ok(sim::first_violation(&program, SEEDS)?.map_or(Outcome::Missed, Outcome::Caught))
}

fn build_folder() -> PathBuf {
    root().join("target/mutate/build")
}

/// Runs cargo under `timeout`: a broken rule can make a test wait forever, which counts as a failure.
fn cargo(tree: &Path, seconds_max: &str, arguments: &[&str]) -> anyhow::Result<Output> {
    Command::new("timeout")
        .arg(seconds_max)
        .arg(program())
        .args(arguments)
        .current_dir(tree)
        .env("CARGO_TARGET_DIR", build_folder())
        .env("CARGO_TERM_COLOR", "never")
        .env("CARGO_INCREMENTAL", "1")
        // The counterexamples must not be kept: the rule was broken on purpose.
        .env("PROPTEST_FAILURE_PERSISTENCE", "off")
        .output()
        .context("cannot run cargo")
}

/// Copies the files that git tracks, with their current content, to `target/mutate`.
fn copy_of_the_workspace() -> anyhow::Result<PathBuf> {
    let tree = root().join("target/mutate/tree");
    let listed = Command::new("git")
        .args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"])
        .current_dir(root())
        .output()
        .context("cannot run git")?;
    ensure!(listed.status.success(), "git does not list the files");
    for file in listed.stdout.split(|byte| *byte == 0).filter(|file| !file.is_empty()) {
        let file = std::str::from_utf8(file)?;
        let (from, to) = (root().join(file), tree.join(file));
        let Ok(bytes) = fs::read(&from) else { continue };
        // Unchanged files keep their time, so that cargo builds only what changed.
        if fs::read(&to).is_ok_and(|there| there == bytes) {
            continue;
        }
        fs::create_dir_all(to.parent().context("a file is in a folder")?)?;
        fs::write(&to, bytes)?;
    }
    Ok(tree)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shards_together_have_each_mutation_once() {
        let all = || Vec::from_iter(0..11);
        assert_eq!(
            ["1/3", "2/3", "3/3"].map(|it| shard(all(), it).unwrap()).concat(),
            all()
        );
        assert_eq!(
            ["0/3", "4/3", "1/0", "1"].map(|it| shard(all(), it)),
            [const { None }; 4]
        );
    }

    #[test]
    fn every_mutation_fits_the_code() {
        let mutations = read_all().unwrap();
        assert!(mutations.len() >= 12, "{}", mutations.len());
        for mutation in mutations {
            mutation.fits(&root()).unwrap();
            assert_ne!(mutation.instead, mutation.says, "{}", mutation.name);
        }
    }

    #[test]
    fn a_slow_test_catches_a_mutation_only_if_it_fails_or_never_ends() {
        let after = |end| outcome_of("a_b", &format!("test a_b has been running for over 60 seconds\n{end}"));
        assert!(matches!(after("test a_b ... ok"), Outcome::Missed));
        assert!(matches!(after("test a_b ... FAILED"), Outcome::Caught(_)));
        assert!(matches!(after(""), Outcome::Caught(_)));
        assert!(matches!(outcome_of("a_b", "running 0 tests"), Outcome::Invalid(_)));
    }

    #[test]
    fn a_mutation_is_read_exactly() {
        let text = "G1: rule\nin: a/b.rs\ncaught by: storage::a_test\n--- instead of\n    one\n--- says\n";
        let mutation = Mutation::parse(text, Path::new("x/name.txt")).unwrap();
        assert_eq!((mutation.name.as_str(), mutation.package.as_str()), ("name", "storage"));
        assert_eq!((mutation.instead.as_str(), mutation.says.as_str()), ("    one\n", ""));
    }
}
