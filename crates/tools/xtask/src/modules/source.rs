//! Reads the modules of a crate: what each defines, imports and names.

use super::Files;
use anyhow::Context;
use proc_macro2::{TokenStream, TokenTree};
use std::collections::{BTreeMap, BTreeSet};
use syn::visit::{self, Visit};
use syn::{Attribute, ImplItem, Item, ItemMod, UseTree, Visibility};

/// The segments of a path such as `crate::a::b`.
pub(super) type Segments = Vec<String>;

/// One module. The first of a crate is its root.
#[derive(Default)]
pub(super) struct Module {
    pub(super) file: String,
    pub(super) parent: usize,
    pub(super) children: BTreeMap<String, usize>,
    pub(super) defined: BTreeSet<String>,
    /// What `use` brings into scope, re-exports included.
    pub(super) imported: BTreeMap<String, Segments>,
    /// The modules from which everything is imported.
    pub(super) globs: Vec<Segments>,
    /// Every path that the code or a private `use` names.
    pub(super) named: BTreeSet<Segments>,
}

/// Parses the modules that are reachable from `root`, except those for tests.
///
/// # Errors
/// Fails if a file is missing or cannot be parsed.
pub(super) fn modules(files: &Files, root: &str) -> anyhow::Result<Vec<Module>> {
    let mut modules = Vec::new();
    read(files, &mut modules, 0, root, "", &parse(files, root)?)?;
    Ok(modules)
}

/// Adds the module with these `items` and those below it. `folder` is where the files of its children are.
fn read(
    files: &Files,
    modules: &mut Vec<Module>,
    parent: usize,
    file: &str,
    folder: &str,
    items: &[Item],
) -> anyhow::Result<usize> {
    let mut reader = Reader::default();
    items.iter().for_each(|item| reader.visit_item(item));
    let index = modules.len();
    modules.push(Module {
        file: file.to_owned(),
        parent,
        ..reader.module
    });
    for child in reader.children {
        let name = child.ident.to_string();
        let below = format!("{folder}{name}/");
        let child = if let Some((_, items)) = &child.content {
            read(files, modules, index, file, &below, items)?
        } else {
            let beside = format!("{folder}{name}.rs");
            let file = if files.contains_key(&beside) {
                beside
            } else {
                format!("{below}mod.rs")
            };
            read(files, modules, index, &file, &below, &parse(files, &file)?)?
        };
        modules[index].children.insert(name, child);
    }
    Ok(index)
}

fn parse(files: &Files, file: &str) -> anyhow::Result<Vec<Item>> {
    let text = files.get(file).with_context(|| format!("{file} is missing"))?;
    Ok(syn::parse_file(text).with_context(|| file.to_owned())?.items)
}

#[derive(Default)]
struct Reader<'s> {
    module: Module,
    children: Vec<&'s ItemMod>,
}

impl Reader<'_> {
    fn import(&mut self, tree: &UseTree, before: &[String], is_private: bool) {
        let path = |name: &syn::Ident| [before, &[name.to_string()]].concat();
        match tree {
            UseTree::Path(tree) => self.import(&tree.tree, &path(&tree.ident), is_private),
            UseTree::Name(tree) if tree.ident == "self" => {
                self.bind(before.last().cloned(), before.to_vec(), is_private)
            }
            UseTree::Name(tree) => self.bind(Some(tree.ident.to_string()), path(&tree.ident), is_private),
            UseTree::Rename(tree) => self.bind(Some(tree.rename.to_string()), path(&tree.ident), is_private),
            UseTree::Glob(_) => self.module.globs.push(before.to_vec()),
            UseTree::Group(tree) => tree.items.iter().for_each(|tree| self.import(tree, before, is_private)),
        }
    }

    fn bind(&mut self, name: Option<String>, path: Segments, is_private: bool) {
        if is_private {
            self.module.named.insert(path.clone());
        }
        self.module.imported.extend(name.map(|name| (name, path)));
    }

    /// Adds the paths in the arguments of a macro or an attribute, which are not parsed: names with `::` between them.
    fn scan(&mut self, tokens: TokenStream) {
        let mut path = Segments::new();
        let mut before = String::new();
        for token in tokens {
            let text = match &token {
                TokenTree::Group(group) => {
                    self.scan(group.stream());
                    String::new()
                }
                TokenTree::Ident(name) => {
                    if before != "::" {
                        self.module.named.insert(std::mem::take(&mut path));
                    }
                    // Not a field, a method or a lifetime.
                    if !matches!(before.as_str(), "." | "'") {
                        path.push(name.to_string());
                    }
                    String::new()
                }
                TokenTree::Punct(mark) if before == ":" && mark.as_char() == ':' => "::".to_owned(),
                other => other.to_string(),
            };
            before = text;
        }
        self.module.named.insert(path);
    }
}

impl<'s> Visit<'s> for Reader<'s> {
    fn visit_item(&mut self, item: &'s Item) {
        let (attributes, name) = match item {
            Item::Const(item) => (&item.attrs, Some(&item.ident)),
            Item::Enum(item) => (&item.attrs, Some(&item.ident)),
            Item::Fn(item) => (&item.attrs, Some(&item.sig.ident)),
            Item::Impl(item) => (&item.attrs, None),
            Item::Macro(item) => (&item.attrs, item.ident.as_ref()),
            Item::Mod(item) => (&item.attrs, None),
            Item::Static(item) => (&item.attrs, Some(&item.ident)),
            Item::Struct(item) => (&item.attrs, Some(&item.ident)),
            Item::Trait(item) => (&item.attrs, Some(&item.ident)),
            Item::Type(item) => (&item.attrs, Some(&item.ident)),
            Item::Use(item) => (&item.attrs, None),
            _ => return,
        };
        if is_for_tests(attributes) {
            return;
        }
        self.module.defined.extend(name.map(ToString::to_string));
        match item {
            Item::Mod(item) => self.children.push(item),
            Item::Use(item) => self.import(&item.tree, &[], matches!(item.vis, Visibility::Inherited)),
            _ => visit::visit_item(self, item),
        }
    }

    fn visit_impl_item(&mut self, item: &'s ImplItem) {
        if !matches!(item, ImplItem::Fn(item) if is_for_tests(&item.attrs)) {
            visit::visit_impl_item(self, item);
        }
    }

    fn visit_field(&mut self, field: &'s syn::Field) {
        if !is_for_tests(&field.attrs) {
            visit::visit_field(self, field);
        }
    }

    fn visit_path(&mut self, path: &'s syn::Path) {
        let segments = path.segments.iter().map(|segment| segment.ident.to_string());
        self.module.named.insert(segments.collect());
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, called: &'s syn::Macro) {
        visit::visit_macro(self, called);
        self.scan(called.tokens.clone());
    }

    /// The texts of errors name constants, for example.
    fn visit_meta_list(&mut self, list: &'s syn::MetaList) {
        visit::visit_meta_list(self, list);
        self.scan(list.tokens.clone());
    }
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    let condition = |attribute: &Attribute| {
        attribute
            .path()
            .is_ident("cfg")
            .then(|| attribute.parse_args::<syn::Ident>())
    };
    attributes
        .iter()
        .filter_map(condition)
        .any(|name| name.is_ok_and(|name| name == "test"))
}
