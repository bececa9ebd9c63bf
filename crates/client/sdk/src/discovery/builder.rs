//! [`NamingBuilder`] contains the settings of a discovery client.

use super::address_endpoint;
use super::client::Naming;
use super::disk::Disk;
use super::login::{Credentials, Login};
use super::publications::Publications;
use super::session::Client;
use super::shared::{Connected, Handle, Shared};
use super::stored_lists;
use super::subscriptions::Subscriptions;
use super::worker::Worker;
use crate::connect::{Connector, Tls};
use crate::error::Error;
use crate::servers::Address;
use muster_calls::Settings;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, mpsc, watch};

const PUBLIC: &str = "public";

/// The settings of a [`Naming`]. Only the servers are required.
///
/// ```no_run
/// use muster_sdk::Naming;
///
/// # fn example() -> Result<(), muster_sdk::Error> {
/// let naming = Naming::builder()
///     .servers(["10.0.0.1:8848", "10.0.0.2:8848", "10.0.0.3:8848"])
///     .namespace("production")
///     .password("shop", "secret")
///     .cache_dir("/var/cache/shop")
///     .build()?;
/// # Ok(())
/// # }
/// ```
#[must_use = "`build` creates the client"]
pub struct NamingBuilder {
    servers: Vec<String>,
    endpoint: Option<String>,
    namespace: String,
    app: String,
    labels: BTreeMap<String, String>,
    zone: Option<String>,
    credentials: Option<Credentials>,
    authority: Option<PathBuf>,
    identity: Option<(PathBuf, PathBuf)>,
    cache_dir: Option<PathBuf>,
    keeps_last: bool,
    timeout: Duration,
    drain_wait: Option<Duration>,
    calls: Settings,
    follows_settings: bool,
}

impl Naming {
    /// Returns a client of the cluster with these servers, each `host:port`. It connects at once.
    ///
    /// # Errors
    /// Those of [`NamingBuilder::build`].
    ///
    /// # Panics
    /// The caller is not in a tokio runtime.
    pub fn new(servers: impl IntoIterator<Item = impl Into<String>>) -> Result<Self, Error> {
        Self::builder().servers(servers).build()
    }

    /// Returns the settings of a new client.
    pub fn builder() -> NamingBuilder {
        NamingBuilder {
            servers: Vec::new(),
            endpoint: None,
            namespace: PUBLIC.to_owned(),
            app: "unknown".to_owned(),
            labels: BTreeMap::new(),
            zone: None,
            credentials: None,
            authority: None,
            identity: None,
            cache_dir: None,
            keeps_last: false,
            timeout: Duration::from_secs(10),
            drain_wait: None,
            calls: Settings::default(),
            follows_settings: false,
        }
    }
}

impl NamingBuilder {
    /// Sets the servers: `host:port`, or `https://host:port` for TLS. The port is that for HTTP; gRPC is at this port + 1000.
    /// One text can have several servers with commas between them, as for Nacos's clients.
    pub fn servers(mut self, servers: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.servers = servers.into_iter().map(Into::into).collect();
        self
    }

    /// Fetches the server list from an address endpoint, and refreshes it every 30 s. `endpoint` is a URL, or only a host as for Nacos's
    /// clients. The response must have one server on each line.
    pub fn endpoint(mut self, endpoint: impl Into<String>) -> Self {
        self.endpoint = Some(endpoint.into());
        self
    }

    /// Sets the id of the namespace of all services. The default is `public`, also for an empty text, as in Nacos's clients.
    pub fn namespace(mut self, namespace: impl Into<String>) -> Self {
        self.namespace = namespace.into();
        if self.namespace.is_empty() {
            // Over gRPC, Nacos's servers take an empty id for another namespace.
            PUBLIC.clone_into(&mut self.namespace);
        }
        self
    }

    /// Sets the name of this program, which the registry shows to operators.
    pub fn app(mut self, app: impl Into<String>) -> Self {
        self.app = app.into();
        self
    }

    /// Adds a label of this program. Gray releases of configurations can choose their clients by labels.
    pub fn label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.labels.insert(name.into(), value.into());
        self
    }

    /// Sets the zone of this program. The instances that it registers get the zone as metadata `zone`, unless they set that key themselves.
    /// Calls to other services prefer instances in this zone.
    pub fn zone(mut self, zone: impl Into<String>) -> Self {
        self.zone = Some(zone.into());
        self
    }

    /// Logs in as a user.
    pub fn password(mut self, user: impl Into<String>, password: impl Into<String>) -> Self {
        self.credentials = Some(Credentials::Password {
            user: user.into(),
            password: password.into(),
        });
        self
    }

    /// Logs in as an OAuth2 client. The servers of muster issue the tokens.
    pub fn client_credentials(mut self, id: impl Into<String>, secret: impl Into<String>) -> Self {
        self.credentials = Some(Credentials::Client {
            id: id.into(),
            secret: secret.into(),
            token_url: None,
        });
        self
    }

    /// As [`client_credentials`](Self::client_credentials), with tokens of another issuer that the servers trust.
    pub fn client_credentials_from(
        mut self,
        token_url: impl Into<String>,
        id: impl Into<String>,
        secret: impl Into<String>,
    ) -> Self {
        self.credentials = Some(Credentials::Client {
            id: id.into(),
            secret: secret.into(),
            token_url: Some(token_url.into()),
        });
        self
    }

    /// Sets the PEM file with the certificates that sign those of `https` servers. The default is the certificate authorities of this machine.
    pub fn certificate_authority(mut self, file: impl Into<PathBuf>) -> Self {
        self.authority = Some(file.into());
        self
    }

    /// Sets PEM files with the certificate of this client and its private key, for servers that require one.
    pub fn client_certificate(mut self, certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        self.identity = Some((certificate.into(), key.into()));
        self
    }

    /// Caches the newest instance lists and configurations in a folder. If no server can be reached when the program starts, the client
    /// uses this cache.
    ///
    /// The folder has one file for each list and each configuration, at most 1,000 of each kind. While it also contains a file named
    /// `failover`, clients use the cached lists even if servers answer. So an operator can edit the lists in an emergency.
    pub fn cache_dir(mut self, folder: impl Into<PathBuf>) -> Self {
        self.cache_dir = Some(folder.into());
        self
    }

    /// Keeps the last list of a service when the registry says that it has no instances any more. The default is `false`.
    pub fn keep_last_list(mut self, keeps_last: bool) -> Self {
        self.keeps_last = keeps_last;
        self
    }

    /// Sets the timeout of requests to the registry. The default is 10 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets how long [`Registration::drain`](crate::Registration::drain) waits for subscribers. The default is 15 s, or 45 s if
    /// it waits for clients that poll, for a node that has restarted, or for other sites.
    pub fn drain_wait(mut self, wait: Duration) -> Self {
        self.drain_wait = Some(wait);
        self
    }

    /// Sets the timeouts, load balancing, retries and circuit breaker of the clients that [`Naming::service`] returns.
    pub fn calls(mut self, settings: Settings) -> Self {
        self.calls = settings;
        self
    }

    /// Lets operators change how services are called, while this program runs. The default is `false`.
    ///
    /// The client reads the settings for the service `orders` from the configuration `orders.calls` in the service's group, for example
    /// `{"timeout_ms": 500}`. Settings that the configuration does not name stay as the program has set them.
    ///
    /// Do not combine this with [`ServiceClient::configure`](crate::ServiceClient::configure). The client overwrites those settings
    /// whenever it reads the configuration again, for example after a reconnect.
    pub fn follow_settings(mut self, follows: bool) -> Self {
        self.follows_settings = follows;
        self
    }

    /// Creates the client. It starts to connect in the background, and this function does not wait for the connection.
    ///
    /// # Errors
    /// [`Error::BadServer`], [`Error::BadFile`].
    ///
    /// # Panics
    /// The caller is not in a tokio runtime.
    pub fn build(self) -> Result<Naming, Error> {
        let addresses = self.addresses()?;
        let tls = self.authority.map(|authority| Tls {
            authority,
            identity: self.identity,
        });
        let (expected, to_restore) = mpsc::unbounded_channel();
        let shared = Arc::new(Shared {
            disk: self.cache_dir.map(|folder| Disk::new(folder, self.namespace.clone())),
            client: Client {
                namespace: self.namespace,
                app: self.app,
                labels: self.labels,
            },
            zone: self.zone,
            calls: self.calls,
            follows_settings: self.follows_settings,
            timeout: self.timeout,
            drain_wait: self.drain_wait,
            connector: Connector::for_http2(tls.as_ref())?,
            login: Login::new(self.credentials, tls.clone()),
            tls,
            endpoint: self.endpoint.as_deref().map(address_endpoint::url),
            addresses: watch::Sender::new(addresses),
            publications: Mutex::new(Publications::default()),
            subscriptions: Mutex::new(Subscriptions::new(self.keeps_last)),
            expected,
            configs: Mutex::default(),
            link: watch::Sender::new(None),
            wake: Notify::new(),
            connection: Mutex::new(Connected {
                server: None,
                local_ip: String::new(),
                trouble: "not connected yet".to_owned(),
            }),
        });
        let handle = Arc::new(Handle(shared.clone()));
        let worker = Worker::new(shared.clone(), Arc::downgrade(&handle));
        #[allow(clippy::disallowed_methods, reason = "the runtime is that of the user's program")]
        tokio::spawn(async move {
            tokio::select! {
                () = worker.run() => {}
                () = address_endpoint::follow(&shared) => {}
                () = stored_lists::keep(&shared) => {}
                () = stored_lists::stand_in(&shared, to_restore) => {}
            }
        });
        Ok(Naming { handle })
    }

    fn addresses(&self) -> Result<Vec<Address>, Error> {
        if self.servers.is_empty() && self.endpoint.is_none() {
            return Err(Error::BadServer(String::new()));
        }
        let mut addresses = Vec::new();
        for list in &self.servers {
            for text in list.split(',') {
                let address = Address::parse(text).filter(|address| address.grpc_url().is_some());
                // The error has the whole text, so that it can hide a password with a comma.
                addresses.push(address.ok_or_else(|| Error::BadServer(list.clone()))?);
            }
        }
        Ok(addresses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_text_can_have_several_servers() {
        let addresses = |text: &str| Naming::builder().servers([text]).addresses();
        let urls: Vec<_> = addresses("a:8848, https://b:8858")
            .unwrap()
            .iter()
            .map(Address::url)
            .collect();
        assert_eq!(urls, ["http://a:8848", "https://b:8858"]);
        for wrong in ["a:8848,b", "a:8848;b:8858", "ann:99,secret@a:8848"] {
            let error = addresses(wrong).unwrap_err().to_string();
            assert!(
                error.contains("is not a server address") && !error.contains("99"),
                "{error}"
            );
        }
    }

    #[test]
    fn an_empty_namespace_is_the_public_one() {
        for (given, expected) in [("", "public"), ("shop", "shop")] {
            assert_eq!(Naming::builder().namespace(given).namespace, expected);
        }
    }
}
