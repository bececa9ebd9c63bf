//! The addresses that an instance of an Eureka client can have in the registry.
//!
//! Eureka identifies an instance by its id, and the registry by its address. If several ids have one address, the newest registration
//! has it. Each of the others is a *standby*: a disabled instance of weight 0 at a [`spare`] address, with a lease of its own. So clients
//! of other protocols see the address once, and Eureka clients see each id.

use crate::details::{Details, PORT};
use muster_model::{Host, InstanceKey, canonical_host, is_same_host};
use std::net::IpAddr;
use xxhash_rust::xxh3::xxh3_64;

/// The plain ports that Spring and Eureka fill in, also for a program that only listens at its secure port.
const DEFAULT_PORTS: [u16; 2] = [80, PORT.number];

/// Returns the address of a standby. Names that end with `.invalid` never resolve (RFC 6761).
pub(crate) fn spare(id: &str) -> InstanceKey {
    let host = format!("{:016x}.invalid", xxh3_64(id.as_bytes()));
    InstanceKey::new(Host::parse(&host).expect("digits and letters are allowed"), 0)
}

/// Returns the IP address that a text is, if it is one.
fn ip_of(host: &str) -> Option<IpAddr> {
    canonical_host(host).parse().ok()
}

/// Whether only the machine itself can use an address.
fn is_local(host: &str) -> bool {
    is_same_host(host, "localhost") || ip_of(host).is_some_and(|ip| ip.is_loopback() || ip.is_unspecified())
}

/// Whether two programs on one host name the same plain port, and differ in their secure ports. Then only those can work.
pub(crate) fn differ_in_secure_port(one: &Details, other: &Details) -> bool {
    one.secure_port.enabled && one.secure_port != other.secure_port && one.place() == other.place()
}

/// Whether clients of other protocols get the secure port. `others` are the other ids of the application.
pub(crate) fn uses_secure_port<'d>(details: &Details, mut others: impl Iterator<Item = &'d Details>) -> bool {
    let (plain, secure) = (details.port, details.secure_port);
    secure.enabled
        && (!plain.enabled
            || plain.number == secure.number
            || DEFAULT_PORTS.contains(&plain.number)
            || others.any(|other| differ_in_secure_port(details, other)))
}

/// Whether the host name is an IP address, and not the one in `ipAddr`.
fn names_other_ip(details: &Details) -> bool {
    ip_of(&details.host).is_some() && !is_same_host(&details.host, &details.ip)
}

/// Returns the address at which clients of other protocols call an instance, or the spare one if it has none that they could use.
///
/// Eureka clients call the host name. Other clients may be unable to resolve it, so they get `ipAddr`, with three exceptions:
///
/// - The host name is another IP address, as for a container that names its machine and its published port.
/// - `ipAddr` is 127.0.0.1, as in the examples of Node's client.
/// - Another host has `ipAddr`, as containers on several machines can. `is_taken` says so.
pub(crate) fn choose(details: &Details, is_secure: bool, is_taken: impl Fn(&InstanceKey) -> bool) -> InstanceKey {
    let port = if is_secure { details.secure_port } else { details.port };
    let at = |host: &str| Some(InstanceKey::new(Host::parse(host).ok()?, port.number));
    let (by_ip, by_name) = (at(&details.ip), at(&details.host));
    let is_ip_useless = is_local(&details.ip) || by_ip.as_ref().is_some_and(is_taken);
    let prefers_name = !is_local(&details.host) && (names_other_ip(details) || is_ip_useless);
    let chosen = if prefers_name {
        by_name.or(by_ip)
    } else {
        by_ip.or(by_name)
    };
    chosen.unwrap_or_else(|| spare(&details.id))
}
