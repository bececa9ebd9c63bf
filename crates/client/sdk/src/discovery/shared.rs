//! What the task of a client shares with its callers.

use super::disk::Disk;
use super::instance::Instance;
use super::login::{Login, http_client};
use super::publications::{Outcome, Publications};
use super::service::Service;
use super::session::{Caller, Client, Failure};
use super::subscriptions::Subscriptions;
use super::watched_configs::WatchedConfigs;
use crate::client::Client as HttpClient;
use crate::connect::{Connector, Tls};
use crate::error::Error;
use crate::servers::Address;
use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::Value;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{Instant, timeout};

/// The key of the metadata that names the zone of an instance, as in Eureka.
const ZONE: &str = "zone";

/// What a client was configured with, what its callers want, and what its task knows.
pub(super) struct Shared {
    pub(super) client: Client,
    pub(super) zone: Option<String>,
    pub(super) calls: muster_calls::Settings,
    /// Whether operators can change them.
    pub(super) follows_settings: bool,
    /// How long callers wait for a confirmation.
    pub(super) timeout: Duration,
    /// How long subscribers have to confirm that an instance is drained, if the program says so.
    pub(super) drain_wait: Option<Duration>,
    pub(super) tls: Option<Tls>,
    /// Opens connections for gRPC.
    pub(super) connector: Connector,
    pub(super) login: Login,
    /// The address endpoint that lists the servers. It is read regularly.
    pub(super) endpoint: Option<String>,
    pub(super) addresses: watch::Sender<Vec<Address>>,
    pub(super) disk: Option<Disk>,
    pub(super) publications: Mutex<Publications>,
    pub(super) subscriptions: Mutex<Subscriptions>,
    /// The services whose first list calls wait for, and since when. Each stays for a moment only.
    pub(super) expected: mpsc::UnboundedSender<(Service, Instant)>,
    pub(super) configs: Mutex<WatchedConfigs>,
    /// For requests that callers send themselves. `None` while there is no connection.
    pub(super) link: watch::Sender<Option<(Caller, Address)>>,
    /// Wakes the task, because there is something to do.
    pub(super) wake: Notify,
    pub(super) connection: Mutex<Connected>,
}

/// The connection of the moment.
#[derive(Clone, Debug)]
pub(super) struct Connected {
    pub(super) server: Option<Address>,
    /// The address that this machine has used for the last connection to a server.
    pub(super) local_ip: String,
    /// What went wrong last.
    pub(super) trouble: String,
}

impl Shared {
    /// Waits until a server has confirmed a change.
    pub(super) async fn confirmed(&self, outcome: Outcome) -> Result<(), Error> {
        self.wake.notify_one();
        let outcome = timeout(self.timeout, outcome).await;
        let connection = self.connection.lock();
        match outcome {
            Ok(Ok(Ok(()))) => Ok(()),
            Ok(Ok(Err(Failure::Refused { code, message }))) => {
                let server = connection.server.as_ref().map(|server| server.text.clone());
                Err(Failure::refusal(server.unwrap_or_default(), code, message))
            }
            _ => Err(Error::Unreachable {
                tried: vec![connection.trouble.clone()],
            }),
        }
    }

    /// Sends a request with a token. If the token is refused, tries once more with a new one. Returns the JSON of the answer.
    pub(super) async fn call(
        &self,
        caller: &Caller,
        server: &Address,
        kind: &str,
        body: &Value,
    ) -> Result<Bytes, Failure> {
        let token = self.login.token(server, None).await?;
        let answer = caller.call(kind, body, token.as_deref()).await;
        if !matches!(answer, Err(Failure::Refused { code: 401 | 403, .. })) || token.is_none() {
            return answer;
        }
        let renewed = self.login.token(server, token.as_deref()).await?;
        match renewed == token {
            true => answer,
            false => caller.call(kind, body, renewed.as_deref()).await,
        }
    }

    /// Returns a client for HTTP requests to one server. Paths are without a prefix.
    pub(super) fn http(&self, server: &Address, timeout: Duration) -> Result<HttpClient, Error> {
        http_client(server, self.tls.as_ref(), timeout)
    }

    /// Adds the zone of this client to instances that do not name one.
    pub(super) fn in_zone(&self, instances: impl IntoIterator<Item = Instance>) -> Vec<Instance> {
        let mut instances: Vec<_> = instances.into_iter().collect();
        if let Some(zone) = &self.zone {
            for instance in &mut instances {
                instance.add_default(ZONE, zone);
            }
        }
        instances
    }

    /// Shows the stored lists of services that have none from a server.
    pub(super) async fn restore_lists(&self) {
        let lacking = self.subscriptions.lock().lacking();
        for service in lacking {
            self.restore_list(&service).await;
        }
    }

    /// Shows the stored list of a service, unless it has one from a server.
    pub(super) async fn restore_list(&self, service: &Service) {
        if let Some(disk) = &self.disk
            && let Some(list) = disk.load(service).await
        {
            self.subscriptions.lock().restore(service, &list);
        }
    }

    /// Notes that no server can be reached. Calls use the stored lists, and wait for no others.
    pub(super) async fn do_without_servers(&self) {
        self.restore_lists().await;
        self.subscriptions.lock().expect_nothing();
    }
}

/// What keeps the client running. When the last one is dropped, the task ends.
pub(super) struct Handle(pub(super) Arc<Shared>);

impl Deref for Handle {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        &self.0
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.0.wake.notify_one();
    }
}
