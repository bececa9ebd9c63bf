//! The command line for operators, built on the SDK.
//!
//! [`Command`] is the parsed command line, and [`run`] executes it. The result goes to standard output as a table or as
//! JSON. If a command fails, it prints one line to standard error and the exit code is 1.
//!
//! Each of these rules has one file, which all commands use: `address` parses servers, `choice` decides cluster, login and namespace, `names`
//! parses services and configurations, `namespace_ids` checks namespaces, `members` asks all members, and `advice` explains failures.

mod access;
mod accounts;
mod address;
mod advice;
mod balance;
mod changes;
mod choice;
mod clock_face;
mod cluster;
mod command;
mod config;
mod connection;
mod context;
mod context_file;
mod drain;
mod edit;
mod frame;
mod import;
mod instance;
mod lines;
mod members;
mod migrate;
mod missing;
mod names;
mod namespace;
mod namespace_ids;
mod oauth_clients;
mod old_server;
mod options;
mod output;
mod password;
mod recovery;
mod rows;
mod service;
mod session;
mod signals;
mod site;
mod spelling;
mod switches;
mod targets;
mod tokens;
mod transfer;
mod values;
mod why;

pub use balance::uneven_connections;
pub use clock_face::{past_time, time_of_day};
pub use cluster::{explain_keys, explain_level, key_problems};
pub use command::Command;
pub use config::ReadBackup;
pub use connection::Connection;
pub use frame::{Usage, run_with};
pub use members::{MemberAnswer, ask_members};
pub use old_server::refuse_old_server;
pub use options::{Options, move_options};
pub use output::{Format, Stdout, counted};

use output::Output;
use std::process::ExitCode;

/// Runs a command and returns its exit code.
pub async fn run(command: Command, read_backup: ReadBackup) -> ExitCode {
    let (options, usage) = (command.options(), command.usage());
    run_with(options, usage, async |connection| {
        execute(
            command,
            read_backup,
            connection,
            &mut Output::to_stdout(connection.output),
        )
        .await
    })
    .await
}

async fn execute(
    command: Command,
    read_backup: ReadBackup,
    connection: &Connection,
    output: &mut Output,
) -> anyhow::Result<()> {
    let client = connection.client()?;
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
        Command::User { command, .. } => accounts::user(command, &client, output).await,
        Command::Role { command, .. } => accounts::role(command, &client, output).await,
        Command::Permission { command, .. } => accounts::permission(command, connection, &client, output).await,
        Command::Client { command, .. } => oauth_clients::run(command, &client, output).await,
        Command::Audit { count, .. } => access::audit(count, connection, &client, output).await,
        Command::Access { command, .. } => access::run(command, connection, &client, output).await,
    }
}
