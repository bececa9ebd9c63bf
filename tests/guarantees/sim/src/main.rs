//! Runs one seed: `muster-sim --seed 7 [--world cuts] [--trace]`. `muster-sim --worlds` lists the worlds.
//!
//! Each seed needs its own process, so that process-wide counters and random values start equal.
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

mod entropy;

use anyhow::{Context, bail};
use muster_sim::partial::Site;
use muster_sim::world::plan::worlds;
use muster_sim::world::{Plan, World};
use muster_sim::{link, repairs, sites, twins};
use std::process::ExitCode;
use std::sync::Mutex;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

const USAGE: &str = "muster-sim --seed N [--world NAME] [--at SITE] [--episodes NAME,...] [--short] [--trace] [--log], or muster-sim --worlds";

struct Arguments {
    seed: u64,
    world: Option<String>,
    /// Where all partial faults strike
    site: Option<Site>,
    /// Those of the worlds `link`, `sites`, `twins` and `repairs`
    episodes: Vec<String>,
    /// Use fewer faults and clients, and a shorter calm, for a test suite
    short: bool,
    trace: bool,
    /// Also print the log of the nodes
    log: bool,
    /// Only list the worlds
    worlds: bool,
}

fn arguments() -> anyhow::Result<Arguments> {
    let mut given = std::env::args().skip(1);
    let mut arguments = Arguments {
        seed: 0,
        world: None,
        site: None,
        episodes: Vec::new(),
        short: false,
        trace: false,
        log: false,
        worlds: false,
    };
    let mut seed = None;
    while let Some(argument) = given.next() {
        match argument.as_str() {
            "--seed" => seed = Some(given.next().context(USAGE)?.parse().context("--seed wants a number")?),
            "--world" => arguments.world = Some(given.next().context(USAGE)?),
            "--at" => {
                let site = Site::parse(&given.next().context(USAGE)?);
                arguments.site = Some(site.context("--at wants leader, follower, link or everywhere")?);
            }
            "--episodes" => arguments.episodes = given.next().context(USAGE)?.split(',').map(str::to_owned).collect(),
            "--short" => arguments.short = true,
            "--trace" => arguments.trace = true,
            "--log" => arguments.log = true,
            "--worlds" => arguments.worlds = true,
            other => bail!("no option {other:?}; {USAGE}"),
        }
    }
    if !arguments.worlds {
        arguments.seed = seed.context(USAGE)?;
    }
    Ok(arguments)
}

/// The text of the last panic.
static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

fn main() -> ExitCode {
    match run() {
        Ok(code) => code,
        Err(error) => {
            eprintln!("muster-sim: {error:#}");
            ExitCode::from(2)
        }
    }
}

fn run() -> anyhow::Result<ExitCode> {
    let arguments = arguments()?;
    if arguments.worlds {
        for (name, what_for) in worlds().chain([link::WORLD, sites::WORLD, twins::WORLD, repairs::WORLD]) {
            println!("{name:<15} {what_for}");
        }
        return Ok(ExitCode::SUCCESS);
    }
    let own_world = [link::WORLD.0, sites::WORLD.0, twins::WORLD.0, repairs::WORLD.0]
        .into_iter()
        .find(|name| arguments.world.as_deref() == Some(name));
    if arguments.log || own_world.is_some() && arguments.trace {
        // In another thread, because the random numbers that this needs would be missing in the sequence of the world.
        let listening = std::thread::spawn(|| {
            let lines = tracing_subscriber::fmt::layer()
                .with_ansi(false)
                .without_time()
                .with_writer(std::io::stdout);
            let levels = Targets::new()
                .with_default(LevelFilter::INFO)
                .with_target("muster_link::decisions", LevelFilter::DEBUG)
                .with_target("openraft", LevelFilter::ERROR);
            tracing_subscriber::registry().with(lines.with_filter(levels)).init();
        });
        listening.join().map_err(|_| anyhow::anyhow!("no log"))?;
    }
    entropy::seed(arguments.seed);
    muster_runtime::keep_to_one_thread(true);
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("{panic}");
        if let Ok(mut panics) = PANICS.lock() {
            panics.push(panic.to_string());
        }
    }));
    if let Some(world) = own_world {
        let run = match world {
            "link" => link::run,
            "sites" => sites::run,
            "twins" => twins::run,
            _ => repairs::run,
        };
        let link::Outcome {
            simulated_ms,
            summary,
            violation,
        } = run(arguments.seed, &arguments.episodes);
        println!(
            "seed {} world {world} simulated_ms {simulated_ms}: {summary}",
            arguments.seed
        );
        return Ok(verdict(violation.into_iter().collect()));
    }
    let Some(mut plan) = Plan::new(arguments.seed, arguments.world.as_deref()) else {
        let names: Vec<&str> = worlds().map(|(name, _)| name).collect();
        bail!("no such world; there are {}", names.join(", "));
    };
    for episode in &mut plan.episodes {
        episode.site = arguments.site.unwrap_or(episode.site);
    }
    if arguments.short {
        plan.shorten();
    }
    let world = plan.world;
    let outcome = World::new(arguments.seed, plan, arguments.trace).run();
    if entropy::asked() == 0 {
        bail!("nobody has asked the seeded source of random bytes: this run cannot be repeated");
    }
    println!(
        "seed {} world {world} simulated_ms {} events {} hash {:016x}: {}",
        arguments.seed, outcome.simulated_ms, outcome.events, outcome.hash, outcome.summary
    );
    let violations = outcome
        .violations
        .iter()
        .map(|it| format!("{}: {}", it.promise, it.what));
    Ok(verdict(violations.collect()))
}

/// Prints the panics and the violations.
fn verdict(violations: Vec<String>) -> ExitCode {
    let panics = PANICS.lock().map(|panics| panics.clone()).unwrap_or_default();
    let all: Vec<_> = panics
        .iter()
        .map(|panic| format!("nothing panics: {panic}"))
        .chain(violations)
        .collect();
    for violation in &all {
        println!("VIOLATION {violation}");
    }
    if all.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
