//! Extractors for what several endpoints read.

use axum::extract::FromRequestParts;
use hyper::http::request::Parts;
use muster_http::describe::{Describe, Description};
use muster_http::extract::RawParams;
use muster_http::failure::Failure;
use muster_model::{GroupName, NamespaceId, ServiceKey};
use muster_wire::{Parameter, v1, v2};
use schemars::JsonSchema;
use serde::Deserialize;

const SERVICE: Parameter = Parameter::text("serviceName", "NAME, or GROUP@@NAME").required();
const ANY_SERVICE: Parameter = Parameter::text(
    "serviceName",
    "NAME, or GROUP@@NAME; all services of all namespaces if absent",
);
const ANY_GROUP: Parameter = Parameter::text("groupName", "group of the services; all if absent");

/// The service that a request names.
pub(crate) struct Service(pub(crate) ServiceKey);

impl<S: Sync> FromRequestParts<S> for Service {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        Ok(Self(v1::service(&RawParams::of(parts), v1::ServiceParam::Required)?))
    }
}

impl Describe for Service {
    fn describe(description: &mut Description) {
        description.takes(&[SERVICE, v2::GROUP, v2::NAMESPACE]);
    }
}

/// The service that a request names, if it names one.
pub(crate) struct OptionalService(pub(crate) Option<ServiceKey>);

impl<S: Sync> FromRequestParts<S> for OptionalService {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        let form = &RawParams::of(parts);
        // In a script, a blank name is a variable without a value. And a namespace alone would be ignored.
        let is_named = [SERVICE, v2::GROUP, v2::NAMESPACE]
            .iter()
            .any(|it| form.verbatim(it.name).is_some());
        Ok(Self(
            is_named
                .then(|| v1::service(form, v1::ServiceParam::Required))
                .transpose()?,
        ))
    }
}

impl Describe for OptionalService {
    fn describe(description: &mut Description) {
        description.takes(&[ANY_SERVICE, v2::GROUP, v2::NAMESPACE]);
    }
}

/// A namespace, or one of its groups.
pub(crate) struct Scope {
    pub(crate) namespace: NamespaceId,
    pub(crate) group: Option<GroupName>,
}

impl<S: Sync> FromRequestParts<S> for Scope {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Failure> {
        let form = &RawParams::of(parts);
        Ok(Self {
            group: form.optional(ANY_GROUP.name).map(|_| v1::group(form)).transpose()?,
            namespace: v1::namespace(form)?,
        })
    }
}

impl Describe for Scope {
    fn describe(description: &mut Description) {
        description.takes(&[v2::NAMESPACE, ANY_GROUP]);
    }
}

/// How new the data of an answer must be. The server waits for a strong read before it calls the handler.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Freshness {
    /// strong: first apply every acknowledged persistent write; local: answer from memory
    #[serde(default)]
    #[schemars(extend("default" = "local"))]
    consistency: Consistency,
}

#[derive(Clone, Copy, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Consistency {
    #[default]
    Local,
    Strong,
}

impl Freshness {
    pub(crate) fn is_strong(&self) -> bool {
        self.consistency == Consistency::Strong
    }
}
