//! What happens before and after every command: it finds the cluster, says which one it changes, and explains a failure.

use crate::advice::advice;
use crate::choice::{Choice, UnclearTarget, Unlisted, choose, needs_contexts};
use crate::connection::Connection;
use crate::context_file::Contexts;
use crate::namespace_ids;
use crate::options::Options;
use crate::output::{self, ask_or_warn, note};
use crate::same_cluster::{Evidence, first_in_cluster};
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
        return Ok(choose(
            &options,
            &Contexts::default(),
            &Logins::default(),
            Unlisted::OtherCluster,
        )?
        .connection);
    }
    let contexts = match needs_contexts(&options) {
        true => Contexts::load()?,
        false => Contexts::default(),
    };
    let logins = Logins::load_and_convert();
    let choice = choose_with_servers(options, &contexts, &logins).await?;
    // The namespace comes first, so that no question is followed by a refusal. A login uses none, but sends a password to its cluster.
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

/// As [`choose`], but asks the servers if the options name both a context and servers that it does not list.
async fn choose_with_servers(mut options: Options, contexts: &Contexts, logins: &Logins) -> anyhow::Result<Choice> {
    let apart = choose(&options, contexts, logins, Unlisted::OtherCluster)?;
    let Some(name) = apart.bypassed_context.clone().filter(|_| !options.server.is_empty()) else {
        return Ok(apart);
    };
    let Some(of_context) = connection_of_context(name, &options, contexts, logins) else {
        return Ok(apart);
    };

    // The prefix of the context can be that of a proxy, or that of the members themselves.
    let with_context = choose(&options, contexts, logins, Unlisted::SameCluster)?;
    let mut prefixes = vec![apart.connection.prefix.clone(), with_context.connection.prefix];
    prefixes.dedup();
    let mut together = Vec::new();
    for prefix in prefixes {
        options.prefix = Some(prefix);
        together.push(choose(&options, contexts, logins, Unlisted::SameCluster)?);
    }
    // If the context needs a login and has none, `MUSTER_TOKEN` is its login. Every command without `--server` sends it there.
    let variables = &options.variables;
    let is_for_context = variables.context && variables.token && !variables.server;
    let spare_token = options.token.filter(|_| is_for_context);
    let has_equal_ranks = variables.context == variables.server;
    Ok(match first_in_cluster(together, of_context, spare_token).await {
        None => apart,
        // Two clusters can have the same member names, and neither option overrides the other.
        Some((choice, Evidence::MemberNames)) if has_equal_ranks => Choice {
            cluster_doubt: apart.cluster_doubt,
            ..choice
        },
        Some((choice, _)) => choice,
    })
}

/// Leaves out the other options, because a token in them is meant for the named servers.
fn connection_of_context(name: String, options: &Options, contexts: &Contexts, logins: &Logins) -> Option<Connection> {
    let only_context = Options {
        context: Some(name),
        ..Options::only(options.output)
    };
    let choice = choose(&only_context, contexts, logins, Unlisted::OtherCluster).ok()?;
    Some(choice.connection)
}

fn tell_doubt(doubt: Option<UnclearTarget>, is_at_stake: bool) -> anyhow::Result<()> {
    match doubt {
        Some(UnclearTarget::Ambiguous(text)) if is_at_stake => anyhow::bail!("nothing is changed: {text}"),
        Some(UnclearTarget::Surprising(text)) if is_at_stake => ask_or_warn(text)?,
        Some(UnclearTarget::Ambiguous(text) | UnclearTarget::Surprising(text)) => note(text),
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
