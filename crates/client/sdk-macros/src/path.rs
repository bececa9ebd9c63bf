//! Parses paths such as `/users/{id}`.

use proc_macro2::Span;
use syn::{Error, LitStr};

/// A part of a path.
#[derive(Clone)]
pub(crate) enum Part {
    Text(String),
    /// The name of an argument, and the place of the path in the source.
    Variable(String, Span),
}

/// Reads the path that all methods of a service start with.
///
/// # Errors
/// As [`read`], and if the path ends with `/`.
pub(crate) fn read_prefix(path: &LitStr) -> syn::Result<Vec<Part>> {
    if path.value().ends_with('/') {
        return Err(Error::new(path.span(), "leave out the `/` at the end"));
    }
    read(path)
}

/// Splits a path into texts and variables.
///
/// # Errors
/// Names what a path cannot contain.
pub(crate) fn read(path: &LitStr) -> syn::Result<Vec<Part>> {
    let error = |message: String| Error::new(path.span(), message);
    let text = path.value();
    if !text.starts_with('/') {
        return Err(error("a path starts with `/`".to_owned()));
    }
    if let Some(wrong) = text
        .chars()
        .find(|character| !character.is_ascii_graphic() || *character == '#')
    {
        return Err(error(format!(
            "a path cannot contain {wrong:?}; write the character percent-encoded"
        )));
    }
    let mut parts = Vec::new();
    let mut rest = text.as_str();
    while let Some((before, after)) = rest.split_once('{') {
        let (name, after) = after
            .split_once('}')
            .ok_or_else(|| error("a `{` has no `}`".to_owned()))?;
        parts.push(Part::Text(before.to_owned()));
        parts.push(Part::Variable(name.to_owned(), path.span()));
        rest = after;
    }
    if !rest.is_empty() {
        parts.push(Part::Text(rest.to_owned()));
    }
    Ok(parts)
}
