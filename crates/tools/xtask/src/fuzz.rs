//! `cargo xtask fuzz`: coverage-guided fuzzing.
//!
//! The program in `tests/guarantees/fuzz/` contains all targets and libFuzzer. `tests/guarantees/fuzz/instrument` makes rustc add libFuzzer's counters to our own
//! crates. This needs a C++ compiler and no other tool. `--jobs` targets run at a time, each on its corpus. Inputs that reach
//! new code are kept below `target/fuzz`. `--minimize` packs the ones that matter into the repository.

mod stored;

use crate::cargo::cargo;
use crate::root;
use anyhow::{Context, bail, ensure};
use clap::Parser;
use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::Instant;
use stored::Stored;

/// An input that takes longer is a failure.
const HANGS_AFTER_SECONDS: u32 = 20;
/// Includes the tables and the corpus of libFuzzer. Each target has a smaller limit of its own.
const MEMORY_MIB_MAX: u32 = 2_048;
const SHOWN_BYTES_MAX: usize = 400;

/// Runs all targets, or one
#[derive(Parser)]
#[command(name = "cargo xtask fuzz", no_binary_name = true)]
struct Arguments {
    /// Run only this target
    target: Option<String>,
    /// Run the target with these inputs only
    files: Vec<String>,
    /// Time for each target
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    seconds: u32,
    /// Time for all targets together, without the build
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    total_seconds: Option<u32>,
    /// Targets that run at the same time
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Replace tests/guarantees/fuzz/corpus by the fewest inputs that reach the same code; keeps the inputs called found-…
    #[arg(long)]
    minimize: bool,
    /// Only add the one file to the corpus of the target, as found-NAME
    #[arg(long, value_name = "NAME", conflicts_with = "minimize")]
    keep: Option<String>,
}

/// How long targets run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Time {
    Each { seconds: u32 },
    Shared { seconds: u32 },
}

impl Time {
    /// Returns the seconds for the next target. `waiting` targets have not begun yet, the first began `gone_seconds` ago.
    fn share(self, gone_seconds: u32, waiting: usize, jobs: usize) -> u32 {
        match self {
            Time::Each { seconds } => seconds,
            Time::Shared { seconds } => {
                let left = seconds.saturating_sub(gone_seconds) as usize;
                // To libFuzzer 0 seconds mean no limit.
                (left * jobs / waiting.max(1)).clamp(1, left.max(1)) as u32
            }
        }
    }
}

/// The built program and its folders.
struct Fuzzer {
    program: PathBuf,
    /// `target/fuzz`.
    folder: PathBuf,
    scratch: Scratch,
}

/// A folder for the files that targets write, in memory if the system has `/dev/shm`. It is removed at the end.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> anyhow::Result<Self> {
        let in_memory = PathBuf::from("/dev/shm");
        let parent = if in_memory.is_dir() {
            in_memory
        } else {
            std::env::temp_dir()
        };
        let folder = parent.join(format!("muster-fuzz-{}", std::process::id()));
        fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
        Ok(Self(folder))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            eprintln!("xtask: cannot remove {}: {error}", self.0.display());
        }
    }
}

struct Target {
    name: String,
    input_bytes_max: u32,
}

/// The result of one target.
struct Outcome {
    seconds: u64,
    executions: u64,
    per_second: u64,
    /// Edges of the control flow that were reached in our own crates.
    coverage: u64,
    corpus: u64,
    memory_mib: u64,
    failure: Option<String>,
}

pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let arguments = Arguments::parse_from(arguments);
    ensure!(arguments.jobs > 0, "--jobs must be above 0");
    if let Some(name) = &arguments.keep {
        let (Some(target), [file]) = (&arguments.target, arguments.files.as_slice()) else {
            bail!("--keep needs a target and one file");
        };
        return Stored::of(&root(), target).keep(name, &root().join(file));
    }
    let time = match arguments.total_seconds {
        Some(seconds) => Time::Shared { seconds },
        None => Time::Each {
            seconds: arguments.seconds,
        },
    };
    let fuzzer = Fuzzer::build()?;
    let mut targets = fuzzer.targets()?;
    if let Some(name) = &arguments.target {
        let all: Vec<_> = targets.iter().map(|target| target.name.clone()).collect();
        targets.retain(|target| target.name == *name);
        ensure!(!targets.is_empty(), "no target {name:?}; there are {}", all.join(", "));
    }
    match targets.as_slice() {
        [target] if !arguments.files.is_empty() => fuzzer.repeat(target, &arguments.files),
        _ if arguments.minimize => targets.iter().try_for_each(|target| fuzzer.minimize(target)),
        _ => fuzzer.fuzz_all(targets, time, arguments.jobs),
    }
}

impl Fuzzer {
    fn build() -> anyhow::Result<Self> {
        let folder = root().join("target/fuzz");
        let begun = now();
        let status = cargo()
            .args(["build", "--locked", "--package", "muster-fuzz", "--bin", "muster-fuzz"])
            .args(["--features", "engine", "--profile", "fuzz", "--target-dir"])
            .arg(&folder)
            .env(
                "RUSTC_WORKSPACE_WRAPPER",
                root().join("tests/guarantees/fuzz/instrument"),
            )
            .status()
            .context("cargo build")?;
        ensure!(status.success(), "the targets do not build; a C++ compiler is needed");
        println!("built in {} s", begun.elapsed().as_secs());
        Ok(Self {
            program: folder.join("fuzz/muster-fuzz"),
            folder,
            scratch: Scratch::new()?,
        })
    }

    fn targets(&self) -> anyhow::Result<Vec<Target>> {
        let output = Command::new(&self.program).arg("--list").output().context("--list")?;
        let text = String::from_utf8(output.stdout).context("--list")?;
        let target = |line: &str| {
            let mut columns = line.split('\t');
            Some(Target {
                name: columns.next()?.to_owned(),
                input_bytes_max: columns.next()?.parse().ok()?,
            })
        };
        let targets: Option<Vec<_>> = text.lines().map(target).collect();
        targets
            .filter(|targets| !targets.is_empty())
            .context("the program lists no targets")
    }

    fn command(&self, target: &Target) -> Command {
        let mut command = Command::new(&self.program);
        command
            .arg(format!("--target={}", target.name))
            .arg(format!("-max_len={}", target.input_bytes_max))
            // By default no input is longer than the longest seed during the first hundred thousand runs.
            .arg("-len_control=0")
            .arg(format!("-timeout={HANGS_AFTER_SECONDS}"))
            .arg(format!("-rss_limit_mb={MEMORY_MIB_MAX}"))
            .arg(format!(
                "-artifact_prefix={}/findings/{}-",
                self.folder.display(),
                target.name
            ))
            .env("TMPDIR", &self.scratch.0)
            .env("RUST_BACKTRACE", "1")
            .current_dir(root());
        command
    }

    /// The folder for inputs that reach new code.
    fn grown(&self, target: &Target) -> PathBuf {
        self.folder.join("corpus").join(&target.name)
    }

    fn repeat(&self, target: &Target, files: &[String]) -> anyhow::Result<()> {
        // The files may be stored inputs.
        Stored::of(&root(), &target.name).unpack()?;
        let status = self.command(target).args(files).status().context(target.name.clone())?;
        ensure!(status.success(), "{} failed", target.name);
        println!("{} passed", target.name);
        Ok(())
    }

    fn fuzz_all(&self, targets: Vec<Target>, time: Time, jobs: usize) -> anyhow::Result<()> {
        match time {
            Time::Each { seconds } => println!("{} targets, {seconds} s each, {jobs} at a time", targets.len()),
            Time::Shared { seconds } => println!("{} targets, {seconds} s in total, {jobs} at a time", targets.len()),
        }
        println!(
            "{:16} {:>7} {:>12} {:>8} {:>7} {:>7} {:>6}",
            "target", "seconds", "executions", "per s", "edges", "corpus", "MiB"
        );
        let waiting = Mutex::new(VecDeque::from(targets));
        let failures = Mutex::new(Vec::new());
        let begun = now();
        let next = || {
            let mut waiting = waiting.lock().expect("nobody panics with it");
            let gone_seconds = begun.elapsed().as_secs_f32().ceil() as u32;
            let seconds = time.share(gone_seconds, waiting.len(), jobs);
            waiting.pop_front().map(|target| (target, seconds))
        };
        std::thread::scope(|scope| {
            for _ in 0..jobs {
                scope.spawn(|| {
                    while let Some((target, seconds)) = next() {
                        let failure = match self.fuzz(&target, seconds) {
                            Ok(outcome) => outcome.print(&target),
                            Err(error) => Some(format!("{}: {error:#}", target.name)),
                        };
                        failures.lock().expect("nobody panics with it").extend(failure);
                    }
                });
            }
        });
        let failures = failures.into_inner().expect("nobody panics with it");
        println!("{} s in total", begun.elapsed().as_secs());
        failures.iter().for_each(|failure| println!("\n{failure}"));
        ensure!(failures.is_empty(), "{} targets failed", failures.len());
        Ok(())
    }

    fn fuzz(&self, target: &Target, seconds: u32) -> anyhow::Result<Outcome> {
        let (grown, logs) = (self.grown(target), self.folder.join("logs"));
        for folder in [&grown, &logs, &self.folder.join("findings")] {
            fs::create_dir_all(folder)?;
        }
        let path = logs.join(format!("{}.log", target.name));
        let log = fs::File::create(&path)?;
        let begun = now();
        let status = self
            .command(target)
            .args([format!("-max_total_time={seconds}"), "-print_final_stats=1".to_owned()])
            .args([&grown, Stored::of(&root(), &target.name).unpack()?])
            .stdout(Stdio::from(log.try_clone()?))
            .stderr(Stdio::from(log))
            .status()?;
        let log = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
        let mut outcome = Outcome::read(&log);
        outcome.seconds = begun.elapsed().as_secs();
        if !status.success() {
            outcome.failure = Some(failure(target, &log, &path));
        }
        Ok(outcome)
    }

    /// Replaces the corpus in the repository. libFuzzer's merge takes the smallest inputs first and keeps each that reaches new
    /// code.
    fn minimize(&self, target: &Target) -> anyhow::Result<()> {
        let (stored, grown) = (Stored::of(&root(), &target.name), self.grown(target));
        let merged = self.folder.join("merged").join(&target.name);
        if merged.exists() {
            fs::remove_dir_all(&merged)?;
        }
        for folder in [&merged, &grown] {
            fs::create_dir_all(folder)?;
        }
        let output = self
            .command(target)
            .arg("-merge=1")
            .args([&merged, stored.unpack()?, &grown])
            .output()?;
        ensure!(
            output.status.success(),
            "{}: merging failed:\n{}",
            target.name,
            String::from_utf8_lossy(&output.stderr)
        );
        println!("{:16} {}", target.name, stored.pack(&merged)?);
        Ok(())
    }
}

impl Outcome {
    /// Reads the statistics and the last progress line of libFuzzer.
    fn read(log: &str) -> Self {
        let stat = |name: &str| {
            let line = log
                .lines()
                .rev()
                .find_map(|line| line.strip_prefix("stat::")?.strip_prefix(name));
            line.and_then(|rest| rest.trim_start_matches(':').trim().parse().ok())
                .unwrap_or(0)
        };
        let progress = log
            .lines()
            .rev()
            .find(|line| line.starts_with('#') && line.contains(" cov: "));
        let shown = |name: &str| {
            let mut words = progress.unwrap_or_default().split_whitespace();
            words.find(|word| *word == name)?;
            words.next()?.split('/').next()?.parse().ok()
        };
        Self {
            seconds: 0,
            executions: stat("number_of_executed_units"),
            per_second: stat("average_exec_per_sec"),
            coverage: shown("cov:").unwrap_or(0),
            corpus: shown("corp:").unwrap_or(0),
            memory_mib: stat("peak_rss_mb"),
            failure: None,
        }
    }

    fn print(self, target: &Target) -> Option<String> {
        println!(
            "{:16} {:>7} {:>12} {:>8} {:>7} {:>7} {:>6}{}",
            target.name,
            self.seconds,
            self.executions,
            self.per_second,
            self.coverage,
            self.corpus,
            self.memory_mib,
            if self.failure.is_some() { "  FAILED" } else { "" }
        );
        self.failure
    }
}

/// Describes a failure: the message, the input, and the command that repeats it.
fn failure(target: &Target, log: &str, path: &Path) -> String {
    let what: Vec<&str> = log
        .lines()
        .skip_while(|line| !line.contains("panicked at") && !line.starts_with("==") && !line.contains("ERROR"))
        .take(8)
        .collect();
    let found = log
        .lines()
        .rev()
        .find_map(|line| line.split_once("Test unit written to "));
    let Some((_, input)) = found else {
        return format!("{}: failed; see {}\n{}", target.name, path.display(), what.join("\n"));
    };
    let shown = fs::read(input).unwrap_or_default();
    let shown = shown[..shown.len().min(SHOWN_BYTES_MAX)].escape_ascii().to_string();
    format!(
        "{}: {}\ninput: {shown}\nrepeat: cargo xtask fuzz {} {input}",
        target.name,
        what.join("\n"),
        target.name
    )
}

#[allow(
    clippy::disallowed_methods,
    reason = "a program for the terminal prints how long it takes"
)]
fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_result_is_read_from_the_last_lines_of_the_log() {
        let log = "#2\tINITED cov: 5 ft: 6 corp: 1/1b\n#4096\tpulse  cov: 1234 ft: 5678 corp: 90/12Kb lim: 4096 exec/s: 99\nDone 5000 runs\nstat::number_of_executed_units: 5000\nstat::average_exec_per_sec:     83\nstat::peak_rss_mb:              61\n";
        let read = Outcome::read(log);
        let figures = (
            read.executions,
            read.per_second,
            read.coverage,
            read.corpus,
            read.memory_mib,
        );
        assert_eq!(figures, (5_000, 83, 1_234, 90, 61));
    }

    #[test]
    fn targets_that_share_their_time_use_all_of_it() {
        let shared = Time::Shared { seconds: 180 };
        for (targets, jobs, overhead_seconds) in [(21, 2, 0), (21, 1, 1), (3, 4, 0), (500, 2, 0)] {
            // When each job ends.
            let mut ends = vec![0_u32; jobs];
            for waiting in (1..=targets).rev() {
                let next = ends.iter_mut().min().expect("there is a job");
                *next += shared.share(*next, waiting, jobs) + overhead_seconds;
            }
            let end = ends.into_iter().max().expect("there is a job");
            let late = if targets == 500 { 250 } else { 180 + overhead_seconds };
            assert!((170..=late).contains(&end), "{targets} targets end after {end} s");
        }
        assert_eq!(Time::Each { seconds: 60 }.share(1_000, 3, 2), 60);
    }

    #[test]
    fn a_failure_contains_its_input_and_the_command_that_repeats_it() {
        let target = Target {
            name: "udp".to_owned(),
            input_bytes_max: 1,
        };
        let log = "#1 READ\nthread 'main' panicked at crates/formats/wire/src/udp.rs:7:9:\nlonger\nartifact_prefix='x'; Test unit written to /findings/udp-crash-1\n";
        let text = failure(&target, log, Path::new("/logs/udp.log"));
        assert!(
            text.contains("panicked at crates/formats/wire/src/udp.rs:7:9"),
            "{text}"
        );
        assert!(
            text.ends_with("repeat: cargo xtask fuzz udp /findings/udp-crash-1"),
            "{text}"
        );
    }
}
