//! The addresses of clients behind a proxy, from the PROXY protocol and from `X-Forwarded-For`. Only named proxies are believed.

use crate::listener::Port;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use hyper::HeaderMap;
use muster_model::Networks;
use muster_runtime::{Backoff, Locality};
use ppp::{v1, v2};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Once};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

/// Amazon's load balancers send the header only with the first bytes of the client. So a connection of a proxy may be silent for as long
/// as any HTTP connection, and is then closed.
const HEADER_WAIT: Duration = Duration::from_secs(75);
/// The connections of proxies that may wait for their first bytes. The one that has waited longest makes room for a further one.
const WAITING_MAX: usize = 1_024;
const V1_START: &[u8] = b"PROXY ";
const V1_BYTES_MAX: usize = 107;
/// The fixed part of version 2. It ends with the length of the rest.
const V2_HEAD_BYTES: usize = 16;

type Accepted = (TcpStream, SocketAddr);

/// Accepts connections, each with the address of its client.
pub struct Arrivals {
    port: Port,
    proxies: Networks,
    waiting: FuturesUnordered<BoxFuture<'static, Option<Accepted>>>,
    /// Ends the connection that has waited longest.
    crowded: Arc<Notify>,
}

impl Arrivals {
    pub fn new(listener: TcpListener, proxies: Networks) -> Self {
        let waiting = FuturesUnordered::new();
        Self {
            port: Port::new(listener),
            proxies,
            waiting,
            crowded: Arc::default(),
        }
    }

    /// As [`Port::incoming`]. Cancel safe.
    pub async fn next(&mut self, log: impl Fn(io::Error)) -> Accepted {
        loop {
            tokio::select! {
                Some(unwrapped) = self.waiting.next() => if let Some(accepted) = unwrapped {
                    return accepted;
                },
                (stream, peer) = self.port.incoming(&log), if self.waiting.len() <= WAITING_MAX => {
                    if !self.proxies.contain(peer.ip()) {
                        return (stream, peer);
                    }
                    if self.waiting.len() == WAITING_MAX {
                        self.crowded.notify_one();
                    }
                    self.waiting.push(Box::pin(unwrapped(stream, peer, self.crowded.clone())));
                }
            }
        }
    }
}

async fn unwrapped(mut stream: TcpStream, proxy: SocketAddr, crowded: Arc<Notify>) -> Option<Accepted> {
    let read = tokio::select! {
        biased;
        read = read_header(&mut stream) => read,
        _ = tokio::time::timeout(HEADER_WAIT, crowded.notified()) => Err(ErrorKind::TimedOut.into()),
    };
    let log = |error: &io::Error| tracing::debug!(%proxy, %error, "the first bytes of a proxy cannot be read");
    let client = read
        .inspect_err(log)
        .ok()?
        .filter(|client| is_credible(client.ip(), proxy.ip()));
    Some((stream, client.unwrap_or(proxy)))
}

/// What the first bytes of a connection are.
#[derive(PartialEq, Eq, Debug)]
enum Preamble {
    /// A header of version 1, which is a line of text. All its bytes have arrived.
    V1 {
        length: usize,
    },
    /// A header of version 2, which is binary. Its end may still be on the way.
    V2 {
        length: usize,
    },
    NoHeader,
    /// More bytes are needed to tell.
    Incomplete,
}

impl Preamble {
    /// `first` has at most [`V1_BYTES_MAX`] bytes.
    fn of(first: &[u8]) -> Self {
        let may_start_with = |start: &[u8]| first.iter().zip(start).all(|(one, other)| one == other);
        if may_start_with(v2::PROTOCOL_PREFIX) {
            let Some([.., high, low]) = first.first_chunk::<V2_HEAD_BYTES>() else {
                return Self::Incomplete;
            };
            let length = V2_HEAD_BYTES + usize::from(u16::from_be_bytes([*high, *low]));
            return Self::V2 { length };
        }
        if !may_start_with(V1_START) {
            return Self::NoHeader;
        }
        match first.iter().position(|byte| *byte == b'\n') {
            Some(end) => Self::V1 { length: end + 1 },
            // The line is too long. The parser will refuse it.
            None if first.len() == V1_BYTES_MAX => Self::V1 { length: V1_BYTES_MAX },
            None => Self::Incomplete,
        }
    }
}

/// Consumes the header, if there is one, and no byte after it. Returns the client that it names. A health check of the proxy names none.
async fn read_header(stream: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let mut seen = [0; V1_BYTES_MAX];
    let mut backoff = Backoff::new(Duration::from_millis(1), Duration::MAX);
    loop {
        let arrived = stream.peek(&mut seen).await?;
        if arrived == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        match Preamble::of(&seen[..arrived]) {
            Preamble::V1 { length } => {
                let client = client_of_v1(&seen[..length])?;
                stream.read_exact(&mut seen[..length]).await?;
                return Ok(client);
            }
            Preamble::V2 { length } => {
                let mut header = vec![0; length];
                stream.read_exact(&mut header).await?;
                return client_of_v2(&header);
            }
            Preamble::NoHeader => return Ok(None),
            // The socket stays readable, so nothing tells when more bytes have arrived.
            Preamble::Incomplete => tokio::time::sleep(backoff.next_pause()).await,
        }
    }
}

fn client_of_v1(line: &[u8]) -> io::Result<Option<SocketAddr>> {
    let header = v1::Header::try_from(line).map_err(invalid_header)?;
    Ok(match header.addresses {
        v1::Addresses::Tcp4(it) => Some((it.source_address, it.source_port).into()),
        v1::Addresses::Tcp6(it) => Some((it.source_address, it.source_port).into()),
        v1::Addresses::Unknown => None,
    })
}

fn client_of_v2(header: &[u8]) -> io::Result<Option<SocketAddr>> {
    let header = v2::Header::try_from(header).map_err(invalid_header)?;
    Ok(match (header.command, header.addresses) {
        (v2::Command::Proxy, v2::Addresses::IPv4(it)) => Some((it.source_address, it.source_port).into()),
        (v2::Command::Proxy, v2::Addresses::IPv6(it)) => Some((it.source_address, it.source_port).into()),
        _ => None,
    })
}

fn invalid_header(error: impl ToString) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, error.to_string())
}

/// Warns once if the `first` bytes of a connection belong to a header that nobody has read. The proxy itself gets only an empty 400.
pub(crate) fn warn_of_unnamed_proxy(stream: &TcpStream, first: [u8; 4]) {
    static WARNED: Once = Once::new();
    if (V1_START.starts_with(&first) || v2::PROTOCOL_PREFIX.starts_with(&first))
        && let Ok(proxy) = stream.peer_addr()
    {
        WARNED.call_once(|| tracing::warn!(%proxy, "the PROXY protocol is refused; add the proxy to sources.proxies"));
    }
}

/// Clients on the machine of the node have more rights. The loopback of a proxy elsewhere is not that machine.
fn is_credible(client: IpAddr, proxy: IpAddr) -> bool {
    match Locality::of(client) {
        Locality::Remote => true,
        Locality::Forwarded => Locality::of(proxy) != Locality::Remote,
        // A sidecar passes on the headers of its clients, which can be anywhere.
        Locality::Local => Locality::of(proxy) == Locality::Local,
    }
}

/// Returns the sender of a request: the last address that is not a named proxy. What comes before it is the word of the client.
pub fn forwarded_for(peer: SocketAddr, headers: &HeaderMap, proxies: &Networks) -> SocketAddr {
    if !proxies.contain(peer.ip()) {
        return peer;
    }
    let lines = headers.get_all("x-forwarded-for").into_iter().rev();
    let mut sender = peer;
    for entry in lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b',')) {
        let text = str::from_utf8(entry).unwrap_or_default().trim();
        let address = text.parse().or_else(|_| text.parse().map(|it: SocketAddr| it.ip()));
        match address {
            Ok(address) if proxies.contain(sender.ip()) && is_credible(address, sender.ip()) => sender.set_ip(address),
            _ => break,
        }
    }
    sender
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::listener::listen;
    use futures_util::FutureExt;
    use tokio::io::AsyncWriteExt;

    fn networks(text: &str) -> Networks {
        Networks::parse(&[text.to_owned()]).unwrap()
    }

    #[test]
    fn only_named_proxies_say_who_has_sent_a_request() {
        for (peer, lines, sender) in [
            ("10.0.0.1", &["192.0.2.7"][..], "192.0.2.7"),
            ("10.0.0.1", &["192.0.2.1, 192.0.2.7:4711, 10.0.0.2"], "192.0.2.7"),
            ("10.0.0.1", &["192.0.2.1", "2001:db8::7"], "2001:db8::7"),
            ("10.0.0.1", &["192.0.2.1, unknown"], "10.0.0.1"),
            ("10.0.0.1", &["127.0.0.1"], "10.0.0.1"),
            ("10.0.0.1", &[], "10.0.0.1"),
            ("192.0.2.9", &["192.0.2.7"], "192.0.2.9"),
        ] {
            let header = |line: &&str| ("x-forwarded-for".parse().unwrap(), line.parse().unwrap());
            let peer = SocketAddr::new(peer.parse().unwrap(), 1);
            let found = forwarded_for(peer, &lines.iter().map(header).collect(), &networks("10.0.0.0/24"));
            assert_eq!(found.ip().to_string(), sender, "{lines:?}");
        }
    }

    #[test]
    fn a_named_sidecar_cannot_call_its_client_local() {
        let sidecar = SocketAddr::from(([127, 0, 0, 6], 1));
        let headers = HeaderMap::from_iter([("x-forwarded-for".parse().unwrap(), "127.0.0.1".parse().unwrap())]);
        assert_eq!(forwarded_for(sidecar, &headers, &networks("127.0.0.6")), sidecar);
    }

    /// Sends `start` and a text byte by byte. Returns the client, and what is left to read.
    async fn arrival(proxies: &str, start: &[u8]) -> (String, Vec<u8>) {
        let listener = listen("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        let mut arrivals = Arrivals::new(listener, networks(proxies));
        let sending = async {
            let mut proxy = TcpStream::connect(address).await.unwrap();
            for byte in start.iter().chain(b"POST") {
                proxy.write_all(&[*byte]).await.unwrap();
                tokio::task::yield_now().await;
            }
        };
        let ((), (mut stream, client)) = tokio::join!(sending, arrivals.next(|error| panic!("{error}")));
        let mut rest = Vec::new();
        stream.read_to_end(&mut rest).await.unwrap();
        (client.ip().to_string(), rest)
    }

    const V1: &[u8] = b"PROXY TCP4 192.0.2.7 10.0.0.1 4711 8848\r\n";

    #[tokio::test]
    async fn a_named_proxy_tells_its_client_in_either_version_or_not_at_all() {
        let v2 = |rest: &[u8]| [v2::PROTOCOL_PREFIX, rest].concat();
        for (start, client) in [
            (V1.to_vec(), "192.0.2.7"),
            (
                v2(b"\x21\x11\0\x0f\xc0\0\x02\x07\x0a\0\0\x01\x12\x67\x22\x90\x04\0\0"),
                "192.0.2.7",
            ),
            (v2(b"\x20\0\0\0"), "127.0.0.1"),
            (b"PROXY UNKNOWN\r\n".to_vec(), "127.0.0.1"),
            (Vec::new(), "127.0.0.1"),
        ] {
            assert_eq!(
                arrival("127.0.0.1", &start).await,
                (client.to_owned(), b"POST".to_vec())
            );
        }
    }

    fn arrivals() -> (Arrivals, SocketAddr) {
        let listener = listen("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        (Arrivals::new(listener, networks("127.0.0.1")), address)
    }

    /// Opens a connection that sends nothing, and waits until it is accepted.
    async fn silent(arrivals: &mut Arrivals, address: SocketAddr) -> TcpStream {
        let (proxy, before) = (TcpStream::connect(address).await.unwrap(), arrivals.waiting.len());
        while arrivals.waiting.len() == before {
            assert!(arrivals.next(drop).now_or_never().is_none());
            tokio::task::yield_now().await;
        }
        proxy
    }

    #[tokio::test]
    async fn a_header_that_comes_with_the_first_bytes_after_a_minute_is_read() {
        let (mut arrivals, address) = arrivals();
        let mut proxy = silent(&mut arrivals, address).await;
        tokio::time::pause();
        let waited = tokio::time::timeout(Duration::from_secs(60), arrivals.next(drop)).await;
        assert!(waited.is_err());
        tokio::time::resume();
        proxy.write_all(&[V1, b"GET"].concat()).await.unwrap();
        assert_eq!(arrivals.next(drop).await.1.ip().to_string(), "192.0.2.7");
    }

    #[tokio::test]
    async fn silent_connections_of_a_proxy_keep_no_other_one_waiting() {
        let (mut arrivals, address) = arrivals();
        let mut oldest = silent(&mut arrivals, address).await;
        for _ in 1..WAITING_MAX {
            arrivals.waiting.push(Box::pin(std::future::pending()));
        }
        for _ in 0..2 {
            let mut proxy = TcpStream::connect(address).await.unwrap();
            proxy.write_all(V1).await.unwrap();
            assert_eq!(arrivals.next(drop).await.1.ip().to_string(), "192.0.2.7");
        }
        assert_eq!(oldest.read(&mut [0]).await.unwrap(), 0);
    }

    #[tokio::test]
    async fn the_header_of_another_sender_is_not_believed() {
        assert_eq!(
            arrival("10.0.0.1", V1).await,
            ("127.0.0.1".to_owned(), [V1, b"POST"].concat())
        );
    }

    #[test]
    fn the_first_bytes_tell_the_version_and_the_length_of_a_header() {
        let binary = [v2::PROTOCOL_PREFIX, &[0x21, 0x11, 1, 2]].concat();
        let endless = [V1_START, &[b'x'; 101]].concat();
        for (first, expected) in [
            (&b"P"[..], Preamble::Incomplete),
            (b"PO", Preamble::NoHeader),
            (b"PROXY UNKNOWN\r", Preamble::Incomplete),
            (b"PROXY UNKNOWN\r\nGET /\r\n", Preamble::V1 { length: 15 }),
            (&endless[..], Preamble::V1 { length: 107 }),
            (&binary[..15], Preamble::Incomplete),
            (&binary[..], Preamble::V2 { length: 16 + 258 }),
        ] {
            assert_eq!(Preamble::of(first), expected, "{first:?}");
        }
    }
}
