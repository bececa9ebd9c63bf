//! The options that all commands share. Flags win over environment variables, and those over the context.

use crate::address::Addresses;
use crate::connection::{Connection, DEFAULT_PREFIX, Origin};
use crate::context_file::{Context, Contexts};
use crate::output::{Format, note};
use clap::Args;
use muster_model::{GroupName, NamespaceId};
use std::ffi::OsString;
use std::path::PathBuf;

pub(crate) const DEFAULT_SERVER: &str = "127.0.0.1:8848";

/// The options of all commands.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Common options")]
pub struct Options {
    /// The context with the servers, the login and the namespace [default without --server: that of `muster context use`]
    #[arg(long, env = "MUSTER_CONTEXT", value_name = "NAME", global = true)]
    pub(crate) context: Option<String>,
    /// The servers of the cluster, separated by commas: host, host:port or a URL [default: those of the context, or 127.0.0.1:8848]
    #[arg(long, env = "MUSTER_SERVER", value_delimiter = ',', global = true)]
    pub(crate) server: Vec<String>,
    /// A PEM file with the certificate authority of https servers [default: those of this machine]
    #[arg(long, env = "MUSTER_CA", value_name = "FILE", global = true)]
    ca: Option<PathBuf>,
    /// A PEM file with a certificate, for servers that require one
    #[arg(
        long,
        env = "MUSTER_CLIENT_CERTIFICATE",
        value_name = "FILE",
        requires = "client_key",
        global = true
    )]
    client_certificate: Option<PathBuf>,
    /// A PEM file with the private key of that certificate
    #[arg(
        long,
        env = "MUSTER_CLIENT_KEY",
        value_name = "FILE",
        requires = "client_certificate",
        global = true
    )]
    client_key: Option<PathBuf>,
    /// The token of a login. Default: the one that `muster login` has stored
    #[arg(
        long,
        env = "MUSTER_TOKEN",
        value_name = "TOKEN",
        hide_env_values = true,
        global = true
    )]
    token: Option<String>,
    /// The prefix of all paths on the servers [default: the path in --server, or /nacos]
    #[arg(long = "server-prefix", global = true)]
    prefix: Option<String>,
    /// The id of the namespace of services and configurations whose name does not contain one [default: that of the context, or public]
    #[arg(long, short, env = "MUSTER_NAMESPACE", global = true)]
    namespace: Option<String>,
    /// The group of services and configurations whose name does not contain one
    #[arg(long, env = "MUSTER_GROUP", value_parser = GroupName::parse, global = true)]
    group: Option<GroupName>,
    /// The output format
    #[arg(long, short, env = "MUSTER_OUTPUT", value_enum, default_value_t, global = true)]
    pub output: Format,
}

impl Options {
    /// Returns the connection, which has the namespace `public` so far, and the text that names its namespace. Only the servers can
    /// explain a text that is no id.
    pub(crate) fn resolve(self) -> anyhow::Result<(Connection, Option<String>)> {
        let named = self.context.clone().filter(|name| !name.is_empty());
        // A script that names its servers does not depend on what its user has selected.
        if named.is_none() && !self.server.is_empty() {
            return self.over(None);
        }
        let mut contexts = Contexts::load()?;
        match named.or(contexts.current.clone()) {
            Some(name) => {
                let context = contexts.get(&name)?.clone();
                self.over(Some((name, context)))
            }
            None => self.over(None),
        }
    }

    pub(crate) fn only(output: Format) -> Self {
        Self {
            output,
            ..Self::default()
        }
    }

    /// Returns the connection of a command that asks no server.
    pub(crate) fn offline(self) -> anyhow::Result<Connection> {
        Ok(Self::only(self.output).over(None)?.0)
    }

    fn over(self, context: Option<(String, Context)>) -> anyhow::Result<(Connection, Option<String>)> {
        let (name, context) = context.unzip();
        let context = context.unwrap_or_default();
        let (addresses, origin) = match (self.server.is_empty(), name) {
            (true, None) => (Addresses::parse(DEFAULT_SERVER)?, Origin::Default),
            (true, Some(name)) => (Addresses::parse(&context.servers.join(","))?, Origin::Context(name)),
            (false, name) => {
                let addresses = Addresses::parse(&self.server.join(","))?;
                let (own, other) = (name.clone().filter(|_| context.has(&addresses.servers)), name);
                if let (None, Some(name)) = (&own, other) {
                    note(format!(
                        "{} replaces the servers and the login of the context {name}",
                        self.server_source()
                    ));
                }
                (addresses, own.map_or(Origin::Named, Origin::Context))
            }
        };
        let own_token = context.token.filter(|_| matches!(origin, Origin::Context(_)));
        let prefix = self.prefix.or(addresses.prefix).or(context.prefix);
        let connection = Connection {
            server: addresses.servers,
            origin,
            ca: self.ca.or(context.ca),
            identity: (self.client_certificate.zip(self.client_key))
                .or(context.client_certificate.zip(context.client_key)),
            token: self.token.or(own_token),
            prefix: prefix.unwrap_or_else(|| DEFAULT_PREFIX.to_owned()),
            namespace: NamespaceId::public(),
            is_namespace_from_context: self.namespace.is_none() && addresses.namespace.is_none(),
            group: self.group,
            output: self.output,
        };
        if connection.identity.is_some() && connection.ca.is_none() {
            anyhow::bail!("--client-certificate needs --ca");
        }
        Ok((connection, self.namespace.or(addresses.namespace).or(context.namespace)))
    }

    fn server_source(&self) -> &'static str {
        if is_server_in_environment() {
            "MUSTER_SERVER or --server"
        } else {
            "--server"
        }
    }
}

pub(crate) fn is_server_in_environment() -> bool {
    std::env::var_os("MUSTER_SERVER").is_some()
}

/// Moves the [`Options`] behind the command, so that both `muster -n dev service list` and `muster service list -n dev` work. They are not
/// options of `muster` itself, because `muster server` has other ones.
pub fn move_options(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let options = Options::augment_args(clap::Command::new("muster"));
    let spellings = |option: &clap::Arg| {
        let (long, short) = (option.get_long(), option.get_short());
        [
            long.map(|long| format!("--{long}")),
            short.map(|short| format!("-{short}")),
        ]
    };
    let spellings: Vec<String> = options.get_arguments().flat_map(spellings).flatten().collect();
    let mut arguments = arguments.into_iter();
    let mut ordered: Vec<_> = arguments.next().into_iter().collect();
    let mut moved = Vec::new();
    while let Some(argument) = arguments.next() {
        let text = argument.to_str().unwrap_or_default();
        let name = match text.starts_with("--") {
            true => text.split('=').next(),
            false => text.get(..2),
        };
        let Some(name) = name.filter(|name| spellings.iter().any(|known| known == name)) else {
            ordered.push(argument);
            break;
        };
        let value = if name == text { arguments.next() } else { None };
        moved.push(argument);
        moved.extend(value);
    }
    ordered.into_iter().chain(moved).chain(arguments).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn over_prod(options: Options) -> (Connection, Option<String>) {
        let context = Context {
            servers: vec!["https://a:443".into(), "https://b:443".into()],
            prefix: Some("/registry/nacos".into()),
            ca: Some("/ca.crt".into()),
            namespace: Some("shop".into()),
            token: Some("of-prod".into()),
            ..Context::default()
        };
        options.over(Some(("prod".into(), context))).unwrap()
    }

    #[test]
    fn options_win_over_the_context_one_by_one() {
        let (connection, namespace) = over_prod(Options::default());
        assert_eq!((connection.server.len(), &*connection.prefix), (2, "/registry/nacos"));
        assert_eq!(
            (connection.token.as_deref(), namespace.as_deref()),
            (Some("of-prod"), Some("shop"))
        );
        let (connection, namespace) = over_prod(Options {
            namespace: Some("public".into()),
            token: Some("own".into()),
            ..Options::default()
        });
        assert_eq!(
            (connection.token.as_deref(), namespace.as_deref()),
            (Some("own"), Some("public"))
        );
        assert_eq!(connection.ca, Some("/ca.crt".into()));
    }

    #[test]
    fn the_token_of_a_context_goes_only_to_its_servers() {
        for (server, token) in [
            ("https://b", Some("of-prod")),
            ("https://b,https://c", None),
            ("b:443", None),
        ] {
            let (connection, _) = over_prod(Options {
                server: vec![server.into()],
                ..Options::default()
            });
            assert_eq!(connection.token.as_deref(), token, "{server}");
        }
    }
}
