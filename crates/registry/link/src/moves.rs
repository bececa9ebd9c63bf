//! Makes gRPC clients change sides. A client loses its instances with its connection, and registers them again up to 3 s later. So
//! both sides get copies of them first.

use crate::copies::ServiceCopies;
use crate::edits::{edit_of, wait_before_return};
use crate::holds::{HOLD, Reason};
use crate::nacos::Nacos;
use crate::nacos::clients::Publication;
use crate::nacos::instances::NacosInstance;
use crate::node::ClientTls;
use crate::peers::{self, PeerRequest};
use crate::queue::each;
use crate::reader::Reader;
use crate::{Error, stored};
use futures_util::future::join_all;
use hyper::Method;
use muster_admin_model::migration::{MigrationClient, MovedClients};
use muster_model::{Instance, InstanceKey, ServiceKey, canonical_host, is_same_host};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The time for Nacos to list the copies, and for the link to read them.
const COPIED_WITHIN: Duration = Duration::from_secs(40);
/// Until then the holds are renewed, and those of instances that the link had not read yet are added.
const HOLD_EVERY: Duration = Duration::from_secs(3);
/// The time in which the other servers of Nacos learn of a change. They tell each other after a second.
const SPREAD: Duration = Duration::from_millis(1_500);
/// The time for clients to connect and register again.
const ARRIVED_WITHIN: Duration = Duration::from_secs(8);

type Address = (ServiceKey, InstanceKey);

/// Waits until `is_done`, but not longer than `within`.
async fn until(reader: &Reader, within: Duration, is_done: impl Fn() -> bool) {
    let deadline = reader.node.now() + within;
    while !is_done() && reader.node.now() < deadline {
        sleep(LOOK_EVERY).await;
    }
}

/// Returns the gRPC connections of the servers of Nacos that answer. `status` names the other servers.
pub(crate) async fn connections(reader: &Reader) -> Result<Vec<(Nacos, MigrationClient)>, Error> {
    let mut all = Vec::new();
    for nacos in reader.source.roll_call().await.servers()? {
        let clients = nacos.connections().await?.clients;
        all.extend(clients.into_iter().map(|client| (nacos.clone(), client)));
    }
    Ok(all)
}

/// Refuses clients that would connect without TLS to a node that demands it.
async fn check_tls(reader: &Reader, ids: &[String]) -> Result<(), Error> {
    if !matches!(reader.node.parts.tls[1], ClientTls::Required | ClientTls::Mutual) {
        return Ok(());
    }
    for nacos in reader.source.roll_call().await.servers()? {
        let all = nacos.connections().await?;
        if let Some(client) = all
            .clients
            .iter()
            .find(|it| ids.contains(&it.id) && !all.with_tls.contains(&it.id))
        {
            return Err(Error::Failed(format!(
                "no client was asked to move, because muster accepts only TLS, and Nacos reports none for the client at {}; set tls.grpc_plaintext_too",
                client.host
            )));
        }
    }
    Ok(())
}

/// Holds the instances that are registered at Nacos. Returns their addresses, also those that the link has not read yet.
fn hold_listed(reader: &Reader, published: &[Publication]) -> Vec<Address> {
    let mut addresses = Vec::new();
    for (service, key) in published {
        reader.with_service(service, |state| {
            let listed = state
                .holds
                .listed()
                .filter(|it| key.as_ref().is_none_or(|key| it.key == *key));
            let listed: Vec<_> = listed.cloned().collect();
            let keys = listed.iter().map(|it| &it.key).chain(key);
            addresses.extend(keys.map(|key| (service.clone(), key.clone())));
            for instance in listed {
                state.holds.hold(instance, Reason::ToMuster, reader.node.now(), HOLD);
            }
            reader.show(service, &mut state.holds);
        });
    }
    addresses
}

/// Returns what a client has registered. If Nacos does not tell, that may be every instance of its host.
pub(crate) async fn published_by(
    reader: &Reader,
    nacos: &Nacos,
    client: &MigrationClient,
) -> Result<Vec<Publication>, Error> {
    match nacos.lists_clients() {
        true => nacos.published_by(&client.id).await,
        false => Ok(of_connections(reader, |host| is_same_host(host, &client.host))),
    }
}

/// Returns the instances at some hosts, without those of HTTP clients. A copy would replace their registration.
fn of_connections(reader: &Reader, is_meant: impl Fn(&str) -> bool) -> Vec<Publication> {
    let mut published = Vec::new();
    for (service, state) in reader.services.lock().iter() {
        let listed = state.holds.listed().filter(|it| !state.over_http.contains(&it.key));
        let meant = listed.filter(|it| is_meant(&it.key.host.to_string()));
        published.extend(meant.map(|it| (service.clone(), Some(it.key.clone()))));
    }
    published
}

pub(crate) async fn to_muster(reader: &Reader, ids: &[String]) -> Result<MovedClients, Error> {
    let before = connections(reader).await?;
    let chosen: Vec<_> = before.iter().filter(|(_, client)| ids.contains(&client.id)).collect();
    check_tls(reader, ids).await?;
    let asking: Vec<_> = chosen
        .iter()
        .map(|(nacos, client)| published_by(reader, nacos, client))
        .collect();
    let mut published = Vec::new();
    for list in each(asking).await {
        published.extend(list?);
    }
    if chosen.iter().any(|(nacos, _)| !nacos.lists_clients()) {
        // A client can register another address than its own, for example that of its container's host.
        let hosts: HashSet<_> = before.iter().map(|(_, client)| canonical_host(&client.host)).collect();
        published.extend(of_connections(reader, |host| !hosts.contains(&*canonical_host(host))));
    }
    let is_copied = |(service, key): &Address| reader.with_service(service, |state| state.copied.contains(key));
    let mut addresses = hold_listed(reader, &published);
    let deadline = reader.node.now() + COPIED_WITHIN;
    while !addresses.iter().all(is_copied) && reader.node.now() < deadline {
        until(reader, HOLD_EVERY, || addresses.iter().all(is_copied)).await;
        addresses = hold_listed(reader, &published);
    }
    if let Some((service, key)) = addresses.iter().find(|address| !is_copied(address)) {
        let service = stored::name_of(service);
        return Err(Error::Failed(format!(
            "no client was asked to move, because {key} of {service} has no copy; see `muster migrate status`"
        )));
    }
    sleep(SPREAD).await;
    let addresses = hold_listed(reader, &published);
    let view = reader.node.parts.naming.membership().view();
    let own = view.members.iter().find(|seen| seen.member.id == view.local);
    let own = own.map_or("", |seen| &seen.member.client_address);
    let sending: Vec<_> = chosen
        .iter()
        .map(|(nacos, client)| nacos.send_away(&client.id, own))
        .collect();
    // Those that Nacos has not reached are reported as ignored.
    let denied = join_all(sending)
        .await
        .into_iter()
        .find(|sent| matches!(sent, Err(Error::Denied(_))));
    denied.transpose()?;
    let ephemeral = reader.node.parts.naming.ephemeral();
    let has_arrived = |(service, key): &Address| ephemeral.instance(service, key).is_some();
    sleep(SPREAD).await;
    until(reader, ARRIVED_WITHIN, || addresses.iter().all(has_arrived)).await;
    let is_at_nacos =
        |(service, key): &Address| reader.with_service(service, |state| state.holds.listed().any(|it| it.key == *key));
    // Otherwise the same would happen to the next clients.
    if !addresses.iter().any(has_arrived) && !addresses.iter().all(is_at_nacos) {
        return Err(Error::failed(
            "the clients have left Nacos, but none has registered in muster; look at `muster audit`, or go back",
        ));
    }
    let clients = |all: Vec<(Nacos, MigrationClient)>| all.into_iter().map(|(_, client)| client).collect::<Vec<_>>();
    let after = connections(reader).await?;
    Ok(outcome(ids, &clients(before), clients(after)))
}

pub(crate) async fn to_nacos(reader: &Reader, ids: &[String]) -> Result<MovedClients, Error> {
    let (node, nacos) = (&reader.node, reader.nacos()?);
    if !nacos.has_grpc() {
        return Err(Error::failed("Nacos 1 has no gRPC, so these clients cannot use it"));
    }
    let ephemeral = node.parts.naming.ephemeral();
    let published = async || {
        let mut all: Vec<ServiceCopies> = peers::ask_others(node, PeerRequest::Published(ids.to_vec())).await?;
        all.extend(peers::published(node, ids));
        Ok::<Vec<_>, Error>(all.iter().filter_map(ServiceCopies::parse).collect())
    };
    let mut wait = Duration::ZERO;
    for (service, instances) in published().await? {
        for key in instances.iter().map(|it| &it.key) {
            let is_edited = ephemeral.instance(&service, key).is_some_and(|it| it.edited.is_some());
            let lease = ephemeral.lease(&service, key).filter(|_| is_edited);
            let age_ms = lease.map_or(0, |it| node.parts.clock.wall_ms().saturating_sub(it.changed_ms));
            wait = wait.max(wait_before_return(Duration::from_millis(age_ms)));
        }
    }
    sleep(wait).await;
    let before = peers::all_clients(node).await?;
    let mut addresses = Vec::new();
    for (service, instances) in published().await? {
        reader.with_service(&service, |state| {
            for instance in instances {
                addresses.push((service.clone(), instance.key.clone()));
                state.holds.hold((*instance).clone(), Reason::ToNacos, node.now(), HOLD);
            }
            reader.show(&service, &mut state.holds);
        });
    }
    let edited = |(service, key): &Address| {
        let instance = ephemeral.instance(service, key).filter(|it| it.edited.is_some())?;
        Some((service.clone(), instance))
    };
    let edited: Vec<_> = addresses.iter().filter_map(edited).collect();
    let unedited = |error| {
        Error::Failed(format!(
            "no client was asked to move, because an edit cannot be copied: {error}"
        ))
    };
    repeat_edits(&nacos, &edited).await.map_err(unedited)?;
    // Otherwise a member would see the registrations leave before it has their copies.
    peers::ask_others::<()>(node, PeerRequest::Fetched(node.copies.journal.latest())).await?;
    let others = peers::ask_others::<String>(node, PeerRequest::Dismiss(ids.to_vec()));
    tokio::join!(others, peers::dismiss(node, ids)).0?;
    let has_arrived = |(service, key): &Address| !reader.with_service(service, |state| state.holds.holds(key));
    sleep(SPREAD).await;
    until(reader, ARRIVED_WITHIN, || addresses.iter().all(has_arrived)).await;
    // Nacos may have forgotten them just before the clients have arrived.
    let unedited = |error| {
        Error::Failed(format!(
            "the clients have moved, but edits of their instances may be lost: {error}"
        ))
    };
    repeat_edits(&nacos, &edited).await.map_err(unedited)?;
    Ok(outcome(ids, &before, peers::all_clients(node).await?))
}

/// Makes the edits of instances at Nacos. The clients register only their own values there.
async fn repeat_edits(nacos: &Nacos, edited: &[(ServiceKey, Arc<Instance>)]) -> Result<(), Error> {
    let edits: Vec<_> = edited
        .iter()
        .map(|(service, it)| (service, NacosInstance::of(&edit_of(it))))
        .collect();
    let writing: Vec<_> = edits
        .iter()
        .map(|(service, edit)| nacos.write_instance(Method::PUT, service, edit))
        .collect();
    each(writing).await.into_iter().collect()
}

/// Compares the connections of the side that the clients `ids` were asked to leave.
fn outcome(ids: &[String], before: &[MigrationClient], after: Vec<MigrationClient>) -> MovedClients {
    let mut left: Vec<_> = before.iter().filter(|client| ids.contains(&client.id)).collect();
    let (ignored, others): (Vec<_>, Vec<_>) = after.into_iter().partition(|client| ids.contains(&client.id));
    left.retain(|client| !ignored.contains(client));
    let mut returned = Vec::new();
    for new in others.into_iter().filter(|client| !before.contains(client)) {
        let is_same =
            |old: &&MigrationClient| (&old.host, &old.app, &old.library) == (&new.host, &new.app, &new.library);
        if let Some(at) = left.iter().position(is_same) {
            left.swap_remove(at);
            returned.push(new);
        }
    }
    MovedClients {
        moved: left.len(),
        ignored,
        returned,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(id: &str, app: &str) -> MigrationClient {
        MigrationClient {
            id: id.to_owned(),
            app: app.to_owned(),
            ..MigrationClient::default()
        }
    }

    #[test]
    fn a_client_that_stays_or_connects_to_the_same_side_again_has_not_moved() {
        let before = [
            client("1", "moves"),
            client("2", "stays"),
            client("3", "returns"),
            client("4", "moves"),
        ];
        let after = vec![
            client("2", "stays"),
            client("4", "moves"),
            client("5", "returns"),
            client("6", "new"),
        ];
        let moved = outcome(&["1", "2", "3"].map(str::to_owned), &before, after);
        assert_eq!(moved.moved, 1);
        assert_eq!(
            (moved.ignored, moved.returned),
            (vec![client("2", "stays")], vec![client("5", "returns")])
        );
    }
}
