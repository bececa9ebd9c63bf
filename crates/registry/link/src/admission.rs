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
    /// For the copy. A link of an earlier release runs below the newest feature level.
    pub(crate) fn now(node: &'a Node) -> Self {
        let policy = node.parts.naming.name_policy();
        Self { node, policy }
    }

    /// For the plan. `start` finishes the upgrade before it copies.
    pub(crate) fn after_start(node: &'a Node) -> Self {
        let mut admission = Self::now(node);
        admission.policy.is_upgraded = true;
        admission
    }

    pub(crate) fn namespace(self, id: &str, info: &NamespaceInfo) -> Result<(), String> {
        let id = NamespaceId::parse(id).map_err(refusal_of_name)?;
        let checked = self.node.parts.naming.check_namespace(&id, info, self.policy);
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
        let checked = self
            .node
            .parts
            .naming
            .check_registration(service, instance, self.policy);
        checked.map_err(|error| refusal(&instance.key, &error))
    }

    pub(crate) fn settings(self, parsed: &Result<ServiceSettings, String>) -> Result<&ServiceSettings, String> {
        let settings = parsed.as_ref().map_err(String::clone)?;
        // The write would raise the feature level, which only an operator may do.
        if settings.needs_level_7() && !self.policy.is_upgraded {
            return Err("the headers of its health check need `muster cluster finish-upgrade`".to_owned());
        }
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
