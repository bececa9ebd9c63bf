//! UDP pushes: encodes snapshots as datagrams, sends them, and receives acks and hellos.
//!
//! All datagrams are sent from one socket with a fixed address, so that a firewall can allow them and their acks.

mod packet;
mod source;

use muster_model::{Networks, ServiceSnapshot};
use muster_push::{Delivery, Push, SendOutcome, Sink, SubscriberId, SubscriptionInfo, SubscriptionKey};
use muster_runtime::system::{DatagramReader, MESSAGE_TOO_LONG, NO_BUFFER_SPACE, datagrams};
use muster_runtime::{TaskKind, Tasks};
use muster_wire::{ACK_BYTES_MAX, parse_ack, parse_hello};
use packet::Packet;
use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use source::Sources;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

/// Size of the socket buffers: ten thousand small datagrams. The kernel limits it to `net.core.[rw]mem_max`.
const BUFFER_BYTES: usize = 8 * 1024 * 1024;

/// After this many errors of the socket in a row, receiving pauses, so that the loop does not use the whole CPU.
const RECEIVE_ERRORS_MAX: usize = 256;
const RECEIVE_ERROR_WAIT: Duration = Duration::from_millis(50);

#[derive(Clone, Debug)]
pub struct Config {
    pub listen: SocketAddr,
    /// Networks that pushes may be sent to, as CIDR blocks. Empty allows all.
    pub allowed: Vec<String>,
}

/// The socket for pushes and their acks. Cheap to clone.
#[derive(Clone)]
pub struct UdpPush(Arc<Inner>);

struct Inner {
    socket: UdpSocket,
    local: SocketAddr,
    allowed: Networks,
    sources: Sources,
}

impl UdpPush {
    /// Binds the socket.
    ///
    /// # Errors
    /// The address cannot be bound, or a text in `allowed` is not a network.
    pub fn bind(config: Config) -> io::Result<Self> {
        let allowed =
            Networks::parse(&config.allowed).map_err(|error| io::Error::new(ErrorKind::InvalidInput, error))?;
        let socket = Socket::new(Domain::for_address(config.listen), Type::DGRAM, Some(Protocol::UDP))?;
        if config.listen.is_ipv6() {
            // `[::]` also reaches IPv4 subscribers.
            socket.set_only_v6(false)?;
        }
        // Smaller buffers are no reason not to start: datagrams that do not fit are sent again.
        let _ = socket.set_send_buffer_size(BUFFER_BYTES);
        let _ = socket.set_recv_buffer_size(BUFFER_BYTES);
        socket.set_nonblocking(true)?;
        socket.bind(&SockAddr::from(config.listen))?;
        let socket = UdpSocket::from(socket);
        let local = socket.local_addr()?;
        if local.ip().is_unspecified() {
            datagrams::report_destinations(&socket)?;
        }
        let sources = Sources::default();
        Ok(Self(Arc::new(Inner {
            socket,
            local,
            allowed,
            sources,
        })))
    }

    pub fn local_addr(&self) -> SocketAddr {
        self.0.local
    }

    /// Receives acks and hellos, and passes them to `push` until shutdown.
    pub fn receive_acks(&self, push: Push, tasks: &Tasks) {
        let inner = self.0.clone();
        tasks.spawn_until_shutdown("udp acks", TaskKind::Critical, async move {
            match inner.socket.try_clone().and_then(DatagramReader::new) {
                Ok(socket) => receive(&socket, &inner, &push).await,
                Err(error) => tracing::error!(%error, "cannot receive acks of pushes; every push will be repeated"),
            }
        });
    }
}

async fn receive(reader: &DatagramReader, inner: &Inner, push: &Push) {
    // One byte longer than the longest ack, so that a longer datagram is not truncated to a valid one.
    let mut buffer = [0; ACK_BYTES_MAX + 1];
    let mut errors_in_a_row = 0;
    loop {
        tokio::task::coop::consume_budget().await;
        match reader.read(|| datagrams::receive(&inner.socket, &mut buffer)).await {
            Ok((length, from, local)) => {
                errors_in_a_row = 0;
                if let Some(secret) = parse_hello(&buffer[..length]) {
                    if let Some(local) = local {
                        inner.sources.learn(from, local);
                    }
                    push.hello(SubscriberId(secret), from);
                } else if let Some(token) = parse_ack(&buffer[..length]) {
                    push.acked(token, from);
                }
            }
            // Usually an ICMP error caused by an earlier datagram. Its missing ack has the same effect.
            Err(error) => {
                tracing::debug!(%error, "cannot receive an ack");
                errors_in_a_row += 1;
                if errors_in_a_row == RECEIVE_ERRORS_MAX {
                    errors_in_a_row = 0;
                    tokio::time::sleep(RECEIVE_ERROR_WAIT).await;
                }
            }
        }
    }
}

impl Inner {
    fn send(&self, datagram: &[u8], target: SocketAddr) -> io::Result<usize> {
        let send = || match self.sources.of(target) {
            Some(source) => datagrams::send(&self.socket, datagram, source, target),
            None => self.socket.send_to(datagram, target),
        };
        match send() {
            // An ICMP error caused by an earlier datagram to another address. It is reported once.
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => send(),
            sent => sent,
        }
    }

    /// Returns the address to send to, or `None` if datagrams must not or cannot be sent there.
    fn reachable(&self, target: SocketAddr) -> Option<SocketAddr> {
        let host = target.ip().to_canonical();
        let broadcast = matches!(host, IpAddr::V4(host) if host.is_broadcast());
        let wanted = target.port() != 0 && !host.is_unspecified() && !host.is_multicast() && !broadcast;
        let is_allowed = (self.allowed.is_empty() || self.allowed.contain(host)) && muster_egress::allows(host);
        if !wanted || !is_allowed {
            return None;
        }
        match (self.local.ip(), host) {
            (IpAddr::V4(_), IpAddr::V4(_)) => Some(SocketAddr::new(host, target.port())),
            (IpAddr::V4(_), IpAddr::V6(_)) => None,
            (IpAddr::V6(_), IpAddr::V4(host)) => Some(SocketAddr::new(host.to_ipv6_mapped().into(), target.port())),
            (IpAddr::V6(_), IpAddr::V6(_)) => Some(SocketAddr::new(host, target.port())),
        }
    }
}

impl Sink for UdpPush {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        let Some(route) = delivery.route.and_then(|route| self.0.reachable(route)) else {
            return SendOutcome::Unreachable;
        };
        let Some(packet) = Packet::of(&delivery.key, &delivery.info, &delivery.snapshot) else {
            return SendOutcome::TooLarge;
        };
        match self.0.send(&packet.datagram.with_token(delivery.token), route) {
            Ok(_) => packet.outcome_when_sent(),
            Err(error) => outcome_of(&error),
        }
    }

    fn allows(&self, address: SocketAddr) -> bool {
        self.0.reachable(address).is_some()
    }

    fn fits(&self, key: &SubscriptionKey, info: &SubscriptionInfo, list: &ServiceSnapshot) -> bool {
        Packet::of(key, info, list).is_some()
    }

    fn udp_port(&self) -> Option<u16> {
        Some(self.0.local.port())
    }

    fn probe(&self, address: SocketAddr, token: u64) {
        if let Some(address) = self.0.reachable(address) {
            // A missing ack has the same effect as an error.
            let _ = self.0.send(muster_wire::probe(token).as_bytes(), address);
        }
    }
}

fn outcome_of(error: &io::Error) -> SendOutcome {
    match (error.kind(), error.raw_os_error()) {
        (ErrorKind::WouldBlock | ErrorKind::Interrupted | ErrorKind::OutOfMemory, _) | (_, Some(NO_BUFFER_SPACE)) => {
            SendOutcome::Busy
        }
        (_, Some(MESSAGE_TOO_LONG)) => SendOutcome::TooLarge,
        _ => {
            tracing::debug!(%error, "cannot send a push");
            SendOutcome::Unreachable
        }
    }
}

#[cfg(test)]
mod tests;
