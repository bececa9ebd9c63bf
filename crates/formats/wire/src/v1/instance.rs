//! The instance that a v1 request describes.

use super::service::{ServiceParam, service};
use crate::metadata::parse_metadata;
use crate::names::{attempt, parse_cluster, parse_host};
use crate::{Form, Refusal, parse_fraction};
use muster_model::{
    ClusterName, Instance, InstanceEdit, InstanceKey, Kind, MetadataEdit, RegistrationAttempt, ServiceKey, Weight,
};

/// An instance and the service that it belongs to.
#[derive(Clone, Debug, PartialEq)]
pub struct InstanceForm {
    pub service: ServiceKey,
    pub instance: Instance,
}

/// Reads `port`, which is required.
///
/// # Errors
/// [`Refusal`]: absent, not a number, or not a port.
pub fn port(form: &Form<'_>) -> Result<u16, Refusal> {
    form.required("port")?;
    let port = form.int("port")?.ok_or(Refusal::Required("port"))?;
    u16::try_from(port).map_err(|_| Refusal::Port)
}

/// Reads the cluster of an instance: `clusterName`, or `cluster`. The default is `DEFAULT`.
///
/// # Errors
/// [`Refusal`]: the name breaks a rule.
pub fn cluster(form: &Form<'_>) -> Result<ClusterName, Refusal> {
    match form.optional("clusterName").or_else(|| form.optional("cluster")) {
        None => Ok(ClusterName::default_cluster()),
        Some(text) => parse_cluster(text),
    }
}

/// Reads `weight`. `None` if it is absent.
///
/// # Errors
/// [`Refusal`]: not a number from 0 to 10000. Unlike Nacos, this refuses `NaN`.
pub fn weight(form: &Form<'_>) -> Result<Option<Weight>, Refusal> {
    let Some(text) = form.optional("weight") else {
        return Ok(None);
    };
    Ok(Some(Weight::new(parse_fraction(text)?).map_err(|_| Refusal::Weight)?))
}

/// Reads only the service, the address and the kind of an instance, which is all that a deregistration needs.
/// `ephemeral` is the default of the parameter of that name.
///
/// # Errors
/// [`Refusal`] for the first parameter that is absent or wrong.
pub fn bare_instance(form: &Form<'_>, ephemeral: bool) -> Result<InstanceForm, Refusal> {
    let service = service(form, ServiceParam::Required)?;
    let host = parse_host(form.required("ip")?)?;
    let port = port(form)?;
    let kind = if form.flag("ephemeral").unwrap_or(ephemeral) {
        Kind::Ephemeral
    } else {
        Kind::Persistent
    };
    let instance = Instance::new(InstanceKey::new(host, port), kind);
    Ok(InstanceForm { service, instance })
}

/// As [`bare_instance`], with all values.
///
/// # Errors
/// [`Refusal`] for the first parameter that is absent or wrong.
pub fn instance(form: &Form<'_>, ephemeral: bool) -> Result<InstanceForm, Refusal> {
    let InstanceForm { service, mut instance } = bare_instance(form, ephemeral)?;
    instance.cluster = cluster(form)?;
    if let Some(weight) = weight(form)? {
        instance.weight = weight;
    }
    instance.enabled = enabled(form).unwrap_or(true);
    instance.healthy = form.flag("healthy").unwrap_or(true);
    if let Some(text) = form.optional("metadata") {
        instance.metadata = parse_metadata(text)?;
    }
    Ok(InstanceForm { service, instance })
}

/// Reads what a request of any version tries to register, however wrong its values are.
pub fn attempted_registration(form: &Form<'_>) -> RegistrationAttempt {
    attempt(["namespaceId", "groupName", "serviceName", "ip", "port"].map(|name| form.optional(name)))
}

/// Reads the fields of an instance that a request sends, to change only these. Metadata is merged over that of the instance.
///
/// # Errors
/// [`Refusal`] for the first parameter that is wrong.
pub fn sent_fields(form: &Form<'_>) -> Result<InstanceEdit, Refusal> {
    let metadata = form.optional("metadata").map(parse_metadata).transpose()?;
    Ok(InstanceEdit {
        weight: weight(form)?,
        enabled: enabled(form),
        healthy: None,
        metadata: metadata.map(MetadataEdit::Merge),
        ..InstanceEdit::default()
    })
}

/// Java and Go register with `enable` and update with `enabled`.
fn enabled(form: &Form<'_>) -> Option<bool> {
    form.flag("enabled").or_else(|| form.flag("enable"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::Host;

    fn read(query: &str) -> Result<InstanceForm, String> {
        instance(&Form::parse(query.as_bytes(), b""), true).map_err(|refusal| refusal.to_string())
    }

    #[test]
    fn defaults_are_those_of_nacos() {
        let read = read("serviceName=svc&ip=10.0.0.1&port=80").unwrap();
        assert_eq!(read.service.to_string(), "public/DEFAULT_GROUP/svc");
        let expected = Instance::new(InstanceKey::new(Host::parse("10.0.0.1").unwrap(), 80), Kind::Ephemeral);
        assert_eq!(read.instance, expected);
    }

    #[test]
    fn enabled_overrides_enable() {
        let base = "serviceName=svc&ip=10.0.0.1&port=80";
        for (more, enabled) in [
            ("", true),
            ("&enable=false", false),
            ("&enabled=true&enable=false", true),
            ("&enabled=&enable=false", false),
            ("&enabled=1", false),
        ] {
            assert_eq!(
                read(&format!("{base}{more}")).unwrap().instance.enabled,
                enabled,
                "{more}"
            );
        }
    }

    #[test]
    fn hosts_may_be_names_and_ipv6() {
        for ip in ["db.internal", "::1", "%5B::1%5D"] {
            assert!(read(&format!("serviceName=svc&ip={ip}&port=0")).is_ok(), "{ip}");
        }
    }

    #[test]
    fn wrong_values_are_refused_in_nacoss_words() {
        let weight = "instance format invalid: The weights range from 0.0 to 10000.0";
        let port = "Param 'port' is illegal, the value should be between 0 and 65535.";
        let ip = "Param 'ip' is illegal, illegal characters should not appear in the param.";
        for (query, text) in [
            ("serviceName=s&port=80", "Param 'ip' is required."),
            ("serviceName=s&ip=1.1.1.1", "Param 'port' is required."),
            ("serviceName=s&ip=1.1.1.1&port=x", "For input string: \"x\""),
            ("serviceName=s&ip=1.1.1.1&port=80.0", "For input string: \"80.0\""),
            ("serviceName=s&ip=1.1.1.1&port=65536", port),
            ("serviceName=s&ip=1.1.1.1&port=-1", port),
            ("serviceName=s&ip=a%20b&port=80", ip),
            ("serviceName=s&ip=%ef%bf%bd&port=80", ip),
            ("serviceName=s&ip=1.1.1.1&port=80&weight=x", "For input string: \"x\""),
            ("serviceName=s&ip=1.1.1.1&port=80&weight=NaN", weight),
            ("serviceName=s&ip=1.1.1.1&port=80&weight=-1", weight),
            ("serviceName=s&ip=1.1.1.1&port=80&weight=1e5", weight),
            (
                "serviceName=s&ip=1.1.1.1&port=80&metadata=abc",
                "metadata format incorrect:abc",
            ),
            (
                "serviceName=s&ip=1.1.1.1&port=80&clusterName=a_b",
                "Instance 'clusterName' should be characters with only 0-9a-zA-Z-. (current: a_b)",
            ),
            (
                "serviceName=s&ip=1.1.1.1&port=80&cluster=a%20b",
                "Param 'cluster' is illegal, illegal characters should not appear in the param.",
            ),
        ] {
            assert_eq!(read(query).unwrap_err(), text, "{query}");
        }
    }
}
