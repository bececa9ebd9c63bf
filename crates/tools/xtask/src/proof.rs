//! `cargo xtask proof`: runs the randomized suites that try to break the guarantees, one after another.
//!
//! These suites have no natural end, so they share a budget of minutes. Each prints what it has found and how to repeat it.

use crate::steps::{Step, run_all};
use clap::Parser;
use clap::builder::PossibleValuesParser;

/// A suite that stops after a given time.
struct Suite {
    name: &'static str,
    /// Its share of the budget is this weight divided by the weights of all chosen suites.
    weight: u64,
    /// The command of xtask for a number of minutes.
    command: fn(u64) -> String,
}

static SUITES: [Suite; 10] = [
    Suite {
        name: "sim",
        weight: 4,
        command: |minutes| format!("sim --seeds 1000000 --minutes {minutes}"),
    },
    Suite {
        name: "partial",
        weight: 2,
        command: |minutes| format!("sim --world partial --seeds 1000000 --minutes {minutes}"),
    },
    Suite {
        name: "timings",
        weight: 1,
        command: |minutes| format!("sim --world timings --seeds 1000000 --minutes {minutes}"),
    },
    Suite {
        name: "slow",
        weight: 1,
        command: |minutes| format!("sim --world slow --seeds 1000000 --minutes {minutes}"),
    },
    Suite {
        name: "sites",
        weight: 2,
        command: |minutes| format!("sim --world sites --seeds 1000000 --minutes {minutes}"),
    },
    Suite {
        name: "repairs",
        weight: 2,
        command: |minutes| format!("sim --world repairs --seeds 1000000 --minutes {minutes}"),
    },
    Suite {
        name: "histories",
        weight: 3,
        command: |minutes| format!("histories --release --seconds 30 --rounds 1000000 --minutes {minutes}"),
    },
    Suite {
        name: "power",
        weight: 2,
        command: |minutes| format!("power --release --rounds 1000000 --seconds {}", 60 * minutes),
    },
    Suite {
        name: "churn",
        weight: 2,
        command: |minutes| format!("overload churn --minutes {minutes}"),
    },
    Suite {
        name: "fuzz",
        weight: 5,
        command: |minutes| format!("fuzz --total-seconds {}", 60 * minutes),
    },
];

/// Runs the randomized suites within a budget of minutes
#[derive(Parser)]
#[command(name = "cargo xtask proof", no_binary_name = true)]
struct Arguments {
    /// Only two minutes of histories and power failures, without an optimised build
    #[arg(long, conflicts_with_all = ["long", "suites"], required_unless_present = "long")]
    short: bool,
    /// The minutes that the suites share, without their builds. Each suite gets at least one
    #[arg(long, value_name = "MINUTES", num_args = 0..=1, default_missing_value = "480")]
    long: Option<u32>,
    /// The suites [default: all]
    #[arg(value_parser = PossibleValuesParser::new(SUITES.iter().map(|suite| suite.name)))]
    suites: Vec<String>,
}

/// # Errors
/// Names the suites that failed. The others run nevertheless.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let arguments = Arguments::parse_from(arguments);
    let commands = match arguments.long {
        Some(minutes) => share(minutes.into(), &arguments.suites),
        None => vec![
            ("histories", "histories --short".to_owned()),
            ("power", "power --seconds 20".to_owned()),
        ],
    };
    let steps = commands
        .iter()
        .map(|(name, command)| Step::cargo(name, &format!("xtask {command}")));
    run_all(steps.collect(), false)
}

/// Returns the name and the command of each chosen suite.
fn share(minutes: u64, names: &[String]) -> Vec<(&'static str, String)> {
    let is_chosen = |suite: &&Suite| names.is_empty() || names.iter().any(|name| name == suite.name);
    let weights: u64 = SUITES.iter().filter(is_chosen).map(|suite| suite.weight).sum();
    let command = |suite: &Suite| (suite.name, (suite.command)((minutes * suite.weight / weights).max(1)));
    SUITES.iter().filter(is_chosen).map(command).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chosen_suites_share_the_whole_budget() {
        let commands = share(14, &["fuzz".to_owned(), "churn".to_owned()]);
        let expected = [
            ("churn", "overload churn --minutes 4"),
            ("fuzz", "fuzz --total-seconds 600"),
        ];
        assert_eq!(commands, expected.map(|(name, command)| (name, command.to_owned())));
    }
}
