//! A Nacos server in memory, without sockets and without a clock of its own.
//!
//! It knows the requests of muster's link, and repeats what real servers have answered: `tests/testkit/fake_nacos.rs` compares it with the
//! conversations in `nacos/`. What takes time is in [`FakeNacos::advance`]. It checks no health, and its only password is `nacos`.

mod accounts;
mod configs;
mod naming;
mod request;

pub use accounts::Accounts;
pub use configs::Database;
pub use naming::RaftData;
pub use request::{Answer, INVALID_STATUS};

use configs::ConfigKey;
use naming::{Naming, Service};
use request::{Form, Release, text};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The versions whose answers are recorded.
pub const VERSIONS: [&str; 5] = ["1.4.8", "2.0.3", "2.3.2", "2.5.0", "3.1.0"];
pub const TOKEN: &str = "token";

#[derive(Default)]
struct Connection {
    host: String,
    app: String,
    configs: BTreeSet<ConfigKey>,
    services: BTreeSet<Service>,
    messages: VecDeque<(&'static str, Value)>,
}

/// One standalone server with logins.
pub struct FakeNacos {
    release: Release,
    /// Configurations and accounts. A test can copy and replace it.
    pub database: Database,
    naming: Naming,
    connections: BTreeMap<String, Connection>,
    connected: u64,
    now_ms: u64,
}

impl FakeNacos {
    /// `version` is one of [`VERSIONS`].
    pub fn new(version: &str) -> Self {
        let release = Release::parse(version);
        Self {
            release,
            database: Database::new(),
            naming: Naming::new(release),
            connections: BTreeMap::new(),
            connected: 0,
            now_ms: 0,
        }
    }

    pub fn has_grpc(&self) -> bool {
        self.release.has_grpc()
    }

    pub fn is_v3(&self) -> bool {
        self.release.is_v3()
    }

    /// Before 2.4.2, the order in which a build loads its classes decides whether a missing service has the status 404 or 500.
    pub fn answer_not_found_with_500(&mut self) {
        self.naming.is_not_found_500 = !self.release.is_from([2, 4, 2]);
    }

    /// Persistent instances, edits and settings of services.
    pub fn raft_data(&self) -> RaftData {
        self.naming.data.clone()
    }

    /// Starts again with this data, and without connections and ephemeral instances.
    pub fn restart(&mut self, data: RaftData) {
        self.connections.clear();
        self.naming.restart(data);
    }

    /// Lets instances without beats, edits without a client, and empty services expire.
    pub fn advance(&mut self, now_ms: u64) {
        self.naming.advance(now_ms);
        self.now_ms = now_ms;
        self.push();
    }

    /// Answers a request. `target` is the path below `/nacos`, with all parameters as its query.
    pub fn http(&mut self, method: &str, target: &str, headers: &[(&str, &str)]) -> Answer {
        self.database.now_ms = self.now_ms;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let header = |name: &str| headers.iter().find(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1);
        let (mut form, release) = (Form::parse(query), self.release);
        form.extend(header("betaIps").map(|addresses| ("betaIps", addresses)));
        if path.ends_with("/login") {
            return accounts::login(release, path, &form);
        }
        let has_token = header("Authorization") == Some(&format!("Bearer {TOKEN}"))
            || release.is_from([2, 1, 0]) && header("accessToken") == Some(TOKEN);
        if !has_token {
            return (403, json!({"status": 403}).to_string());
        }
        let answer = (self.database.http(release, method, path, &form))
            .or_else(|| self.database.accounts.http(release, method, path, &form))
            .or_else(|| self.naming.http(method, path, &form))
            .or_else(|| self.about_server(path, &form));
        self.push();
        answer.unwrap_or_else(|| panic!("nobody has recorded {method} {target}"))
    }

    fn about_server(&mut self, path: &str, form: &Form) -> Option<Answer> {
        let release = self.release;
        let data = |data: Value| (200, json!({"data": data}).to_string());
        Some(match path.trim_start_matches("/v2").trim_start_matches("/v3/admin") {
            "/v1/core/cluster/nodes" | "/core/cluster/node/list" => {
                data(json!([{"address": "nacos:8848", "extendInfo": {"version": release.to_string()}}]))
            }
            "/v1/console/namespaces" | "/core/namespace/list" => {
                data(json!([{"namespace": release.default_tenant(), "namespaceShowName": "public"}]))
            }
            "/core/loader/current" => {
                let shown = |(id, it): (&String, &Connection)| {
                    let meta =
                        json!({"clientIp": it.host, "appName": it.app, "version": "", "labels": {"source": "sdk"}});
                    (id.clone(), json!({"metaInfo": meta}))
                };
                release.answer(self.connections.iter().map(shown).collect())
            }
            "/core/loader/reloadClient" => {
                if let Some(connection) = self.connections.get_mut(form.get("connectionId")) {
                    connection
                        .messages
                        .push_back(("ConnectResetRequest", json!({"requestId": "1"})));
                }
                release.done("success", Value::Null)
            }
            "/ns/client/list" => data(json!(self.clients())),
            "/ns/client/publish/list" => match self.clients().contains(form.get("clientId")) {
                true => data(self.naming.published_by(form.get("clientId"))),
                false => (
                    404,
                    json!({"data": format!("clientId [ {} ] not exist", form.get("clientId"))}).to_string(),
                ),
            },
            _ => return None,
        })
    }

    /// The clients of the naming service.
    fn clients(&self) -> BTreeSet<String> {
        let subscribers = self.connections.iter().filter(|(_, it)| !it.services.is_empty());
        subscribers
            .map(|(id, _)| id.clone())
            .chain(self.naming.publishers())
            .collect()
    }

    /// Opens a gRPC connection. Returns its id.
    pub fn connect(&mut self, host: &str, app: &str) -> String {
        self.connected += 1;
        let (id, host, app) = (
            format!("connection-{}", self.connected),
            host.to_owned(),
            app.to_owned(),
        );
        let connection = Connection {
            host,
            app,
            ..Connection::default()
        };
        self.connections.insert(id.clone(), connection);
        id
    }

    pub fn is_connected(&self, id: &str) -> bool {
        self.connections.contains_key(id)
    }

    pub fn disconnect(&mut self, id: &str) {
        self.connections.remove(id);
        self.naming.disconnect(id);
        self.push();
    }

    /// Returns the type and the JSON of the next message to a connection.
    pub fn take_message(&mut self, id: &str) -> Option<(&'static str, Value)> {
        self.connections.get_mut(id)?.messages.pop_front()
    }

    /// Answers a request over a connection. A refusal has its code, or 503 for the code 500, and its message.
    pub fn grpc(&mut self, id: &str, kind: &str, body: &Value) -> Answer {
        self.database.now_ms = self.now_ms;
        let Some(connection) = self.connections.get_mut(id) else {
            return (301, "Connection is unregistered.".to_owned());
        };
        let service = (
            text(&body["namespace"]).to_owned(),
            format!("{}@@{}", text(&body["groupName"]), text(&body["serviceName"])),
        );
        match kind {
            "HealthCheckRequest" => {}
            "ConfigBatchListenRequest" => {
                for key in body["configListenContexts"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .map(ConfigKey::of_json)
                {
                    switch(&mut connection.configs, key, body["listen"] == true);
                }
            }
            "ConfigPublishRequest" => {
                if let Err(refusal) = self.database.publish_over_grpc(self.release, body) {
                    return refusal;
                }
            }
            // Only this shows the instances under the empty namespace id.
            "SubscribeServiceRequest" if service.0.is_empty() => {
                let hosts = self.naming.instances(&service);
                switch(&mut connection.services, service, body["subscribe"] == true);
                return (
                    200,
                    json!({"resultCode": 200, "serviceInfo": {"hosts": hosts}}).to_string(),
                );
            }
            "SubscribeServiceRequest" => switch(&mut connection.services, service, body["subscribe"] == true),
            "InstanceRequest" => self.naming.publish(id, service, vec![body["instance"].clone()], false),
            "BatchInstanceRequest" if self.release.is_from([2, 1, 1]) => {
                let instances = body["instances"].as_array().cloned().unwrap_or_default();
                self.naming.publish(id, service, instances, true);
            }
            _ => return (302, "RequestHandler Not Found".to_owned()),
        }
        self.push();
        (200, json!({"resultCode": 200}).to_string())
    }

    fn push(&mut self) {
        let (configs, services) = (
            std::mem::take(&mut self.database.changed),
            std::mem::take(&mut self.naming.changed),
        );
        for connection in self.connections.values_mut() {
            for key in configs.intersection(&connection.configs) {
                let mut message = json!({"requestId": "1", "group": key.group, "dataId": key.id});
                if !key.tenant.is_empty() {
                    message["tenant"] = key.tenant.as_str().into();
                }
                connection.messages.push_back(("ConfigChangeNotifyRequest", message));
            }
            for (group, name) in services
                .intersection(&connection.services)
                .filter_map(|it| it.1.split_once("@@"))
            {
                let message = json!({"requestId": "1", "serviceInfo": {"groupName": group, "name": name}});
                connection.messages.push_back(("NotifySubscriberRequest", message));
            }
        }
    }
}

fn switch<T: Ord>(set: &mut BTreeSet<T>, item: T, is_on: bool) {
    match is_on {
        true => set.insert(item),
        false => set.remove(&item),
    };
}
