//! `cargo xtask proof --short|--long [NAME ...]`: runs the suites that try to break the guarantees, one after another.
//!
//! CI runs the short form. The long one takes a night. Each suite is a command of its own, which prints what it found and how to
//! repeat it.

use crate::steps::{Step, run_all};
use anyhow::{bail, ensure};

/// Name, command of the short form (empty: not part of it), command of the long form.
const SUITES: &[(&str, &str, &str)] = &[
    // `cargo test` simulates some seeds of each world. More need an optimised build.
    ("sim", "", "sim --seeds 10000"),
    ("sites", "", "sim --world sites --seeds 200"),
    // Needs the real clients of `tests/compat/install.sh`.
    ("far-sites", "", "cluster --release --ignored sites::"),
    (
        "histories",
        "histories --short",
        "histories --release --seconds 30 --rounds 10",
    ),
    ("power", "power --seconds 20", "power --rounds 1000 --release"),
    // Needs an optimised build, and a machine that does nothing else.
    ("overload", "", "overload --minutes 60"),
    // CI runs a part of it in a step of its own.
    ("cluster", "", "cluster"),
    // `cargo xtask cluster` replaces 20 instances.
    ("drains", "", "cluster --release --ignored a_thousand_instances"),
    // `cargo xtask cluster` has a few of the faults.
    ("partial", "", "cluster --include-ignored partial_failures"),
    ("takeovers", "", "cluster --ignored takeovers::"),
    // Builds each release. `cargo test` opens their files and compares their interfaces.
    ("upgrade", "", "upgrade"),
    // Needs a build of its own. `cargo test` replays what it has found.
    ("fuzz", "", "fuzz --seconds 1800"),
    ("mutate", "mutate --check", "mutate"),
];

/// # Errors
/// Names the suites that failed. The others run nevertheless.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    let known: Vec<&str> = SUITES.iter().map(|(name, ..)| *name).collect();
    let (options, names): (Vec<&String>, Vec<&String>) = arguments.iter().partition(|word| word.starts_with("--"));
    let is_long = match options.as_slice() {
        [option] if *option == "--short" => false,
        [option] if *option == "--long" => true,
        _ => bail!("--short or --long is missing; suites: {}", known.join(", ")),
    };
    for name in &names {
        ensure!(
            known.contains(&name.as_str()),
            "no suite {name:?}; there are {}",
            known.join(", ")
        );
    }
    let chosen = SUITES
        .iter()
        .filter(|(suite, ..)| names.is_empty() || names.iter().any(|name| name == suite));
    let steps = chosen.filter_map(|(name, short, long)| {
        let command = if is_long { long } else { short };
        (!command.is_empty()).then(|| Step::cargo(name, &format!("xtask {command}")))
    });
    run_all(steps.collect(), false)
}
