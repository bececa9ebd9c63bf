//! The names of services and addresses, without the domain.
//!
//! A label has lower-case letters, digits and single hyphens. Two hyphens in a row appear only before a hash and in the name of an
//! address, so no service can take such a name by calling itself so.

use muster_model::ServiceKey;
use std::net::IpAddr;
use xxhash_rust::xxh3::xxh3_64;

const LABEL_BYTES_MAX: usize = 63;
/// Two hyphens and eight hexadecimal digits.
const HASH_BYTES: usize = 10;
const ADDRESS_START: &str = "addr--";
/// The labels of `DEFAULT_GROUP` and of the default namespace, which a name can leave out.
const DEFAULT_GROUP: &str = "default-group";
const DEFAULT_NAMESPACE: &str = "public";

/// Replaces everything between letters and digits by one hyphen.
fn simplified(text: &[u8]) -> String {
    let mut label = String::with_capacity(text.len());
    for word in text
        .split(|byte| !byte.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
    {
        if !label.is_empty() {
            label.push('-');
        }
        label.extend(word.iter().map(|byte| char::from(byte.to_ascii_lowercase())));
    }
    label
}

fn with_hash(label: &str, hashed: &str) -> String {
    let start = label[..label.len().min(LABEL_BYTES_MAX - HASH_BYTES)].trim_end_matches('-');
    let start = if start.is_empty() { "x" } else { start };
    format!("{start}--{:08x}", xxh3_64(hashed.as_bytes()) as u32)
}

fn label(text: &str) -> String {
    // Without these characters, a relaxed name would collide with a plain one, and neither would resolve.
    let has_chinese = text.chars().any(|c| ('\u{4e00}'..='\u{9fa5}').contains(&c));
    match simplified(text.as_bytes()) {
        label if !has_chinese && (1..=LABEL_BYTES_MAX).contains(&label.len()) => label,
        label => with_hash(&label, text),
    }
}

/// The label that a query means.
pub(crate) fn asked_label(asked: &[u8]) -> String {
    match asked.split_at(asked.len().saturating_sub(HASH_BYTES)) {
        (start @ [_, ..], [b'-', b'-', hash @ ..]) if hash.iter().all(u8::is_ascii_hexdigit) => {
            format!("{}--{}", simplified(start), simplified(hash))
        }
        _ => simplified(asked),
    }
}

/// The two names of a service, each as `service.group.namespace`. Other services can have the first one, too. The second has a hash
/// of the whole key.
pub(crate) fn of_service(service: &ServiceKey) -> [String; 2] {
    let (name, group, namespace) = (service.name().as_str(), service.group(), service.namespace());
    let parent = format!("{}.{}", label(group.as_str()), label(namespace.as_str()));
    let unique = with_hash(&simplified(name.as_bytes()), &service.to_string());
    [label(name), unique].map(|label| format!("{label}.{parent}"))
}

/// Adds the group and the namespace to the labels of a query that leaves them out. `None` if there are too many labels, or none.
pub(crate) fn completed(labels: &[String]) -> Option<String> {
    match labels {
        [service] => Some([service, DEFAULT_GROUP, DEFAULT_NAMESPACE].join(".")),
        [service, group] => Some([service, group, DEFAULT_NAMESPACE].join(".")),
        [_, _, _] => Some(labels.join(".")),
        _ => None,
    }
}

/// The shortest form of a name of a service.
pub(crate) fn shortened(name: &str) -> &str {
    let without = |name, end: &str| str::strip_suffix(name, end)?.strip_suffix('.');
    without(name, DEFAULT_NAMESPACE).map_or(name, |short| without(short, DEFAULT_GROUP).unwrap_or(short))
}

/// The names above that of a service, in all its forms.
pub(crate) fn parents(name: &str) -> impl Iterator<Item = &str> {
    let parent = name.split_once('.').map_or("", |(_, parent)| parent);
    let (group, namespace) = parent.split_once('.').unwrap_or_default();
    [parent, namespace]
        .into_iter()
        .chain((namespace == DEFAULT_NAMESPACE).then_some(group))
}

/// The label of an address, such as `addr--10-0-0-1`. The target of an SRV record must be a name.
pub(crate) fn of_address(ip: IpAddr) -> String {
    let parts: Vec<_> = match ip {
        IpAddr::V4(ip) => ip.octets().iter().map(u8::to_string).collect(),
        IpAddr::V6(ip) => ip.segments().iter().map(|part| format!("{part:x}")).collect(),
    };
    format!("{ADDRESS_START}{}", parts.join("-"))
}

/// The reverse of [`of_address`].
pub(crate) fn address(label: &[u8]) -> Option<IpAddr> {
    let (start, parts) = str::from_utf8(label).ok()?.split_at_checked(ADDRESS_START.len())?;
    let parts = start.eq_ignore_ascii_case(ADDRESS_START).then_some(parts)?;
    [".", ":"]
        .iter()
        .find_map(|separator| parts.replace('-', separator).parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::{service, service_in};

    #[test]
    fn a_name_has_only_what_host_names_may_have() {
        let name = |text: &str| shortened(&of_service(&service(text))[0]).to_owned();
        assert_eq!(name("Order_Service"), "order-service");
        assert_eq!(
            name("providers:org.demo.Greeting:1.0:"),
            "providers-org-demo-greeting-1-0"
        );
        let [one, other] = ["1", "2"].map(|end| name(&format!("{}{end}", "a".repeat(70))));
        assert!(one.len() == 63 && one != other, "{one} {other}");
        assert!(name("\u{7ec4}orders").starts_with("orders--"));
        assert!(name("***").starts_with("x--"));
        let [plain, _] = of_service(&service_in("dev", "DEFAULT_GROUP", "a"));
        assert_eq!(shortened(&plain), "a.default-group.dev");
        assert_eq!(shortened("a.shop.public"), "a.shop");
    }

    /// Users write these names into their settings.
    #[test]
    fn the_name_with_a_hash_never_changes_and_no_service_can_take_it() {
        let [_, unique] = of_service(&service("orders"));
        assert_eq!(shortened(&unique), "orders--187c0af9");
        assert_eq!(
            asked_label(shortened(&unique).to_uppercase().as_bytes()),
            shortened(&unique)
        );
        assert!(!of_service(&service(shortened(&unique))).contains(&unique));
    }

    #[test]
    fn the_name_of_an_address_leads_back_to_it() {
        for ip in ["10.0.0.1", "::1", "2001:db8::ff00:42"].map(|ip| ip.parse().unwrap()) {
            assert_eq!(address(of_address(ip).to_uppercase().as_bytes()), Some(ip));
        }
        assert_eq!(address(b"addr--10-0-0"), None);
    }
}
