//! Runs commands one after another, with the time that each takes and how to repeat the ones that fail.

use crate::cargo::cargo;
use anyhow::bail;
use std::time::{Duration, Instant};

/// One call of cargo.
pub(crate) struct Step {
    name: &'static str,
    arguments: Vec<String>,
}

impl Step {
    /// `command` is what follows `cargo`, separated by spaces.
    pub(crate) fn cargo(name: &'static str, command: &str) -> Self {
        let arguments = command.split_whitespace().map(str::to_owned).collect();
        Self { name, arguments }
    }

    pub(crate) fn with(mut self, arguments: &[String]) -> Self {
        self.arguments.extend_from_slice(arguments);
        self
    }

    fn command(&self) -> String {
        format!("cargo {}", self.arguments.join(" "))
    }
}

/// Runs all steps. After a failure the others still run, unless `fail_fast` is set.
///
/// # Errors
/// Names the steps that failed, each with the command that repeats it.
pub(crate) fn run_all(steps: Vec<Step>, fail_fast: bool) -> anyhow::Result<()> {
    let mut failed = Vec::new();
    let mut took: Vec<(&'static str, Duration, bool)> = Vec::new();
    for step in &steps {
        println!("==> {}: {}", step.name, step.command());
        #[allow(
            clippy::disallowed_methods,
            reason = "a program for the terminal prints how long it takes"
        )]
        let begun = Instant::now();
        let status = cargo().args(&step.arguments).status();
        let is_ok = matches!(&status, Ok(status) if status.success());
        took.push((step.name, begun.elapsed(), is_ok));
        if !is_ok {
            failed.push(format!("{} (repeat: {})", step.name, step.command()));
            if fail_fast {
                break;
            }
        }
    }
    println!();
    for (name, time, is_ok) in took {
        println!(
            "{:>8.1} s  {name}  {}",
            time.as_secs_f64(),
            if is_ok { "ok" } else { "FAILED" }
        );
    }
    if !failed.is_empty() {
        bail!("failed: {}", failed.join("; "));
    }
    Ok(())
}
