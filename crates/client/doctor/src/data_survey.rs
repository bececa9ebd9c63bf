//! Asks over HTTP for what the cluster stores, and what it is connected to.

use crate::entrances;
use crate::facts::{Data, DisabledService, Survey};
use crate::knock::connect;
use crate::polling;
use crate::rules::Goal;
use crate::survey::Route;
use crate::timing::Time;
use futures_util::future::join_all;
use muster_admin_model::answers::LdapServers;
use muster_admin_model::pods::PodsStatus;
use muster_cli::Connection;
use muster_model::{NamespaceId, ServiceKey};
use muster_sdk::pushes::Oversize;
use muster_sdk::{Client, Error};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

/// The largest page that a server returns.
const PAGE_SIZE: u64 = 1_000;

const UNANSWERED: &str =
    "some questions got no answer in time; check the network and the proxies between this machine and the nodes";

/// Sends the questions, and notes those without an answer.
struct Asker {
    time: Time,
    data: RefCell<Data>,
}

/// Asks only members that are ready, because the others refuse these questions.
pub(crate) async fn collect(
    connection: &Connection,
    survey: &Survey,
    routes: &BTreeMap<u64, Route>,
    goal: &Goal,
    time: Time,
) -> Data {
    let ready = survey.ready_members().into_iter();
    let ready: Vec<_> = ready.filter_map(|id| Some((id, routes.get(&id)?))).collect();
    let is_current = |id| {
        let told = survey.node(id).and_then(|node| node.report());
        told.is_some_and(|told| told.status.quorum)
    };
    let Some((_, route)) = ready.iter().max_by_key(|(id, _)| is_current(*id)) else {
        return Data::default();
    };
    let data = RefCell::default();
    let asker = Asker { time, data };
    let of_members = ready.iter().map(|(id, route)| asker.of_member(*id, route, survey));
    let (entrances, ..) = tokio::join!(
        entrances::collect(connection, survey, goal, time),
        asker.of_cluster(route),
        asker.of_clients(route, survey),
        asker.of_services(route),
        asker.of_proxies(connection, survey),
        join_all(of_members)
    );
    let mut data = asker.data.into_inner();
    data.entrances = entrances;
    data.pods.sort_by_key(|(id, _)| *id);
    data.ldap.sort_by_key(|(id, _)| *id);
    data
}

impl Asker {
    /// Returns `None` after a failure, and the default value if the release of the node does not have the feature.
    async fn ask<T: Default>(
        &self,
        what: &str,
        route: &Route,
        request: impl AsyncFn(&Client) -> Result<T, Error>,
    ) -> Option<T> {
        let tolerant = async |client: &Client| match request(client).await {
            Err(error) if error.is_not_found() => Ok(T::default()),
            answer => answer,
        };
        let (what, why) = match self.time.run(route.ask(tolerant)).await {
            Some(Ok(answer)) => return Some(answer),
            Some(Err(error @ Error::Refused { status: ..502, .. })) => (what, error.to_string()),
            // That says nothing about the subject, which the cluster may not even have.
            Some(Err(_)) | None => ("some details", UNANSWERED.to_owned()),
        };
        let (unexamined, entry) = (&mut self.data.borrow_mut().unexamined, (what.to_owned(), why));
        if !unexamined.contains(&entry) {
            unexamined.push(entry);
        }
        None
    }

    async fn of_cluster(&self, route: &Route) {
        let protections = async |client: &Client| match client.protections().await {
            // An account for monitoring may read no configurations.
            Err(Error::Refused { status: 403 | 501, .. }) => Ok(Vec::new()),
            answer => answer.map(|list| list.protections),
        };
        let refusals = async |client: &Client| client.refused_registrations().await;
        let (switches, protections, restores, sites, readers, refusals) = tokio::join!(
            self.ask("the switches", route, Client::switches),
            self.ask("the protections", route, protections),
            self.ask("the restores", route, Client::unfinished_restores),
            self.ask("the sites", route, Client::sites),
            self.ask("the sites that read this cluster", route, Client::site_readers),
            // They are only notes.
            self.time.run(route.ask(refusals)),
        );
        let mut data = self.data.borrow_mut();
        data.switches = switches.unwrap_or_default();
        data.protections = protections.unwrap_or_default();
        data.restores = restores.unwrap_or_default();
        data.sites = sites.unwrap_or_default();
        data.site_readers = readers.unwrap_or_default();
        data.refusals = refusals.and_then(Result::ok).unwrap_or_default().registrations;
    }

    /// Finds the names for what the metrics count. An account for monitoring may not read them.
    async fn of_clients(&self, route: &Route, survey: &Survey) {
        if survey.has_logins("ended") || survey.has_logins("old") {
            let logins = route.ask(async |client| client.logins(None).await);
            let logins = self.time.run(logins).await;
            self.data.borrow_mut().logins = logins.and_then(Result::ok);
        }
        if survey.unanswered_pushes() > 0 {
            let example = self.time.run(polling::example(&route.client, None)).await;
            self.data.borrow_mut().polling_example = example.and_then(Result::ok).flatten();
        }
        for oversize in [Oversize::TooLarge, Oversize::Fragments] {
            if survey.oversized_pushes(oversize) > 0
                && let Some(Ok(Some(example))) = self.time.run(polling::example(&route.client, Some(oversize))).await
            {
                self.data.borrow_mut().oversize_examples.push((oversize, example));
            }
        }
    }

    async fn of_member(&self, id: u64, route: &Route, survey: &Survey) {
        let (of_pods, of_ldap) = (
            format!("the pods at member {id}"),
            format!("the LDAP directory of member {id}"),
        );
        let pods = async |client: &Client| client.pods_of(id).await.map(Some);
        let ldap = async |client: &Client| client.ldap_servers(id).await.map(Some);
        let told = survey.node(id).and_then(|node| node.report());
        // Each repetition of a wrong password would bring the directory closer to locking the account.
        let has_no_password = told.and_then(|told| told.setting("ldap.bind_password_file")) == Some("unset");
        let mut to_ldap = route.clone();
        to_ldap.may_be_proxy &= has_no_password;
        let (pods, ldap) = tokio::join!(self.ask(&of_pods, route, pods), self.ask(&of_ldap, &to_ldap, ldap));

        let mut data = self.data.borrow_mut();
        data.pods
            .extend(pods.map(|status| (id, status.unwrap_or_else(pods_off))));
        let no_directory = || LdapServers::new(Vec::new(), Vec::new());
        data.ldap
            .extend(ldap.map(|found| (id, found.unwrap_or_else(no_directory))));
    }

    async fn of_services(&self, route: &Route) {
        let read = self.time.run(self.read_services(route)).await;
        let mut data = self.data.borrow_mut();
        match read {
            Some(Ok(())) => {}
            Some(Err(error)) => data.unexamined.push(("the instances".to_owned(), format!("{error:#}"))),
            None => data.has_unread_services = true,
        }
    }

    async fn read_services(&self, route: &Route) -> anyhow::Result<()> {
        let namespaces = route.ask(Client::namespaces).await?;
        self.data.borrow_mut().namespaces = namespaces.iter().map(|row| row.id.clone()).collect();
        for namespace in namespaces {
            let namespace = NamespaceId::parse(&namespace.id)?;
            let mut last = None;
            loop {
                let next = async |client: &Client| client.services_after(&namespace, last.as_ref(), PAGE_SIZE).await;
                let page = route.ask(next).await?;
                for row in &page {
                    let name = format!("{}/{}/{}", row.namespace, row.group, row.name);
                    let disabled = row.disabled_since_ms.map(|since_ms| DisabledService { name, since_ms });
                    self.data.borrow_mut().disabled.extend(disabled);
                }
                let Some(row) = page.last().filter(|_| page.len() as u64 == PAGE_SIZE) else {
                    break;
                };
                last = Some(ServiceKey::parse(&row.namespace, &row.group, &row.name)?);
            }
        }
        Ok(())
    }

    /// No node knows the certificate of a proxy.
    async fn of_proxies(&self, connection: &Connection, survey: &Survey) {
        let is_member = |address: &str| survey.nodes.iter().any(|node| node.address == address);
        for given in survey.addresses.iter().filter(|given| given.told.is_ok()) {
            if is_member(&given.address) || !connection.uses_tls_at(&given.address) {
                continue;
            }
            let reading = certificate_end(connection, &given.address, self.time);
            if let Some(Some(end_seconds)) = self.time.run(reading).await {
                let end = (given.address.clone(), end_seconds);
                self.data.borrow_mut().proxy_certificates.push(end);
            }
        }
    }
}

/// Returns `None` after a failure, which the requests to that address report.
async fn certificate_end(connection: &Connection, address: &str, time: Time) -> Option<u64> {
    let tls = connection.tls();
    let identity = tls.as_ref().and_then(|tls| tls.identity.as_ref());
    let identity = identity.map(|(certificate, key)| (&**certificate, &**key));
    let config = muster_certificates::client_config(tls.as_ref().map(|tls| &*tls.authority), identity).ok()?;
    let host = muster_resolver::split_port(address)?.0.trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).ok()?;
    let stream = connect(address, time.end).await.ok()?;
    let secured = TlsConnector::from(Arc::new(config)).connect(name, stream).await.ok()?;
    muster_certificates::ends_at(secured.get_ref().1.peer_certificates()?.first()?)
}

fn pods_off() -> PodsStatus {
    let mut status = PodsStatus::default();
    "off".clone_into(&mut status.mode);
    status
}
