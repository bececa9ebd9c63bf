//! Decides the cluster, the login and the namespace of a command (G17). Pure.
//!
//! - What is typed beats a variable, and a variable beats the current context.
//! - Flags and variables override single settings of a context, except variables that were set for another cluster.
//! - The login of a context goes only to the cluster of that context.
//! - If the person may have meant another target, the choice has a doubt. A write then refuses, and a read warns.

use crate::address::{Addresses, DEFAULT_PREFIX, DEFAULT_SERVER, Endpoint, listed, with_scheme};
use crate::connection::{Connection, Origin, Rank, Source, Sources};
use crate::context_file::{Context, Contexts};
use crate::options::Options;
use crate::tokens::Logins;
use anyhow::ensure;
use muster_model::NamespaceId;

pub(crate) struct Choice {
    /// It has the namespace `public` so far.
    pub(crate) connection: Connection,
    /// The text that names the namespace. Only the servers can explain one that is no id.
    pub(crate) namespace: Option<String>,
    /// Why the person may have meant another cluster.
    pub(crate) cluster_doubt: Option<String>,
    pub(crate) namespace_doubt: Option<String>,
}

/// A value that one of the sources offers.
type Offer<T> = Option<(T, Source)>;

#[derive(Clone, Copy)]
struct NamedContext<'c> {
    name: &'c str,
    settings: &'c Context,
    source: Source,
}

struct Cluster<'c> {
    addresses: Addresses,
    origin: Origin,
    source: Source,
    /// The context whose settings count.
    context: Option<NamedContext<'c>>,
    /// The context of `MUSTER_CONTEXT`, if `--server` has beaten it.
    beaten_context: Option<NamedContext<'c>>,
    doubt: Option<String>,
}

/// A script that names its servers does not depend on what its user has selected, nor on the file with the contexts.
pub(crate) fn needs_contexts(options: &Options) -> bool {
    options.context_name().is_some() || options.server.is_empty()
}

pub(crate) fn choose(options: &Options, contexts: &Contexts, logins: &Logins) -> anyhow::Result<Choice> {
    // `--context "$NAME"` with a variable that is not set would fall back to any other cluster.
    ensure!(
        options.context.as_deref() != Some("") || options.variables.context,
        "--context is empty; name a context, or leave the option out"
    );
    let context = named_context(options, contexts)?;
    let cluster = cluster(options, context)?;
    let has_foreign_variables = context.is_some_and(|it| has_foreign_variables(options, it, contexts));
    let prefix = prefix(options, &cluster.addresses, cluster.context);
    let endpoints = Endpoint::all(&cluster.addresses.servers, prefix);
    let (token, login_source) = token(options, has_foreign_variables, &cluster, &endpoints, logins).unzip();
    let (namespace, namespace_doubt) = namespace(options, has_foreign_variables, &cluster);
    let (namespace, namespace_source) = namespace.unzip();

    let settings = context.map(|it| it.settings);
    let ca = tls_files(
        options.ca.clone(),
        options.variables.ca && has_foreign_variables,
        settings.and_then(|it| it.ca.clone()),
    );
    let identity = tls_files(
        options.client_certificate.clone().zip(options.client_key.clone()),
        options.variables.client_certificate && has_foreign_variables,
        settings.and_then(|it| it.client_certificate.clone().zip(it.client_key.clone())),
    );
    ensure!(identity.is_none() || ca.is_some(), "--client-certificate needs --ca");

    let servers = &cluster.addresses.servers;
    let is_ca_typed = options.ca.is_some() && !options.variables.ca;
    ensure!(
        !is_ca_typed || cluster.addresses.has_schemes || servers.iter().any(|it| it.starts_with("https://")),
        "--ca is for TLS, which needs `--server {}`",
        with_scheme("https", servers)
    );
    let is_allowed_by_context =
        |it: NamedContext<'_>| it.settings.allows_plain_passwords && it.settings.has(&endpoints);
    let allows_plain_passwords = cluster.addresses.has_schemes || cluster.context.is_some_and(is_allowed_by_context);

    let context_source = cluster.context.map(|it| it.source);
    let connection = Connection {
        prefix: prefix.to_owned(),
        server: cluster.addresses.servers,
        allows_plain_passwords,
        responsive_server: None,
        origin: cluster.origin,
        sources: Sources {
            cluster: cluster.source,
            login: login_source,
            namespace: namespace_source.unwrap_or(Source::DEFAULT),
        },
        ca,
        identity,
        token,
        namespace: NamespaceId::public(),
        is_namespace_from_context: namespace_source.is_none() || namespace_source == context_source,
        group: options.group.clone(),
        is_group_typed: options.group.is_some() && !options.variables.group,
        without_leader: options.without_leader,
        output: options.output,
    };
    Ok(Choice {
        connection,
        namespace,
        cluster_doubt: cluster.doubt,
        namespace_doubt,
    })
}

/// Unlike a token, these files give no secret away. So those of another cluster are still better than none.
fn tls_files<T>(given: Option<T>, is_foreign: bool, of_context: Option<T>) -> Option<T> {
    if is_foreign {
        of_context.or(given)
    } else {
        given.or(of_context)
    }
}

fn offer<T>(value: Option<T>, source: Source) -> Offer<T> {
    value.map(|value| (value, source))
}

/// The first offer of the highest rank.
fn strongest<T, const N: usize>(offers: [Offer<T>; N]) -> Offer<T> {
    offers.into_iter().flatten().rev().max_by_key(|(_, source)| source.rank)
}

fn named_context<'c>(options: &'c Options, contexts: &'c Contexts) -> anyhow::Result<Option<NamedContext<'c>>> {
    let (name, source) = match (options.context_name(), contexts.current.as_deref()) {
        (Some(name), _) => (
            name,
            Source::of_option(options.variables.context, "--context", "MUSTER_CONTEXT"),
        ),
        (None, Some(name)) if needs_contexts(options) => (name, Source::CURRENT_CONTEXT),
        (None, _) => return Ok(None),
    };
    Ok(Some(NamedContext {
        name,
        settings: contexts.get(name)?,
        source,
    }))
}

fn prefix<'a>(options: &'a Options, addresses: &'a Addresses, context: Option<NamedContext<'a>>) -> &'a str {
    let named = options.prefix.as_deref().or(addresses.prefix.as_deref());
    named.unwrap_or(context.map_or(DEFAULT_PREFIX, |it| it.settings.prefix()))
}

/// Where these addresses lead together with the prefix of the context.
fn endpoints_in(context: NamedContext<'_>, addresses: &Addresses, options: &Options) -> Vec<Endpoint> {
    Endpoint::all(&addresses.servers, prefix(options, addresses, Some(context)))
}

/// Whether `--context` leads away from the cluster that the environment names. The other variables were probably set for that cluster.
fn has_foreign_variables(options: &Options, context: NamedContext<'_>, contexts: &Contexts) -> bool {
    if context.source.rank != Rank::Typed {
        return false;
    }
    if options.variables.server {
        let addresses = Addresses::parse(&options.server.join(","));
        // Without the prefix of the context: behind one proxy, the variable alone names another cluster.
        let endpoints = |it: &Addresses| Endpoint::all(&it.servers, prefix(options, it, None));
        return !addresses.is_ok_and(|it| context.settings.has(&endpoints(&it)));
    }
    let Some(name) = &options.variables.overridden_context else {
        return false;
    };
    let overridden = contexts.all.get(name).map(Context::endpoints).unwrap_or_default();
    !context.settings.endpoints().iter().any(|it| overridden.contains(it))
}

fn cluster<'c>(options: &Options, context: Option<NamedContext<'c>>) -> anyhow::Result<Cluster<'c>> {
    let server_option = Source::of_option(options.variables.server, "--server", "MUSTER_SERVER");
    let uses_server_option =
        !options.server.is_empty() && context.is_none_or(|it| server_option.rank >= it.source.rank);
    let servers = || Addresses::parse(&options.server.join(","));
    Ok(match (context, uses_server_option) {
        (None, false) => Cluster::alone(Addresses::parse(DEFAULT_SERVER)?, Origin::Default, Source::DEFAULT),
        (None, true) => Cluster::alone(servers()?, Origin::Named, server_option),
        (Some(context), false) => {
            let addresses = Addresses::parse(&context.settings.servers.join(","))?;
            if context.settings.has(&endpoints_in(context, &addresses, options)) {
                Cluster::of_context(context, addresses, context.source)
            } else {
                Cluster::redirected(context, addresses, Source::PREFIX, options)
            }
        }
        (Some(context), true) => {
            let addresses = servers()?;
            if context.settings.has(&endpoints_in(context, &addresses, options)) {
                Cluster::of_context(context, addresses, server_option)
            } else if server_option.rank > context.source.rank {
                Cluster::instead_of(context, addresses, server_option, options)
            } else {
                Cluster::redirected(context, addresses, server_option, options)
            }
        }
    })
}

/// The option `source` leads to `endpoints`, and the context leads elsewhere.
fn two_clusters(source: Source, endpoints: &[Endpoint], context: NamedContext<'_>) -> String {
    format!(
        "{} ({}) is not in the context {} of {} ({}); name only one of them",
        source.name,
        listed(endpoints),
        context.name,
        context.source.name,
        listed(&context.settings.endpoints()),
    )
}

impl<'c> Cluster<'c> {
    fn of_context(context: NamedContext<'c>, addresses: Addresses, source: Source) -> Self {
        Self {
            context: Some(context),
            ..Self::alone(addresses, Origin::Context(context.name.to_owned()), source)
        }
    }

    /// The option `source` leads away from the cluster of the context. Its settings count, but not its login.
    fn redirected(context: NamedContext<'c>, addresses: Addresses, source: Source, options: &Options) -> Self {
        let doubt = two_clusters(source, &endpoints_in(context, &addresses, options), context);
        Self {
            context: Some(context),
            doubt: (source.rank == context.source.rank).then_some(doubt),
            ..Self::alone(addresses, Origin::Named, source)
        }
    }

    /// `--server` beats `MUSTER_CONTEXT`.
    fn instead_of(context: NamedContext<'c>, addresses: Addresses, source: Source, options: &Options) -> Self {
        let with_context = prefix(options, &addresses, Some(context));
        let loses_prefix = with_context != prefix(options, &addresses, None);
        let doubt = format!(
            "--server is not in the context {}, whose prefix is {with_context}; choose one with --server-prefix",
            context.name
        );
        Self {
            beaten_context: Some(context),
            doubt: loses_prefix.then_some(doubt),
            ..Self::alone(addresses, Origin::Named, source)
        }
    }

    fn alone(addresses: Addresses, origin: Origin, source: Source) -> Self {
        Self {
            addresses,
            origin,
            source,
            context: None,
            beaten_context: None,
            doubt: None,
        }
    }

    fn setting<T>(&self, read: impl Fn(&Context) -> Option<T>) -> Offer<T> {
        let context = self.context?;
        offer(read(context.settings), context.source)
    }
}

fn token(
    options: &Options,
    has_foreign_variables: bool,
    cluster: &Cluster<'_>,
    endpoints: &[Endpoint],
    logins: &Logins,
) -> Offer<String> {
    let is_foreign = options.variables.token && has_foreign_variables;
    let given = options.token.clone().filter(|_| !is_foreign);
    let find = |context| logins.find(context, endpoints).map(|login| login.token.clone());
    let stored = match &cluster.origin {
        Origin::Context(name) => cluster.setting(|_| find(Some(name.as_str()))),
        Origin::Default | Origin::Named => offer(find(None), Source::LAST_LOGIN),
    };
    let source = Source::of_option(options.variables.token, "--token", "MUSTER_TOKEN");
    offer(given, source).or(stored)
}

/// Returns the namespace, and the reason if the user may have meant another one. Variables are foreign if they were set for another
/// cluster than the chosen one.
fn namespace(options: &Options, has_foreign_variables: bool, cluster: &Cluster<'_>) -> (Offer<String>, Option<String>) {
    let is_foreign = options.variables.namespace && has_foreign_variables;
    let given = options.namespace.clone().filter(|_| !is_foreign);
    let chosen = strongest([
        offer(
            given,
            Source::of_option(options.variables.namespace, "--namespace", "MUSTER_NAMESPACE"),
        ),
        offer(cluster.addresses.namespace.clone(), cluster.source),
    ])
    .or_else(|| cluster.setting(|it| it.namespace.clone()));
    let doubt = match &chosen {
        Some((id, source)) => {
            overruled_variable(options, id, *source).or_else(|| overruled_option(cluster, id, *source))
        }
        None => overruled_context(cluster).or_else(|| overruled_variable(options, "public", cluster.source)),
    };
    (chosen, doubt)
}

/// The variable would beat the namespace of `--context`, and a write that is meant for a test could go to production.
fn overruled_option(cluster: &Cluster<'_>, id: &str, source: Source) -> Option<String> {
    let context = cluster.context.filter(|it| it.source.rank > source.rank)?;
    let own = context.settings.namespace.as_ref().filter(|own| *own != id)?;
    Some(format!(
        "--context has the namespace {own}, but {} is {id}; choose one with --namespace",
        source.name
    ))
}

/// `--server` has replaced the current context. Its user may still expect the context's namespace, and would get `public`.
fn overruled_context(cluster: &Cluster<'_>) -> Option<String> {
    let context = cluster.beaten_context?;
    let id = context.settings.namespace.as_ref().filter(|id| *id != "public")?;
    Some(format!(
        "--server is not in the context {}, whose namespace is {id}, so the default is public; choose one with --namespace",
        context.name
    ))
}

/// The variable has lost against an option that names a cluster. Its user may expect it to count.
fn overruled_variable(options: &Options, id: &str, source: Source) -> Option<String> {
    if !options.variables.namespace {
        return None;
    }
    let variable = options.namespace.as_ref().filter(|it| !it.is_empty() && *it != id)?;
    Some(format!(
        "{} leads to the namespace {id}, but MUSTER_NAMESPACE is {variable}; choose one with --namespace",
        source.name
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONTEXTS: &str = r#"{"current": "prod", "contexts": {
        "prod": {"servers": ["https://p:1", "https://q:1"], "prefix": "/prod", "namespace": "shop", "ca": "own"},
        "dev": {"servers": ["t:1"], "namespace": "dev"},
        "test": {"servers": ["t:1"]}}}"#;
    const LOGINS: &str = "@login2 7 https://p:1/prod,https://q:1/prod prod of-prod\n@login2 7 x:1 of-x";

    /// A name in capitals stands for a variable.
    fn choice(line: &str) -> Choice {
        let mut options = Options::default();
        for (name, value) in line.split(' ').filter_map(|word| word.split_once('=')) {
            let given = (Some(value.to_owned()), name == name.to_uppercase());
            match &*name.to_lowercase() {
                "context" if options.context.is_some() => options.variables.overridden_context = given.0,
                "context" => (options.context, options.variables.context) = given,
                "ca" => (options.ca, options.variables.ca) = (Some(value.into()), given.1),
                "token" => (options.token, options.variables.token) = given,
                "ns" => (options.namespace, options.variables.namespace) = given,
                "prefix" => options.prefix = given.0,
                _ => (options.server, options.variables.server) = (vec![value.to_owned()], given.1),
            }
        }
        let contexts = serde_json::from_str(CONTEXTS).unwrap();
        choose(&options, &contexts, &Logins::parse(LOGINS, &contexts)).unwrap()
    }

    /// Returns cluster, token and namespace, and `?` for a doubt.
    fn chosen(line: &str) -> String {
        let choice = choice(line);
        let doubt = choice.namespace_doubt.or(choice.cluster_doubt).map_or("", |_| " ?");
        let [token, namespace] = [choice.connection.token(), choice.namespace].map(crate::output::or_dash);
        format!("{} {token} {namespace}{doubt}", choice.connection.endpoints()[0])
    }

    #[test]
    fn what_is_typed_beats_a_variable_and_that_beats_the_current_context() {
        for (line, expected) in [
            ("", "https://p:1/prod of-prod shop"),
            ("NS=a TOKEN=b", "https://p:1/prod b a"),
            ("CONTEXT=test", "t:1 - -"),
            ("CONTEXT=prod NS=a TOKEN=b", "https://p:1/prod b a"),
            ("SERVER=x:1", "x:1 of-x -"),
            ("server=x:1 NS=a TOKEN=b", "x:1 b a"),
            ("server=x:1 CONTEXT=test", "x:1 of-x -"),
            ("context=test SERVER=x:1", "t:1 - -"),
            ("context=test SERVER=", "t:1 - -"),
            ("context=test NS=a TOKEN=b", "t:1 b a"),
            ("context=prod TOKEN=b", "https://p:1/prod b shop"),
            ("context=prod ns=a token=b", "https://p:1/prod b a"),
        ] {
            assert_eq!(chosen(line), expected, "{line}");
        }
    }

    #[test]
    fn a_token_stays_with_its_cluster_and_two_targets_are_a_doubt() {
        for (line, expected) in [
            ("context=prod server=https://q:1", "https://q:1/prod of-prod shop"),
            ("context=prod server=q:1", "q:1/prod - shop ?"),
            (
                "context=prod server=https://q:1,https://r:1",
                "https://q:1/prod - shop ?",
            ),
            ("context=prod server=https://p:1/dev", "https://p:1/dev - shop ?"),
            ("context=prod prefix=/dev", "https://p:1/dev - shop ?"),
            ("CONTEXT=", "https://p:1/prod of-prod shop"),
            ("prefix=/dev", "https://p:1/dev - shop"),
            ("server=x:1/dev", "x:1/dev - -"),
            ("CONTEXT=test SERVER=x:1", "x:1 of-x - ?"),
            ("context=test SERVER=x:1 TOKEN=b", "t:1 - -"),
            (
                "context=prod SERVER=https://p:1 TOKEN=b",
                "https://p:1/prod of-prod shop",
            ),
            ("context=test SERVER=t:1 TOKEN=b", "t:1 b -"),
            ("context=test SERVER=x:1 NS=a", "t:1 - - ?"),
            ("context=prod NS=a", "https://p:1/prod of-prod a ?"),
            ("context=test CONTEXT=prod TOKEN=b", "t:1 - -"),
            ("context=test CONTEXT=prod NS=a", "t:1 - - ?"),
            ("context=test CONTEXT=dev TOKEN=b", "t:1 b -"),
            ("server=x:1 CONTEXT=dev", "x:1 of-x - ?"),
            ("server=x:1 CONTEXT=dev ns=a", "x:1 of-x a"),
            ("server=x:1 CONTEXT=prod ns=a", "x:1 of-x a ?"),
            ("server=x:1/nacos CONTEXT=prod ns=a", "x:1 of-x a"),
            ("context=prod NS=shop", "https://p:1/prod of-prod shop"),
            ("server=x:1?namespace=b NS=a", "x:1 of-x b ?"),
        ] {
            assert_eq!(chosen(line), expected, "{line}");
        }
    }

    #[test]
    fn only_a_variable_for_the_same_cluster_replaces_the_authority_of_a_context() {
        for (line, file) in [
            ("context=prod CA=a", "a"),
            ("context=prod CONTEXT=test CA=a", "own"),
            ("CONTEXT=prod server=x:1", "own"),
        ] {
            assert_eq!(choice(line).connection.ca, Some(file.into()), "{line}");
        }
    }
}
