//! `cargo xtask upgrade`: builds released commits, and runs the program `releases` of `tests/upgrade` with them.

use crate::cargo::{build, cargo, command, server};
use crate::root;
use anyhow::{Context, ensure};
use clap::Parser;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Upgrades a cluster of each release node by node while it serves, and rolls it back.
#[derive(Parser, Debug)]
#[command(name = "cargo xtask upgrade", no_binary_name = true)]
struct Arguments {
    /// The released versions [default: all in tests/upgrade/releases]
    versions: Vec<String>,
    /// The folder with the program of each commit, as COMMIT/muster. Missing ones are built [default: target/releases]
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Records the interfaces, the files and the scripts of this commit instead, as the one version
    #[arg(long, value_name = "COMMIT", requires = "versions")]
    record: Option<String>,
    /// Records only the items of the SDK again, from the source code of these versions
    #[arg(long, conflicts_with = "record")]
    record_sdk: bool,
    /// Only builds the missing programs of these versions
    #[arg(long, conflicts_with_all = ["record", "record_sdk"])]
    only_build: bool,
}

/// # Errors
/// Names the versions for which it has failed.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let mut arguments = Arguments::parse_from(arguments);
    if arguments.versions.is_empty() {
        for entry in fs::read_dir(recorded())? {
            arguments
                .versions
                .push(entry?.file_name().to_string_lossy().into_owned());
        }
        arguments.versions.sort();
    }
    let records = arguments.record.is_some();
    ensure!(!records || arguments.versions.len() == 1, "--record takes one version");
    let programs = std::path::absolute(arguments.programs.unwrap_or_else(cache))?;
    if arguments.only_build {
        return build_missing(&arguments.versions, &programs);
    }
    let (built, server) = (build("dev", &["releases"])?, server("dev")?);
    let mut failed = Vec::new();
    for version in &arguments.versions {
        println!("==> {version}");
        let commit = match &arguments.record {
            Some(commit) => commit.clone(),
            None => commit_of(version)?,
        };
        let commit = commit.trim();
        let program = programs.join(commit).join("muster");
        if !program.exists() && !arguments.record_sdk {
            build_release(commit, &program)?;
        }
        if !arguments.record_sdk && !scripts_pass(version, &program, records)? {
            failed.push(version.as_str());
            continue;
        }
        let mut releases = isolated(&built.join("releases"));
        releases.env("MUSTER_BIN", &server);
        if records {
            fs::write(commit_file(version), format!("{commit}\n"))?;
            releases.args(["record", version]).arg(program).arg(export(commit)?);
        } else if arguments.record_sdk {
            releases.arg("sdk").arg(export(commit)?).arg(recorded().join(version));
        } else {
            releases.arg("upgrade").arg(program);
        }
        if !releases
            .status()
            .context("network namespaces need Linux, root and `unshare`")?
            .success()
        {
            failed.push(version.as_str());
        }
    }
    ensure!(failed.is_empty(), "failed for {}", failed.join(", "));
    Ok(())
}

fn build_missing(versions: &[String], programs: &Path) -> anyhow::Result<()> {
    for version in versions {
        let commit = commit_of(version)?;
        let program = programs.join(&commit).join("muster");
        if !program.exists() {
            build_release(&commit, &program)?;
        }
    }
    Ok(())
}

fn commit_of(version: &str) -> anyhow::Result<String> {
    let commit = fs::read_to_string(commit_file(version));
    let commit = commit.with_context(|| format!("no release is called {version}"))?;
    Ok(commit.trim().to_owned())
}

fn commit_file(version: &str) -> PathBuf {
    recorded().join(version).join("commit")
}

/// Runs the scripts of a release with its own program. With `records`, a release without scripts gets today's.
fn scripts_pass(version: &str, program: &Path, records: bool) -> anyhow::Result<bool> {
    let mut scripts = command("python3");
    scripts.arg(root().join("tests/upgrade/scripts.py")).arg(program);
    scripts.args([if records { "--record" } else { "--release" }, version]);
    Ok(scripts.status().context("the scripts need Python 3")?.success())
}

/// Returns a command that runs `program` in a new network namespace with only loopback, because released nodes have no egress allowlist.
fn isolated(program: &Path) -> Command {
    let mut unshare = command("unshare");
    unshare.args(["--net", "sh", "-c", r#"ip link set lo up && exec "$0" "$@""#]);
    unshare.arg(program);
    unshare
}

fn recorded() -> PathBuf {
    root().join("tests/upgrade/releases")
}

fn cache() -> PathBuf {
    root().join("target/releases")
}

/// Writes the source code of a commit into the cache, and returns its folder.
fn export(commit: &str) -> anyhow::Result<PathBuf> {
    let source = cache().join(commit).join("source");
    let archive = source.with_extension("tar");
    fs::create_dir_all(&source)?;
    succeed(command("git").args(["archive", commit, "--output"]).arg(&archive))
        .context("a release is built from the history of git")?;
    // With the times of the commit, cargo would take what it has built of a later release for this one.
    succeed(command("tar").arg("-xmf").arg(&archive).arg("-C").arg(&source))?;
    fs::remove_file(archive)?;
    Ok(source)
}

/// Builds the program of a commit. All releases share one target folder, so that most libraries are built once.
fn build_release(commit: &str, program: &Path) -> anyhow::Result<()> {
    let target = cache().join("target");
    let mut build = cargo();
    build
        .args(["build", "--locked", "--bin", "muster", "--target-dir"])
        .arg(&target);
    build.envs([("CARGO_INCREMENTAL", "0"), ("CARGO_PROFILE_DEV_DEBUG", "0")]);
    succeed(build.current_dir(export(commit)?))?;
    fs::create_dir_all(program.parent().context("the folder of the program")?)?;
    fs::copy(target.join("debug/muster"), program)?;
    Ok(())
}

fn succeed(command: &mut Command) -> anyhow::Result<()> {
    let name = command.get_program().display().to_string();
    let status = command.status().with_context(|| name.clone())?;
    ensure!(status.success(), "{name}: {status}");
    Ok(())
}
