//! The file `breaks.txt`, which lists what this program changes on purpose in the interfaces of the previous release.

use crate::workspace;
use anyhow::{Context, ensure};
use std::collections::BTreeSet;
use std::fs;

/// Begins the line with some words of the step for the breaks below it.
const STEP: &str = "changelog: ";

/// Returns the lines of the file, without comments.
///
/// # Errors
/// Fails if it cannot be read.
pub fn read() -> anyhow::Result<Vec<String>> {
    let file = fs::read_to_string(workspace().join("tests/upgrade/breaks.txt"))?;
    Ok(file
        .lines()
        .filter(|line| !line.starts_with('#'))
        .map(str::to_owned)
        .collect())
}

/// Checks that the newest release in `changelog` has the step for each group of `lines`.
///
/// # Errors
/// Names the group without a step.
pub fn check_steps(lines: &[String], changelog: &str) -> anyhow::Result<()> {
    let newest = changelog
        .split("\n## ")
        .nth(1)
        .context("the changelog has no release")?;
    for first in lines.split(String::is_empty).filter_map(<[_]>::first) {
        let words = first
            .strip_prefix(STEP)
            .with_context(|| format!("no line `{STEP}WORDS` precedes {first:?}"))?;
        ensure!(
            newest.contains(words),
            "the newest release in the changelog lacks {words:?}"
        );
    }
    Ok(())
}

/// Checks that the `found` breaks are exactly the listed ones of these `kinds`. The first word of a break is its kind.
///
/// # Errors
/// Names the breaks that are not listed, and the listed ones that were not found.
pub fn check(kinds: &[&str], found: Vec<String>) -> anyhow::Result<()> {
    let (mut listed, found) = (BTreeSet::from_iter(read()?), BTreeSet::from_iter(found));
    listed.retain(|line| line.split(' ').next().is_some_and(|kind| kinds.contains(&kind)));
    let lines =
        |some: &BTreeSet<String>, others| String::from_iter(some.difference(others).map(|it| format!("{it}\n")));
    ensure!(
        found == listed,
        "broken, but not in breaks.txt:\n{}in breaks.txt, but not broken:\n{}",
        lines(&found, &listed),
        lines(&listed, &found)
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_break_needs_a_step_in_the_changelog_of_the_next_release() {
        let changelog = "# Changelog\n\n## 2\n\nWrite `--new`.\n\n## 1\n\nWrite `--old`.\n";
        let has_steps =
            |lines: &[&str]| check_steps(&Vec::from_iter(lines.iter().copied().map(str::to_owned)), changelog).is_ok();
        assert!(has_steps(&["", "changelog: Write `--new`", "command a", "command b"]));
        assert!(!has_steps(&["changelog: Write `--old`", "command a"]));
        assert!(!has_steps(&["changelog: Write `--new`", "command a", "", "command b"]));
    }
}
