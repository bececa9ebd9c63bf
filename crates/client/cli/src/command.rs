//! The command line: all commands with their options. The doc comments are the help texts.

use crate::config::{ConfigCommand, DumpArgs, WriteArgs};
use crate::connection::Connection;
use crate::migrate::MigrateCommand;
use crate::site::SiteCommand;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use muster_model::{ClusterName, Host, InstanceKey, Member, Metadata, Weight};
use std::path::PathBuf;

/// The commands of operators.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// List and show services
    Service {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: ServiceCommand,
    },
    /// Register, deregister, list, watch and change instances
    Instance {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: InstanceCommand,
    },
    /// List the latest changes of instances: what, when, why, who has asked for it, and how many subscribers know it
    Changes {
        /// The service: name or group@@name [default: all services of the namespace, or of --group]
        service: Option<String>,
        /// The most changes
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000))]
        count: u32,
        /// Also print each new change, until you press Ctrl-C
        #[arg(long)]
        follow: bool,
        #[command(flatten)]
        connection: Connection,
    },
    /// Read, change, roll back, import and export configurations
    Config {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: Box<ConfigCommand>,
    },
    /// Show the cluster, and change its members, leader and switches
    Cluster {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: ClusterCommand,
    },
    /// Print namespaces, settings of services, persistent instances and configurations as JSON, one on each line
    Export {
        #[command(flatten)]
        connection: Connection,
    },
    /// Write the output of `muster export` into a cluster. What exists already is changed
    Import {
        /// The file [default: standard input]
        file: Option<PathBuf>,
        /// Continue an import that has failed at this line
        #[arg(long, default_value_t = 1, value_name = "NUMBER")]
        from_line: u64,
        /// Also replace more configurations than their history can keep
        #[arg(long)]
        exceed_history: bool,
        /// Check the file, and only show the effect
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        writing: WriteArgs,
        #[command(flatten)]
        connection: Connection,
    },
    /// Replace a running Nacos: link with it, move its clients, and go back
    Migrate {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: MigrateCommand,
    },
    /// Use the instances and configurations of other sites
    Site {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: SiteCommand,
    },
    /// Log in. Later commands for the same cluster use the login
    Login {
        /// The name of the user
        user: String,
        #[command(flatten)]
        connection: Connection,
    },
    /// Create, list and delete users, and set passwords
    User {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: UserCommand,
    },
    /// Give roles to users, and take them away
    Role {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: RoleCommand,
    },
    /// Give permissions to roles, and take them away
    Permission {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: PermissionCommand,
    },
    /// Register, change, list and delete OAuth2 clients: services and applications that get tokens. Needs an administrator in every mode
    Client {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: ClientCommand,
    },
    /// List who has logged in or changed something, and the refused requests, of all members
    Audit {
        /// The most events of each member
        #[arg(long, default_value_t = 100)]
        count: usize,
        #[command(flatten)]
        connection: Connection,
    },
    /// List what access control would refuse, import accounts of Nacos, and replace the keys that sign tokens
    Access {
        #[command(flatten)]
        connection: Connection,
        #[command(subcommand)]
        command: AccessCommand,
    },
}

impl Command {
    pub(crate) fn connection(&self) -> &Connection {
        match self {
            Command::Service { connection, .. }
            | Command::Instance { connection, .. }
            | Command::Changes { connection, .. }
            | Command::Config { connection, .. }
            | Command::Cluster { connection, .. }
            | Command::Export { connection }
            | Command::Import { connection, .. }
            | Command::Migrate { connection, .. }
            | Command::Site { connection, .. }
            | Command::Login { connection, .. }
            | Command::User { connection, .. }
            | Command::Role { connection, .. }
            | Command::Permission { connection, .. }
            | Command::Client { connection, .. }
            | Command::Audit { connection, .. }
            | Command::Access { connection, .. } => connection,
        }
    }
}

#[derive(Clone, Debug, Subcommand)]
pub enum ServiceCommand {
    /// List the services of a namespace, in all groups or in --group
    List {
        /// The number of the page
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
        page: u64,
        /// The number of services on a page
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=1000))]
        page_size: u64,
    },
    /// Show a service with its settings and instances
    Show {
        /// The service: name or group@@name
        service: String,
    },
    /// List the subscribers of a service on all members, and whether they have the newest list
    Subscribers {
        /// The service: name or group@@name
        service: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub enum InstanceCommand {
    /// Register an instance. An ephemeral one stays registered until you press Ctrl-C
    ///
    /// If the server fails, the command continues with the other members of the cluster. If your login may not read the state of
    /// the cluster, name all servers with --server.
    Register {
        /// The service: name or group@@name
        service: String,
        /// The address: host:port
        #[arg(value_parser = address)]
        address: InstanceKey,
        /// Keep the instance registered while this command runs (the default)
        #[arg(long, conflicts_with = "persistent")]
        ephemeral: bool,
        /// Keep the instance registered until it is deregistered
        #[arg(long)]
        persistent: bool,
        /// The share of requests, relative to the other instances: 0 to 10000
        #[arg(long, default_value = "1", value_parser = weight)]
        weight: Weight,
        /// The cluster of the instance inside the service
        #[arg(long, default_value = "DEFAULT", value_parser = cluster)]
        cluster: ClusterName,
        /// A key=value pair. Can be repeated
        #[arg(long = "metadata", value_parser = pair)]
        metadata: Vec<(String, String)>,
        /// Register it as disabled, so that clients do not see it
        #[arg(long)]
        disabled: bool,
    },
    /// Deregister an instance
    Deregister {
        /// The service: name or group@@name
        service: String,
        /// The address: host:port
        #[arg(value_parser = address)]
        address: InstanceKey,
        /// Deregister only a persistent instance, and succeed if there is none
        #[arg(long)]
        persistent: bool,
    },
    /// List the instances of a service, including disabled and unhealthy ones
    List {
        /// The service: name or group@@name
        service: String,
        /// List only healthy instances
        #[arg(long)]
        healthy_only: bool,
    },
    /// Print each change of the instances that clients see, until you press Ctrl-C
    Watch {
        /// The service: name or group@@name
        service: String,
        /// Only these clusters of the service, separated by commas
        #[arg(long, value_delimiter = ',', value_parser = cluster)]
        clusters: Vec<ClusterName>,
    },
    /// Say whether clients use an instance and why, and who has registered it
    Why {
        /// The service: name or group@@name
        service: String,
        /// The address: host:port
        #[arg(value_parser = address)]
        address: InstanceKey,
    },
    /// Find all instances of a host, in all namespaces
    Find {
        /// The host, or host:port
        host: String,
    },
    /// Disable instances, and wait until every subscriber knows, so that they can be stopped
    Drain {
        #[command(flatten)]
        targets: Targets,
        /// How long to wait, in seconds
        #[arg(long, default_value_t = 120)]
        timeout: u64,
        /// Succeed although another site cannot confirm, for example because it is lost. It first gets up to 45 s
        #[arg(long)]
        ignore_sites: bool,
        /// Succeed although a member is down. Its clients first get 32 s to turn to another one
        #[arg(long)]
        ignore_members: bool,
    },
    #[command(flatten)]
    Edit(EditCommand),
}

/// Changes of instances. They last until the instance leaves, or its client registers something else. They survive
/// reconnects and restarts of servers.
#[derive(Clone, Debug, Subcommand)]
pub enum EditCommand {
    /// Set the weight or metadata of instances, until they leave or register something else
    Set {
        #[command(flatten)]
        targets: Targets,
        /// The share of requests, relative to the other instances: 0 to 10000
        #[arg(long, value_parser = weight, required_unless_present = "metadata")]
        weight: Option<Weight>,
        /// A key=value pair to add to the metadata. Can be repeated
        #[arg(long = "metadata", value_parser = pair)]
        metadata: Vec<(String, String)>,
    },
    /// Let clients see instances again that were disabled
    Enable {
        #[command(flatten)]
        targets: Targets,
    },
    /// Hide instances from clients, until they leave or register something else
    Disable {
        #[command(flatten)]
        targets: Targets,
    },
    /// Take back what operators have changed: show instances as their clients have registered them
    Reset {
        #[command(flatten)]
        targets: Targets,
    },
}

/// The instances that a command changes.
#[derive(Clone, Debug, Args)]
pub struct Targets {
    /// The service: name or group@@name
    #[arg(required_unless_present = "host")]
    pub service: Option<String>,
    /// The addresses: host:port
    #[arg(value_parser = address, required_unless_present_any = ["all", "host"])]
    pub addresses: Vec<InstanceKey>,
    /// All instances of the service
    #[arg(long, conflicts_with = "addresses")]
    pub all: bool,
    /// All instances of this host, in all services and namespaces
    #[arg(long, conflicts_with_all = ["service", "addresses", "all"])]
    pub host: Option<String>,
    /// Only show the effect
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Clone, Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show the members, the leader, and the progress of each member
    Status,
    /// Ask gRPC clients to move now, and wait until all members have about the same number
    Balance,
    /// Add a member. Start it first, with itself and members of this cluster in its --members
    Add {
        /// The member: id@host:port, or id@host:port/peer-port
        member: Member,
    },
    /// Remove a member
    Remove {
        /// The id of the member
        id: u64,
    },
    /// Set a switch on all members, for example removalHoldPercent
    Switch {
        /// The name of the switch
        entry: String,
        /// Its new value [default: the value of a new cluster]
        value: Option<String>,
    },
    /// Use all features of this version. Afterwards no node can go back to an older one
    FinishUpgrade,
    /// Transfer leadership to another member
    TransferLeader {
        /// The id of the new leader [default: the most up-to-date member]
        #[arg(long)]
        to: Option<u64>,
    },
}

/// Passwords are read from the terminal, or from standard input if that is a file or a pipe.
#[derive(Clone, Debug, Subcommand)]
pub enum UserCommand {
    /// Create the first administrator, who is called nacos
    FirstAdmin {
        /// The file `bootstrap-token` in the data folder of the server. Needed unless the server is 127.0.0.1
        #[arg(long, value_name = "FILE")]
        bootstrap_token: Option<PathBuf>,
    },
    /// Set a new password for the administrator nacos, when nobody can log in as an administrator any more. Run it on the machine of
    /// a server, as a user who may write to its data folder
    RecoverAdmin {
        /// The data folder of the server
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
    },
    /// Create a user
    Create {
        /// The name of the user
        name: String,
        /// Generate the password and print it. For services: servers check generated passwords much faster
        #[arg(long)]
        generate: bool,
    },
    /// Set the password of a user. All its logins end
    Password {
        /// The name of the user
        name: String,
        /// Generate the password and print it
        #[arg(long)]
        generate: bool,
    },
    /// List the users with their roles
    List,
    /// Delete a user
    Delete {
        /// The name of the user
        name: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub enum RoleCommand {
    /// Give a role to a user. ROLE_ADMIN may do everything
    Add {
        /// The name of the role
        role: String,
        /// The name of the user
        user: String,
    },
    /// Take a role from a user
    Remove {
        /// The name of the role
        role: String,
        /// The name of the user
        user: String,
    },
    /// Delete a role: take it from all users, and delete its permissions
    Delete {
        /// The name of the role
        role: String,
    },
    /// List the roles of users
    List,
}

#[derive(Clone, Debug, Subcommand)]
pub enum PermissionCommand {
    /// Give a permission to a role
    Add(PermissionArgs),
    /// Take a permission from a role
    Remove(PermissionArgs),
    /// List the permissions of roles
    List,
}

#[derive(Clone, Debug, Args)]
pub struct PermissionArgs {
    /// The name of the role
    pub role: String,
    /// namespace:group:naming/service, where * stands for any text, or cluster
    pub resource: String,
    /// r, w or rw
    #[arg(value_parser = action)]
    pub action: String,
}

#[derive(Clone, Debug, Subcommand)]
pub enum ClientCommand {
    /// Register a client, and print its secret
    Create {
        /// The id of the client: letters, digits and . _ ~ -
        id: String,
        /// Give it no secret, because it runs in browsers or on the machines of users
        #[arg(long)]
        public: bool,
        #[command(flatten)]
        settings: ClientSettingsArgs,
    },
    /// Change the settings of a client that are given. An option that can be repeated replaces all values that the client had
    Update {
        /// The id of the client
        id: String,
        #[command(flatten)]
        settings: ClientSettingsArgs,
    },
    /// Create and print a new secret. The one before stays valid until the next one is created
    Secret {
        /// The id of the client
        id: String,
        /// End all other secrets and all tokens of the client at once, because somebody else may have them
        #[arg(long)]
        end_others: bool,
        /// Take the new secret from this file, or from standard input with -
        #[arg(long, value_name = "FILE")]
        secret_file: Option<PathBuf>,
    },
    /// List the clients
    List,
    /// Delete a client. All its tokens end
    Delete {
        /// The id of the client
        id: String,
    },
}

#[derive(Clone, Debug, Args)]
pub struct ClientSettingsArgs {
    /// A role of the client. Can be repeated
    #[arg(long = "role")]
    pub roles: Vec<String>,
    /// What tokens can be limited to: read, write, admin, trust (all three), or a word of another server. Can be repeated [default of
    /// new clients: read and write]
    #[arg(long = "scope")]
    pub scopes: Vec<String>,
    /// A server that tokens are for. Can be repeated [default of new clients: muster, which is this cluster]
    #[arg(long = "audience")]
    pub audiences: Vec<String>,
    /// How long access tokens are valid: 1 to 86400 [default of new clients: 3600]
    #[arg(long, value_name = "SECONDS")]
    pub token_seconds: Option<u32>,
    /// An address that users go back to after they have logged in. Can be repeated
    #[arg(long = "redirect-uri", value_name = "URL")]
    pub redirect_uris: Vec<String>,
    /// A way to get tokens: client_credentials, authorization_code, refresh_token or password. Can be repeated [default of new clients:
    /// authorization_code and refresh_token if there is a --redirect-uri, else client_credentials]
    #[arg(long = "grant-type", value_parser = lower_case)]
    pub grant_types: Vec<String>,
    /// Whether access tokens are stored in the cluster, and are not JSON Web Tokens [default of new clients: false]
    #[arg(long, value_name = "true|false", value_parser = truth())]
    pub opaque: Option<bool>,
    /// How long refresh tokens are valid: 1 to 31536000 [default of new clients: 2592000, which is 30 days]
    #[arg(long, value_name = "SECONDS")]
    pub refresh_seconds: Option<u32>,
    /// Whether each refresh token can be used only once. Those of public clients always are [default of new clients: false]
    #[arg(long, value_name = "true|false", value_parser = truth())]
    pub rotate_refresh: Option<bool>,
    /// A file with the public keys of the client: a JSON Web Key Set. A new client with keys has no secret, and signs with its private
    /// key instead
    #[arg(long, value_name = "FILE")]
    pub keys: Option<PathBuf>,
    /// A file with a secret that the client has already, or - for standard input. It replaces all other secrets
    #[arg(long, value_name = "FILE")]
    pub secret_file: Option<PathBuf>,
    /// A name that other servers are told beside the roles, and that allows nothing here. Can be repeated
    #[arg(long = "authority", value_name = "NAME")]
    pub authorities: Vec<String>,
    /// Whether the client may ask for any scope of other servers [default of new clients: false]
    #[arg(long, value_name = "true|false")]
    pub any_scope: Option<bool>,
}

#[derive(Clone, Debug, Subcommand)]
pub enum AccessCommand {
    /// List the requests that `access.mode = "observe"` allows and `"enforced"` will refuse
    Report,
    /// Import users, roles and permissions of Nacos, and the OAuth2 clients of Spring's table `oauth_client_details`: SQL dumps, or CSV
    /// files with a header. Lists each row as taken, skipped or failed. Users that exist already keep their passwords
    Import {
        /// The dumps or CSV files, or - for standard input
        #[arg(required = true)]
        files: Vec<PathBuf>,
        #[command(flatten)]
        dump: DumpArgs,
        /// Check the files, and only show the effect
        #[arg(long)]
        dry_run: bool,
    },
    /// Sign tokens with new keys. Without --end-others, old tokens stay valid until they expire, but refresh tokens only for a week
    RotateKey {
        /// End all other keys and all tokens at once, because somebody else may have the keys. Clients that do not log in again by
        /// themselves must be restarted
        #[arg(long)]
        end_others: bool,
    },
}

fn truth() -> impl TypedValueParser<Value = bool> {
    PossibleValuesParser::new(["true", "false"]).map(|text| text.eq_ignore_ascii_case("true"))
}

fn lower_case(text: &str) -> Result<String, String> {
    Ok(text.to_ascii_lowercase())
}

/// Also takes the words of refusals and of the audit, such as `naming:read`.
fn action(text: &str) -> Result<String, String> {
    match text.to_ascii_lowercase().rsplit(':').next() {
        Some("r" | "read") => Ok("r".to_owned()),
        Some("w" | "write") => Ok("w".to_owned()),
        Some("rw") => Ok("rw".to_owned()),
        _ => Err("must be r, w or rw".to_owned()),
    }
}

fn cluster(text: &str) -> Result<ClusterName, String> {
    ClusterName::parse(text).map_err(|error| error.to_string())
}

fn weight(text: &str) -> Result<Weight, String> {
    let number = text.parse().map_err(|_| "must be a number".to_owned())?;
    Weight::new(number).map_err(|error| error.to_string())
}

fn address(text: &str) -> Result<InstanceKey, String> {
    let (host, port) = text.rsplit_once(':').ok_or("must be host:port")?;
    let port = port.parse().map_err(|_| "the port must be a number from 0 to 65535")?;
    let host = Host::parse(host).map_err(|error| error.to_string())?;
    Ok(InstanceKey::new(host, port))
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("must be key=value")?;
    Ok((key.to_owned(), value.to_owned()))
}

/// Converts `--metadata` options. If a key occurs twice, the last value counts.
pub(crate) fn metadata(pairs: Vec<(String, String)>) -> Metadata {
    pairs.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::move_options;
    use crate::output::Format;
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
        ] {
            let command = Line::try_parse_from(move_options(line.split(' ').map(OsString::from)));
            let command = command.map(|line| line.command).unwrap();
            assert_eq!(command.connection().server, ["a:1"], "{line}");
            assert_eq!(command.connection().output, Format::Json, "{line}");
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
            assert_eq!(command.connection().server, ["a:1", "b:2"], "{line}");
            assert_eq!(command.connection().output, Format::Json);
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
            "muster service list --namespace a/b",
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

    #[test]
    fn a_group_in_the_name_overrides_the_group_option() {
        let command = read("muster service --group g show h@@s").unwrap();
        let connection = command.connection();
        assert_eq!(connection.service("h@@s").unwrap().to_string(), "public/h/s");
        assert_eq!(connection.service("s").unwrap().to_string(), "public/g/s");
        assert!(connection.service("a b").is_err());
    }
}
