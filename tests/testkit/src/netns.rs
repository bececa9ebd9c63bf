//! Puts nodes into network namespaces on one bridge, whose links can be cut.
//!
//! ```text
//! test (10.x.y.1) ── bridge ─┬─ host 1 (10.x.y.11)
//!                            ├─ host 2 (10.x.y.12)
//!                            └─ host 3 (10.x.y.13)
//! ```
//! To cut a link, each of the two hosts gets a wrong, fixed link address for the other. Packets then reach nobody, as
//! with a pulled cable behind a switch. This needs no packet filter and no kernel module. The test itself always
//! reaches all hosts.

use crate::node::Place;
use anyhow::{Context, ensure};
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU8, Ordering};

const NOBODY: &str = "02:00:00:00:de:ad";
const PORT: u16 = 8848;
/// The number of the machine on which the clients run.
const CLIENTS: u8 = 100;

/// The network namespaces of one test. They are removed when this value is dropped.
#[derive(Debug)]
pub struct Hosts {
    /// Makes the names of this test unique. At most 9 characters, because the name of a device has at most 15.
    tag: String,
    subnet: (u8, u8),
    count: u8,
}

impl Hosts {
    /// Creates `count` hosts.
    ///
    /// # Errors
    /// Fails without root, `ip` or kernel support.
    pub fn new(count: u8) -> anyhow::Result<Self> {
        static NEXT: AtomicU8 = AtomicU8::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let process = std::process::id();
        let hosts = Self {
            tag: format!("{:x}n{number}", process & 0xf_ffff),
            subnet: ((200 + process % 50) as u8, (process / 50 % 200) as u8 + number % 50),
            count,
        };
        hosts.build().context("network namespaces need Linux, root and `ip`")?;
        Ok(hosts)
    }

    fn build(&self) -> anyhow::Result<()> {
        let bridge = self.bridge();
        ip(&["link", "add", &bridge, "type", "bridge"])?;
        ip(&["addr", "add", &format!("{}/24", self.ip(0)), "dev", &bridge])?;
        ip(&["link", "set", &bridge, "up"])?;
        for host in 1..=self.count {
            let (name, outside, inside) = (self.namespace(host), self.outside(host), self.inside(host));
            ip(&["netns", "add", &name])?;
            ip(&[
                "link", "add", &outside, "type", "veth", "peer", "name", &inside, "netns", &name,
            ])?;
            ip(&["link", "set", &outside, "master", &bridge, "up"])?;
            ip(&[
                "-n",
                &name,
                "addr",
                "add",
                &format!("{}/24", self.ip(host)),
                "dev",
                &inside,
            ])?;
            ip(&["-n", &name, "link", "set", &inside, "up"])?;
            ip(&["-n", &name, "link", "set", "lo", "up"])?;
        }
        Ok(())
    }

    /// Returns the address and the namespace for node `host`. The first one is 1.
    pub fn place(&self, host: u8) -> Place {
        Place {
            ip: self.ip(host).into(),
            port: PORT,
            namespace: Some(self.namespace(host)),
        }
    }

    pub fn places(&self) -> Vec<Place> {
        (1..=self.count).map(|host| self.place(host)).collect()
    }

    /// Returns the address of the test, as the hosts see it.
    pub fn test_address(&self) -> Ipv4Addr {
        self.ip(0)
    }

    /// Gives the test a second address. Clients that connect from it are on a machine of their own.
    ///
    /// # Errors
    /// Fails if `ip` fails.
    pub fn add_client_machine(&self) -> anyhow::Result<Ipv4Addr> {
        let address = self.ip(CLIENTS);
        ip(&["addr", "add", &format!("{address}/24"), "dev", &self.bridge()])?;
        Ok(address)
    }

    /// Drops everything from the hosts to the machine of the clients. If the clients send nothing by themselves, it looks as if
    /// their machine had lost power.
    ///
    /// # Errors
    /// Fails if `ip` fails.
    pub fn lose_client_machine(&self) -> anyhow::Result<()> {
        (1..=self.count).try_for_each(|host| self.cut_way(host, CLIENTS))
    }

    /// Cuts the link between two hosts in both directions.
    ///
    /// # Errors
    /// Fails if `ip` fails.
    pub fn cut(&self, one: u8, other: u8) -> anyhow::Result<()> {
        self.cut_way(one, other)?;
        self.cut_way(other, one)
    }

    /// Cuts the link from one host to the other. The other direction still works. Host 0 is the test.
    ///
    /// # Errors
    /// Fails if `ip` fails.
    pub fn cut_way(&self, from: u8, to: u8) -> anyhow::Result<()> {
        let (name, to) = (self.namespace(from), self.ip(to).to_string());
        ip(&[
            "-n",
            &name,
            "neigh",
            "replace",
            &to,
            "lladdr",
            NOBODY,
            "dev",
            &self.inside(from),
            "nud",
            "permanent",
        ])
    }

    /// Cuts the links of a host to all other hosts. The test can still reach it.
    ///
    /// # Errors
    /// Fails if `ip` fails.
    pub fn isolate(&self, host: u8) -> anyhow::Result<()> {
        (1..=self.count)
            .filter(|&other| other != host)
            .try_for_each(|other| self.cut(host, other))
    }

    /// Repairs all links.
    ///
    /// # Errors
    /// Fails if `ip` fails.
    pub fn heal(&self) -> anyhow::Result<()> {
        for host in 1..=self.count {
            let (name, inside) = (self.namespace(host), self.inside(host));
            ip(&["-n", &name, "neigh", "flush", "dev", &inside, "nud", "permanent"])?;
        }
        Ok(())
    }

    pub(crate) fn ip(&self, host: u8) -> Ipv4Addr {
        let last = if host == 0 { 1 } else { 10 + host };
        Ipv4Addr::new(10, self.subnet.0, self.subnet.1, last)
    }

    fn bridge(&self) -> String {
        format!("mub{}", self.tag)
    }

    pub(crate) fn namespace(&self, host: u8) -> String {
        format!("mus{}-{host}", self.tag)
    }

    pub(crate) fn tunnel(&self, from: u8, to: u8) -> String {
        format!("mut{}-{from}{to}", self.tag)
    }

    fn outside(&self, host: u8) -> String {
        format!("muo{}-{host}", self.tag)
    }

    fn inside(&self, host: u8) -> String {
        format!("mui{}-{host}", self.tag)
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        // Fails if it was never created, which does not matter.
        for host in 1..=self.count {
            let _ = ip(&["netns", "del", &self.namespace(host)]);
            let _ = ip(&["link", "del", &self.outside(host)]);
        }
        let _ = ip(&["link", "del", &self.bridge()]);
    }
}

pub(crate) fn ip(arguments: &[&str]) -> anyhow::Result<()> {
    let output = Command::new("ip").args(arguments).stdin(Stdio::null()).output();
    let output = output.with_context(|| format!("ip {}", arguments.join(" ")))?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "ip {}: {}", arguments.join(" "), said.trim());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A host refuses a call to a closed port at once. If it does not answer, `timeout` ends the command with the status 124.
    fn can_reach(hosts: &Hosts, from: u8, to: u8) -> bool {
        let probe = format!("exec 3<>/dev/tcp/{}/{PORT}", hosts.ip(to));
        let mut command = Command::new("ip");
        command.args([
            "netns",
            "exec",
            &hosts.namespace(from),
            "timeout",
            "1",
            "bash",
            "-c",
            &probe,
        ]);
        command.stderr(Stdio::null()).status().unwrap().code() != Some(124)
    }

    #[test]
    #[ignore = "tools: needs root and `ip`"]
    fn a_cut_link_carries_nothing_until_it_is_healed() {
        let hosts = Hosts::new(2).unwrap();
        // A busy machine can need longer than one attempt.
        let is_open = || (0..20).any(|_| can_reach(&hosts, 1, 2));
        let opened = is_open();
        hosts.isolate(1).unwrap();
        let cut = !can_reach(&hosts, 1, 2) && !can_reach(&hosts, 2, 1);
        hosts.heal().unwrap();
        let healed = is_open();
        assert!(opened && cut && healed, "opened {opened}, cut {cut}, healed {healed}");
    }
}
