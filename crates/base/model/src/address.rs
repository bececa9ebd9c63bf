//! Compares addresses, however they are spelled.
//!
//! Spring Cloud Alibaba registers `[2001:db8:0:0:0:0:0:7]`, and Kubernetes calls the same pod `2001:db8::7`. A [`Host`] keeps the
//! registered text, because callers put it into URLs and members hash it. So `==` of hosts and keys identifies a registration. Code
//! that looks for an address which somebody else has written uses this module.

use crate::{Host, Instance, InstanceKey};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// Reads an IP address, also with brackets, with the interface that Java adds after `%`, or as IPv4 inside IPv6.
fn ip_of(host: &str) -> Option<IpAddr> {
    let bare = host.trim_matches(['[', ']']).split('%').next()?;
    Some(bare.parse::<IpAddr>().ok()?.to_canonical())
}

/// An IPv4 address without decoration has only one spelling, so it need not be parsed.
fn may_have_other_spelling(host: &str) -> bool {
    host.contains([':', '[', '%'])
}

/// Returns the one spelling of a host that is equal for all its spellings: an IP address as Rust prints it, or a name in lower case.
pub fn canonical_host(host: &str) -> Cow<'_, str> {
    if may_have_other_spelling(host)
        && let Some(ip) = ip_of(host)
    {
        return ip.to_string().into();
    }
    match host.bytes().any(|byte| byte.is_ascii_uppercase()) {
        true => host.to_ascii_lowercase().into(),
        false => host.into(),
    }
}

/// Whether two texts are the same IP address or the same host name. Names are not resolved.
pub fn is_same_host(one: &str, other: &str) -> bool {
    if one.eq_ignore_ascii_case(other) {
        return true;
    }
    let needs_parsing = may_have_other_spelling(one) || may_have_other_spelling(other);
    needs_parsing && ip_of(one).is_some_and(|ip| Some(ip) == ip_of(other))
}

impl InstanceKey {
    /// Whether both keys are spellings of one address.
    pub fn is_same_address(&self, other: &InstanceKey) -> bool {
        self.port == other.port && is_same_host(self.host.as_str(), other.host.as_str())
    }

    /// Whether `address`, in the form `host:port`, is a spelling of this key.
    pub fn is_at(&self, address: &str) -> bool {
        let Some((host, port)) = address.rsplit_once(':') else {
            return false;
        };
        port.parse() == Ok(self.port) && is_same_host(self.host.as_str(), host)
    }

    /// Whether `text` is a spelling of the host of this key, or of host and port. `2001:db8::7:80` can be read in both ways.
    pub fn is_named_by(&self, text: &str) -> bool {
        is_same_host(self.host.as_str(), text) || self.is_at(text)
    }

    /// Returns the key with the [canonical host](canonical_host), for maps and hashes.
    #[must_use]
    pub fn canonical(&self) -> InstanceKey {
        let host = match canonical_host(self.host.as_str()) {
            Cow::Borrowed(_) => self.host.clone(),
            Cow::Owned(text) => Host::parse(&text).expect("a host stays valid as an IP address and in lower case"),
        };
        InstanceKey::new(host, self.port)
    }
}

/// Returns the instance with this key, or else one with another spelling of its address.
pub fn instance_at<'a>(
    mut instances: impl Iterator<Item = &'a Arc<Instance>> + Clone,
    key: &InstanceKey,
) -> Option<&'a Arc<Instance>> {
    let exact = instances.clone().find(|it| it.key == *key);
    exact.or_else(|| instances.find(|it| it.key.is_same_address(key)))
}

/// A set of addresses that contains each in all its spellings.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AddressSet(BTreeSet<InstanceKey>);

impl AddressSet {
    pub fn contains(&self, key: &InstanceKey) -> bool {
        self.0.contains(&key.canonical())
    }
}

impl<'a> FromIterator<&'a InstanceKey> for AddressSet {
    fn from_iter<I: IntoIterator<Item = &'a InstanceKey>>(keys: I) -> Self {
        Self(keys.into_iter().map(InstanceKey::canonical).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row has the spellings of one host.
    const HOSTS: [&[&str]; 6] = [
        &[
            "2001:db8::7",
            "[2001:db8:0:0:0:0:0:7]",
            "2001:0DB8::0007",
            "2001:db8:0:0:0:0:0:7%eth0",
        ],
        &["2001:db8::70"],
        &["10.0.0.7", "::ffff:10.0.0.7", "[::ffff:a00:7]"],
        &["10.0.0.70"],
        &["db.internal", "DB.Internal"],
        &["[db.internal]"],
    ];

    #[test]
    fn all_comparisons_agree_on_which_spellings_are_one_address() {
        let key = |host: &str, port| InstanceKey::new(Host::parse(host).unwrap(), port);
        let hosts = || {
            (0..)
                .zip(HOSTS)
                .flat_map(|(row, hosts)| hosts.iter().map(move |host| (row, *host)))
        };
        for (row, one) in hosts() {
            for (other_row, other) in hosts() {
                let (known, asked) = (key(one, 80), key(other, 80));
                let answers = [
                    known.is_same_address(&asked),
                    known.is_at(&asked.to_string()),
                    known.is_named_by(other),
                    AddressSet::from_iter([&known]).contains(&asked),
                ];
                assert_eq!(answers, [row == other_row; 4], "{one} {other}");
                assert!(!known.is_same_address(&key(other, 81)) && !known.is_at(&format!("{other}:81")));
            }
        }
    }
}
