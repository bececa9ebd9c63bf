//! Hosts and addresses of machines. They have only letters, digits and `.-:[]`, so they stay text in TOML, YAML and nginx's files.

use muster_model::PEER_PORT_OFFSET;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;

pub(super) const HTTP_PORT: u16 = 8848;
/// gRPC clients know the main port and add 1000.
pub(super) const GRPC_PORT_OFFSET: u16 = 1000;
const PORT_MAX: u16 = u16::MAX - PEER_PORT_OFFSET;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) enum Host {
    Ip(IpAddr),
    /// In lower case.
    Name(String),
}

impl Host {
    pub(super) fn ip(&self) -> Option<IpAddr> {
        match self {
            Host::Ip(ip) => Some(*ip),
            Host::Name(_) => None,
        }
    }

    pub(super) fn is_ipv6(&self) -> bool {
        self.ip().is_some_and(|ip| ip.is_ipv6())
    }

    pub(super) fn is_loopback(&self) -> bool {
        match self {
            Host::Ip(ip) => ip.is_loopback(),
            Host::Name(name) => name == "localhost",
        }
    }

    /// The host as a certificate names it.
    pub(super) fn without_brackets(&self) -> String {
        match self {
            Host::Ip(ip) => ip.to_string(),
            Host::Name(name) => name.clone(),
        }
    }
}

impl FromStr for Host {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let in_brackets = text.strip_prefix('[').and_then(|text| text.strip_suffix(']'));
        let ip = match in_brackets {
            Some(inside) => inside.parse::<Ipv6Addr>().map(IpAddr::V6),
            None => text.parse(),
        };
        if let Ok(ip) = ip.map(|ip| ip.to_canonical()) {
            if ip.is_unspecified() || ip.is_multicast() {
                return Err("this is not the address of one machine".to_owned());
            }
            return Ok(Host::Ip(ip));
        }
        let name = text.to_ascii_lowercase();
        if name == "unix" {
            return Err("nginx would take this name for a Unix socket; give the full name of the host".to_owned());
        }
        if !is_host_name(&name) {
            return Err("a host must be an IP address, or a name of letters, digits, hyphens and dots".to_owned());
        }
        Ok(Host::Name(name))
    }
}

/// The rules of RFC 1123.
fn is_host_name(name: &str) -> bool {
    // The system takes a mistyped `10.0.1` for 10.0.0.1, and `0x7f` for a number.
    let last_label = name.rsplit('.').next().unwrap_or(name);
    let is_number = last_label.chars().all(|c| c.is_ascii_digit()) || last_label.starts_with("0x");
    name.len() <= 253 && name.split('.').all(is_label) && !is_number
}

fn is_label(label: &str) -> bool {
    let is_plain = label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let has_outer_hyphen = label.starts_with('-') || label.ends_with('-');
    is_plain && (1..=63).contains(&label.len()) && !has_outer_hyphen
}

/// Writes an IPv6 address in brackets, so that a port can follow.
impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Host::Ip(IpAddr::V6(ip)) => write!(f, "[{ip}]"),
            other => f.write_str(&other.without_brackets()),
        }
    }
}

/// A host with the main port of its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct Address {
    pub(super) host: Host,
    pub(super) port: u16,
}

impl Address {
    /// The ports for HTTP, for gRPC and for the other members.
    pub(super) fn ports(&self) -> [u16; 3] {
        [self.port, self.port + GRPC_PORT_OFFSET, self.port + PEER_PORT_OFFSET]
    }

    pub(super) fn grpc(&self) -> String {
        format!("{}:{}", self.host, self.port + GRPC_PORT_OFFSET)
    }
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // An IPv6 address has a port only after its brackets.
        let with_port = text
            .rsplit_once(':')
            .filter(|(host, _)| host.ends_with(']') || !host.contains(':'));
        let Some((host, port)) = with_port else {
            return Ok(Self {
                host: text.parse()?,
                port: HTTP_PORT,
            });
        };
        let port = port.parse().ok().filter(|port| (1..=PORT_MAX).contains(port));
        Ok(Self {
            host: host.parse()?,
            port: port.ok_or(format!("write HOST or HOST:PORT, with a port from 1 to {PORT_MAX}"))?,
        })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// Lets serde store types as their text, so that the stored plan passes the same checks as the command line.
macro_rules! stored_as_text {
    ($($name:ty),*) => {$(
        impl TryFrom<String> for $name {
            type Error = String;

            fn try_from(text: String) -> Result<Self, String> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> String {
                value.to_string()
            }
        }
    )*};
}
pub(super) use stored_as_text;

stored_as_text!(Host, Address);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_and_names_are_taken_with_and_without_a_port() {
        for (text, parsed) in [
            ("10.0.0.1", "10.0.0.1:8848"),
            ("10.0.0.1:80", "10.0.0.1:80"),
            ("Node-1.Example", "node-1.example:8848"),
            ("a:64534", "a:64534"),
            ("fd00::1", "[fd00::1]:8848"),
            ("[FD00:0::1]", "[fd00::1]:8848"),
            ("[fd00::1]:7000", "[fd00::1]:7000"),
            ("::ffff:10.0.0.1", "10.0.0.1:8848"),
        ] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), parsed);
        }
    }

    #[test]
    fn text_that_means_something_else_in_a_settings_file_is_no_address() {
        let syntax = " \t\n\"'\\;{}$#*,/@%&|`_\u{e9}".chars().map(|c| format!("a{c}b"));
        let others = "a: a:0 a:64535 a:1:2 -a a- a..b a. 10.0.1 10.0.0.256 0x7f 8848 0.0.0.0 :: 224.0.0.1 unix:80 [a] [10.0.0.1] \
                      fe80::1%eth0 [::1 1@a:8848 http://a";
        let long = ["a".repeat(64), "a.".repeat(127) + "a", String::new()];
        for text in syntax.chain(others.split(' ').map(str::to_owned)).chain(long) {
            assert!(text.parse::<Address>().is_err(), "{text:?}");
        }
    }
}
