//! Names as Nacos writes them, checked. A service is `GROUP@@name`, or a bare name with the group in a parameter of its
//! own.

use crate::Refusal;
use muster_model::{
    ClusterName, GroupName, Host, InstanceKey, NamespaceId, RegistrationAttempt, ServiceKey, ServiceName,
};

const SPLITTER: &[u8] = b"@@";
/// Replaces bytes that were not UTF-8. No name may contain it.
const REPLACEMENT: char = '\u{fffd}';
/// The longest cluster filter, in bytes. A hundred names of the greatest length fit.
const CLUSTERS_BYTES_MAX: usize = 8_192;

/// Finds the splitter of a grouped name. Names are short, so this is faster than the search of the standard library.
pub(crate) fn splitter(text: &str) -> Option<usize> {
    text.as_bytes()
        .windows(SPLITTER.len())
        .position(|pair| pair == SPLITTER)
}

/// Builds the key of a service from its parts. `name` is a bare name.
///
/// # Errors
/// [`Refusal`]: the name breaks a rule.
pub fn service_key(namespace: NamespaceId, group: GroupName, name: &str) -> Result<ServiceKey, Refusal> {
    if !name.is_ascii() && name.contains(REPLACEMENT) {
        return Err(Refusal::IllegalCharacters("serviceName"));
    }
    Ok(ServiceKey::new(namespace, group, ServiceName::parse(name)?))
}

/// Parses `GROUP@@name`. Three parts or more are refused, because Nacos 1.4 and 2.4 read them differently.
///
/// # Errors
/// [`Refusal`]: not two parts, an empty group, or a part that breaks a rule.
pub fn parse_grouped(namespace: NamespaceId, text: &str) -> Result<ServiceKey, Refusal> {
    split_grouped(namespace, text, splitter(text).ok_or(Refusal::GroupedName)?)
}

/// As [`parse_grouped`], with the position of the splitter.
pub(crate) fn split_grouped(namespace: NamespaceId, text: &str, at: usize) -> Result<ServiceKey, Refusal> {
    let (group, name) = (&text[..at], &text[at + SPLITTER.len()..]);
    if name.is_empty() {
        return Err(Refusal::GroupedName);
    }
    if group.trim().is_empty() {
        return Err(Refusal::EmptyGroup);
    }
    service_key(namespace, GroupName::parse(group)?, name)
}

/// Describes a registration by its unchecked parameters.
pub(crate) fn attempt([namespace, group, name, ip, port]: [Option<&str>; 5]) -> RegistrationAttempt {
    let [name, ip, port] = [name, ip, port].map(Option::unwrap_or_default);
    let (group, name) = name
        .split_once("@@")
        .unwrap_or((group.unwrap_or("DEFAULT_GROUP"), name));
    RegistrationAttempt {
        namespace: namespace.unwrap_or("public").to_owned(),
        group: group.to_owned(),
        name: name.to_owned(),
        address: match (Host::parse(ip), port.parse()) {
            (Ok(host), Ok(port)) => InstanceKey::new(host, port).to_string(),
            _ => format!("{ip}:{port}"),
        },
    }
}

/// Parses the address of an instance without its port.
///
/// # Errors
/// [`Refusal`]: the text breaks a rule.
pub fn parse_host(text: &str) -> Result<Host, Refusal> {
    if text.contains(REPLACEMENT) {
        return Err(Refusal::IllegalCharacters("ip"));
    }
    Ok(Host::parse(text)?)
}

/// Parses the name of a cluster.
///
/// # Errors
/// [`Refusal`]: the name breaks a rule. `_` has an error text of its own.
pub fn parse_cluster(text: &str) -> Result<ClusterName, Refusal> {
    ClusterName::parse(text).map_err(|error| {
        if text.contains('_') && ClusterName::parse(&text.replace('_', "-")).is_ok() {
            Refusal::ClusterUnderscore(text.to_owned())
        } else {
            error.into()
        }
    })
}

/// Checks each name of a comma-separated list of clusters in a query. The text itself must be kept as it is, because it
/// is part of the client's cache key. `_` is allowed here, as in Nacos, and matches no cluster.
///
/// # Errors
/// [`Refusal`]: the text is too long, or a name breaks a rule.
pub fn check_cluster_filter(clusters: &str) -> Result<(), Refusal> {
    let too_long = |chars_max| {
        Err(Refusal::TooLong {
            name: "cluster",
            chars_max,
        })
    };
    if clusters.len() > CLUSTERS_BYTES_MAX {
        return too_long(CLUSTERS_BYTES_MAX);
    }
    for name in clusters.split(',') {
        if name.len() > 64 {
            return too_long(64);
        }
        if !name
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
        {
            return Err(Refusal::IllegalCharacters("cluster"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_filters_are_checked_name_by_name() {
        assert!(check_cluster_filter("").is_ok());
        assert!(check_cluster_filter("b,a,a,c_d").is_ok());
        assert!(check_cluster_filter("a, b").is_err());
        assert!(check_cluster_filter(&"a".repeat(65)).is_err());
    }

    #[test]
    fn a_very_long_cluster_filter_is_refused() {
        assert!(check_cluster_filter(&"a,".repeat(4_096)).is_ok());
        assert!(check_cluster_filter(&"a,".repeat(4_097)).is_err());
    }
}
