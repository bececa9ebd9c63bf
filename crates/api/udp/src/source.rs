//! The local address that datagrams come from.
//!
//! A socket that listens at all addresses sends from the one that the route prefers. A subscriber that has sent its hello to another
//! address drops such a datagram, and so does its NAT. So each subscriber is answered from the address of its hello.

use parking_lot::RwLock;
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
pub(crate) use system::{receive, report_destinations, send};

/// Above the default limit of subscriptions.
const SOURCES_MAX: usize = 1 << 18;

/// For each subscriber, the local address at which its last hello has arrived.
#[derive(Default)]
pub(crate) struct Sources(RwLock<HashMap<SocketAddr, IpAddr>>);

impl Sources {
    pub(crate) fn learn(&self, subscriber: SocketAddr, local: IpAddr) {
        let mut sources = self.0.write();
        // Subscribers that are still there send a hello after each poll.
        if sources.len() >= SOURCES_MAX {
            *sources = HashMap::new();
        }
        sources.insert(subscriber, local);
    }

    pub(crate) fn of(&self, subscriber: SocketAddr) -> Option<IpAddr> {
        self.0.read().get(&subscriber).copied()
    }
}

#[cfg(target_os = "linux")]
mod system {
    use nix::libc::{in_addr, in_pktinfo, in6_addr, in6_pktinfo};
    use nix::sys::socket::{
        ControlMessage, ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, sendmsg, setsockopt, sockopt,
    };
    use std::io::{self, IoSlice, IoSliceMut};
    use std::net::{IpAddr, SocketAddr, UdpSocket};
    use std::os::fd::AsRawFd;

    pub(crate) fn report_destinations(socket: &UdpSocket) -> io::Result<()> {
        match socket.local_addr()? {
            SocketAddr::V4(_) => Ok(setsockopt(socket, sockopt::Ipv4PacketInfo, &true)?),
            SocketAddr::V6(_) => Ok(setsockopt(socket, sockopt::Ipv6RecvPacketInfo, &true)?),
        }
    }

    /// Returns the length, the sender, and after [`report_destinations`] the local address.
    pub(crate) fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr, Option<IpAddr>)> {
        let (mut parts, mut control) = ([IoSliceMut::new(buffer)], nix::cmsg_space!(in6_pktinfo));
        let message =
            recvmsg::<SockaddrStorage>(socket.as_raw_fd(), &mut parts, Some(&mut control), MsgFlags::empty())?;
        let sender = message.address.and_then(|address| {
            let v4 = address.as_sockaddr_in().map(|it| SocketAddr::from(*it));
            v4.or_else(|| address.as_sockaddr_in6().map(|it| SocketAddr::from(*it)))
        });
        let local = message.cmsgs()?.find_map(|control| match control {
            ControlMessageOwned::Ipv4PacketInfo(info) => Some(info.ipi_spec_dst.s_addr.to_ne_bytes().into()),
            ControlMessageOwned::Ipv6PacketInfo(info) => Some(info.ipi6_addr.s6_addr.into()),
            _ => None,
        });
        Ok((message.bytes, sender.ok_or(io::ErrorKind::InvalidData)?, local))
    }

    pub(crate) fn send(socket: &UdpSocket, datagram: &[u8], source: IpAddr, target: SocketAddr) -> io::Result<usize> {
        let (parts, target) = ([IoSlice::new(datagram)], SockaddrStorage::from(target));
        let send = |control: ControlMessage<'_>| {
            Ok(sendmsg(
                socket.as_raw_fd(),
                &parts,
                &[control],
                MsgFlags::empty(),
                Some(&target),
            )?)
        };
        match source {
            IpAddr::V4(source) => send(ControlMessage::Ipv4PacketInfo(&in_pktinfo {
                ipi_ifindex: 0,
                ipi_spec_dst: in_addr {
                    s_addr: u32::from_ne_bytes(source.octets()),
                },
                ipi_addr: in_addr { s_addr: 0 },
            })),
            IpAddr::V6(source) => send(ControlMessage::Ipv6PacketInfo(&in6_pktinfo {
                ipi6_ifindex: 0,
                ipi6_addr: in6_addr {
                    s6_addr: source.octets(),
                },
            })),
        }
    }
}

/// On other systems, the route decides.
#[cfg(not(target_os = "linux"))]
#[allow(clippy::unnecessary_wraps, reason = "the same signatures as on Linux")]
mod system {
    use std::io;
    use std::net::{IpAddr, SocketAddr, UdpSocket};

    pub(crate) fn report_destinations(_: &UdpSocket) -> io::Result<()> {
        Ok(())
    }

    pub(crate) fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr, Option<IpAddr>)> {
        let (bytes, sender) = socket.recv_from(buffer)?;
        Ok((bytes, sender, None))
    }

    pub(crate) fn send(socket: &UdpSocket, datagram: &[u8], _: IpAddr, target: SocketAddr) -> io::Result<usize> {
        socket.send_to(datagram, target)
    }
}
