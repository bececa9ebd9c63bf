//! Decides the cluster, the login and the namespace of a command (G17). Pure.
//!
//! - What is typed beats a variable, and a variable beats the current context.
//! - The settings of a context or of a URL have the rank of the option that names it. Within a rank, the single option wins.
//! - The login of a context goes only to the cluster of that context.
//! - If the person may have meant another target, the choice has a doubt, and a command that writes refuses.

use crate::address::{Addresses, DEFAULT_PREFIX, DEFAULT_SERVER, Endpoint, listed};
use crate::connection::{Connection, Origin, Source, Sources};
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
    /// Whether `MUSTER_SERVER` names another cluster, for which the other variables were probably set, too.
    has_foreign_variables: bool,
    doubt: Option<String>,
}

/// A script that names its servers does not depend on what its user has selected, nor on the file with the contexts.
pub(crate) fn needs_contexts(options: &Options) -> bool {
    options.context_name().is_some() || options.server.is_empty()
}

pub(crate) fn choose(options: &Options, contexts: &Contexts, logins: &Logins) -> anyhow::Result<Choice> {
    let cluster = cluster(options, named_context(options, contexts)?)?;
    let prefix = prefix(options, &cluster.addresses, cluster.context);
    let endpoints = Endpoint::all(&cluster.addresses.servers, prefix);
    let (token, login_source) = token(options, &cluster, &endpoints, logins).unzip();
    let (namespace, namespace_doubt) = namespace(options, &cluster);
    let (namespace, namespace_source) = namespace.unzip();

    let ca_source = Source::of_option(options.variables.ca, "--ca", "MUSTER_CA");
    let ca = strongest([
        offer(options.ca.clone(), ca_source),
        cluster.setting(|it| it.ca.clone()),
    ]);
    let identity_source = Source::of_option(
        options.variables.client_certificate,
        "--client-certificate",
        "MUSTER_CLIENT_CERTIFICATE",
    );
    let identity = strongest([
        offer(
            options.client_certificate.clone().zip(options.client_key.clone()),
            identity_source,
        ),
        cluster.setting(|it| it.client_certificate.clone().zip(it.client_key.clone())),
    ]);
    ensure!(identity.is_none() || ca.is_some(), "--client-certificate needs --ca");

    let context_source = cluster.context.map(|it| it.source);
    let connection = Connection {
        prefix: prefix.to_owned(),
        server: cluster.addresses.servers,
        origin: cluster.origin,
        sources: Sources {
            cluster: cluster.source,
            login: login_source,
            namespace: namespace_source.unwrap_or(Source::DEFAULT),
        },
        ca: ca.map(|(file, _)| file),
        identity: identity.map(|(files, _)| files),
        token,
        namespace: NamespaceId::public(),
        is_namespace_from_context: namespace_source.is_none() || namespace_source == context_source,
        group: options.group.clone(),
        output: options.output,
    };
    Ok(Choice {
        connection,
        namespace,
        cluster_doubt: cluster.doubt,
        namespace_doubt,
    })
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

fn cluster<'c>(options: &Options, context: Option<NamedContext<'c>>) -> anyhow::Result<Cluster<'c>> {
    let has_servers = !options.server.is_empty();
    let servers = Addresses::parse(&options.server.join(","));
    let source = Source::of_option(options.variables.server, "--server", "MUSTER_SERVER");
    let Some(context) = context else {
        return Ok(match has_servers {
            true => Cluster::alone(servers?, Origin::Named, source),
            false => Cluster::alone(Addresses::parse(DEFAULT_SERVER)?, Origin::Default, Source::DEFAULT),
        });
    };
    let endpoints = |it: &Addresses| Endpoint::all(&it.servers, prefix(options, it, Some(context)));
    let is_of_context = |it: &Addresses| context.settings.has(&endpoints(it));

    let uses_servers = has_servers && source.rank >= context.source.rank;
    let has_foreign_variables = has_servers && !uses_servers && !servers.as_ref().is_ok_and(is_of_context);
    // `rival` is the option that can lead away from the cluster of the context.
    let (addresses, rival) = match uses_servers {
        true => (servers?, source),
        false => (Addresses::parse(&context.settings.servers.join(","))?, Source::PREFIX),
    };
    let (origin, source, doubt) = if is_of_context(&addresses) {
        let source = if uses_servers { source } else { context.source };
        (Origin::Context(context.name.to_owned()), source, None)
    } else if uses_servers && rival.rank > context.source.rank {
        return Ok(Cluster::alone(addresses, Origin::Named, rival));
    } else {
        let doubt = format!(
            "{} ({}) replaces the servers and the login of the context {} ({}); name only one cluster",
            rival.name,
            listed(&endpoints(&addresses)),
            context.name,
            listed(&context.settings.endpoints()),
        );
        (
            Origin::Named,
            rival,
            (rival.rank == context.source.rank).then_some(doubt),
        )
    };
    Ok(Cluster {
        addresses,
        origin,
        source,
        context: Some(context),
        has_foreign_variables,
        doubt,
    })
}

impl Cluster<'_> {
    fn alone(addresses: Addresses, origin: Origin, source: Source) -> Self {
        Self {
            addresses,
            origin,
            source,
            context: None,
            has_foreign_variables: false,
            doubt: None,
        }
    }

    fn setting<T>(&self, read: impl Fn(&Context) -> Option<T>) -> Offer<T> {
        let context = self.context?;
        offer(read(context.settings), context.source)
    }
}

fn token(options: &Options, cluster: &Cluster<'_>, endpoints: &[Endpoint], logins: &Logins) -> Offer<String> {
    let is_foreign = options.variables.token && cluster.has_foreign_variables;
    let given = options.token.clone().filter(|_| !is_foreign);
    let find = |context| logins.find(context, endpoints).map(|login| login.token.clone());
    let stored = match &cluster.origin {
        Origin::Context(name) => cluster.setting(|_| find(Some(name.as_str()))),
        Origin::Default | Origin::Named => offer(find(None), Source::LAST_LOGIN),
    };
    strongest([
        offer(
            given,
            Source::of_option(options.variables.token, "--token", "MUSTER_TOKEN"),
        ),
        stored,
    ])
}

/// Returns the namespace, and the doubt about it.
fn namespace(options: &Options, cluster: &Cluster<'_>) -> (Offer<String>, Option<String>) {
    let is_foreign = options.variables.namespace && cluster.has_foreign_variables;
    let given = options.namespace.clone().filter(|_| !is_foreign);
    let chosen = strongest([
        offer(
            given,
            Source::of_option(options.variables.namespace, "--namespace", "MUSTER_NAMESPACE"),
        ),
        offer(cluster.addresses.namespace.clone(), cluster.source),
        cluster.setting(|it| it.namespace.clone()),
    ]);
    // The variable has lost against an option that names a cluster. Its user may expect it to count, as it did in version 0.4.0.
    let (id, source) = chosen.clone().unwrap_or(("public".to_owned(), cluster.source));
    let variable = options
        .namespace
        .as_ref()
        .filter(|it| options.variables.namespace && !it.is_empty());
    let doubt = variable.filter(|variable| **variable != id).map(|variable| {
        format!(
            "{} leads to the namespace {id}, but MUSTER_NAMESPACE is {variable}; choose one with --namespace",
            source.name
        )
    });
    (chosen, doubt)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONTEXTS: &str = r#"{"current": "prod", "contexts": {
        "prod": {"servers": ["https://p:1", "https://q:1"], "prefix": "/prod", "namespace": "shop"},
        "test": {"servers": ["t:1"]}}}"#;
    const LOGINS: &str = "@login2 7 https://p:1/prod,https://q:1/prod prod of-prod\nx:1 of-x";

    /// A name in capitals stands for a variable. Returns cluster, token and namespace, and `?` for a doubt.
    fn chosen(line: &str) -> String {
        let mut options = Options::default();
        for (name, value) in line.split(' ').filter_map(|word| word.split_once('=')) {
            let given = (Some(value.to_owned()), name == name.to_uppercase());
            match &*name.to_lowercase() {
                "context" => (options.context, options.variables.context) = given,
                "token" => (options.token, options.variables.token) = given,
                "ns" => (options.namespace, options.variables.namespace) = given,
                "prefix" => options.prefix = given.0,
                _ => (options.server, options.variables.server) = (vec![value.to_owned()], given.1),
            }
        }
        let contexts = serde_json::from_str(CONTEXTS).unwrap();
        let choice = choose(&options, &contexts, &Logins::parse(LOGINS, &contexts)).unwrap();
        let doubt = choice.cluster_doubt.or(choice.namespace_doubt).map_or("", |_| " ?");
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
            ("server=x:1 CONTEXT=prod", "x:1 of-x -"),
            ("context=test SERVER=x:1", "t:1 - -"),
            ("context=test SERVER=", "t:1 - -"),
            ("context=test NS=a TOKEN=b", "t:1 b a"),
            ("context=prod TOKEN=b", "https://p:1/prod of-prod shop"),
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
            ("prefix=/dev", "https://p:1/dev - shop"),
            ("server=x:1/dev", "x:1/dev - -"),
            ("CONTEXT=test SERVER=x:1", "x:1 of-x - ?"),
            ("context=test SERVER=x:1 TOKEN=b", "t:1 - -"),
            ("context=test SERVER=t:1 TOKEN=b", "t:1 b -"),
            ("context=test SERVER=x:1 NS=a", "t:1 - - ?"),
            ("context=prod NS=a", "https://p:1/prod of-prod shop ?"),
            ("context=prod NS=shop", "https://p:1/prod of-prod shop"),
            ("server=x:1?namespace=b NS=a", "x:1 of-x b ?"),
        ] {
            assert_eq!(chosen(line), expected, "{line}");
        }
    }
}
