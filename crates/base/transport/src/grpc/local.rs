//! This node as a caller.

use super::handshake::Handshake;
use super::proto;
use crate::{Affiliation, Error, Gate, Route};
use bytes::Bytes;
use muster_model::MemberId;
use muster_resolver::Resolver;
use std::sync::Arc;
use tokio::runtime::Handle;

/// What the connections to all peers share.
pub(super) struct Local {
    pub(super) id: MemberId,
    pub(super) cluster: u64,
    pub(super) gate: Arc<Gate>,
    pub(super) handshake: Arc<dyn Handshake>,
    pub(super) resolver: Resolver,
    /// Drives the connections, whichever runtime the first call comes from.
    pub(super) runtime: Handle,
}

impl Local {
    pub(super) fn request(&self, to: MemberId, route: Route, body: Bytes) -> Result<proto::Request, Error> {
        let own = self.gate.check_outgoing(to, route)?;
        Ok(proto::Request {
            cluster: self.cluster ^ own.id().filter(|_| own.is_strict()).unwrap_or(0),
            cluster_id: own.id(),
            is_pending: own == Affiliation::Pending,
            from: self.id.0,
            to: to.0,
            route: route as u32,
            body,
        })
    }
}
