//! `cargo xtask sim`: runs the simulation for many seeds, one process for each, two at a time.

use crate::cargo::build;
use crate::root;
use anyhow::bail;
use clap::Parser;
use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

/// A simulation has one thread, and the machine may have two cores.
const AT_ONCE: usize = 2;
/// A simulation that takes longer hangs. The longest worlds simulate three minutes.
const SEED_WITHIN: Duration = Duration::from_secs(1_200);
const FAILURES_SHOWN: usize = 20;
const EACH: &str = "each";
/// With this world, the seed chooses one of those with partial faults.
const PARTIAL: &str = "partial";
const REPAIRS: &str = "repairs";

/// Runs simulated clusters, each from its seed
#[derive(Parser)]
#[command(name = "cargo xtask sim", no_binary_name = true)]
struct Options {
    /// Run this many seeds, two at a time
    #[arg(long, conflicts_with = "seed", required_unless_present = "seed")]
    seeds: Option<u64>,
    /// The first of these seeds
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Run only this seed
    #[arg(long)]
    seed: Option<u64>,
    /// The kind of faults, or `each` to run each seed with each kind, or `partial` or `slow` for those worlds in turn. Without it,
    /// each seed draws one of the other worlds
    #[arg(long)]
    world: Option<String>,
    /// Start no further seed after this many minutes
    #[arg(long)]
    minutes: Option<u64>,
    /// Print every event of the one seed
    #[arg(long)]
    trace: bool,
}

pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let options = Options::parse_from(arguments);
    let program = build("sim", &["muster-sim"])?.join("muster-sim");
    match options.seed {
        Some(seed) => one(&program, seed, &options),
        None => many(&program, options.seeds.unwrap_or_default(), &options),
    }
}

/// A seed and its world. Without a world the seed draws one.
#[derive(Clone, Debug)]
struct Run {
    seed: u64,
    world: Option<String>,
}

impl Run {
    fn arguments(&self) -> Vec<String> {
        let world = self.world.iter().flat_map(|world| ["--world".into(), world.clone()]);
        ["--seed".into(), self.seed.to_string()]
            .into_iter()
            .chain(world)
            .collect()
    }
}

fn one(program: &Path, seed: u64, options: &Options) -> anyhow::Result<()> {
    let world = options.world.clone();
    let mut command = Command::new(program);
    command.args(Run { seed, world }.arguments());
    if options.trace {
        command.arg("--trace");
    }
    if !command.status()?.success() {
        bail!("seed {seed} failed");
    }
    Ok(())
}

struct Running {
    run: Run,
    process: Child,
    output: PathBuf,
    begun: Instant,
}

impl Running {
    /// The output goes to a file: a full pipe that nobody reads would stop the process.
    #[allow(clippy::disallowed_methods, reason = "a program for the terminal")]
    fn start(program: &Path, run: Run) -> anyhow::Result<Self> {
        let folder = root().join("target/sim/output");
        fs::create_dir_all(&folder)?;
        let world = run.world.as_deref().unwrap_or("drawn");
        let output = folder.join(format!("{world}-{}-{}", run.seed, std::process::id()));
        let process = Command::new(program)
            .args(run.arguments())
            .stdout(File::create(&output)?)
            .spawn()?;
        Ok(Self {
            run,
            process,
            output,
            begun: Instant::now(),
        })
    }

    /// Returns the output and whether the run succeeded, once the process has ended.
    fn ended(&mut self) -> anyhow::Result<Option<(String, bool)>> {
        let hangs = self.begun.elapsed() > SEED_WITHIN;
        if hangs {
            self.process.kill()?;
            self.process.wait()?;
        }
        let Some(status) = self.process.try_wait()? else {
            return Ok(None);
        };
        let mut output = String::from_utf8_lossy(&fs::read(&self.output)?).into_owned();
        fs::remove_file(&self.output)?;
        if hangs {
            output += "it hangs\n";
        }
        Ok(Some((output, status.success())))
    }
}

/// The results of the seeds of one world.
#[derive(Default)]
struct Tally {
    seeds: u64,
    failed: u64,
    simulated_ms: u64,
    took: Duration,
}

/// The result of one seed.
pub(crate) struct Ended {
    run: Run,
    /// Contains the violations.
    output: String,
    is_ok: bool,
    took: Duration,
}

impl Ended {
    /// Returns the seed and its first violation.
    fn violation(&self) -> Option<String> {
        let first = self.output.lines().find_map(|line| line.strip_prefix("VIOLATION "));
        let world = word_after(&self.output, "world").unwrap_or("?");
        (!self.is_ok).then(|| format!("seed {} ({world}): {}", self.run.seed, first.unwrap_or("it hangs")))
    }
}

/// Runs the seeds, two at a time. No further one starts after `on_ended` returns `Break`.
fn play(
    program: &Path,
    mut waiting: VecDeque<Run>,
    mut on_ended: impl FnMut(Ended) -> ControlFlow<()>,
) -> anyhow::Result<()> {
    let mut running: Vec<Running> = Vec::new();
    loop {
        while running.len() < AT_ONCE
            && let Some(run) = waiting.pop_front()
        {
            running.push(Running::start(program, run)?);
        }
        if running.is_empty() {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(20));
        let mut going_on = Vec::new();
        for mut seed in running {
            let Some((output, is_ok)) = seed.ended()? else {
                going_on.push(seed);
                continue;
            };
            let ended = Ended {
                took: seed.begun.elapsed(),
                run: seed.run,
                output,
                is_ok,
            };
            if on_ended(ended).is_break() {
                waiting.clear();
            }
        }
        running = going_on;
    }
}

/// Runs seeds 1 to `seeds`, each in its own world, with partial faults, and with repairs. Returns the first violation found.
///
/// # Errors
/// Fails if the program cannot be run.
pub(crate) fn first_violation(program: &Path, seeds: u64) -> anyhow::Result<Option<String>> {
    let runs = |seed| [None, Some(PARTIAL.to_owned()), Some(REPAIRS.to_owned())].map(|world| Run { seed, world });
    let waiting = (1..=seeds).flat_map(runs).collect();
    let mut first = None;
    play(program, waiting, |ended| {
        first = first.take().or_else(|| ended.violation());
        match first {
            Some(_) => ControlFlow::Break(()),
            None => ControlFlow::Continue(()),
        }
    })?;
    Ok(first)
}

#[allow(clippy::disallowed_methods, reason = "a program for the terminal")]
fn many(program: &Path, seeds: u64, options: &Options) -> anyhow::Result<()> {
    let begun = Instant::now();
    let worlds = match options.world.as_deref() {
        Some(EACH) => worlds(program)?.into_iter().map(Some).collect(),
        _ => vec![options.world.clone()],
    };
    let seeds = options.from..options.from + seeds;
    let waiting: VecDeque<Run> = seeds
        .flat_map(|seed| worlds.iter().map(move |world| (seed, world.clone())))
        .map(|(seed, world)| Run { seed, world })
        .collect();
    let all = waiting.len();
    let mut tallies: BTreeMap<String, Tally> = BTreeMap::new();
    let (mut done, mut failures) = (0, Vec::new());
    play(program, waiting, |ended| {
        done += 1;
        let world = ended.run.world.clone();
        let world = word_after(&ended.output, "world").map(str::to_owned).or(world);
        let tally = tallies.entry(world.unwrap_or_default()).or_default();
        tally.seeds += 1;
        tally.took += ended.took;
        tally.simulated_ms += word_after(&ended.output, "simulated_ms")
            .and_then(|ms| ms.parse().ok())
            .unwrap_or(0);
        if !ended.is_ok {
            tally.failed += 1;
            println!("{} FAILED\n{}", ended.run.arguments().join(" "), ended.output);
            failures.push(ended.run);
        }
        if done % 40 == 0 {
            let real = begun.elapsed().as_secs_f64();
            println!("{done} of {all} seeds in {real:.0} s, {} failed", failures.len());
        }
        let late = options
            .minutes
            .is_some_and(|minutes| begun.elapsed().as_secs() >= 60 * minutes);
        match late || failures.len() >= FAILURES_SHOWN {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    })?;
    print(&tallies, begun.elapsed());
    for run in &failures {
        println!("repeat: cargo xtask sim {} --trace", run.arguments().join(" "));
    }
    if failures.is_empty() {
        Ok(())
    } else {
        bail!("{} of {done} seeds failed", failures.len())
    }
}

fn worlds(program: &Path) -> anyhow::Result<Vec<String>> {
    let output = Command::new(program).arg("--worlds").output()?;
    let text = String::from_utf8(output.stdout)?;
    Ok(text
        .lines()
        .filter_map(|line| line.split_whitespace().next().map(str::to_owned))
        .collect())
}

fn print(tallies: &BTreeMap<String, Tally>, took: Duration) {
    println!(
        "{:<10}{:>8}{:>8}{:>12}{:>12}",
        "world", "seeds", "failed", "simulated s", "s per seed"
    );
    for (world, tally) in tallies {
        println!(
            "{world:<10}{:>8}{:>8}{:>12}{:>12.1}",
            tally.seeds,
            tally.failed,
            tally.simulated_ms / 1_000,
            tally.took.as_secs_f64() / tally.seeds as f64
        );
    }
    let seeds: u64 = tallies.values().map(|tally| tally.seeds).sum();
    println!("{seeds} seeds in {:.0} s", took.as_secs_f64());
}

fn word_after<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let mut words = text.split_whitespace();
    words.find(|word| *word == name)?;
    words.next()
}
