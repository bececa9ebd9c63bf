//! Finds out that the machine at the other end of a TCP connection is gone, for example because it has lost power.
//!
//! After [`watch`], the kernels exchange a packet every few seconds while a connection is idle. The other kernel answers even if
//! its programs are busy. So a machine that does not answer is off or cut off. [`silent`] asks the kernel of this node for these
//! machines.
//!
//! The connections stay open. `TCP_USER_TIMEOUT` would close them, and after a short fault of the network all clients would have
//! to connect again (`docs/adr/016-silent-clients.md`).

use socket2::{Domain, Protocol, SockRef, Socket, TcpKeepalive, Type};
use std::collections::HashMap;
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;

/// After each 10,000 connections, further ones exchange packets half as often.
const CONNECTIONS_PER_STEP: usize = 10_000;
/// The kernel closes a connection after this many probes without an answer. Its listener closes it long before that.
const PROBES_MAX: u32 = 60;
/// The time that a machine has to answer a packet.
pub const ANSWER_TIMEOUT: Duration = Duration::from_millis(200);
/// The shortest silence that is reported: a packet was due after a second, and has had no answer.
const SILENT_AFTER_MS: u32 = 1_200;
/// Reading the state of the sockets takes at most 1/32 of the time. With 10,000 sockets, it can be read twice a second.
const LOOK_SHARE: u32 = 32;
/// The kernel answers at once.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// The kernel sends 32 KiB at a time.
const BUFFER_BYTES: usize = 64 * 1_024;

// From Linux's netlink.h, sock_diag.h, inet_diag.h and tcp.h.
const AF_NETLINK: i32 = 16;
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// `NLM_F_REQUEST | NLM_F_DUMP`
const LIST: u16 = 0x301;
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const IPPROTO_TCP: u8 = 6;
const TCP_ESTABLISHED: u32 = 1;
const INET_DIAG_INFO: u16 = 2;
const HEADER_BYTES: usize = 16;
const INET_DIAG_MSG_BYTES: usize = 72;
/// The position of `tcpi_last_ack_recv` in `tcp_info`.
const LAST_ACK_AT: usize = 56;

/// Returns the interval at which the kernels exchange a packet over a new connection, in seconds. It depends on the number of
/// connections. `None` if they exchange none: with a longer interval, the node would notice the silence of the program first.
///
/// So all connections together cost at most 17,500 packets a second.
pub fn probe_interval_s(connections: usize) -> Option<u8> {
    match connections / CONNECTIONS_PER_STEP {
        0 => Some(1),
        1 => Some(2),
        2 => Some(4),
        _ => None,
    }
}

/// Lets the kernels exchange a packet at this interval while the connection is idle.
///
/// # Errors
/// The system does not support it.
pub fn watch(socket: &TcpStream, interval: Duration) -> io::Result<()> {
    let keepalive = TcpKeepalive::new()
        .with_time(interval)
        .with_interval(interval)
        .with_retries(PROBES_MAX);
    SockRef::from(socket).set_tcp_keepalive(&keepalive)
}

/// Limits how often [`silent`] is called. Each call goes through all TCP sockets of the machine, whoever owns them.
#[derive(Default)]
pub struct Pace {
    next: Option<Instant>,
    took: Duration,
}

impl Pace {
    /// Whether [`silent`] may be called at `now`.
    pub fn is_due(&self, now: Instant) -> bool {
        self.next.is_none_or(|next| now >= next)
    }

    /// Records when a call began and ended.
    pub fn looked(&mut self, begun: Instant, ended: Instant) {
        let took = ended.saturating_duration_since(begun);
        // A single call can be slow because the machine is busy.
        self.next = Some(begun + took.min(self.took) * LOOK_SHARE);
        self.took = took;
    }
}

/// Returns the remote addresses from which no packet has come for more than a second, each with the time since its last packet.
/// Checks the connections to the port of `local`. Use it only for [watched](watch) connections, because others can be idle.
///
/// Blocks for 1.5 µs for each connection, and for less for each other TCP socket of the machine.
///
/// # Errors
/// The system is not Linux, or forbids netlink sockets.
pub fn silent(local: SocketAddr) -> io::Result<HashMap<SocketAddr, Duration>> {
    if !cfg!(target_os = "linux") {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let (domain, protocol) = (Domain::from(AF_NETLINK), Protocol::from(NETLINK_SOCK_DIAG));
    let mut socket = Socket::new(domain, Type::DGRAM, Some(protocol))?;
    socket.set_read_timeout(Some(ANSWER_WITHIN))?;
    socket.send(&request(local))?;
    let (mut silent, mut buffer) = (HashMap::new(), vec![0; BUFFER_BYTES]);
    loop {
        let length = socket.read(&mut buffer)?;
        if read_messages(&buffer[..length], &mut silent)? {
            return Ok(silent);
        }
    }
}

/// Asks for all established connections to a port.
fn request(local: SocketAddr) -> Vec<u8> {
    const BYTES: usize = 72;
    let family = if local.is_ipv4() { AF_INET } else { AF_INET6 };
    let mut request = Vec::with_capacity(BYTES);
    request.extend((BYTES as u32).to_ne_bytes());
    request.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    request.extend(LIST.to_ne_bytes());
    // The number of the request, and the sender.
    request.extend([0u8; 8]);
    request.extend([family, IPPROTO_TCP, 1 << (INET_DIAG_INFO - 1), 0]);
    request.extend((1u32 << TCP_ESTABLISHED).to_ne_bytes());
    request.extend(local.port().to_be_bytes());
    // Any other port, any two addresses, any device.
    request.extend([0u8; 38]);
    // Any connection.
    request.extend([0xffu8; 8]);
    request
}

/// Reads a part of the answer. Returns whether it was the last one.
fn read_messages(mut bytes: &[u8], silent: &mut HashMap<SocketAddr, Duration>) -> io::Result<bool> {
    while let Some(length) = u32_at(bytes, 0) {
        let length = length as usize;
        let message = bytes.get(HEADER_BYTES..length).ok_or(io::ErrorKind::InvalidData)?;
        match u16_at(bytes, 4) {
            Some(NLMSG_DONE) => return Ok(true),
            Some(NLMSG_ERROR) => {
                let code = u32_at(message, 0).unwrap_or_default() as i32;
                return Err(io::Error::from_raw_os_error(-code));
            }
            _ => silent.extend(silent_peer(message)),
        }
        bytes = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
    }
    Ok(false)
}

/// Returns the other end of a connection if it is silent, and for how long it is.
fn silent_peer(message: &[u8]) -> Option<(SocketAddr, Duration)> {
    let port = u16::from_be_bytes(message.get(6..8)?.try_into().ok()?);
    let address: [u8; 16] = message.get(24..40)?.try_into().ok()?;
    let [a, b, c, d, ..] = address;
    let ip = match message.first() {
        Some(&AF_INET) => IpAddr::from([a, b, c, d]),
        _ => IpAddr::from(address).to_canonical(),
    };
    let mut attributes = message.get(INET_DIAG_MSG_BYTES..)?;
    loop {
        let length = usize::from(u16_at(attributes, 0)?);
        if u16_at(attributes, 2)? == INET_DIAG_INFO {
            let silent_ms = u32_at(attributes.get(4..length)?, LAST_ACK_AT)?;
            let silent = (SocketAddr::new(ip, port), Duration::from_millis(silent_ms.into()));
            return (silent_ms >= SILENT_AFTER_MS).then_some(silent);
        }
        attributes = attributes.get(length.max(4).next_multiple_of(4)..)?;
    }
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_ne_bytes(bytes.get(at..at + 2)?.try_into().ok()?))
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_ne_bytes(bytes.get(at..at + 4)?.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// No data is sent over either connection. But on the watched one, the kernels exchange keepalive packets.
    #[tokio::test]
    async fn of_two_idle_connections_only_the_one_without_packets_is_silent() {
        for address in ["127.0.0.1:0", "[::1]:0"] {
            let Ok(listener) = TcpListener::bind(address).await else {
                assert!(address.starts_with('['), "only IPv6 may be missing");
                continue;
            };
            let local = listener.local_addr().unwrap();
            let mut open = Vec::new();
            for is_watched in [true, false] {
                let client = TcpStream::connect(local).await.unwrap();
                let (socket, peer) = listener.accept().await.unwrap();
                if is_watched {
                    watch(&socket, Duration::from_secs(1)).unwrap();
                }
                open.push((peer, client, socket));
            }
            let (watched, idle) = (open[0].0, open[1].0);
            let found = async {
                loop {
                    let silent = silent(local).unwrap();
                    if silent.contains_key(&idle) && !silent.contains_key(&watched) {
                        break;
                    }
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            };
            let found = tokio::time::timeout(Duration::from_secs(30), found).await;
            assert!(found.is_ok(), "only the idle connection is silent");
        }
    }

    #[test]
    fn a_truncated_answer_is_refused_or_ignored() {
        let mut whole = request("127.0.0.1:80".parse().unwrap());
        for length in 0..whole.len() {
            let _ = read_messages(&whole[..length], &mut HashMap::new());
        }
        whole[4..6].copy_from_slice(&NLMSG_DONE.to_ne_bytes());
        assert!(read_messages(&whole, &mut HashMap::new()).unwrap());
        assert!(read_messages(&whole[..40], &mut HashMap::new()).is_err());
    }

    #[test]
    fn the_more_connections_there_are_the_fewer_packets_a_new_one_costs() {
        let intervals = [1, 9_999, 10_000, 20_000, 30_000].map(probe_interval_s);
        assert_eq!(intervals, [Some(1), Some(1), Some(2), Some(4), None]);
    }

    #[test]
    fn checks_are_rarer_when_they_take_long_but_not_after_a_single_slow_one() {
        let (start, mut pace) = (muster_runtime::Clock::system().now(), Pace::default());
        let at = |ms| start + Duration::from_millis(ms);
        assert!(pace.is_due(start));
        pace.looked(at(0), at(100));
        assert!(pace.is_due(at(500)));
        pace.looked(at(500), at(600));
        assert!(!pace.is_due(at(3_699)) && pace.is_due(at(3_700)));
    }
}
