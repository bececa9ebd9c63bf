//! The clients and the accounts of Nacos.

use super::server::{Nacos, ONE_PAGE, Page, found, text};
use super::session::APP;
use crate::Error;
use hyper::Method;
use muster_admin_model::migration::MigrationClient;
use muster_auth::{Grant, ImportedUser};
use muster_model::{Host, InstanceKey, NacosVersion, ServiceKey, Translation};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The end of the id of an HTTP client with ephemeral instances or subscriptions.
const HTTP_CLIENT: &str = "#true";

/// A service in which a client has registered, with the address. Nacos does not tell those of a batch.
pub(crate) type Publication = (ServiceKey, Option<InstanceKey>);

#[derive(Default)]
pub(crate) struct Accounts {
    pub(crate) users: Vec<ImportedUser>,
    /// Translated for muster.
    pub(crate) grants: Vec<Grant>,
    /// A sentence for each permission that is left out, or that may allow less than at Nacos.
    pub(crate) notes: Vec<String>,
}

impl Accounts {
    fn add_permission(&mut self, role: &str, resource: &str, action: &str, version: NacosVersion) {
        let what = format!("permission {role} {resource} {action}");
        let translation = match Translation::of(resource, action, version) {
            Ok(translation) => translation,
            Err(why) => return self.notes.push(format!("{what} is not copied: {why}")),
        };
        self.notes
            .extend(translation.caveat.map(|caveat| format!("{what}: {caveat}")));
        for resource in translation.resources {
            let grant = Grant {
                role: role.to_owned(),
                resource,
                action: translation.action.to_owned(),
            };
            match grant.check() {
                Ok(()) => self.grants.push(grant),
                Err(why) => return self.notes.push(format!("{what} is not copied: {why}")),
            }
        }
    }
}

/// Returns the name of an application, or nothing for the words with which clients say that they have none.
pub(crate) fn app_name(app: &str) -> String {
    if ["-", "unknown"].contains(&app) { "" } else { app }.to_owned()
}

/// The gRPC connections to one server.
#[derive(Default)]
pub(crate) struct Connections {
    /// Without those of links and of other members.
    pub(crate) clients: Vec<MigrationClient>,
    /// The ids of the clients of which Nacos or the client reports that they use TLS.
    pub(crate) with_tls: BTreeSet<String>,
    /// The ids of all. No two servers have one in common.
    pub(crate) ids: BTreeSet<String>,
}

impl Nacos {
    pub(crate) async fn connections(&self) -> Result<Connections, Error> {
        let mut connections = Connections::default();
        if !self.has_grpc() {
            return Ok(connections);
        }
        let path = self.path("/v2/core/loader/current", "/v3/admin/core/loader/current");
        for (id, connection) in self.get::<BTreeMap<String, Value>>(path, &[]).await? {
            let meta = &connection["metaInfo"];
            let names = [&meta["appName"], &meta["labels"]["AppName"]].map(|name| app_name(text(name)));
            let app = names.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
            connections.ids.insert(id.clone());
            if meta["labels"]["source"] == "cluster" || app == APP {
                continue;
            }
            if meta["tlsProtected"] == true || meta["labels"]["tls.enable"] == "true" {
                connections.with_tls.insert(id.clone());
            }
            connections.clients.push(MigrationClient {
                id,
                host: text(&meta["clientIp"]).to_owned(),
                app,
                library: text(&meta["version"]).to_owned(),
                is_connection: true,
            });
        }
        Ok(connections)
    }

    /// Whether it lists the clients of the naming service, and what they have registered.
    pub(crate) fn lists_clients(&self) -> bool {
        self.is_from([2, 2, 0])
    }

    /// Returns the ids of the clients of the naming service, on all servers.
    pub(crate) async fn client_ids(&self) -> Result<Vec<String>, Error> {
        match self.lists_clients() {
            true => {
                self.data(self.path("/v2/ns/client/list", "/v3/admin/ns/client/list"), &[])
                    .await
            }
            false => Ok(Vec::new()),
        }
    }

    pub(crate) async fn http_clients(&self) -> Result<Vec<MigrationClient>, Error> {
        let client = |id: &String| {
            let address = id.strip_suffix(HTTP_CLIENT)?;
            Some(MigrationClient {
                id: address.to_owned(),
                host: address.rsplit_once(':')?.0.to_owned(),
                ..MigrationClient::default()
            })
        };
        Ok(self.client_ids().await?.iter().filter_map(client).collect())
    }

    pub(crate) async fn published_by(&self, id: &str) -> Result<Vec<Publication>, Error> {
        Ok(self.publications(id).await?.into_iter().map(|(it, _)| it).collect())
    }

    /// As [`Nacos::published_by`]. Each says whether it is under the empty namespace id.
    pub(super) async fn publications(&self, id: &str) -> Result<Vec<(Publication, bool)>, Error> {
        let path = self.path("/v2/ns/client/publish/list", "/v3/admin/ns/client/publish/list");
        let rows: Option<Vec<Value>> = found(self.data(path, &[("clientId", id)]).await)?;
        let published = |row: &Value| {
            let either = |old: &str, new: &str| row.get(old).unwrap_or(&row[new]);
            let (namespace, group) = (either("namespace", "namespaceId"), either("group", "groupName"));
            let id = Some(text(namespace)).filter(|id| !id.is_empty()).unwrap_or("public");
            let service = ServiceKey::parse(id, text(group), text(&row["serviceName"]));
            let instance = either("registeredInstance", "publisherInfo");
            let port = instance["port"].as_u64().and_then(|port| port.try_into().ok());
            let address = instance["ip"].as_str().and_then(|ip| Host::parse(ip).ok()).zip(port);
            Some((
                (service.ok()?, address.map(|(host, port)| InstanceKey::new(host, port))),
                text(namespace).is_empty(),
            ))
        };
        Ok(rows.iter().flatten().filter_map(published).collect())
    }

    /// Asks a client to connect again. Clients use only their own list of servers, but those in Go react only if `to` is named.
    pub(crate) async fn send_away(&self, id: &str, to: &str) -> Result<(), Error> {
        let (method, path) = match self.is_v3() {
            true => (Method::POST, "/v3/admin/core/loader/reloadClient"),
            false => (Method::GET, "/v2/core/loader/reloadClient"),
        };
        self.call(method, path, &[("connectionId", id), ("redirectAddress", to)])
            .await
            .map(drop)
    }

    async fn account_rows(&self, kind: &str) -> Result<Vec<Value>, Error> {
        let path = if self.is_v3() {
            format!("/v3/auth/{kind}/list")
        } else {
            format!("/v1/auth/{kind}s")
        };
        let page: Page<Value> = self
            .get(&path, &[("search", "accurate"), ONE_PAGE[0], ONE_PAGE[1]])
            .await?;
        Ok(page.page_items)
    }

    pub(crate) async fn accounts(&self) -> Result<Accounts, Error> {
        let field = |row: &Value, name: &str| text(&row[name]).to_owned();
        let mut roles = BTreeMap::<_, Vec<_>>::new();
        for row in self.account_rows("role").await? {
            roles
                .entry(field(&row, "username"))
                .or_default()
                .push(field(&row, "role"));
        }
        let user = |row: Value| ImportedUser {
            name: field(&row, "username"),
            password_hash: field(&row, "password"),
            roles: roles.get(text(&row["username"])).cloned().unwrap_or_default(),
        };
        let users = self.account_rows("user").await?.into_iter().map(user).collect();
        let mut accounts = Accounts {
            users,
            ..Accounts::default()
        };
        let version = match self.is_v3() {
            true => NacosVersion::From3,
            false => NacosVersion::Before3,
        };
        for row in self.account_rows("permission").await? {
            accounts.add_permission(
                text(&row["role"]),
                text(&row["resource"]),
                text(&row["action"]),
                version,
            );
        }
        // Two resources can have the same translation.
        let mut seen = BTreeSet::new();
        accounts
            .grants
            .retain(|it| seen.insert([&it.role, &it.resource, &it.action].map(String::clone)));
        Ok(accounts)
    }
}
