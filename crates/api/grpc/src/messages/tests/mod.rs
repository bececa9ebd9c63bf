//! Tests of the request handlers, with in-memory stores and a connection without a socket.

mod configs;
mod crowds;
mod fuzzy_watches;
mod hostile;
mod instances;
mod lists;
mod pushes;
mod slow_watchers;

use super::RequestType;
use crate::call::{Call, ResponsePayload};
use crate::config_listeners::ConfigListeners;
use crate::connection::Connection;
use crate::fuzzy_watch::FuzzyWatches;
use bytes::Bytes;
use muster_model::{Access, Action, Caller, ConnectionId, Login, Permissions, Principal, Resource};
use muster_naming::testing::{Parts, Testbed};
use muster_naming::{Context, Rights};
use muster_net::fair_queue::FairQueue;
use muster_runtime::SourceShare;
use serde_json::Value;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;
use tracing::Span;

type ServerRequests = UnboundedReceiver<(&'static str, Bytes)>;

const GO: &str = "Nacos-Go-Client:v2.3.5";
const RUST: &str = "Nacos-Rust-Client:0.8.3";

/// A node that is this old tells Java's library that an unknown service is empty.
const AFTER_START: std::time::Duration = std::time::Duration::from_secs(16);

fn peer() -> SocketAddr {
    "10.0.0.5:51234".parse().unwrap()
}

struct Rig {
    bed: Testbed,
    configs: muster_config::Store,
    fuzzy_watches: FuzzyWatches,
    config_listeners: ConfigListeners,
    fair_queue: FairQueue,
    received_ms: u64,
    headers: HashMap<String, String>,
}

impl Rig {
    fn start() -> Self {
        Self::over(Testbed::start())
    }

    fn over(bed: Testbed) -> Self {
        Self {
            configs: muster_config::testing::store(bed.naming.rights(), &bed.persistent, &bed.clock, &bed.tasks),
            fuzzy_watches: FuzzyWatches::new(bed.tasks.clone(), &SourceShare::default()),
            config_listeners: ConfigListeners::new(bed.tasks.clone()),
            fair_queue: FairQueue::new(&SourceShare::default()),
            received_ms: bed.clock.wall_ms(),
            headers: HashMap::from([("app".to_owned(), "header".to_owned())]),
            bed,
        }
    }

    fn connect(&self, id: u64) -> (Arc<Connection>, ServerRequests) {
        Connection::stub(ConnectionId(id), peer())
    }

    fn connect_as(&self, agent: &str, id: u64) -> (Arc<Connection>, ServerRequests) {
        Connection::stub_of(agent, ConnectionId(id), peer())
    }

    /// Returns the type and the text of the response.
    async fn ask(&self, connection: &Arc<Connection>, name: &str, json: &str) -> (&'static str, String) {
        let response = self.handle(connection, name, json).await;
        let response = response.expect("this request has a handler");
        (response.name, String::from_utf8(response.json.to_vec()).unwrap())
    }

    async fn handle(&self, connection: &Arc<Connection>, name: &str, json: &str) -> Option<ResponsePayload> {
        let call = Call {
            naming: &self.bed.naming,
            configs: &self.configs,
            auth: None,
            connection,
            fuzzy_watches: &self.fuzzy_watches,
            config_listeners: &self.config_listeners,
            fair_queue: &self.fair_queue,
            headers: &self.headers,
            json: &Bytes::copy_from_slice(json.as_bytes()),
            context: self.bed.context(),
            received_ms: self.received_ms,
            span: &Span::none(),
        };
        RequestType::of(name).handle(&call).await
    }

    /// Returns the response as JSON after checking its type.
    async fn json(&self, connection: &Arc<Connection>, name: &str, response: &str, body: &str) -> Value {
        let (found, text) = self.ask(connection, name, body).await;
        assert_eq!(found, response, "{text}");
        serde_json::from_str(&text).unwrap()
    }

    /// Returns the instances of a service in the default group, as `address kind`, sorted.
    fn listed(&self, name: &str) -> Vec<String> {
        let snapshot = self.bed.snapshot(&muster_naming::testing::service(name));
        let shown = snapshot.instances.iter();
        shown
            .map(|instance| format!("{} {}", instance.key, instance.kind))
            .collect()
    }
}

/// The permissions of one user. A new password ends all earlier logins. The value is the time when the password was set.
struct Logins(watch::Sender<u64>);

impl Logins {
    /// Returns a caller who logged in with the password of this time.
    fn at(password_set_ms: u64) -> Arc<Caller> {
        let login = Login {
            user: "ann".into(),
            password_set_ms,
            token_id: "".into(),
            is_plain: false,
        };
        Arc::new(Caller {
            principal: Principal::Login(Arc::new(login)),
            permissions: Arc::new(Permissions::all()),
        })
    }

    /// Returns a rig, and a request of the user with the first login.
    fn rig() -> (Arc<Self>, Rig, Context) {
        let logins = Arc::new(Self(watch::Sender::new(1)));
        let rig = Rig::over(Testbed::start_with(Parts {
            rights: Some(logins.clone()),
            ..Parts::default()
        }));
        let context = Context {
            caller: Self::at(1),
            ..rig.bed.context()
        };
        (logins, rig, context)
    }
}

impl Rights for Logins {
    fn permissions(&self, principal: &Principal) -> Option<Arc<Permissions>> {
        let Principal::Login(login) = principal else {
            return None;
        };
        (login.password_set_ms == *self.0.borrow()).then(|| Arc::new(Permissions::all()))
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }

    fn record(&self, _: &Context, _: Access, _: Resource<'_>) {}
}

/// Parses the members of a JSON object, which come without braces.
fn object(members: &Bytes) -> Value {
    serde_json::from_str(&format!("{{{}}}", std::str::from_utf8(members).unwrap())).unwrap()
}

/// Nacos declares the permissions of its handlers with `@Secured`. Unsupported functions are public here, because their responses
/// contain no data.
#[test]
fn every_request_type_needs_the_permission_that_nacos_requires() {
    let (read, write) = (Access::Naming(Action::Read), Access::Naming(Action::Write));
    for (name, access) in [
        ("ServerCheckRequest", Access::Public),
        ("HealthCheckRequest", Access::Public),
        ("InstanceRequest", write),
        ("BatchInstanceRequest", write),
        ("PersistentInstanceRequest", write),
        ("ServiceQueryRequest", read),
        ("ServiceListRequest", read),
        ("SubscribeServiceRequest", read),
        ("NamingFuzzyWatchRequest", read),
        ("ConfigQueryRequest", read),
        ("ConfigPublishRequest", write),
        ("ConfigRemoveRequest", write),
        ("ConfigBatchListenRequest", read),
        ("ConfigFuzzyWatchRequest", read),
        ("LockOperationRequest", Access::Public),
    ] {
        assert_eq!(RequestType::of(name).access, access, "{name}");
    }
}

#[test]
fn request_types_have_their_own_label_and_unknown_ones_share_one() {
    for (name, label) in [
        ("LockOperationRequest", "LockOperationRequest"),
        ("DistroDataRequest", "cluster_only"),
        ("instancerequest", "other"),
    ] {
        assert_eq!(RequestType::of(name).name, label);
    }
}
