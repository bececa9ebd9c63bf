//! The cluster that a command uses, and the login for it.

use crate::context_file::Context;
use crate::output::{self, Format};
use crate::tokens::{self, Login};
use futures_util::future::select_ok;
use futures_util::stream::{FuturesUnordered, StreamExt};
use muster_model::{GroupName, NamespaceId};
use muster_runtime::Clock;
use muster_sdk::Client;
use std::path::PathBuf;
use std::time::Duration;

pub(crate) const DEFAULT_PREFIX: &str = "/nacos";
/// The longest time that a command waits for the members of a cluster with a stored login.
const MEMBERS_WAIT: Duration = Duration::from_secs(3);

/// Where the addresses of the servers come from.
#[derive(Clone, PartialEq)]
pub(crate) enum Origin {
    Default,
    /// `--server` or `MUSTER_SERVER`.
    Named,
    Context(String),
}

/// What the options, the environment and the context say together.
#[derive(Clone)]
pub struct Connection {
    /// At least one. Each is `host:port` or `https://host:port`.
    pub(crate) server: Vec<String>,
    pub(crate) origin: Origin,
    pub(crate) ca: Option<PathBuf>,
    /// The files with a certificate and its key.
    pub(crate) identity: Option<(PathBuf, PathBuf)>,
    /// That of an option, or of the context.
    pub(crate) token: Option<String>,
    pub(crate) prefix: String,
    pub(crate) namespace: NamespaceId,
    pub(crate) is_namespace_from_context: bool,
    pub(crate) group: Option<GroupName>,
    pub output: Format,
}

impl Connection {
    /// Returns a client of the servers.
    ///
    /// # Errors
    /// An option is wrong.
    pub fn client(&self) -> anyhow::Result<Client> {
        self.client_of(self.server.clone())
    }

    /// Returns a client of a single member of the same cluster. `address` is `host:port`.
    pub(crate) fn client_of_member(&self, address: &str) -> anyhow::Result<Client> {
        self.client_of(vec![url_of_member(&self.server, address)])
    }

    /// Whether `host:port` is one of the servers.
    pub(crate) fn names(&self, address: &str) -> bool {
        self.server.iter().any(|server| tokens::address(server) == address)
    }

    pub(crate) fn context(&self) -> Option<&str> {
        match &self.origin {
            Origin::Context(name) => Some(name),
            Origin::Default | Origin::Named => None,
        }
    }

    /// The token that is sent. A context uses only its own login: the last one at its servers can be that of another user.
    pub(crate) fn token(&self) -> Option<String> {
        let stored = || self.context().is_none().then(|| tokens::find(&self.server))?;
        self.token.clone().or_else(stored)
    }

    pub(crate) fn login_command(&self) -> String {
        match self.context() {
            Some(name) => format!("muster login USER --context {name}"),
            None if self.prefix == DEFAULT_PREFIX => format!("muster login USER --server {}", self.server.join(",")),
            None => format!(
                "muster login USER --server {} --server-prefix '{}'",
                self.server.join(","),
                self.prefix
            ),
        }
    }

    /// Returns a context with these settings, and without a login.
    pub(crate) fn as_context(&self) -> Context {
        let absolute = |file: &PathBuf| std::path::absolute(file).unwrap_or_else(|_| file.clone());
        Context {
            servers: self.server.clone(),
            prefix: Some(self.prefix.clone()).filter(|prefix| prefix != DEFAULT_PREFIX),
            ca: self.ca.as_ref().map(absolute),
            client_certificate: self.identity.as_ref().map(|(certificate, _)| absolute(certificate)),
            client_key: self.identity.as_ref().map(|(_, key)| absolute(key)),
            namespace: (self.namespace != NamespaceId::public()).then(|| self.namespace.to_string()),
            token: None,
        }
    }

    /// Extends a stored login to servers that have joined its cluster since. Asks the servers that have the token already, so that no
    /// other server gets it.
    pub(crate) async fn extend_login(&self) {
        if self.context().is_some() || self.token().is_some() {
            return;
        }
        let logins = tokens::logins(Clock::system().wall_ms()).into_iter();
        let ask = |mut login| async move {
            self.add_members(&mut login).await;
            login
        };
        let mut asked: FuturesUnordered<_> = logins.map(ask).collect();
        while let Some(login) = asked.next().await {
            if self.server.iter().all(|server| login.is_for(server)) {
                if let Err(error) = tokens::store(&login) {
                    output::note(format!("cannot store the login: {error}"));
                }
                return;
            }
        }
    }

    /// Adds the members of the cluster to the servers of a login, if its user may read them.
    pub(crate) async fn add_members(&self, login: &mut Login) {
        let ask = |server: &String| {
            let token = Some(login.token.clone());
            let client = Self { token, ..self.clone() }.client_of(vec![server.clone()]);
            Box::pin(async move { anyhow::Ok(client?.cluster_status().await?) })
        };
        // All at once, because some can be gone.
        let asked = tokio::time::timeout(MEMBERS_WAIT, select_ok(login.servers.iter().map(ask))).await;
        let members = asked.ok().and_then(Result::ok).map(|(status, _)| status.members);
        for member in members.unwrap_or_default() {
            if !login.is_for(&member.client_address) {
                let url = url_of_member(&login.servers, &member.client_address);
                login.servers.push(url);
            }
        }
    }

    fn client_of(&self, servers: Vec<String>) -> anyhow::Result<Client> {
        Ok(Client::new(&muster_sdk::Config {
            servers,
            token: self.token(),
            tls: self.ca.clone().map(|authority| muster_sdk::Tls {
                authority,
                identity: self.identity.clone(),
            }),
            prefix: self.prefix.clone(),
            ..muster_sdk::Config::default()
        })?)
    }
}

/// Returns the URL of a member at `host:port`, with the scheme of the other servers.
fn url_of_member(servers: &[String], address: &str) -> String {
    let is_tls = servers.iter().any(|server| server.starts_with("https://"));
    let scheme = if is_tls { "https" } else { "http" };
    format!("{scheme}://{address}")
}
