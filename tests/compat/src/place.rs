//! Runs the nodes and clients in a network namespace with an address that is not loopback.
//!
//! The Node, Java and Go clients tell the server the address of their host, and none of them chooses a loopback one. In a
//! namespace every run has the same address and free ports on any machine. `unshare` creates it together with a process
//! namespace: when its first process ends, for whatever reason, the kernel removes everything in it.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use muster_testkit::Place;

/// The address of the first node. Clients find it as their own address.
pub(crate) const ADDRESS: &str = "10.99.0.1";

/// The addresses of the other nodes. They differ because some clients tell nodes apart only by IP address.
const OTHERS: [&str; 2] = ["10.99.0.2", "10.99.0.3"];

/// The names of Eureka servers, for the scenario `migration`. It replaces the addresses by those of nodes, which are as long.
const EUREKA_SERVERS: &str = "127.0.1.1 eureka-1\n127.0.1.2 eureka-2\n";

const UNSHARE: [&str; 6] = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

/// Runs this command again inside a new namespace, and ends with its exit code.
pub(crate) fn enter(args: &[String], bin: &Path) -> Result<()> {
    let probe = Command::new("unshare")
        .args(UNSHARE)
        .args(["ip", "link", "set", "lo", "up"])
        .output();
    let probe = probe.context("cannot run unshare (of util-linux), which makes the network namespace")?;
    ensure!(
        probe.status.success(),
        "cannot create a network namespace: this needs Linux, root, unshare and ip ({})",
        String::from_utf8_lossy(&probe.stderr).trim()
    );
    let own = std::env::current_exe().context("cannot find this program")?;
    // When this process dies, even by SIGKILL, the kernel kills unshare and with it the first process of the namespace.
    let status = Command::new("setpriv")
        .args(["--pdeathsig", "KILL", "unshare"])
        .args(UNSHARE)
        .arg(own)
        .args(args)
        .arg("--inside")
        .arg(bin)
        .status()
        .context("cannot run setpriv (of util-linux)")?;
    std::process::exit(status.code().unwrap_or(1))
}

/// Creates the network interface of the namespace. Maps the host name to its address, because Java resolves it.
pub(crate) fn set_up(cache: &Path) -> Result<()> {
    ip("link set lo up")?;
    // Only one end of the pair is used, but the other one must be up as well. Node looks for `eth0` first.
    ip("link add eth0 type veth peer name peer0")?;
    for address in [ADDRESS, OTHERS[0], OTHERS[1]] {
        ip(&format!("address add {address}/24 dev eth0"))?;
    }
    ip("link set peer0 up")?;
    ip("link set eth0 up")?;

    let name = fs::read_to_string("/proc/sys/kernel/hostname").context("cannot read the host name")?;
    let (hosts, own) = (hosts(cache), format!("{ADDRESS} {}", name.trim()));
    fs::write(&hosts, format!("127.0.0.1 localhost\n{own}\n{EUREKA_SERVERS}"))
        .context("cannot write the hosts file")?;
    let mount = Command::new("mount")
        .arg("--bind")
        .arg(&hosts)
        .arg("/etc/hosts")
        .status()
        .context("cannot run mount")?;
    ensure!(mount.success(), "cannot mount {} at /etc/hosts", hosts.display());
    Ok(())
}

/// The file with the addresses of names in the namespace.
pub(crate) fn hosts(cache: &Path) -> PathBuf {
    cache.join("hosts")
}

/// Returns where nodes with these ports listen. Each has its own address, unless `on` is not the one of the namespace.
pub(crate) fn listeners(on: Ipv4Addr, ports: &[u16]) -> Result<Vec<Place>> {
    let of_namespace = [ADDRESS, OTHERS[0], OTHERS[1]].map(str::parse::<Ipv4Addr>);
    let mut listeners = Vec::new();
    for (port, own) in ports.iter().zip(of_namespace) {
        let shared = on.to_string() != ADDRESS;
        listeners.push(Place {
            ip: if shared { on } else { own? }.into(),
            port: *port,
            namespace: None,
        });
    }
    Ok(listeners)
}

fn ip(words: &str) -> Result<()> {
    let output = Command::new("ip")
        .args(words.split(' '))
        .output()
        .context("cannot run ip (of iproute2)")?;
    if !output.status.success() {
        bail!("ip {words}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}
