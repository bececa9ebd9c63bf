//! `cargo xtask`: the tasks of this workspace.
//!
//! `verify` runs what a change must pass and writes no file; `fix` does. Each check prints what failed and the command that
//! repeats it.
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

mod api_pages;
mod cargo;
mod deny;
mod dist;
mod docs;
mod features;
mod fuzz;
mod histories;
mod layers;
mod manual;
mod marks;
mod metrics_page;
mod modules;
mod mutate;
mod overload;
mod power;
mod proof;
mod protobuf;
#[cfg(test)]
mod release_check;
mod sim;
mod steps;
mod suites;
mod upgrade;

use anyhow::{Context, bail, ensure};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use steps::{Step, run_all};

const USAGE: &str = "\
cargo xtask COMMAND

Before each commit:
  verify                    checks formats, lints and docs, and runs `cargo test --workspace`; needs no root, writes no file;
                            --without-lints leaves out clippy
  fix                       formats, applies the fixes of clippy, writes the generated files

Single checks:
  lints                     runs clippy on all code, with the optional features
  layers                    fails if a crate uses one of a later group, if files of a crate use each other in a cycle,
                            or if `cargo run` and the tests need different features of a library
  layers --modules [CRATE]  only checks the files, of one crate or all
  deny                      checks licences and security advisories of the dependencies
  docs [--check]            writes the references in docs/, and checks the links of all pages;
                            with --check it fails if a reference is out of date
  proto [--check]           writes or checks the Rust code of the messages in proto/

Any suite:
  SUITE [ARGS]              runs the suite with this name in tests/, such as api, ldap or kubernetes; tests/README.md lists all

Tests with real processes:
  cluster [--release] [ARGS]  runs the tests in tests/guarantees/cluster; passes ARGS to them; --release leaves out `strangers`
  marked PART [--release]   runs the tests that are marked for a part of CI, such as gate or slow; see tests/README.md
  compat [NAME]             runs real clients of Nacos, Eureka and Zipkin against three nodes
  oauth [spring]            uses the OAuth2 endpoints with Authlib and oauth4webapi, and with Spring Security
  console [--test-name-pattern=NAME]
                            tests the web console in Chromium
  openapi                   compares the HTTP API with its OpenAPI document
  histories                 checks the answers that clients get while nodes fail
  power                     simulates power failures of a whole cluster
  overload                  overloads nodes and checks that they keep working
  upgrade                   upgrades a cluster of the previous release node by node while it serves, and rolls it back

Other tests:
  sim                       simulates a whole cluster in one thread, from one seed
  fuzz [TARGET]             fuzzes everything that reads input from outside
  mutate [NAME]             breaks one rule at a time and checks that a test fails; --sim: that the simulation fails;
                            --check: only checks that the changes still fit the code; --shard=K/N: one of N groups
  proof --long [MINUTES [NAME ...]]
                            runs the randomized suites one after another, and shares the minutes among them (default: 480)
  proof --short             two minutes of histories and power failures

Release:
  upgrade --record VERSION COMMIT
                            records the interfaces, files and scripts of a release in tests/upgrade
  dist                      builds the program for production, and packs it in target/dist-packages; --help lists the options,
                            such as --static and --profile-guided

Benchmarks:
  bench [NAME]              runs a benchmark; without a name it lists them
  bench --check             compares the instructions of each call with the recorded ones; needs valgrind";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match run(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &[String]) -> anyhow::Result<()> {
    let Some((command, rest)) = arguments.split_first() else {
        bail!("no command\n{USAGE}");
    };
    match command.as_str() {
        "verify" => verify(rest),
        "lints" => run_all(lints(), false),
        "fix" => run_all(fix(), true),
        "layers" => match rest {
            [] => layers::run()
                .and_then(|()| modules::run(None))
                .and_then(|()| features::check()),
            [option] if option == "--modules" => modules::run(None),
            [option, name] if option == "--modules" => modules::run(Some(name)),
            _ => bail!("layers takes only --modules [CRATE]"),
        },
        "docs" => docs::run(rest.iter().any(|argument| argument == "--check")),
        "proto" => protobuf::run(rest),
        "deny" => deny::run(),
        "dist" => dist::run(rest),
        "cluster" => run_all(cluster(rest), false),
        "marked" => marks::run(rest),
        "mutate" | "mutations" => mutate::run(rest),
        "sim" => sim::run(rest),
        "histories" | "nemesis" => histories::run(rest),
        "power" => power::run(rest),
        "proof" => proof::run(rest),
        "fuzz" => fuzz::run(rest),
        "upgrade" => upgrade::run(rest),
        "overload" => overload::run(rest),
        "bench" | "benches" => bench(rest),
        "help" | "--help" | "-h" => {
            println!("{USAGE}");
            Ok(())
        }
        other => match suites::Suite::named(other) {
            Some(suite) => suite.run(rest),
            None => bail!("no command {other:?}\n{USAGE}"),
        },
    }
}

/// The features that are off by default, because they add dependencies.
const OPTIONAL_FEATURES: &str = "muster-sdk/reqwest,muster-sdk/traces,muster-shop/otlp";

/// Runs the checks that need only Rust: no root, no network and no other tool. The fast checks come first.
fn verify(options: &[String]) -> anyhow::Result<()> {
    let has = |wanted: &str| options.iter().any(|option| option == wanted);
    let mut steps = vec![
        Step::cargo("format", "fmt --all --check"),
        Step::cargo("layers", "xtask layers"),
        Step::cargo("proto", "xtask proto --check"),
        Step::cargo("mutations", "xtask mutate --check"),
        // The README's two commands build these. Each step prints its time.
        Step::cargo("build", "build --locked"),
        Step::cargo("build of the tests", "test --workspace --locked --no-run"),
    ];
    if !has("--without-lints") {
        steps.extend(lints());
    }
    steps.push(Step::cargo("tests", "test --workspace --locked --no-fail-fast"));
    steps.push(Step::cargo("docs", "xtask docs --check"));
    run_all(steps, has("--fail-fast"))
}

fn lints() -> Vec<Step> {
    let clippy =
        |targets| format!("clippy --workspace --features {OPTIONAL_FEATURES} {targets} --locked -- -D warnings");
    vec![
        Step::cargo("lints", &clippy("--all-targets")),
        // `--all-targets` leaves this one out, as `cargo test` does.
        Step::cargo("cluster lints", &clippy("--test cluster")),
    ]
}

fn fix() -> Vec<Step> {
    vec![
        Step::cargo(
            "lints",
            "clippy --workspace --all-targets --fix --allow-dirty --allow-staged",
        ),
        Step::cargo("format", "fmt --all"),
        Step::cargo("docs", "xtask docs"),
        Step::cargo("proto", "xtask proto"),
    ]
}

/// Suites in `tests/guarantees/cluster` with thousands of clients or instances, or with two clusters.
const BUSY: [&str; 3] = ["crowds::", "convergence::", "sites::"];

/// Each test starts a cluster, and the machine may have two cores. Most tests mostly wait, so two run at a time, or three with
/// the server of `MUSTER_BIN`, which is expected to be optimised. The tests in [`BUSY`] run alone, and so do tests that are
/// chosen by name.
fn cluster(arguments: &[String]) -> Vec<Step> {
    let (release, rest): (Vec<String>, Vec<String>) =
        arguments.iter().cloned().partition(|argument| argument == "--release");
    let step = |name, options: &str| {
        let selection = cargo::cluster_tests(!release.is_empty());
        Step::cargo(name, &format!("test --locked {selection} -- {options}"))
    };
    if !rest.is_empty() {
        return vec![step("cluster", "--test-threads=1 --nocapture").with(&rest)];
    }
    let others: String = BUSY.iter().map(|suite| format!(" --skip {suite}")).collect();
    let threads = if cargo::named_server().is_some() { 3 } else { 2 };
    vec![
        step("cluster", &format!("--test-threads={threads}{others}")),
        step(
            "busy clusters",
            &format!("--test-threads=1 --nocapture {}", BUSY.join(" ")),
        ),
    ]
}

fn bench(rest: &[String]) -> anyhow::Result<()> {
    if rest == ["--check"] {
        let counted = ["load", "instructions", "--check"];
        return bench(&counted.map(str::to_owned));
    }
    if rest.first().is_some_and(|name| name == "all" || name == "fleet") {
        return bench(&[&["load".to_owned()], rest].concat());
    }
    let programs = std::fs::read_dir(root().join("tests/benches/src/bin")).context("tests/benches/src/bin")?;
    let names = programs
        .flatten()
        .filter_map(|entry| Some(entry.path().file_stem()?.to_str()?.to_owned()));
    let mut names: Vec<String> = names.collect();
    names.sort();
    let Some((name, arguments)) = rest.split_first() else {
        println!("benchmarks: all, fleet, {}", names.join(", "));
        return Ok(());
    };
    if !names.contains(name) {
        bail!("no benchmark {name:?}; there are {}", names.join(", "));
    }
    let status = cargo::build_with_server("release", name)?.args(arguments).status();
    ensure!(status.context("the benchmark")?.success(), "the benchmark has failed");
    Ok(())
}

/// The folder of the workspace.
fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3);
    root.unwrap_or(Path::new(".")).to_path_buf()
}

/// Returns the names and folders of the crates of the product, by name.
fn product_crates() -> anyhow::Result<BTreeMap<String, PathBuf>> {
    let (mut left, mut crates) = (vec![root().join("crates")], BTreeMap::new());
    while let Some(folder) = left.pop() {
        let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if folder.join("Cargo.toml").exists() {
            crates.insert(name, folder);
        } else if folder.is_dir() && name != "tools" {
            for entry in folder.read_dir()? {
                left.push(entry?.path());
            }
        }
    }
    Ok(crates)
}
