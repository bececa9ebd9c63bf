//! How links and forms name a service: `ns`, `group` and `name`. The default namespace and group are left out.

use super::forms::NameForm;
use crate::html::format::{hidden_fields, link};
use maud::{Html, html};
use muster_http::extract::RawParams;
use muster_model::{GroupName, NamespaceId, ServiceKey, ServiceName};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;

/// The names as they were typed. Each can be empty.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct KeyForm {
    pub(crate) ns: String,
    pub(crate) group: String,
    pub(crate) name: String,
}

impl KeyForm {
    /// The default is `public`.
    pub(crate) fn namespace(&self) -> Result<NamespaceId, Refusal> {
        match &*self.ns {
            "" => Ok(NamespaceId::public()),
            text => Ok(NamespaceId::parse(text)?),
        }
    }

    /// The default is `DEFAULT_GROUP`.
    pub(crate) fn group(&self) -> Result<GroupName, Refusal> {
        match &*self.group {
            "" => Ok(GroupName::default_group()),
            text => Ok(GroupName::parse(text)?),
        }
    }
}

/// The namespace of a page.
pub(crate) fn namespace(form: &RawParams) -> Result<NamespaceId, Refusal> {
    form.parse::<KeyForm>()?.namespace()
}

/// Reads which service a page or a form is about.
pub(crate) fn key(form: &RawParams) -> Result<ServiceKey, Refusal> {
    let (names, NameForm { name }) = (form.parse::<KeyForm>()?, form.parse()?);
    Ok(ServiceKey::new(
        names.namespace()?,
        names.group()?,
        ServiceName::parse(&name)?,
    ))
}

pub(crate) fn namespace_parameter(namespace: &str) -> (&'static str, &str) {
    let is_default = namespace == NamespaceId::public().as_str();
    ("ns", if is_default { "" } else { namespace })
}

/// As [`key_parameters`], for names that may be incomplete.
pub(crate) fn parameters_of([namespace, group, name]: [&str; 3]) -> [(&'static str, &str); 3] {
    let is_default = group == GroupName::default_group().as_str();
    let group = if is_default { "" } else { group };
    [namespace_parameter(namespace), ("group", group), ("name", name)]
}

/// The parameters that name a service.
pub(crate) fn key_parameters(key: &ServiceKey) -> [(&'static str, &str); 3] {
    parameters_of([key.namespace().as_str(), key.group().as_str(), key.name().as_str()])
}

/// Hidden fields that name a service.
pub(crate) fn key_fields(key: &ServiceKey) -> Html {
    hidden_fields(&key_parameters(key))
}

/// The address of a page about a service, with further parameters.
pub(crate) fn link_about(page: &str, key: &ServiceKey, more: &[(&str, &str)]) -> String {
    link(page, &[&key_parameters(key), more].concat())
}

pub(crate) fn service_link(key: &ServiceKey) -> String {
    link_about("service", key, &[])
}

pub(crate) fn settings_link(key: &ServiceKey) -> String {
    link_about("service", key, &[("tab", "settings")])
}

/// Shows the group behind the name of a service, unless it is the default.
pub(crate) fn group_note(key: &ServiceKey) -> Html {
    html! { @if *key.group() != GroupName::default_group() { small { (key.group()) } } }
}
