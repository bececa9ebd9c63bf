//! The service that a v1 request names.

use crate::names::{service_key, split_grouped, splitter};
use crate::{Form, Refusal};
use muster_model::{GroupName, NamespaceId, ServiceKey};

/// The error text for an absent `serviceName`, which depends on the endpoint.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ServiceParam {
    /// `Param 'serviceName' is required.`
    Required,
    /// `Parameter 'serviceName' is missing`
    Declared,
}

/// Reads `namespaceId`. The default is `public`.
///
/// # Errors
/// [`Refusal`]: the id breaks a rule.
pub fn namespace(form: &Form<'_>) -> Result<NamespaceId, Refusal> {
    match form.optional("namespaceId") {
        None => Ok(NamespaceId::public()),
        Some(text) => Ok(NamespaceId::parse(text)?),
    }
}

/// Reads `groupName`. The default is `DEFAULT_GROUP`.
///
/// # Errors
/// [`Refusal`]: the name breaks a rule.
pub fn group(form: &Form<'_>) -> Result<GroupName, Refusal> {
    match form.optional("groupName") {
        None => Ok(GroupName::default_group()),
        Some(text) => Ok(GroupName::parse(text)?),
    }
}

/// Reads the service. If `serviceName` contains a group, `groupName` is ignored.
///
/// # Errors
/// [`Refusal`]: the name is absent, or breaks a rule.
pub fn service(form: &Form<'_>, wording: ServiceParam) -> Result<ServiceKey, Refusal> {
    let name = match wording {
        ServiceParam::Required => form.required("serviceName")?,
        ServiceParam::Declared => form.declared("serviceName")?,
    };
    let namespace = namespace(form)?;
    match splitter(name) {
        Some(at) => split_grouped(namespace, name, at),
        None => service_key(namespace, group(form)?, name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(query: &str) -> Result<String, String> {
        service(&Form::parse(query.as_bytes(), b""), ServiceParam::Required)
            .map(|key| key.to_string())
            .map_err(|refusal| refusal.to_string())
    }

    #[test]
    fn a_group_in_the_name_overrides_the_group_parameter() {
        assert_eq!(read("serviceName=G1%40%40svc&groupName=G2").unwrap(), "public/G1/svc");
        assert_eq!(read("serviceName=svc&groupName=G2").unwrap(), "public/G2/svc");
        assert_eq!(read("serviceName=svc&groupName=").unwrap(), "public/DEFAULT_GROUP/svc");
    }

    #[test]
    fn malformed_names_are_refused_with_the_messages_of_nacos() {
        let form = "Param 'serviceName' is illegal, it should be format as 'groupName@@serviceName'";
        let illegal = "Param 'serviceName' is illegal, illegal characters should not appear in the param.";
        for (query, text) in [
            ("", "Param 'serviceName' is required."),
            ("serviceName=", "Param 'serviceName' is required."),
            ("serviceName=svc@@", form),
            ("serviceName=@@", form),
            (
                "serviceName=@@svc",
                "Param 'serviceName' is illegal, groupName can't be empty",
            ),
            ("serviceName=a@@b@@c", illegal),
            ("serviceName=a%09b", illegal),
            ("serviceName=%ef%bf%bd", illegal),
            ("serviceName=a%00b", illegal),
            (
                "serviceName=svc&groupName=a*b",
                "Param 'group' is illegal, illegal characters should not appear in the param.",
            ),
            (
                "serviceName=svc&namespaceId=a/b",
                "Param 'namespaceId/tenant' is illegal, illegal characters should not appear in the param.",
            ),
        ] {
            assert_eq!(read(query).unwrap_err(), text, "{query}");
        }
        assert_eq!(
            read(&format!("serviceName={}", "a".repeat(513))).unwrap_err(),
            "Param 'serviceName' is illegal, the param length should not exceed 512."
        );
    }

    #[test]
    fn dubbo_names_with_colons_are_names() {
        assert_eq!(
            read("serviceName=providers:a.B:1.0:").unwrap(),
            "public/DEFAULT_GROUP/providers:a.B:1.0:"
        );
    }
}
