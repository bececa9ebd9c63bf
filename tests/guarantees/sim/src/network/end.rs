//! The network as one member sees it.

use super::wire::{Posted, Wire};
use bytes::{Buf, Bytes};
use muster_model::MemberId;
use muster_transport::{Affiliation, Boxed, Error, Gate, Handler, HandlerError, Route, Transport};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The network end of one run of a member. A restart creates a new one.
pub struct End {
    local: MemberId,
    wire: Wire,
    gate: Arc<Gate>,
    routes: Mutex<HashMap<Route, Arc<dyn Handler>>>,
}

impl End {
    pub fn new(local: MemberId, wire: Wire) -> Arc<Self> {
        Arc::new(Self {
            local,
            wire,
            gate: Arc::default(),
            routes: Mutex::default(),
        })
    }

    pub fn handler(&self, route: Route) -> Option<Arc<dyn Handler>> {
        self.routes.lock().get(&route).cloned()
    }
}

/// The first bytes of a call: the affiliation of its caller.
fn header(affiliation: Affiliation) -> Vec<u8> {
    let kind = match affiliation {
        Affiliation::Pending | Affiliation::Withdrawn => 0,
        Affiliation::Unnamed => 1,
        Affiliation::Named { is_strict, .. } => 2 + u8::from(is_strict),
    };
    [&[kind][..], &affiliation.id().unwrap_or(0).to_be_bytes()].concat()
}

fn take_header(body: &mut Bytes) -> Affiliation {
    match (body.get_u8(), body.get_u64()) {
        (0, _) => Affiliation::Pending,
        (1, _) => Affiliation::Unnamed,
        (kind, id) => Affiliation::Named {
            id,
            is_strict: kind == 3,
        },
    }
}

impl Transport for End {
    fn local(&self) -> MemberId {
        self.local
    }

    fn gate(&self) -> &Gate {
        &self.gate
    }

    fn call(&self, to: MemberId, route: Route, body: Bytes, within: Duration) -> Boxed<Result<Bytes, Error>> {
        let (from, wire) = (self.local, self.wire.clone());
        let own = self.gate.check_outgoing(to, route);
        Box::pin(async move {
            let body = [&header(own?)[..], &body].concat().into();
            let (answer, answered) = oneshot::channel();
            wire.post(Posted::Call {
                from,
                to,
                route,
                body,
                within,
                answer,
            });
            let no_answer = |reason: String| Err(Error::NoAnswer { member: to, reason });
            match tokio::time::timeout(within, answered).await {
                Ok(Ok(result)) => result,
                Ok(Err(_dropped)) => no_answer("the connection broke".into()),
                Err(_elapsed) => no_answer(format!("none in {within:?}")),
            }
        })
    }

    fn serve(&self, route: Route, handler: Arc<dyn Handler>) {
        let (gate, local) = (self.gate.clone(), self.local);
        let checking = move |from, mut body: Bytes| {
            let checked = gate.check_incoming(from, take_header(&mut body), local, route);
            let handling = checked.map(|()| handler.handle(from, body));
            async move { handling.map_err(|_| HandlerError::NotReady)?.await }
        };
        self.routes.lock().insert(route, Arc::new(checking));
    }

    fn set_peers(&self, _peers: Vec<(MemberId, String)>) {}
}
