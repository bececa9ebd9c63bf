//! `cargo xtask power`: simulates power failures of clusters of real processes.
//!
//! Builds the program `power-rounds` of `tests/guarantees/power`, runs it for several clusters at the same time, and adds up their counts.

use crate::cargo::{build, server};
use anyhow::{Context, bail, ensure};
use clap::Parser;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// The distance between the seeds of two clusters. It is larger than the number of seeds that a cluster uses.
const SEEDS_APART: u64 = 1_000_000;
/// The key of the line of JSON that a cluster prints last.
const COUNTED: &str = "counted";

/// Simulates power failures of clusters of three nodes.
#[derive(Parser, Debug)]
#[command(name = "cargo xtask power", no_binary_name = true)]
struct Arguments {
    /// Rounds of all clusters together
    #[arg(long, default_value_t = 40)]
    rounds: u64,
    /// Starts no further round after this many seconds
    #[arg(long)]
    seconds: Option<u64>,
    /// Decides what each power failure destroys
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Clusters that run at the same time
    #[arg(long, default_value_t = 2)]
    jobs: u64,
    /// Builds with optimisations
    #[arg(long)]
    release: bool,
    /// Runs this program instead of the `muster` of this workspace
    #[arg(long)]
    muster: Option<PathBuf>,
    /// Options of `power-rounds`: --only KIND, --set KEY=VALUE, --rounds-per-life N, --verbose
    #[arg(last = true)]
    further: Vec<String>,
}

/// # Errors
/// Fails if a guarantee is broken or a program does not build.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let arguments = Arguments::parse_from(arguments);
    ensure!(arguments.jobs > 0, "--jobs must be above 0");
    let profile = if arguments.release { "release" } else { "dev" };
    let folder = build(profile, &["power-rounds"])?;
    let muster = arguments.muster.clone().map_or_else(|| server(profile), Ok)?;
    let mut clusters = Vec::new();
    for job in 0..arguments.jobs {
        clusters.push((job, start(&arguments, &folder, &muster, job)?));
    }
    let (mut sum, mut failed) = (BTreeMap::new(), Vec::new());
    let readers: Vec<_> = clusters
        .into_iter()
        .map(|(job, child)| (job, std::thread::spawn(move || finish(job, child))))
        .collect();
    for (job, reader) in readers {
        let (well, counted) = reader
            .join()
            .map_err(|_| anyhow::anyhow!("the output of cluster {job} could not be read"))??;
        for (name, number) in counted {
            *sum.entry(name).or_insert(0) += number;
        }
        if !well {
            failed.push(job.to_string());
        }
    }
    println!();
    for (name, number) in &sum {
        println!("{number:>10}  {name}");
    }
    if !failed.is_empty() {
        bail!(
            "a guarantee is broken in cluster {}; the seed and the folders are printed above",
            failed.join(", ")
        );
    }
    let rounds = sum.get("rounds").copied().unwrap_or(0);
    ensure!(rounds > 0, "no round was run");
    println!("\n{rounds} rounds; no acknowledged write was lost");
    Ok(())
}

fn start(arguments: &Arguments, folder: &Path, muster: &Path, job: u64) -> anyhow::Result<Child> {
    let share = arguments.rounds / arguments.jobs + u64::from(job < arguments.rounds % arguments.jobs);
    let mut rounds = Command::new(folder.join("power-rounds"));
    rounds
        .args(["--rounds", &share.to_string()])
        .args(["--seed", &(arguments.seed + job * SEEDS_APART).to_string()])
        .args(&arguments.further)
        .stdout(Stdio::piped());
    if let Some(seconds) = arguments.seconds {
        rounds.args(["--seconds", &seconds.to_string()]);
    }
    rounds.env("MUSTER_BIN", muster);
    rounds.spawn().context("cannot run power-rounds")
}

/// Prints the output of a cluster. Returns whether it succeeded, and its counts.
fn finish(job: u64, mut child: Child) -> anyhow::Result<(bool, Vec<(String, u64)>)> {
    let output = child.stdout.take().context("the output is piped")?;
    let mut counted = Vec::new();
    for line in BufReader::new(output).lines() {
        let line = line?;
        match numbers(&line) {
            Some(numbers) => counted = numbers,
            None => println!("[{job}] {line}"),
        }
    }
    Ok((child.wait()?.success(), counted))
}

fn numbers(line: &str) -> Option<Vec<(String, u64)>> {
    let line: Value = serde_json::from_str(line).ok()?;
    let counted = line.get(COUNTED)?.as_object()?;
    Some(
        counted
            .iter()
            .filter_map(|(name, number)| Some((name.clone(), number.as_u64()?)))
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_told_apart_from_other_output() {
        let read = numbers(r#"{"counted":{"rounds":3,"losses":9}}"#).unwrap();
        assert_eq!(read, [("losses".to_owned(), 9), ("rounds".to_owned(), 3)]);
        assert_eq!(numbers("life 3 round 1: All"), None);
        assert_eq!(numbers("{}"), None);
    }

    #[test]
    fn options_after_two_dashes_are_passed_on() {
        let parsed = Arguments::try_parse_from(["--rounds", "7", "--", "--only", "all"]).unwrap();
        assert_eq!(
            (parsed.rounds, parsed.further),
            (7, vec!["--only".to_owned(), "all".to_owned()])
        );
        assert!(Arguments::try_parse_from(["--round", "7"]).is_err());
    }
}
