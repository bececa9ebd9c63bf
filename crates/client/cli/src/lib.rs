//! The command line for operators, built on the SDK.
//!
//! [`Command`] is the parsed command line, and [`run`] executes it. The result goes to standard output as a table or as
//! JSON. If a command fails, it prints one line to standard error and the exit code is 1.
//!
//! The folder `commands` has the commands. The files beside it are what they share, with one file for each rule:
//! `address` parses servers, `choice` decides cluster, login and namespace, `names`
//! parses services and configurations, `namespace_ids` checks namespaces, `members` asks all members, and `advice` explains failures.

mod address;
mod advice;
mod choice;
mod clock_face;
mod command;
mod commands;
mod connection;
mod context_file;
mod frame;
mod members;
mod missing;
mod names;
mod namespace_ids;
mod options;
mod output;
mod password;
mod progress;
mod rows;
mod signals;
mod spelling;
mod tokens;

pub use clock_face::{past_time, time_of_day};
pub use command::Command;
pub use commands::accounts::logins::named_clients;
pub use commands::cluster::balance::uneven_connections;
pub use commands::cluster::init::nginx::NginxExample;
pub use commands::cluster::{explain_keys, explain_level, key_problems};
pub use commands::config::ReadBackup;
pub use connection::Connection;
pub use frame::{Usage, run_with};
pub use options::{Options, move_options};
pub use output::{Format, Stdout, counted};

use commands::{
    access, accounts, changes, cluster, config, context, instance, migrate, namespace, oauth_clients, service, session,
    site, transfer,
};
use muster_sdk::Client;
use output::Output;
use std::io::IsTerminal;
use std::process::ExitCode;

/// Runs a command and returns its exit code.
pub async fn run(command: Command, read_backup: ReadBackup) -> ExitCode {
    let (options, usage, needs_majority) = (command.options(), command.usage(), command.needs_majority());
    run_with(options, usage, async |connection| {
        let mut output = Output::to_stdout(connection.output);
        output.hides_values = usage == Usage::Writes && !std::io::stdout().is_terminal();
        let is_strong = needs_majority && !connection.without_leader;
        let client = connection.client()?.with_strong_reads(is_strong);
        let ended = execute(command, read_backup, connection, client, &mut output).await;
        ended.map_err(|error| match error.downcast_ref() {
            Some(muster_sdk::Error::Refused { status: 503 | 504, .. }) if is_strong && usage == Usage::Reads => {
                anyhow::anyhow!("{error:#}; without a majority, --without-leader reads what one node has")
            }
            _ => error,
        })
    })
    .await
}

async fn execute(
    command: Command,
    read_backup: ReadBackup,
    connection: &Connection,
    client: Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    if command.carries_password() {
        connection.check_way_of_password()?;
    }
    if matches!(command, Command::Export { .. } | Command::Import { .. }) {
        connection.check_whole_cluster()?;
    }
    match command {
        Command::Service { command, .. } => service::run(command, connection, &client, output).await,
        Command::Instance { command, .. } => instance::run(command, connection, &client, output).await,
        Command::Changes { arguments, .. } => changes::run(arguments, connection, &client, output).await,
        Command::Config { command, .. } => config::run(*command, read_backup, connection, &client, output).await,
        Command::Cluster { command, .. } => cluster::run(command, &client, output).await,
        Command::Export { .. } => transfer::export(&client, output).await,
        Command::Import { arguments, .. } => transfer::import(arguments, &client, output).await,
        Command::Migrate { command, .. } => migrate::run(command, &client, output).await,
        Command::Site { command, .. } => site::run(command, &client, output).await,
        Command::Namespace { command, .. } => namespace::run(command, connection, &client, output).await,
        Command::Context { command, .. } => context::run(command, output),
        Command::Login { user, .. } => session::login(&user, connection, &client, output).await,
        Command::Logout { .. } => session::logout(connection, &client, output).await,
        Command::Whoami { .. } => session::whoami(connection, &client, output).await,
        Command::Version {
            client: only_client, ..
        } => session::version(only_client, &client, output).await,
        Command::User { command, .. } => accounts::user(command, connection, &client, output).await,
        Command::Role { command, .. } => accounts::role(command, &client, output).await,
        Command::Permission { command, .. } => accounts::permission(command, connection, &client, output).await,
        Command::Client { command, .. } => oauth_clients::run(command, &client, output).await,
        Command::Audit { search, .. } => access::audit(search, connection, &client, output).await,
        Command::Access { command, .. } => access::run(command, connection, &client, output).await,
    }
}
