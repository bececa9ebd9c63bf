//! Finds the configurations that a visitor searches for, or has selected.

use crate::request::forms::ListForm;
use crate::request::visit::Visit;
use muster_config::{Entry, Page, Search};
use muster_http::failure::Failure;
use muster_model::{ConfigKey, NamespaceId, matches_wildcards};
use muster_wire::Refusal;

/// A search as it is typed: `redis group:shop`, or `ord*`.
pub(super) struct ConfigSearch {
    filters: Search,
    /// The words without a prefix, in lower case.
    pub(super) text: String,
}

impl ConfigSearch {
    pub(super) fn parse(namespace: &NamespaceId, typed: &str) -> Self {
        let (mut filters, mut words) = (Search::all(namespace.clone()), Vec::new());
        filters.with_gray_only = true;
        for word in typed.split_whitespace() {
            match word.split_once(':') {
                Some(("group", value)) if !value.is_empty() => value.clone_into(&mut filters.group),
                Some(("app", value)) if !value.is_empty() => value.clone_into(&mut filters.app),
                Some(("tag", value)) if !value.is_empty() => value.clone_into(&mut filters.tags),
                Some(("type", value)) if !value.is_empty() => value.clone_into(&mut filters.formats),
                _ => words.push(word),
            }
        }
        let text = words.join(" ").to_ascii_lowercase();
        Self { filters, text }
    }

    pub(super) fn is_in(&self, text: &str) -> bool {
        text.to_ascii_lowercase().contains(&self.text)
    }

    /// A `*` stands for any text only in a data ID, as in Nacos. Contents have stars of their own, such as `/api/**`.
    pub(super) fn finds_name(&self, key: &ConfigKey) -> bool {
        self.is_in(&selector(key)) || matches_wildcards(&self.text, &key.id.as_str().to_ascii_lowercase())
    }

    pub(super) fn finds_deleted(&self, key: &ConfigKey, entry: &Entry) -> bool {
        self.finds_name(key) && self.filters.finds_key(key) && self.filters.finds(entry)
    }

    /// Returns a part of the results. Those with the text in their name come before those with it in their content.
    pub(super) fn find(&self, call: &Visit, offset: usize, limit: usize) -> Result<Page, Failure> {
        let store = &call.configs;
        if self.text.is_empty() {
            return Ok(store.search(&call.context, &self.filters, offset, limit)?);
        }
        let all = store
            .search(&call.context, &self.filters, 0, usize::MAX)?
            .entries
            .into_iter();
        let is_named = |(key, entry): &(ConfigKey, Entry)| self.finds_name(key) || self.is_in(&entry.description);
        let (mut found, others): (Vec<_>, Vec<_>) = all.partition(is_named);
        found.extend(others.into_iter().filter(|(_, entry)| self.is_in(&entry.content)));
        Ok(Page {
            total: found.len(),
            entries: found.into_iter().skip(offset).take(limit).collect(),
        })
    }
}

/// The value of the parameter `key`, which selects a configuration of the page's namespace.
pub(super) fn selector(key: &ConfigKey) -> String {
    format!("{}/{}", key.group, key.id)
}

/// The keys that the parameters `key` select.
pub(super) fn selected_keys(call: &Visit, namespace: &NamespaceId) -> Result<Vec<ConfigKey>, Refusal> {
    let parse = |text: &str| {
        let (group, id) = text.split_once('/').unwrap_or((text, ""));
        Ok(ConfigKey::parse(namespace.as_str(), group, id)?)
    };
    let mut keys = call.form.all("key").map(parse).collect::<Result<Vec<_>, Refusal>>()?;
    keys.sort();
    keys.dedup();
    Ok(keys)
}

/// The selected configurations. Without a selection, all that the parameter `q` finds.
pub(super) fn selected(call: &Visit, namespace: &NamespaceId) -> Result<Vec<(ConfigKey, Entry)>, Failure> {
    let keys = selected_keys(call, namespace)?;
    if keys.is_empty() {
        let wanted = ConfigSearch::parse(namespace, &call.form.parse::<ListForm>()?.q);
        let mut found = wanted.find(call, 0, usize::MAX)?.entries;
        // A copy of a gray version would reach all clients.
        found.retain(|(_, entry)| entry.gray.is_none());
        return Ok(found);
    }
    let mut found = Vec::new();
    for key in keys {
        let entry = call.configs.query(&call.context, &key)?;
        found.extend(entry.map(|entry| (key, entry)));
    }
    Ok(found)
}
