//! The simulated connections, as the balancer sees them.

use super::Listeners;
use crate::network::Posted;
use muster_model::ConnectionId;
use muster_naming::Ending;
use muster_net::connections::{ConnectionInfo, ConnectionList};
use std::net::SocketAddr;

impl ConnectionList for Listeners {
    fn list(&self) -> Vec<ConnectionInfo> {
        let info = |id: &ConnectionId| ConnectionInfo {
            id: *id,
            name: id.0.to_string(),
            peer: SocketAddr::from(([10, 8, 0, 1], 1_000)),
            client_ip: String::new(),
            version: String::new(),
            app: String::new(),
            labels: Default::default(),
            since_ms: 0,
            last_active_ms: 0,
        };
        self.connections.lock().keys().map(info).collect()
    }

    fn find(&self, name: &str) -> Option<ConnectionInfo> {
        self.list().into_iter().find(|connection| connection.name == name)
    }

    fn count(&self) -> usize {
        self.connections.lock().len()
    }

    fn count_max(&self) -> usize {
        usize::MAX
    }

    fn ask_to_move(&self, connection: ConnectionId, server: Option<SocketAddr>) -> bool {
        match self.connections.lock().get_mut(&connection) {
            Some(held) if !held.is_asked_to_move => held.is_asked_to_move = true,
            _ => return false,
        }
        let to = server.zip(self.naming()).and_then(|(server, naming)| {
            let view = naming.membership().view();
            view.peers()
                .find(|member| member.client_address == server.to_string())
                .map(|member| member.id)
        });
        self.wire.post(Posted::SendsAway { connection, to });
        true
    }

    fn redirect(&self, connection: ConnectionId) {
        self.wire.post(Posted::SendsAway { connection, to: None });
    }

    fn close(&self, connection: ConnectionId) {
        self.end(connection, Ending::Closed);
    }
}
