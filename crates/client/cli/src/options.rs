//! The options that all commands share. `choice` decides what they mean together.

use crate::output::Format;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, FromArgMatches};
use muster_model::GroupName;
use std::ffi::OsString;
use std::path::PathBuf;

/// The options of all commands.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Common options")]
pub struct Options {
    // The first field, because clap removes each option from the matches when it fills its field.
    #[command(flatten)]
    pub(crate) variables: Variables,
    /// The context with the servers, the login and the namespace [default without --server: that of `muster context use`]
    #[arg(long, env = "MUSTER_CONTEXT", value_name = "NAME", global = true)]
    pub(crate) context: Option<String>,
    /// The servers of the cluster, separated by commas: host, host:port or a URL [default: those of the context, or 127.0.0.1:8848]
    #[arg(long, env = "MUSTER_SERVER", value_delimiter = ',', global = true)]
    pub(crate) server: Vec<String>,
    /// A PEM file with the certificate authority of https servers [default: those of this machine]
    #[arg(long, env = "MUSTER_CA", value_name = "FILE", global = true)]
    pub(crate) ca: Option<PathBuf>,
    /// A PEM file with a certificate, for servers that require one
    #[arg(
        long,
        env = "MUSTER_CLIENT_CERTIFICATE",
        value_name = "FILE",
        requires = "client_key",
        global = true
    )]
    pub(crate) client_certificate: Option<PathBuf>,
    /// A PEM file with the private key of that certificate
    #[arg(
        long,
        env = "MUSTER_CLIENT_KEY",
        value_name = "FILE",
        requires = "client_certificate",
        global = true
    )]
    pub(crate) client_key: Option<PathBuf>,
    /// The token of a login. Default: the one that `muster login` has stored
    #[arg(
        long,
        env = "MUSTER_TOKEN",
        value_name = "TOKEN",
        hide_env_values = true,
        global = true
    )]
    pub(crate) token: Option<String>,
    /// The prefix of all paths on the servers [default: the path in --server, or /nacos]
    #[arg(long = "server-prefix", global = true)]
    pub(crate) prefix: Option<String>,
    /// The id of the namespace of services and configurations whose name does not contain one [default: that of the context, or public]
    #[arg(long, short, env = "MUSTER_NAMESPACE", global = true)]
    pub(crate) namespace: Option<String>,
    /// The group of services and configurations whose name does not contain one
    #[arg(long, env = "MUSTER_GROUP", value_parser = GroupName::parse, global = true)]
    pub(crate) group: Option<GroupName>,
    /// Read persistent data from a node that reaches no leader. The last changes may be missing
    #[arg(long, global = true)]
    pub(crate) without_leader: bool,
    /// The output format
    #[arg(long, short, env = "MUSTER_OUTPUT", value_enum, default_value_t, global = true)]
    pub output: Format,
}

impl Options {
    pub(crate) fn only(output: Format) -> Self {
        Self {
            output,
            ..Self::default()
        }
    }

    /// An empty name counts as none, so that `MUSTER_CONTEXT=` turns the variable off.
    pub(crate) fn context_name(&self) -> Option<&str> {
        self.context.as_deref().filter(|name| !name.is_empty())
    }
}

/// Which of the [`Options`] have their value from an environment variable.
#[derive(Clone, Debug, Default)]
pub(crate) struct Variables {
    pub(crate) context: bool,
    pub(crate) server: bool,
    pub(crate) ca: bool,
    pub(crate) client_certificate: bool,
    pub(crate) token: bool,
    pub(crate) namespace: bool,
    pub(crate) group: bool,
    /// The name in `MUSTER_CONTEXT`, if `--context` overrides it.
    pub(crate) overridden_context: Option<String>,
}

impl FromArgMatches for Variables {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_variable = |id| matches.value_source(id) == Some(ValueSource::EnvVariable);
        Ok(Self {
            context: is_variable("context"),
            server: is_variable("server"),
            ca: is_variable("ca"),
            client_certificate: is_variable("client_certificate"),
            token: is_variable("token"),
            namespace: is_variable("namespace"),
            group: is_variable("group"),
            overridden_context: context_in_environment().filter(|_| !is_variable("context")),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Adds no option.
impl Args for Variables {
    fn augment_args(command: clap::Command) -> clap::Command {
        command
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        command
    }
}

/// The name in `MUSTER_CONTEXT`.
pub(crate) fn context_in_environment() -> Option<String> {
    let name = std::env::var_os("MUSTER_CONTEXT").filter(|name| !name.is_empty())?;
    Some(name.to_string_lossy().into_owned())
}

/// The variable that keeps later commands from using `current`, even if it is the current context.
pub(crate) fn variable_that_beats(current: Option<&str>) -> Option<&'static str> {
    if std::env::var_os("MUSTER_SERVER").is_some() {
        return Some("MUSTER_SERVER");
    }
    let named = context_in_environment()?;
    (Some(named.as_str()) != current).then_some("MUSTER_CONTEXT")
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
        let value = if name == text && name != "--without-leader" {
            arguments.next()
        } else {
            None
        };
        moved.push(argument);
        moved.extend(value);
    }
    ordered.into_iter().chain(moved).chain(arguments).collect()
}
