//! Requests between the members, and the responses about the clients of one node.

use crate::Error;
use crate::copies::{Cursor, ServiceCopies};
use crate::nacos::clients::app_name;
use crate::node::Node;
use futures_util::future::join_all;
use muster_admin_model::migration::{MigrationClient, Side};
use muster_model::MemberId;
use muster_naming::copying::Request;
use muster_net::connections::ConnectionInfo;
use muster_transport::Route;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The time that a client has to connect again. If its connection is closed while it does, it connects twice.
const REDIRECT_WAIT: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Who asks for the status.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) enum Purpose {
    Page,
    Command,
    Finish,
}

/// A request to another member. The response is a `Result` with an [`Error`].
#[derive(Clone, Deserialize, Serialize)]
pub(crate) enum PeerRequest {
    /// Waits a moment if nothing has changed.
    Copies(Cursor),
    /// Answered when the member lists the copies that the reader had then.
    Fetched(Cursor),
    /// For the reader.
    /// As `StatusFor` a command. Only members of the previous release send it.
    Status,
    StatusFor(Purpose),
    Move(Side, Vec<String>),
    ClientsOf(Side, String),
    /// About the gRPC connections of the member.
    Clients,
    Published(Vec<String>),
    Dismiss(Vec<String>),
    /// The connections that register anything, and whether each one registers this service.
    Registering(String),
}

impl Request for PeerRequest {
    const ROUTE: Route = Route::Link;

    fn timeout(&self) -> Duration {
        Duration::from_secs(match self {
            PeerRequest::Move(..) | PeerRequest::ClientsOf(..) => 90,
            PeerRequest::StatusFor(Purpose::Page) => 25,
            PeerRequest::Status | PeerRequest::StatusFor(_) => 115,
            PeerRequest::Fetched(_) | PeerRequest::Dismiss(_) => 20,
            PeerRequest::Copies(_) | PeerRequest::Clients | PeerRequest::Published(_) | PeerRequest::Registering(_) => {
                5
            }
        })
    }
}

pub(crate) async fn ask<T: DeserializeOwned>(node: &Node, member: MemberId, request: &PeerRequest) -> Result<T, Error> {
    node.members().ask(member, request).await.map_err(Error::Failed)?
}

/// Asks the other members that have clients, and joins their lists. A member that is behind keeps those that cannot move.
pub(crate) async fn ask_others<T: DeserializeOwned>(node: &Node, request: PeerRequest) -> Result<Vec<T>, Error> {
    let view = node.parts.naming.membership().view();
    let with_clients = view
        .members
        .iter()
        .filter(|seen| seen.alive && (seen.ready || seen.is_behind));
    let others = with_clients
        .map(|seen| seen.member.id)
        .filter(|member| *member != view.local);
    let asking: Vec<_> = others.map(|member| ask::<Vec<T>>(node, member, &request)).collect();
    let lists: Result<Vec<_>, _> = join_all(asking).await.into_iter().collect();
    Ok(lists?.into_iter().flatten().collect())
}

pub(crate) fn id_of(node: &Node, connection: &ConnectionInfo) -> String {
    format!("{}/{}", node.members().id().0, connection.name)
}

fn chosen(node: &Node, ids: &[String]) -> Vec<ConnectionInfo> {
    let mut connections = node.parts.connections.list();
    connections.retain(|connection| ids.contains(&id_of(node, connection)));
    connections
}

pub(crate) fn clients(node: &Node) -> Vec<MigrationClient> {
    let client = |connection: ConnectionInfo| MigrationClient {
        id: id_of(node, &connection),
        host: connection.client_ip,
        app: app_name(&connection.app),
        library: connection.version,
        is_connection: true,
    };
    node.parts.connections.list().into_iter().map(client).collect()
}

/// Returns the gRPC connections of all members.
pub(crate) async fn all_clients(node: &Node) -> Result<Vec<MigrationClient>, Error> {
    let mut all = ask_others(node, PeerRequest::Clients).await?;
    all.extend(clients(node));
    Ok(all)
}

/// Returns the instances of some clients of this node, with the edits of operators.
pub(crate) fn published(node: &Node, ids: &[String]) -> Vec<ServiceCopies> {
    let ephemeral = node.parts.naming.ephemeral();
    let lists = chosen(node, ids)
        .into_iter()
        .flat_map(|connection| ephemeral.published_by(connection.id));
    let sent = lists.map(|(service, instances)| {
        let listed: Vec<_> = instances
            .iter()
            .filter_map(|it| ephemeral.instance(&service, &it.key))
            .collect();
        ServiceCopies::new(&service, &listed)
    });
    sent.collect()
}

/// Makes some clients of this node connect again. Returns their ids.
pub(crate) async fn dismiss(node: &Node, ids: &[String]) -> Vec<String> {
    let (connections, chosen) = (&node.parts.connections, chosen(node, ids));
    chosen.iter().for_each(|connection| connections.redirect(connection.id));
    let moved = async {
        while !self::chosen(node, ids).is_empty() {
            sleep(LOOK_EVERY).await;
        }
    };
    if timeout(REDIRECT_WAIT, moved).await.is_err() {
        chosen.iter().for_each(|connection| connections.close(connection.id));
    }
    chosen.iter().map(|connection| id_of(node, connection)).collect()
}
