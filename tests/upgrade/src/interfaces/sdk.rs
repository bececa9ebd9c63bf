//! The public items of `muster-sdk`, from its source code.
//!
//! A test that only compiles would not do: in a workspace, each crate gets the features that any other crate asks for.

use super::Interfaces;
use anyhow::Context;
use quote::ToTokens;
use regex_lite::Regex;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use syn::{Attribute, Fields, FnArg, ImplItem, Item, Signature, Type, UseTree, Visibility};

/// The folders of the SDK and of the crates whose items it exports or uses in signatures.
const CRATES: [&str; 5] = ["sdk", "admin-model", "calls", "model", "outbound"];

/// A module or an item, such as `muster_sdk::client::Client`.
type ItemPath = Vec<String>;

/// The items of each module.
#[derive(Default)]
struct Modules(BTreeMap<ItemPath, Vec<Item>>);

/// Returns the folder of a crate. Releases before 0.3.0 have no groups.
fn crate_folder(source: &Path, name: &str) -> PathBuf {
    let crates = source.join("crates");
    let in_groups = ["base", "formats", "client"].map(|group| crates.join(group).join(name));
    let found = in_groups.into_iter().find(|folder| folder.exists());
    found.unwrap_or_else(|| crates.join(name))
}

/// Returns the interfaces of the kind `sdk` of the workspace in `source`.
///
/// # Errors
/// Fails if the source code cannot be read.
pub fn of_sdk(source: &Path) -> anyhow::Result<Interfaces> {
    let mut modules = Modules::default();
    for name in CRATES {
        let folder = crate_folder(source, name).join("src");
        if folder.exists() {
            modules.load(
                vec![format!("muster_{}", name.replace('-', "_"))],
                &folder.join("lib.rs"),
                &folder,
            )?;
        }
    }
    let mut all = Interfaces::default();
    modules.add_exports(&mut all, "muster_sdk", &["muster_sdk".to_owned()], true);
    modules.add_model(&mut all);
    let manifest = fs::read_to_string(crate_folder(source, "sdk").join("Cargo.toml"))?;
    let features = manifest.lines().skip_while(|line| *line != "[features]").skip(1);
    let features = features
        .take_while(|line| !line.starts_with('['))
        .filter(|line| !line.starts_with('#'));
    all.add(
        "sdk features".to_owned(),
        features.filter_map(|line| Some(line.split_once(" = ")?.0.to_owned())),
    );
    Ok(all)
}

impl Modules {
    fn load(&mut self, module: ItemPath, file: &Path, folder: &Path) -> anyhow::Result<()> {
        let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
        let mut items = syn::parse_file(&text)?.items;
        items.extend(expand_macros(&items)?);
        for item in &items {
            if let Item::Mod(child) = item
                && child.content.is_none()
                && child.ident != "tests"
            {
                let inner = folder.join(child.ident.to_string());
                let file = Some(inner.with_extension("rs")).filter(|file| file.exists());
                let file = file.unwrap_or_else(|| inner.join("mod.rs"));
                self.load(joined(&module, &child.ident.to_string()), &file, &inner)?;
            }
        }
        self.0.insert(module, items);
        Ok(())
    }

    fn items(&self, module: &[String]) -> &[Item] {
        self.0.get(module).map_or(&[], Vec::as_slice)
    }

    /// Follows `use` from a path as `module` writes it to the definition.
    fn resolve(&self, module: &[String], path: &[String]) -> ItemPath {
        let mut at = module.to_vec();
        for (position, name) in path.iter().enumerate() {
            let mut imports = self.items(&at).iter().flat_map(imports);
            at = match name.as_str() {
                "crate" => at[..1].to_vec(),
                "self" => at,
                "super" => at[..at.len() - 1].to_vec(),
                _ if position == 0 && name.starts_with("muster_") => vec![name.clone()],
                _ if self.0.contains_key(&joined(&at, name)) => joined(&at, name),
                _ => match imports.find(|(alias, target)| alias == name && target[0] != *name) {
                    Some((_, target)) => self.resolve(&at, &target),
                    None => joined(&at, name),
                },
            };
        }
        at
    }

    /// Returns the public names of a module, each with its definition and whether it exists without a feature.
    fn exports(&self, module: &[String]) -> Vec<(String, ItemPath, bool)> {
        let mut exports = Vec::new();
        for item in self.items(module) {
            if let Some((attributes, Visibility::Public(_), name)) = head(item) {
                let names = name
                    .into_iter()
                    .chain(imports(item).into_iter().map(|(alias, _)| alias));
                let export = |name: String| {
                    let definition = self.resolve(module, std::slice::from_ref(&name));
                    (name, definition, condition(attributes).is_empty())
                };
                exports.extend(names.map(export));
            }
        }
        exports
    }

    fn add_exports(&self, all: &mut Interfaces, prefix: &str, module: &[String], is_default: bool) {
        for (name, definition, needs_no_feature) in self.exports(module) {
            let (name, is_default) = (format!("{prefix}::{name}"), is_default && needs_no_feature);
            let default = is_default.then(|| "needs no feature".to_owned());
            all.add(
                format!("sdk {name}"),
                self.parts(&definition).into_iter().chain(default),
            );
            self.add_exports(all, &name, &definition, is_default);
        }
    }

    /// Adds the types of `muster-model` that programs need to call the SDK.
    fn add_model(&self, all: &mut Interfaces) {
        let words = |parts: &mut dyn Iterator<Item = &String>| -> BTreeSet<String> {
            let words = parts.flat_map(|part| part.split(|letter: char| !letter.is_alphanumeric()));
            words.map(str::to_owned).collect()
        };
        // The SDK has types of its own with the same names.
        let imported = self.0.values().flatten().flat_map(imports);
        let imported: BTreeSet<String> = imported
            .filter(|(_, path)| path[0] == "muster_model")
            .map(|(name, _)| name)
            .collect();
        let mut used = &words(&mut all.0.values().flatten()) & &imported;
        let mut others = self.exports(&["muster_model".to_owned()]);
        while let Some(position) = others.iter().position(|(name, ..)| used.contains(name)) {
            let (name, definition, _) = others.swap_remove(position);
            let parts = self.parts(&definition);
            used.extend(words(&mut parts.iter()));
            all.add(format!("sdk muster_model::{name}"), parts);
        }
    }

    /// Returns the fields, variants, functions and traits of an item.
    fn parts(&self, definition: &[String]) -> Vec<String> {
        let Some((name, module)) = definition.split_last() else {
            return Vec::new();
        };
        let is_it = |item: &&Item| head(item).is_some_and(|(.., other)| other.as_ref() == Some(name));
        let mut parts: Vec<String> = self.items(module).iter().filter(is_it).flat_map(declared).collect();
        for (module, items) in &self.0 {
            for item in items {
                if let Item::Impl(block) = item
                    && let Type::Path(target) = &*block.self_ty
                    && let path = target.path.segments.iter().map(|segment| segment.ident.to_string())
                    && self.resolve(module, &path.collect::<ItemPath>()) == definition
                {
                    parts.extend(implemented(block));
                }
            }
        }
        parts
    }
}

/// Returns the items that the macros of a file declare, if they take the name of a type as `$name`.
fn expand_macros(items: &[Item]) -> anyhow::Result<Vec<Item>> {
    let macros = items.iter().filter_map(|item| match item {
        Item::Macro(item) => Some(item),
        _ => None,
    });
    let (definitions, calls): (Vec<_>, Vec<_>) = macros.partition(|item| item.ident.is_some());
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

/// Returns the attributes, the visibility and the name of an item. A `use` has no name of its own.
fn head(item: &Item) -> Option<(&[Attribute], &Visibility, Option<String>)> {
    let (attributes, visibility, name) = match item {
        Item::Use(item) => return Some((&item.attrs, &item.vis, None)),
        Item::Const(item) => (&item.attrs, &item.vis, &item.ident),
        Item::Enum(item) => (&item.attrs, &item.vis, &item.ident),
        Item::Fn(item) => (&item.attrs, &item.vis, &item.sig.ident),
        Item::Mod(item) => (&item.attrs, &item.vis, &item.ident),
        Item::Static(item) => (&item.attrs, &item.vis, &item.ident),
        Item::Struct(item) => (&item.attrs, &item.vis, &item.ident),
        Item::Trait(item) => (&item.attrs, &item.vis, &item.ident),
        Item::Type(item) => (&item.attrs, &item.vis, &item.ident),
        _ => return None,
    };
    Some((attributes, visibility, Some(name.to_string())))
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
            UseTree::Name(last) => found.push((last.ident.to_string(), joined(&path, &last.ident.to_string()))),
            UseTree::Rename(last) => found.push((last.rename.to_string(), joined(&path, &last.ident.to_string()))),
            UseTree::Glob(_) => {}
        }
    }
    found
}

fn declared(item: &Item) -> Vec<String> {
    let mut parts = match item {
        Item::Struct(item) => fields("field ", &item.fields, false),
        Item::Enum(item) => {
            let of_variant = |variant: &syn::Variant| {
                let fields = fields(&format!("variant {}.", variant.ident), &variant.fields, true);
                [vec![format!("variant {}", variant.ident)], fields].concat()
            };
            item.variants.iter().flat_map(of_variant).collect()
        }
        Item::Trait(item) => {
            let of_function = |member: &syn::TraitItem| match member {
                syn::TraitItem::Fn(function) => Some(signature(&function.sig)),
                _ => None,
            };
            item.items.iter().filter_map(of_function).collect()
        }
        Item::Fn(item) => vec![signature(&item.sig)],
        Item::Const(item) => vec![text(&item.ty)],
        Item::Type(item) => vec![text(&item.ty)],
        _ => Vec::new(),
    };
    for attribute in head(item).into_iter().flat_map(|(attributes, ..)| attributes) {
        if let Some(traits) = text(&attribute.meta).strip_prefix("derive(") {
            parts.extend(
                traits
                    .trim_end_matches(')')
                    .split(',')
                    .map(|name| format!("impl {name}")),
            );
        }
    }
    parts
}

fn fields(prefix: &str, fields: &Fields, are_public: bool) -> Vec<String> {
    let numbered = fields.iter().enumerate();
    let public = numbered.filter(|(_, field)| are_public || matches!(field.vis, Visibility::Public(_)));
    let described = public.map(|(number, field)| {
        let name = field
            .ident
            .as_ref()
            .map_or_else(|| number.to_string(), ToString::to_string);
        format!("{prefix}{name}: {}", text(&field.ty))
    });
    described.collect()
}

fn implemented(block: &syn::ItemImpl) -> Vec<String> {
    if let Some((name, _)) = &block.trait_ {
        return vec![format!("{}impl {}", condition(&block.attrs), text(name))];
    }
    let member = |member: &ImplItem| match member {
        ImplItem::Fn(function) if matches!(function.vis, Visibility::Public(_)) => {
            Some(condition(&function.attrs) + &signature(&function.sig))
        }
        ImplItem::Const(value) if matches!(value.vis, Visibility::Public(_)) => Some(format!(
            "{}const {}: {}",
            condition(&value.attrs),
            value.ident,
            text(&value.ty)
        )),
        _ => None,
    };
    block
        .items
        .iter()
        .filter_map(member)
        .map(|part| condition(&block.attrs) + &part)
        .collect()
}

/// Returns a signature without the names of its arguments.
fn signature(signature: &Signature) -> String {
    let argument = |argument: &FnArg| match argument {
        FnArg::Receiver(receiver) => text(receiver).trim_start_matches("mut ").to_owned(),
        FnArg::Typed(typed) => text(&typed.ty),
    };
    let arguments: Vec<String> = signature.inputs.iter().map(argument).collect();
    let kind = if signature.asyncness.is_some() {
        "async fn"
    } else {
        "fn"
    };
    let (generics, output) = (text(&signature.generics), text(&signature.output));
    format!("{kind} {}{generics}({}){output}", signature.ident, arguments.join(","))
}

/// Returns the `cfg` attributes, or nothing if the item always exists.
fn condition(attributes: &[Attribute]) -> String {
    let conditions = attributes.iter().filter(|attribute| attribute.path().is_ident("cfg"));
    conditions.map(|attribute| text(&attribute.meta) + " ").collect()
}

/// Returns code without the modules in paths, and with spaces only between words.
fn text(code: &impl ToTokens) -> String {
    static NOISE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\b[a-z_0-9]+ :: ").expect("a valid pattern"));
    static SPACES: LazyLock<Regex> = LazyLock::new(|| Regex::new(r" *([^\w ]) *").expect("a valid pattern"));
    let code = code.to_token_stream().to_string();
    SPACES.replace_all(&NOISE.replace_all(&code, ""), "$1").into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sdk(root: &str, client: &str) -> Interfaces {
        let folder = tempfile::tempdir().unwrap();
        let sdk = folder.path().join("crates/sdk");
        fs::create_dir_all(sdk.join("src")).unwrap();
        for (file, text) in [("Cargo.toml", ""), ("src/lib.rs", root), ("src/client.rs", client)] {
            fs::write(sdk.join(file), text).unwrap();
        }
        of_sdk(folder.path()).unwrap()
    }

    #[test]
    fn an_item_is_gone_if_it_needs_a_feature_or_has_another_signature_but_not_if_it_moves() {
        let client =
            "#[derive(Clone)] pub struct Client; impl Client { pub fn get(&self, key: u8) -> std::io::Error {} }";
        let released = sdk("mod client; pub use client::Client;", client);
        let moved = "pub struct Client; impl Clone for Client {} mod client;";
        let moved = sdk(
            moved,
            "use crate::Client; impl Client { pub fn get(&self, id: u8) -> Error {} }",
        );
        assert_eq!(released.gone(&["sdk"], &moved), [""; 0]);
        let root = r#"mod client; #[cfg(feature = "x")] pub use client::Client;"#;
        assert_eq!(
            released.gone(&["sdk"], &sdk(root, &client.replace("u8", "u16"))),
            [
                "sdk muster_sdk::Client: fn get(&self,u8)->Error",
                "sdk muster_sdk::Client: needs no feature"
            ]
        );
    }
}
