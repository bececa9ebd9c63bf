//! Whether muster takes a service of Nacos. The plan and the copy both ask here, so that the plan names all that the copy refuses.
//!
//! Each error is a sentence for the operator.

use crate::node::Node;
use muster_model::{Instance, ServiceKey, ServiceSettings};
use muster_naming::Error;
use std::fmt::Display;

pub(crate) fn service_key(node: &Node, [namespace, group, name]: [&str; 3]) -> Result<ServiceKey, String> {
    let key = ServiceKey::parse(namespace, group, name).map_err(refusal_of_name)?;
    node.parts.naming.check_name(&key).map_err(refusal_of_name)?;
    Ok(key)
}

pub(crate) fn refusal_of_name(error: impl Display) -> String {
    format!("muster refuses the name: {error}")
}

pub(crate) fn instance(node: &Node, service: &ServiceKey, instance: &Instance) -> Result<(), String> {
    let checked = node.parts.naming.check_registration(service, instance);
    checked.map_err(|error| refusal(&instance.key, &error))
}

pub(crate) fn settings<'s>(
    node: &Node,
    parsed: &'s Result<ServiceSettings, String>,
) -> Result<&'s ServiceSettings, String> {
    let settings = parsed.as_ref().map_err(String::clone)?;
    // The write would raise the feature level, which only an operator may do.
    if settings.needs_level_7() && !node.parts.naming.name_policy().is_upgraded {
        return Err("the headers of its health check need `muster cluster finish-upgrade`".to_owned());
    }
    let checked = node.parts.naming.check_settings(settings);
    checked
        .map(|()| settings)
        .map_err(|error| refusal("the settings", &error))
}

fn refusal(what: impl Display, error: &Error) -> String {
    match error {
        Error::MetadataTooLong { .. } => format!("muster refuses {what}: {error}; raise naming.metadata_chars_max"),
        _ => format!("muster refuses {what}: {error}"),
    }
}
