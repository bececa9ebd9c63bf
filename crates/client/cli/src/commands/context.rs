//! `muster context`: names clusters, and selects the one that commands use.

use crate::address::{Addresses, DEFAULT_SERVER, listed};
use crate::context_file::{Context, Contexts};
use crate::options::{context_in_environment, variable_that_beats};
use crate::output::{Output, Table, note, or_dash};
use crate::tokens::{Claims, Logins};
use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use muster_model::NamespaceId;
use muster_runtime::Clock;
use serde_json::json;
use std::path::PathBuf;

const NAME_CHARS_MAX: usize = 200;

#[derive(Clone, Debug, Subcommand)]
pub enum ContextCommand {
    /// Give a cluster a name. If you have logged in to it, the context gets that login
    #[command(mut_arg("server", |server| server.required(true)))]
    Add {
        /// The name of the context
        name: String,
        #[command(flatten)]
        settings: Settings,
    },
    /// Change the given settings of a context, such as its namespace
    Set {
        /// The name of the context [default: that in MUSTER_CONTEXT, or the current one]
        name: Option<String>,
        #[command(flatten)]
        settings: Settings,
    },
    /// Select the context of all commands that have neither --context nor --server
    Use {
        /// The name of the context
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Select none, so that commands go to 127.0.0.1:8848
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// List the contexts
    List,
    /// Remove a context
    #[command(alias = "delete")]
    Remove {
        /// The name of the context
        name: String,
    },
}

/// No environment variable sets them, so that none changes a context unnoticed.
#[derive(Clone, Debug, Args)]
pub struct Settings {
    /// The servers of the cluster, separated by commas: host, host:port or a URL
    #[arg(long)]
    server: Vec<String>,
    /// The prefix of all paths on the servers [default: the path in --server, or /nacos]
    #[arg(long = "server-prefix", value_name = "PREFIX")]
    prefix: Option<String>,
    /// A PEM file with the certificate authority of https servers
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// A PEM file with a certificate, for servers that require one
    #[arg(long, value_name = "FILE", requires = "client_key")]
    client_certificate: Option<PathBuf>,
    /// A PEM file with the private key of that certificate
    #[arg(long, value_name = "FILE", requires = "client_certificate")]
    client_key: Option<PathBuf>,
    /// The id of the namespace [default: public]
    #[arg(long, short)]
    namespace: Option<String>,
}

impl Settings {
    fn apply(self, context: &mut Context) -> anyhow::Result<()> {
        let mut addresses = Addresses::default();
        if !self.server.is_empty() {
            addresses = Addresses::parse(&self.server.join(","))?;
            context.servers = addresses.servers;
            context.allows_plain_passwords =
                addresses.has_schemes && context.servers.iter().any(|it| !it.starts_with("https://"));
        }
        context.prefix = self.prefix.or(addresses.prefix).or(context.prefix.take());
        if let Some(namespace) = self.namespace.or(addresses.namespace) {
            context.namespace = Some(NamespaceId::parse(&namespace)?.to_string());
        }
        for (given, stored) in [
            (self.ca, &mut context.ca),
            (self.client_certificate, &mut context.client_certificate),
            (self.client_key, &mut context.client_key),
        ] {
            if let Some(file) = given {
                ensure!(file.is_file(), "there is no file {}", file.display());
                // Later commands run in other folders.
                *stored = Some(std::path::absolute(file)?);
            }
        }
        ensure!(
            context.client_key.is_none() || context.ca.is_some(),
            "--client-certificate needs --ca"
        );
        Ok(())
    }
}

pub(crate) fn run(command: ContextCommand, output: &mut Output) -> anyhow::Result<()> {
    let done = match command {
        ContextCommand::List => return list(&Contexts::load()?, output),
        ContextCommand::Add { name, settings } => change(&name, |contexts| add(contexts, &name, settings))?,
        ContextCommand::Set { name, settings } => {
            let name = name.or(context_in_environment()).or(Contexts::load()?.current);
            let name = name.context("there is no current context, so name one")?;
            change(&name, |contexts| set(contexts, &name, settings))?
        }
        ContextCommand::Use { name, .. } => Contexts::update(|contexts| select(contexts, name))?,
        ContextCommand::Remove { name } => change(&name, |contexts| remove(contexts, &name))?,
    };
    output.done(&done)
}

/// Changes a context. If that leads it to another cluster, it gets the last login there in place of its own.
fn change(name: &str, edit: impl FnOnce(&mut Contexts) -> anyhow::Result<String>) -> anyhow::Result<String> {
    // Moves a token in the old format out of the context, while that still tells its cluster.
    Logins::update(|_| {})?;
    let (before, done, after) = Contexts::update(|contexts| {
        let before = contexts.all.get(name).cloned();
        let done = edit(contexts)?;
        Ok((before, done, contexts.all.get(name).map(Context::endpoints)))
    })?;
    match (before, after) {
        (Some(before), Some(after)) if before.has(&after) => {}
        (_, Some(after)) => Logins::update(|logins| match logins.find(None, &after) {
            Some(last) => logins.put(last.for_context(name, after)),
            None => logins.remove_of_context(name),
        })?,
        (_, None) => Logins::update(|logins| logins.remove_of_context(name))?,
    }
    Ok(done)
}

fn set(contexts: &mut Contexts, name: &str, settings: Settings) -> anyhow::Result<String> {
    let mut context = contexts.get(name)?.clone();
    settings.apply(&mut context)?;
    let done = format!("changed {}", described(name, &context));
    contexts.all.insert(name.to_owned(), context);
    Ok(done)
}

fn remove(contexts: &mut Contexts, name: &str) -> anyhow::Result<String> {
    contexts.get(name)?;
    contexts.all.remove(name);
    Ok(match contexts.current.as_deref() == Some(name) {
        true => format!("removed the context {name}; {}", select(contexts, None)?),
        false => format!("removed the context {name}"),
    })
}

fn add(contexts: &mut Contexts, name: &str, settings: Settings) -> anyhow::Result<String> {
    let is_allowed = |c: char| !c.is_whitespace() && !c.is_control();
    ensure!(
        (1..=NAME_CHARS_MAX).contains(&name.chars().count()) && name.chars().all(is_allowed),
        "the name of a context has 1 to {NAME_CHARS_MAX} characters, and no white space"
    );
    ensure!(
        !contexts.all.contains_key(name),
        "the context {name} exists already; `muster context set {name}` changes it"
    );
    let context = contexts.all.entry(name.to_owned()).or_default();
    settings.apply(context)?;
    Ok(format!(
        "added {}; `muster context use {name}` selects it",
        described(name, context)
    ))
}

fn select(contexts: &mut Contexts, name: Option<String>) -> anyhow::Result<String> {
    let target = match &name {
        Some(name) => described(name, contexts.get(name)?),
        None => format!("no context, and go to {DEFAULT_SERVER}"),
    };
    contexts.current = name;
    if let Some(variable) = variable_that_beats(contexts.current.as_deref()) {
        note(format!("{variable} is set, and wins until you unset it"));
        return Ok(format!("only commands without {variable} use {target}"));
    }
    for (variable, setting) in [("MUSTER_NAMESPACE", "namespace"), ("MUSTER_TOKEN", "login")] {
        if std::env::var_os(variable).is_some() {
            note(format!("{variable} is set, and gives the {setting} until you unset it"));
        }
    }
    Ok(format!("commands now use {target}"))
}

fn namespace_of(context: &Context) -> &str {
    context.namespace.as_deref().unwrap_or("public")
}

fn described(name: &str, context: &Context) -> String {
    format!(
        "the context {name} ({}, namespace {})",
        listed(&context.endpoints()),
        namespace_of(context)
    )
}

/// Shows no token.
fn list(contexts: &Contexts, output: &mut Output) -> anyhow::Result<()> {
    let logins = Logins::load();
    let now_ms = Clock::system().wall_ms();
    let (mut table, mut rows) = (
        Table::new(&["CURRENT", "NAME", "SERVERS", "NAMESPACE", "USER"]),
        Vec::new(),
    );
    for (name, context) in &contexts.all {
        let is_current = contexts.current.as_ref() == Some(name);
        let login = logins.find(Some(name), &context.endpoints());
        let claims = login.and_then(|login| Claims::of(&login.token));
        table.row(vec![
            (if is_current { "*" } else { "" }).to_owned(),
            name.clone(),
            listed(&context.endpoints()),
            namespace_of(context).to_owned(),
            or_dash(claims.as_ref().map(|claims| match claims.ends_ms() > now_ms {
                true => claims.sub.clone(),
                false => format!("{} (expired)", claims.sub),
            })),
        ]);
        rows.push(json!({
            "name": name, "current": is_current, "servers": context.servers, "prefix": context.prefix, "ca": context.ca,
            "client_certificate": context.client_certificate, "client_key": context.client_key, "namespace": namespace_of(context),
            "login_ends_ms": claims.as_ref().map(Claims::ends_ms), "user": claims.map(|claims| claims.sub),
        }));
    }
    output.show(&rows, |rows, output| {
        output.table(&table)?;
        if rows.is_empty() {
            note("there is no context; `muster context add` or `muster login USER --server ADDRESS` makes one");
        } else if let Some(variable) = variable_that_beats(contexts.current.as_deref()) {
            note(format!("{variable} is set, and wins until you unset it"));
        }
        Ok(())
    })
}
