//! Finds the files of a crate that use each other.

use std::collections::{BTreeMap, BTreeSet};

/// The items that a file uses from another one, for each pair of files.
pub(super) type Uses = BTreeMap<(String, String), BTreeSet<String>>;

/// Returns the uses between the modules that have the same parent, each with all the files below it.
///
/// Two folders can use each other although no file is part of a cycle: `a/x.rs` uses `b.rs`, which uses `a/y.rs`.
pub(super) fn between_siblings(uses: &Uses) -> Uses {
    let mut lifted = Uses::new();
    for ((user, used), items) in uses {
        let (user, used) = (module_of(user), module_of(used));
        // A module and its parent are no siblings.
        if let Some(depth) = user.iter().zip(&used).position(|(one, other)| one != other) {
            let pair = (user[..=depth].join("::"), used[..=depth].join("::"));
            lifted.entry(pair).or_default().extend(items.iter().cloned());
        }
    }
    lifted
}

fn module_of(file: &str) -> Vec<&str> {
    match file {
        "lib.rs" | "main.rs" => Vec::new(),
        _ => file
            .trim_end_matches(".rs")
            .trim_end_matches("/mod")
            .split('/')
            .collect(),
    }
}

/// Returns the groups of files that use each other, directly or through others.
pub(super) fn cycles(uses: &Uses) -> Vec<BTreeSet<String>> {
    let users: BTreeSet<&str> = uses.keys().map(|(user, _)| user.as_str()).collect();
    let reached: BTreeMap<&str, BTreeSet<&str>> = users.iter().map(|user| (*user, reached_from(user, uses))).collect();
    let mut cycles = BTreeSet::new();
    for (file, used) in &reached {
        let back = |other: &&&str| reached.get(**other).is_some_and(|used| used.contains(file));
        let cycle: BTreeSet<String> = used.iter().filter(back).map(|file| (*file).to_owned()).collect();
        if !cycle.is_empty() {
            cycles.insert(cycle);
        }
    }
    cycles.into_iter().collect()
}

/// The files that `file` uses, directly or through others. It contains itself only if it is part of a cycle.
fn reached_from<'u>(file: &'u str, uses: &'u Uses) -> BTreeSet<&'u str> {
    let mut reached = BTreeSet::new();
    let mut open = vec![file];
    while let Some(file) = open.pop() {
        let used = uses
            .keys()
            .filter(|(user, _)| user == file)
            .map(|(_, used)| used.as_str());
        open.extend(used.filter(|used| reached.insert(*used)));
    }
    reached
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_that_use_each_other_are_one_cycle() {
        let uses = ["a b", "b c", "c a", "c d", "d e", "e d", "x a"];
        let uses = uses.iter().map(|pair| {
            let (user, used) = pair.split_once(' ').unwrap();
            ((user.to_owned(), used.to_owned()), BTreeSet::new())
        });
        let found = cycles(&uses.collect());
        let found: Vec<String> = found.iter().map(|cycle| cycle.iter().cloned().collect()).collect();
        assert_eq!(found, ["abc", "de"]);
    }

    #[test]
    fn a_folder_and_a_file_that_use_each_other_are_a_cycle() {
        let uses = [
            "a/x.rs b.rs",
            "b.rs a/y.rs",
            "a/mod.rs a/x.rs",
            "lib.rs b.rs",
            "c.rs c/z.rs",
            "c/z.rs b.rs",
        ];
        let uses = uses.iter().map(|pair| {
            let (user, used) = pair.split_once(' ').unwrap();
            ((user.to_owned(), used.to_owned()), BTreeSet::new())
        });
        let uses = uses.collect();
        assert!(cycles(&uses).is_empty());
        assert_eq!(cycles(&between_siblings(&uses)), [["a", "b"].map(str::to_owned).into()]);
    }
}
