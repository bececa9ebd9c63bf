//! Explains why a command finds nothing: it looks in other groups and namespaces, and for similar names.

use crate::connection::Connection;
use crate::output::{Format, counted, note};
use crate::spelling::nearest;
use muster_model::{ConfigKey, NamespaceId, ServiceKey};
use muster_sdk::answers::ServiceDetail;
use muster_sdk::{Client, ConfigFilter, Error, NamespaceSummary};
use std::fmt;
use std::time::Duration;

/// A hint is not worth a longer wait.
const SEARCH_WAIT: Duration = Duration::from_secs(3);
/// The most other namespaces that are searched or named.
const NAMESPACES_MAX: usize = 10;
/// The most pages of services that are searched in the namespace of the command. In others it is one.
const PAGES_MAX: u64 = 5;
const PAGE_SIZE: u64 = 1_000;

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Service,
    Config,
}

impl Kind {
    fn count_in(self, namespace: &NamespaceSummary) -> u64 {
        match self {
            Kind::Service => namespace.services,
            Kind::Config => namespace.configurations,
        }
    }
}

/// The error if what a command names does not exist.
#[derive(Debug)]
pub(crate) enum Missing {
    Service(ServiceKey),
    Config(ConfigKey),
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Missing::Service(service) => write!(f, "service {service} does not exist"),
            Missing::Config(key) => write!(f, "there is no configuration {key}"),
        }
    }
}

impl std::error::Error for Missing {}

/// Namespace, group and name.
type Place = [String; 3];

impl Missing {
    /// Says where the name exists, or which similar one does.
    pub(crate) async fn hint(&self, client: &Client) -> Option<String> {
        let search = tokio::time::timeout(SEARCH_WAIT, self.search(client));
        search.await.ok()?.ok()?
    }

    async fn search(&self, client: &Client) -> anyhow::Result<Option<String>> {
        let (kind, namespace, wanted) = match self {
            Missing::Service(it) => (Kind::Service, it.namespace(), [it.group().as_str(), it.name().as_str()]),
            Missing::Config(it) => (Kind::Config, &it.namespace, [it.group.as_str(), it.id.as_str()]),
        };
        let [group, name] = wanted;
        let mut near = places(kind, namespace, name, true, client).await?;
        near.retain(|place| place[1..] != [group, name]);
        if let Some(place) = near.iter().find(|place| place[2] == name) {
            return Ok(Some(format!("it exists in group {}: {}", place[1], place.join("/"))));
        }
        let all = client.namespace_summaries().await?;
        let others = all
            .iter()
            .filter(|it| it.id != namespace.as_str() && kind.count_in(it) > 0);
        for other in others.take(NAMESPACES_MAX) {
            let found = places(kind, &NamespaceId::parse(&other.id)?, name, false, client).await?;
            if let Some(place) = found.iter().find(|place| place[2] == name) {
                return Ok(Some(format!(
                    "it exists in namespace {}: {}",
                    other.id,
                    place.join("/")
                )));
            }
        }
        let similar = nearest(name, near.iter().map(|place| (&*place[2], place)));
        Ok(similar.map(|place| format!("did you mean {}?", place.join("/"))))
    }
}

/// Returns a bounded part of a namespace, in which `name` is if the servers can search for it.
async fn places(
    kind: Kind,
    namespace: &NamespaceId,
    name: &str,
    is_own: bool,
    client: &Client,
) -> Result<Vec<Place>, Error> {
    let mut found = Vec::new();
    match kind {
        Kind::Service => {
            for number in 1..=if is_own { PAGES_MAX } else { 1 } {
                let page = client.services(namespace, None, number, PAGE_SIZE).await?;
                found.extend(page.services.into_iter().map(|it| [it.namespace, it.group, it.name]));
                if found.len() as u64 >= page.total {
                    break;
                }
            }
        }
        Kind::Config => {
            for id in [name].into_iter().chain(is_own.then_some("")) {
                let filter = ConfigFilter {
                    id: id.to_owned(),
                    ..ConfigFilter::default()
                };
                let page = client.config_page(namespace, &filter, 0).await?.configs.into_iter();
                found.extend(page.map(|it| [namespace.to_string(), it.main.group, it.main.id]));
            }
        }
    }
    Ok(found)
}

/// Returns the service, or the error [`Missing`].
pub(crate) async fn find_service(client: &Client, service: &ServiceKey) -> anyhow::Result<ServiceDetail> {
    match client.service(service).await {
        Err(error) if error.is_not_found() => Err(Missing::Service(service.clone()).into()),
        found => Ok(found?),
    }
}

/// For commands that succeed without the service: tells a person if it exists elsewhere.
pub(crate) async fn note_if_elsewhere(service: &ServiceKey, connection: &Connection, client: &Client) {
    if connection.output == Format::Table
        && let Ok(Err(error)) = tokio::time::timeout(SEARCH_WAIT, find_service(client, service)).await
        && let Some(missing) = error.downcast_ref::<Missing>()
        && let Some(hint) = missing.hint(client).await
    {
        note(format!("{missing}; {hint}"));
    }
}

/// Tells a person why the list of a namespace, or of all, is empty.
pub(crate) async fn note_empty(kind: Kind, namespace: Option<&NamespaceId>, connection: &Connection, client: &Client) {
    if connection.output == Format::Table
        && let Ok(all) = client.namespace_summaries().await
    {
        note(why_empty(
            kind,
            namespace.map(NamespaceId::as_str),
            &all,
            connection.token().is_some(),
        ));
    }
}

fn why_empty(kind: Kind, namespace: Option<&str>, all: &[NamespaceSummary], has_login: bool) -> String {
    let (noun, filters) = match kind {
        Kind::Service => ("service", "--group or --page"),
        Kind::Config => ("configuration", "--group, the pattern or another filter"),
    };
    let place = namespace.map_or("the cluster".to_owned(), |id| format!("the namespace {id}"));
    let filled = all.iter().filter(|it| kind.count_in(it) > 0);
    let (own, others): (Vec<_>, Vec<_>) = filled.partition(|it| namespace.is_none_or(|id| id == it.id));
    let count: u64 = own.iter().map(|it| kind.count_in(it)).sum();
    if count > 0 {
        return format!("{place} has {}, but {filters} leaves none", counted(count, noun));
    }
    let limit = if has_login { " that you may read" } else { "" };
    let others: Vec<_> = others.iter().take(NAMESPACES_MAX).map(|it| &*it.id).collect();
    match others.is_empty() {
        true => format!("{place} has no {noun}s{limit}"),
        false => format!(
            "{place} has no {noun}s{limit}; -A lists those of other namespaces: {}",
            others.join(", ")
        ),
    }
}
