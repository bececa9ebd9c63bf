//! Applications with one ephemeral instance each. They connect to the side that their address leads to, and stay until they are asked to
//! leave. With Nacos 1 they use HTTP there.

use super::wire::Remote;
use muster_admin_model::migration::Side;
use muster_model::{ConnectionId, Kind};
use muster_naming::testing::{instance, service_in};
use muster_naming::{Context, Ending, Naming};
use muster_net::connections::{ConnectionInfo, ConnectionList};
use parking_lot::Mutex;
use serde_json::json;

pub(super) const GROUP: &str = "G";

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Place {
    Nacos(String),
    Muster(ConnectionId),
    /// It connects at this time.
    Between(u64),
}

#[derive(Clone)]
pub(super) struct Client {
    pub(super) host: String,
    pub(super) service: &'static str,
    pub(super) leads_to: Side,
    pub(super) place: Place,
    is_dismissed: bool,
}

#[derive(Default)]
pub(super) struct Clients(pub(super) Mutex<Vec<Client>>);

impl Client {
    pub(super) fn new(number: usize, leads_to: Side) -> Self {
        Self {
            host: format!("127.2.0.{number}"),
            service: ["web", "shop"][number % 2],
            leads_to,
            place: Place::Between(0),
            is_dismissed: false,
        }
    }

    /// Registers, edits or deregisters its instance over HTTP.
    pub(super) fn write(&self, remote: &Remote, method: &str, is_enabled: bool) {
        let is_v3 = remote.nacos.lock().is_v3();
        let names = [
            ("namespaceId", "public"),
            ("groupName", GROUP),
            ("serviceName", self.service),
        ];
        let values = [
            ("ip", &*self.host),
            ("port", "80"),
            ("ephemeral", "true"),
            ("weight", "1"),
            ("healthy", "true"),
        ];
        let more = [
            ("enabled", if is_enabled { "true" } else { "false" }),
            ("metadata", "{}"),
        ];
        let path = if is_v3 {
            "/v3/admin/ns/instance"
        } else {
            "/v1/ns/instance"
        };
        remote.ask(method, path, &[&names[..], &values, &more].concat());
    }

    pub(super) fn step(&mut self, remote: &Remote, naming: &Naming, context: &Context, now_ms: u64) {
        let (has_grpc, later) = (remote.nacos.lock().has_grpc(), || {
            Place::Between(now_ms + remote.random.lock().between(200, 3_000))
        });
        self.place = match (self.place.clone(), self.leads_to) {
            (Place::Between(at_ms), _) if now_ms < at_ms => return,
            (Place::Between(_) | Place::Nacos(_), Side::Nacos) if !has_grpc => {
                self.write(remote, "POST", true);
                Place::Nacos(String::new())
            }
            (Place::Between(_), Side::Nacos) => {
                let mut nacos = remote.nacos.lock();
                let id = nacos.connect(&self.host, "unknown");
                let own = json!({
                    "ip": self.host, "port": 80, "weight": 1.0, "healthy": true, "enabled": true, "ephemeral": true,
                    "clusterName": "DEFAULT", "metadata": {},
                });
                let body =
                    json!({"namespace": "public", "groupName": GROUP, "serviceName": self.service, "instance": own});
                nacos.grpc(&id, "InstanceRequest", &body);
                Place::Nacos(id)
            }
            (Place::Between(_), Side::Muster) => {
                let id = ConnectionId(remote.random.lock().draw());
                let own = vec![instance(&format!("{}:80", self.host), Kind::Ephemeral)];
                let published = naming.publish(context, id, &service_in("public", GROUP, self.service), own);
                published.map_or_else(|_| later(), |()| Place::Muster(id))
            }
            (Place::Nacos(id), _) => {
                let mut nacos = remote.nacos.lock();
                if nacos.is_connected(&id) && nacos.take_message(&id).is_none() {
                    return;
                }
                nacos.disconnect(&id);
                later()
            }
            (Place::Muster(id), _) if std::mem::take(&mut self.is_dismissed) => {
                naming.connection_ended(id, Ending::Closed);
                later()
            }
            (Place::Muster(_), _) => return,
        };
    }
}

impl ConnectionList for Clients {
    fn list(&self) -> Vec<ConnectionInfo> {
        let connection = |client: &Client| {
            let Place::Muster(id) = client.place else { return None };
            Some(ConnectionInfo {
                id,
                name: id.0.to_string(),
                peer: format!("{}:1", client.host).parse().ok()?,
                client_ip: client.host.clone(),
                version: String::new(),
                app: String::new(),
                labels: Default::default(),
                since_ms: 0,
                last_active_ms: 0,
            })
        };
        self.0.lock().iter().filter_map(connection).collect()
    }

    fn find(&self, name: &str) -> Option<ConnectionInfo> {
        self.list().into_iter().find(|connection| connection.name == name)
    }

    fn count(&self) -> usize {
        self.list().len()
    }

    fn count_max(&self) -> usize {
        usize::MAX
    }

    fn ask_to_move(&self, _: ConnectionId, _: Option<std::net::SocketAddr>) -> bool {
        false
    }

    fn redirect(&self, id: ConnectionId) {
        for client in self
            .0
            .lock()
            .iter_mut()
            .filter(|client| client.place == Place::Muster(id))
        {
            client.is_dismissed = true;
        }
    }

    fn close(&self, id: ConnectionId) {
        self.redirect(id);
    }
}
