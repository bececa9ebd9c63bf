//! Keeps the addresses of host names for the next start, and reports trouble with DNS.
//!
//! The file `addresses` in the data folder has a line with its version, and then a name and the address that has last worked in each line.
//! It is only a hint: DNS is asked first, and members prove who they are. So a file that is missing or damaged is ignored.

use crate::metrics::NAMES_TROUBLED;
use muster_membership::Membership;
use muster_resolver::{Resolver, Trouble, split_port};
use muster_runtime::files::{self, Existing, Readers};
use muster_runtime::{TaskKind, Tasks, blocking};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::net::{IpAddr, ToSocketAddrs, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

const FILE: &str = "addresses";
const HEADER: &str = "muster addresses 1\n";
/// Room for about a thousand names.
const FILE_BYTES_MAX: u64 = 64 << 10;
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How often the names of the members are looked up without need, so that trouble shows before a connection depends on it.
const REFRESH_EVERY: Duration = Duration::from_secs(10);
/// The pause after a write that has failed.
const RETRY_AFTER: Duration = Duration::from_secs(60);

type Addresses = BTreeMap<String, IpAddr>;

/// Tells the resolver of this process which addresses have worked in earlier runs. Blocks.
pub(crate) fn restore(data_dir: &Path) {
    let mut text = String::new();
    let read = File::open(data_dir.join(FILE)).and_then(|file| file.take(FILE_BYTES_MAX).read_to_string(&mut text));
    if read.is_ok() {
        for (name, address) in parse(&text) {
            Resolver::shared().note_working(&name, address);
        }
    }
}

fn parse(text: &str) -> Addresses {
    let entry = |line: &str| {
        // A line without its end may have lost digits.
        let (name, address) = line.strip_suffix('\n')?.split_once(' ')?;
        Some((name.to_owned(), address.parse().ok()?))
    };
    let lines = text.strip_prefix(HEADER).unwrap_or_default();
    lines.split_inclusive('\n').filter_map(entry).collect()
}

fn render(addresses: &Addresses) -> String {
    let lines = addresses.iter().map(|(name, address)| format!("{name} {address}\n"));
    std::iter::once(HEADER.to_owned()).chain(lines).collect()
}

/// Returns the address to listen at for the name `host`. Blocks.
///
/// If DNS is slow, or gives no address of this machine, it is the one that has last worked.
pub(crate) fn own_address(resolver: &Resolver, host: &str) -> io::Result<IpAddr> {
    let is_own = |address: &IpAddr| UdpSocket::bind((*address, 0)).is_ok();
    let address = match resolver.working_address(host).filter(is_own) {
        Some(working) => preferred(ask(resolver, host)).filter(is_own).unwrap_or(working),
        // There is no alternative, so the start waits as long as the system does. A name of this machine needs no entry in `egress.allowed`.
        None => {
            let answer = (host, 0).to_socket_addrs()?.map(|address| address.ip());
            preferred(answer).ok_or_else(|| io::Error::other("it has no address"))?
        }
    };
    resolver.note_working(host, address);
    Ok(address)
}

/// Most clients try IPv4 first. The order of the others can change with each answer.
fn preferred(answer: impl IntoIterator<Item = IpAddr>) -> Option<IpAddr> {
    answer.into_iter().min_by_key(|address| (address.is_ipv6(), *address))
}

/// Waits on a thread of its own, because settings are also loaded inside a runtime.
fn ask(resolver: &Resolver, host: &str) -> Vec<IpAddr> {
    let asking = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        runtime.ok()?.block_on(resolver.addresses(host)).ok()
    };
    let answer = std::thread::scope(|scope| scope.spawn(asking).join());
    answer.ok().flatten().unwrap_or_default()
}

/// Starts the tasks that write the file and report trouble.
pub(crate) fn start(data_dir: &Path, membership: Membership, tasks: &Tasks) {
    tasks.spawn_until_shutdown("addresses", TaskKind::Contained, keep(data_dir.join(FILE)));
    tasks.spawn_until_shutdown("lookups", TaskKind::Contained, watch(membership));
}

async fn keep(path: PathBuf) {
    let mut saved = Addresses::new();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let working = Resolver::shared().working_addresses();
        if working == saved {
            continue;
        }
        let (path, text) = (path.clone(), render(&working));
        let writing = blocking(move || files::write(&path, text.as_bytes(), Existing::Discard, Readers::Owner));
        match writing.await.map_err(io::Error::from).flatten() {
            Ok(()) => saved = working,
            Err(error) => {
                tracing::warn!(%error, "cannot save the addresses of host names, so the next start needs DNS");
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }
}

async fn watch(membership: Membership) {
    let (resolver, mut before) = (Resolver::shared(), Vec::new());
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let view = membership.view();
        let others = view.members.iter().filter(|seen| seen.member.id != view.local);
        for (host, _) in others.filter_map(|seen| split_port(&seen.member.peer_address)) {
            resolver.refresh(host, REFRESH_EVERY);
        }
        let troubles = resolver.troubles();
        NAMES_TROUBLED.set(troubles.len() as i64);
        log_changes(&before, &troubles);
        before = troubles;
    }
}

fn log_changes(before: &[Trouble], now: &[Trouble]) {
    let lacks = |list: &[Trouble], one: &Trouble| list.iter().all(|other| other.name != one.name);
    for Trouble { name, cause, address } in now.iter().filter(|trouble| lacks(before, trouble)) {
        let name = name.as_deref().unwrap_or("(the webhook)");
        match address {
            Some(address) => tracing::warn!(name, %cause, %address, "trouble with DNS; using the last good address"),
            None => tracing::warn!(name, %cause, "trouble with DNS; no address is known"),
        }
    }
    if now.is_empty() && !before.is_empty() {
        tracing::info!("no more trouble with DNS");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Never edit it: each later release must read this.
    const VERSION_1: &str = include_str!("../tests/fixtures/addresses-1");

    #[test]
    fn the_file_of_version_1_is_read_and_written() {
        let expected = [("ldap.example", "fd00::7"), ("node-2.example", "10.0.1.42")];
        let expected = Addresses::from(expected.map(|(name, address)| (name.to_owned(), address.parse().unwrap())));
        assert_eq!(parse(VERSION_1), expected);
        assert_eq!(render(&expected), VERSION_1);
    }

    #[test]
    fn a_file_that_is_cut_off_or_of_another_version_gives_no_wrong_address() {
        let whole = parse(VERSION_1);
        for length in 0..VERSION_1.len() {
            let part = parse(&VERSION_1[..length]);
            assert!(part.iter().all(|(name, address)| whole[name] == *address), "{part:?}");
        }
        assert!(parse(&VERSION_1.replace("addresses 1", "addresses 2")).is_empty());
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_node_listens_at_its_last_address_unless_dns_gives_another_one_of_this_machine() {
        let [old, new, foreign] = [[127, 0, 0, 1], [127, 0, 0, 2], [192, 0, 2, 1]].map(IpAddr::from);
        let (server, resolver) = muster_resolver::testing::NameServer::start();
        let address = || own_address(&resolver, "own.example").unwrap();
        resolver.note_working("own.example", old);
        assert_eq!(address(), old, "the name server hangs");
        server.answer(&[foreign]);
        assert_eq!(address(), old);
        server.answer(&["::1".parse().unwrap(), new]);
        assert_eq!(address(), new);
    }
}
