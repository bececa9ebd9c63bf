//! Watches a service by UDP pushes and by polling.

use crate::client::Client;
use crate::error::Error;
use crate::hellos::Hellos;
use crate::naming::{Listed, Subscribed, comma_separated, grouped_name};
use crate::notice::{self, Announcement, Notice};
use muster_model::{ClusterName, ServiceKey};
use muster_resolver::{Resolver, split_port};
use muster_wire::{ArrivedList, HeldList};
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::Instant;

/// Limits for the interval between polls, which the server chooses.
const POLL_MIN: Duration = Duration::from_secs(1);
const POLL_MAX: Duration = Duration::from_secs(60);
/// The pause after a failed poll.
const POLL_AFTER_FAILURE: Duration = Duration::from_secs(2);

/// The most notices that wait for their list.
const AWAITED_MAX: usize = 16;

/// A subscription to a service. It only works while the caller waits for [`Watch::next`].
///
/// Each poll renews the subscription at a server, which then pushes changes to this process. If pushes are lost, the
/// next poll reports the change. muster's servers also reach a watch behind NAT, and announce a list that is too
/// large for a datagram, which the watch then fetches.
pub struct Watch {
    client: Client,
    service: ServiceKey,
    clusters: String,
    application: String,
    socket: Option<UdpSocket>,
    /// Names the socket for the servers, whatever its address.
    id: String,
    /// The addresses of the server that was polled last.
    pushers: Vec<IpAddr>,
    /// The nodes that have answered at these addresses. Datagrams from anywhere else are ignored.
    hellos: Hellos,
    /// The last notice of each node whose list this watch lacks, with its ack. An ack tells the node that the list is here.
    awaited: HashMap<SocketAddr, Awaited>,
    /// The last list that [`Watch::next`] returned.
    last: Option<Listed>,
    held: HeldList,
    poll_at: Instant,
    buffer: Vec<u8>,
    /// A datagram has arrived since the last poll.
    has_received: bool,
    /// Why the server sends no pushes, as last reported.
    poll_only: Option<String>,
    report_poll_only: PollOnlyReport,
}

struct Awaited {
    list: Announcement,
    ack: Vec<u8>,
    node: SocketAddr,
}

type PollOnlyReport = Box<dyn Fn(Option<&str>) + Send + Sync>;

enum Event {
    PollIsDue,
    Datagram(usize, SocketAddr),
}

impl Client {
    /// Watches the instances of a service in the given clusters, or in all if `clusters` is empty. The first request is
    /// sent by [`Watch::next`].
    pub fn watch(&self, service: ServiceKey, clusters: &[ClusterName]) -> Watch {
        Watch {
            client: self.clone(),
            service,
            clusters: comma_separated(clusters),
            application: String::new(),
            socket: None,
            id: format!("{:032x}", rand::random::<u128>()),
            pushers: Vec::new(),
            hellos: Hellos::default(),
            awaited: HashMap::new(),
            last: None,
            held: HeldList::default(),
            poll_at: Instant::now(),
            buffer: vec![0; 65_536],
            has_received: false,
            poll_only: None,
            report_poll_only: Box::new(|_| {}),
        }
    }
}

impl Watch {
    /// Sets the application name, which the server shows in its lists of subscribers.
    #[must_use]
    pub fn by(mut self, application: &str) -> Self {
        application.clone_into(&mut self.application);
        self
    }

    /// Calls `report` with the server's reason when this watch gets no pushes and only polls, and with `None` when pushes work
    /// again. Nacos gives no reason.
    #[must_use]
    pub fn on_poll_only(mut self, report: impl Fn(Option<&str>) + Send + Sync + 'static) -> Self {
        self.report_poll_only = Box::new(report);
        self
    }

    /// Returns the first list, and then each list that differs from the one before.
    ///
    /// # Errors
    /// A poll failed. The next call pauses and tries again.
    pub async fn next(&mut self) -> Result<Listed, Error> {
        loop {
            let (listed, is_new) = match self.event().await? {
                Event::PollIsDue => {
                    let (listed, checksum) = self.poll().await?;
                    let is_new = self.held.polled(self.arrived(&listed, checksum));
                    (listed, is_new)
                }
                Event::Datagram(bytes, from) => {
                    let Some(listed) = self.pushed(bytes, from).await else {
                        continue;
                    };
                    let is_new = self.held.pushed(self.arrived(&listed, None));
                    (listed, is_new)
                }
            };
            self.acknowledge_notices();
            if is_new {
                self.last = Some(listed.clone());
                return Ok(listed);
            }
        }
    }

    fn arrived(&self, listed: &Listed, checksum: Option<String>) -> ArrivedList {
        let differs = |last: &Listed| (&last.instances, last.protected) != (&listed.instances, listed.protected);
        ArrivedList {
            stamp_ms: listed.stamp_ms,
            checksum,
            differs: self.last.as_ref().is_none_or(differs),
        }
    }

    /// Acknowledges the notices of the list that this watch has, and of older ones.
    fn acknowledge_notices(&mut self) {
        let Some(socket) = &self.socket else { return };
        self.awaited.retain(|_, Awaited { list, ack, node }| {
            let has_list = self.held.announced(list.last_ref_time, &list.checksum);
            if has_list {
                // If the ack is lost, the node repeats the notice.
                let _ = socket.try_send_to(ack, *node);
            }
            !has_list
        });
    }

    async fn event(&mut self) -> Result<Event, Error> {
        let Some(socket) = &self.socket else {
            tokio::time::sleep_until(self.poll_at).await;
            return Ok(Event::PollIsDue);
        };
        tokio::select! {
            () = tokio::time::sleep_until(self.poll_at) => Ok(Event::PollIsDue),
            received = socket.recv_from(&mut self.buffer) => {
                let (bytes, from) = received?;
                Ok(Event::Datagram(bytes, from))
            }
        }
    }

    /// Returns the list and its checksum.
    async fn poll(&mut self) -> Result<(Listed, Option<String>), Error> {
        self.poll_at = Instant::now() + POLL_AFTER_FAILURE;
        let mut subscribed = self.subscribe().await?;
        if self.open_socket(&subscribed.server).await {
            subscribed = self.subscribe().await?;
        }
        let Subscribed {
            mut listed,
            poll_only,
            checksum,
            hello,
            ..
        } = subscribed;
        if let Some(socket) = &self.socket {
            if let Some(hello) = hello {
                self.hellos.learn(hello, socket.local_addr()?.ip()).await;
            }
            self.hellos.send(socket).await;
        }
        // Behind a proxy, another node than the one with the notice may have answered, and can have an earlier time for the same list.
        for Awaited { list, .. } in self.awaited.values() {
            if checksum.as_ref() == Some(&list.checksum) {
                listed.stamp_ms = listed.stamp_ms.max(list.last_ref_time);
            }
        }
        // An answer without a reason is not enough: it can come from a server that has not tried a datagram yet.
        if poll_only.is_some() || self.has_received {
            self.set_poll_only(poll_only);
        }
        self.has_received = false;
        self.client.learn_members().await;
        self.poll_at = Instant::now() + listed.cache.clamp(POLL_MIN, POLL_MAX);
        Ok((listed, checksum))
    }

    fn set_poll_only(&mut self, reason: Option<String>) {
        if self.poll_only != reason {
            (self.report_poll_only)(reason.as_deref());
            self.poll_only = reason;
        }
    }

    async fn subscribe(&self) -> Result<Subscribed, Error> {
        let announced = self
            .awaited
            .values()
            .map(|it| &it.list)
            .max_by_key(|it| it.last_ref_time);
        let notice = announced.map(|it| serde_json::json!(it).to_string());
        let push_to = self.socket.as_ref().and_then(|socket| socket.local_addr().ok());
        let push_to = push_to.map(|address| (address, self.id.as_str()));
        let subscribed = self
            .client
            .subscribe(&self.service, &self.clusters, &self.application, push_to, notice);
        subscribed.await
    }

    /// Opens a socket on the local address that routes to `server`, unless there is one. Returns whether it opened one.
    async fn open_socket(&mut self, server: &str) -> bool {
        let Some((host, port)) = split_port(server) else {
            return false;
        };
        let resolver = Resolver::shared();
        let Ok(answer) = resolver.addresses(host).await else {
            return false;
        };
        let found: Vec<IpAddr> = resolver.working_address(host).into_iter().chain(answer).collect();
        self.set_pushers(&found);
        for address in found.into_iter().map(|ip| SocketAddr::new(ip, port)) {
            let Some(own) = local_address_to(address).await else {
                continue;
            };
            let has = self.socket.as_ref().and_then(|socket| socket.local_addr().ok());
            if has.is_some_and(|has| has.ip() == own) {
                return false;
            }
            if let Ok(socket) = UdpSocket::bind((own, 0)).await {
                self.socket = Some(socket);
                return true;
            }
        }
        false
    }

    /// After a move to another server, the nodes behind the previous one do not count any more: they may be cut off.
    fn set_pushers(&mut self, addresses: &[IpAddr]) {
        if !addresses.iter().any(|ip| self.pushers.contains(ip)) {
            self.hellos = Hellos::default();
        }
        self.pushers = addresses.to_vec();
    }

    async fn pushed(&mut self, bytes: usize, from: SocketAddr) -> Option<Listed> {
        if !self.pushers.contains(&from.ip()) && !self.hellos.is_node(from.ip()) {
            return None;
        }
        let Notice {
            ack,
            push,
            announcement,
        } = notice::decode(&self.buffer[..bytes])?;
        self.has_received = true;
        if let Some(list) = announcement {
            self.announced(Awaited { list, ack, node: from });
            return None;
        }
        if let Some(socket) = &self.socket {
            // If the ack is lost, the server pushes again.
            let _ = socket.send_to(&ack, from).await;
        }
        let push = push.filter(|push| push.name == grouped_name(&self.service) && push.clusters == self.clusters);
        push.map(|push| push.listed)
    }

    /// Handles a notice: polls at once, unless the list is here already.
    fn announced(&mut self, notice: Awaited) {
        let node = notice.node;
        // A notice that is dropped here is repeated by its node.
        if self.awaited.len() >= AWAITED_MAX {
            self.awaited.clear();
        }
        self.awaited.insert(node, notice);
        self.acknowledge_notices();
        if self.awaited.contains_key(&node) {
            self.poll_at = Instant::now();
        }
    }
}

/// The local address that routes to `server`. No packet is sent.
async fn local_address_to(server: SocketAddr) -> Option<IpAddr> {
    let any: SocketAddr = if server.is_ipv4() {
        ([0, 0, 0, 0], 0).into()
    } else {
        ([0u16; 8], 0).into()
    };
    let probe = UdpSocket::bind(any).await.ok()?;
    probe.connect(server).await.ok()?;
    Some(probe.local_addr().ok()?.ip())
}
