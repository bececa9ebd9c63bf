//! What happens before and after every command: it finds the cluster, says which one it changes, and explains a failure.

use crate::advice::advice;
use crate::choice::{choose, needs_contexts};
use crate::connection::Connection;
use crate::context_file::Contexts;
use crate::namespace_ids;
use crate::options::Options;
use crate::output::{self, note};
use crate::tokens::Logins;
use std::process::ExitCode;

/// What a command does with its cluster.
#[derive(Clone, Copy, PartialEq)]
pub enum Usage {
    /// Nothing, so a wrong address or context does not stop it.
    Offline,
    LogsIn,
    Reads,
    /// Reads, and asks each server itself.
    Examines,
    Writes,
}

/// A check has run, and its answer is no. The exit code is 2, so that a pipeline can tell that from a check that could not run.
#[derive(Debug)]
pub(crate) struct CheckFailed(pub(crate) String);

impl std::fmt::Display for CheckFailed {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for CheckFailed {}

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

pub(crate) async fn connect(options: Options, usage: Usage) -> anyhow::Result<Connection> {
    if usage == Usage::Offline {
        let options = Options::only(options.output);
        return Ok(choose(&options, &Contexts::default(), &Logins::default())?.connection);
    }
    anyhow::ensure!(
        !options.without_leader || matches!(usage, Usage::Reads | Usage::Examines),
        "--without-leader is only for commands that read"
    );
    let contexts = match needs_contexts(&options) {
        true => Contexts::load()?,
        false => Contexts::default(),
    };
    let logins = Logins::load_and_convert();
    let choice = choose(&options, &contexts, &logins)?;
    // A login uses no namespace, but sends a password to its cluster.
    tell_doubt(choice.namespace_doubt, usage == Usage::Writes)?;
    tell_doubt(choice.cluster_doubt, !matches!(usage, Usage::Reads | Usage::Examines))?;
    let mut connection = choice.connection;
    if usage != Usage::Examines {
        connection.find_responsive_server().await;
    }
    if usage != Usage::LogsIn {
        connection.bind_login_without_prefix(&logins).await;
        connection.extend_login(logins).await;
    }
    // An examination covers all namespaces, and must also begin if no node can look up a name.
    if let Some(namespace) = choice.namespace.filter(|_| usage != Usage::Examines) {
        let client = connection.client()?;
        connection.namespace = namespace_ids::parse(&namespace, &client).await?;
    }
    if let (Usage::Writes | Usage::LogsIn, Some(name)) = (usage, connection.context()) {
        note(format!("using the context {name} ({})", connection.cluster()));
    }
    Ok(connection)
}

fn tell_doubt(doubt: Option<String>, is_at_stake: bool) -> anyhow::Result<()> {
    match doubt {
        Some(text) if is_at_stake => anyhow::bail!("nothing is changed: {text}"),
        Some(text) => note(text),
        None => {}
    }
    Ok(())
}

fn exit_code(ended: anyhow::Result<()>, advice: Option<String>) -> ExitCode {
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        // Only commands that do nothing but print end in this way.
        Err(error) if output::is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            note(output::sentence(&error) + &advice.map(|advice| format!("; {advice}")).unwrap_or_default());
            if error.is::<CheckFailed>() {
                ExitCode::from(2)
            } else {
                ExitCode::FAILURE
            }
        }
    }
}
