//! Parses the methods of the trait.

use crate::path::{self, Part};
use proc_macro2::{Span, TokenStream};
use quote::quote_spanned;
use syn::ext::IdentExt;
use syn::spanned::Spanned;
use syn::{
    Attribute, Error, Expr, ExprLit, FnArg, GenericArgument, Ident, Lit, LitStr, Meta, Pat, PatType, Path,
    PathArguments, ReceiverKind, ReturnType, Signature, TraitItemFn, Type,
};

/// The attributes that choose the HTTP method.
const VERBS: [&str; 7] = ["get", "head", "post", "put", "patch", "delete", "options"];
/// The other attributes of methods.
const SETTINGS: [&str; 5] = ["timeout", "idempotent", "cache", "fallback", "fallback_fn"];
/// The attributes of arguments.
const PLACES: [&str; 5] = ["query", "header", "json", "form", "body"];

/// A method of the trait.
pub(crate) struct Method {
    /// Without the attributes of this crate.
    pub(crate) signature: Signature,
    /// The `#[cfg]` attributes.
    pub(crate) conditions: Vec<Attribute>,
    /// The HTTP method, in upper case.
    pub(crate) verb: Ident,
    pub(crate) path: Vec<Part>,
    pub(crate) arguments: Vec<Argument>,
    pub(crate) settings: Settings,
    /// An expression for the `muster_sdk::typed::Reader` of the answer.
    pub(crate) answer: TokenStream,
}

/// What the attributes of a method say, except the path.
#[derive(Default)]
pub(crate) struct Settings {
    pub(crate) timeout_ms: Option<u64>,
    pub(crate) is_idempotent: bool,
    pub(crate) is_cached: bool,
    pub(crate) fallback: Option<Fallback>,
}

/// What answers if the service cannot.
pub(crate) enum Fallback {
    /// A value that implements the trait.
    Value(Path),
    /// A function with the arguments of the method.
    Function(Path),
}

/// An argument of a method.
pub(crate) struct Argument {
    pub(crate) name: Ident,
    /// `None` if the argument is only part of the path.
    pub(crate) place: Option<Place>,
}

/// Where the request contains an argument, except in the path.
pub(crate) enum Place {
    Query(String),
    Header(String),
    /// The body. The name is that of the function that encodes it.
    Body(Ident),
}

impl Method {
    /// Reads a method. `prefix` is what the paths of all methods start with.
    ///
    /// # Errors
    /// Points at each part that a client cannot be made from.
    pub(crate) fn read(item: &TraitItemFn, prefix: &[Part]) -> syn::Result<Self> {
        let signature = &item.sig;
        check(item)?;
        let (verb, own_path) = verb(item)?;
        let path = join(prefix, own_path);
        check_variables(&path, signature)?;
        let inputs = signature.inputs.iter().filter_map(|input| match input {
            FnArg::Typed(input) => Some(Argument::read(input, &path)),
            FnArg::Receiver(_) => None,
        });
        let arguments = all(inputs)?;
        one_body(&arguments)?;
        let mut signature = signature.clone();
        signature.inputs.iter_mut().for_each(clean_argument);
        Ok(Self {
            conditions: item
                .attrs
                .iter()
                .filter(|attribute| attribute.path().is_ident("cfg"))
                .cloned()
                .collect(),
            verb,
            path,
            arguments,
            settings: Settings::read(&item.attrs)?,
            answer: answer(&item.sig)?,
            signature,
        })
    }
}

/// Checks that a client can implement the method.
fn check(item: &TraitItemFn) -> syn::Result<()> {
    let signature = &item.sig;
    if signature.asyncness.is_none() {
        return Err(Error::new(
            signature.fn_token.span,
            "the methods of a client are `async`",
        ));
    }
    if item.default.is_some() {
        return Err(Error::new(
            signature.ident.span(),
            "the methods of a client have no body",
        ));
    }
    match signature.receiver().map(|receiver| &receiver.kind) {
        Some(ReceiverKind::Reference(_, _, None)) => Ok(()),
        _ => Err(Error::new(signature.ident.span(), "the first argument must be `&self`")),
    }
}

/// The HTTP method of a method, and its own part of the path.
fn verb(item: &TraitItemFn) -> syn::Result<(Ident, Vec<Part>)> {
    let mut verbs = item.attrs.iter().filter(|attribute| is_one_of(attribute, &VERBS));
    let Some(attribute) = verbs.next() else {
        let message = "the HTTP method is missing: write, for example, `#[get(\"/path\")]`";
        return Err(Error::new(item.sig.ident.span(), message));
    };
    if let Some(second) = verbs.next() {
        return Err(Error::new_spanned(second, "a method has one HTTP method and path"));
    }
    let path = match &attribute.meta {
        Meta::Path(_) => Vec::new(),
        _ => path::read(&attribute.parse_args()?)?,
    };
    let name = attribute.path().require_ident()?;
    Ok((Ident::new(&name.to_string().to_uppercase(), Span::call_site()), path))
}

/// Appends the path of a method to that of the service. `/` alone means the path of the service.
fn join(prefix: &[Part], own: Vec<Part>) -> Vec<Part> {
    match own.as_slice() {
        [] if prefix.is_empty() => vec![Part::Text("/".to_owned())],
        [Part::Text(text)] if text == "/" && !prefix.is_empty() => prefix.to_vec(),
        _ => [prefix, own.as_slice()].concat(),
    }
}

/// Checks that each variable in the path is an argument.
fn check_variables(path: &[Part], signature: &Signature) -> syn::Result<()> {
    let is_argument = |name: &str| {
        signature.inputs.iter().any(|input| match input {
            FnArg::Typed(input) => matches!(&*input.pat, Pat::Ident(pattern) if pattern.ident.unraw() == name),
            FnArg::Receiver(_) => false,
        })
    };
    let unknown = path.iter().filter_map(|part| match part {
        Part::Variable(name, span) if !is_argument(name) => {
            let message = format!("the path contains `{{{name}}}`, but the method has no argument `{name}`");
            Some(Err(Error::new(*span, message)))
        }
        _ => None,
    });
    all::<()>(unknown).map(drop)
}

impl Settings {
    fn read(attributes: &[Attribute]) -> syn::Result<Self> {
        let mut settings = Self::default();
        for attribute in attributes {
            let Some(name) = attribute.path().get_ident() else {
                continue;
            };
            match name.to_string().as_str() {
                "timeout" => settings.timeout_ms = Some(milliseconds(&text(attribute)?)?),
                "fallback" | "fallback_fn" if settings.fallback.is_some() => {
                    return Err(Error::new_spanned(attribute, "a method has one fallback"));
                }
                "fallback" => settings.fallback = Some(Fallback::Value(text(attribute)?.parse()?)),
                "fallback_fn" => settings.fallback = Some(Fallback::Function(text(attribute)?.parse()?)),
                "idempotent" => settings.is_idempotent = attribute.meta.require_path_only().map(|_| true)?,
                "cache" => settings.is_cached = attribute.meta.require_path_only().map(|_| true)?,
                _ => {}
            }
        }
        Ok(settings)
    }
}

impl Argument {
    fn read(input: &PatType, path: &[Part]) -> syn::Result<Self> {
        let Pat::Ident(pattern) = &*input.pat else {
            return Err(Error::new_spanned(&input.pat, "an argument of a client is a name"));
        };
        let name = pattern.ident.clone();
        let plain = name.unraw().to_string();
        let mut places = input.attrs.iter().filter(|attribute| is_one_of(attribute, &PLACES));
        let place = places
            .next()
            .map(|attribute| Place::read(attribute, &plain))
            .transpose()?;
        if let Some(second) = places.next() {
            return Err(Error::new_spanned(second, "an argument has one place in the request"));
        }
        let in_path = path
            .iter()
            .any(|part| matches!(part, Part::Variable(variable, _) if *variable == plain));
        if place.is_none() && !in_path {
            let message = format!(
                "the request does not contain `{plain}`: write `{{{plain}}}` in the path, or mark the argument with \
                 `#[query]`, `#[header]`, `#[json]`, `#[form]` or `#[body]`"
            );
            return Err(Error::new(name.span(), message));
        }
        Ok(Self { name, place })
    }
}

impl Place {
    /// Reads an attribute of the argument `argument`.
    fn read(attribute: &Attribute, argument: &str) -> syn::Result<Self> {
        let name = attribute.path().require_ident()?;
        let chosen = match &attribute.meta {
            Meta::Path(_) => None,
            _ => Some(text(attribute)?),
        };
        match (name.to_string().as_str(), chosen) {
            ("query", None) => Ok(Self::Query(argument.to_owned())),
            ("query", Some(chosen)) => Ok(Self::Query(chosen.value())),
            ("header", None) => Ok(Self::Header(argument.replace('_', "-"))),
            ("header", Some(chosen)) if is_header_name(&chosen.value()) => Ok(Self::Header(chosen.value())),
            ("header", Some(chosen)) => Err(Error::new(chosen.span(), "this cannot be the name of a header")),
            (_, Some(chosen)) => Err(Error::new(chosen.span(), "a body has no name")),
            (_, None) => Ok(Self::Body(Ident::new(&name.to_string(), Span::call_site()))),
        }
    }
}

/// Whether `name` is a token as RFC 9110 defines it.
fn is_header_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
    !name.is_empty() && name.bytes().all(is_allowed)
}

fn one_body(arguments: &[Argument]) -> syn::Result<()> {
    let mut bodies = arguments
        .iter()
        .filter(|argument| matches!(argument.place, Some(Place::Body(_))));
    match (bodies.next(), bodies.next()) {
        (Some(first), Some(second)) => {
            let message = format!("a request has one body, and it is `{}`", first.name);
            Err(Error::new(second.name.span(), message))
        }
        _ => Ok(()),
    }
}

/// Lets the compiler choose how the answer is read, by the type that a method returns.
fn answer(signature: &Signature) -> syn::Result<TokenStream> {
    let message = "a method of a client returns `Result<T, CallError>`";
    let ReturnType::Type(_, output) = &signature.output else {
        return Err(Error::new(signature.ident.span(), message));
    };
    if inside(output, "Option").is_some() {
        return Err(Error::new_spanned(output, message));
    }
    // `String` is the body as it is. An alias of it, such as `UserId`, also stands for a string in JSON.
    let value = inside(output, "Result").map(|value| inside(value, "Option").unwrap_or(value));
    let is_alias = value.is_some_and(|value| !is_named(value, "String"));
    Ok(quote_spanned!(at(output.span())=> ::muster_sdk::typed::returning::<#output, #is_alias>().reader()))
}

/// Whether a type is written as `name`, whatever path stands before it.
fn is_named(value: &Type, name: &str) -> bool {
    matches!(value, Type::Path(path) if path.path.segments.last().is_some_and(|last| last.ident == name))
}

/// The first type argument of `name<…>`, whatever path stands before the name.
fn inside<'t>(value: &'t Type, name: &str) -> Option<&'t Type> {
    let Type::Path(path) = value else {
        return None;
    };
    let last = path.path.segments.last().filter(|last| last.ident == name)?;
    let PathArguments::AngleBracketed(arguments) = &last.arguments else {
        return None;
    };
    arguments.args.iter().find_map(|argument| match argument {
        GenericArgument::Type(inner) => Some(inner),
        _ => None,
    })
}

/// The text in `#[name = "text"]`.
fn text(attribute: &Attribute) -> syn::Result<LitStr> {
    match &attribute.meta.require_name_value()?.value {
        Expr::Lit(ExprLit {
            lit: Lit::Str(text), ..
        }) => Ok(text.clone()),
        other => Err(Error::new_spanned(other, "expected a text in quotes")),
    }
}

fn milliseconds(text: &LitStr) -> syn::Result<u64> {
    let value = text.value();
    let (number, unit_ms) = match (value.strip_suffix("ms"), value.strip_suffix('s')) {
        (Some(number), _) => (number, 1),
        (None, Some(number)) => (number, 1000),
        (None, None) => ("", 0),
    };
    let parsed = number
        .parse::<u64>()
        .ok()
        .and_then(|number| number.checked_mul(unit_ms));
    parsed
        .filter(|milliseconds| *milliseconds > 0)
        .ok_or_else(|| Error::new(text.span(), "expected a time such as `300ms` or `2s`"))
}

fn is_one_of(attribute: &Attribute, names: &[&str]) -> bool {
    names.iter().any(|name| attribute.path().is_ident(name))
}

/// A place in the source for generated code. Errors point there, and lints know that nobody wrote the code.
pub(crate) fn at(place: Span) -> Span {
    Span::call_site().located_at(place)
}

/// Removes the attributes of this crate from a method and its arguments.
pub(crate) fn clean(item: &mut TraitItemFn) {
    item.attrs
        .retain(|attribute| !is_one_of(attribute, &VERBS) && !is_one_of(attribute, &SETTINGS));
    item.sig.inputs.iter_mut().for_each(clean_argument);
}

fn clean_argument(argument: &mut FnArg) {
    if let FnArg::Typed(argument) = argument {
        argument.attrs.retain(|attribute| !is_one_of(attribute, &PLACES));
    }
}

/// Returns all values, or all errors as one.
pub(crate) fn all<T>(results: impl IntoIterator<Item = syn::Result<T>>) -> syn::Result<Vec<T>> {
    let mut values = Vec::new();
    let mut errors: Option<Error> = None;
    for result in results {
        match (result, &mut errors) {
            (Ok(value), _) => values.push(value),
            (Err(error), Some(errors)) => errors.combine(error),
            (Err(error), None) => errors = Some(error),
        }
    }
    errors.map_or(Ok(values), Err)
}
