//! The cluster that a command uses, and the login for it.

use crate::address::{DEFAULT_PREFIX, Endpoint, check_way_of_password, listed, without_scheme};
use crate::context_file::Context;
use crate::output::{self, Format};
use crate::tokens::{Login, Logins};
use futures_util::future::select_ok;
use futures_util::stream::{FuturesUnordered, StreamExt};
use muster_model::{GroupName, NamespaceId};
use muster_runtime::Clock;
use muster_sdk::{Client, Error};
use std::path::PathBuf;
use std::time::Duration;

/// The longest time that a command waits for the members of a cluster with a stored login.
pub(crate) const MEMBERS_WAIT: Duration = Duration::from_secs(3);

/// How long a server may take to answer before a command turns to the next one, or goes on without it.
pub(crate) const HEAD_START: Duration = Duration::from_millis(500);

/// Where the addresses of the servers come from.
#[derive(Clone, PartialEq)]
pub(crate) enum Origin {
    Default,
    /// `--server` or `MUSTER_SERVER`.
    Named,
    Context(String),
}

/// How directly a person has named a value. The higher rank wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    Default,
    /// By an earlier command.
    Stored,
    Variable,
    Typed,
}

/// Where a value comes from.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Source {
    pub(crate) rank: Rank,
    /// For people, such as `--server` or `MUSTER_SERVER`.
    pub(crate) name: &'static str,
}

impl Source {
    pub(crate) const DEFAULT: Self = Self::new(Rank::Default, "the default");
    pub(crate) const CURRENT_CONTEXT: Self = Self::new(Rank::Stored, "the current context");
    pub(crate) const LAST_LOGIN: Self = Self::new(Rank::Stored, "the last login");
    pub(crate) const PREFIX: Self = Self::new(Rank::Typed, "--server-prefix");

    const fn new(rank: Rank, name: &'static str) -> Self {
        Self { rank, name }
    }

    pub(crate) fn of_option(is_variable: bool, flag: &'static str, variable: &'static str) -> Self {
        match is_variable {
            true => Self::new(Rank::Variable, variable),
            false => Self::new(Rank::Typed, flag),
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Sources {
    pub(crate) cluster: Source,
    /// `None` without a login.
    pub(crate) login: Option<Source>,
    pub(crate) namespace: Source,
}

/// What the options, the environment and the context say together.
#[derive(Clone)]
pub struct Connection {
    /// At least one. Each is `host:port` or `https://host:port`.
    pub(crate) server: Vec<String>,
    /// Whether the user has typed `http://` for the servers without TLS.
    pub(crate) allows_plain_passwords: bool,
    /// The server that has answered first. Requests begin there.
    pub(crate) responsive_server: Option<String>,
    pub(crate) origin: Origin,
    pub(crate) sources: Sources,
    pub(crate) ca: Option<PathBuf>,
    /// The files with a certificate and its key.
    pub(crate) identity: Option<(PathBuf, PathBuf)>,
    pub(crate) token: Option<String>,
    pub(crate) prefix: String,
    pub(crate) namespace: NamespaceId,
    pub(crate) is_namespace_from_context: bool,
    pub(crate) group: Option<GroupName>,
    pub(crate) is_group_typed: bool,
    /// Whether the command may read what one node has, in place of what the majority has.
    pub without_leader: bool,
    pub output: Format,
}

impl Connection {
    /// Whether the command line itself names the namespace, and not a variable or a context.
    pub(crate) fn is_namespace_typed(&self) -> bool {
        self.sources.namespace.rank == Rank::Typed && !self.is_namespace_from_context
    }

    /// Refuses the options that a command for the whole cluster would ignore.
    ///
    /// # Errors
    /// The command line has `--namespace` or `--group`.
    pub fn check_whole_cluster(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            !self.is_namespace_typed() && !self.is_group_typed,
            "this command is for all namespaces and groups, so it takes no --namespace and no --group; `muster config export` and \
             `muster config import` take them"
        );
        Ok(())
    }

    /// Call it before a password or another lasting secret is read or sent.
    pub(crate) fn check_way_of_password(&self) -> anyhow::Result<()> {
        match self.context() {
            _ if self.allows_plain_passwords => Ok(()),
            Some(name) => check_way_of_password(&self.server, &format!("muster context set {name} --server")),
            None => check_way_of_password(&self.server, "--server"),
        }
    }

    /// Returns a client of the servers.
    ///
    /// # Errors
    /// An option is wrong.
    pub fn client(&self) -> anyhow::Result<Client> {
        let mut servers = self.server.clone();
        let first = servers
            .iter()
            .position(|it| Some(it) == self.responsive_server.as_ref());
        servers.rotate_left(first.unwrap_or(0));
        self.client_of(servers)
    }

    /// Finds the first server that does not hang. A request to one that hangs would wait for its whole timeout, and a write could not
    /// go on to the next server, because its outcome is unknown.
    pub(crate) async fn find_responsive_server(&mut self) {
        if self.server.len() > 1 {
            self.responsive_server = tokio::time::timeout(MEMBERS_WAIT, self.race_servers())
                .await
                .ok()
                .flatten();
        }
    }

    /// Each server has a head start on the next one, so the order of the list counts among those that work.
    async fn race_servers(&self) -> Option<String> {
        let mut waiting = self.server.iter();
        let mut asked = FuturesUnordered::new();
        loop {
            asked.extend(waiting.next().map(|server| self.answering(server)));
            match tokio::time::timeout(HEAD_START, asked.next()).await {
                Ok(Some(Some(server))) => return Some(server),
                Ok(None) => return None,
                Ok(Some(None)) | Err(_) => {}
            }
        }
    }

    /// Returns `server` if it answers, with whatever status.
    async fn answering(&self, server: &str) -> Option<String> {
        let client = self.client_of(vec![server.to_owned()]).ok()?;
        let is_silent = matches!(client.server_version().await, Err(Error::Unreachable { .. }));
        (!is_silent).then(|| server.to_owned())
    }

    /// Returns a client of a single member of the same cluster. `address` is `host:port`.
    ///
    /// # Errors
    /// An option is wrong.
    pub fn client_of_member(&self, address: &str) -> anyhow::Result<Client> {
        self.client_of(vec![url_of_member(&self.server, address)])
    }

    /// Returns each server as `host:port`, with a client of only that one.
    ///
    /// # Errors
    /// An option is wrong.
    pub fn client_of_each_server(&self) -> anyhow::Result<Vec<(String, Client)>> {
        let with_client =
            |server: &String| Ok((without_scheme(server).to_owned(), self.client_of(vec![server.clone()])?));
        self.server.iter().map(with_client).collect()
    }

    /// Whether `host:port` is one of the servers with `https://`.
    pub fn uses_tls_at(&self, address: &str) -> bool {
        self.server.contains(&format!("https://{address}"))
    }

    /// The certificates for servers with `https://`. `None`: the authorities of this machine.
    pub fn tls(&self) -> Option<muster_sdk::Tls> {
        self.ca.clone().map(|authority| muster_sdk::Tls {
            authority,
            identity: self.identity.clone(),
        })
    }

    /// Whether `host:port` is one of the servers.
    pub(crate) fn names(&self, address: &str) -> bool {
        self.server.iter().any(|server| without_scheme(server) == address)
    }

    pub(crate) fn context(&self) -> Option<&str> {
        match &self.origin {
            Origin::Context(name) => Some(name),
            Origin::Default | Origin::Named => None,
        }
    }

    pub(crate) fn endpoints(&self) -> Vec<Endpoint> {
        Endpoint::all(&self.server, &self.prefix)
    }

    /// The servers with their prefix, for people.
    pub(crate) fn cluster(&self) -> String {
        listed(&self.endpoints())
    }

    /// The token that is sent.
    pub(crate) fn token(&self) -> Option<String> {
        self.token.clone()
    }

    pub(crate) fn login_command(&self) -> String {
        let with_scheme = |server: &String| match server.contains("://") || !self.allows_plain_passwords {
            true => server.clone(),
            false => format!("http://{server}"),
        };
        let servers = self.server.iter().map(with_scheme).collect::<Vec<_>>().join(",");
        match self.context() {
            Some(name) => format!("muster login USER --context {name}"),
            None if self.prefix == DEFAULT_PREFIX => format!("muster login USER --server {servers}"),
            None => format!("muster login USER --server {servers} --server-prefix '{}'", self.prefix),
        }
    }

    /// Returns a context with these settings, and without a login.
    pub(crate) fn as_context(&self) -> Context {
        let absolute = |file: &PathBuf| std::path::absolute(file).unwrap_or_else(|_| file.clone());
        Context {
            servers: self.server.clone(),
            allows_plain_passwords: self.allows_plain_passwords
                && self.server.iter().any(|it| !it.starts_with("https://")),
            prefix: Some(self.prefix.clone()).filter(|prefix| prefix != DEFAULT_PREFIX),
            ca: self.ca.as_ref().map(absolute),
            client_certificate: self.identity.as_ref().map(|(certificate, _)| absolute(certificate)),
            client_key: self.identity.as_ref().map(|(_, key)| absolute(key)),
            namespace: (self.namespace != NamespaceId::public()).then(|| self.namespace.to_string()),
            old_token: None,
        }
    }

    /// Binds a login in an old format to the prefix of this command, if the servers there know its token.
    pub(crate) async fn bind_login_without_prefix(&self, logins: &Logins) {
        let endpoints = self.endpoints();
        let in_use = logins
            .find(None, &endpoints)
            .filter(|it| Some(&it.token) == self.token.as_ref());
        let Some(old) = in_use.filter(|it| !it.is_prefix_known) else {
            return;
        };
        if tokio::time::timeout(MEMBERS_WAIT, self.is_token_accepted()).await == Ok(Some(true)) {
            // With a home folder that cannot be written, the login stays without a prefix.
            let _ = Logins::update(|logins| logins.bind(old, &endpoints));
        }
    }

    /// `None` if no server answers.
    pub(crate) async fn is_token_accepted(&self) -> Option<bool> {
        match self.client().ok()?.identity().await {
            Ok(identity) => Some(identity.principal != "anonymous"),
            Err(error) => error.is_denied().then_some(false),
        }
    }

    /// Extends a stored login to servers that have joined its cluster since. Asks the servers that have the token already, so that no
    /// other server gets it.
    pub(crate) async fn extend_login(&mut self, logins: Logins) {
        if self.context().is_some() || self.token.is_some() {
            return;
        }
        let now_ms = Clock::system().wall_ms();
        let mut candidates = logins.all;
        candidates.retain(|it| it.context.is_none() && it.ends_ms > now_ms);
        if candidates.is_empty() {
            return;
        }
        let found = tokio::select! {
            found = self.login_with_these_members(&candidates) => found,
            () = self.until_no_login_is_worth_waiting_for(&candidates) => None,
        };
        let Some(login) = found else {
            return;
        };
        self.token = Some(login.token.clone());
        self.sources.login = Some(Source::LAST_LOGIN);
        if let Err(error) = Logins::update(|logins| logins.put(login)) {
            output::note(format!("cannot store the login: {error:#}"));
        }
    }

    /// The cluster of another login can hang. A command waits for it only if its own servers ask for a login, or belong to that cluster.
    async fn until_no_login_is_worth_waiting_for(&self, logins: &[Login]) {
        tokio::time::sleep(HEAD_START).await;
        let Ok(client) = self.client() else {
            return;
        };
        let has_login = |address: &str| {
            let mut endpoints = logins.iter().flat_map(|login| &login.endpoints);
            endpoints.any(|it| without_scheme(&it.server) == address)
        };
        let is_worth_waiting = match client.cluster_status().await {
            Ok(status) => status.members.iter().any(|member| has_login(&member.client_address)),
            Err(error) => error.is_denied(),
        };
        if is_worth_waiting {
            std::future::pending::<()>().await;
        }
    }

    async fn login_with_these_members(&self, logins: &[Login]) -> Option<Login> {
        let ask = |mut login| async move {
            self.add_members(&mut login).await;
            login
        };
        let mut asked: FuturesUnordered<_> = logins.iter().cloned().map(ask).collect();
        while let Some(login) = asked.next().await {
            if self.endpoints().iter().all(|it| login.endpoints.contains(it)) {
                return Some(login);
            }
        }
        None
    }

    /// Adds the members of the cluster to the endpoints of a login, if its user may read them.
    pub(crate) async fn add_members(&self, login: &mut Login) {
        let ask = |endpoint: Endpoint| {
            // With the prefix of the login: that of this command can lead to another cluster.
            let there = Self {
                server: vec![endpoint.server],
                prefix: endpoint.prefix,
                token: Some(login.token.clone()),
                ..self.clone()
            };
            Box::pin(async move {
                let status = there.client()?.cluster_status().await?;
                anyhow::Ok((status.members, there))
            })
        };
        // All at once, because some can be gone.
        let asking = select_ok(login.endpoints.iter().cloned().map(ask));
        let Ok(Ok(((members, there), _))) = tokio::time::timeout(MEMBERS_WAIT, asking).await else {
            return;
        };
        for member in members {
            let url = url_of_member(&there.server, &member.client_address);
            // A proxy in front of the member may have added to the prefix.
            for prefix in [&there.prefix, DEFAULT_PREFIX] {
                let endpoint = Endpoint::new(&url, prefix);
                if !login.endpoints.contains(&endpoint) {
                    login.endpoints.push(endpoint);
                }
            }
        }
    }

    fn client_of(&self, servers: Vec<String>) -> anyhow::Result<Client> {
        Ok(Client::new(&muster_sdk::Config {
            servers,
            token: self.token(),
            tls: self.tls(),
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
