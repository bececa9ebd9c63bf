//! The paths in the public declarations of an item. A program gets values of these types, even if the SDK does not export them.

use super::modules::ItemPath;
use super::parts::is_public;
use quote::ToTokens;
use syn::{ImplItem, Item, ItemImpl, TraitItem, Type};

pub(super) fn in_declaration(item: &Item) -> Vec<ItemPath> {
    match item {
        Item::Struct(item) => {
            let public = item.fields.iter().filter(|field| is_public(&field.vis));
            public.flat_map(|field| paths(&field.ty)).collect()
        }
        Item::Enum(item) => {
            let fields = item.variants.iter().flat_map(|variant| &variant.fields);
            fields.flat_map(|field| paths(&field.ty)).collect()
        }
        Item::Trait(item) => {
            let of_member = |member: &TraitItem| match member {
                TraitItem::Fn(function) => paths(&function.sig),
                TraitItem::Const(value) => paths(&value.ty),
                _ => Vec::new(),
            };
            item.items.iter().flat_map(of_member).collect()
        }
        Item::Fn(item) => paths(&item.sig),
        Item::Const(item) => paths(&item.ty),
        Item::Static(item) => paths(&item.ty),
        Item::Type(item) => paths(&item.ty),
        _ => Vec::new(),
    }
}

pub(super) fn in_implementation(block: &ItemImpl) -> Vec<ItemPath> {
    let of_member = |member: &ImplItem| match member {
        ImplItem::Fn(function) if is_public(&function.vis) => paths(&function.sig),
        ImplItem::Const(value) if is_public(&value.vis) => paths(&value.ty),
        // `<Inner as Trait>::Output` does not expose `Inner`.
        ImplItem::Type(alias) if !matches!(&alias.ty, Type::Path(path) if path.qself.is_some()) => paths(&alias.ty),
        _ => Vec::new(),
    };
    let of_trait = block.trait_.iter().flat_map(|(name, _)| paths(name));
    block.items.iter().flat_map(of_member).chain(of_trait).collect()
}

/// Returns the paths in `code` that end with the name of a type or a trait.
fn paths(code: &impl ToTokens) -> Vec<ItemPath> {
    let code = code.to_token_stream().to_string().replace(" :: ", "/");
    let words = code.split(|letter: char| !letter.is_alphanumeric() && !"_/".contains(letter));
    let paths = words.map(|word| word.split('/').map(str::to_owned).collect::<ItemPath>());
    paths
        .filter(|path| path.last().is_some_and(|name| name.starts_with(char::is_uppercase)))
        .collect()
}
