//! Clients as Nacos counts them: each gRPC connection, each address that publishes instances, and each address that receives
//! pushes by UDP.
//!
//! As in Nacos, a node knows its own connections and subscribers. Instances that a connection of another node publishes are
//! listed under their own address.

use crate::state::Call;
use hyper::StatusCode;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_model::{ConnectionId, Instance, InstanceKey, Kind, Resource, ServiceKey, ServiceSnapshot, is_same_host};
use muster_naming::{Error, ServiceFilter};
use muster_net::connections::ConnectionInfo;
use muster_operations::selection;
use muster_push::{SubscriptionStatus, Target};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// An address that publishes instances of a kind, or receives pushes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Address {
    pub(crate) key: InstanceKey,
    pub(crate) kind: Kind,
}

impl Address {
    /// The client id: `IP:PORT#true` if ephemeral, `IP:PORT#false` if persistent.
    pub(crate) fn id(key: &impl std::fmt::Display, kind: Kind) -> String {
        format!("{key}#{}", kind == Kind::Ephemeral)
    }

    fn parse(id: &str) -> Option<Self> {
        let (address, ephemeral) = id.rsplit_once('#')?;
        let kind = match ephemeral {
            "true" => Kind::Ephemeral,
            "false" => Kind::Persistent,
            _ => return None,
        };
        let key = selection::address(address)?;
        Some(Self { key, kind })
    }
}

/// A client of this node.
pub(crate) enum Client {
    Connection(ConnectionInfo),
    Address {
        address: Address,
        /// When a service with one of its instances changed last. 0 if it only subscribes.
        changed_ms: u64,
    },
}

/// Selects clients by address.
#[derive(Default)]
pub(crate) struct AddressFilter<'a> {
    pub(crate) ip: Option<&'a str>,
    pub(crate) port: Option<i32>,
}

impl AddressFilter<'_> {
    fn matches(&self, ip: &str, port: u16) -> bool {
        self.ip.is_none_or(|filter| is_same_host(filter, ip))
            && self.port.is_none_or(|filter| filter == i32::from(port))
    }
}

fn connections(call: &Call<'_>) -> Vec<ConnectionInfo> {
    call.api.connections().map(|all| all.list()).unwrap_or_default()
}

/// The instances of each service that connections of this node publish, with the names of the connections.
fn on_connections(call: &Call<'_>) -> HashMap<ServiceKey, HashMap<InstanceKey, String>> {
    let mut on_connections: HashMap<_, HashMap<_, _>> = HashMap::new();
    for connection in connections(call) {
        for (service, instances) in call.naming.published_by(&call.context, connection.id) {
            let named = instances.iter().map(|one| (one.key.clone(), connection.name.clone()));
            on_connections.entry(service).or_default().extend(named);
        }
    }
    on_connections
}

fn all_services(call: &Call<'_>) -> Result<Vec<Arc<ServiceSnapshot>>, Error> {
    let mut all = Vec::new();
    for (namespace, _) in call.naming.namespaces(&call.context)? {
        let filter = ServiceFilter { namespace, group: None };
        let found = call.naming.services(&call.context, &filter, 0, usize::MAX)?;
        all.extend(call.naming.snapshots(&call.context, &found.services)?);
    }
    Ok(all)
}

/// The ids of all clients, sorted.
pub(crate) fn ids(call: &Call<'_>) -> Result<BTreeSet<String>, Error> {
    let on_connections = on_connections(call);
    let mut ids: BTreeSet<String> = connections(call)
        .into_iter()
        .map(|connection| connection.name)
        .collect();
    for snapshot in all_services(call)? {
        let named = on_connections.get(&snapshot.key);
        let others = snapshot.instances.iter().filter(|one| one.site().is_none());
        let others = others.filter(|one| named.is_none_or(|named| !named.contains_key(&one.key)));
        ids.extend(others.map(|one| Address::id(&one.key, one.kind)));
    }
    for listed in call.naming.push().subscriptions(&|_| true) {
        if let Target::Udp(to) | Target::UdpById { named: to, .. } = listed.key.target {
            ids.insert(Address::id(&to, Kind::Ephemeral));
        }
    }
    Ok(ids)
}

/// Finds a client by its id.
pub(crate) fn find(call: &Call<'_>, id: &str) -> Result<Client, Failure> {
    if let Some(connection) = call.api.connections().and_then(|all| all.find(id)) {
        return Ok(Client::Connection(connection));
    }
    if let Some(address) = Address::parse(id) {
        let published = published_at(call, &address)?;
        let changed_ms = published.iter().map(|(snapshot, _)| snapshot.stamp_ms).max();
        if changed_ms.is_some() || !subscribed_at(call, &address).is_empty() {
            let changed_ms = changed_ms.unwrap_or(0);
            return Ok(Client::Address { address, changed_ms });
        }
    }
    Err(Failure::detailed(
        StatusCode::NOT_FOUND,
        Code::ResourceNotFound,
        format!("clientId [ {id} ] not exist"),
    ))
}

/// An instance, and the list that contains it.
type ListedInstance = (Arc<ServiceSnapshot>, Arc<Instance>);

fn published_at(call: &Call<'_>, address: &Address) -> Result<Vec<ListedInstance>, Error> {
    let (naming, context) = (call.naming, &call.context);
    let (host, local) = (address.key.host.as_str(), naming.membership().view().local);
    let mut published = Vec::new();
    for (service, instance) in
        naming.instances_at(context, [host], |key| key.is_same_address(&address.key), usize::MAX)?
    {
        let lease = naming.lease(context, &service, &instance.key)?;
        let is_on_connection =
            instance.kind == Kind::Ephemeral && lease.is_some_and(|it| it.connected_to == Some(local));
        if instance.kind == address.kind && !is_on_connection {
            published.push((naming.snapshot(context, &service)?, instance));
        }
    }
    Ok(published)
}

/// The instances that a client publishes.
pub(crate) fn published(call: &Call<'_>, client: &Client) -> Result<Vec<(ServiceKey, Arc<Instance>)>, Error> {
    Ok(match client {
        Client::Connection(connection) => {
            let by_service = call.naming.published_by(&call.context, connection.id).into_iter();
            by_service
                .flat_map(|(service, instances)| instances.into_iter().map(move |one| (service.clone(), one)))
                .collect()
        }
        Client::Address { address, .. } => published_at(call, address)?
            .into_iter()
            .map(|(snapshot, instance)| (snapshot.key.clone(), instance))
            .collect(),
    })
}

/// The subscriptions of a client.
pub(crate) fn subscribed(call: &Call<'_>, client: &Client) -> Vec<SubscriptionStatus> {
    match client {
        Client::Connection(connection) => call.naming.push().subscriptions_of(connection.id),
        Client::Address { address, .. } => subscribed_at(call, address),
    }
}

/// The subscriptions whose pushes go to an address. Subscribers count as ephemeral.
fn subscribed_at(call: &Call<'_>, address: &Address) -> Vec<SubscriptionStatus> {
    let mut all = call.naming.push().subscriptions(&|_| address.kind == Kind::Ephemeral);
    all.retain(|listed| matches!(listed.key.target, Target::Udp(to) | Target::UdpById { named: to, .. } if address.key.is_at(&to.to_string())));
    all
}

/// The instances of a kind in a service, with the ids of the clients that publish them.
pub(crate) fn publishers(
    call: &Call<'_>,
    service: &ServiceKey,
    kind: Kind,
    filter: &AddressFilter<'_>,
) -> Result<Vec<(String, Arc<Instance>)>, Error> {
    let on_connections = on_connections(call);
    let named = on_connections.get(service);
    let name = |instance: &Instance| {
        let by_connection = named.and_then(|named| named.get(&instance.key)).cloned();
        by_connection.unwrap_or_else(|| Address::id(&instance.key, instance.kind))
    };
    let snapshot = call.naming.snapshot(&call.context, service)?;
    let of_kind = snapshot
        .instances
        .iter()
        .filter(|one| one.kind == kind && one.site().is_none());
    Ok(of_kind
        .filter(|one| filter.matches(one.key.host.as_str(), one.key.port))
        .map(|one| (name(one), one.clone()))
        .collect())
}

/// The subscriptions to a service on this node, with the ids of the clients, sorted by id.
pub(crate) fn subscribers(
    call: &Call<'_>,
    service: &ServiceKey,
    filter: &AddressFilter<'_>,
) -> Result<Vec<(String, SubscriptionStatus)>, Error> {
    call.naming.check_read(&call.context, Resource::Service(service))?;
    let names: HashMap<ConnectionId, String> = connections(call)
        .into_iter()
        .map(|connection| (connection.id, connection.name))
        .collect();
    let mut found: Vec<(String, SubscriptionStatus)> = call
        .naming
        .push()
        .subscriptions_to(service)
        .into_iter()
        .filter(|listed| {
            let known = [listed.key.target.address(), listed.shown_address()];
            known.iter().any(|at| filter.matches(&at.ip().to_string(), at.port()))
        })
        .filter_map(|listed| {
            let name = match listed.key.target {
                Target::Udp(to) | Target::UdpById { named: to, .. } => Address::id(&to, Kind::Ephemeral),
                // The connection has just ended.
                Target::Connection { id, .. } => names.get(&id)?.clone(),
            };
            Some((name, listed))
        })
        .collect();
    found.sort_by(|a, b| (&a.0, &a.1.key.clusters).cmp(&(&b.0, &b.1.key.clusters)));
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_client_id_is_none() {
        for id in ["10.0.0.1:80#true", "[::1]:80#false", "db.internal:1#true"] {
            let address = Address::parse(id).unwrap();
            assert_eq!(Address::id(&address.key, address.kind), id);
        }
        for id in [
            "",
            "10.0.0.1:80",
            "10.0.0.1:80#maybe",
            "10.0.0.1#true",
            "h:99999#true",
            "a b:1#true",
        ] {
            assert_eq!(Address::parse(id), None, "{id}");
        }
    }
}
