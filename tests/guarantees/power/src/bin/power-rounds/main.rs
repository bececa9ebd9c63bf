//! Simulates power failures of a cluster of three real nodes while many clients write to it.
//!
//! A *life* starts with empty disks and consists of several rounds. In a *round*, clients write, power fails, all nodes start
//! again, and the result is checked.
//!
//! - [`plan`]: what fails in a round, from the seed
//! - [`rig`]: the nodes and their disks
//! - [`clients`]: the clients and the state that they expect
//! - [`check`]: the checks after each round
//! - [`round`]: one complete round
//! - [`tally`]: the counts of a run
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

mod check;
mod clients;
mod plan;
mod rig;
mod round;
mod tally;

use anyhow::Context;
use clap::Parser;
use clients::Book;
use muster_power::Random;
use plan::Plan;
use rig::Rig;
use round::Life;
use std::process::ExitCode;
use std::time::{Duration, Instant};
use tally::Tally;

/// Simulates power failures of a cluster while clients write to it.
#[derive(Parser, Debug)]
struct Arguments {
    /// The number of rounds.
    #[arg(long, default_value_t = 20)]
    rounds: u64,
    /// Starts no new round after this many seconds. The time for building and the first start does not count.
    #[arg(long)]
    seconds: Option<u64>,
    /// Repeats which nodes fail and what data is lost, but not the timing of the processes.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of rounds before all disks are emptied.
    #[arg(long, default_value_t = 25)]
    rounds_per_life: u64,
    /// Runs only rounds of this kind.
    #[arg(long)]
    only: Option<plan::Kind>,
    /// An additional setting of the nodes, as key=value.
    #[arg(long = "set")]
    settings: Vec<String>,
    /// Prints each round.
    #[arg(long)]
    verbose: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    let mut tally = Tally::new(arguments.verbose);
    let run = runtime
        .map_err(anyhow::Error::from)
        .and_then(|runtime| runtime.block_on(run(&arguments, &mut tally)));
    print!("{}", tally.table());
    println!("{}", tally.json());
    match run {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("FAILED {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: &Arguments, tally: &mut Tally) -> anyhow::Result<()> {
    let book = Book::new();
    tally.of(book.counts.clone());
    let mut rig = Rig::new(&arguments.settings).await?;
    #[allow(clippy::disallowed_methods, reason = "`--seconds` limits the real time")]
    let begun = Instant::now();
    let over = || {
        arguments
            .seconds
            .is_some_and(|seconds| begun.elapsed() > Duration::from_secs(seconds))
    };
    for number in 0.. {
        let seed = arguments.seed.wrapping_add(number);
        let mut random = Random::new(seed);
        let done = tally.rounds();
        let mut life = Life::begin(&mut rig, &mut random, tally, &book, number > 0)
            .await
            .with_context(|| format!("life {seed}, at its beginning"))?;
        for round in 0..arguments.rounds_per_life {
            if tally.rounds() >= arguments.rounds || over() {
                return Ok(());
            }
            let plan = Plan::draw(&mut random, arguments.only);
            if arguments.verbose {
                println!("life {seed} round {round}: {plan}");
            }
            if let Err(error) = life.round(&mut rig, &plan, &mut random, tally).await {
                rig.keep();
                let repeat = format!(
                    "cargo xtask power --jobs 1 --seed {seed} --rounds {}",
                    tally.rounds() - done + 1
                );
                return Err(error.context(format!(
                    "life {seed} round {round}: {plan}\nfolders and logs: {}\nrepeat: {repeat}\n",
                    rig.folder().display()
                )));
            }
            tally.round(plan.kind);
        }
    }
    Ok(())
}
