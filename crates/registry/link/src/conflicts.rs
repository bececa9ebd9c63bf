//! Configurations that both sides had changed. The change at Nacos wins, and a record names the conflict until a person resolves it.
//! Also reads both sides of a conflict or of an undecided difference, for the person who decides.

use crate::merge::{CONFIG, MergeBase, PREFIX, StoredBase};
use crate::nacos::Source;
use crate::nacos::instances::NacosInstance;
use crate::node::Node;
use crate::{Error, betas, metrics, stored};
use muster_admin_model::migration::{Conflict, Difference, SideState};
use muster_config::Entry;
use muster_model::{ConfigKey, Instance, ServiceSettings};
use std::sync::Arc;

const START: &str = "conflict/";
const CONFLICTS_MAX: usize = 100_000;

/// Returns the newest version of the main content, which can be its removal.
pub(crate) fn last_write(node: &Node, key: &ConfigKey) -> Result<Option<Entry>, Error> {
    let history = node
        .parts
        .configs
        .history(&node.context(), key)
        .map_err(Error::failed)?;
    Ok(history.into_iter().map(|it| it.entry).find(|it| it.gray.is_none()))
}

/// Records that this version loses against the write of Nacos with this time and author.
pub(crate) async fn name(
    node: &Node,
    key: &ConfigKey,
    version: u64,
    (modified_ms, author): (Option<u64>, String),
) -> Result<(), Error> {
    let persistent = &node.parts.persistent;
    let stored = StoredBase::read(persistent, format!("{START}{key} {version}"));
    if stored.base.lost_version.is_some() {
        return Ok(());
    }
    if persistent.count(&format!("{PREFIX}{START}")) >= CONFLICTS_MAX {
        return Err(Error::failed("too many conflicts wait for `muster migrate resolve`"));
    }
    let record = MergeBase {
        lost_version: Some(version),
        modified_ms,
        author: Some(author),
        ..MergeBase::default()
    };
    stored.replace(record, persistent, node.deadline()).await?;
    metrics::CONFLICTS.inc();
    tracing::warn!(config = %key, version, "both sides have changed a configuration, and Nacos wins");
    Ok(())
}

fn key_of(name: &str) -> Option<ConfigKey> {
    ConfigKey::from_name(name.strip_prefix(START)?.rsplit_once(' ')?.0)
}

pub(crate) fn all(node: &Node) -> Vec<Conflict> {
    let row = |it: StoredBase| {
        Some(Conflict::new(
            it.name.clone(),
            it.state(),
            key_of(&it.name)?.to_string(),
            it.base.lost_version?,
        ))
    };
    StoredBase::all(&node.parts.persistent, START).filter_map(row).collect()
}

pub(crate) async fn forget(node: &Node, conflict: &Conflict) -> Result<(), Error> {
    let stored = StoredBase::read(&node.parts.persistent, conflict.name.clone());
    stored
        .replace(MergeBase::default(), &node.parts.persistent, node.deadline())
        .await
}

fn text([format, app, description, tags]: [&str; 4], content: &str) -> String {
    format!("# type: {format}; application: {app}; description: {description}; tags: {tags}\n{content}")
}

fn side_of(it: &Entry) -> SideState {
    // A removal has no content.
    let content =
        (!it.md5.is_empty()).then(|| text([&it.format, &it.app, &it.description, &it.tags], it.content.as_str()));
    SideState::new(
        content,
        (
            Some(it.modified_ms),
            format!("{} {}", it.author, it.source).trim().to_owned(),
        ),
    )
}

/// Returns what both sides have of the conflict or the undecided difference with this name.
pub(crate) async fn difference(node: &Node, source: &Arc<Source>, name: &str) -> Result<Difference, Error> {
    let (parts, context, base) = (
        &node.parts,
        node.context(),
        StoredBase::read(&node.parts.persistent, name.to_owned()).base,
    );
    let untimed = |text: Option<String>| SideState::new(text, Default::default());
    if let Some((key, lost)) = key_of(name).zip(base.lost_version) {
        let mut history = parts
            .configs
            .history(&context, &key)
            .map_err(Error::failed)?
            .into_iter()
            .rev()
            .map(|it| it.entry);
        let pruned = || Error::Failed(format!("version {lost} of {key} has left the history"));
        let own = history.find(|it| it.version == lost).ok_or_else(pruned)?;
        let winner = history.find(|it| it.gray.is_none()).and_then(|it| side_of(&it).text);
        let write = (base.modified_ms, base.author.unwrap_or_default());
        return Ok(Difference::new(side_of(&own), SideState::new(winner, write)));
    }
    let unknown = || {
        Error::Failed(format!(
            "{name:?} does not wait for a decision; see `muster migrate status`"
        ))
    };
    base.question.ok_or_else(unknown)?;
    let (nacos, mut other) = (source.connect_any().await?, None);
    if let Some(key) = name.strip_prefix(CONFIG).and_then(ConfigKey::from_name) {
        for tenant in nacos.tenants(&key) {
            other = other.or(nacos.config(tenant, &key, None).await?.map(|(it, _)| {
                let details = [&it.format, &it.app, &it.description, &it.tags];
                text(details.map(|detail| detail.as_deref().unwrap_or_default()), &it.content)
            }));
        }
        let own = last_write(node, &key)?.as_ref().map(side_of).unwrap_or_default();
        return Ok(Difference::new(
            own,
            SideState::new(other, nacos.history(&key).await?.last_write()),
        ));
    }
    if let Some(key) = name.strip_prefix(betas::START).and_then(ConfigKey::from_name) {
        for tenant in nacos.tenants(&key) {
            other = other.or(nacos.beta(tenant, &key).await?.map(|(it, _)| it.content));
        }
        let beta = parts
            .configs
            .grays(&context, &key)
            .map_err(Error::failed)?
            .into_iter()
            .find(Entry::is_beta);
        let mut own = beta.as_ref().map(side_of).unwrap_or_default();
        own.text = beta.map(|it| it.content.as_str().to_owned());
        return Ok(Difference::new(own, untimed(other)));
    }
    let service = stored::service_of(name).ok_or_else(unknown)?;
    let (own, other) = (parts.persistent.service(&service), nacos.service(&service).await?);
    if name.starts_with(stored::SETTINGS) {
        let text = |it: &ServiceSettings| format!("{it:#?}\n");
        let other = other.and_then(|it| it.settings.ok());
        return Ok(Difference::new(
            untimed(own.map(|it| text(&it.settings))),
            untimed(other.as_ref().map(text)),
        ));
    }
    let text = |it: &Instance| {
        let listed = NacosInstance {
            healthy: true,
            ..NacosInstance::of(it)
        };
        (stored::base_name(&service, &it.key) == name).then(|| format!("{:#}\n", serde_json::json!(listed)))
    };
    let other = other
        .iter()
        .flat_map(|it| &it.instances)
        .find_map(|it| text(&it.parse().ok()?));
    let own = own.iter().flat_map(|it| it.instances.values()).find_map(|it| text(it));
    Ok(Difference::new(untimed(own), untimed(other)))
}
