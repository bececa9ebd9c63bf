//! The sockets for UDP and TCP.

use crate::config::Config;
use crate::message::Transport;
use crate::metrics::{self, Outcome};
use crate::responder::Responder;
use muster_auth::Auth;
use muster_naming::Naming;
use muster_net::catch_panic::catch_panic;
use muster_net::listener::{ACCEPT_PAUSE, Port, listen};
use muster_operations::Dns;
use muster_runtime::{Clock, Quota, TaskKind, Tasks, long_work};
use socket2::SockRef;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::timeout;

/// The longest query. Its name has 255 bytes at most, and options add some.
const QUERY_BYTES_MAX: usize = 1_024;
/// Room for some thousand queries while the node is busy. The kernel limits it to `net.core.rmem_max`.
const BUFFER_BYTES: usize = 2 << 20;
/// The most TCP connections. Further ones are closed at once.
const CONNECTIONS_MAX: usize = 128;
/// The time for sending the next query over TCP and reading its response (RFC 7766, section 6.2.3).
const EXCHANGE_WAIT: Duration = Duration::from_secs(5);
/// How often the zone is updated without a query, so that no query finds very many changes.
const UPDATE_EVERY: Duration = Duration::from_secs(1);
/// Attempts to find a port that is free for both protocols.
const PORTS_TRIED: usize = 10;

/// A running DNS server. Cheap to clone.
#[derive(Clone)]
pub struct DnsServer {
    local: SocketAddr,
    responder: Arc<Responder>,
}

impl DnsServer {
    /// Binds the address, and serves until `tasks` shut down. The answer is SERVFAIL until [`DnsServer::open`].
    ///
    /// # Errors
    /// The address cannot be bound.
    pub async fn start(config: Config, clock: Clock, tasks: &Tasks) -> io::Result<Self> {
        metrics::register();
        let (listener, socket) = bind(config.listen).await?;
        // A smaller buffer is no reason not to start.
        let _ = SockRef::from(&socket).set_recv_buffer_size(BUFFER_BYTES);
        let (local, connections) = (socket.local_addr()?, Quota::new(CONNECTIONS_MAX, &config.source_share));
        let responder = Arc::new(Responder::new(config, clock.clone()));
        let accepting = accept(listener, connections, responder.clone(), tasks.clone());
        tasks.spawn_until_shutdown("dns tcp", TaskKind::Critical, accepting);
        tasks.spawn_until_shutdown("dns udp", TaskKind::Critical, receive(socket, responder.clone()));
        tasks.spawn_until_shutdown("dns zone", TaskKind::Critical, update(responder.clone(), clock));
        Ok(Self { local, responder })
    }

    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Answers queries from now on. Returns what operators can ask about the server.
    pub fn open(&self, naming: Naming, auth: Auth) -> Arc<dyn Dns> {
        self.responder.open(naming, auth);
        long_work(|| drop(self.responder.zone()));
        self.responder.clone()
    }
}

async fn bind(address: SocketAddr) -> io::Result<(TcpListener, UdpSocket)> {
    let mut tries_left = if address.port() == 0 { PORTS_TRIED } else { 0 };
    loop {
        let listener = listen(address)?;
        match UdpSocket::bind(listener.local_addr()?).await {
            Err(error) if error.kind() == ErrorKind::AddrInUse && tries_left > 0 => tries_left -= 1,
            socket => return Ok((listener, socket?)),
        }
    }
}

async fn update(responder: Arc<Responder>, clock: Clock) {
    loop {
        tokio::time::sleep(UPDATE_EVERY).await;
        if let Some(mut zone) = responder.zone() {
            zone.expire(clock.now());
        }
    }
}

async fn receive(socket: UdpSocket, responder: Arc<Responder>) {
    let mut query = [0; QUERY_BYTES_MAX];
    loop {
        match socket.recv_from(&mut query).await {
            Ok((length, peer)) => {
                // Anybody can send datagrams, so a panic must not end the node.
                let responding = async { responder.respond(&query[..length], peer.ip(), Transport::Udp) };
                if let Ok(Some(response)) = catch_panic(pin!(responding)).await {
                    // The client asks again.
                    let _ = socket.send_to(&response, peer).await;
                }
            }
            // Windows reports here that an earlier response has not arrived.
            Err(error) if error.kind() == ErrorKind::ConnectionReset => {}
            Err(error) => {
                tracing::warn!(%error, "cannot receive a DNS query");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn accept(listener: TcpListener, connections: Arc<Quota>, responder: Arc<Responder>, tasks: Tasks) {
    let log = |error| tracing::warn!(%error, "cannot accept a DNS connection");
    let mut port = Port::new(listener);
    loop {
        let (mut stream, peer) = port.incoming(log).await;
        // Clients that may not ask must not use up the connections.
        if !responder.allows(peer.ip()) {
            Outcome::Refused.count();
            continue;
        }
        let Ok(permit) = connections.take(peer.ip(), 1) else {
            Outcome::Limited.count();
            continue;
        };
        let responder = responder.clone();
        tasks.spawn_until_shutdown("dns connection", TaskKind::Contained, async move {
            let (_permit, source) = (permit, peer.ip());
            let _ = stream.set_nodelay(true);
            while let Ok(Ok(())) = timeout(EXCHANGE_WAIT, exchange(&mut stream, source, &responder)).await {}
        });
    }
}

/// Answers one query. Each message has its length in front.
async fn exchange(stream: &mut TcpStream, source: IpAddr, responder: &Responder) -> io::Result<()> {
    let mut buffer = [0; QUERY_BYTES_MAX];
    let query = buffer.get_mut(..usize::from(stream.read_u16().await?));
    let query = query.ok_or(ErrorKind::InvalidData)?;
    stream.read_exact(query).await?;
    let response = responder
        .respond(query, source, Transport::Tcp)
        .ok_or(ErrorKind::InvalidData)?;
    let length = (response.len() as u16).to_be_bytes();
    stream.write_all(&[&length[..], &response].concat()).await
}
