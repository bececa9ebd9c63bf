//! A network on which calls go to addresses, so that they reach whoever runs there.

use bytes::Bytes;
use muster_model::MemberId;
use muster_transport::{Boxed, Error, Gate, Handler, HandlerError, Route, Transport};
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const ONE_WAY: Duration = Duration::from_millis(2);

/// A request or an answer on its way, between two addresses for members.
pub(crate) struct Call<'a> {
    pub(crate) from: &'a str,
    pub(crate) to: &'a str,
    pub(crate) route: Route,
    pub(crate) bytes: usize,
}

pub(crate) struct Network {
    /// The running processes, by their addresses for members.
    ports: Mutex<BTreeMap<String, Arc<Port>>>,
    /// Decides whether a message arrives. The caller of a lost one waits until its timeout.
    passes: Box<dyn Fn(&Call<'_>) -> bool + Send + Sync>,
}

impl Network {
    pub(crate) fn new(passes: impl Fn(&Call<'_>) -> bool + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self {
            ports: Mutex::default(),
            passes: Box::new(passes),
        })
    }

    /// Never returns if the message is lost.
    async fn carry(&self, from: &str, to: &str, route: Route, bytes: usize) {
        sleep(ONE_WAY).await;
        if !(self.passes)(&Call { from, to, route, bytes }) {
            std::future::pending().await
        }
    }
}

/// The transport of one process.
pub(crate) struct Port {
    local: MemberId,
    address: String,
    network: Weak<Network>,
    gate: Gate,
    routes: Mutex<HashMap<Route, Arc<dyn Handler>>>,
    peers: Mutex<BTreeMap<MemberId, String>>,
}

impl Port {
    pub(crate) fn open(network: &Arc<Network>, local: MemberId, address: String) -> Arc<Self> {
        let port = Arc::new(Self {
            local,
            address: address.clone(),
            network: Arc::downgrade(network),
            gate: Gate::default(),
            routes: Mutex::default(),
            peers: Mutex::default(),
        });
        assert!(
            network.ports.lock().insert(address, port.clone()).is_none(),
            "the address is in use"
        );
        port
    }

    /// Ends the calls from and to this process.
    pub(super) fn close(&self) {
        self.network
            .upgrade()
            .map(|network| network.ports.lock().remove(&self.address));
    }

    fn at(&self, address: &str) -> Option<Arc<Port>> {
        self.network.upgrade()?.ports.lock().get(address).cloned()
    }

    fn is_open(&self) -> bool {
        self.at(&self.address).is_some_and(|port| std::ptr::eq(&*port, self))
    }

    fn call_at(
        &self,
        to: MemberId,
        address: &str,
        route: Route,
        body: Bytes,
        within: Duration,
    ) -> Boxed<Result<Bytes, Error>> {
        let (from, callee) = (self.local, self.at(address).filter(|_| self.is_open()));
        let caller = self.gate.check_outgoing(to, route);
        let reason = || "nothing runs there".to_owned();
        let (network, here, there) = (self.network.upgrade(), self.address.clone(), address.to_owned());
        let exchange = async move {
            let caller = caller?;
            let network = network.ok_or(Error::UnknownMember(to))?;
            network.carry(&here, &there, route, body.len()).await;
            let callee = callee.ok_or(Error::Unreachable {
                member: to,
                reason: reason(),
            })?;
            let checked = callee.gate.check_incoming(from, caller, to, route);
            if callee.local != to {
                return Err(Error::WrongPeer(format!("this node is member {}", callee.local)));
            }
            checked?;
            let handler = callee.routes.lock().get(&route).cloned();
            let answer = handler.ok_or(Error::NotReady(to))?.handle(from, body).await;
            network.carry(&there, &here, route, 0).await;
            // A killed process sends nothing.
            if !callee.is_open() {
                return Err(Error::NoAnswer {
                    member: to,
                    reason: "the connection was closed".into(),
                });
            }
            answer.map_err(|error| match error {
                HandlerError::NotReady => Error::NotReady(to),
                HandlerError::Failed(text) => Error::Failed { member: to, text },
            })
        };
        Box::pin(async move {
            let late = || Error::NoAnswer {
                member: to,
                reason: "none in time".into(),
            };
            timeout(within, exchange).await.map_err(|_| late())?
        })
    }
}

impl Transport for Port {
    fn local(&self) -> MemberId {
        self.local
    }

    fn gate(&self) -> &Gate {
        &self.gate
    }

    fn call(&self, to: MemberId, route: Route, body: Bytes, within: Duration) -> Boxed<Result<Bytes, Error>> {
        match self.peers.lock().get(&to) {
            Some(address) => self.call_at(to, address, route, body, within),
            None => Box::pin(std::future::ready(Err(Error::UnknownMember(to)))),
        }
    }

    fn probe(&self, member: MemberId, address: String, within: Duration) -> Boxed<Result<(), Error>> {
        let call = self.call_at(member, &address, Route::RaftForward, Bytes::new(), within);
        Box::pin(async move {
            match call.await {
                Ok(_) | Err(Error::NotReady(_) | Error::Failed { .. }) => Ok(()),
                Err(error) => Err(error),
            }
        })
    }

    fn serve(&self, route: Route, handler: Arc<dyn Handler>) {
        self.routes.lock().insert(route, handler);
    }

    fn set_peers(&self, peers: Vec<(MemberId, String)>) {
        *self.peers.lock() = peers.into_iter().collect();
    }
}
