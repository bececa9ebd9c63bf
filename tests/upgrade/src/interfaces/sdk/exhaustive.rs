//! What a program can write out in full: a struct literal, a `match` without `_`, or the implementation of a trait.
//!
//! Such a program no longer compiles if the item gains a member.

use super::parts::{field_name, is_public, text};
use syn::{Attribute, Fields, Item, ItemTrait, TraitItem, TypeParamBound};

/// Returns each exhaustive list of members in an item, with its owner: `name`, or `name::Variant`.
/// `is_nameable` says whether programs can name a supertrait.
pub(super) fn lists(name: &str, item: &Item, is_nameable: impl Fn(&syn::Path) -> bool) -> Vec<(String, Vec<String>)> {
    let mut lists = Vec::new();
    match item {
        Item::Struct(item) if is_exhaustive(&item.attrs) && item.fields.iter().all(|field| is_public(&field.vis)) => {
            lists.push((name.to_owned(), fields(&item.fields)));
        }
        Item::Enum(item) => {
            if is_exhaustive(&item.attrs) {
                let variants = item.variants.iter().map(|variant| format!("variant {}", variant.ident));
                lists.push((name.to_owned(), variants.collect()));
            }
            // The attribute of the enum does not apply to the fields of its variants.
            let variants = item.variants.iter().filter(|variant| is_exhaustive(&variant.attrs));
            lists.extend(variants.map(|variant| (format!("{name}::{}", variant.ident), fields(&variant.fields))));
        }
        Item::Trait(item) => {
            let seals =
                |bound: &TypeParamBound| matches!(bound, TypeParamBound::Trait(bound) if !is_nameable(&bound.path));
            if !item.supertraits.iter().any(seals) {
                lists.push((name.to_owned(), required(item)));
            }
        }
        _ => {}
    }
    lists
}

fn is_exhaustive(attributes: &[Attribute]) -> bool {
    !attributes
        .iter()
        .any(|attribute| attribute.path().is_ident("non_exhaustive"))
}

fn fields(fields: &Fields) -> Vec<String> {
    let numbered = fields.iter().enumerate();
    numbered
        .map(|(number, field)| format!("field {}", field_name(number, field)))
        .collect()
}

/// Returns what each implementation of a trait must provide.
fn required(item: &ItemTrait) -> Vec<String> {
    let members = item.items.iter().filter_map(|member| match member {
        TraitItem::Fn(function) if function.default.is_none() => Some(format!("required fn {}", function.sig.ident)),
        TraitItem::Const(value) if value.default.is_none() => Some(format!("required const {}", value.ident)),
        TraitItem::Type(alias) if alias.default.is_none() => Some(format!("required type {}", alias.ident)),
        _ => None,
    });
    let supertraits = item
        .supertraits
        .iter()
        .map(|bound| format!("supertrait {}", text(bound)));
    members.chain(supertraits).collect()
}
