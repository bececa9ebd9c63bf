//! The command line for operators, built on the SDK.
//!
//! [`Command`] is the parsed command line, and [`run`] executes it. The result goes to standard output as a table or as
//! JSON. If a command fails, it prints one line to standard error and the exit code is 1.

mod access;
mod accounts;
mod balance;
mod changes;
mod clock_face;
mod cluster;
mod command;
mod config;
mod connection;
mod drain;
mod edit;
mod import;
mod instance;
mod lines;
mod migrate;
mod oauth_clients;
mod old_server;
mod output;
mod password;
mod recovery;
mod rows;
mod service;
mod signals;
mod site;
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
pub use connection::{Connection, move_options};
pub use old_server::refuse_old_server;
pub use output::Format;

use output::Output;
use std::process::ExitCode;

/// Runs a command and returns its exit code.
pub async fn run(command: Command, read_backup: ReadBackup) -> ExitCode {
    let connection = command.connection().clone();
    let mut output = Output::to_stdout(connection.output);
    match execute(command, read_backup, &connection, &mut output).await {
        Ok(()) => ExitCode::SUCCESS,
        // Only commands that do nothing but print end in this way.
        Err(error) if output::is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            output::note(output::sentence(&error) + &connection.advice(&error));
            ExitCode::FAILURE
        }
    }
}

async fn execute(
    command: Command,
    read_backup: ReadBackup,
    connection: &Connection,
    output: &mut Output,
) -> anyhow::Result<()> {
    if !matches!(command, Command::Login { .. }) {
        connection.extend_login().await;
    }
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
        Command::Login { user, .. } => accounts::login(&user, connection, &client, output).await,
        Command::User { command, .. } => accounts::user(command, &client, output).await,
        Command::Role { command, .. } => accounts::role(command, &client, output).await,
        Command::Permission { command, .. } => accounts::permission(command, &client, output).await,
        Command::Client { command, .. } => oauth_clients::run(command, &client, output).await,
        Command::Audit { count, .. } => access::audit(count, connection, &client, output).await,
        Command::Access { command, .. } => access::run(command, connection, &client, output).await,
    }
}
