//! What the requests about configurations contain.

use axum::extract::FromRequestParts;
use hyper::http::request::Parts;
use muster_http::describe::{Describe, Description};
use muster_http::extract::Authorized;
use muster_http::failure::Failure;
use muster_model::ConfigKey;
use muster_wire::{Parameter, Refusal, v2};
use serde::de::DeserializeOwned;

const ID: Parameter = Parameter::text("dataId", "id of the configuration").required();
const GROUP: Parameter = Parameter::text("groupName", "group of the configuration").or("DEFAULT_GROUP");

/// The configuration that a request names.
pub(crate) struct Key(pub(crate) ConfigKey);

impl FromRequestParts<Authorized> for Key {
    type Rejection = Failure;

    async fn from_request_parts(_: &mut Parts, call: &Authorized) -> Result<Self, Failure> {
        let text = |parameter: Parameter| parameter.read(&call.form).map(Option::unwrap_or_default);
        Ok(Self(parse_key(text(v2::NAMESPACE)?, text(GROUP)?, text(ID)?)?))
    }
}

impl Describe for Key {
    fn describe(description: &mut Description) {
        description.takes(&[ID, GROUP, v2::NAMESPACE]);
    }
}

pub(super) fn parse_key(namespace: &str, group: &str, id: &str) -> Result<ConfigKey, Refusal> {
    ConfigKey::parse(namespace, group, id).map_err(|error| Refusal::Text(error.to_string()))
}

/// Reads a body in JSON. `shape` describes it for the error, because that of the parser can quote a secret.
pub(super) fn body<T: DeserializeOwned>(call: &Authorized, shape: &str) -> Result<T, Refusal> {
    serde_json::from_slice(&call.body).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        Refusal::Text(format!(
            "the body must be JSON such as {shape}; see line {line}, column {column}"
        ))
    })
}
