//! Reads the two sides of a comparison or a clone. They can be in different clusters.

use super::command::DestinationArgs;
use super::paging::listed;
use crate::advice::advice;
use crate::connection::Connection;
use crate::frame::{Usage, connect};
use crate::namespace_ids::{self, Intent};
use crate::options::Options;
use crate::output::note;
use crate::progress::Progress;
use anyhow::{anyhow, ensure};
use futures_util::stream::{self, StreamExt};
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use muster_sdk::configs::{ConfigVersion, GrayRelease};
use muster_sdk::{Client, ConfigFilter};
use std::collections::BTreeMap;

const PARALLEL_READS: usize = 8;

/// The cluster and the namespace that get the copies.
pub(super) struct Destination {
    pub(super) client: Client,
    /// `None` if each configuration keeps the id of its namespace.
    pub(super) namespace: Option<NamespaceId>,
    /// That of `--to-context`.
    other: Option<Connection>,
}

impl Destination {
    pub(super) async fn open(to: &DestinationArgs, intent: Intent, source: &Connection) -> anyhow::Result<Self> {
        let other = match &to.to_context {
            Some(name) => Some(connect_to_context(name, source).await?),
            None => None,
        };
        let connection = other.as_ref().unwrap_or(source);
        let client = connection.client()?.with_strong_reads(!source.without_leader);
        let namespace = match (&to.to_namespace, &other) {
            (Some(text), _) => Some(namespace_ids::parse(text, &client).await?),
            (None, Some(other)) => namespace_of_context(source, other),
            (None, None) => None,
        };
        if let Some(id) = &namespace {
            namespace_ids::check(id, intent, connection, &client).await?;
        }
        Ok(Self {
            client,
            namespace,
            other,
        })
    }

    pub(super) fn is_source(&self, source: &Connection, namespace: &NamespaceId) -> bool {
        let is_same_cluster = self
            .other
            .as_ref()
            .is_none_or(|it| it.endpoints() == source.endpoints());
        is_same_cluster && self.namespace.as_ref().is_none_or(|it| it == namespace)
    }

    /// Explains a failed request to the destination. The usual advice would name the servers and the login of the source.
    pub(super) async fn explained<T>(&self, result: anyhow::Result<T>) -> anyhow::Result<T> {
        match (result, &self.other) {
            (Err(error), Some(other)) if error.is::<muster_sdk::Error>() => Err(match advice(&error, other).await {
                Some(advice) => anyhow!("at the target: {error:#}; {advice}"),
                None => anyhow!("at the target: {error:#}"),
            }),
            (result, _) => result,
        }
    }
}

/// No option or variable counts here, so that the token of the source never goes to the target.
async fn connect_to_context(name: &str, source: &Connection) -> anyhow::Result<Connection> {
    ensure!(
        !name.is_empty(),
        "--to-context is empty; name a context, or leave the option out"
    );
    let options = Options {
        context: Some(name.to_owned()),
        ..Options::only(source.output)
    };
    let connection = connect(options, Usage::Reads).await?;
    note(format!("the target is the context {name} ({})", connection.cluster()));
    Ok(connection)
}

/// The namespace of a context describes only that environment. One that the person has named counts for both sides, unless the
/// target has its own.
fn namespace_of_context(source: &Connection, target: &Connection) -> Option<NamespaceId> {
    let has_own = |it: &Connection| it.is_namespace_from_context && it.namespace != NamespaceId::public();
    (has_own(source) || has_own(target)).then(|| target.namespace.clone())
}

/// What one side has under a name.
pub(super) enum Stored {
    Present(Box<MainContent>),
    Absent,
    /// The login may not read it, so nobody knows whether it exists.
    Denied,
}

#[derive(Default)]
pub(super) struct MainContent {
    pub(super) draft: ConfigDraft,
    pub(super) revision: u64,
    pub(super) grays: Vec<GrayRelease>,
}

impl Stored {
    fn of(version: ConfigVersion, grays: Vec<GrayRelease>) -> Self {
        Self::Present(Box::new(MainContent {
            draft: version.value.into(),
            revision: version.revision,
            grays,
        }))
    }

    pub(super) fn main(&self) -> Option<&MainContent> {
        match self {
            Self::Present(main) => Some(main),
            Self::Absent | Self::Denied => None,
        }
    }
}

pub(super) type Configurations = BTreeMap<ConfigKey, Stored>;

pub(super) async fn list(
    namespace: &NamespaceId,
    filter: &ConfigFilter,
    client: &Client,
) -> anyhow::Result<Configurations> {
    let mut found = Configurations::new();
    for it in listed(namespace, filter, client).await? {
        let key = ConfigKey::parse(namespace.as_str(), &it.main.group, &it.main.id)?;
        found.insert(key, Stored::of(it.main, it.grays));
    }
    Ok(found)
}

/// Asks for each of `keys` that `known` lacks. A list leaves out what the login may not read, which must not count as absent.
pub(super) async fn complete(
    known: &mut Configurations,
    mut keys: Vec<ConfigKey>,
    client: &Client,
) -> anyhow::Result<()> {
    keys.retain(|key| !known.contains_key(key));
    let mut progress = Progress::new("read", keys.len());
    let ask = |key| async move { (client.config(&key).await, key) };
    let mut answers = stream::iter(keys).map(ask).buffered(PARALLEL_READS);
    while let Some((answer, key)) = answers.next().await {
        let stored = match answer {
            Ok(served) => {
                let grays = served.grays.into_iter().filter_map(|it| it.gray).collect();
                served.main.map_or(Stored::Absent, |main| Stored::of(main, grays))
            }
            Err(error) if error.is_denied() => Stored::Denied,
            Err(error) => return Err(error.into()),
        };
        known.insert(key, stored);
        progress.advance();
    }
    Ok(())
}
