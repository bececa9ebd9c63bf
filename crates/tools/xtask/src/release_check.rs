//! Compares the table of the release check in tests/README.md with `.ci/release.sh` and with the guarantees.

use crate::root;
use std::collections::BTreeSet;

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap()
}

/// Returns the first and the last cell of each row: a step, and its guarantees.
fn table() -> Vec<(String, String)> {
    let page = read("tests/README.md");
    let (_, table) = page.split_once("| step | what it runs | guarantees |\n").unwrap();
    let rows = table.lines().skip(1).take_while(|line| line.starts_with('|'));
    let ends = |row: &str| {
        let cells: Vec<&str> = row.split('|').collect();
        (cells[1].trim().replace('`', ""), cells[3].to_owned())
    };
    rows.map(ends).collect()
}

#[test]
fn a_step_of_the_release_check_covers_each_guarantee() {
    let page = read("docs/reference/guarantees.md");
    let headings = page.lines().filter_map(|line| line.strip_prefix("## G"));
    let promised: BTreeSet<u32> = headings.filter_map(|it| it.split(' ').next()?.parse().ok()).collect();
    let cells: String = table().into_iter().map(|(_, guarantees)| guarantees).collect();
    let covered: BTreeSet<u32> = cells.split([' ', ',', 'G']).filter_map(|it| it.parse().ok()).collect();
    assert!(promised.contains(&1), "{promised:?}");
    assert_eq!(covered, promised);
}

#[test]
fn the_table_has_exactly_the_steps_of_the_release_check() {
    let script = read(".ci/release.sh");
    let functions = script.lines().filter_map(|line| line.strip_suffix("() {"));
    let steps: BTreeSet<&str> = functions.filter_map(|name| name.strip_prefix("release_")).collect();
    let table = table();
    let described: BTreeSet<&str> = table.iter().map(|(step, _)| step.as_str()).collect();
    assert_eq!(described, steps);
}
