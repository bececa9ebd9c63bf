//! A link between two hosts that is slow or loses packets.
//!
//! ```text
//! host 1 ── TUN device ── threads of the test ── TUN device ── host 2
//! ```
//! Each host gets a route to the other through its device. This needs no `netem` in the kernel. A TUN device has no segmentation
//! offload, so the test sees each packet with the size that it would have on a cable.

use crate::netns::{Hosts, ip};
use crate::random::Random;
use anyhow::{Context, ensure};
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;
use tokio::time::Instant;

/// The packets on their way in one direction. Further ones are lost.
const QUEUED_MAX: usize = 4_096;
/// The MTU of a new device.
const PACKET_BYTES_MAX: usize = 1_500;

/// What a link does to packets, in both directions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkFault {
    /// A round trip takes longer by this time.
    Delay(Duration),
    /// This many of 100 packets are lost.
    Loss(u64),
    /// Packets of more than this many bytes are lost, and their sender is not told.
    SmallPackets(usize),
}

/// The link works again when this value is dropped.
#[derive(Debug)]
pub struct BadLink {
    ends: [Device; 2],
}

impl BadLink {
    /// Gives the link between two hosts a fault. It also hits the connections that exist.
    ///
    /// # Errors
    /// Fails without `/dev/net/tun`, or if the link has a fault already.
    pub fn new(hosts: &Hosts, one: u8, other: u8, fault: LinkFault) -> anyhow::Result<Self> {
        let ends = [Device::new(hosts, one, other)?, Device::new(hosts, other, one)?];
        forward(&ends[0], &ends[1], fault, Random::new(one.into()));
        forward(&ends[1], &ends[0], fault, Random::new(other.into()));
        Ok(Self { ends })
    }

    /// The bytes of all IP packets so far, in both directions.
    pub fn bytes(&self) -> usize {
        self.ends.iter().map(|end| end.sent.load(Ordering::Relaxed)).sum()
    }
}

/// Passes packets on until the device `from` is deleted.
fn forward(from: &Device, to: &Device, fault: LinkFault, mut random: Random) {
    let (sent, from, to) = (from.sent.clone(), from.file.clone(), to.file.clone());
    let (queue, queued) = mpsc::sync_channel(QUEUED_MAX);
    thread::spawn(move || {
        let mut packet = [0; PACKET_BYTES_MAX];
        while let Ok(length) = (&*from).read(&mut packet) {
            sent.fetch_add(length, Ordering::Relaxed);
            let delay = match fault {
                LinkFault::Delay(round_trip) => round_trip / 2,
                LinkFault::Loss(percent) if random.below(100) < percent => continue,
                LinkFault::SmallPackets(bytes_max) if length > bytes_max => continue,
                _ => Duration::ZERO,
            };
            let _ = queue.try_send((Instant::now() + delay, packet[..length].to_vec()));
        }
    });
    thread::spawn(move || {
        for (due, packet) in queued {
            thread::sleep(due - Instant::now());
            // Fails while the link is being repaired.
            let _ = (&*to).write(&packet);
        }
    });
}

/// The device through which one host sends to another.
#[derive(Debug)]
struct Device {
    file: Arc<File>,
    sent: Arc<AtomicUsize>,
    namespace: String,
    name: String,
}

impl Device {
    fn new(hosts: &Hosts, from: u8, to: u8) -> anyhow::Result<Self> {
        let (namespace, name) = (hosts.namespace(from), hosts.tunnel(from, to));
        let file = Arc::new(create_tun(&name)?);
        ip(&["link", "set", &name, "netns", &namespace, "up"])?;
        let (source, target) = (hosts.ip(from).to_string(), hosts.ip(to).to_string());
        ip(&["-n", &namespace, "route", "add", &target, "dev", &name, "src", &source])?;
        Ok(Self {
            file,
            sent: Arc::default(),
            namespace,
            name,
        })
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        // This also removes the route, and ends the read that waits for a packet.
        let _ = ip(&["-n", &self.namespace, "link", "del", &self.name]);
    }
}

#[allow(unsafe_code, reason = "only an ioctl creates a TUN device")]
fn create_tun(name: &str) -> anyhow::Result<File> {
    /// `struct ifreq` and the constants of `linux/if_tun.h`. The crate libc has them only for Linux.
    #[repr(C)]
    struct Request([u8; 16], u16, [u8; 22]);
    const TUNSETIFF: u32 = 0x4004_54ca;
    const IFF_TUN: u16 = 0x0001;
    const IFF_NO_PI: u16 = 0x1000;

    let mut request = Request([0; 16], IFF_TUN | IFF_NO_PI, [0; 22]);
    request.0[..name.len()].copy_from_slice(name.as_bytes());
    let opened = File::options().read(true).write(true).open("/dev/net/tun");
    let file = opened.context("/dev/net/tun")?;
    // SAFETY: the file is open, and the request has the size of `struct ifreq` and lives until the call returns
    let result = unsafe { libc::ioctl(file.as_raw_fd(), TUNSETIFF as _, &raw mut request) };
    ensure!(result == 0, "the device {name}: {}", io::Error::last_os_error());
    Ok(file)
}
