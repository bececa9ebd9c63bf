//! The options that all commands share, such as the servers and the output format.

use crate::output::{self, Format};
use crate::tokens::{self, Login};
use clap::Args;
use futures_util::future::select_ok;
use futures_util::stream::{FuturesUnordered, StreamExt};
use muster_model::{GroupName, NamespaceId, ServiceKey, ServiceName};
use muster_runtime::Clock;
use muster_sdk::Client;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

/// The longest time that a command waits for the members of a cluster with a stored login.
const MEMBERS_WAIT: Duration = Duration::from_secs(3);

/// The options of all commands.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Common options")]
pub struct Connection {
    /// The servers of the cluster, separated by commas: host:port or https://host:port
    #[arg(
        long,
        env = "MUSTER_SERVER",
        default_value = "127.0.0.1:8848",
        value_delimiter = ',',
        global = true
    )]
    pub server: Vec<String>,
    /// A PEM file with the certificate authority of https servers [default: those of this machine]
    #[arg(long, env = "MUSTER_CA", value_name = "FILE", global = true)]
    pub ca: Option<PathBuf>,
    /// A PEM file with a certificate, for servers that require one
    #[arg(
        long,
        env = "MUSTER_CLIENT_CERTIFICATE",
        value_name = "FILE",
        requires = "ca",
        requires = "client_key",
        global = true
    )]
    pub client_certificate: Option<PathBuf>,
    /// A PEM file with the private key of that certificate
    #[arg(
        long,
        env = "MUSTER_CLIENT_KEY",
        value_name = "FILE",
        requires = "client_certificate",
        global = true
    )]
    pub client_key: Option<PathBuf>,
    /// The token of a login. Default: the one that `muster login` has stored for the server
    #[arg(
        long,
        env = "MUSTER_TOKEN",
        value_name = "TOKEN",
        hide_env_values = true,
        global = true
    )]
    pub token: Option<String>,
    /// The prefix of all paths on the servers
    #[arg(long = "server-prefix", default_value = "/nacos", global = true)]
    pub prefix: String,
    /// The namespace of the services or configurations
    #[arg(long, env = "MUSTER_NAMESPACE", default_value = "public", value_parser = namespace, global = true)]
    pub namespace: NamespaceId,
    /// The group of services and configurations whose name does not contain one
    #[arg(long, env = "MUSTER_GROUP", value_parser = group, global = true)]
    pub group: Option<GroupName>,
    /// The output format
    #[arg(long, env = "MUSTER_OUTPUT", value_enum, default_value_t, global = true)]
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
    ///
    /// # Errors
    /// An option is wrong.
    pub fn client_of_member(&self, address: &str) -> anyhow::Result<Client> {
        self.client_of(vec![url_of_member(&self.server, address)])
    }

    /// Extends a stored login to servers that have joined its cluster since. Asks the servers that have the token already, so that no
    /// other server gets it.
    pub async fn extend_login(&self) {
        if !self.has_no_login() {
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

    /// Returns the end of a message about `error`: what helps, if no node answers or a login is missing.
    pub(crate) fn advice(&self, error: &anyhow::Error) -> String {
        if let Some(muster_sdk::Error::Unreachable { .. }) = error.downcast_ref() {
            return "; --server names other nodes".to_owned();
        }
        let denial = error
            .downcast_ref::<muster_sdk::Error>()
            .filter(|error| error.is_denied());
        let denial = denial.map(ToString::to_string).unwrap_or_default();
        if !denial.contains("log in") || !self.has_no_login() {
            return String::new();
        }
        let first = match denial.contains("administrators") {
            true => ", after `muster user first-admin` if there is no administrator yet",
            false => "",
        };
        format!("; run `muster login USER --server {}`{first}", self.server.join(","))
    }

    fn has_no_login(&self) -> bool {
        self.token.is_none() && tokens::find(&self.server).is_none()
    }

    fn client_of(&self, servers: Vec<String>) -> anyhow::Result<Client> {
        let stored = || tokens::find(&self.server);
        Ok(Client::new(&muster_sdk::Config {
            servers,
            token: self.token.clone().or_else(stored),
            tls: self.ca.clone().map(|authority| muster_sdk::Tls {
                authority,
                identity: self.client_certificate.clone().zip(self.client_key.clone()),
            }),
            prefix: self.prefix.clone(),
            ..muster_sdk::Config::default()
        })?)
    }

    /// Parses the name of a service: `name`, or `group@@name`, which overrides `--group`.
    ///
    /// # Errors
    /// The name breaks a rule.
    pub(crate) fn service(&self, text: &str) -> anyhow::Result<ServiceKey> {
        let (group, name) = match text.split_once("@@") {
            Some((group, name)) => (GroupName::parse(group)?, name),
            None => (self.group.clone().unwrap_or_else(GroupName::default_group), text),
        };
        Ok(ServiceKey::new(
            self.namespace.clone(),
            group,
            ServiceName::parse(name)?,
        ))
    }
}

/// Moves the options of [`Connection`] behind the command, so that both `muster --server A cluster status` and `muster
/// cluster status --server A` work. They are not options of `muster` itself, because `muster server` has other ones.
pub fn move_options(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let options = Connection::augment_args(clap::Command::new("muster"));
    let is_option = |name: &str| options.get_arguments().any(|option| option.get_long() == Some(name));
    let mut arguments = arguments.into_iter();
    let mut ordered: Vec<_> = arguments.next().into_iter().collect();
    let mut moved = Vec::new();
    while let Some(argument) = arguments.next() {
        let option = argument.to_str().and_then(|text| text.strip_prefix("--"));
        let (name, has_value) = match option.and_then(|option| option.split_once('=')) {
            Some((name, _)) => (Some(name), true),
            None => (option, false),
        };
        let is_moved = name.is_some_and(is_option);
        if is_moved {
            moved.push(argument);
            moved.extend(if has_value { None } else { arguments.next() });
        } else {
            ordered.push(argument);
            break;
        }
    }
    ordered.into_iter().chain(moved).chain(arguments).collect()
}

/// Returns the URL of a member at `host:port`, with the scheme of the other servers.
fn url_of_member(servers: &[String], address: &str) -> String {
    let is_tls = servers.iter().any(|server| server.starts_with("https://"));
    let scheme = if is_tls { "https" } else { "http" };
    format!("{scheme}://{address}")
}

fn namespace(text: &str) -> Result<NamespaceId, String> {
    NamespaceId::parse(text).map_err(|error| error.to_string())
}

fn group(text: &str) -> Result<GroupName, String> {
    GroupName::parse(text).map_err(|error| error.to_string())
}
