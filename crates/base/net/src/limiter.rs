//! Limits the number of open connections, in total and for each source address.
//!
//! At a limit, a new connection replaces one whose client has kept the node waiting: it has sent nothing or a part of a request,
//! does not read its response, or has no further request. If there is none, the new connection gets one of a few spare places.
//! There it waits for a real one. A server can answer some requests from a spare place, such as those about its health.
//!
//! A replaced connection keeps its file until its task has closed it. It counts for the limit until then. Otherwise a burst of connections
//! would take the files that the node needs for its data. [`Arrivals`] has its own limit for proxies that have not yet named their client.

use crate::metrics::CONNECTIONS_REPLACED;
use crate::proxies::Arrivals;
use muster_runtime::{Clock, Full, Permit, Quota, Shutdown, Source, SourceShare};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::Notify;

/// How long a client may keep the node waiting before its connection can be replaced. Enough for three round trips with TLS and
/// two lost packets. With less time, clients that connect all at once would replace each other before any sends a request.
const WAIT_MIN: Duration = Duration::from_secs(3);

/// How long a request in a spare place waits for a real place: until connections that came just before can be replaced.
const PLACE_WAIT: Duration = Duration::from_secs(4);
const PLACE_CHECK_EVERY: Duration = Duration::from_millis(100);

/// The part of the limit that is kept for spare places and for replaced connections. It is at most an eighth.
const RESERVED_MAX: usize = 128;

/// Connections that are compared to find the one to replace. The next search begins behind them.
const COMPARED_MAX: usize = 64;

/// The value of `waiting_since_ms` while the client waits for the node.
const NOT_WAITING: u64 = u64::MAX;
/// The value of `place` of a connection without a place.
const NO_PLACE: usize = usize::MAX;

/// The connections of one server.
pub struct ConnectionLimiter {
    clock: Clock,
    began: Instant,
    quota: Arc<Quota>,
    spare_max: usize,
    /// The limit of [`Open::count`]. It is above the real and spare places together, so that a newcomer can replace another connection.
    open_max: usize,
    open: Mutex<Open>,
    /// Notified when a connection has ended.
    ended: Notify,
}

#[derive(Default)]
struct Open {
    /// Connections that have not ended, with or without a place.
    count: usize,
    placed: Vec<(Arc<Connection>, Permit)>,
    /// Where the next search begins in `placed`.
    next_compared: usize,
    /// Oldest first.
    spare: VecDeque<Arc<Connection>>,
}

struct Connection {
    source: IpAddr,
    /// The index in [`Open::placed`]. Written only while that is locked.
    place: AtomicUsize,
    /// Since when the node waits for the client, in milliseconds after the limiter began.
    waiting_since_ms: AtomicU64,
    replaced: Shutdown,
}

/// An open connection. Drop it when the connection has ended.
pub struct OpenConnection {
    limiter: Arc<ConnectionLimiter>,
    connection: Arc<Connection>,
}

impl ConnectionLimiter {
    pub fn new(connections_max: usize, share: &SourceShare, clock: Clock) -> Arc<Self> {
        // Each kind needs at least one, even if that exceeds a limit below 16.
        let reserved = (connections_max / 8).clamp(1, RESERVED_MAX);
        let placed_max = connections_max.saturating_sub(reserved).max(1);
        let replaced_max = (reserved / 4).max(1);
        let spare_max = (reserved - replaced_max).max(1);
        Arc::new(Self {
            began: clock.now(),
            clock,
            quota: Quota::new(placed_max, share),
            spare_max,
            open_max: placed_max + spare_max + replaced_max,
            open: Mutex::default(),
            ended: Notify::new(),
        })
    }

    /// See [`Quota::watched_as`].
    pub fn watched_as(self: Arc<Self>, name: &'static str) -> Arc<Self> {
        Arc::clone(&self.quota).watched_as(name);
        self
    }

    /// Returns the next connection for [`Self::open`]. At the limit, it first waits until a replaced one has ended. Cancel safe.
    pub async fn accept(&self, arrivals: &mut Arrivals, log: impl Fn(io::Error)) -> (TcpStream, SocketAddr) {
        self.until_fewer_than(self.open_max).await;
        arrivals.next(log).await
    }

    /// Adds a connection. If there is no place for it, it takes a spare one, from which it can replace an older connection.
    pub fn open(self: &Arc<Self>, source: IpAddr) -> OpenConnection {
        let connection = Arc::new(Connection {
            source,
            place: AtomicUsize::new(NO_PLACE),
            waiting_since_ms: AtomicU64::new(self.now_ms()),
            replaced: Shutdown::new(),
        });
        let mut open = self.open.lock();
        open.count += 1;
        if self.place(&mut open, &connection).is_err() {
            if open.spare.len() >= self.spare_max {
                open.replace_spare();
            }
            open.spare.push_back(connection.clone());
        }
        drop(open);
        OpenConnection {
            limiter: self.clone(),
            connection,
        }
    }

    fn place(&self, open: &mut Open, connection: &Arc<Connection>) -> Result<(), Full> {
        let permit = self.quota.take(connection.source, 1).or_else(|full| {
            let source = (full == Full::Source).then(|| Source::from(connection.source));
            open.replace_longest_waiting(source, self.now_ms());
            self.quota.take(connection.source, 1)
        })?;
        connection.place.store(open.placed.len(), Ordering::Relaxed);
        open.placed.push((connection.clone(), permit));
        Ok(())
    }

    fn now_ms(&self) -> u64 {
        self.clock.now().saturating_duration_since(self.began).as_millis() as u64
    }

    /// Whether all connections end within `wait`.
    pub async fn all_end_within(&self, wait: Duration) -> bool {
        tokio::time::timeout(wait, self.until_fewer_than(1)).await.is_ok()
    }

    async fn until_fewer_than(&self, count: usize) {
        loop {
            // Before the check, so that no end in between is missed.
            let ended = self.ended.notified();
            if self.open.lock().count < count {
                return;
            }
            ended.await;
        }
    }
}

impl Open {
    /// Ends the connection that has kept the node waiting longest among the next ones, of one source or of all.
    fn replace_longest_waiting(&mut self, source: Option<Source>, now_ms: u64) {
        let count = self.placed.len();
        let compared = (0..count.min(COMPARED_MAX)).map(|step| (self.next_compared + step) % count);
        let waiting = compared.filter_map(|place| {
            let connection = &self.placed[place].0;
            let since_ms = connection.waiting_since_ms.load(Ordering::Relaxed);
            let is_long = since_ms.saturating_add(WAIT_MIN.as_millis() as u64) <= now_ms;
            let is_meant = source.is_none_or(|source| Source::from(connection.source) == source);
            (is_long && is_meant).then_some((since_ms, place))
        });
        let longest = waiting.min();
        self.next_compared = self.next_compared.wrapping_add(COMPARED_MAX) % count.max(1);
        if let Some((_, place)) = longest {
            self.remove(place).replaced.begin();
            CONNECTIONS_REPLACED.inc();
        }
    }

    /// Ends the oldest connection in a spare place, if possible one that does not wait for a real place.
    fn replace_spare(&mut self) {
        let is_silent = |spare: &Arc<Connection>| spare.waiting_since_ms.load(Ordering::Relaxed) != NOT_WAITING;
        let place = self.spare.iter().position(is_silent).unwrap_or(0);
        if let Some(oldest) = self.spare.remove(place) {
            oldest.replaced.begin();
            CONNECTIONS_REPLACED.inc();
        }
    }

    /// Returns the permit of the connection in a place, and the place to another connection.
    fn remove(&mut self, place: usize) -> Arc<Connection> {
        let (connection, _permit) = self.placed.swap_remove(place);
        connection.place.store(NO_PLACE, Ordering::Relaxed);
        if let Some((moved, _)) = self.placed.get(place) {
            moved.place.store(place, Ordering::Relaxed);
        }
        connection
    }
}

impl OpenConnection {
    /// Waits some seconds for a place if the connection has none.
    ///
    /// # Errors
    /// There is none. The limit that is reached.
    pub async fn placed(&self) -> Result<(), Full> {
        if self.connection.place.load(Ordering::Relaxed) != NO_PLACE {
            return Ok(());
        }
        self.client_waits();
        let mut checks_left = PLACE_WAIT.as_millis() / PLACE_CHECK_EVERY.as_millis();
        let outcome = loop {
            match self.leave_spare() {
                Err(_) if checks_left > 0 => tokio::time::sleep(PLACE_CHECK_EVERY).await,
                outcome => break outcome,
            }
            checks_left -= 1;
        };
        self.node_waits();
        outcome
    }

    fn leave_spare(&self) -> Result<(), Full> {
        let mut open = self.limiter.open.lock();
        if self.connection.place.load(Ordering::Relaxed) != NO_PLACE {
            // Another HTTP/2 call on this connection has got the place.
            return Ok(());
        }
        if !open.spare.iter().any(|spare| Arc::ptr_eq(spare, &self.connection)) {
            // Another connection has replaced it, and it is about to end.
            return Err(Full::Total);
        }
        self.limiter.place(&mut open, &self.connection)?;
        open.spare.retain(|spare| !Arc::ptr_eq(spare, &self.connection));
        Ok(())
    }

    /// Records that the client has sent a request and waits for the response. Meanwhile the connection is not replaced.
    pub fn client_waits(&self) {
        self.connection.waiting_since_ms.store(NOT_WAITING, Ordering::Relaxed);
    }

    /// Records that the node has a response ready, and waits for the client to read it and to send the next request.
    pub fn node_waits(&self) {
        let now_ms = self.limiter.now_ms();
        self.connection.waiting_since_ms.store(now_ms, Ordering::Relaxed);
    }

    /// Returns when the connection has to end because another one replaces it.
    pub async fn replaced(&self) {
        self.connection.replaced.begun().await;
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        let mut open = self.limiter.open.lock();
        match self.connection.place.load(Ordering::Relaxed) {
            NO_PLACE => open.spare.retain(|spare| !Arc::ptr_eq(spare, &self.connection)),
            place => drop(open.remove(place)),
        }
        open.count -= 1;
        drop(open);
        self.limiter.ended.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use tokio::time::timeout;

    const LONG: Duration = Duration::from_secs(5);

    fn source(number: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, number])
    }

    fn is_replaced(connection: &OpenConnection) -> bool {
        connection.replaced().now_or_never().is_some()
    }

    fn has_place(connection: &OpenConnection) -> bool {
        connection.connection.place.load(Ordering::Relaxed) != NO_PLACE
    }

    /// A limiter with 8 places, of which a source may have 4, and one spare place.
    fn limiter(clock: &Clock) -> Arc<ConnectionLimiter> {
        ConnectionLimiter::new(9, &SourceShare::default(), clock.clone())
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_connection_replaces_the_one_that_kept_the_node_waiting_longest() {
        let clock = Clock::manual(0);
        let limiter = limiter(&clock);
        let open: Vec<_> = (0..8).map(|number| limiter.open(source(number))).collect();
        tokio::time::advance(LONG).await;
        for (number, connection) in open.iter().enumerate() {
            match number {
                3 => {}
                6 => connection.client_waits(),
                _ => connection.node_waits(),
            }
        }
        let newcomer = limiter.open(source(100));
        assert!(has_place(&newcomer));
        let replaced: Vec<usize> = (0..8).filter(|number| is_replaced(&open[*number])).collect();
        assert_eq!(replaced, [3]);
        assert!(
            !has_place(&limiter.open(source(101))),
            "no client has been idle for long enough"
        );
        tokio::time::advance(LONG).await;
        let more: Vec<_> = (0..20).map(|number| limiter.open(source(100 + number))).collect();
        assert!(
            !is_replaced(&open[6]),
            "the client waits for the node, so it is not idle"
        );
        drop((open, newcomer, more));
        assert_eq!((limiter.quota.used(), limiter.open.lock().count), (0, 0));
    }

    #[tokio::test]
    async fn replaced_connections_count_for_the_limit_until_they_have_ended() {
        const LIMIT: u8 = 64;
        const HANGS: Duration = Duration::from_secs(60);
        let limiter = ConnectionLimiter::new(LIMIT.into(), &SourceShare::default(), Clock::manual(0));
        let listener = crate::listener::listen(([127, 0, 0, 1], 0).into()).unwrap();
        let address = listener.local_addr().unwrap();
        let mut arrivals = Arrivals::new(listener, SourceShare::default().proxies);
        let _clients = [(); 2].map(|()| std::net::TcpStream::connect(address).unwrap());

        let mut open: Vec<_> = (1..LIMIT).map(|number| limiter.open(source(number))).collect();
        let (_stream, peer) = timeout(HANGS, limiter.accept(&mut arrivals, drop)).await.unwrap();
        open.push(limiter.open(peer.ip()));

        let mut next = std::pin::pin!(limiter.accept(&mut arrivals, drop));
        assert!(next.as_mut().now_or_never().is_none(), "the limit is reached");
        let replaced = open.iter().position(is_replaced).unwrap();
        open.remove(replaced);
        timeout(HANGS, next).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn one_source_cannot_take_all_places() {
        let limiter = limiter(&Clock::manual(0));
        let greedy: Vec<_> = (0..100).map(|_| limiter.open(source(1))).collect();
        assert_eq!(greedy.iter().filter(|one| has_place(one)).count(), 4);
        assert!(has_place(&limiter.open(source(2))));
        let spare = greedy.iter().filter(|one| !has_place(one) && !is_replaced(one));
        assert_eq!(spare.count(), 1, "the newest has the spare place");
    }

    #[tokio::test(start_paused = true)]
    async fn all_calls_that_wait_on_one_connection_get_its_place() {
        let limiter = limiter(&Clock::manual(0));
        let mut open: Vec<_> = (0..8).map(|number| limiter.open(source(number))).collect();
        let newcomer = limiter.open(source(100));
        let (first, second, ()) = tokio::join!(newcomer.placed(), newcomer.placed(), async {
            tokio::time::sleep(PLACE_WAIT / 2).await;
            open.pop();
        });
        assert_eq!((first, second), (Ok(()), Ok(())));
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_in_a_spare_place_waits_for_a_real_one() {
        let limiter = limiter(&Clock::manual(0));
        let mut open: Vec<_> = (0..8).map(|number| limiter.open(source(number))).collect();
        open.iter().for_each(OpenConnection::client_waits);
        let newcomer = limiter.open(source(100));
        assert_eq!(newcomer.placed().await, Err(Full::Total));
        let (placed, ()) = tokio::join!(newcomer.placed(), async {
            tokio::time::sleep(PLACE_WAIT / 2).await;
            open.pop();
        });
        assert_eq!(placed, Ok(()));
        assert!(!limiter.all_end_within(LONG).await);
        drop((open, newcomer));
        assert!(limiter.all_end_within(LONG).await);
    }
}
