//! The servers that a client wants a token for (RFC 8707). It is the only parameter that can have several values.

use muster_wire::{Form, Parameter};

pub(crate) const RESOURCE: Parameter = Parameter::text(
    "resource",
    "a server that the token is for, which can be repeated; all audiences of the client if absent",
);

pub(crate) fn audiences<'f>(form: &'f Form<'_>) -> Vec<&'f str> {
    form.all(RESOURCE.name).filter(|name| !name.is_empty()).collect()
}
