//! The egress allowlist: the hosts that this process may connect or send to.
//!
//! Like a firewall rule, the allowlist holds for the whole process. The server sets it at its start with [`restrict`]. Health checks,
//! UDP pushes, calls to other members and the HTTP client ask [`check`] or [`allows`] before they resolve a name or send a packet.
//! A process that never calls [`restrict`] may reach every host.
//!
//! The decision needs no DNS query: an IP address must be in a listed network, and a host name must itself be listed.

use muster_model::Networks;
use std::io;
use std::net::IpAddr;
use std::sync::OnceLock;

static ALLOWLIST: OnceLock<Allowlist> = OnceLock::new();

/// Networks and host names. The empty list allows every host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Allowlist {
    networks: Networks,
    /// In lower case. `*.example.com` is stored as `.example.com`.
    names: Vec<String>,
}

/// An entry of the allowlist is neither a network nor a host name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is neither a network such as 10.0.0.0/8 nor a host name such as nacos.example.com or *.example.com")]
pub struct InvalidEntry(String);

impl Allowlist {
    /// # Errors
    /// The first entry that is neither a network nor a host name.
    pub fn parse(entries: &[String]) -> Result<Self, InvalidEntry> {
        let (mut networks, mut names) = (Vec::new(), Vec::new());
        for entry in entries {
            if Networks::parse(std::slice::from_ref(entry)).is_ok() {
                networks.push(entry.clone());
            } else {
                names.push(name_pattern(entry).ok_or_else(|| InvalidEntry(entry.clone()))?);
            }
        }
        let networks = Networks::parse(&networks).map_err(|_| InvalidEntry(networks.join(",")))?;
        Ok(Self { networks, names })
    }

    /// Returns the allowlist of tests: the loopback addresses and `localhost`.
    pub fn loopback() -> Self {
        Self::parse(&["127.0.0.0/8", "::1", "localhost"].map(str::to_owned)).expect("these entries are valid")
    }

    fn is_empty(&self) -> bool {
        self.networks.is_empty() && self.names.is_empty()
    }

    fn allows_address(&self, address: IpAddr) -> bool {
        self.is_empty() || self.networks.contain(address)
    }

    fn allows_host(&self, host: &str) -> bool {
        let unbracketed = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        if let Ok(address) = unbracketed.unwrap_or(host).parse() {
            return self.allows_address(address);
        }
        let matches = |pattern: &String| {
            let name = normalized(host);
            name == *pattern || pattern.starts_with('.') && name.ends_with(pattern)
        };
        self.is_empty() || self.names.iter().any(matches)
    }
}

/// Host names are equal in any case, and with or without the final dot.
fn normalized(name: &str) -> String {
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

/// Returns a host name or `*.name` as [`Allowlist`] stores it, or `None` if `entry` is something else.
fn name_pattern(entry: &str) -> Option<String> {
    let entry = normalized(entry.trim());
    let name = entry.strip_prefix("*.").unwrap_or(&entry);
    let is_label = |label: &str| {
        !label.is_empty()
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    // `10.0.0` is a mistyped address.
    let ends_in_number = name.rsplit('.').next()?.bytes().all(|byte| byte.is_ascii_digit());
    (name.split('.').all(is_label) && !ends_in_number).then(|| entry.trim_start_matches('*').to_owned())
}

/// Restricts this process to `allowlist` until it ends. Only the first call has an effect.
pub fn restrict(allowlist: Allowlist) {
    ALLOWLIST.get_or_init(|| allowlist);
}

/// Whether this process may send to `address`.
pub fn allows(address: IpAddr) -> bool {
    ALLOWLIST.get().is_none_or(|list| list.allows_address(address))
}

/// Checks that this process may resolve and connect to `host`: a name, or an IP address with or without brackets.
///
/// # Errors
/// [`io::ErrorKind::PermissionDenied`], with a message that names the setting. It leaves out the host, which can be part of a
/// secret URL.
pub fn check(host: &str) -> io::Result<()> {
    if ALLOWLIST.get().is_none_or(|list| list.allows_host(host)) {
        return Ok(());
    }
    let message = "the host is not in the setting egress.allowed";
    Err(io::Error::new(io::ErrorKind::PermissionDenied, message))
}

/// Like [`check`], for `host:port`.
///
/// # Errors
/// As for [`check`].
pub fn check_authority(authority: &str) -> io::Result<()> {
    check(authority.rsplit_once(':').map_or(authority, |(host, _)| host))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowlist(entries: &[&str]) -> Result<Allowlist, InvalidEntry> {
        Allowlist::parse(&entries.iter().map(|entry| (*entry).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn an_address_needs_a_listed_network_and_a_name_must_be_listed_itself() {
        let list = allowlist(&["127.0.0.0/8", "fd00::/8", "Nacos.example", "*.svc.example."]).unwrap();
        for (host, is_allowed) in [
            ("127.0.0.9", true),
            ("::ffff:127.0.0.9", true),
            ("[fd00::1]", true),
            ("192.0.2.1", false),
            ("localhost", false),
            ("nacos.EXAMPLE.", true),
            ("a.nacos.example", false),
            ("a.b.svc.example", true),
            ("svc.example", false),
            ("othersvc.example", false),
            // The resolver reads these names as addresses.
            ("3221225985", false),
            ("0xc0.0.2.1", false),
            ("", false),
        ] {
            assert_eq!(list.allows_host(host), is_allowed, "{host}");
        }
    }

    #[test]
    fn only_the_empty_list_allows_every_host() {
        let (empty, names) = (allowlist(&[]).unwrap(), allowlist(&["localhost"]).unwrap());
        assert!(empty.allows_host("192.0.2.1") && empty.allows_host("a.example"));
        assert!(!names.allows_host("192.0.2.1") && !names.allows_host("a.example"));
    }

    #[test]
    fn a_mistyped_entry_is_refused_with_its_text() {
        for entry in [
            "",
            "*",
            "*.",
            "a.*.example",
            ".example",
            "10.0.0",
            "10.0.0.0/33",
            "a.example:80",
            "http://a.example",
        ] {
            assert_eq!(allowlist(&[entry]), Err(InvalidEntry(entry.to_owned())));
        }
    }
}
