//! Follows each path to the file that defines the item.

use super::cycles::Uses;
use super::source::{Module, Segments};

/// Re-exports that lead back to themselves end here.
const HOPS_MAX: usize = 16;

/// What a name refers to.
enum Meaning {
    Module(usize),
    /// An item, with the module that defines it.
    Item(usize, String),
}

/// Returns which file names an item of which other file.
pub(super) fn uses(modules: &[Module]) -> Uses {
    let mut uses = Uses::new();
    for (index, module) in modules.iter().enumerate() {
        for path in &module.named {
            let Some(Meaning::Item(home, name)) = follow(modules, index, path, HOPS_MAX) else {
                continue;
            };
            let used = &modules[home].file;
            if *used != module.file {
                uses.entry((module.file.clone(), used.clone()))
                    .or_default()
                    .insert(name);
            }
        }
    }
    uses
}

/// Follows a path as code in the module `from` writes it. Returns `None` for paths into other crates and for local names.
fn follow(modules: &[Module], from: usize, path: &Segments, hops: usize) -> Option<Meaning> {
    let hops = hops.checked_sub(1)?;
    let mut at = from;
    for (position, name) in path.iter().enumerate() {
        let is_last = position + 1 == path.len();
        at = match name.as_str() {
            "crate" => 0,
            "self" => at,
            "super" => modules[at].parent,
            name => match look_up(modules, at, name, is_last, hops) {
                Some(Meaning::Module(module)) => module,
                // What follows is a variant or an associated item.
                Some(item) => return Some(item),
                // A macro of this module makes the item.
                None if position > 0 => return Some(Meaning::Item(at, name.to_owned())),
                None => return None,
            },
        };
    }
    Some(Meaning::Module(at))
}

/// Finds `name` in a module. An item and a module can have the same name: the last segment of a path means the item.
fn look_up(modules: &[Module], at: usize, name: &str, is_last: bool, hops: usize) -> Option<Meaning> {
    let module = &modules[at];
    let item = || {
        module
            .defined
            .contains(name)
            .then(|| Meaning::Item(at, name.to_owned()))
    };
    let child = || module.children.get(name).copied().map(Meaning::Module);
    let own = if is_last {
        item().or_else(child)
    } else {
        child().or_else(item)
    };
    own.or_else(|| follow(modules, at, module.imported.get(name)?, hops))
        .or_else(|| {
            module
                .globs
                .iter()
                .find_map(|glob| match follow(modules, at, glob, hops)? {
                    Meaning::Module(all) if all != at => look_up(modules, all, name, is_last, hops.checked_sub(1)?),
                    _ => None,
                })
        })
}
