//! The clients' long-lived connections, as other listeners see them.

use muster_model::ConnectionId;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// An open client connection.
#[derive(Clone, Debug)]
pub struct ConnectionInfo {
    pub id: ConnectionId,
    /// The name that the client was given: `<millis>_<ip>_<port>`.
    pub name: String,
    pub peer: SocketAddr,
    /// The address that the client reports for itself.
    pub client_ip: String,
    pub version: String,
    pub app: String,
    pub labels: BTreeMap<String, String>,
    pub since_ms: u64,
    pub last_active_ms: u64,
}

/// Lists the open client connections of this node.
pub trait ConnectionList: Send + Sync {
    /// Registered connections, oldest first.
    fn list(&self) -> Vec<ConnectionInfo>;

    /// The connection with this name.
    fn find(&self, name: &str) -> Option<ConnectionInfo>;

    /// The number of open connections, registered or not.
    fn count(&self) -> usize;

    /// Asks a client to connect again. Its health checks fail from now on.
    fn redirect(&self, id: ConnectionId);

    /// Closes a connection. Its instances leave, as if the client had closed it.
    fn close(&self, id: ConnectionId);
}
