//! The modules of several crates, and what a path in one of them refers to.

use super::parts::{condition, head, is_public};
use anyhow::{Context, ensure};
use regex_lite::Regex;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use syn::{Item, ItemImpl, Type, UseTree};

/// A module or an item, such as `muster_sdk::client::Client`.
pub(super) type ItemPath = Vec<String>;

struct Module {
    items: Vec<Item>,
    /// The names that `use` brings in, each with its path.
    imports: Vec<(String, ItemPath)>,
}

/// A public name of a module.
pub(super) struct Export {
    pub(super) name: String,
    pub(super) definition: ItemPath,
    pub(super) needs_no_feature: bool,
}

#[derive(Default)]
pub(super) struct Modules(BTreeMap<ItemPath, Module>);

impl Modules {
    /// Adds the module in `file`. The files of its children are in `folder`.
    pub(super) fn load(&mut self, module: ItemPath, file: &Path, folder: &Path) -> anyhow::Result<()> {
        let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
        self.add(module, syn::parse_file(&text)?.items, folder)
    }

    fn add(&mut self, module: ItemPath, mut items: Vec<Item>, folder: &Path) -> anyhow::Result<()> {
        items.retain(|item| !matches!(item, Item::Mod(child) if condition(&child.attrs) == "cfg(test) "));
        items.extend(expand_macros(&items)?);
        for item in &mut items {
            if let Item::Mod(child) = item {
                let name = child.ident.to_string();
                let (path, inner) = (joined(&module, &name), folder.join(&name));
                if let Some((_, items)) = child.content.take() {
                    self.add(path, items, &inner)?;
                } else {
                    let file = Some(inner.with_extension("rs")).filter(|file| file.exists());
                    self.load(path, &file.unwrap_or_else(|| inner.join("mod.rs")), &inner)?;
                }
            }
        }
        let imports = items.iter().flat_map(imports).collect();
        self.0.insert(module, Module { items, imports });
        Ok(())
    }

    pub(super) fn contains(&self, module: &[String]) -> bool {
        self.0.contains_key(module)
    }

    fn items(&self, module: &[String]) -> &[Item] {
        self.0.get(module).map_or(&[], |module| &module.items)
    }

    /// Returns the public declarations of an item. With `cfg`, there can be several.
    pub(super) fn declarations(&self, definition: &[String]) -> Vec<&Item> {
        let Some((name, module)) = definition.split_last() else {
            return Vec::new();
        };
        let is_it = |item: &&Item| {
            head(item).is_some_and(|(_, visibility, other)| is_public(visibility) && other.as_ref() == Some(name))
        };
        self.items(module).iter().filter(is_it).collect()
    }

    /// Returns the `impl` blocks of each type, each with the module that it is in.
    pub(super) fn implementations(&self) -> BTreeMap<ItemPath, Vec<(&ItemPath, &ItemImpl)>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for (module, content) in &self.0 {
            for item in &content.items {
                if let Item::Impl(block) = item
                    && let Type::Path(target) = &*block.self_ty
                {
                    let target = self.resolve(module, &segments(&target.path));
                    all.entry(target).or_default().push((module, block));
                }
            }
        }
        all
    }

    /// Follows `use` from a path as `module` writes it to the definition.
    pub(super) fn resolve(&self, module: &[String], path: &[String]) -> ItemPath {
        let mut at = module.to_vec();
        for (position, name) in path.iter().enumerate() {
            let mut imports = self.0.get(&at).into_iter().flat_map(|module| &module.imports);
            at = match name.as_str() {
                "crate" => at[..1].to_vec(),
                "self" => at,
                "super" => at[..at.len() - 1].to_vec(),
                _ if position == 0 && name.starts_with("muster_") => vec![name.clone()],
                _ if self.contains(&joined(&at, name)) => joined(&at, name),
                _ => match imports.find(|(alias, target)| alias == name && target[0] != *name) {
                    Some((_, target)) => self.resolve(&at, target),
                    None => joined(&at, name),
                },
            };
        }
        at
    }

    /// # Errors
    /// Fails at `pub use module::*`, whose items would go unchecked.
    pub(super) fn exports(&self, module: &[String]) -> anyhow::Result<Vec<Export>> {
        let mut exports = Vec::new();
        for item in self.items(module) {
            let Some((attributes, _, name)) = head(item).filter(|(_, visibility, _)| is_public(visibility)) else {
                continue;
            };
            for name in name
                .into_iter()
                .chain(imports(item).into_iter().map(|(alias, _)| alias))
            {
                ensure!(name != "*", "{} exports `*`: name the items", module.join("::"));
                exports.push(Export {
                    definition: self.resolve(module, std::slice::from_ref(&name)),
                    name,
                    needs_no_feature: condition(attributes).is_empty(),
                });
            }
        }
        Ok(exports)
    }
}

pub(super) fn segments(path: &syn::Path) -> ItemPath {
    path.segments.iter().map(|segment| segment.ident.to_string()).collect()
}

/// Returns the items that the macros of a file declare, if they take the name of a type as `$name`.
fn expand_macros(items: &[Item]) -> anyhow::Result<Vec<Item>> {
    let macros = items.iter().filter_map(|item| match item {
        Item::Macro(item) => Some(item),
        _ => None,
    });
    let (definitions, calls): (Vec<_>, Vec<_>) = macros.partition(|item| item.ident.is_some());
    if calls.is_empty() {
        return Ok(Vec::new());
    }
    let (repeated, attribute) = (
        Regex::new(r"\$ *\([^)]*\) *\*")?,
        Regex::new(r#"# *\[doc *= *"(\\.|[^"\\])*"\]"#)?,
    );
    let mut expanded = Vec::new();
    for call in calls {
        let arguments = attribute.replace_all(&call.mac.tokens.to_string(), "").into_owned();
        let name = arguments.split(',').next().unwrap_or_default().trim();
        let is_called = |it: &&&syn::ItemMacro| it.ident.as_ref() == call.mac.path.get_ident();
        // The patterns are between the bodies, and do not parse.
        for body in definitions
            .iter()
            .filter(is_called)
            .flat_map(|it| it.mac.tokens.clone())
        {
            let body = repeated
                .replace_all(&body.to_string(), "")
                .replace("$ name", name)
                .replace('$', "");
            let file = syn::parse_file(body.trim_start_matches('{').strip_suffix('}').unwrap_or("?"));
            expanded.extend(file.into_iter().flat_map(|file| file.items));
        }
    }
    Ok(expanded)
}

fn joined(module: &[String], name: &str) -> ItemPath {
    [module, &[name.to_owned()]].concat()
}

/// Returns the names that a `use` brings in, each with its path.
fn imports(item: &Item) -> Vec<(String, ItemPath)> {
    let Item::Use(item) = item else {
        return Vec::new();
    };
    let (mut found, mut open) = (Vec::new(), vec![(Vec::new(), &item.tree)]);
    while let Some((path, tree)) = open.pop() {
        match tree {
            UseTree::Path(step) => open.push((joined(&path, &step.ident.to_string()), &step.tree)),
            UseTree::Group(group) => open.extend(group.items.iter().map(|tree| (path.clone(), tree))),
            UseTree::Name(last) if last.ident == "self" => {
                found.extend(path.last().map(|name| (name.clone(), path.clone())))
            }
            UseTree::Name(last) => found.push((last.ident.to_string(), joined(&path, &last.ident.to_string()))),
            UseTree::Rename(last) => found.push((last.rename.to_string(), joined(&path, &last.ident.to_string()))),
            UseTree::Glob(_) => found.push(("*".to_owned(), joined(&path, "*"))),
        }
    }
    found
}
