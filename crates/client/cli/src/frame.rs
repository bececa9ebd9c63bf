//! What happens before and after every command: it finds the cluster, says which one it changes, and explains a failure.

use crate::advice::advice;
use crate::connection::Connection;
use crate::namespace_ids;
use crate::options::Options;
use crate::output::{self, note};
use std::process::ExitCode;

/// What a command does with its cluster.
#[derive(Clone, Copy, PartialEq)]
pub enum Usage {
    /// Nothing, so a wrong address or context does not stop it.
    Offline,
    LogsIn,
    Reads,
    Writes,
}

/// Runs a command with the connection that its options name, and returns its exit code.
pub async fn run_with(
    options: Options,
    usage: Usage,
    work: impl AsyncFnOnce(&Connection) -> anyhow::Result<()>,
) -> ExitCode {
    let connection = match connect(options, usage).await {
        Ok(connection) => connection,
        Err(error) => return exit_code(Err(error), None),
    };
    let ended = work(&connection).await;
    let advice = match &ended {
        Err(error) if usage != Usage::Offline => advice(error, &connection).await,
        _ => None,
    };
    exit_code(ended, advice)
}

async fn connect(options: Options, usage: Usage) -> anyhow::Result<Connection> {
    if usage == Usage::Offline {
        return options.offline();
    }
    let (mut connection, namespace) = options.resolve()?;
    if usage != Usage::LogsIn {
        connection.extend_login().await;
    }
    if let Some(namespace) = namespace {
        let client = connection.client()?;
        connection.namespace = namespace_ids::parse(&namespace, &client).await?;
    }
    if let (Usage::Writes | Usage::LogsIn, Some(name)) = (usage, connection.context()) {
        note(format!("using the context {name} ({})", connection.server.join(",")));
    }
    Ok(connection)
}

fn exit_code(ended: anyhow::Result<()>, advice: Option<String>) -> ExitCode {
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        // Only commands that do nothing but print end in this way.
        Err(error) if output::is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            note(output::sentence(&error) + &advice.map(|advice| format!("; {advice}")).unwrap_or_default());
            ExitCode::FAILURE
        }
    }
}
