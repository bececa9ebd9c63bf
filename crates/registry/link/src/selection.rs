//! Finds clients by a service that they register. Those of Spring Cloud Alibaba do not name their application.

use crate::node::Node;
use crate::peers::{self, PeerRequest};
use crate::queue::each;
use crate::reader::Reader;
use crate::{Error, moves};
use muster_admin_model::migration::{MigrationClient, Side};
use muster_model::ServiceKey;
use muster_net::connections::ConnectionInfo;
use std::collections::{HashMap, HashSet};

/// The id of a connection that registers anything, and whether it registers the wanted service.
type Registering = (String, bool);

fn registering<'s>(id: String, services: impl Iterator<Item = &'s ServiceKey>, wanted: &str) -> Option<Registering> {
    Some((id, services.map(|it| is_named(it, wanted)).max()?))
}

/// Whether `text` is the name of the service, alone or after its group, or after its namespace and its group.
fn is_named(service: &ServiceKey, text: &str) -> bool {
    let Some(scope) = text.strip_suffix(service.name().as_str()) else {
        return false;
    };
    let Some(scope) = scope.strip_suffix("@@").or(scope.strip_suffix('/')) else {
        return scope.is_empty();
    };
    let group = service.group().as_str();
    scope == group || scope.split_once('/') == Some((service.namespace().as_str(), group))
}

pub(crate) fn at_this_node(node: &Node, wanted: &str) -> Vec<Registering> {
    let of = |connection: ConnectionInfo| {
        let published = node.parts.naming.ephemeral().published_by(connection.id);
        registering(
            peers::id_of(node, &connection),
            published.iter().map(|(service, _)| service),
            wanted,
        )
    };
    node.parts.connections.list().into_iter().filter_map(of).collect()
}

/// Returns the ids of the connections at one side whose programs register a service.
pub(crate) async fn clients_of(reader: &Reader, side: Side, wanted: &str) -> Result<Vec<String>, Error> {
    let node = &reader.node;
    if side == Side::Muster {
        let mut found = peers::ask_others(node, PeerRequest::Registering(wanted.to_owned())).await?;
        found.extend(at_this_node(node, wanted));
        return Ok(with_companions(&peers::all_clients(node).await?, found));
    }
    let connections = moves::connections(reader).await?;
    let asking: Vec<_> = connections
        .iter()
        .map(|(nacos, client)| moves::published_by(reader, nacos, client))
        .collect();
    let (answers, mut found) = (each(asking).await, Vec::new());
    for ((_, client), published) in connections.iter().zip(answers) {
        found.extend(registering(
            client.id.clone(),
            published?.iter().map(|(service, _)| service),
            wanted,
        ));
    }
    let clients: Vec<_> = connections.into_iter().map(|(_, client)| client).collect();
    Ok(with_companions(&clients, found))
}

/// Adds the connections that register nothing, such as those for configurations, if no other program of that name and host is known.
fn with_companions(clients: &[MigrationClient], found: Vec<Registering>) -> Vec<String> {
    let found: HashMap<_, _> = found.into_iter().collect();
    let programs = |is_wanted| -> HashSet<_> {
        let known = clients.iter().filter(|it| found.get(&it.id) == Some(&is_wanted));
        known.map(|it| (&it.host, &it.app)).collect()
    };
    let (wanted, others) = (programs(true), programs(false));
    let is_chosen = |it: &&MigrationClient| {
        let program = (&it.host, &it.app);
        let is_companion = wanted.contains(&program) && !others.contains(&program);
        found.get(&it.id).copied().unwrap_or(is_companion)
    };
    clients.iter().filter(is_chosen).map(|it| it.id.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::service;

    #[test]
    fn the_connection_for_configurations_moves_with_its_program_unless_it_may_belong_to_another_one() {
        let all = [
            ("1", "a", "orders"),
            ("2", "a", ""),
            ("3", "b", "orders"),
            ("4", "b", "stock"),
            ("5", "b", ""),
            ("6", "c", ""),
        ];
        let clients = all.map(|(id, host, _)| MigrationClient {
            id: id.to_owned(),
            host: host.to_owned(),
            ..MigrationClient::default()
        });
        let chosen = |wanted| {
            let known = all.iter().filter(|(.., name)| !name.is_empty());
            let found = known.filter_map(|(id, _, name)| registering((*id).to_owned(), [service(name)].iter(), wanted));
            with_companions(&clients, found.collect())
        };
        assert_eq!(chosen("orders"), ["1", "2", "3"]);
        assert_eq!(chosen("DEFAULT_GROUP@@stock"), ["4"]);
        assert_eq!(chosen("OTHER@@stock"), [""; 0]);
    }

    #[test]
    fn a_service_is_found_by_each_form_of_its_name() {
        let service = ServiceKey::parse("dev", "PAY", "orders").unwrap();
        for text in [
            "orders",
            "PAY@@orders",
            "PAY/orders",
            "dev/PAY/orders",
            "dev/PAY@@orders",
        ] {
            assert!(is_named(&service, text), "{text}");
        }
        for text in [
            "reorders",
            "/orders",
            "dev/orders",
            "G@@orders",
            "public/PAY/orders",
            "PAY",
        ] {
            assert!(!is_named(&service, text), "{text}");
        }
    }
}
