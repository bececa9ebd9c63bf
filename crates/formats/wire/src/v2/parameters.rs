//! The parameters of v2, which v3 shares.

use crate::metadata::parse_metadata;
use crate::names::{parse_cluster, parse_grouped, parse_host, service_key};
use crate::v1::InstanceForm;
use crate::{Form, Parameter, Refusal, parse_fraction};
use muster_model::{ClusterName, GroupName, Instance, InstanceKey, Kind, Metadata, NamespaceId, ServiceKey, Weight};

pub const NAMESPACE: Parameter = Parameter::text("namespaceId", "namespace of the service").or("public");
pub const GROUP: Parameter = Parameter::text("groupName", "group of the service").or("DEFAULT_GROUP");
pub const SERVICE: Parameter = Parameter::text("serviceName", "bare name of the service").required();
pub const GROUPED_SERVICE: Parameter = Parameter::text("serviceName", "name of the service as GROUP@@NAME").required();
pub const IP: Parameter = Parameter::text("ip", "address or host name of the instance").required();
pub const PORT: Parameter = Parameter::integer("port", "port of the instance, 0 to 65535").required();
pub const CLUSTER: Parameter = Parameter::text("clusterName", "cluster of the instance").or("DEFAULT");
pub const CLUSTERS: Parameter = Parameter::text("clusterName", "clusters to list, separated by commas; all if absent");
pub const WEIGHT: Parameter = Parameter::number("weight", "0 to 10000").or("1");
pub const HEALTHY: Parameter = Parameter::flag("healthy", "initial health").or("true");
pub const ENABLED: Parameter = Parameter::flag("enabled", "whether clients may use the instance").or("true");
pub const EPHEMERAL: Parameter = Parameter::flag(
    "ephemeral",
    "removed when its beats stop; the default is the switch defaultInstanceEphemeral",
);
pub const METADATA: Parameter = Parameter::json("metadata", "a JSON object of strings, or k1=v1,k2=v2");

/// The parameters that [`instance()`] reads.
pub const INSTANCE: &[Parameter] = &[
    SERVICE, IP, PORT, GROUP, NAMESPACE, CLUSTER, WEIGHT, ENABLED, HEALTHY, EPHEMERAL, METADATA,
];

/// Reads [`NAMESPACE`].
///
/// # Errors
/// [`Refusal`]: the id breaks a rule.
pub fn namespace(form: &Form<'_>) -> Result<NamespaceId, Refusal> {
    Ok(NamespaceId::parse(NAMESPACE.value(form)?.trim())?)
}

/// Reads [`SERVICE`] and [`GROUP`]. Refuses a grouped name, because the versions of Nacos read it in three different
/// ways.
///
/// # Errors
/// [`Refusal`]: the name is absent, or breaks a rule.
pub fn service(form: &Form<'_>) -> Result<ServiceKey, Refusal> {
    let name = SERVICE.value(form)?.trim();
    if name.contains("@@") {
        return Err(Refusal::IllegalCharacters("serviceName"));
    }
    let group = GroupName::parse(GROUP.value(form)?.trim())?;
    service_key(namespace(form)?, group, name)
}

/// Reads [`GROUPED_SERVICE`].
///
/// # Errors
/// [`Refusal`]: the name is absent, has no group, or breaks a rule.
pub fn grouped_service(form: &Form<'_>) -> Result<ServiceKey, Refusal> {
    parse_grouped(namespace(form)?, GROUPED_SERVICE.value(form)?.trim())
}

/// Reads [`IP`] and [`PORT`].
///
/// # Errors
/// [`Refusal`]: absent, or not an address.
pub fn instance_key(form: &Form<'_>) -> Result<InstanceKey, Refusal> {
    let host = parse_host(IP.value(form)?.trim())?;
    let port = PORT.int(form)?.unwrap_or(0);
    Ok(InstanceKey::new(host, u16::try_from(port).map_err(|_| Refusal::Port)?))
}

/// Reads [`CLUSTER`].
///
/// # Errors
/// [`Refusal`]: the name breaks a rule.
pub fn cluster(form: &Form<'_>) -> Result<ClusterName, Refusal> {
    parse_cluster(CLUSTER.value(form)?.trim())
}

/// Reads a weight. `None` if it is absent and `parameter` has no default.
///
/// # Errors
/// [`Refusal`]: required and absent, or not a number from 0 to 10000.
pub fn weight(parameter: &Parameter, form: &Form<'_>) -> Result<Option<Weight>, Refusal> {
    let Some(text) = parameter.read(form)? else {
        return Ok(None);
    };
    Ok(Some(Weight::new(parse_fraction(text)?).map_err(|_| Refusal::Weight)?))
}

/// Reads metadata. `None` if it is absent.
///
/// # Errors
/// [`Refusal`]: required and absent, or neither a JSON object nor `k1=v1,k2=v2`.
pub fn metadata(parameter: &Parameter, form: &Form<'_>) -> Result<Option<Metadata>, Refusal> {
    parameter.read(form)?.map(parse_metadata).transpose()
}

/// Reads only the service, the address and the kind of an instance, which is all that a deregistration needs.
/// `ephemeral` is the default of [`EPHEMERAL`].
///
/// # Errors
/// [`Refusal`] for the first parameter that is absent or wrong.
pub fn bare_instance(form: &Form<'_>, ephemeral: bool) -> Result<InstanceForm, Refusal> {
    let service = service(form)?;
    let kind = match EPHEMERAL.truth(form)?.unwrap_or(ephemeral) {
        true => Kind::Ephemeral,
        false => Kind::Persistent,
    };
    let instance = Instance::new(instance_key(form)?, kind);
    Ok(InstanceForm { service, instance })
}

/// As [`bare_instance`], with all values.
///
/// # Errors
/// [`Refusal`] for the first parameter that is absent or wrong.
pub fn instance(form: &Form<'_>, ephemeral: bool) -> Result<InstanceForm, Refusal> {
    let InstanceForm { service, mut instance } = bare_instance(form, ephemeral)?;
    instance.weight = weight(&WEIGHT, form)?.unwrap_or_default();
    instance.enabled = ENABLED.truth(form)?.unwrap_or(true);
    instance.healthy = HEALTHY.truth(form)?.unwrap_or(true);
    instance.cluster = cluster(form)?;
    instance.metadata = metadata(&METADATA, form)?.unwrap_or_default();
    Ok(InstanceForm { service, instance })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(query: &str) -> Result<InstanceForm, String> {
        instance(&Form::parse(query.as_bytes(), b""), true).map_err(|refusal| refusal.to_string())
    }

    #[test]
    fn defaults_are_those_of_nacos() {
        let read = read("serviceName=svc&ip=10.0.0.1&port=80").unwrap();
        assert_eq!(read.service.to_string(), "public/DEFAULT_GROUP/svc");
        let key = InstanceKey::new(parse_host("10.0.0.1").unwrap(), 80);
        assert_eq!(read.instance, Instance::new(key, Kind::Ephemeral));
    }

    #[test]
    fn a_group_in_the_name_is_refused_and_the_parameter_is_used() {
        assert_eq!(
            read("serviceName=G%40%40svc&ip=h&port=1").unwrap_err(),
            "Param 'serviceName' is illegal, illegal characters should not appear in the param."
        );
        let read = read("serviceName=svc&groupName=G&namespaceId=dev&ip=h&port=1").unwrap();
        assert_eq!(read.service.to_string(), "dev/G/svc");
    }

    #[test]
    fn flags_are_strict_and_the_alias_of_v1_is_not_read() {
        assert!(read("serviceName=svc&ip=h&port=1&enabled=y").is_err());
        let read = read("serviceName=svc&ip=h&port=1&enable=false&ephemeral=0").unwrap();
        assert!(read.instance.enabled);
        assert_eq!(read.instance.kind, Kind::Persistent);
    }

    #[test]
    fn a_grouped_name_is_required_where_nacos_requires_it() {
        let of = |query: &str| grouped_service(&Form::parse(query.as_bytes(), b""));
        assert_eq!(
            of("serviceName=G%40%40svc&namespaceId=dev").unwrap().to_string(),
            "dev/G/svc"
        );
        assert_eq!(of("serviceName=svc").unwrap_err(), Refusal::GroupedName);
    }
}
