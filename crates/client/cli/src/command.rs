//! The list of all commands. The arguments of each one stand beside its code. The doc comments are the help texts.

use crate::commands::access::AccessCommand;
use crate::commands::accounts::{PermissionCommand, RoleCommand, UserCommand};
use crate::commands::changes::ChangesArgs;
use crate::commands::cluster::ClusterCommand;
use crate::commands::config::ConfigCommand;
use crate::commands::context::ContextCommand;
use crate::commands::instance::InstanceCommand;
use crate::commands::migrate::MigrateCommand;
use crate::commands::namespace::NamespaceCommand;
use crate::commands::oauth_clients::ClientCommand;
use crate::commands::service::ServiceCommand;
use crate::commands::site::SiteCommand;
use crate::commands::transfer::ImportArgs;
use crate::frame::Usage;
use crate::options::Options;
use crate::output::Format;
use clap::Subcommand;

/// The commands of operators.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// List and show services
    Service {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: ServiceCommand,
    },
    /// Register, deregister, list, watch and change instances
    Instance {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: InstanceCommand,
    },
    /// List the latest changes of instances: what, when, why, who has asked for it, and how many subscribers know it
    Changes {
        #[command(flatten)]
        arguments: ChangesArgs,
        #[command(flatten)]
        options: Options,
    },
    /// Read, change, roll back, import and export configurations
    Config {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: Box<ConfigCommand>,
    },
    /// List, create and delete namespaces
    #[command(alias = "ns")]
    Namespace {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: NamespaceCommand,
    },
    /// Prepare the machines of a cluster, show it, and change its members, leader and switches
    Cluster {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: ClusterCommand,
    },
    /// Print namespaces, settings of services, persistent instances and configurations as JSON, one on each line
    Export {
        #[command(flatten)]
        options: Options,
    },
    /// Write the output of `muster export` into a cluster. Checks everything before it writes
    Import {
        #[command(flatten)]
        arguments: ImportArgs,
        #[command(flatten)]
        options: Options,
    },
    /// Replace a running Nacos: link with it, move its clients, and go back
    Migrate {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: MigrateCommand,
    },
    /// Use the instances and configurations of other sites
    Site {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: SiteCommand,
    },
    /// Log in. Later commands use the login. On a terminal, it also selects the cluster in --server
    Login {
        /// The name of the user
        user: String,
        #[command(flatten)]
        options: Options,
    },
    /// End the login, and remove its stored token
    Logout {
        #[command(flatten)]
        options: Options,
    },
    /// Show your user, context, servers and namespace
    Whoami {
        #[command(flatten)]
        options: Options,
    },
    /// Name clusters, and select the one that commands use
    Context {
        /// The output format
        #[arg(long, short, env = "MUSTER_OUTPUT", value_enum, default_value_t, global = true)]
        output: Format,
        #[command(subcommand)]
        command: ContextCommand,
    },
    /// Print the versions of this program and of the server
    Version {
        /// Do not ask a server
        #[arg(long)]
        client: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Create, list and delete users, and set passwords
    User {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: UserCommand,
    },
    /// Give roles to users, and take them away
    Role {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: RoleCommand,
    },
    /// Give permissions to roles, and take them away
    Permission {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: PermissionCommand,
    },
    /// Register, change, list and delete OAuth2 clients: services and applications that get tokens. Needs an administrator in every mode
    Client {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: ClientCommand,
    },
    /// List who has logged in or changed something, and the refused requests, of all members
    Audit {
        #[command(flatten)]
        search: crate::commands::access::AuditArgs,
        #[command(flatten)]
        options: Options,
    },
    /// List what access control would refuse, import accounts of Nacos, and replace the keys that sign tokens
    Access {
        #[command(flatten)]
        options: Options,
        #[command(subcommand)]
        command: AccessCommand,
    },
}

impl Command {
    pub(crate) fn options(&self) -> Options {
        match self {
            Command::Context { output, .. } => Options::only(*output),
            Command::Service { options, .. }
            | Command::Instance { options, .. }
            | Command::Changes { options, .. }
            | Command::Config { options, .. }
            | Command::Namespace { options, .. }
            | Command::Cluster { options, .. }
            | Command::Export { options }
            | Command::Import { options, .. }
            | Command::Migrate { options, .. }
            | Command::Site { options, .. }
            | Command::Login { options, .. }
            | Command::Logout { options }
            | Command::Whoami { options }
            | Command::Version { options, .. }
            | Command::User { options, .. }
            | Command::Role { options, .. }
            | Command::Permission { options, .. }
            | Command::Client { options, .. }
            | Command::Audit { options, .. }
            | Command::Access { options, .. } => options.clone(),
        }
    }

    /// Whether it reads persistent data, which a node that is cut off can have in an old state (G3).
    pub(crate) fn needs_majority(&self) -> bool {
        match self {
            Command::Config { command, .. } => !matches!(**command, ConfigCommand::Watch { .. }),
            Command::Export { .. } | Command::Import { .. } | Command::Namespace { .. } => true,
            Command::User { command, .. } => matches!(command, UserCommand::List),
            Command::Role { .. } | Command::Permission { .. } | Command::Client { .. } => true,
            _ => false,
        }
    }

    /// A verb that is not named here counts as a write.
    pub(crate) fn usage(&self) -> Usage {
        let only_reads = match self {
            Command::Context { .. }
            | Command::Version { client: true, .. }
            | Command::Cluster {
                command: ClusterCommand::Init(_),
                ..
            } => return Usage::Offline,
            Command::Login { .. } => return Usage::LogsIn,
            Command::Service { command, .. } => matches!(
                command,
                ServiceCommand::List { .. } | ServiceCommand::Show { .. } | ServiceCommand::Subscribers { .. }
            ),
            Command::Instance { command, .. } => matches!(
                command,
                InstanceCommand::List { .. }
                    | InstanceCommand::Watch { .. }
                    | InstanceCommand::Why { .. }
                    | InstanceCommand::Find { .. }
            ),
            Command::Config { command, .. } => command.only_reads(),
            Command::Namespace { command, .. } => matches!(command, NamespaceCommand::List),
            Command::Cluster { command, .. } => {
                matches!(
                    command,
                    ClusterCommand::Status | ClusterCommand::Switch { entry: None, .. }
                )
            }
            Command::Migrate { command, .. } => {
                matches!(command, MigrateCommand::Plan(_) | MigrateCommand::Status { .. })
            }
            Command::Site { command, .. } => matches!(
                command,
                SiteCommand::List | SiteCommand::Status { .. } | SiteCommand::Readers
            ),
            Command::User { command, .. } => matches!(command, UserCommand::List | UserCommand::Logins { .. }),
            Command::Role { command, .. } => matches!(command, RoleCommand::List),
            Command::Permission { command, .. } => matches!(command, PermissionCommand::List),
            Command::Client { command, .. } => matches!(command, ClientCommand::List),
            Command::Access { command, .. } => matches!(command, AccessCommand::Report),
            Command::Import { .. } | Command::Logout { .. } => false,
            Command::Changes { .. }
            | Command::Export { .. }
            | Command::Whoami { .. }
            | Command::Version { .. }
            | Command::Audit { .. } => true,
        };
        if only_reads { Usage::Reads } else { Usage::Writes }
    }

    /// Whether a password, its hash or the secret of an OAuth2 client travels between this command and the cluster.
    pub(crate) fn carries_password(&self) -> bool {
        match self {
            Command::Login { .. } => true,
            Command::User { command, .. } => matches!(
                command,
                UserCommand::FirstAdmin { .. }
                    | UserCommand::RecoverAdmin { .. }
                    | UserCommand::Create { .. }
                    | UserCommand::Password(_)
            ),
            Command::Client { command, .. } => match command {
                ClientCommand::Create { public, .. } => !public,
                ClientCommand::Secret { .. } => true,
                ClientCommand::Update { settings, .. } => settings.secret_file.is_some(),
                ClientCommand::List | ClientCommand::Delete { .. } => false,
            },
            Command::Access { command, .. } => matches!(command, AccessCommand::Import { dry_run: false, .. }),
            Command::Site { command, .. } => matches!(command, SiteCommand::Add { user: Some(_), .. }),
            Command::Migrate { command, .. } => match command {
                MigrateCommand::Plan(source) | MigrateCommand::Start { source, .. } => source.user.is_some(),
                other => matches!(other, MigrateCommand::Login { .. }),
            },
            Command::Config { command, .. } => {
                matches!(&**command, ConfigCommand::Watch { file, .. } if file.user.is_some())
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::instance::edit::EditCommand;
    use crate::options::move_options;
    use clap::{CommandFactory, Parser};
    use std::ffi::OsString;

    #[derive(Parser)]
    #[command(name = "muster")]
    struct Line {
        #[command(subcommand)]
        command: Command,
    }

    fn read(line: &str) -> Result<Command, String> {
        Line::try_parse_from(line.split(' '))
            .map(|line| line.command)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn the_command_line_is_well_formed() {
        Line::command().debug_assert();
    }

    #[test]
    fn options_may_stand_before_the_command() {
        for line in [
            "muster --server a:1 --output=json cluster status",
            "muster cluster status --server a:1 --output=json",
            "muster -o json -n dev --server=a:1 cluster status",
            "muster -ojson --context c cluster --server a:1 status",
        ] {
            let command = Line::try_parse_from(move_options(line.split(' ').map(OsString::from)));
            let command = command.map(|line| line.command).unwrap();
            assert_eq!(command.options().server, ["a:1"], "{line}");
            assert_eq!(command.options().output, Format::Json, "{line}");
        }
        for line in ["muster", "muster --server", "muster --help", "muster server --id 1"] {
            let arguments: Vec<_> = line.split(' ').map(OsString::from).collect();
            assert_eq!(move_options(arguments.clone()), arguments, "{line}");
        }
    }

    #[test]
    fn the_connection_may_stand_before_or_after_the_verb() {
        for line in [
            "muster instance --server a:1,b:2 --output json list svc",
            "muster instance list svc --server a:1,b:2 --output json",
        ] {
            let command = read(line).unwrap();
            assert_eq!(command.options().server, ["a:1", "b:2"], "{line}");
            assert_eq!(command.options().output, Format::Json);
        }
    }

    #[test]
    fn a_registration_reads_every_part_of_an_instance() {
        let command = read(
            "muster instance register svc [::1]:80 --persistent --weight 2.5 --cluster c --metadata a=b=c --metadata d=",
        );
        let Ok(Command::Instance {
            command:
                InstanceCommand::Register {
                    address,
                    persistent,
                    weight,
                    metadata,
                    ..
                },
            ..
        }) = command
        else {
            panic!("{command:?}");
        };
        assert_eq!(
            (address.to_string().as_str(), persistent, weight.get()),
            ("[::1]:80", true, 2.5)
        );
        assert_eq!(metadata, [("a".into(), "b=c".into()), ("d".into(), String::new())]);
    }

    #[test]
    fn invalid_values_are_refused_before_a_request_is_sent() {
        for line in [
            "muster instance register svc 10.0.0.1",
            "muster instance register svc http://10.0.0.1:80",
            "muster instance register svc 10.0.0.1:80:80",
            "muster instance register svc 10.0.0.1:80,10.0.0.2:80",
            "muster instance register svc 10.0.0.1:99999",
            "muster instance register svc 10.0.0.1:80 --weight -1",
            "muster instance register svc 10.0.0.1:80 --ephemeral --persistent",
            "muster instance register svc 10.0.0.1:80 --metadata x",
            "muster instance disable svc",
            "muster instance disable svc 10.0.0.1:80 --all",
            "muster instance disable",
            "muster instance drain svc --host 10.0.0.1",
            "muster instance drain --host 10.0.0.1 --all",
            "muster instance set svc 10.0.0.1:80",
            "muster service list --page 0",
            "muster service list -A --page 2",
            "muster namespace create a/b",
            "muster context add prod",
            "muster cluster add 10.0.0.4:8848",
            "muster cluster remove two",
            "muster changes orders --count 0",
        ] {
            assert!(read(line).is_err(), "{line}");
        }
    }

    #[test]
    fn all_instances_of_a_host_are_named_by_the_host_alone() {
        for line in [
            "muster instance drain --host 10.0.0.1 --timeout 5",
            "muster instance enable --dry-run --host 10.0.0.1",
        ] {
            let Ok(Command::Instance { command, .. }) = read(line) else {
                panic!("{line}");
            };
            let (InstanceCommand::Drain { targets, .. } | InstanceCommand::Edit(EditCommand::Enable { targets })) =
                command
            else {
                panic!("{line}: {command:?}");
            };
            assert_eq!((targets.host.as_deref(), targets.service), (Some("10.0.0.1"), None));
        }
    }
}
