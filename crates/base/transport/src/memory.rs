//! The transport inside one process, for tests. Each direction of a link can be cut, closed, limited or delayed.

use crate::{Boxed, Error, Gate, Handler, HandlerError, Route, Transport};
use bytes::Bytes;
use muster_model::MemberId;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

type Routes = HashMap<Route, Arc<dyn Handler>>;

#[derive(Default)]
struct Links {
    members: HashMap<MemberId, (Routes, Arc<Gate>)>,
    /// By sender and receiver. A missing link has no faults.
    links: HashMap<(MemberId, MemberId), Link>,
}

#[derive(Clone, Copy, Default)]
struct Link {
    cut: bool,
    /// Calls are refused. Answers pass.
    is_closed: bool,
    /// Longer calls are lost.
    bytes_max: Option<usize>,
    delay: Duration,
}

/// The network that the transports of one test share.
#[derive(Clone, Default)]
pub struct Network(Arc<Mutex<Links>>);

impl Network {
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the transport of `member`. Joining again is a restart: it removes the earlier handlers.
    pub fn join(&self, member: MemberId) -> Arc<MemoryTransport> {
        let gate = Arc::<Gate>::default();
        self.0.lock().members.insert(member, (Routes::new(), gate.clone()));
        Arc::new(MemoryTransport {
            member,
            gate,
            network: self.clone(),
        })
    }

    /// Removes `member` from the network, as a crash does.
    pub fn leave(&self, member: MemberId) {
        self.0.lock().members.remove(&member);
    }

    /// Loses everything that is sent from `from` to `to`: its calls, and the answers to calls in the other direction.
    pub fn cut(&self, from: MemberId, to: MemberId) {
        self.0.lock().links.entry((from, to)).or_default().cut = true;
    }

    /// Cuts all links of `member`, in both directions.
    pub fn isolate(&self, member: MemberId) {
        let others: Vec<_> = self
            .0
            .lock()
            .members
            .keys()
            .copied()
            .filter(|other| *other != member)
            .collect();
        for other in others {
            self.cut(member, other);
            self.cut(other, member);
        }
    }

    /// Refuses the calls from `from` to `to`, as a firewall at a port does. Calls in the other direction work.
    pub fn close(&self, from: MemberId, to: MemberId) {
        self.0.lock().links.entry((from, to)).or_default().is_closed = true;
    }

    /// Loses the calls from `from` to `to` that have more than `bytes`.
    pub fn limit(&self, from: MemberId, to: MemberId, bytes: usize) {
        self.0.lock().links.entry((from, to)).or_default().bytes_max = Some(bytes);
    }

    /// Delays everything that is sent from `from` to `to`.
    pub fn delay(&self, from: MemberId, to: MemberId, delay: Duration) {
        self.0.lock().links.entry((from, to)).or_default().delay = delay;
    }

    /// Removes all faults.
    pub fn heal(&self) {
        self.0.lock().links.clear();
    }

    fn link(&self, from: MemberId, to: MemberId) -> Link {
        self.0.lock().links.get(&(from, to)).copied().unwrap_or_default()
    }

    /// Waits for a message to cross one direction of a link. Never returns if it is cut.
    async fn cross(&self, from: MemberId, to: MemberId) {
        let link = self.link(from, to);
        if !link.delay.is_zero() {
            tokio::time::sleep(link.delay).await;
        }
        if link.cut {
            std::future::pending::<()>().await;
        }
    }
}

/// One member's access to a [`Network`].
pub struct MemoryTransport {
    member: MemberId,
    gate: Arc<Gate>,
    network: Network,
}

impl Transport for MemoryTransport {
    fn local(&self) -> MemberId {
        self.member
    }

    fn gate(&self) -> &Gate {
        &self.gate
    }

    fn call(&self, to: MemberId, route: Route, body: Bytes, within: Duration) -> Boxed<Result<Bytes, Error>> {
        let (from, network) = (self.member, self.network.clone());
        let affiliation = self.gate.check_outgoing(to, route);
        Box::pin(async move {
            let affiliation = affiliation?;
            let exchange = async {
                let link = network.link(from, to);
                if link.bytes_max.is_some_and(|max| body.len() > max) {
                    std::future::pending::<()>().await;
                }
                network.cross(from, to).await;
                let handler = {
                    let links = network.0.lock();
                    let Some((routes, gate)) = links.members.get(&to).filter(|_| !link.is_closed) else {
                        return Err(Error::Unreachable {
                            member: to,
                            reason: "down".into(),
                        });
                    };
                    gate.check_incoming(from, affiliation, to, route)?;
                    routes.get(&route).cloned().ok_or(Error::NotReady(to))?
                };
                let answer = handler.handle(from, body).await;
                network.cross(to, from).await;
                answer.map_err(|error| match error {
                    HandlerError::NotReady => Error::NotReady(to),
                    HandlerError::Failed(text) => Error::Failed { member: to, text },
                })
            };
            tokio::time::timeout(within, exchange).await.unwrap_or_else(|_| {
                Err(Error::NoAnswer {
                    member: to,
                    reason: format!("none in {within:.1?}"),
                })
            })
        })
    }

    fn serve(&self, route: Route, handler: Arc<dyn Handler>) {
        if let Some((routes, _)) = self.network.0.lock().members.get_mut(&self.member) {
            routes.insert(route, handler);
        }
    }

    fn set_peers(&self, _peers: Vec<(MemberId, String)>) {}
}
