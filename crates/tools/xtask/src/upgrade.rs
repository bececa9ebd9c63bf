//! `cargo xtask upgrade`: builds a released commit, and runs the scripts and the program `releases` of `tests/upgrade` with it.

use crate::cargo::{build, cargo, command, server};
use crate::root;
use anyhow::{Context, ensure};
use clap::Parser;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Upgrades a cluster of the previous release node by node while it serves, and rolls it back. Runs the command line of that release
/// against new nodes.
#[derive(Parser, Debug)]
#[command(name = "cargo xtask upgrade", no_binary_name = true)]
struct Arguments {
    /// The folder with the released program, as COMMIT/muster. A missing one is built [default: target/releases]
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Records the files, the interfaces and the scripts of a new release instead
    #[arg(long, num_args = 2, value_names = ["VERSION", "COMMIT"])]
    record: Vec<String>,
    /// Only builds the program of the previous release
    #[arg(long, conflicts_with = "record")]
    only_build: bool,
}

/// # Errors
/// Fails if a build or a test does.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let arguments = Arguments::parse_from(arguments);
    let programs = std::path::absolute(arguments.programs.unwrap_or_else(cache))?;
    if let [version, commit] = &arguments.record[..] {
        return record(version, commit, &program_of(commit, &programs)?);
    }
    let version = fs::read_to_string(suite().join("previous/version"))?;
    let commit = fs::read_to_string(commit_file(version.trim()))?;
    let released = program_of(commit.trim(), &programs)?;
    if arguments.only_build {
        return Ok(());
    }
    let server = server("dev")?;
    let upgraded = succeed(releases()?.arg("upgrade").arg(&released).env("MUSTER_BIN", &server));
    succeed(scripts(&server).arg("--old-command").arg(&released))?;
    upgraded
}

fn record(version: &str, commit: &str, program: &Path) -> anyhow::Result<()> {
    succeed(scripts(program).arg("--record"))?;
    succeed(releases()?.args(["record", version]).arg(program).arg(export(commit)?))?;
    Ok(fs::write(commit_file(version), format!("{commit}\n"))?)
}

/// Returns the program of a commit, and builds it if `programs` lacks it.
fn program_of(commit: &str, programs: &Path) -> anyhow::Result<PathBuf> {
    let program = programs.join(commit).join("muster");
    if !program.exists() {
        build_release(commit, &program)?;
    }
    Ok(program)
}

fn commit_file(version: &str) -> PathBuf {
    suite().join("releases").join(version).join("commit")
}

fn scripts(program: &Path) -> Command {
    let mut scripts = command("python3");
    scripts.arg(suite().join("scripts.py")).arg(program);
    scripts
}

/// Builds the program `releases`, and returns a command that runs it in a new network namespace, in which the recorded ports are free.
fn releases() -> anyhow::Result<Command> {
    let mut unshare = command("unshare");
    unshare.args(["--net", "sh", "-c", r#"ip link set lo up && exec "$0" "$@""#]);
    unshare.arg(build("dev", &["releases"])?.join("releases"));
    Ok(unshare)
}

fn suite() -> PathBuf {
    root().join("tests/upgrade")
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
