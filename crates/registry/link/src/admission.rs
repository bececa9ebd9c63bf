//! Whether muster takes an item of Nacos. The plan and the copy both ask here, so that the plan names all that the copy refuses.
//!
//! Each error is a sentence for the operator.

use crate::node::Node;
use muster_model::{ConfigKey, Instance, NamePolicy, NamespaceId, NamespaceInfo, ServiceKey, ServiceSettings};
use muster_naming::Error;
use std::fmt::Display;

#[derive(Clone, Copy)]
pub(crate) struct Admission<'a> {
    node: &'a Node,
    policy: NamePolicy,
}

impl<'a> Admission<'a> {
    pub(crate) fn of(node: &'a Node) -> Self {
        let policy = node.parts.naming.name_policy();
        Self { node, policy }
    }

    pub(crate) fn namespace(self, id: &str, info: &NamespaceInfo) -> Result<(), String> {
        let id = NamespaceId::parse(id).map_err(refusal_of_name)?;
        let checked = self.node.parts.naming.check_namespace(&id, info);
        checked.map_err(refusal_of_name)
    }

    pub(crate) fn config_key(self, key: &ConfigKey) -> Result<(), String> {
        self.policy.check(key.namespace.check_plain()).map_err(refusal_of_name)
    }

    pub(crate) fn service_key(self, [namespace, group, name]: [&str; 3]) -> Result<ServiceKey, String> {
        let key = ServiceKey::parse(namespace, group, name).map_err(refusal_of_name)?;
        self.policy.check(key.check_plain()).map_err(refusal_of_name)?;
        Ok(key)
    }

    pub(crate) fn instance(self, service: &ServiceKey, instance: &Instance) -> Result<(), String> {
        let checked = self.node.parts.naming.check_registration(service, instance);
        checked.map_err(|error| refusal(&instance.key, &error))
    }

    pub(crate) fn settings(self, parsed: &Result<ServiceSettings, String>) -> Result<&ServiceSettings, String> {
        let settings = parsed.as_ref().map_err(String::clone)?;
        let checked = self.node.parts.naming.check_settings(settings);
        checked
            .map(|()| settings)
            .map_err(|error| refusal("the settings", &error))
    }
}

fn refusal_of_name(error: impl Display) -> String {
    format!("muster refuses the name: {error}")
}

fn refusal(what: impl Display, error: &Error) -> String {
    match error {
        Error::MetadataTooLong { .. } => format!("muster refuses {what}: {error}; raise naming.metadata_chars_max"),
        _ => format!("muster refuses {what}: {error}"),
    }
}
