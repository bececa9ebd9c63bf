//! Programs that keep the list of a service, in each of the ways of real clients.

use super::cluster::{Node, Place, Sent, places};
use super::stage::Stage;
use muster_model::{ConnectionId, Principal, ServiceSnapshot};
use muster_naming::Context;
use muster_naming::testing::service;
use muster_push::{SubscriptionInfo, SubscriptionKey, Target};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

pub(super) const SERVICE: &str = "shop";
/// How long Spring Cloud's load balancer caches a list.
pub(super) const CACHE: Duration = Duration::from_secs(35);

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Way {
    /// Subscribes on a connection, as clients 2.x do.
    Connection,
    /// Polls any node every 10 s, and applies the list that arrives last. `loss` of 100 datagrams do not arrive. Node's client does
    /// that. Java's also ignores the first answer after a push.
    Datagrams { loss: u64, is_java: bool },
    /// Only polls, as Python's client 1.x and APISIX do.
    Polls { seconds: u64 },
}

pub(super) struct Caller {
    pub(super) site: usize,
    pub(super) way: Way,
    pub(super) address: SocketAddr,
    list: Option<Arc<ServiceSnapshot>>,
    /// The list that its load balancer uses, and when that expires. `None` if it has no cache.
    cache: Option<(Option<Arc<ServiceSnapshot>>, Instant)>,
    /// When it next polls or connects.
    due: Instant,
    /// The answer to a poll, and when it arrives.
    answer: Option<(Arc<ServiceSnapshot>, Instant)>,
    was_pushed: bool,
    connection: Option<(Place, Arc<Node>, ConnectionId)>,
}

impl Caller {
    pub(super) fn new(site: usize, way: Way, host: u8, starts_in_ms: u64) -> Self {
        Self {
            site,
            way,
            address: ([127, 8, site as u8, host], 1_000).into(),
            list: None,
            cache: None,
            due: Instant::now() + Duration::from_millis(starts_in_ms),
            answer: None,
            was_pushed: false,
            connection: None,
        }
    }

    /// Gives it the cache of Spring Cloud's load balancer.
    pub(super) fn with_cache(mut self) -> Self {
        self.cache = Some((None, self.due));
        self
    }

    fn agent(&self) -> &'static str {
        if self.cache.is_some() {
            "Nacos-Java-Client"
        } else {
            "caller"
        }
    }

    pub(super) fn uses(&self, port: u16) -> bool {
        let list = self.cache.as_ref().map_or(&self.list, |(cached, _)| cached);
        let mut instances = list.iter().flat_map(|list| &list.instances);
        instances.any(|it| it.enabled && it.key.port == port)
    }

    /// It keeps its list, and connects again within 3 s.
    pub(super) fn disconnect(&mut self, stage: &Stage) {
        if let Some((_, node, id)) = self.connection.take() {
            node.core.naming.push().end(id);
            self.due = Instant::now() + Duration::from_millis(stage.below(3_000));
        }
    }

    pub(super) fn receive(&mut self, stage: &Stage, from: Place, sent: &Sent) {
        let Some(node) = stage.clusters.nodes.lock().get(&from).cloned() else {
            return;
        };
        let (push, own) = (node.core.naming.push(), self.address);
        let arrives = |to| to == own && matches!(self.way, Way::Datagrams { loss, .. } if stage.below(100) >= loss);
        let delivery = match sent {
            Sent::Probe(to, token) if arrives(*to) => return push.acked(*token, own),
            Sent::Probe(..) => return,
            Sent::List(delivery) => delivery,
        };
        match delivery.key.target {
            Target::Udp(to) if arrives(to) => push.acked(delivery.token, own),
            Target::Connection { id, .. } if self.connection.as_ref().is_some_and(|it| it.2 == id) => {
                push.acked_by(delivery.token, id);
            }
            _ => return,
        }
        (self.list, self.was_pushed) = (Some(delivery.snapshot.clone()), true);
    }

    pub(super) fn act(&mut self, stage: &Stage) {
        let (now, nodes) = (Instant::now(), stage.clusters.nodes.lock().clone());
        if let Some((list, _)) = self.answer.take_if(|(_, arrives)| *arrives <= now) {
            self.list = Some(list);
        }
        if let Some((cached, expires)) = &mut self.cache
            && (*expires <= now || cached.is_none())
        {
            (*cached, *expires) = (self.list.clone(), now + CACHE);
        }
        let is_dead =
            |(place, node, _): &(Place, Arc<Node>, _)| nodes.get(place).is_none_or(|it| !Arc::ptr_eq(it, node));
        if self.connection.as_ref().is_some_and(is_dead) {
            self.disconnect(stage);
        }
        if now < self.due || self.connection.is_some() {
            return;
        }
        let living: Vec<_> = places(self.site).filter(|place| nodes.contains_key(place)).collect();
        let place = living[stage.below(living.len() as u64) as usize];
        let context = Context {
            source: self.address.ip(),
            ..stage.clusters.context()
        };
        let naming = &nodes[&place].core.naming;
        let (list, seconds) = match self.way {
            Way::Connection => {
                let id = ConnectionId(stage.below(u64::MAX));
                self.address.set_port(self.address.port() + 1);
                self.connection = Some((place, nodes[&place].clone(), id));
                let peer = self.address;
                self.list = Some(self.subscribe(&nodes[&place], &context, Target::Connection { id, peer }));
                return;
            }
            Way::Datagrams { .. } => (self.subscribe(&nodes[&place], &context, Target::Udp(self.address)), 10),
            Way::Polls { seconds } => {
                let list = naming.snapshot(&context, &service(SERVICE)).expect("it may read all");
                naming.note_poll(&context, &list, self.agent(), "");
                (list, seconds)
            }
        };
        let is_ignored =
            std::mem::take(&mut self.was_pushed) && matches!(self.way, Way::Datagrams { is_java: true, .. });
        self.answer = (!is_ignored).then(|| (list, now + Duration::from_millis(stage.below(400))));
        self.due = now + Duration::from_secs(seconds);
    }

    fn subscribe(&self, node: &Node, context: &Context, target: Target) -> Arc<ServiceSnapshot> {
        let key = SubscriptionKey {
            service: service(SERVICE),
            clusters: "".into(),
            target,
        };
        let info = SubscriptionInfo {
            agent: self.agent().into(),
            app: "".into(),
            principal: Principal::clone(&context.caller.principal),
            datagram_bytes_max: usize::MAX,
            reads_answer_first: false,
            delays_beat_after_change: false,
            fetches_gzip: false,
            takes_deltas: false,
            keeps_own_list: false,
            earliest_ms: 0,
            reported_ip: None,
            source: context.source,
        };
        node.core
            .naming
            .subscribe(context, key, info)
            .expect("it may read all")
            .0
    }
}
