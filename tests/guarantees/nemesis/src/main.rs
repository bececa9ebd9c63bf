//! `cargo xtask histories`: runs concurrent clients against three real processes under faults, and checks the recorded
//! answers.
//!
//! Each run combines a [`Workload`](workload::Workload) with one or several kinds of [`Nemesis`](nemesis::Nemesis). It writes
//! the history as JSON lines and the verdict to a folder. The exit code tells whether a guarantee is broken. The seed decides
//! the requests and the order of faults, but not the timing of the processes, so a failure may not repeat. Therefore its
//! history is kept, and `--check` checks it again.

mod client;
mod judge;
mod nemesis;
mod recorder;
mod run;
mod workload;

use anyhow::{Context, bail};
use clap::Parser;
use muster_history::{History, Report};
use nemesis::Nemesis;
use run::{Plan, run};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;
use workload::Workload;

/// Runs concurrent clients against real nodes under faults and checks the answers. Without --workload: all combinations.
#[derive(Parser, Debug)]
#[command(name = "cargo xtask histories")]
struct Arguments {
    /// What the clients do.
    #[arg(long, value_enum)]
    workload: Option<Workload>,
    /// The faults, separated by commas. Several take turns, and sometimes two happen at once. Default: none.
    #[arg(long, value_enum, value_delimiter = ',')]
    nemesis: Vec<Nemesis>,
    /// How long faults are injected in each run.
    #[arg(long, default_value_t = 15)]
    seconds: u64,
    /// How often all runs are repeated, each time with the next seed.
    #[arg(long, default_value_t = 1)]
    rounds: u64,
    /// Start no further run after this many minutes.
    #[arg(long)]
    minutes: Option<u64>,
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Only two short runs, for CI: at most two minutes.
    #[arg(long)]
    short: bool,
    /// The folder for histories and verdicts.
    #[arg(long, default_value = "target/histories")]
    folder: PathBuf,
    /// Checks a recorded history instead of running anything.
    #[arg(long)]
    check: Option<PathBuf>,
}

#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn main() -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse();
    if let Some(path) = &arguments.check {
        return check(path);
    }
    let mut broken = Vec::new();
    let begun = tokio::time::Instant::now();
    let has_time = || {
        arguments
            .minutes
            .is_none_or(|minutes| begun.elapsed().as_secs() / 60 < minutes)
    };
    let runs = (0..arguments.rounds).flat_map(|round| plans(&arguments, arguments.seed + round));
    for plan in runs.take_while(|_| has_time()) {
        if !play(&plan, &arguments.folder).await? {
            broken.push(repeat(&plan));
        }
    }
    if broken.is_empty() {
        say("all histories are correct");
        return Ok(ExitCode::SUCCESS);
    }
    bail!("{} runs are broken; repeat:\n  {}", broken.len(), broken.join("\n  "));
}

#[allow(clippy::print_stdout, reason = "a program for the terminal")]
fn say(text: &str) {
    println!("{text}");
}

/// Returns the chosen workload, or all combinations of workloads and faults.
fn plans(arguments: &Arguments, seed: u64) -> Vec<Plan> {
    let plan = |workload, nemeses: &[Nemesis], seconds| Plan {
        workload,
        nemeses: nemeses.to_vec(),
        seconds,
        seed,
    };
    if let Some(workload) = arguments.workload {
        return vec![plan(workload, &arguments.nemesis, arguments.seconds)];
    }
    use Nemesis::{Cut, Disk, Kill, Membership, Pause, Restart, Slow};
    if arguments.short {
        return vec![
            plan(Workload::Persistent, &[Kill, Pause], 8),
            plan(Workload::Mixed, &[Cut], 8),
        ];
    }
    let workloads = [
        Workload::Persistent,
        Workload::Set,
        Workload::Ephemeral,
        Workload::Watch,
    ];
    let nemeses: [&[Nemesis]; 8] = [
        &[Kill],
        &[Pause],
        &[Cut],
        &[Slow],
        &[Disk],
        &[Restart],
        &[Membership],
        &[Kill, Pause, Cut],
    ];
    let pairs = workloads.iter().flat_map(|workload| {
        let each = nemeses.iter();
        each.map(move |nemeses| plan(*workload, nemeses, arguments.seconds))
    });
    pairs
        .chain([plan(
            Workload::Mixed,
            &[Kill, Pause, Cut, Restart, Slow],
            arguments.seconds * 2,
        )])
        .collect()
}

fn repeat(plan: &Plan) -> String {
    let mut text = format!("cargo xtask histories --workload {}", plan.workload.name());
    if !plan.nemeses.is_empty() {
        text.push_str(&format!(" --nemesis {}", plan.nemesis_names().join(",")));
    }
    format!("{text} --seconds {} --seed {}", plan.seconds, plan.seed)
}

/// Runs a plan. Returns whether no rule was broken.
#[allow(clippy::disallowed_methods, reason = "prints the duration")]
async fn play(plan: &Plan, folder: &Path) -> anyhow::Result<bool> {
    say(&format!("==> {}", repeat(plan)));
    if let Some(why) = plan.impossible() {
        bail!(why);
    }
    let begun = Instant::now();
    let ended = run(plan, folder).await?;
    let took = begun.elapsed().as_secs_f64();
    let (word, ended_in) = (word_of(&ended.report), ended.folder.display());
    say(&format!(
        "    {word}: {} calls, {} faults, {took:.1} s, {ended_in}",
        ended.calls, ended.faults
    ));
    if word != "holds" {
        say(&ended.report.to_string());
    }
    Ok(ended.report.holds())
}

fn word_of(report: &Report) -> &'static str {
    match (report.holds(), report.undecided()) {
        (false, _) => "BROKEN",
        (true, 0) => "holds",
        (true, _) => "UNDECIDED in part",
    }
}

fn check(path: &Path) -> anyhow::Result<ExitCode> {
    let history = History::read(path).context("the history cannot be read")?;
    let report = judge::judge(&history);
    say(&format!(
        "{}: {} events\n{report}",
        word_of(&report),
        history.events.len()
    ));
    Ok(if report.holds() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
