//! Released programs have no egress allowlist, so they run only where no packet can leave.

use anyhow::{Context, ensure};
use std::fs;

/// Checks that the network namespace of this process has no route to another machine.
pub(crate) fn check() -> anyhow::Result<()> {
    let ipv4 = fs::read_to_string("/proc/net/route").context("network namespaces need Linux")?;
    let ipv6 = match fs::read_to_string("/proc/net/ipv6_route") {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
        read => read?,
    };
    ensure!(
        !has_route(&ipv4, &ipv6),
        "a released program runs only in a network namespace without routes: use `cargo xtask upgrade`"
    );
    Ok(())
}

/// The table of IPv4 has a heading, and the device in its first column. That of IPv6 has the device in its last column.
fn has_route(ipv4: &str, ipv6: &str) -> bool {
    let of_ipv4 = ipv4.lines().skip(1).filter_map(|line| line.split_whitespace().next());
    let of_ipv6 = ipv6.lines().filter_map(|line| line.split_whitespace().next_back());
    of_ipv4.chain(of_ipv6).any(|device| device != "lo")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_through_any_device_but_loopback_counts() {
        assert!(!has_route("", ""));
        assert!(!has_route("Iface\tDestination\n", "0001 80 lo\n"));
        assert!(has_route("Iface\tDestination\neth0\t00000000\n", ""));
        assert!(has_route("Iface\tDestination\n", "0001 80 lo\n0000 00 eth0\n"));
    }
}
