//! The parts of an item that programs can use: fields, variants, functions and traits.

use quote::ToTokens;
use regex_lite::Regex;
use std::sync::LazyLock;
use syn::{Attribute, Field, Fields, FnArg, ImplItem, Item, Signature, Visibility};

/// Returns the attributes, the visibility and the name of an item. A `use` has no name of its own.
pub(super) fn head(item: &Item) -> Option<(&[Attribute], &Visibility, Option<String>)> {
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

pub(super) fn declared(item: &Item) -> Vec<String> {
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
    let public = numbered.filter(|(_, field)| are_public || is_public(&field.vis));
    let described = public.map(|(number, field)| format!("{prefix}{}: {}", field_name(number, field), text(&field.ty)));
    described.collect()
}

/// A field of a tuple has its number as its name.
pub(super) fn field_name(number: usize, field: &Field) -> String {
    field
        .ident
        .as_ref()
        .map_or_else(|| number.to_string(), ToString::to_string)
}

pub(super) fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

pub(super) fn implemented(block: &syn::ItemImpl) -> Vec<String> {
    if let Some((name, _)) = &block.trait_ {
        return vec![format!("{}impl {}", condition(&block.attrs), text(name))];
    }
    let member = |member: &ImplItem| match member {
        ImplItem::Fn(function) if is_public(&function.vis) => {
            Some(condition(&function.attrs) + &signature(&function.sig))
        }
        ImplItem::Const(value) if is_public(&value.vis) => Some(format!(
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
pub(super) fn condition(attributes: &[Attribute]) -> String {
    let conditions = attributes.iter().filter(|attribute| attribute.path().is_ident("cfg"));
    conditions.map(|attribute| text(&attribute.meta) + " ").collect()
}

/// Returns code without the modules in paths, and with spaces only between words.
pub(super) fn text(code: &impl ToTokens) -> String {
    static NOISE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\b[a-z_0-9]+ :: ").expect("a valid pattern"));
    static SPACES: LazyLock<Regex> = LazyLock::new(|| Regex::new(r" *([^\w ]) *").expect("a valid pattern"));
    let code = code.to_token_stream().to_string();
    SPACES.replace_all(&NOISE.replace_all(&code, ""), "$1").into_owned()
}
