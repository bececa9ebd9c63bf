//! The clients' long-lived connections, as other listeners see them.

use muster_model::ConnectionId;
use muster_resolver::{Resolver, split_port};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// The shortest time between two requests of [`ConnectionList::ask_to_move`] to one client.
pub const ASK_AGAIN_AFTER: Duration = Duration::from_secs(600);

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

    /// The limit on open connections.
    fn count_max(&self) -> usize;

    /// Asks a client to use `server`, or any other one. It is served as before if it stays, and its instances stay listed while it moves.
    /// Returns `false` and does nothing if the client is not known to follow, or was asked lately.
    fn ask_to_move(&self, id: ConnectionId, server: Option<SocketAddr>) -> bool;

    /// Asks a client to connect again. Its health checks fail from now on.
    fn redirect(&self, id: ConnectionId);

    /// Closes a connection. Its instances leave, as if the client had closed it.
    fn close(&self, id: ConnectionId);
}

/// Returns the address of a member that clients are sent to: where this node reaches it, or else what DNS says.
pub async fn resolve(address: &str) -> Option<SocketAddr> {
    let (resolver, (host, port)) = (Resolver::shared(), split_port(address)?);
    if let Some(working) = resolver.working_address(host) {
        return Some((working, port).into());
    }
    match resolver.cached_addresses(host, Duration::ZERO).await {
        Ok(found) => Some((*found.first()?, port).into()),
        Err(error) => {
            tracing::warn!(address, %error, "cannot resolve the address of a member");
            None
        }
    }
}

/// Whether clients can tell `server` from the rest of `all`. Java and Go ignore the port when they look it up in their own list. If
/// no server is named, they choose the next one themselves.
pub fn is_unambiguous<'a>(server: &SocketAddr, all: impl IntoIterator<Item = &'a SocketAddr>) -> bool {
    all.into_iter().filter(|other| other.ip() == server.ip()).count() == 1
}
