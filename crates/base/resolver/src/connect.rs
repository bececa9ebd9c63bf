//! Tries the addresses of a host, as in Happy Eyeballs (RFC 8305).

use crate::resolver::{LookupError, Resolver};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::TcpStream;

/// How long an address may be silent before the next one of the answer is tried, too.
const NEXT_AFTER: Duration = Duration::from_millis(300);
/// The same before the address that has worked. It is longer than a round trip, or a nearer old address would always beat the new one.
const FALLBACK_AFTER: Duration = Duration::from_millis(800);
/// How often the name is looked up again while its addresses are silent.
const ASK_AGAIN_EVERY: Duration = Duration::from_millis(500);

/// The step at which opening a connection has failed.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError<E> {
    #[error(transparent)]
    Lookup(LookupError),
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    #[error(transparent)]
    Handshake(E),
}

#[derive(Clone, Copy)]
struct Candidate {
    address: SocketAddr,
    /// The head start of the candidate before this one.
    after: Duration,
}

impl Resolver {
    /// Opens a TCP connection to `host`, and passes it to `handshake`. If that fails, the other addresses get their turn.
    ///
    /// Each address has `timeout` to accept the connection. `handshake` must limit its own time.
    ///
    /// # Errors
    /// The error of the address that got furthest.
    pub async fn connect<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        host: &str,
        port: u16,
        timeout: Duration,
        handshake: impl Fn(TcpStream) -> F,
    ) -> Result<T, ConnectError<E>> {
        let answer = self.addresses(host).await.map_err(ConnectError::Lookup)?;
        self.connect_at(host, &answer, port, timeout, handshake).await
    }

    /// The second half of [`Resolver::connect`], for the `answer` of [`Resolver::addresses`].
    ///
    /// # Errors
    /// The error of the address that got furthest.
    pub async fn connect_at<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        host: &str,
        answer: &[IpAddr],
        port: u16,
        timeout: Duration,
        handshake: impl Fn(TcpStream) -> F,
    ) -> Result<T, ConnectError<E>> {
        let mut remaining = candidates(answer, self.working_address(host), port);
        let (mut first_refusal, mut has_restarted) = (None, false);
        loop {
            let accepted = tokio::select! {
                accepted = first_to_accept(&remaining, timeout) => accepted,
                // The old address of a host that has moved is often silent. Only once, because answers can rotate.
                newer = self.newer_answer(host, answer), if !has_restarted => {
                    remaining = candidates(&newer, self.working_address(host), port);
                    has_restarted = true;
                    continue;
                }
            };
            let (address, stream) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => return Err(first_refusal.map_or(ConnectError::Connect(error), ConnectError::Handshake)),
            };
            match handshake(stream).await {
                Ok(connection) => {
                    self.note_working(host, address.ip());
                    return Ok(connection);
                }
                Err(error) => first_refusal = first_refusal.or(Some(error)),
            }
            remaining.retain(|candidate| candidate.address != address);
        }
    }

    /// Repeats the lookup until it brings an address that `answer` lacks.
    async fn newer_answer(&self, host: &str, answer: &[IpAddr]) -> Vec<IpAddr> {
        loop {
            tokio::time::sleep(ASK_AGAIN_EVERY).await;
            let newer = self.addresses(host).await.unwrap_or_default();
            if newer.iter().any(|address| !answer.contains(address)) {
                return newer;
            }
        }
    }
}

/// Returns the addresses of the answer with alternating families, and then the one that has worked.
fn candidates(answer: &[IpAddr], working: Option<IpAddr>, port: u16) -> Vec<Candidate> {
    let place_in_family = |index: usize| {
        let is_same_family = |earlier: &&IpAddr| earlier.is_ipv4() == answer[index].is_ipv4();
        answer[..index].iter().filter(is_same_family).count()
    };
    let mut order: Vec<_> = (0..answer.len()).collect();
    order.sort_by_cached_key(|index| place_in_family(*index));
    let answered = order.into_iter().map(|index| (answer[index], NEXT_AFTER));
    let fallback = working.filter(|address| !answer.contains(address));
    let all = answered.chain(fallback.map(|address| (address, FALLBACK_AFTER)));
    all.map(|(ip, after)| Candidate {
        address: (ip, port).into(),
        after,
    })
    .collect()
}

/// Starts with the first candidate, and adds the next one when an attempt fails or has had its head start.
async fn first_to_accept(candidates: &[Candidate], timeout: Duration) -> io::Result<(SocketAddr, TcpStream)> {
    let mut attempts = FuturesUnordered::new();
    let mut waiting = candidates.iter().peekable();
    let mut failure: Option<io::Error> = None;
    loop {
        attempts.extend(waiting.next().map(|candidate| attempt(candidate.address, timeout)));
        let ended = match waiting.peek() {
            Some(next) => match tokio::time::timeout(next.after, attempts.next()).await {
                Ok(ended) => ended,
                Err(_) => continue,
            },
            None => attempts.next().await,
        };
        match ended {
            Some(Ok(accepted)) => return Ok(accepted),
            // A refusal says more than the error of an address family that this machine cannot use.
            Some(Err(error)) if failure.is_none() || error.kind() == ErrorKind::ConnectionRefused => {
                failure = Some(error);
            }
            Some(Err(_)) => {}
            None => return Err(failure.unwrap_or_else(|| ErrorKind::AddrNotAvailable.into())),
        }
    }
}

async fn attempt(address: SocketAddr, timeout: Duration) -> io::Result<(SocketAddr, TcpStream)> {
    let connected = tokio::time::timeout(timeout, TcpStream::connect(address)).await;
    let late = |_| io::Error::new(ErrorKind::TimedOut, format!("no connection within {timeout:.1?}"));
    let stream = connected.map_err(late)??;
    stream.set_nodelay(true)?;
    Ok((address, stream))
}
